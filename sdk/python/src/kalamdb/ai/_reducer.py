"""Builds a message from chunks, with the same result as `readUIMessageStream` of AI SDK 6.

A member that is undefined in JavaScript is missing here, and null is None.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from kalamdb.ai._json import decode_prefix

# Message and Chunk are not type statements, so that users can call and subclass them.
Message = dict[str, Any]
"""A `UIMessage` of the AI SDK."""
type Part = dict[str, Any]
Chunk = dict[str, Any]
"""A `UIMessageChunk` of the AI SDK."""

# The supported chunks, besides data, and the strings that each one needs.
_CHUNK_STRINGS = {
    **dict.fromkeys(("start", "finish", "start-step", "finish-step", "abort"), ""),
    **dict.fromkeys(("text-start", "text-end", "reasoning-start", "reasoning-end"), "id"),
    **dict.fromkeys(("text-delta", "reasoning-delta"), "id delta"),
    **dict.fromkeys(("tool-input-start", "tool-input-available"), "toolCallId toolName"),
    **dict.fromkeys(("tool-output-available", "tool-output-denied"), "toolCallId"),
    "tool-input-delta": "toolCallId inputTextDelta",
    "tool-input-error": "toolCallId toolName errorText",
    "tool-approval-request": "toolCallId approvalId",
    "tool-output-error": "toolCallId errorText",
    "file": "mediaType url",
    "source-url": "sourceId url",
    "source-document": "sourceId mediaType title",
    "message-metadata": "",
    "error": "errorText",
}
_CALL_VALUES = ("input", "output", "errorText", "rawInput", "inputEncoding", "preliminary")


def check_chunk(chunk: object) -> None:
    """Raise an error unless a value is a chunk that readers and this module treat alike."""
    if not isinstance(chunk, dict) or not isinstance(kind := chunk.get("type"), str):
        raise TypeError(
            f"generate must yield UI message chunks, not {type(chunk).__name__} values; "
            'a chunk is a dict such as {"type": "text-start", "id": "1"}'
        )
    if kind not in _CHUNK_STRINGS and not kind.startswith("data-"):
        raise ValueError(f"the chunk type {kind!r} is not supported; use those of AI SDK 6")
    for name in _CHUNK_STRINGS.get(kind, "").split():
        if not isinstance(chunk.get(name), str):
            raise ValueError(f"a {kind} chunk needs a string as its {name!r}")


def is_call(part: Part) -> bool:
    """Report whether a part is a tool call."""
    return bool(part["type"] == "dynamic-tool" or part["type"].startswith("tool-"))


def tool_name(call: Part) -> str:
    """Return the name of a call's tool."""
    return str(call["toolName"] if call["type"] == "dynamic-tool" else call["type"][5:])


def map_parts(
    message: Message, select: Callable[[Part], bool], change: Callable[[Part], Part]
) -> Message:
    """Return a message with some of its parts changed, or the same one if none differs."""
    parts = [change(part) if select(part) else part for part in message["parts"]]
    same = all(new is old for new, old in zip(parts, message["parts"], strict=True))
    return message if same else {**message, "parts": parts}


def pick(source: dict[str, Any], *names: str) -> dict[str, Any]:
    """Return those of the named members that exist."""
    return {name: source[name] for name in names if name in source}


@dataclass(frozen=True)
class _Unparsed:
    """The input of a call so far. Parsing it after every delta would take quadratic time."""

    text: str


class Reducer:
    """Applies chunks to a message, which it changes in place."""

    def __init__(self, message: Message) -> None:
        self._message = message
        self._parts: list[Part] = message["parts"]
        self._open_texts: dict[tuple[str, str], Part] = {}
        self._open_inputs: dict[str, Chunk] = {
            part["toolCallId"]: {
                **pick(part, "toolCallId", "inputEncoding", "title", "toolMetadata"),
                "toolName": tool_name(part),
                "dynamic": part["type"] == "dynamic-tool",
                "rawInput": part.get("rawInput") or "",
            }
            for part in self._step_calls()
            if part["state"] == "input-streaming"
        }

    def message(self) -> Message:
        """Return the message with the chunks so far."""
        for part in self._parts:
            if isinstance(unparsed := part.get("input"), _Unparsed):
                del part["input"]
                with suppress(ValueError):  # too little has arrived
                    part["input"] = decode_prefix(unparsed.text)
        return self._message

    def apply(self, chunk: Chunk) -> None:
        """Apply a chunk. Raise ValueError if it refers to a part that does not exist."""
        kind: str = chunk["type"]
        if kind.startswith(("text-", "reasoning-")) and kind in _CHUNK_STRINGS:
            self._apply_text(chunk)
        elif kind.startswith("tool-input-"):
            self._apply_input(chunk)
        elif kind.startswith("tool-") and kind in _CHUNK_STRINGS:
            self._apply_outcome(chunk)
        elif kind.startswith("data-"):
            self._apply_data(chunk)
        elif kind == "start-step":
            self._parts.append({"type": "step-start"})
        elif kind == "finish-step":
            self._open_texts.clear()
        elif kind == "file":
            self._parts.append(pick(chunk, "type", "mediaType", "url"))
            _copy_if_set(chunk, "providerMetadata", self._parts[-1])
        elif kind == "source-url":
            self._parts.append(pick(chunk, "type", "sourceId", "url", "title", "providerMetadata"))
        elif kind == "source-document":
            names = ("type", "sourceId", "mediaType", "title", "filename", "providerMetadata")
            self._parts.append(pick(chunk, *names))
        elif (metadata := chunk.get("messageMetadata")) is not None:
            self._message["metadata"] = _merged(self._message.get("metadata"), metadata)

    def _apply_text(self, chunk: Chunk) -> None:
        kind, event = chunk["type"].split("-")
        key = kind, chunk["id"]
        if event == "start":
            self._open_texts[key] = {
                "type": kind,
                **(pick(chunk, "id") if kind == "reasoning" else {}),
                "text": "",
                **pick(chunk, "providerMetadata"),
                "state": "streaming",
            }
            self._parts.append(self._open_texts[key])
            return
        if (part := self._open_texts.get(key)) is None:
            raise ValueError(f"{kind} {chunk['id']!r} is not open; send {kind}-start first")
        _copy_if_set(chunk, "providerMetadata", part)
        if event == "delta":
            part["text"] += chunk["delta"]
        else:
            self._open_texts.pop(key)["state"] = "done"

    def _apply_input(self, chunk: Chunk) -> None:
        call_id = chunk["toolCallId"]
        match chunk["type"]:
            case "tool-input-start":
                names = ("toolCallId", "toolName", "dynamic", "inputEncoding", "title")
                self._open_inputs[call_id] = {**pick(chunk, *names, "toolMetadata"), "rawInput": ""}
                self._set_input(chunk, "input-streaming", pick(chunk, "inputEncoding"))
            case "tool-input-delta":
                if (call := self._open_inputs.get(call_id)) is None:
                    raise ValueError(f"call {call_id!r} is not open; send tool-input-start first")
                text = call["rawInput"] = call["rawInput"] + chunk["inputTextDelta"]
                value = text if call.get("inputEncoding") == "text" else _Unparsed(text)
                values = {"input": value, **pick(call, "inputEncoding", "rawInput")}
                self._set_input(call, "input-streaming", values)
            case "tool-input-available":
                self._set_input(chunk, "input-available", pick(chunk, "input"))
            case "tool-input-error":
                known = [p for p in self._step_calls() if p["toolCallId"] == call_id]
                dynamic = known[0]["type"] == "dynamic-tool" if known else chunk.get("dynamic")
                values = pick(chunk, "errorText")
                if "input" in chunk:
                    values["input" if dynamic else "rawInput"] = chunk["input"]
                untitled = {name: value for name, value in chunk.items() if name != "title"}
                self._set_input({**untitled, "dynamic": dynamic}, "output-error", values)

    def _set_input(self, chunk: Chunk, state: str, values: dict[str, Any]) -> None:
        """Update a call of the current step, or add it."""
        dynamic, name = bool(chunk.get("dynamic")), chunk["toolName"]
        head = {"type": "dynamic-tool", "toolName": name} if dynamic else {"type": f"tool-{name}"}
        for part in self._step_calls():
            same_kind = (part["type"] == "dynamic-tool") == dynamic
            if same_kind and part["toolCallId"] == chunk["toolCallId"]:
                part.update(head)
                break
        else:
            part = {**head, **pick(chunk, "toolCallId", "providerExecuted")}
            self._parts.append(part)
            if dynamic:  # the AI SDK omits it until the next delta
                values.pop("rawInput", None)
        part.update(pick(chunk, "title", "toolMetadata"))
        _set_state(part, chunk, state, values)

    def _apply_outcome(self, chunk: Chunk) -> None:
        call_id = chunk["toolCallId"]
        calls = [*self._step_calls(), *filter(is_call, reversed(self._parts))]
        part = next((call for call in calls if call["toolCallId"] == call_id), None)
        if part is None:
            raise ValueError(f"call {call_id!r} does not exist; send tool-input-available first")
        match chunk["type"]:
            case "tool-approval-request":
                approval = {"id": chunk["approvalId"], **pick(chunk, "inputSchemaInput")}
                _copy_if_set(chunk, "approvalDescriptor", approval, "descriptor")
                _copy_if_set(chunk, "signature", approval)
                part.update(state="approval-requested", approval=approval)
            case "tool-output-denied":
                part["state"] = "output-denied"
            case "tool-output-available":
                _copy_if_set(chunk, "toolMetadata", part)
                values = pick(part, "input") | pick(chunk, "output", "preliminary")
                _set_state(part, chunk, "output-available", values)
            case "tool-output-error":
                _copy_if_set(chunk, "toolMetadata", part)
                inputs = ["input"] if part["type"] == "dynamic-tool" else ["input", "rawInput"]
                values = pick(part, *inputs) | pick(chunk, "errorText")
                _set_state(part, chunk, "output-error", values)

    def _apply_data(self, chunk: Chunk) -> None:
        if chunk.get("transient"):
            return
        if chunk.get("id") is not None:
            for part in self._parts:
                if part["type"] == chunk["type"] and part.get("id") == chunk["id"]:
                    part.pop("data", None)
                    part.update(pick(chunk, "data"))
                    return
        self._parts.append(dict(chunk))

    def _step_calls(self) -> list[Part]:
        start = len(self._parts)
        while start > 0 and self._parts[start - 1]["type"] != "step-start":
            start -= 1
        return [part for part in self._parts[start:] if is_call(part)]


def _set_state(call: Part, chunk: Chunk, state: str, values: dict[str, Any]) -> None:
    for name in _CALL_VALUES:
        call.pop(name, None)
    call.update(state=state, **values)
    _copy_if_set(chunk, "providerExecuted", call)
    phase = "result" if state.startswith("output-") else "call"
    _copy_if_set(chunk, "providerMetadata", call, f"{phase}ProviderMetadata")


def _copy_if_set(chunk: Chunk, name: str, target: Part, new_name: str | None = None) -> None:
    if chunk.get(name) is not None:
        target[new_name or name] = chunk[name]


def _merged(old: Any, new: Any) -> Any:
    if not isinstance(old, dict) or not isinstance(new, dict):
        return new
    names = (name for name in new if name not in ("__proto__", "constructor", "prototype"))
    return old | {name: _merged(old.get(name), new[name]) for name in names}

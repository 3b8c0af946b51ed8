"""Runs a LangGraph graph for a turn.

The table is the only history. A checkpointer that outlived the turn would lack a stopped answer,
and would know nothing of edits. So each turn has its own, in memory. To run an approved call, it
gets the state in which the model has just made that call; the graph then interrupts again, and is
resumed with the decision.
"""

from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing
from typing import Any

from kalamdb.ai._generator import Call
from kalamdb.ai._reducer import Chunk, Message, Part, is_call, tool_name
from kalamdb.ai._resume import REFUSED, Resumption, original, result_text, steps

_KEY = "langchain"  # in providerMetadata
# The names under which providers report the end of a response, in its metadata.
_END_REASONS = ("finish_reason", "stop_reason", "stopReason", "done_reason", "status")
# The finish reasons of the AI SDK for a response that ended early, by those of LangChain.
_EARLY_ENDS = {"length": "length", "content_filter": "content-filter", "refusal": "content-filter"}


async def run_langgraph(
    graph: Any, call: Call, *, model_node: str = "model", **options: Any
) -> AsyncGenerator[Chunk]:
    """Run a compiled graph whose state has `messages`, and yield the chunks of its answer.

    Args:
        graph: For example the result of `create_agent`, without a checkpointer.
        call: The argument of `generate`.
        model_node: The node whose messages are the answer.
        options: More arguments for `astream`, such as `config` and `context`.
    """
    from langgraph.checkpoint.memory import InMemorySaver
    from langgraph.types import Command

    if graph.checkpointer:
        raise ValueError(
            "the chat's table is the history; compile the graph without a checkpointer"
        )
    if model_node not in graph.nodes:
        raise ValueError(f"the graph has no node {model_node!r}; pass its name as model_node")
    graph = graph.copy({"checkpointer": InMemorySaver()})
    config = options.pop("config", None) or {}
    config = {**config, "configurable": {"thread_id": "turn", **config.get("configurable", {})}}

    turn = Resumption(call.messages)
    for chunk in turn.chunks:
        yield chunk
    command: Any = {"messages": [m for message in turn.messages for m in _convert(message)]}
    if turn.approved:
        await graph.aupdate_state(config, command, as_node=model_node)
        command = None
    translator = _Translator(model_node, set(turn.approved))
    while True:
        events = graph.astream(command, config, stream_mode=["messages", "updates"], **options)
        async with aclosing(events):
            async for mode, event in events:
                for chunk in translator.translate(mode, event):
                    yield chunk
        interrupts, translator.interrupts = translator.interrupts, {}
        # Only the stored calls are approved. A later one may have the same id.
        approved = [call_id for call_id in interrupts if call_id in translator.approved]
        if not approved:
            break
        translator.approved.difference_update(approved)
        command = Command(resume={interrupts[c]: {"type": "approve"} for c in approved})
    for call_id, interrupt_id in interrupts.items():
        yield {"type": "tool-approval-request", "toolCallId": call_id, "approvalId": interrupt_id}
    reason = translator.finish_reason
    yield {"type": "finish", **({"finishReason": reason} if reason else {})}


class _Translator:
    """Turns a graph's events into chunks."""

    def __init__(self, model_node: str, approved: set[str]) -> None:
        self.approved = approved
        self.interrupts: dict[str, str] = {}  # their ids, by the id of the call
        self.finish_reason: str | None = None  # set if the last response may be incomplete
        self._model_node = model_node
        self._running = set(approved)
        self._streamed: list[tuple[str, object]] = []  # the type and index of the step's blocks

    def translate(self, mode: str, event: Any) -> Iterator[Chunk]:
        from langchain_core.messages import AIMessage, AIMessageChunk, ToolMessage

        if mode == "messages":
            message, origin = event
            if isinstance(message, AIMessageChunk) and origin["langgraph_node"] == self._model_node:
                yield from self._deltas(message.content_blocks)
            return
        for interrupt in event.get("__interrupt__", ()):
            self.interrupts[_interrupted_call(interrupt.value)] = interrupt.id
        for node, update in event.items():
            for message in _messages_in(update):
                if isinstance(message, AIMessage) and node == self._model_node:
                    yield from self._end_step(message)
                elif isinstance(message, ToolMessage) and message.tool_call_id in self._running:
                    self._running.remove(message.tool_call_id)
                    yield _result(message)

    def _deltas(self, blocks: list[Any]) -> Iterator[Chunk]:
        for block in blocks:
            if (kind := block["type"]) not in ("text", "reasoning"):
                continue
            key = kind, block.get("index")
            if key not in self._streamed:
                if not self._streamed:
                    yield {"type": "start-step"}
                yield {"type": f"{kind}-start", "id": str(len(self._streamed))}
                self._streamed.append(key)
            if delta := block.get(kind):
                yield {
                    "type": f"{kind}-delta",
                    "id": str(self._streamed.index(key)),
                    "delta": delta,
                }

    def _end_step(self, message: Any) -> Iterator[Chunk]:
        """End the parts with the ids and signatures that only the complete message has."""
        origin = message.response_metadata
        lacks_reason = "model_provider" in origin and not any(map(origin.get, _END_REASONS))
        # The Responses API always gives one. LangChain would run a call whose input was cut.
        if lacks_reason and str(origin.get("id")).startswith("resp_"):
            raise RuntimeError("the model's stream ended before its response was complete")
        self.approved.clear()
        blocks = message.content_blocks
        texts = [block for block in blocks if block["type"] in ("text", "reasoning")]
        if not self._streamed:
            yield from self._deltas([{**block, "index": i} for i, block in enumerate(texts)])
        # A refusal has no id, and OpenAI accepts reasoning only before an item that has one.
        refusal = "".join(b.get("refusal") or "" for b in blocks if b["type"] == "refusal")
        if refusal:
            texts = []
            yield from self._deltas([{"type": "text", "text": refusal, "index": "refusal"}])
        if not self._streamed:
            yield {"type": "start-step"}
        has_response = message.tool_calls or refusal or message.text
        reason = origin.get("normalized_finish_reason")
        self.finish_reason = "other" if lacks_reason else _EARLY_ENDS.get(reason)
        if reason in ("refusal", "content_filter") and not has_response:
            yield REFUSED

        def metadata(block: Part) -> Part:
            rest = {k: v for k, v in block.items() if k not in (block["type"], "index", "args")}
            provider = message.response_metadata.get("model_provider")
            return {"providerMetadata": {_KEY: {"block": rest, "provider": provider}}}

        for kind in ("reasoning", "text"):
            complete = (block for block in texts if block["type"] == kind)
            for i in (i for i, key in enumerate(self._streamed) if key[0] == kind):
                block = next(complete, None)
                yield {"type": f"{kind}-end", "id": str(i), **(metadata(block) if block else {})}
        self._streamed = []
        for call in message.tool_calls:
            self._running.add(call["id"])
            block = next((b for b in blocks if b.get("id") == call["id"]), None)
            head = {"toolCallId": call["id"], "toolName": call["name"], "input": call["args"]}
            yield {"type": "tool-input-available", **head, **(metadata(block) if block else {})}
        for call in message.invalid_tool_calls:
            head = {"toolCallId": call["id"], "toolName": call["name"], "input": call["args"]}
            yield {"type": "tool-input-error", **head, "errorText": "The input is not valid JSON."}
        yield {"type": "finish-step"}


def _messages_in(update: Any) -> Iterator[Any]:
    """Yield the messages in a node's update, which is a list if it returned several commands."""
    for values in update if isinstance(update, list) else [update]:
        messages = values.get("messages", []) if isinstance(values, dict) else []
        yield from messages if isinstance(messages, list) else [messages]


def _interrupted_call(value: object) -> str:
    if not isinstance(value, dict) or "tool_call_id" not in value:
        raise ValueError(
            "only an interrupt with a tool_call_id can be shown as an approval; "
            'give HumanInTheLoopMiddleware the option interrupt_mode="per_call"'
        )
    return str(value["tool_call_id"])


def _result(message: Any) -> Chunk:
    head = {"toolCallId": message.tool_call_id}
    if message.status == "error":
        return {"type": "tool-output-error", **head, "errorText": str(message.text)}
    return {"type": "tool-output-available", **head, "output": message.content}


def _convert(message: Message) -> Iterator[Any]:
    """Yield the LangChain messages for a stored one."""
    from langchain_core.messages import AIMessage, HumanMessage, SystemMessage, ToolMessage

    if message["role"] != "assistant":
        blocks: Any = [_input_block(p) for p in message["parts"] if p["type"] in ("text", "file")]
        yield (HumanMessage if message["role"] == "user" else SystemMessage)(content_blocks=blocks)
        return
    for step in steps(message):
        blocks = [block for part in step if (block := _output_block(part))]
        if all(block["type"] == "reasoning" for block in blocks):
            continue  # providers refuse reasoning that nothing follows
        origin = {"output_version": "v1"}
        if provider := original(step[0], _KEY).get("provider"):
            origin["model_provider"] = provider
        yield AIMessage(content_blocks=blocks, response_metadata=origin)
        for call in filter(is_call, step):
            if (text := result_text(call)) is not None:
                status = "success" if call["state"] == "output-available" else "error"
                name, call_id = tool_name(call), call["toolCallId"]
                yield ToolMessage(text, tool_call_id=call_id, name=name, status=status)


def _input_block(part: Part) -> Part:
    if part["type"] == "text":
        return {"type": "text", "text": part["text"]}
    block = {"type": "image" if part["mediaType"].startswith("image/") else "file"}
    if block["type"] == "file" and part.get("filename"):
        block["filename"] = part["filename"]
    if not part["url"].startswith("data:"):
        return {**block, "url": part["url"]}
    return {**block, "base64": part["url"].partition(",")[2], "mime_type": part["mediaType"]}


def _output_block(part: Part) -> Part | None:
    block: Part = original(part, _KEY).get("block", {})
    if is_call(part):
        args = part["input"] if isinstance(part.get("input"), dict) else {}
        call = {"id": part["toolCallId"], "name": tool_name(part), "args": args}
        return {**block, "type": "tool_call", **call}
    if part["type"] == "text" and part["text"]:
        return {**block, "type": "text", "text": part["text"]}
    if part["type"] == "reasoning" and block:  # stopped reasoning has no signature
        text = {"reasoning": part["text"]} if part["text"] else {}
        return {**block, "type": "reasoning", **text}
    return None

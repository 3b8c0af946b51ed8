"""What the converters for frameworks have in common: reading the stored history."""

import json
from collections.abc import Iterator

from kalamdb.ai._json import decode, encode
from kalamdb.ai._reducer import Chunk, Message, Part, Reducer, is_call
from kalamdb.ai._state import close_call

REFUSED: Chunk = {"type": "error", "errorText": "The model refused to answer."}
"""Ends an answer whose refusal has no text."""


class Resumption:
    """The history of a turn, in which only the approved calls lack a result.

    Frameworks run any call without a result, so this is what keeps them from running one that was
    denied, or that still waits for a decision or for the page.
    """

    def __init__(self, messages: list[Message]) -> None:
        self.messages = messages
        self.chunks: list[Chunk] = [{"type": "start"}]
        """The first chunks of the turn, which report the results that were added."""
        self.approved: dict[str, Part] = {}
        """The calls that this turn runs, by id."""
        self._reducer = Reducer({"parts": []})
        if not messages or messages[-1]["role"] != "assistant":
            return
        answer = decode(encode(messages[-1], "the answer"))
        self.messages = [*messages[:-1], answer]
        self._reducer = Reducer(answer)
        for call in filter(is_call, answer["parts"]):
            call_id = call["toolCallId"]
            if call["state"] == "approval-responded" and call["approval"].get("approved"):
                self.approved[call_id] = call
            elif (closed := close_call(call, "done", gone_on=True)) is not call:
                chunk = {"type": f"tool-{closed['state']}", "toolCallId": call_id}
                if closed["state"] == "output-error":
                    chunk["errorText"] = closed["errorText"]
                self.chunks.append(self.record(chunk))

    def record(self, result: Chunk) -> Chunk:
        """Add a call's result to `messages`, and return it."""
        self._reducer.apply(result)
        return result


def steps(answer: Message) -> Iterator[list[Part]]:
    """Yield the parts of each of the model's responses in an answer."""
    step: list[Part] = []
    for part in [*answer["parts"], {"type": "step-start"}]:
        if part["type"] != "step-start":
            step.append(part)
        elif step:
            yield step
            step = []


def result_text(call: Part) -> str | None:
    """Return what the model gets as a call's result, or None if it has none."""
    match call["state"]:
        case "output-available":
            output = call.get("output")
            return output if isinstance(output, str) else json.dumps(output, ensure_ascii=False)
        case "output-error":
            return str(call["errorText"])
        case "output-denied":
            reason = (call.get("approval") or {}).get("reason")
            return "The user denied the tool call." + (f" Reason: {reason}" if reason else "")
    return None


def original(part: Part, framework: str) -> Part:
    """Return what a converter has stored about the origin of a part, such as a signature."""
    metadata = part.get("callProviderMetadata" if is_call(part) else "providerMetadata") or {}
    return dict(metadata.get(framework) or {})

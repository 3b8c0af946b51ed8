"""The states of a turn and of its tool calls. See docs/format/ai-sdk.md.

Three rules make an approved tool run at most once:

1. An approval is accepted only for a call that is stored as "approval-requested".
2. It is stored by the transaction that starts a turn, and only that turn passes it to the model.
3. When that turn ends in any way, the call gets a result. It can't return to an earlier state.

No function changes its argument, and each returns the argument itself if nothing differs.
"""

from kalamdb.ai._reducer import Chunk, Message, Part, is_call, map_parts, pick, tool_name

INTERRUPTED = "The tool call was interrupted. It may or may not have taken effect."
NOT_RUN = "The tool was not run, because the chat went on before the approval was sent."
INCOMPLETE = "The tool was not run, because its input was incomplete."

_RESULTS = ("output-available", "output-error")
# The states to which a device may advance a call.
_DEVICE_TRANSITIONS: dict[object, tuple[str, ...]] = {
    "input-available": _RESULTS,
    "approval-requested": ("approval-responded", *_RESULTS),
    # A tool that runs on the device may deliver its result after the approval was sent.
    "approval-responded": _RESULTS,
    "interrupted": _RESULTS,
}


def _state(call: Part) -> str:
    state = str(call.get("state"))
    if state == "output-error" and call.get("errorText") == INTERRUPTED:
        return "interrupted"
    return "preliminary" if state == "output-available" and call.get("preliminary") else state


def _approval(call: Part) -> Part:
    return call["approval"] if isinstance(call.get("approval"), dict) else {}


def _without(part: Part, *names: str) -> Part:
    return {name: value for name, value in part.items() if name not in names}


def complete_calls(message: Message, chunks: list[Chunk]) -> list[Part]:
    """Return the calls, other than those whose input was incomplete or, by the chunks, invalid."""

    def ids(kind: str) -> set[object]:
        return {chunk.get("toolCallId") for chunk in chunks if chunk.get("type") == kind}

    # Some providers use the same ids in each step.
    invalid = ids("tool-input-error") - ids("tool-input-available")
    calls = filter(is_call, message["parts"])
    return [c for c in calls if c.get("errorText") != INCOMPLETE and c["toolCallId"] not in invalid]


def may_have_run(call: Part) -> bool:
    """Report whether a complete call may have run. An automatic approval doesn't wait."""
    if call.get("state") == "approval-requested":
        return "isAutomatic" in _approval(call)
    return call.get("errorText") != NOT_RUN


def with_tool_results(stored: Message, local: Message | None) -> Message:
    """Add the tool outputs and approvals from a device's copy, and ignore the rest of that copy."""
    unmatched = [part for part in local["parts"] if is_call(part)] if local else []

    def advance(call: Part) -> Part:
        # Some providers use the same ids in each step, so calls with one id are paired in order.
        ids = [part.get("toolCallId") for part in unmatched]
        if call["toolCallId"] not in ids:
            return call
        own = unmatched.pop(ids.index(call["toolCallId"]))
        if _state(own) not in _DEVICE_TRANSITIONS.get(_state(call), ()):
            return call
        decided = "approved" in _approval(own)
        if own["state"] == "approval-responded" and not decided:
            return call
        advanced = _without(call, "output", "errorText") | pick(own, "state", "output", "errorText")
        # The device supplies only the decision, and can't change one that is stored.
        if call["state"] == "approval-requested" and decided:
            decision = {"approved": own["approval"]["approved"] is True}
            advanced["approval"] = _approval(call) | decision | pick(own["approval"], "reason")
        return advanced

    return map_parts(stored, is_call, advance)


def close_call(call: Part, status: str, gone_on: bool, if_approved: str = INTERRUPTED) -> Part:
    """Give a result to a call of an answer that has ended, unless a device may still supply one."""
    match _state(call):
        case "input-streaming" | "preliminary":
            text = INTERRUPTED
        case "input-available" if status != "done" or gone_on:
            text = INTERRUPTED
        case "approval-requested" if gone_on:
            call, text = _without(call, "approval"), NOT_RUN
        case "approval-responded" if _approval(call).get("approved"):
            text = if_approved
        case "approval-responded":
            return {**call, "state": "output-denied"}
        case _:
            return call
    call = _without(call, "output", "preliminary")
    value = {} if call.get("input") is None else call["input"]
    return {**call, "state": "output-error", "input": value, "errorText": text}


def close_calls(
    message: Message, status: str, gone_on: bool, if_approved: str = INTERRUPTED
) -> Message:
    """Apply `close_call` to each call of a message."""
    return map_parts(message, is_call, lambda call: close_call(call, status, gone_on, if_approved))


def close_waiting_calls(message: Message) -> Message:
    """Close the calls that still wait for the user when their answer continues."""

    def close(call: Part) -> Part:
        return call if _state(call) == "approval-responded" else close_call(call, "done", True)

    return map_parts(message, is_call, close)


def not_run_chunks(message: Message) -> list[Chunk]:
    """Return the chunks that withdraw a message's requests for approval from a page."""
    return [
        {"type": "tool-output-error", "toolCallId": part["toolCallId"], "errorText": NOT_RUN}
        for part in message["parts"]
        if is_call(part) and _state(part) == "approval-requested"
    ]


def finished(message: Message, status: str) -> Message:
    """Return what is stored of a message that was built from the chunks of an ended answer."""
    parts = [
        {**part, "state": "done"} if part["type"] in ("text", "reasoning") else part
        for part in message["parts"]
    ]
    return close_calls({**message, "parts": parts}, status, gone_on=False)


def without_interrupted_provider_calls(message: Message) -> Message:
    """Replace such calls with a text, because providers accept only their own results for them."""

    def describe(call: Part) -> Part:
        if _state(call) != "interrupted" or not call.get("providerExecuted") or _approval(call):
            return call
        text = (
            f"The call of {tool_name(call)} was interrupted. It may or may not have taken effect."
        )
        return {"type": "text", "text": f"[{text}]"}

    return map_parts(message, is_call, describe)


def is_empty_answer(message: Message) -> bool:
    """Report whether a message is an answer that has no output."""
    parts = message["parts"]
    return message["role"] == "assistant" and all(part["type"] == "step-start" for part in parts)


def with_author(message: Message, author: str | None) -> Message:
    """Set `metadata.author` in a group's chat, in place of any value that the sender claims."""
    if author is None:
        return message
    metadata = message["metadata"] if isinstance(message.get("metadata"), dict) else {}
    return {**message, "metadata": {**metadata, "author": author}}

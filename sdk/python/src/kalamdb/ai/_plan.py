"""Decides what a request of the transport does to a chat."""

from dataclasses import dataclass, field

from kalamdb.ai._reducer import Chunk, Message, is_call
from kalamdb.ai._request import ChatRequest, Refusal
from kalamdb.ai._state import close_calls, close_waiting_calls, not_run_chunks, with_tool_results


@dataclass(frozen=True)
class Plan:
    keep: int
    """How many of the stored messages stay."""
    added: list[Message]
    base: Message | None = None
    """The answer that continues, with the device's tool results and approvals."""
    first_chunks: list[Chunk] = field(default_factory=list)
    """The chunks that show the sender which of the calls in `base` were closed."""


def _outdated() -> Refusal:
    return Refusal(409, "the chat was changed on another device; load its messages and try again")


def plan_request(stored: list[Message], running: bool, request: ChatRequest) -> Plan:
    """Plan a request, given the stored messages and whether the last one is being written.

    The device's list may be out of date, so a message is never removed because the list lacks it.
    """
    messages, message_id = request.messages, request.message_id
    ids = [message["id"] for message in stored]
    last = messages[-1]
    target = next((message for message in messages if message["id"] == message_id), last)
    if not request.regenerate and target.get("role") == "assistant":
        if target is not last:
            problem = "only the last message of a chat can be continued"
            raise Refusal(409, f"{problem}; send a new message")
        return _plan_continuation(stored, running, messages)
    if last["id"] not in ids:
        if not (added := _unsent(messages, set(ids))):
            raise _outdated()
        return Plan(len(ids), added)
    # Editing or regenerating a named message removes all after it; otherwise only one answer goes.
    index = ids.index(last["id"])
    if message_id not in ids and index < len(ids) - 2:
        raise _outdated()
    edit = not request.regenerate and message_id == last["id"]
    return Plan(index, [last]) if edit else Plan(index + 1, [])


def _plan_continuation(stored: list[Message], running: bool, messages: list[Message]) -> Plan:
    last = messages[-1]
    if not stored:
        # The tool may have run on another device before the chat was deleted.
        if any(state.startswith("approval-") for state in _call_states(last)):
            problem = "the request for this approval is not stored, or its chat was deleted"
            raise Refusal(409, f"{problem}; send a new message")
        return Plan(0, messages[:-1], close_waiting_calls(last))
    answer = stored[-1]
    if answer["id"] != last["id"]:
        raise _outdated()
    base = with_tool_results(answer, last)
    if base is answer:
        if running or _replies_to_closed_call(answer, last):
            raise _outdated()
        return Plan(len(stored) - 1, [], close_calls(answer, "done", gone_on=True))
    return Plan(len(stored) - 1, [], close_waiting_calls(base), not_run_chunks(base))


def _call_states(message: Message) -> list[str]:
    return [str(part.get("state")) for part in message["parts"] if is_call(part)]


def _replies_to_closed_call(stored: Message, local: Message) -> bool:
    """Distinguish a late approval or tool result from a plain request to go on."""
    parts = local["parts"]
    has_more = any(part["type"] != "step-start" for part in stored["parts"][len(parts) :])
    ends_with_call = bool(parts) and is_call(parts[-1])
    return "approval-responded" in _call_states(local) or (ends_with_call and has_more)


def _unsent(local: list[Message], stored_ids: set[str]) -> list[Message]:
    """Return the messages of a device that are yet to be stored.

    In a chat that has messages, an unknown answer and all before it were removed by another device.
    """
    if not stored_ids:
        return local
    start = len(local)
    while start > 0:
        previous = local[start - 1]
        if previous.get("role") == "assistant" or previous["id"] in stored_ids:
            break
        start -= 1
    return local[start:]

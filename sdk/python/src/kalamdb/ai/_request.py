"""Checks the body that the chat transport posts. See docs/format/ai-sdk.md."""

from dataclasses import dataclass
from typing import Any

from kalamdb.ai._json import decode, encode
from kalamdb.ai._reducer import Message, Part, is_call

_MAX_ID_LENGTH = 256
# The strings that each part needs, besides calls and data. The last three are of AI SDK 7.
_PART_STRINGS = {
    "text": ["text"],
    "reasoning": ["text"],
    "file": ["mediaType", "url"],
    "source-url": ["sourceId", "url"],
    "source-document": ["sourceId", "mediaType", "title"],
    "step-start": [],
    "reasoning-file": ["mediaType", "url"],
    "custom": ["kind"],
    "steering-message": ["id"],
}
_OPTIONAL_TYPES = {
    "filename": str,
    "providerMetadata": dict,
    "callProviderMetadata": dict,
    "resultProviderMetadata": dict,
    "providerExecuted": bool,
}
# By the state of a call, the values that `approval.approved` may have.
_NO_APPROVAL, _UNDECIDED = "no approval", None
_DECISIONS: dict[str, list[object]] = {
    "input-streaming": [_NO_APPROVAL],
    "input-available": [_NO_APPROVAL],
    "approval-requested": [_UNDECIDED],
    "approval-responded": [True, False],
    "output-available": [_NO_APPROVAL, True],
    "output-error": [_NO_APPROVAL, True],
    "output-denied": [False],
}


class Refusal(Exception):
    """A request that is refused with an HTTP status."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


@dataclass(frozen=True)
class ChatRequest:
    chat_id: str
    messages: list[Message]
    regenerate: bool
    message_id: object
    file_references: bool


def parse_request(body: object) -> ChatRequest:
    """Check the outline of a body, which may be JSON text. New messages are checked later."""
    try:
        text = body.decode() if isinstance(body, bytes) else body
        fields = decode(text if isinstance(text, str) else encode(text, "the body"))
        encode(fields, "the body")  # it fails for a number such as 1e999
    except TypeError, ValueError, RecursionError:
        raise Refusal(400, "the body must be a JSON object") from None
    chat_id, messages, trigger = (fields.get(name) for name in ("id", "messages", "trigger"))
    if not isinstance(chat_id, str) or not _is_chat_id(chat_id):
        raise Refusal(400, f"id must be the chat's id, of 1 to {_MAX_ID_LENGTH} characters")
    if trigger not in ("submit-message", "regenerate-message"):
        raise Refusal(400, "trigger must be submit-message or regenerate-message")
    if not (
        isinstance(messages, list)
        and all(map(_has_outline, messages))
        and 0 < len(messages) == len({message["id"] for message in messages})
    ):
        raise Refusal(400, "messages must be a non-empty array of UI messages with different ids")
    regenerate, references = trigger == "regenerate-message", fields.get("fileReferences") is True
    return ChatRequest(chat_id, messages, regenerate, fields.get("messageId"), references)


def _is_chat_id(text: str) -> bool:
    return 0 < len(text) <= _MAX_ID_LENGTH and not any("\ud800" <= c <= "\udfff" for c in text)


def _has_strings(value: Any, *names: str) -> bool:
    return isinstance(value, dict) and all(isinstance(value.get(name), str) for name in names)


def _has_outline(message: Any) -> bool:
    return (
        _has_strings(message, "id")
        and isinstance(message.get("parts"), list)
        and all(_has_strings(part, "type") for part in message["parts"])
    )


def check_new_messages(messages: list[Message], in_group: bool) -> None:
    """Refuse stubs, and other messages that are not valid `UIMessage`s."""
    if any(part["type"] == "stored" for message in messages for part in message["parts"][:1]):
        raise Refusal(400, "the request leaves out messages that are not stored; send all messages")
    for message in messages:
        role, parts = message.get("role"), message["parts"]
        valid_role = role == "assistant" or (role in ("system", "user") and parts)
        if not valid_role or not all(map(_is_valid_part, parts)):
            raise Refusal(400, "a new message is not a valid UI message; check its role and parts")
        if in_group and not isinstance(message.get("metadata"), dict | None):
            problem = "a message's metadata must be an object, because it carries the author"
            raise Refusal(400, f"in a group, {problem}")


def _is_valid_part(part: Part) -> bool:
    if part["type"].startswith("data-"):
        return True
    if not all(isinstance(part[k], kind) for k, kind in _OPTIONAL_TYPES.items() if k in part):
        return False
    if not is_call(part):
        return part["type"] in _PART_STRINGS and _has_strings(part, *_PART_STRINGS[part["type"]])
    names = ["toolCallId", "state"]
    names += ["toolName"] if part["type"] == "dynamic-tool" else []
    names += ["errorText"] if part.get("state") == "output-error" else []
    if not _has_strings(part, *names) or not _has_strings(part.get("approval", {"id": ""}), "id"):
        return False
    decision = part["approval"].get("approved") if "approval" in part else _NO_APPROVAL
    return any(decision is allowed for allowed in _DECISIONS.get(part["state"], []))

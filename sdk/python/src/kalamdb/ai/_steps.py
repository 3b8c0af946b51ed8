"""Makes the steps of an unfinished answer acceptable to providers. See docs/format/ai-sdk.md.

The AI SDK sends a part that has an `itemId` to OpenAI as a reference, without its text. The items
of an aborted response can't be referred to, and one bad item fails every later request.
"""

from collections.abc import Iterator

from kalamdb.ai._reducer import Message, Part, is_call, tool_name


def mark_interrupted_step(message: Message, status: str | None) -> Message:
    """Mark the last step of an answer that is not "done", if the model can't get it as it is.

    The mark is stored only when the answer continues, because its row's status is then lost.
    """
    if status in (None, "done") or not (step := _steps(message)[-1]):
        return message
    needs_mark = any(part["type"] == "reasoning" or _has_item_id(part) for part in step)
    if step[0]["type"] != "step-start" or not needs_mark:
        return message
    marked = {**step[0], "interrupted": True}
    return {**message, "parts": [*message["parts"][: -len(step)], marked, *step[1:]]}


def with_acceptable_steps(message: Message) -> Message:
    """Remove the ids of interrupted steps, and reasoning that led to nothing."""
    if message["role"] != "assistant":
        return message
    parts: list[Part] = []
    for step in _steps(message):
        kept = list(_repair(step)) if step and step[0].get("interrupted") else step
        has_response = any(map(_is_response, kept))
        parts += [part for part in kept if has_response or part["type"] != "reasoning"]
    return {**message, "parts": parts}


def _repair(step: list[Part]) -> Iterator[Part]:
    has_ids = any(map(_has_item_id, step))
    end = max((i for i, part in enumerate(step) if _is_response(part)), default=-1)
    for i, part in enumerate(step):
        if part["type"] == "reasoning" and (i > end or _has_item_id(part)):
            continue
        if part["type"] == "text" and not part["text"]:
            continue
        if part["type"] == "step-start":
            yield {"type": "step-start"}
        elif has_ids and part.get("providerExecuted") and not part.get("approval"):
            text = f"[The result of the call of {tool_name(part)} is no longer available.]"
            yield {"type": "text", "text": text}
        elif _has_item_id(part):
            metadata = {
                provider: {name: value for name, value in values.items() if name != "itemId"}
                for provider, values in _metadata(part).items()
            }
            yield {**part, _metadata_key(part): metadata}
        else:
            yield part


def _steps(message: Message) -> list[list[Part]]:
    """Split a message's parts before each "step-start"."""
    steps: list[list[Part]] = [[]]
    for part in message["parts"]:
        if part["type"] == "step-start":
            steps.append([])
        steps[-1].append(part)
    return steps


def _is_response(part: Part) -> bool:
    """Report whether a part is something that reasoning can lead to."""
    if part["type"] == "text":
        return bool(part["text"])
    return part["type"] in ("file", "data-openai-call") or is_call(part)  # see _openai_agents.py


def _metadata_key(part: Part) -> str:
    return "callProviderMetadata" if is_call(part) else "providerMetadata"


def _metadata(part: Part) -> dict[str, Part]:
    metadata = part.get(_metadata_key(part))
    entries = metadata.items() if isinstance(metadata, dict) else ()
    return {provider: values for provider, values in entries if isinstance(values, dict)}


def _has_item_id(part: Part) -> bool:
    return any("itemId" in values for values in _metadata(part).values())

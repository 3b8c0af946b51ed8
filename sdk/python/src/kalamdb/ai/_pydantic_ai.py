"""Runs a Pydantic AI agent for a turn, with its own adapter for the AI SDK."""

import json
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import aclosing
from typing import Any

from kalamdb.ai._generator import Call
from kalamdb.ai._reducer import Chunk
from kalamdb.ai._resume import REFUSED, Resumption


async def run_pydantic_ai(agent: Any, call: Call, **options: Any) -> AsyncGenerator[Chunk]:
    """Run an `Agent`, and yield the chunks of its answer.

    `options` are more arguments for `VercelAIAdapter.run_stream_native`, such as `deps`.
    """
    from pydantic_ai.exceptions import ContentFilterError
    from pydantic_ai.ui.vercel_ai import VercelAIAdapter

    turn = Resumption(call.messages)
    for chunk in turn.chunks:
        yield chunk
    body = {"id": call.chat_id, "trigger": "submit-message", "messages": turn.messages}
    run_input = VercelAIAdapter.build_run_input(json.dumps(body).encode())
    adapter: Any = VercelAIAdapter(agent, run_input, sdk_version=6)
    failure: Exception | None = None

    async def events() -> AsyncIterator[Any]:
        nonlocal failure
        try:
            async with aclosing(adapter.run_stream_native(**options)) as native:
                async for event in native:
                    if event.event_kind == "agent_run_result":
                        _check_complete(event.result.response)
                    yield event
        except Exception as error:
            failure = error
            raise

    async with aclosing(adapter.transform_stream(events())) as chunks:
        async for encodable in chunks:
            if encodable.type in ("start", "done"):
                continue
            if encodable.type in ("text-delta", "reasoning-delta"):
                # Pydantic can't write half of a surrogate pair as JSON.
                chunk = encodable.model_dump(by_alias=True, exclude_none=True)
            else:
                chunk = json.loads(encodable.encode(adapter.sdk_version))
            if chunk["type"] == "finish" and isinstance(failure, ContentFilterError):
                for refusal in _refusal(failure.body):
                    yield refusal
            if chunk["type"] == "error" and failure:
                raise failure  # the chunk has the exception's text, which may contain secrets
            if failure and chunk["type"].startswith("tool-"):
                continue  # the adapter reports open calls as failed, but they may have taken effect
            if chunk["type"] == "tool-output-available":
                chunk.setdefault("output", None)
            # The adapter announces an approved call again, which would make the page run it too.
            if chunk["type"] == "tool-input-available" and chunk["toolCallId"] in turn.approved:
                continue
            turn.approved.pop(chunk.get("toolCallId"), None)
            yield chunk


def _check_complete(response: Any) -> None:
    if response.state == "incomplete" and response.finish_reason is None:
        raise RuntimeError("the model's stream ended before its response was complete")


def _refusal(body: str | None) -> Iterator[Chunk]:
    """Yield the chunks for a ContentFilterError, whose body has the model's response."""
    try:
        text = json.loads(body or "")[0]["provider_details"]["refusal"]
    except ValueError, LookupError, TypeError:
        text = None
    if not text or not isinstance(text, str):
        yield REFUSED
        return
    yield {"type": "text-start", "id": "refusal"}
    yield {"type": "text-delta", "id": "refusal", "delta": text}
    yield {"type": "text-end", "id": "refusal"}

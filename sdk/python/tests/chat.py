"""A chat as its page uses it, for the tests of kalamdb.ai."""

import asyncio
import json
import queue
import re
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from harness import PATIENCE, REPOSITORY, until
from kalamdb import AsyncClient, Client, Row
from kalamdb.ai import Answer, AsyncAnswer, Call, Chunk, Generate, Message, stream_answer

INTERRUPTED = "The tool call was interrupted. It may or may not have taken effect."


def example(name: str, page: str = "python-agents.md") -> str:
    """Return a block of a guide, by the name that follows its language."""
    text = (REPOSITORY / "docs/clients" / page).read_text()
    [block] = re.findall(rf"^```\w+ {name}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)
    return str(block)


def question(text: str, *parts: dict[str, Any]) -> Message:
    return {"id": text, "role": "user", "parts": [{"type": "text", "text": text}, *parts]}


def stub(message: Message) -> Message:
    return {**message, "parts": [{"type": "stored"}, *calls(message)]}


def texts(messages: list[Message]) -> list[str]:
    return ["".join(p["text"] for p in m["parts"] if p["type"] == "text") for m in messages]


def calls(message: Message) -> list[dict[str, Any]]:
    return [part for part in message["parts"] if "toolCallId" in part]


def decided(answer: Message, *decisions: bool) -> Message:
    """Return a page's copy of an answer after its user has decided on the first open calls."""
    copy: Message = json.loads(json.dumps(answer))
    waiting = [call for call in calls(copy) if call["state"] == "approval-requested"]
    for call, approved in zip(waiting, decisions, strict=False):
        call.update(state="approval-responded", approval={**call["approval"], "approved": approved})
    return copy


def say(text: str) -> list[Chunk]:
    return [{"type": "text-start", "id": "t"}, {"type": "text-delta", "id": "t", "delta": text}]


def tool_call(call_id: str, approval: bool = False) -> list[Chunk]:
    chunks: list[Chunk] = [
        {"type": "tool-input-available", "toolCallId": call_id, "toolName": "pay", "input": {}},
        {"type": "tool-approval-request", "toolCallId": call_id, "approvalId": f"a-{call_id}"},
    ]
    return chunks if approval else chunks[:1]


async def eventually(condition: Callable[[], object], what: str) -> None:
    await asyncio.to_thread(until, condition, what)


class Script:
    """A `generate` whose chunks the test supplies. None ends them."""

    def __init__(self, *chunks: Chunk) -> None:
        self.calls: list[Call] = []
        self.closed = False
        self._chunks: queue.SimpleQueue[Chunk | None] = queue.SimpleQueue()
        self.put(*chunks)

    def put(self, *chunks: Chunk | None) -> None:
        for chunk in chunks:
            self._chunks.put(chunk)

    def blocking(self, call: Call) -> Iterator[Chunk]:
        self.calls.append(call)
        try:
            while chunk := self._chunks.get(timeout=PATIENCE):
                yield chunk
        finally:
            self.closed = True

    async def __call__(self, call: Call) -> AsyncIterator[Chunk]:
        self.calls.append(call)
        try:
            while True:
                await asyncio.sleep(0.002)
                while not self._chunks.empty():
                    if (chunk := self._chunks.get()) is None:
                        return
                    yield chunk
        finally:
            self.closed = True


class Chat:
    """Posts requests to `stream_answer` with `route`, and reads the rows with `page`."""

    def __init__(self, route: Client | AsyncClient, page: Client, table: str) -> None:
        self.route = route
        self.page = page
        self.table = table
        self.options: dict[str, Any] = {}
        self.errors: list[BaseException] = []
        self.history: list[Message] = []
        """What the last call of `turn` gave the model."""

    async def post(
        self, generate: Generate, *messages: Message, **fields: Any
    ) -> Answer | AsyncAnswer:
        body = {"id": "c", "trigger": "submit-message", "messages": messages, **fields}
        return await self.post_body(json.dumps(body).encode(), generate)

    async def post_body(self, body: object, generate: Generate) -> Answer | AsyncAnswer:
        route, options = self.route, {"table": self.table, "on_error": self.errors.append}
        all_options: dict[str, Any] = options | self.options
        if isinstance(route, AsyncClient):
            return await stream_answer(route, body, generate, **all_options)
        return await asyncio.to_thread(lambda: stream_answer(route, body, generate, **all_options))

    async def wait(self, answer: Answer | AsyncAnswer) -> None:
        if isinstance(answer, Answer):
            await asyncio.to_thread(answer.wait, PATIENCE)
        else:
            await asyncio.wait_for(answer.wait(), PATIENCE)

    async def turn(self, reply: list[Chunk] | Generate, *messages: Message, **fields: Any) -> int:
        """Post a request, wait for its answer, and return the HTTP status."""

        def generate(call: Call) -> Any:
            self.history = call.messages
            return reply if isinstance(reply, list) else reply(call)

        answer = await self.post(generate, *messages, **fields)
        await self.wait(answer)
        return answer.status

    def rows(self) -> list[Row]:
        return self.page.query(f"SELECT * FROM {self.table} ORDER BY position").rows

    def messages(self) -> list[Message]:
        return [json.loads(row["message"]) for row in self.rows()]

    def last(self) -> Message:
        return self.messages()[-1]

    async def shows(self, text: str) -> None:
        await eventually(lambda: self.errors or text in self.rows()[-1]["chunks"], f"{text} shows")
        assert self.errors == []

    def stop(self) -> None:
        self.page.query(f"UPDATE {self.table} SET status = 'stopped' WHERE status = 'streaming'")

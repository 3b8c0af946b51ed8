"""Handles a request of the chat transport."""

import asyncio
import contextvars
import inspect
import threading
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from typing import Any, Unpack, overload

from kalamdb._client import AsyncClient, Client
from kalamdb._runtime import BlockingRuntime, OverdueError, Runtime
from kalamdb.ai._files import ChatFiles
from kalamdb.ai._generator import Call, Generate
from kalamdb.ai._history import model_history
from kalamdb.ai._json import encode
from kalamdb.ai._options import AnswerOptions, Options
from kalamdb.ai._request import Refusal, parse_request
from kalamdb.ai._table import ChatTable, split_name
from kalamdb.ai._turn import begin_turn
from kalamdb.ai._writer import Writer, uncancellable


@dataclass(frozen=True)
class _Response:
    status: int
    """The HTTP status: 200, or 400, 403, 409 or 413 if the request was refused."""
    body: str
    media_type: str
    _done: Future[None] = field(repr=False)


class Answer(_Response):
    """The response for the transport, and the answer that is being written."""

    def wait(self, timeout: float | None = None) -> None:
        """Wait until the answer has ended in any way, or raise TimeoutError."""
        self._done.result(timeout)


class AsyncAnswer(_Response):
    """The response for the transport, and the answer that is being written."""

    async def wait(self) -> None:
        """Wait until the answer has ended in any way. Cancelling this does not stop it."""
        await asyncio.wrap_future(self._done)


@overload
def stream_answer(
    db: Client, body: object, generate: Generate, **options: Unpack[AnswerOptions]
) -> Answer: ...


@overload
def stream_answer(
    db: AsyncClient, body: object, generate: Generate, **options: Unpack[AnswerOptions]
) -> Coroutine[Any, Any, AsyncAnswer]: ...


def stream_answer(
    db: Client | AsyncClient, body: object, generate: Generate, **options: Unpack[AnswerOptions]
) -> Answer | Coroutine[Any, Any, AsyncAnswer]:
    """Handle a request of `KalamChatTransport`. With an AsyncClient, await the result.

    It stores the new messages, and returns while the chunks from `generate` are being written.

    Args:
        db: Decides whose chat it is, such as `db.as_user(id)` or `db.as_user(id).in_group(group)`.
            Keep it open until the answer has ended.
        body: The request's JSON, as text, bytes or a dict.
        generate: Calls the model. Plain code runs in a thread. Async code runs in the caller's
            event loop, or with a Client in one that the package owns.
        options: See `AnswerOptions`.
    """
    job = _Job(db, body, generate, Options(**options))
    if isinstance(db, Client):
        return Answer(*job.start(None).result(), job.done)

    async def respond() -> AsyncAnswer:
        response = await asyncio.wrap_future(job.start(asyncio.get_running_loop()))
        return AsyncAnswer(*response, job.done)

    return respond()


class _Job:
    """One request and its answer. It owns the thread that does all of their work in KalamDB."""

    def __init__(
        self, db: Client | AsyncClient, body: object, generate: Generate, options: Options
    ) -> None:
        self._db = db
        self._body = body
        self._generate = generate
        self._options = options
        self._table_name = split_name(options.table, db._transport.namespace)
        self._response: Future[tuple[int, str, str]] = uncancellable()
        self.done: Future[None] = uncancellable()

    def start(self, loop: asyncio.AbstractEventLoop | None) -> Future[tuple[int, str, str]]:
        """Return a future for the response's status, body and media type."""
        # Not a daemon, so that the process waits for its answers before it exits.
        run = contextvars.copy_context().run
        name = "kalamdb-answer"
        threading.Thread(target=run, args=[self._run, loop], name=name, daemon=False).start()
        return self._response

    def _run(self, loop: asyncio.AbstractEventLoop | None) -> None:
        try:
            self._answer(loop)
        except Refusal as refusal:
            self._response.set_result((refusal.status, str(refusal), "text/plain"))
        except BaseException as error:
            if self._response.done():
                self._options.report(error)
            else:
                self._response.set_exception(error)
        finally:
            self.done.set_result(None)

    def _answer(self, loop: asyncio.AbstractEventLoop | None) -> None:
        request, options = parse_request(self._body), self._options
        table = ChatTable(_blocking(self._db, loop), *self._table_name, request.chat_id)
        files = ChatFiles(table, options.report)
        turn = begin_turn(table, files, request, options)
        fields = {"answerId": turn.row_id, **({"group": table.group} if table.group else {})}

        def respond() -> None:
            if not self._response.done():
                self._response.set_result((200, encode(fields, "a response"), "application/json"))

        def new_call() -> Call:
            return Call(model_history(turn.messages, files, options), request.chat_id)

        try:
            Writer(table, turn, options).run(self._generate, new_call, loop, respond)
        finally:
            respond()
        files.delete_unused(turn.removed_files)
        files.sweep()


def _blocking(db: Client | AsyncClient, loop: asyncio.AbstractEventLoop | None) -> Client:
    """Return a blocking client for the same login and owner."""
    transport = db._transport.bound()
    runtime: Runtime = transport.endpoint.blocking
    if loop is not None:
        runtime = _AwaitingRuntime(transport.endpoint.blocking, loop)
    view = Client.__new__(Client)
    view._transport = replace(transport, runtime=runtime)
    return view


class _AwaitingRuntime:
    """A blocking runtime that runs an AsyncClient's async token function in that client's loop."""

    def __init__(self, inner: BlockingRuntime, loop: asyncio.AbstractEventLoop) -> None:
        self._inner = inner
        self._loop = loop

    def __getattr__(self, name: str) -> Any:
        return getattr(self._inner, name)

    async def call_within(self, seconds: float, function: Callable[[], object]) -> object:
        async def resolve(result: Awaitable[object]) -> object:
            return await result

        def call() -> object:
            if not inspect.isawaitable(result := function()):
                return result
            task = asyncio.run_coroutine_threadsafe(resolve(result), self._loop)
            try:
                return task.result(seconds)
            except TimeoutError:
                if task.cancel():
                    raise OverdueError from None
                raise

        return await self._inner.call_within(seconds, call)

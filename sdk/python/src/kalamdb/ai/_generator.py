"""Runs the application's `generate`, whether it is async or blocks."""

import asyncio
import contextvars
import functools
import inspect
import os
import threading
from collections.abc import AsyncIterable, Awaitable, Callable, Iterable
from concurrent.futures import Future
from dataclasses import dataclass, field, replace

from kalamdb.ai._reducer import Chunk, Message


@dataclass(frozen=True)
class Call:
    """The argument of `generate`."""

    messages: list[Message]
    """The stored history, as `UIMessage`s. The last is the answer itself if it continues."""
    chat_id: str
    aborted: threading.Event = field(default_factory=threading.Event)
    """Set when the answer ends early. Async code is also cancelled."""


type Chunks = Iterable[Chunk] | AsyncIterable[Chunk]
type Generate = Callable[[Call], Chunks | Awaitable[Chunks]]
"""Calls the model, and returns or yields the chunks of the answer."""

_loop_lock = threading.Lock()


@functools.cache
def _process_loop(_pid: int) -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name="kalamdb-loop", daemon=True).start()
    return loop


def _shared_loop() -> asyncio.AbstractEventLoop:
    # One loop serves all answers, because a model's client can't move its connections to another.
    with _loop_lock:
        return _process_loop(os.getpid())


class Generation:
    """One call of `generate`. It owns the thread and the task that read the chunks."""

    def __init__(
        self,
        generate: Generate,
        new_call: Callable[[], Call],
        loop: asyncio.AbstractEventLoop | None,
        accept: Callable[[Chunk], Future[None] | None],
        on_end: Callable[[BaseException | None], None],
    ) -> None:
        """Prepare a call whose async code runs in `loop`, or else in a shared one.

        If `accept` returns a future, the next chunk is read only after that is done.
        """
        self._generate = generate
        self._new_call = new_call
        self._aborted = threading.Event()
        self._loop = loop
        self._accept = accept
        self._on_end = on_end
        self._task: Future[Iterable[Chunk]] | None = None

    def start(self) -> None:
        # A daemon, because a function that blocks can't be interrupted.
        run = contextvars.copy_context().run
        threading.Thread(target=run, args=[self._run], name="kalamdb-generate", daemon=True).start()

    def abort(self) -> None:
        """Cancel async code. A plain iterator is closed after its next chunk."""
        self._aborted.set()
        if self._task is not None and self._loop is not None and not self._loop.is_closed():
            self._task.cancel()

    def is_abandoned(self) -> bool:
        """Report whether its task is in an event loop that will never run again."""
        if self._task is None or self._task.done() or self._loop is None:
            return False
        exiting = not threading.main_thread().is_alive()
        return self._loop.is_closed() or (exiting and not self._loop.is_running())

    def _run(self) -> None:
        try:
            call = replace(self._new_call(), aborted=self._aborted)
            source = () if self._aborted.is_set() else self._generate(call)
            if isinstance(source, Awaitable | AsyncIterable):
                self._loop = self._loop or _shared_loop()
                self._task = asyncio.run_coroutine_threadsafe(self._read_async(source), self._loop)
                if self._aborted.is_set():
                    self._task.cancel()
                source = self._task.result()
            self._read(source)
        except BaseException as error:
            self._on_end(error)
        else:
            self._on_end(None)

    def _read(self, source: Iterable[Chunk]) -> None:
        chunks = iter(source)
        try:
            while not self._aborted.is_set():
                if stored := self._accept(next(chunks)):
                    stored.result()
        except StopIteration:
            pass
        finally:
            if inspect.isgenerator(chunks):
                chunks.close()

    async def _read_async(
        self, source: Awaitable[Chunks] | AsyncIterable[Chunk]
    ) -> Iterable[Chunk]:
        """Return a plain iterable unread, because it may block."""
        result = source if isinstance(source, AsyncIterable) else await source
        if not isinstance(result, AsyncIterable):
            return result
        chunks = aiter(result)
        try:
            while not self._aborted.is_set():
                if stored := self._accept(await anext(chunks)):
                    await asyncio.wrap_future(stored)
        except StopAsyncIteration:
            pass
        finally:
            if inspect.isasyncgen(chunks):
                await chunks.aclose()
        return ()

"""The operations that wait, once for asyncio and once for threads.

All other logic of the package is written once, as coroutines that wait only through a Runtime.
The methods of BlockingRuntime are coroutines too, but they block instead of suspending. A coroutine
that uses it therefore finishes in its first step, and run_blocking needs no event loop. So the
blocking client works in any thread, including one that runs a loop, as a notebook does. A private
loop in a background thread would also work, but it would not survive a fork, and handlers would
not run in the caller's thread.

The shared logic must not use asyncio or asynchronous generators.
"""

import asyncio
import inspect
import math
import os
import ssl
import threading
import time
import weakref
from collections.abc import AsyncIterator, Callable, Coroutine
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import Any, BinaryIO, Protocol

import httpx
import websockets.asyncio.client
import websockets.sync.client

type Job = Coroutine[Any, Any, None]

_CHUNK_SIZE = 1 << 16
# The caller's concurrency bounds the connections. With a second bound, waiting consumers could
# take all connections from their own handlers.
_LIMITS = httpx.Limits(max_connections=None, max_keepalive_connections=20)


def run_blocking[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine that waits only through a BlockingRuntime."""
    try:
        coroutine.send(None)
    except StopIteration as done:
        result: T = done.value
        return result
    coroutine.close()
    raise RuntimeError("a blocking client can't await; use AsyncClient")


class OverdueError(Exception):
    """A function of the application has taken too long."""


class Socket(Protocol):
    """A WebSocket."""

    async def send(self, text: str) -> None: ...

    async def receive(self, timeout: float) -> str | bytes | None:
        """Return the next message, or None after the timeout."""

    async def close(self) -> None: ...


class Event(Protocol):
    """A flag that can be waited for."""

    def set(self) -> None: ...

    def is_set(self) -> bool: ...

    async def wait_for(self, timeout: float) -> bool:
        """Wait until the flag is set or the timeout has passed, and return the flag."""


class Runtime(Protocol):
    """The network, the clock and concurrency."""

    async def send(self, request: httpx.Request, sink: BinaryIO | None) -> httpx.Response:
        """Send a request. The body of a successful response goes to the sink, if there is one."""

    async def send_watched(
        self, request: httpx.Request, probe: httpx.Request, every: float
    ) -> httpx.Response:
        """Send a request, and probes while it waits. Give it up if a probe gets no response."""

    def stream(self, source: BinaryIO) -> Any:
        """Return the rest of a file as the content of a request."""

    async def connect(self, url: str, headers: dict[str, str]) -> Socket: ...

    async def sleep(self, seconds: float) -> None: ...

    async def call(self, function: Callable[..., object], *args: object) -> object:
        """Call a function of the application."""

    async def exclusively(self, function: Callable[[], Job]) -> None:
        """Run a function while no other call of this method does."""

    async def call_within(self, seconds: float, function: Callable[[], object]) -> object:
        """Like `call`, inside `exclusively`. After `seconds`, others no longer wait for it.

        Raise OverdueError if it was given up.
        """

    def event(self) -> Event: ...

    async def alongside(self, main: Job, others: list[Job], stop: Event) -> None:
        """Run jobs concurrently. When `main` ends, set `stop` and wait for the others."""


def _socket_options(url: str, context: ssl.SSLContext | None) -> dict[str, Any]:
    # Trust the same authorities as for HTTP.
    context = (context or httpx.create_ssl_context()) if url.startswith("wss:") else None
    # Subscriptions send their own pings. A message can be as large as the rows in it.
    return {"ssl": context, "ping_interval": None, "max_size": None, "close_timeout": 1}


class _AsyncSocket:
    def __init__(self, socket: websockets.asyncio.client.ClientConnection) -> None:
        self._socket = socket

    async def send(self, text: str) -> None:
        await self._socket.send(text)

    async def receive(self, timeout: float) -> str | bytes | None:
        try:
            async with asyncio.timeout(timeout):
                return await self._socket.recv()
        except TimeoutError:
            return None

    async def close(self) -> None:
        await self._socket.close()


class _AsyncEvent(asyncio.Event):
    async def wait_for(self, timeout: float) -> bool:
        try:
            async with asyncio.timeout(timeout):
                return await self.wait()
        except TimeoutError:
            return self.is_set()


class AsyncRuntime:
    """A Runtime for asyncio. It serves one event loop at a time."""

    def __init__(self, ssl_context: ssl.SSLContext | None) -> None:
        self._ssl_context = ssl_context
        self.forget_connections()
        _runtimes.add(self)

    def forget_connections(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None

    def _bind(self) -> None:
        # Connections and locks belong to a loop, and each asyncio.run has a new one.
        loop = asyncio.get_running_loop()
        if loop is self._loop:
            return
        if self._loop is not None and self._loop.is_running():
            raise RuntimeError(
                "this AsyncClient is in use by another event loop; create one for each"
            )
        self._http = httpx.AsyncClient(verify=self._ssl_context or True, limits=_LIMITS)
        self._lock = asyncio.Lock()
        self._sockets: weakref.WeakSet[Socket] = weakref.WeakSet()
        self._loop = loop

    async def send(self, request: httpx.Request, sink: BinaryIO | None) -> httpx.Response:
        self._bind()
        response = await self._http.send(request, stream=True)
        try:
            if sink is not None and response.is_success:
                async for chunk in response.aiter_bytes(_CHUNK_SIZE):
                    await asyncio.to_thread(sink.write, chunk)
            else:
                await response.aread()
        finally:
            await response.aclose()
        return response

    async def send_watched(
        self, request: httpx.Request, probe: httpx.Request, every: float
    ) -> httpx.Response:
        sending = asyncio.create_task(self.send(request, None))
        try:
            while not (await asyncio.wait([sending], timeout=every))[0]:
                await self.send(probe, None)
        except httpx.RequestError:
            if not sending.done():
                raise
        finally:
            sending.cancel()
            await asyncio.gather(sending, return_exceptions=True)
        return sending.result()

    async def stream(self, source: BinaryIO) -> AsyncIterator[bytes]:
        while chunk := await asyncio.to_thread(source.read, _CHUNK_SIZE):
            yield chunk

    async def connect(self, url: str, headers: dict[str, str]) -> Socket:
        self._bind()
        options = _socket_options(url, self._ssl_context)
        socket = _AsyncSocket(
            await websockets.asyncio.client.connect(url, additional_headers=headers, **options)
        )
        self._sockets.add(socket)
        return socket

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def call(self, function: Callable[..., object], *args: object) -> object:
        # In a thread, a plain function can't stall the loop. It may still return an awaitable.
        if inspect.iscoroutinefunction(function):
            return await function(*args)
        result = await asyncio.to_thread(function, *args)
        return await result if inspect.isawaitable(result) else result

    async def exclusively(self, function: Callable[[], Job]) -> None:
        self._bind()
        async with self._lock:
            await function()

    async def call_within(self, seconds: float, function: Callable[[], object]) -> object:
        try:
            async with asyncio.timeout(seconds) as limit:
                return await self.call(function)
        except TimeoutError:
            if limit.expired():
                raise OverdueError from None
            raise

    def event(self) -> Event:
        return _AsyncEvent()

    async def alongside(self, main: Job, others: list[Job], stop: Event) -> None:
        tasks = [asyncio.create_task(job) for job in others]
        try:
            await main
        except asyncio.CancelledError:
            for task in tasks:
                task.cancel()
            raise
        finally:
            stop.set()
            outcomes = await asyncio.gather(*tasks, return_exceptions=True)
        for outcome in outcomes:
            if isinstance(outcome, BaseException):
                raise outcome

    async def close(self) -> None:
        if self._loop is asyncio.get_running_loop():
            await asyncio.gather(self._http.aclose(), *(s.close() for s in self._sockets))


class _BlockingSocket:
    def __init__(self, socket: websockets.sync.client.ClientConnection) -> None:
        self._socket = socket

    async def send(self, text: str) -> None:
        self._socket.send(text)

    async def receive(self, timeout: float) -> str | bytes | None:
        try:
            return self._socket.recv(timeout)
        except TimeoutError:
            return None

    async def close(self) -> None:
        self._socket.close()


class _BlockingEvent(threading.Event):
    async def wait_for(self, timeout: float) -> bool:
        return self.wait(timeout)


class BlockingRuntime:
    """A Runtime whose methods block. It is safe for concurrent use by threads."""

    def __init__(self, ssl_context: ssl.SSLContext | None) -> None:
        self._ssl_context = ssl_context
        self.forget_connections()
        _runtimes.add(self)

    def forget_connections(self) -> None:
        self._http: httpx.Client | None = None  # created on first use: loading certificates is slow
        self._sockets: weakref.WeakSet[Socket] = weakref.WeakSet()
        self._connections_lock = threading.Lock()  # guards the two fields above
        self._turn = threading.Condition()  # guards the two fields below
        self._holder: int | None = None  # the thread that runs in `exclusively`
        self._held_until = math.inf  # when another thread may replace it

    async def send(self, request: httpx.Request, sink: BinaryIO | None) -> httpx.Response:
        with self._connections_lock:
            if self._http is None:
                self._http = httpx.Client(verify=self._ssl_context or True, limits=_LIMITS)
            http = self._http
        response = http.send(request, stream=True)
        try:
            if sink is not None and response.is_success:
                for chunk in response.iter_bytes(_CHUNK_SIZE):
                    sink.write(chunk)
            else:
                response.read()
        finally:
            response.close()
        return response

    async def send_watched(
        self, request: httpx.Request, probe: httpx.Request, every: float
    ) -> httpx.Response:
        sending: Future[httpx.Response] = Future()

        def send() -> None:
            try:
                sending.set_result(run_blocking(self.send(request, None)))
            except Exception as error:
                sending.set_exception(error)

        # A blocked read can't be interrupted. If it is given up, its timeout ends the thread.
        try:
            threading.Thread(target=send, name="kalamdb", daemon=True).start()
        except RuntimeError:  # as in an atexit handler
            send()
        try:
            while not wait([sending], every).done:
                await self.send(probe, None)
        except httpx.RequestError:
            if not sending.done():
                raise
        return sending.result()

    def stream(self, source: BinaryIO) -> Any:
        return iter(lambda: source.read(_CHUNK_SIZE), b"")

    async def connect(self, url: str, headers: dict[str, str]) -> Socket:
        options = _socket_options(url, self._ssl_context)
        connecting = websockets.sync.client.connect(url, additional_headers=headers, **options)
        socket = _BlockingSocket(connecting.__enter__())
        with self._connections_lock:
            self._sockets.add(socket)
        return socket

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def call(self, function: Callable[..., object], *args: object) -> object:
        result = function(*args)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("a blocking call can't use an async function; pass a plain function")
        return result

    async def exclusively(self, function: Callable[[], Job]) -> None:
        with self._turn:
            while self._holder is not None and (left := self._held_until - time.monotonic()) > 0:
                self._turn.wait(min(left, threading.TIMEOUT_MAX))
            self._holder, self._held_until = threading.get_ident(), math.inf
        try:
            await function()
        finally:
            with self._turn:
                if self._holder == threading.get_ident():
                    self._holder = None
                    self._turn.notify_all()

    async def call_within(self, seconds: float, function: Callable[[], object]) -> object:
        # The function may use its thread's state, so it runs here, where nothing can interrupt it.
        self._hold_until(time.monotonic() + seconds)
        try:
            return await self.call(function)
        finally:
            self._hold_until(math.inf)

    def _hold_until(self, deadline: float) -> None:
        with self._turn:
            if self._holder != threading.get_ident():
                raise OverdueError
            self._held_until = deadline
            self._turn.notify_all()

    def event(self) -> Event:
        return _BlockingEvent()

    async def alongside(self, main: Job, others: list[Job], stop: Event) -> None:
        with ThreadPoolExecutor(max(len(others), 1), "kalamdb") as threads:
            futures = [threads.submit(run_blocking, job) for job in others]
            try:
                await main
            finally:
                stop.set()
        for future in futures:
            future.result()

    def close(self) -> None:
        with self._connections_lock:
            http, self._http = self._http, None
            sockets = list(self._sockets)
        for socket in sockets:
            run_blocking(socket.close())
        if http is not None:
            http.close()


_runtimes: weakref.WeakSet[AsyncRuntime | BlockingRuntime] = weakref.WeakSet()


def _after_fork() -> None:
    # Processes that share a connection can get each other's responses, and so another user's rows.
    for runtime in _runtimes:
        runtime.forget_connections()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(after_in_child=_after_fork)

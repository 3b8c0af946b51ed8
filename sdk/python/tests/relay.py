"""A TCP relay to a test's server that loses responses and connections on request."""

import asyncio
import contextlib
import ssl
from typing import Self

from harness import Server


class Relay:
    def __init__(self, server: Server, tls: ssl.SSLContext | None = None) -> None:
        self._tls = tls
        self._port = server.port
        self._tasks: set[asyncio.Task[None]] = set()
        self._writers: set[asyncio.StreamWriter] = set()
        self._muted: set[asyncio.StreamWriter] = set()
        self.cut_after: int | None = None
        """Cuts the connections once, when the server has sent this many more bytes."""
        self.cuts = 0
        self.received = 0
        """The bytes that the server has sent."""

    async def __aenter__(self) -> Self:
        # An idle client doesn't answer a TLS shutdown, and the default is to wait 30 seconds.
        shutdown = 1 if self._tls else None
        self._listener = await asyncio.start_server(
            self._accept, "127.0.0.1", 0, ssl=self._tls, ssl_shutdown_timeout=shutdown
        )
        scheme = "https" if self._tls else "http"
        self.url = f"{scheme}://127.0.0.1:{self._listener.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_: object) -> None:
        self._listener.close()
        self.cut()
        await asyncio.gather(*self._tasks)

    def cut(self) -> None:
        self.cuts += 1
        for writer in self._writers:
            writer.close()

    def mute(self) -> None:
        """Drop all data of the current connections, but keep them open."""
        self._muted |= self._writers

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.add(writer)
        self._tasks.add(asyncio.create_task(self._serve(reader, writer)))

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        responses, requests = await asyncio.open_connection("127.0.0.1", self._port)
        self._writers.add(requests)
        await asyncio.gather(
            self._copy(reader, requests, False), self._copy(responses, writer, True)
        )

    async def _copy(
        self, source: asyncio.StreamReader, target: asyncio.StreamWriter, from_server: bool
    ) -> None:
        with contextlib.closing(target), contextlib.suppress(OSError):
            while data := await source.read(1 << 16):
                if target in self._muted or target.is_closing():
                    continue
                if from_server and self.cut_after is not None:
                    if len(data) > self.cut_after:
                        target.write(data[: self.cut_after])
                        self.cut_after = None
                        self.cut()
                        return
                    self.cut_after -= len(data)
                self.received += len(data) if from_server else 0
                target.write(data)
                await target.drain()

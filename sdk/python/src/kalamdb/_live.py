"""Live queries, as events or as results."""

import logging
import math
import time
from typing import Self

from kalamdb._changes import Commit, Snapshot
from kalamdb._feed import Feed
from kalamdb._rowset import RowSet
from kalamdb._runtime import run_blocking
from kalamdb._values import Column, Row

_log = logging.getLogger("kalamdb")


class AsyncSubscription[T]:
    """An iterator over a live query that resumes after a lost connection. Close it after use."""

    def __init__(self, feed: Feed) -> None:
        self._feed = feed

    @property
    def cursor(self) -> str | None:
        """The position after the last item, for `subscribe`. None if it needs a new snapshot."""
        return self._feed.assembler.cursor

    @property
    def warnings(self) -> list[str]:
        """The server's warnings about the query so far. They may quote its parameters."""
        return self._feed.warnings

    async def next(self, timeout: float | None = None) -> T:
        """Return the next item. After a TimeoutError, the subscription can still be used."""
        return await self._next(math.inf if timeout is None else time.monotonic() + timeout)

    async def _next(self, deadline: float) -> T:
        raise NotImplementedError

    async def close(self) -> None:
        """End the live query, and any iteration over it."""
        await self._feed.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        return await self.next()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class EventSubscription(AsyncSubscription[Snapshot | Commit]):
    """Yields a snapshot and then each commit."""

    async def _next(self, deadline: float) -> Snapshot | Commit:
        return await self._feed.next(deadline)


class ResultSubscription(AsyncSubscription[list[Row]]):
    """Yields the complete result after each event."""

    def __init__(self, feed: Feed) -> None:
        super().__init__(feed)
        feed.reloads_altered = True  # the history does not say what ALTER TABLE did to the rows
        self._columns: list[Column] = []
        self._rows = RowSet([], [], [])

    async def _next(self, deadline: float) -> list[Row]:
        assembler = self._feed.assembler
        while True:
            event = await self._feed.next(deadline)
            if isinstance(event, Snapshot):
                self._columns = assembler.decoder.columns
                self._rows = RowSet([c.name for c in self._columns], assembler.key, event.rows)
                return self._rows.rows()
            if assembler.decoder.columns == self._columns:  # else the table was altered
                try:
                    for change in event.changes:
                        self._rows.apply(change)
                except (LookupError, UnicodeDecodeError) as error:
                    _log.info("reloading a live query: %r", error)
                else:
                    return self._rows.rows()
            await self._feed.restart()


class Subscription[T]:
    """An iterator over a live query that resumes after a lost connection. Close it after use."""

    def __init__(self, inner: AsyncSubscription[T]) -> None:
        self._inner = inner

    @property
    def cursor(self) -> str | None:
        """The position after the last item, for `subscribe`. None if it needs a new snapshot."""
        return self._inner.cursor

    @property
    def warnings(self) -> list[str]:
        """The server's warnings about the query so far. They may quote its parameters."""
        return self._inner.warnings

    def next(self, timeout: float | None = None) -> T:
        """Return the next item. After a TimeoutError, the subscription can still be used."""
        try:
            return run_blocking(self._inner.next(timeout))
        except StopAsyncIteration:
            raise StopIteration from None

    def close(self) -> None:
        """End the live query, and any iteration over it. Another thread may call this."""
        run_blocking(self._inner.close())

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        return self.next()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

"""Consumers of topics."""

import datetime as dt
import logging
import math
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal, Protocol

from kalamdb._errors import KalamError
from kalamdb._runtime import Event
from kalamdb._transport import Transport, backoff, parse_body
from kalamdb._values import Row

_log = logging.getLogger("kalamdb")

_WAIT = 2.0  # seconds that one CONSUME waits, and so the time that it takes to notice `stop`
_EXTEND_AFTER = 0.25  # the fraction of the visibility after which a running handler extends it
_MAX_DURATION = 30 * 24 * 3600.0


class StopFlag(Protocol):
    """A threading.Event or an asyncio.Event."""

    def is_set(self) -> bool: ...


@dataclass(frozen=True)
class TopicMessage:
    """A message of a topic: one change to one row."""

    partition: int
    offset: int
    key: str
    """The row's primary key, with commas between its columns."""
    payload: dict[str, Any]
    """The row as JSON. Its values are not converted, because a message has no column types."""
    time: dt.datetime
    owner: str | None
    """The id of the row's user or group, or None for a shared table."""
    op: Literal["INSERT", "UPDATE", "DELETE"]
    source: str
    """The table, as namespace.table."""


def _message(row: Row) -> TopicMessage:
    return TopicMessage(
        partition=row["partition_id"],
        offset=row["offset"],
        key=row["key"] or "",
        payload=row["payload"],
        time=dt.datetime.fromtimestamp(row["timestamp_ms"] / 1000, dt.UTC),
        owner=row["user_id"],
        op=row["op"],
        source=row["source"],
    )


def _duration(seconds: float) -> str:
    return f"{math.ceil(seconds * 1000)}ms"


@dataclass
class _Delivery:
    message: TopicMessage
    hidden_until: float  # in time.monotonic
    failed: bool = False


@dataclass
class Consumer:
    """Takes one message per request.

    So an ACK never covers another message, and the server's order holds however many handlers run.
    """

    transport: Transport
    topic: str
    handler: Callable[[TopicMessage], object]
    group: str
    concurrency: int
    visibility: float
    retry_delay: float
    from_latest: bool
    stop: StopFlag | None

    def __post_init__(self) -> None:
        if not re.fullmatch(r"(\w+\.)?\w+", self.topic, re.ASCII):
            raise ValueError(f"{self.topic!r} is not a valid topic; use a name such as app.orders")
        if not 1 <= self.concurrency <= 1000:
            raise ValueError("concurrency must be from 1 to 1000")
        if not 0.1 <= self.visibility <= _MAX_DURATION:
            raise ValueError("visibility must be from 0.1 seconds to 30 days")
        if not 0 <= self.retry_delay <= _MAX_DURATION:
            raise ValueError("retry_delay must be from 0 seconds to 30 days")

    async def run(self) -> None:
        """Return once `stop` is set and the handlers have finished."""
        runtime = self.transport.runtime
        stopping = runtime.event()
        first, *others = [self._loop(stopping) for _ in range(self.concurrency)]
        await runtime.alongside(first, others, stopping)

    async def _loop(self, stopping: Event) -> None:
        sql = f"CONSUME FROM {self.topic} GROUP ? LIMIT 1 WAIT ? VISIBILITY ?"
        wait = min(_WAIT, self.transport.endpoint.timeout / 2)
        body = {
            "sql": f"{sql} FROM LATEST" if self.from_latest else sql,
            "params": [self.group, _duration(wait), _duration(self.visibility)],
        }
        failures = 0
        try:
            while not stopping.is_set() and not (self.stop and self.stop.is_set()):
                try:
                    [result] = await self.transport.sql(body, retry=False)
                except KalamError as error:
                    if not error.retryable:
                        raise
                    _log.warning("can't consume %s, and will retry: %s", self.topic, error)
                    failures += 1
                    await stopping.wait_for(backoff(failures))
                    continue
                failures = 0
                for row in result:
                    await self._process(_message(row))
        finally:
            stopping.set()

    async def _process(self, message: TopicMessage) -> None:
        runtime = self.transport.runtime
        delivery = _Delivery(message, time.monotonic() + self.visibility)
        handled = runtime.event()
        try:
            await runtime.alongside(
                self._handle(delivery), [self._keep_hidden(delivery, handled)], handled
            )
        except BaseException:  # cancelled or interrupted
            if time.monotonic() < delivery.hidden_until:
                await self._release(message)
            raise
        try:
            if not delivery.failed:
                await self._send("ACK", message, "UPTO OFFSET ?")
            elif time.monotonic() >= delivery.hidden_until:
                pass  # a NACK would take the message from its new consumer
            elif self.retry_delay:
                await self._send("NACK", message, "OFFSET ? DELAY ?", _duration(self.retry_delay))
            else:
                await self._send("NACK", message, "OFFSET ?")
        except KalamError as error:
            _log.warning("%s will be delivered again: %s", self._describe(message), error)

    async def _handle(self, delivery: _Delivery) -> None:
        try:
            await self.transport.runtime.call(self.handler, delivery.message)
        except Exception:
            _log.exception("the handler failed on %s", self._describe(delivery.message))
            delivery.failed = True

    async def _keep_hidden(self, delivery: _Delivery, handled: Event) -> None:
        message = delivery.message
        while not await handled.wait_for(self.visibility * _EXTEND_AFTER):
            sent = time.monotonic()
            if sent >= delivery.hidden_until:
                _log.warning("another consumer may get %s", self._describe(message))
                return
            try:
                by = _duration(self.visibility)
                await self._send("EXTEND", message, "OFFSET ? BY ?", by, retry=False)
                delivery.hidden_until = sent + self.visibility
            except KalamError as error:
                _log.warning("can't extend %s: %s", self._describe(message), error)
                if not error.retryable:
                    delivery.hidden_until = sent

    async def _release(self, message: TopicMessage) -> None:
        """Give a message back at once, without counting its delivery."""
        body = {
            "topic_id": self.topic,
            "group_id": self.group,
            "partition_id": message.partition,
            "offset": message.offset,
            "release": True,
        }
        try:
            route = "/v1/api/topics/nack"
            response = await self.transport.request("POST", route, json=body, retry=False)
            parse_body(response, "dead_letter")
        except KalamError as error:
            _log.warning("can't release %s: %s", self._describe(message), error)

    async def _send(
        self, verb: str, message: TopicMessage, clause: str, *params: str, retry: bool = True
    ) -> None:
        body = {
            "sql": f"{verb} {self.topic} GROUP ? PARTITION ? {clause}",
            "params": [self.group, message.partition, message.offset, *params],
        }
        await self.transport.sql(body, retry=retry)

    def _describe(self, message: TopicMessage) -> str:
        return f"offset {message.offset} in partition {message.partition} of {self.topic}"

"""The WebSocket of one live query: authentication, pings and reconnection."""

import json
import logging
import math
import time
from typing import Any

from websockets.exceptions import ConnectionClosed, InvalidStatus, WebSocketException

from kalamdb._changes import Commit, EventAssembler, Snapshot
from kalamdb._errors import KalamError, decode_error, new_error, unreachable
from kalamdb._hints import NODE_HEADER, Hint
from kalamdb._runtime import Socket
from kalamdb._transport import ATTEMPTS_BEFORE_CONTACT, REFUSED_TOKEN, Transport, backoff
from kalamdb._values import Params, check_params, encode_json
from kalamdb._warnings import log_warnings

_log = logging.getLogger("kalamdb")

PING_INTERVAL = 20.0  # seconds of silence before a ping, and again before giving up
QUICK_PING_INTERVAL = 4.0  # where another node could take over
_QUICK_PING_PAUSE = 60.0  # after an unanswered ping, as a large message on a slow link can cause
_ID = "1"

# The error code, the explanation and whether to resume, by the reason in `unsubscribed`.
_ENDINGS = {
    "killed": ("QUERY_KILLED", "someone ran KILL LIVE QUERY", False),
    "table_dropped": ("TABLE_NOT_FOUND", "its table was dropped", False),
    "schema_changed": ("CANCELLED", "its table was altered", False),
    "table_truncated": ("CANCELLED", "its table was truncated", False),
    "access_revoked": ("PERMISSION_DENIED", "you may no longer read its rows", False),
    "slow_consumer": ("SLOW_CONSUMER", "the client fell too far behind", True),
    "moved": ("NOT_LEADER", "its shard has moved", True),
    "shutting_down": ("SHUTTING_DOWN", "the server is shutting down", True),
}


class Feed:
    """Reads a live query's events on demand, so a slow reader needs no queue.

    All state is in the object. A call of `next` that times out or is cancelled loses nothing.
    """

    def __init__(self, transport: Transport, sql: str, params: Params, cursor: str | None) -> None:
        transport.check_open()
        self.assembler = EventAssembler(cursor)
        self.warnings: list[str] = []
        self.reloads_altered = False  # start again if the table was altered while disconnected
        self._transport = transport.bound()
        query = {
            "id": _ID,
            "sql": sql,
            "params": check_params(params),
            "namespace": transport.namespace,
            "as": transport.acting_user,
            "group": transport.group,
        }
        # This copies the parameters, and rejects invalid ones now.
        self._query = json.loads(encode_json({k: v for k, v in query.items() if v is not None}))
        self._socket: Socket | None = None
        self._outbox: list[object] = []
        self._received: str | bytes | None = None  # waits for the check of the user
        self._closed = False
        self._token: str | None = None
        self._token_refused = False
        self._token_expiring = False
        self._failures = 0
        self._connect_at = 0.0
        self._check_at = 0.0
        self._pinged = False
        self._silent_at = -math.inf
        self._url = transport.endpoint.url
        self._hint: Hint | None = None

    async def next(self, deadline: float = math.inf) -> Snapshot | Commit:
        """Return the next event. Raise TimeoutError at the deadline, in time.monotonic."""
        while not self._ended():
            try:
                event = await self._step(deadline)
            except KalamError as error:
                await self._recover(error)
            else:
                if event is not None:
                    return event
            if time.monotonic() >= deadline:
                raise TimeoutError("the live query had no new event in time")
        await self.close()
        raise StopAsyncIteration

    async def restart(self) -> None:
        """Start again with a snapshot."""
        self.assembler.reset()
        await self._disconnect()

    async def close(self) -> None:
        self._closed = True
        await self._disconnect()

    def _ended(self) -> bool:
        return self._closed or self._transport.endpoint.closed

    async def _disconnect(self) -> None:
        socket, self._socket, self._received = self._socket, None, None
        if socket is not None:
            await socket.close()

    async def _recover(self, error: KalamError) -> None:
        """Prepare the next connection, or raise the error if there can't be one."""
        await self._disconnect()
        if self._ended():
            return
        endpoint = self._transport.endpoint
        endpoint.hints.failed(self._hint, error.code, self._url)
        self._failures += 1
        if error.code in REFUSED_TOKEN and endpoint.renewable and not self._token_refused:
            self._token_refused = True
        elif error.code == "CURSOR_TOO_OLD" and self.assembler.cursor is not None:
            self.assembler.reset()
        elif error.retryable and (endpoint.reached or self._failures < ATTEMPTS_BEFORE_CONTACT):
            _log.warning("a live query was interrupted and will resume: %s", error)
            self._connect_at = time.monotonic() + backoff(self._failures)
        else:
            self._closed = True
            raise error

    async def _step(self, deadline: float) -> Snapshot | Commit | None:
        socket = self._socket
        if socket is None:
            wait = min(self._connect_at, deadline) - time.monotonic()
            if wait > 0:
                await self._transport.runtime.sleep(wait)
            else:
                await self._connect()
            return None
        if self._received is not None:
            return await self._deliver(self._received)
        if self._token_expiring:
            await self._authenticate(renew=True)
        try:
            while self._outbox:
                await socket.send(encode_json(self._outbox.pop(0)))
        except ConnectionClosed:
            self._outbox.clear()  # the messages received before the end say why it came
        try:
            text = await socket.receive(max(min(self._check_at, deadline) - time.monotonic(), 0))
        except ConnectionClosed as cause:
            raise self._close_error(cause) from cause
        if text is not None:
            self._check_at, self._pinged = time.monotonic() + self._ping_interval(), False
            self._received = text
            return await self._deliver(text)
        if time.monotonic() >= self._check_at:
            if self._pinged:
                self._silent_at = time.monotonic()
                raise unreachable(self._url, TimeoutError("no reply to a ping"))
            await self._ping(socket)
        return None

    async def _deliver(self, text: str | bytes) -> Snapshot | Commit | None:
        try:
            await self._transport.confirm_user()
        except KalamError:
            raise
        except Exception as cause:
            message = f"the token function failed: {cause!r}"
            raise new_error("UNREACHABLE", message, retryable=True) from cause
        self._received = None
        message = json.loads(text)
        if message.get("subscription_id", _ID) != _ID:
            return None
        if self.reloads_altered and self.assembler.is_altered(message):
            await self.restart()
            return None
        return self._handle(message)

    def _ping_interval(self) -> float:
        can_move = self._hint or self._transport.endpoint.hints.home
        quick = can_move and time.monotonic() - self._silent_at > _QUICK_PING_PAUSE
        return QUICK_PING_INTERVAL if quick else PING_INTERVAL

    async def _ping(self, socket: Socket) -> None:
        self._check_at, self._pinged = time.monotonic() + self._ping_interval(), True
        try:
            await socket.send('{"type":"ping"}')
        except ConnectionClosed as cause:
            raise self._close_error(cause) from cause

    async def _connect(self) -> None:
        endpoint = self._transport.endpoint
        self._outbox = []
        await self._authenticate(renew=self._token_refused)
        subscription = {**self._query, "options": self.assembler.resume()}
        self._outbox.append({"type": "subscribe", "subscription": subscription})
        home = endpoint.hints.home
        self._url = home or endpoint.url
        self._hint = None if home else endpoint.hints.get(self._transport.owner)
        url = f"ws{self._url.removeprefix('http')}/v1/ws"
        headers = {"X-Types": "own"}
        if self._hint:
            headers[NODE_HEADER] = self._hint.node
        try:
            self._socket = await self._transport.runtime.connect(url, headers)
        except (OSError, WebSocketException) as cause:
            error = unreachable(self._url, cause)
            if isinstance(cause, InvalidStatus):
                error.retryable = cause.response.status_code in (429, 502, 503, 504)
            raise error from cause
        endpoint.reached = True
        self._check_at, self._pinged = time.monotonic() + self._ping_interval(), False

    async def _authenticate(self, renew: bool) -> None:
        self._token = await self._transport.token(self._token if renew else None)
        self._token_expiring = False
        if self._token is not None:
            self._outbox.append(
                {
                    "type": "authenticate",
                    "method": "jwt",
                    "token": self._token,
                    "features": ["append"],
                }
            )

    def _handle(self, message: dict[str, Any]) -> Snapshot | Commit | None:
        match message["type"]:
            case "auth_error" | "error":
                raise decode_error(message)
            case "unsubscribed":
                self.assembler.add(message)
                reason = message.get("reason", "")
                code, why, resume = _ENDINGS.get(reason, ("CANCELLED", f"of {reason!r}", False))
                raise new_error(code, f"the live query ended because {why}", resume)
            case "auth_success":
                self._token_refused = False
            case "auth_expiring":
                self._token_expiring = self._transport.endpoint.renewable
            case "subscription_ack":
                self._failures = 0
            case "initial_data_batch" if message["batch_control"]["status"] != "ready":
                self._outbox.append({"type": "next_batch", "subscription_id": _ID})
        if message["type"] in ("subscription_ack", "warning"):
            self._note_warnings(message)
        if message.get("omitted_groups") and (message.get("regrouped") or "schema" in message):
            _log.warning("a live query omits %d groups; see live.groups", message["omitted_groups"])
        return self.assembler.add(message)

    def _note_warnings(self, message: dict[str, Any]) -> None:
        earlier = self.warnings if message["type"] == "warning" else []
        self.warnings = list(dict.fromkeys(earlier + message.get("warnings", [])))
        if self._transport.endpoint.log_warnings:
            log_warnings(message)

    def _close_error(self, closed: ConnectionClosed) -> KalamError:
        try:
            reason = json.loads(closed.rcvd.reason if closed.rcvd else "")
            return new_error(reason["code"], reason.get("message", ""), reason["reconnect"])
        except ValueError, LookupError, TypeError:
            return unreachable(self._url, closed)

"""Writes a stream of chunks to the row of an answer.

Each answer has a thread for its requests to KalamDB, also with an AsyncClient. As a task, the
writer would miss its heartbeats whenever a tool blocks the event loop, and devices would declare
it dead. The thread also outlives a cancelled request, and stores the end of an answer whose loop
has shut down.

One append is in flight at a time, and the client retries it under the same request id, so every
chunk is stored once and in order. Appends name only the row's key: with a condition on the status,
the server would rewrite the row each time.
"""

import asyncio
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from kalamdb._errors import KalamError
from kalamdb.ai._generator import Call, Generate, Generation
from kalamdb.ai._inputs import StreamingInputs
from kalamdb.ai._json import decode, encode
from kalamdb.ai._options import Options
from kalamdb.ai._reducer import Chunk, Reducer, check_chunk
from kalamdb.ai._regenerate import conclude_attempt, has_content
from kalamdb.ai._state import finished
from kalamdb.ai._table import ChatTable
from kalamdb.ai._turn import Turn

_APPEND_PAUSE = 0.04  # seconds; the chunks that arrive meanwhile are written together
_POLL_EVERY = 0.25  # seconds between checks for a stop, so that the server needs no WebSocket
_MAX_PENDING = 1 << 20  # the unwritten characters above which no more chunks are read
_MAX_BATCH = 1 << 17  # the characters in an append of several chunks; a larger one fails alone
_HEARTBEATS_PER_TIMEOUT = 6
_MESSAGE_ID_WAIT = 0.5  # seconds; a transport of release 0.3 reads the answer's id only once
_CALL = '"toolCallId"'  # occurs in the chunks of a tool call
_FILTERED = "The provider's content filter ended the answer."
_TOO_LONG = "The model reached its output limit before the end of the answer."


def _has_text(lines: str) -> bool:
    chunks = map(decode, filter(None, lines.split("\n")))
    return any(chunk["type"] == "text-delta" and has_content(chunk["delta"]) for chunk in chunks)


def uncancellable() -> Future[Any]:
    """Return a future that is not cancelled together with a task that waits for it."""
    future: Future[Any] = Future()
    future.set_running_or_notify_cancel()
    return future


class Writer:
    """Writes one answer. Its methods that take the lock are also called by the generation."""

    def __init__(self, table: ChatTable, turn: Turn, options: Options) -> None:
        self._table = table
        self._turn = turn
        self._heartbeat_every = options.timeout / _HEARTBEATS_PER_TIMEOUT
        self._report = options.report
        self._used_ids = {message["id"] for message in turn.messages}
        self._base_json = encode(turn.base, "the answer")
        self._append_failed = False
        self._awaits_output = turn.is_attempt

        self._changed = threading.Condition()  # guards the fields below
        self._reducer = Reducer(decode(self._base_json))
        self._inputs = StreamingInputs()
        self._input_ends: list[Chunk] = []  # without the inputs
        self._status = "streaming"
        self._error_text: str | None = None
        self._pending: list[str] = []
        self._pending_size = 0
        self._pending_stored: Future[None] | None = None
        self._has_start = False
        self._finish_reason: object = None
        self._open_parts = 0  # text and reasoning that has started but not ended
        self._new_id: str | None = None

    def run(
        self,
        generate: Generate,
        new_call: Callable[[], Call],
        loop: asyncio.AbstractEventLoop | None,
        on_begin: Callable[[], None],
    ) -> None:
        """Write until the answer ends. `on_begin` is called once its id is settled, and again."""
        generation = Generation(generate, new_call, loop, self._accept, self._on_end)
        try:
            for chunk in self._turn.first_chunks:
                self._accept(chunk)
            generation.start()
            self._stream(generation, on_begin)
        except Exception as error:
            self._fail(error)
        if self._status != "done":
            generation.abort()
        with self._changed:
            if self._pending_stored:  # the model may be ahead of the chunks that were read
                self._inputs.forget()
            for chunk in self._inputs.not_run_chunks():
                self._reducer.apply(chunk)
                self._pending.append(encode(chunk, "a chunk") + "\n")
        self._append(heartbeat=False, poll=False)
        self._finish()

    def _stream(self, generation: Generation, on_begin: Callable[[], None]) -> None:
        began = appended = polled = time.monotonic()
        while True:
            with self._changed:
                due = min(polled + _POLL_EVERY, appended + self._heartbeat_every)
                self._changed.wait_for(
                    lambda: self._pending or self._status != "streaming", due - time.monotonic()
                )
                if self._status != "streaming":
                    return
            if generation.is_abandoned():
                raise RuntimeError("the event loop ended before the answer; await answer.wait()")
            now = time.monotonic()
            poll = now >= polled + _POLL_EVERY
            wrote = self._append(heartbeat=now >= appended + self._heartbeat_every, poll=poll)
            if poll:
                polled = time.monotonic()
            if wrote or now >= began + _MESSAGE_ID_WAIT:
                on_begin()
            if wrote:
                appended = now
                with self._changed:
                    self._changed.wait_for(
                        lambda: self._pending_stored or self._status != "streaming", _APPEND_PAUSE
                    )

    def _accept(self, chunk: Chunk) -> Future[None] | None:
        """Queue a chunk. Return a future if the next one must wait until this one is stored."""
        check_chunk(chunk)
        if chunk["type"] == "error":
            self._end("error", chunk["errorText"])
        elif chunk["type"] == "abort":
            self._end("stopped")
        message_id = None
        if chunk["type"] == "start":  # readers take the id from the base
            chunk = dict(chunk)
            message_id = chunk.pop("messageId", None)
        line = encode(chunk, "a chunk") + "\n"
        with self._changed:
            if self._status != "streaming":
                raise AnswerEnded
            self._reducer.apply(decode(line))  # a copy, because the application may reuse its dict
            self._inputs.observe(chunk)
            if chunk["type"] in ("tool-input-available", "tool-input-error"):
                self._input_ends.append({"type": chunk["type"], "toolCallId": chunk["toolCallId"]})
            if chunk["type"] == "start" and not self._has_start:
                self._has_start = True
                if message_id and not self._turn.base["parts"]:
                    self._new_id = str(message_id)
            if chunk["type"] == "finish":
                self._finish_reason = chunk.get("finishReason")
            self._open_parts += chunk["type"] in ("text-start", "reasoning-start")
            self._open_parts -= chunk["type"] in ("text-end", "reasoning-end")
            self._pending.append(line)
            self._pending_size += len(line)
            self._changed.notify()
            # A call is stored before its tool runs, so that a crash can't hide it from the model.
            if self._pending_size > _MAX_PENDING or chunk["type"] == "tool-input-available":
                self._pending_stored = self._pending_stored or uncancellable()
            return self._pending_stored

    def _append(self, heartbeat: bool, poll: bool) -> bool:
        """Store the pending chunks, or else a heartbeat. Return whether there was anything."""
        with self._changed:
            lines = "".join(self._pending) or ("\n" if heartbeat else "")
            stored, new_id = self._pending_stored, self._new_id
            self._pending, self._pending_size = [], 0
            self._pending_stored = self._new_id = None
        try:
            if new_id:
                self._adopt_id(new_id)
            rest = lines
            while rest and not self._append_failed:
                rest = self._append_batch(rest)
        except Exception as error:
            self._append_failed = True
            self._fail(error)
        if (poll or stored) and self._status == "streaming":
            self._poll()
        if stored and self._status == "streaming":
            stored.set_result(None)
        elif stored:
            with self._changed:  # the model may be ahead of the chunks that were read
                self._inputs.forget()
            stored.set_exception(AnswerEnded())
        return bool(lines)

    def _append_batch(self, unwritten: str) -> str:
        """Store the first of some lines, and return those that are left."""
        end = unwritten.rfind("\n", 0, _MAX_BATCH + 1) + 1 or unwritten.index("\n") + 1
        lines = unwritten[:end]
        sql, params = self._table.update(self._turn.row_id, "chunks = CONCAT(chunks, $3)", lines)
        # Text that arrives after a stop must not replace the old answer. A call is always stored.
        if not self._awaits_output or _CALL in lines or not _has_text(lines):
            self._table.apply((sql, params))
            self._awaits_output &= _CALL not in lines
        elif self._table.db.query(f"{sql} AND status = 'streaming'", params).row_count:
            self._awaits_output = False
        else:
            self._end("stopped")
            with self._changed:  # no chunk is accepted from now on
                has_call = any(_CALL in line for line in [unwritten, *self._pending])
                self._pending = [unwritten, *self._pending] if has_call else []
            self._awaits_output = False
            self._append_failed = not has_call  # the reducer has text that the row must not get
            return ""
        return unwritten[end:]

    def _adopt_id(self, message_id: str) -> None:
        if message_id in self._used_ids:
            problem = f"the chat already has a message {message_id}, so the answer got another id"
            self._report(ValueError(f"{problem}; generate unique ids"))
            return
        self._update("base = $3", encode({**decode(self._base_json), "id": message_id}, "a base"))
        with self._changed:
            self._reducer.message()["id"] = message_id

    def _update(self, assignment: str, value: str) -> None:
        self._table.apply(self._table.update(self._turn.row_id, assignment, value))

    def _poll(self) -> None:
        """End the answer if its row is stopped, timed out, deleted or no longer the last."""
        table, turn = self._table, self._turn
        try:
            rows = table.query("SELECT id, status", "AND position >= $2", turn.position)
        except Exception as error:
            if not (isinstance(error, KalamError) and error.retryable):
                self._fail(error)
        else:
            if rows != [{"id": turn.row_id, "status": "streaming"}]:
                self._end("stopped")

    def _on_end(self, error: BaseException | None) -> None:
        if error is None and self._may_be_cut():
            error = RuntimeError(
                f"the model's stream ended with the finish reason {self._finish_reason!r}, so the "
                "answer may be cut; if this provider never gives a reason, omit the finish chunk"
            )
        if error is None:
            problem = self._attempt_problem() if self._turn.is_attempt else None
            self._end("error" if problem else "done", problem)
        elif self._status == "streaming":
            self._fail(error)

    def _attempt_problem(self) -> str | None:
        if self._finish_reason == "length" and not self._turn.replaces_incomplete:
            return _TOO_LONG
        return _FILTERED if self._finish_reason == "content-filter" else None

    def _may_be_cut(self) -> bool:
        # "other" stands both for a cut stream and for a provider that never gives a reason. So it
        # fails an answer only if a part was cut too, or if the answer would replace another.
        if self._finish_reason in ("other", "unknown"):
            return self._open_parts > 0 or self._turn.is_attempt
        return self._finish_reason in ("error", "interrupted")

    def _fail(self, error: BaseException) -> None:
        # The error's message is not stored, because it may contain secrets.
        self._report(error)
        self._end("error")

    def _end(self, status: str, error_text: str | None = None) -> None:
        with self._changed:
            if self._status == "streaming":
                self._status, self._error_text = status, error_text
                self._changed.notify()

    def _finish(self) -> None:
        """Store the complete message, and the status unless a device has already set one."""
        table, row_id = self._table, self._turn.row_id
        status = "error" if self._append_failed and self._status == "done" else self._status
        set_status = table.end_turn(row_id, status, self._error_text)
        # A failed append may still have been applied. Readers then use the chunks.
        if not self._append_failed:
            message = finished(self._reducer.message(), status)
            sql, params = table.update(row_id, "message = $3", encode(message, "the answer"))
            # A later regenerate may have set the message aside already.
            statements = [(f"{sql} AND message IS NULL", params), set_status]
            if self._turn.is_attempt:
                statements += conclude_attempt(
                    table, self._turn.position, message, self._input_ends
                )
            try:
                table.db.transaction(statements)
                return
            except KalamError as error:
                self._report(error)  # for example a quota, which the status alone does not exceed
        table.apply(set_status)


class AnswerEnded(Exception):
    """Ends the reading of chunks for an answer that has ended."""

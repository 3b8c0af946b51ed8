"""Applies a request of the transport to the stored history, and creates the row of its answer."""

import secrets
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from kalamdb._errors import KalamError
from kalamdb._values import Row
from kalamdb.ai._files import ChatFiles, hashes_in, without_links
from kalamdb.ai._history import window_start
from kalamdb.ai._inputs import await_stopped_writer
from kalamdb.ai._json import encode
from kalamdb.ai._options import Options
from kalamdb.ai._plan import Plan, plan_request
from kalamdb.ai._reducer import Chunk, Message, is_call, pick
from kalamdb.ai._refused_files import without_refused_files
from kalamdb.ai._regenerate import (
    adopted_attempt,
    delete_aside,
    ends_with_attempt,
    is_incomplete_answer,
    restore_aside,
    set_aside,
    unwrapped,
    visible_rows,
)
from kalamdb.ai._request import ChatRequest, Refusal, check_new_messages
from kalamdb.ai._state import NOT_RUN, close_calls, is_empty_answer, with_author, with_tool_results
from kalamdb.ai._steps import mark_interrupted_step
from kalamdb.ai._stored import StoredChat, message_of
from kalamdb.ai._table import ChatTable, Statement

_MAX_ATTEMPTS = 10  # how often a request is applied again after another has changed the chat
_ROWS_PER_INSERT = 500  # a transaction has a limited number of statements
_LARGE_ANSWER = 1 << 17  # the characters of `base` and `chunks` that may be too many to store again


@dataclass(frozen=True)
class Turn:
    """An answer that has its row, and is ready to be generated."""

    row_id: str
    position: int
    base: Message
    """The message that the chunks extend. It has parts if the answer continues."""
    first_chunks: list[Chunk]
    """The chunks that precede the model's."""
    messages: list[Message]
    """The history for the model, with references to files."""
    removed_files: list[str]
    """The hashes of the files in the messages that the request has removed."""
    is_attempt: bool
    """Whether a regenerate has set messages aside for this answer."""
    replaces_incomplete: bool
    """Whether those messages are only an answer that is not complete."""


@dataclass(frozen=True)
class _PlannedRows:
    """A plan for the newest rows of a chat."""

    plan: Plan
    all_rows: list[Row]
    rows: list[Row]
    """Those of `all_rows` that are visible."""
    stored: list[Message]
    skipped: int
    """The number of earlier rows, which were not read."""
    start: int
    """The index in `rows` at which the model's history begins."""


def begin_turn(table: ChatTable, files: ChatFiles, request: ChatRequest, options: Options) -> Turn:
    """Stop any running answer, and store the new messages and an empty answer atomically."""
    request = replace(request, messages=[without_links(m) for m in request.messages])
    if options.file_references is not None:
        request = replace(request, file_references=options.file_references)
    continues = request.messages[-1].get("role") == "assistant"
    keep_large = False
    for _ in range(_MAX_ATTEMPTS):
        try:
            files.restore_uploads()
            if turn := _try_turn(table, files, request, options, keep_large):
                return turn
        except KalamError as error:
            if table.group and error.code in ("PERMISSION_DENIED", "GROUP_NOT_FOUND"):
                raise Refusal(403, error.message) from error
            if error.code == "PAYLOAD_TOO_LARGE" and not keep_large:
                keep_large = True
            elif error.code == "PAYLOAD_TOO_LARGE" and continues:
                problem = "this answer is too large to continue"
                raise Refusal(409, f"{problem}; send a new message") from error
            elif smaller := files.without_unstorable(request.messages, error):
                request = replace(request, messages=smaller)
            elif error.code not in ("DUPLICATE_KEY", "TRANSACTION_CONFLICT"):
                raise
    raise Refusal(409, "other requests keep changing this chat; try again")


def _plan_rows(
    chat: StoredChat,
    request: ChatRequest,
    author: str | None,
    max_messages: int | None,
    skipped: int,
) -> _PlannedRows | None:
    """Plan a request, reading only the rows that it and the model need."""
    if (all_rows := chat.rows(skipped)) is None:
        return None
    ids = {message["id"] for message in request.messages}
    rows = visible_rows(all_rows, adopted_attempt(all_rows, ids, author))
    stored = [message_of(row, gone_on=row is not all_rows[-1]) for row in rows]
    # Unless one of the request's messages is among these, the others may be old rather than new.
    has_none = ids.isdisjoint(m["id"] for m in stored)
    # If the first row is hidden, some skipped ones may be too, and must not count as messages.
    if skipped and (has_none or rows[0]["id"] != all_rows[0]["id"]):
        return _plan_rows(chat, request, author, max_messages, 0)
    # A page that still shows a failed attempt can't name the message that it wants to replace.
    aside = [i for i, row in enumerate(rows) if row.get("replaced_by") == all_rows[-1]["position"]]
    question = stored[aside[0] - 1]["id"] if aside and aside[0] > 0 else None
    if request.regenerate and question == request.messages[-1]["id"]:
        request = replace(request, message_id=stored[aside[0]]["id"])
    plan = plan_request(stored, bool(rows) and rows[-1]["status"] == "streaming", request)
    start = window_start(skipped + plan.keep + len(plan.added) + bool(plan.base), max_messages)
    if start < skipped:
        return _plan_rows(chat, request, author, max_messages, start)
    return _PlannedRows(plan, all_rows, rows, stored, skipped, start - skipped)


def _try_turn(
    table: ChatTable, files: ChatFiles, request: ChatRequest, options: Options, keep_large: bool
) -> Turn | None:
    """Return None if the chat has changed, and must be read again.

    With `keep_large`, a large last answer stays in its chunks, because storing it again has
    exceeded one of the server's limits.
    """
    chat = StoredChat(table, options.cache_bytes)
    skipped = window_start(len(chat) - 2, options.max_messages)
    if (planned := _plan_rows(chat, request, table.author, options.max_messages, skipped)) is None:
        return None
    plan, rows, author = planned.plan, planned.rows, table.author
    last = planned.all_rows[-1] if planned.all_rows else None
    if last and await_stopped_writer(table, last):
        return None
    check_new_messages(plan.added if last else request.messages, author is not None)

    def store_files(message: Message) -> Message:
        return files.store(message) if request.file_references else message

    if _repeats_question(table, planned, request, store_files):
        advice = "load the chat's messages, or regenerate its answer"
        raise Refusal(409, f"this message was already sent; {advice}")
    if last and not _may_follow(table, planned):
        return None

    history, changed = _kept_messages(chat, planned, request, author, store_files, keep_large)
    history, record_refused = without_refused_files(table, rows, history)
    added = [store_files(with_author(close_calls(m, "done", True), author)) for m in plan.added]
    base = plan.base or with_author({"id": _new_id(), "role": "assistant", "parts": []}, author)
    base = mark_interrupted_step(base, rows[-1]["status"] if rows else None)
    messages = [m for m in [*history, *added, base][planned.start :] if not is_empty_answer(m)]
    if planned.skipped + planned.start > 0:  # some providers refuse to begin with an answer
        messages = messages[next((i for i, m in enumerate(messages) if m["role"] == "user"), 0) :]

    top = last["position"] if last else 0
    tail, removed = rows[plan.keep :], planned.stored[plan.keep :]
    visible_ids = {row["id"] for row in rows}
    hidden = [unwrapped(row) for row in planned.all_rows if row["id"] not in visible_ids]
    removed_files = hashes_in([*removed, *(message_of(row, gone_on=True) for row in hidden)])
    is_attempt = not plan.base and not added and not all(map(is_empty_answer, removed))
    turn = Turn(
        _new_id(),
        top + len(added) + 1,
        base,
        plan.first_chunks,
        messages,
        removed_files,
        is_attempt,
        is_incomplete_answer(tail),
    )
    new_rows = [row for row in changed if not is_empty_answer(row["message"])] + [
        {"position": top + i, "status": "done", "error": None, "message": message}
        for i, message in enumerate(added, 1)
    ]
    answer = {"id": turn.row_id, "position": turn.position, "status": "streaming"}
    answer |= {"base": encode(base, "the answer"), "timeout_ms": round(options.timeout * 1000)}
    guards, settling = _settle_attempts(table, rows, hidden, tail[0]["position"] if tail else top)
    table.db.transaction(
        [
            *_guards(table, last),
            *files.fail_if_uploads_deleted(),
            *record_refused,
            *guards,
            *_deletions(table, changed, [] if is_attempt else tail),
            *(set_aside(table, tail, removed, turn.position) if is_attempt else []),
            *settling,  # last, because a row that is written twice counts twice towards the limit
            *_insertions(table, [_message_row(row) for row in new_rows]),
            *_insertions(table, [answer]),
        ]
    )
    return turn


def _repeats_question(
    table: ChatTable,
    planned: _PlannedRows,
    request: ChatRequest,
    store_files: Callable[[Message], Message],
) -> bool:
    """Report whether a request sends the last question again, and must not replace its answer.

    A retry by `sendMessage()` looks like an edit that changes nothing, so both are refused only
    where a tool could run twice.
    """
    if request.regenerate or len(planned.stored) < 2:
        return False
    sent, (question, answer) = request.messages[-1], planned.stored[-2:]
    if question["id"] != sent["id"] or answer["role"] != "assistant":
        return False
    status = planned.rows[-1]["status"]
    is_running = status == "streaming" and not table.last_row().get("is_silent", True)
    may_have_acted = is_running or any(map(is_call, answer["parts"]))
    if request.message_id != sent["id"]:
        return may_have_acted or (status == "done" and not is_empty_answer(answer))
    if not may_have_acted:
        return False
    before, after = (store_files(with_author(m, table.author)) for m in (question, sent))
    return all(before.get(name) == after.get(name) for name in ("parts", "metadata"))


def _may_follow(table: ChatTable, planned: _PlannedRows) -> bool:
    """Check that a turn may follow the last row. Return False if that row has changed."""
    last = planned.all_rows[-1]
    own = last.get("author") == table.author
    if planned.plan.base and planned.rows[-1].get("author") != table.author:
        actions = "approve a tool, supply its result or continue the answer"
        raise Refusal(403, f"only the member who asked can {actions}")
    if last["status"] != "streaming":
        return True
    if own and not ends_with_attempt(planned.all_rows):
        table.apply(table.end_turn(last["id"], "stopped"))
        return False
    current = table.last_row()
    if (current.get("id"), current.get("status")) != (last["id"], "streaming"):
        return False
    is_silent = current["is_silent"]
    if own:  # as a stopped answer, the output of a dead writer could replace the old one
        table.apply(table.end_turn(last["id"], "error" if is_silent else "stopped"))
        return False
    if not is_silent:
        raise Refusal(409, "another member's answer is still running; try again when it has ended")
    return True


def _kept_messages(
    chat: StoredChat,
    planned: _PlannedRows,
    request: ChatRequest,
    author: str | None,
    store_files: Callable[[Message], Message],
    keep_large: bool,
) -> tuple[list[Message], list[Row]]:
    """Return the messages that stay, and the rows to store again with their new `message`."""
    history: list[Message] = []
    changed: list[Row] = []
    for row, stored in zip(planned.rows[: planned.plan.keep], planned.stored, strict=False):
        message = stored
        is_last = row is planned.all_rows[-1]
        is_large = len(row["base"] or "") + len(row["chunks"]) > _LARGE_ANSWER
        stays_as_is = is_large and (keep_large or not is_last)
        if row.get("author") == author and "replaced_by" not in row and not stays_as_is:
            if is_last:
                local = next((m for m in request.messages if m["id"] == stored["id"]), None)
                message = close_calls(with_tool_results(stored, local), "done", True, NOT_RUN)
            has_changed = row["base"] is not None or message is not stored
            message = store_files(message)
            if has_changed:
                changed.append({**row, "message": message})
            elif message is not stored:  # the inline files of an old chat may exceed a transaction
                chat.replace_message(row, encode(message, "a message"))
        message = close_calls(message, "done", gone_on=True)
        history.append(mark_interrupted_step(message, row["status"]))
    return history, changed


def _new_id() -> str:
    return secrets.token_hex(12)


def _message_row(row: Row) -> Row:
    # A changed row gets a new id, so that late writes of an earlier answer find no row.
    message = encode(row["message"], "a message")
    return {"id": _new_id(), **pick(row, "position", "status", "error"), "message": message}


def _guards(table: ChatTable, last: Row | None) -> Iterator[Statement]:
    """Yield statements that fail with DUPLICATE_KEY if the chat has changed since it was read."""
    insert = f"INSERT INTO {table.name} (chat_id, id, position)"
    rows = f"FROM {table.name} WHERE chat_id = $1"
    # Each turn raises the highest position. The unique key alone is not enough, because a second
    # turn may already have freed the position that the first one took.
    top = last["position"] if last else 0
    yield f"{insert} SELECT chat_id, id, position {rows} AND position > $2", [table.chat_id, top]
    if last:
        yield _fail_if_deleted(table, last["id"])


def _fail_if_deleted(table: ChatTable, row_id: str) -> Statement:
    """Return a statement that inserts a row twice if the given one was deleted."""
    twice = "SELECT $1, $2, 0 FROM (SELECT 1 UNION ALL SELECT 2) AS twice"
    gone = f"NOT EXISTS (SELECT 1 FROM {table.name} WHERE chat_id = $1 AND id = $2)"
    sql = f"INSERT INTO {table.name} (chat_id, id, position) {twice} WHERE {gone}"
    return sql, [table.chat_id, row_id]


def _settle_attempts(
    table: ChatTable, visible: list[Row], hidden: list[Row], tail_start: int
) -> tuple[list[Statement], list[Statement]]:
    """Return guards, and changes that delete hidden rows and restore those of failed attempts."""
    replaced = {row["replaced_by"] for row in hidden if "replaced_by" in row}
    failed = [row for row in hidden if "replaced_by" not in row]
    deleted = [r for r in failed if r.get("author") == table.author or r["position"] > tail_start]
    # Only the rows that are set aside tell that an attempt is one, so they stay as long as it does.
    staying = {row["position"] for row in failed if row not in deleted}
    aside = {row["replaced_by"]: row["id"] for row in visible if "replaced_by" in row}
    kept = [attempt for attempt in aside if attempt not in staying]
    return [_fail_if_deleted(table, aside[attempt]) for attempt in kept], [
        *(delete_aside(table, attempt) for attempt in replaced),
        *(restore_aside(table, attempt) for attempt in kept),
        *_deletions(table, deleted, []),
    ]


def _deletions(table: ChatTable, single: list[Row], tail: list[Row]) -> Iterator[Statement]:
    delete = f"DELETE FROM {table.name} WHERE chat_id = $1"
    if single:
        yield f"{delete} AND id IN ($2)", [table.chat_id, [row["id"] for row in single]]
    if tail:
        yield f"{delete} AND position >= $2", [table.chat_id, tail[0]["position"]]


def _insertions(table: ChatTable, rows: list[Row]) -> Iterator[Statement]:
    """Yield statements that insert rows which all have the same columns."""
    for start in range(0, len(rows), _ROWS_PER_INSERT):
        batch = rows[start : start + _ROWS_PER_INSERT]
        columns = ["chat_id", *batch[0]]
        values = ", ".join([f"({', '.join('?' * len(columns))})"] * len(batch))
        params = [value for row in batch for value in (table.chat_id, *row.values())]
        yield f"INSERT INTO {table.name} ({', '.join(columns)}) VALUES {values}", params

"""Applies a request of the transport to the stored history, and creates the row of its answer."""

import secrets
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from kalamdb._errors import KalamError
from kalamdb._values import Row
from kalamdb.ai._files import ChatFiles, hashes_in, without_links
from kalamdb.ai._history import window_start
from kalamdb.ai._json import encode
from kalamdb.ai._options import Options
from kalamdb.ai._plan import Plan, plan_request
from kalamdb.ai._reducer import Message, pick
from kalamdb.ai._request import ChatRequest, Refusal, check_new_messages
from kalamdb.ai._state import NOT_RUN, close_calls, is_empty_answer, with_author, with_tool_results
from kalamdb.ai._stored import StoredChat, message_of
from kalamdb.ai._table import ChatTable, Statement

_MAX_ATTEMPTS = 10  # how often a request is applied again after another has changed the chat
_ROWS_PER_INSERT = 500  # a transaction has a limited number of statements


@dataclass(frozen=True)
class Turn:
    """An answer that has its row, and is ready to be generated."""

    row_id: str
    position: int
    base: Message
    """The message that the chunks extend. It has parts if the answer continues."""
    messages: list[Message]
    """The history for the model, with references to files."""
    removed_files: list[str]
    """The hashes of the files in the messages that the request has removed."""


@dataclass(frozen=True)
class _PlannedRows:
    """A plan for the newest rows of a chat."""

    plan: Plan
    rows: list[Row]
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
    for _ in range(_MAX_ATTEMPTS):
        try:
            if turn := _try_turn(table, files, request, options):
                return turn
        except KalamError as error:
            if table.group and error.code in ("PERMISSION_DENIED", "GROUP_NOT_FOUND"):
                raise Refusal(403, error.message) from error
            if error.code not in ("DUPLICATE_KEY", "TRANSACTION_CONFLICT"):
                raise
    raise Refusal(409, "other requests keep changing this chat; try again")


def _plan_rows(
    chat: StoredChat, request: ChatRequest, max_messages: int | None, skipped: int
) -> _PlannedRows | None:
    """Plan a request, reading only the rows that it and the model need."""
    if (rows := chat.rows(skipped)) is None:
        return None
    stored = [message_of(row, gone_on=row is not rows[-1]) for row in rows]
    # Unless one of the request's messages is among these, the others may be old rather than new.
    if skipped and {m["id"] for m in request.messages}.isdisjoint(m["id"] for m in stored):
        return _plan_rows(chat, request, max_messages, 0)
    plan = plan_request(stored, bool(rows) and rows[-1]["status"] == "streaming", request)
    start = window_start(skipped + plan.keep + len(plan.added) + bool(plan.base), max_messages)
    if start < skipped:
        return _plan_rows(chat, request, max_messages, start)
    return _PlannedRows(plan, rows, stored, skipped, start - skipped)


def _try_turn(
    table: ChatTable, files: ChatFiles, request: ChatRequest, options: Options
) -> Turn | None:
    """Return None if the chat has changed, and must be read again."""
    chat = StoredChat(table, options.cache_bytes)
    skipped = window_start(len(chat) - 2, options.max_messages)
    if (planned := _plan_rows(chat, request, options.max_messages, skipped)) is None:
        return None
    plan, rows, author = planned.plan, planned.rows, table.author
    check_new_messages(plan.added if rows else request.messages, author is not None)
    if rows and not _may_follow(table, rows[-1], continues=plan.base is not None):
        return None

    def store_files(message: Message) -> Message:
        return files.store(message) if request.file_references else message

    history, changed = _kept_messages(chat, planned, request, author, store_files)
    added = [store_files(with_author(close_calls(m, "done", True), author)) for m in plan.added]
    base = plan.base or with_author({"id": _new_id(), "role": "assistant", "parts": []}, author)
    messages = [m for m in [*history, *added, base][planned.start :] if not is_empty_answer(m)]
    if planned.skipped + planned.start > 0:  # some providers refuse to begin with an answer
        messages = messages[next((i for i, m in enumerate(messages) if m["role"] == "user"), 0) :]

    top = rows[-1]["position"] if rows else 0
    removed_files = hashes_in(planned.stored[plan.keep :])
    turn = Turn(_new_id(), top + len(added) + 1, base, messages, removed_files)
    new_rows = [row for row in changed if not is_empty_answer(row["message"])] + [
        {"position": top + i, "status": "done", "error": None, "message": message}
        for i, message in enumerate(added, 1)
    ]
    answer = {"id": turn.row_id, "position": turn.position, "status": "streaming"}
    answer |= {"base": encode(base, "the answer"), "timeout_ms": round(options.timeout * 1000)}
    table.db.transaction(
        [
            *_guards(table, rows[-1] if rows else None),
            *_deletions(table, changed, rows[plan.keep :]),
            *_insertions(table, [_message_row(row) for row in new_rows]),
            *_insertions(table, [answer]),
        ]
    )
    return turn


def _may_follow(table: ChatTable, last: Row, continues: bool) -> bool:
    """Check that a turn may follow the last row. Return False if that row has changed."""
    own = last.get("author") == table.author
    if continues and not own:
        actions = "approve a tool, supply its result or continue the answer"
        raise Refusal(403, f"only the member who asked can {actions}")
    if last["status"] != "streaming":
        return True
    if own:
        table.apply(table.end_turn(last["id"], "stopped"))
        return False
    select = "SELECT id, status, timeout_ms, TIMESTAMPDIFF(SECOND, _updated, NOW()) AS idle"
    current = next(iter(table.query(select, "ORDER BY position DESC LIMIT 1")), {})
    if (current.get("id"), current.get("status")) != (last["id"], "streaming"):
        return False
    if current["idle"] * 1000 <= (current["timeout_ms"] or 0):
        raise Refusal(409, "another member's answer is still running; try again when it has ended")
    return True


def _kept_messages(
    chat: StoredChat,
    planned: _PlannedRows,
    request: ChatRequest,
    author: str | None,
    store_files: Callable[[Message], Message],
) -> tuple[list[Message], list[Row]]:
    """Return the messages that stay, and the rows to store again with their new `message`."""
    history: list[Message] = []
    changed: list[Row] = []
    for row, stored in zip(planned.rows[: planned.plan.keep], planned.stored, strict=False):
        message = stored
        if row.get("author") == author:
            if row is planned.rows[-1]:
                local = next((m for m in request.messages if m["id"] == stored["id"]), None)
                message = close_calls(with_tool_results(stored, local), "done", True, NOT_RUN)
            has_changed = row["base"] is not None or message is not stored
            message = store_files(message)
            if has_changed:
                changed.append({**row, "message": message})
            elif message is not stored:  # the inline files of an old chat may exceed a transaction
                chat.replace_message(row, encode(message, "a message"))
        history.append(close_calls(message, "done", gone_on=True))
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
    if last:  # this inserts a row twice if the last one was deleted
        twice = "SELECT $1, $2, 0 FROM (SELECT 1 UNION ALL SELECT 2) AS twice"
        sql = f"{insert} {twice} WHERE NOT EXISTS (SELECT 1 {rows} AND id = $2)"
        yield sql, [table.chat_id, last["id"]]


def _deletions(table: ChatTable, single: list[Row], tail: list[Row]) -> Iterator[Statement]:
    delete = f"DELETE FROM {table.name} WHERE chat_id = $1"
    if single:
        yield f"{delete} AND id IN ($2)", [table.chat_id, [row["id"] for row in single]]
    if tail:
        positions = tail[0]["position"], tail[-1]["position"]
        yield f"{delete} AND position BETWEEN $2 AND $3", [table.chat_id, *positions]


def _insertions(table: ChatTable, rows: list[Row]) -> Iterator[Statement]:
    """Yield statements that insert rows which all have the same columns."""
    for start in range(0, len(rows), _ROWS_PER_INSERT):
        batch = rows[start : start + _ROWS_PER_INSERT]
        columns = ["chat_id", *batch[0]]
        values = ", ".join([f"({', '.join('?' * len(columns))})"] * len(batch))
        params = [value for row in batch for value in (table.chat_id, *row.values())]
        yield f"INSERT INTO {table.name} ({', '.join(columns)}) VALUES {values}", params

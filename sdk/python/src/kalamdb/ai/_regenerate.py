"""Sets the old messages of a regenerate aside, until its attempt has replaced them or has failed.

Readers derive the outcome from the attempt's row, so it needs no living writer.
See docs/format/ai-sdk.md.
"""

import re
from collections.abc import Iterator

from kalamdb._values import Row
from kalamdb.ai._reducer import Chunk, Message, Part
from kalamdb.ai._state import complete_calls, is_empty_answer, may_have_run
from kalamdb.ai._stored import chunks_of, message_of
from kalamdb.ai._table import ChatTable, Statement

_CUT_BY_LENGTH = re.compile(r'^(?=.*"type":"finish").*"finishReason":"length"', re.MULTILINE)


def _prefix(attempt: int) -> str:
    """Return the text before a message that is set aside. Release 0.5 sees an empty answer."""
    return f'{{"replacedBy":{attempt},"id":"replaced","role":"assistant","parts":[],"message":'


def unwrapped(row: Row) -> Row:
    """Return a row as it was before it was set aside, with its attempt's position."""
    match = re.match(r'\{"replacedBy":([0-9]{1,10}),', row["message"] or "")
    if not match or not row["message"].startswith(prefix := _prefix(int(match[1]))):
        return row
    message = row["message"][len(prefix) : -1]
    return {**row, "replaced_by": int(match[1]), "message": None if message == "null" else message}


def ends_with_attempt(rows: list[Row]) -> bool:
    """Report whether the last row is the attempt of a regenerate."""
    return len(rows) > 1 and unwrapped(rows[-2]).get("replaced_by") == rows[-1]["position"]


def has_content(text: str) -> bool:
    """Report whether a text has more than white space, as Unicode defines it."""
    return bool(re.search(r"[\S\x1c-\x1f]", text))


def is_incomplete_answer(rows: list[Row]) -> bool:
    """Report whether the rows are a single answer that is not complete.

    An attempt that is cut by length may replace only that.
    """
    if len(rows) != 1 or not rows[0]["base"]:
        return False
    return rows[0]["status"] != "done" or bool(_CUT_BY_LENGTH.search(rows[0]["chunks"]))


def _has_output(message: Message, calls: list[Part]) -> bool:
    """Report whether it has text, a file or a call. Data counts only if no model has begun."""
    parts = message["parts"]
    is_only_data = bool(parts) and all(part["type"].startswith("data-") for part in parts)
    has_text = any(part["type"] == "text" and has_content(part["text"]) for part in parts)
    return is_only_data or has_text or bool(calls) or any(part["type"] == "file" for part in parts)


def _has_failed(attempt: Row) -> bool:
    if attempt["status"] == "streaming":
        return False
    message = message_of(attempt, gone_on=False)
    calls = complete_calls(message, chunks_of(attempt))
    has_acted = any(map(may_have_run, calls))
    return not has_acted and (attempt["status"] != "done" or not _has_output(message, calls))


def adopted_attempt(rows: list[Row], shown_ids: set[str], author: str | None) -> Row | None:
    """Return the last row if it is a stopped attempt with output that its author's request has.

    That page still shows the attempt, for example without `watch`, so the model must get it.
    """
    if not ends_with_attempt(rows):
        return None
    last = rows[-1]
    if last["status"] != "stopped" or last.get("author") != author:
        return None
    message = message_of(last, gone_on=False)
    # If the attempt has reused an id, the page may be showing the old answer.
    old = (row for row in map(unwrapped, rows) if row.get("replaced_by") == last["position"])
    old_ids = {message_of(row, gone_on=True)["id"] for row in old}
    has_output = _has_output(message, complete_calls(message, chunks_of(last)))
    return last if has_output and message["id"] in shown_ids - old_ids else None


def visible_rows(stored: list[Row], adopted: Row | None) -> list[Row]:
    """Return the rows that make up the chat: of each regenerate, the old rows or the attempt."""
    rows = [unwrapped(row) for row in stored]
    attempts = {row.get("replaced_by") for row in rows}
    failed = {
        row["position"]: row is not adopted and _has_failed(row)
        for row in rows
        if row["position"] in attempts
    }
    shown = (row for row in rows if not failed.get(row["position"]))
    return [row for row in shown if failed.get(row.get("replaced_by"), True)]


def set_aside(
    table: ChatTable, rows: list[Row], messages: list[Message], attempt: int
) -> Iterator[Statement]:
    """Yield statements that set rows aside, and delete all others from the first of them on."""
    pairs = zip(rows, messages, strict=True)
    ids = [row["id"] for row, message in pairs if not is_empty_answer(message)]
    tail, params = "WHERE chat_id = $1 AND position >= $2", [table.chat_id, rows[0]["position"]]
    yield f"DELETE FROM {table.name} {tail} AND id NOT IN ($3)", [*params, ids]
    update, params = f"UPDATE {table.name} SET message =", [*params, _prefix(attempt)]
    for earlier in {_prefix(row["replaced_by"]) for row in rows if "replaced_by" in row}:
        rewrap = f"CONCAT($3, SUBSTRING(message, {len(earlier) + 1}))"
        yield f"{update} {rewrap} {tail} AND LOCATE($4, message) = 1", [*params, earlier]
    wrap = "CONCAT($3, COALESCE(message, 'null'), '}')"
    yield f"{update} {wrap} {tail} AND COALESCE(LOCATE($3, message), 0) <> 1", params


def _on_aside(table: ChatTable, action: str, attempt: int) -> Statement:
    """Return a statement for the rows that are set aside, as far as the caller may change them."""
    sql = f"{action} WHERE chat_id = $1 AND LOCATE($2, message) = 1"
    if table.group:
        sql += " AND (author = CURRENT_USER() OR COALESCE(GROUP_ROLE(), 'admin') = 'admin')"
    return sql, [table.chat_id, _prefix(attempt)]


def restore_aside(table: ChatTable, attempt: int) -> Statement:
    """Return a statement that undoes `set_aside`."""
    start = len(_prefix(attempt)) + 1
    inner = f"NULLIF(SUBSTRING(message, {start}, CHAR_LENGTH(message) - {start}), 'null')"
    return _on_aside(table, f"UPDATE {table.name} SET message = {inner}", attempt)


def delete_aside(table: ChatTable, attempt: int) -> Statement:
    """Return a statement that deletes the rows which an attempt has replaced."""
    return _on_aside(table, f"DELETE FROM {table.name}", attempt)


def conclude_attempt(
    table: ChatTable, attempt: int, message: Message, chunks: list[Chunk]
) -> Iterator[Statement]:
    """Yield what follows an attempt's end. It uses the stored status, which a device may set."""
    calls = complete_calls(message, chunks)
    if _has_output(message, calls):
        sql, params = delete_aside(table, attempt)
        row = f"SELECT 1 FROM {table.name} a WHERE a.chat_id = $1 AND a.position = {attempt}"
        succeeded = "" if any(map(may_have_run, calls)) else " AND a.status = 'done'"
        yield f"{sql} AND EXISTS ({row}{succeeded})", params

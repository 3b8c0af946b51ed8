"""Lets a chat go on after a provider has refused one of its files. See docs/format/ai-sdk.md.

A refusal can't be told from an outage, because errors are opaque here. So an answer that fails
without output is blamed on the files that no answer has followed yet. A regenerate removes that
answer, and so tries them again. A new message makes the decision permanent, in the status of their
rows, because the empty answer is deleted and the history must not change back.
"""

from kalamdb._values import Row
from kalamdb.ai._files import file_note, is_file
from kalamdb.ai._reducer import Message, Part, map_parts
from kalamdb.ai._state import is_empty_answer
from kalamdb.ai._table import ChatTable, Statement

# Most models accept these, so one failure is more likely an outage.
_COMMON_TYPES = ("image/png", "image/jpeg", "image/gif", "image/webp", "application/pdf")


def without_refused_files(
    table: ChatTable, rows: list[Row], history: list[Message]
) -> tuple[list[Message], list[Statement]]:
    """Return the history with notes for refused files, and statements that record the new ones.

    `history` has the messages of the first `rows`.
    """
    refused = {i for i, m in enumerate(history) if m["role"] == "user" and _has_failed(rows[i])}
    blamed = _blamed(rows, history) - refused
    accepted = [
        map_parts(message, is_file, _note) if i in refused or i in blamed else message
        for i, message in enumerate(history)
    ]
    ids = [rows[i]["id"] for i in blamed if rows[i].get("author") == table.author]
    sql = f"UPDATE {table.name} SET status = 'error' WHERE chat_id = $1 AND id IN ($2)"
    return accepted, [(sql, [table.chat_id, ids])] if ids else []


def _blamed(rows: list[Row], history: list[Message]) -> set[int]:
    """Return the indexes of the questions whose files may have failed an answer."""
    blamed: set[int] = set()
    unanswered: list[int] = []
    for i, message in enumerate(history):
        if message["role"] == "user" and any(map(is_file, message["parts"])):
            unanswered.append(i)
        elif message["role"] == "assistant" and not is_empty_answer(message):
            unanswered = []
        elif message["role"] == "assistant" and _has_failed(rows[i]):
            blamed.update(j for j in unanswered if j < i - 1 or _has_rare_file(history[j]))
    return blamed


def _has_failed(row: Row) -> bool:
    return row["status"] in ("error", "streaming")  # a turn never follows a live writer


def _has_rare_file(message: Message) -> bool:
    return any(is_file(p) and p.get("mediaType") not in _COMMON_TYPES for p in message["parts"])


def _note(file: Part) -> Part:
    return file_note(file, "is left out, because a request with it failed")

"""The statements that list and undo changes, and their results."""

import re
from dataclasses import dataclass, field

from kalamdb._errors import new_error
from kalamdb._values import Result, RowChange, decode_change

_NAME = r'(?:\w+|"(?:[^"\\]|"")+"|`(?:[^`]|``)+`)'
_TABLE = re.compile(rf"{_NAME}(?:\.{_NAME})?")


@dataclass(frozen=True)
class UndoConflict:
    """A row that an undo has skipped."""

    table_name: str
    key: str
    reason: str


@dataclass(frozen=True)
class UndoResult:
    """The result of an undo. `undone` and `skipped` are numbers of rows."""

    label: str
    """The label of the undo itself. Undo it to redo."""
    undone: int
    skipped: int
    conflicts: list[UndoConflict]
    """The first 100 skipped rows."""
    seq: str | None
    changes: list[RowChange] | None
    """For a dry run, what the undo would change."""
    warnings: list[str] = field(default_factory=list)
    """Names the changes of the label that were not undone. Show these to the user."""


def show_changes(
    table: str | None, label: str | None, limit: int | None, offset: int | None
) -> tuple[str, list[object]]:
    """Return a SHOW CHANGES statement and its parameters."""
    if table is not None and not _TABLE.fullmatch(table):
        raise ValueError(f"{table!r} is not a table name such as app.notes")
    if offset is not None and limit is None:
        raise ValueError("offset needs a limit")
    sql = "SHOW CHANGES" if table is None else f"SHOW CHANGES IN {table}"
    params: list[object] = []
    for keyword, value in (("LABEL", label), ("LIMIT", limit), ("OFFSET", offset)):
        if value is not None:
            sql += f" {keyword} ?"
            params.append(value)
    return sql, params


def decode_changes(result: Result) -> list[RowChange]:
    """Return the changes in the result of SHOW CHANGES."""
    return [decode_change(row) for row in result]


def decode_undo(result: Result) -> UndoResult:
    """Return the row of UNDO CHANGES."""
    if not result.rows:
        message = "the undo was applied, but the server no longer has its result; see changes()"
        raise new_error("ALREADY_APPLIED", message)
    row = result.rows[0]
    conflicts = [UndoConflict(c["table_name"], c["key"], c["reason"]) for c in row["conflicts"]]
    return UndoResult(
        row["label"],
        row["undone"],
        row["skipped"],
        conflicts,
        result.seq,
        result.changes,
        result.warnings,
    )

"""The events of a live query, and the state that turns the server's messages into them."""

from dataclasses import dataclass
from typing import Any, Literal

from kalamdb._errors import new_error
from kalamdb._values import Row, RowDecoder

_MAX_COMMIT = 1 << 20  # changes that are buffered until their commit is complete


@dataclass(frozen=True)
class Append:
    """Text added to a column. It starts at `offset`, counted in bytes of UTF-8."""

    column: str
    offset: int
    text: str


@dataclass(frozen=True)
class Change:
    """A change to one row of a live query's result."""

    kind: Literal["insert", "update", "delete"]
    row: Row
    """The new row, or the deleted one. With `append` it has the key, but not that column."""
    old: Row | None = None
    """For an update, the key and the previous values of the columns that changed."""
    position: int | None = None
    """With ORDER BY, the row's index after the change, or before it for a delete."""
    reason: Literal["enter", "leave"] | None = None
    """Set if the row has started or stopped matching the query."""
    append: Append | None = None
    left_group: str | None = None
    """In a query over all groups, a group whose rows are all deleted by this change."""


@dataclass(frozen=True)
class Snapshot:
    """The complete result. It replaces all rows received before."""

    rows: list[Row]


@dataclass(frozen=True)
class Commit:
    """The changes of one commit."""

    changes: list[Change]


def _expand_append(short: dict[str, Any], last: dict[str, Any]) -> dict[str, Any]:
    """Return the change that the message `append` stands for: the last one, with more text."""
    row = last["rows"][0]
    if "_seq" in row:
        row = row | {"_seq": short.get("row_seq", short["seq"])}
    append = last["append"] | {"offset": short["offset"], "text": short["text"]}
    return last | {"seq": short["seq"], "rows": [row], "append": append}


def _table_of(message: dict[str, Any]) -> object:
    # The version is that of one table, so it misses a change of a view or of a joined table.
    return message.get("schema_version"), message.get("schema")


class EventAssembler:
    """Collects messages into complete snapshots and commits, and tracks the cursor.

    The cursor never passes a change that has not been returned, so a lost connection only discards
    the incomplete event. For one owner, the cursor is the seq of the last commit. For all groups it
    is a string from the server that may lag, so the last seq of each group filters out the repeats.
    """

    def __init__(self, cursor: str | None) -> None:
        self.cursor = cursor
        self.decoder = RowDecoder([])
        self.key: list[str] = []
        self._table: object = None  # the columns and their version
        self._group_seqs: dict[str, int] | None = None if not cursor or cursor.isdecimal() else {}
        self._has_snapshot = cursor is not None
        self._rows: list[Row] = []
        self._changes: list[Change] = []
        self._last_change: dict[str, Any] = {}

    def reset(self) -> None:
        """Forget the cursor, so that a snapshot comes next."""
        self.cursor = self._group_seqs = None
        self.resume()

    def resume(self) -> dict[str, object]:
        """Discard the incomplete event, and return the options that resume at the cursor."""
        self._rows, self._changes = [], []
        self._has_snapshot = self.cursor is not None
        if self.cursor is None:
            self._group_seqs = None
            return {}
        return {"from" if self._group_seqs is None else "cursor": self.cursor}

    def is_altered(self, message: dict[str, Any]) -> bool:
        """Report whether a message resumes the query after a change of its table."""
        resumes = message["type"] == "subscription_ack" and self._has_snapshot
        return resumes and self._table != _table_of(message)

    def add(self, message: dict[str, Any]) -> Snapshot | Commit | None:
        """Return the event that a message completes, if there is one."""
        match message["type"]:
            case "subscription_ack" | "schema":
                self.decoder = RowDecoder(message.get("schema") or [])
                self.key = message.get("key") or []
                self._table = _table_of(message)
            case "resync":
                self.reset()
            case "initial_data_batch":
                return self._add_batch(message)
            case "change":
                self._last_change = message
                return self._add_change(message)
            case "append":
                return self._add_change(_expand_append(message, self._last_change))
            case "progress" if self._has_snapshot and not self._changes:
                self._advance(message.get("cursor"), message.get("seq"))
            case "unsubscribed" if self._has_snapshot and not self._changes:
                self._advance(message.get("cursor"), None)
        return None

    def _advance(self, cursor: str | None, seq: str | None) -> None:
        if cursor is not None:
            self.cursor = cursor
            self._group_seqs = self._group_seqs or {}
        elif seq is not None and self._group_seqs is None:
            self.cursor = max(seq, self.cursor or seq, key=int)

    def _decode(self, message: dict[str, Any], field: str) -> list[Row]:
        return [self.decoder.decode(row) for row in message.get(field) or []]

    def _add_batch(self, message: dict[str, Any]) -> Snapshot | None:
        control = message["batch_control"]
        self._rows += self._decode(message, "rows")
        if control["status"] != "ready" or (self._has_snapshot and not self._rows):
            return None  # incomplete, or the empty batch of a resumed query
        rows, self._rows = self._rows, []
        self._has_snapshot = True
        self._advance(control.get("cursor"), control.get("last_seq_id"))
        return Snapshot(rows)

    def _add_change(self, message: dict[str, Any]) -> Commit | None:
        kind, seq = message["change_type"], int(message.get("seq", 0))
        rows, olds = self._decode(message, "rows"), self._decode(message, "old_values")
        group, left = "", False
        if self._group_seqs is not None:
            group = next(iter(olds + rows), {}).get("_owner", "")
            left = message.get("reason") == "leave" and [list(old) for old in olds] == [["_owner"]]
            if not left and 0 < seq <= self._group_seqs.get(group, 0):
                return None
        if kind == "delete":
            rows, olds = olds, []
        added = message.get("append")
        append = Append(added["column"], added["offset"], added["text"]) if added else None
        self._changes += (
            Change(
                kind=kind,
                row=row,
                old=olds[i] if olds else None,
                position=message.get("position"),
                reason=message.get("reason"),
                append=append,
                left_group=group if left else None,
            )
            for i, row in enumerate(rows)
        )
        if len(self._changes) > _MAX_COMMIT:
            raise new_error(
                "RESULT_TOO_LARGE",
                f"a commit has more than {_MAX_COMMIT} changes; narrow the query with WHERE",
            )
        if not message.get("commit"):
            return None
        if self._group_seqs is None:
            self._advance(None, str(seq))
        elif left:
            # From the old cursor, the server would not send the group's rows again if the user
            # rejoined. A new cursor follows.
            self._group_seqs.pop(group, None)
            self.cursor = None
        elif seq:
            self._group_seqs[group] = seq
        changes, self._changes = self._changes, []
        return Commit(changes)

"""The current result of a live query."""

from collections import Counter

from kalamdb._changes import Change
from kalamdb._values import Row


class RowSet:
    """Applies changes to a snapshot.

    Rows are identified by their key. If the query does not select one, they are identified by all
    of their values, and equal rows are counted.
    """

    def __init__(self, columns: list[str], key: list[str], rows: list[Row]) -> None:
        self._columns = columns
        self._key = key or columns
        self._order: list[str] = []
        self._rows: dict[str, Row] = {}
        self._counts: Counter[str] = Counter()
        for row in rows:
            self._insert(row, None)

    def rows(self) -> list[Row]:
        """Return shallow copies of the rows."""
        return [dict(self._rows[identity]) for identity in self._order]

    def apply(self, change: Change) -> None:
        """Apply a change. LookupError means that it does not fit, and that the set is unusable."""
        if change.left_group is not None:
            rows = (self._rows[identity] for identity in self._order)
            for row in [row for row in rows if row["_owner"] == change.left_group]:
                self._remove(row, None)
        elif change.kind == "insert":
            self._insert(change.row, change.position)
        elif change.kind == "delete":
            self._remove(change.row, change.position)
        elif append := change.append:
            row = self._rows[self._identity(change.row)]
            start = (row[append.column] or "").encode()[: append.offset]
            if len(start) != append.offset:
                raise LookupError("text was appended beyond the end")
            row.update((name, value) for name, value in change.row.items() if name in row)
            row[append.column] = start.decode() + append.text
            if change.position is not None:
                self._remove(row, None)
                self._insert(row, change.position)
        else:
            old = change.row | (change.old or {})
            index = self._remove(old, None)
            # An update has no old position, so it matters which of several equal rows it means.
            identity = self._identity(old)
            others = self._counts[identity]
            if (
                change.position is not None
                and self._order[index : index + others] != [identity] * others
            ):
                raise LookupError("equal rows can't be told apart; select the primary key")
            self._insert(change.row, index if change.position is None else change.position)

    def _identity(self, row: Row) -> str:
        return repr([row[name] for name in self._key])

    def _insert(self, row: Row, position: int | None) -> None:
        identity = self._identity(row)
        if position is not None and position > len(self._order):
            raise LookupError("the position is outside the result")
        self._order.insert(len(self._order) if position is None else position, identity)
        self._rows[identity] = {name: row[name] for name in self._columns}
        self._counts[identity] += 1

    def _remove(self, row: Row, position: int | None) -> int:
        identity = self._identity(row)
        if identity not in self._rows:
            raise LookupError("the row is not in the result")
        if position is None:
            position = self._order.index(identity)
        if self._order.pop(position) != identity:
            raise LookupError("another row is at the position")
        self._counts[identity] -= 1
        if not self._counts[identity]:
            del self._counts[identity], self._rows[identity]
        return position

"""Reads a chat's rows, and downloads only those that the process does not have.

A row's version is a hash of its id and `_seq`, so every write changes it. Each request asks the
server, with the caller's rights, for the versions of the newest rows, and for the count and the XOR
of the versions of all earlier ones. A cached row is used only if that answer confirms it. Nothing
is ever invalidated: an edit by SQL, an erasure or a restore just changes the answer.
"""

import sys
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import reduce
from operator import xor

from kalamdb._values import Row
from kalamdb.ai._cache import route_cache
from kalamdb.ai._json import decode
from kalamdb.ai._reducer import Chunk, Message, Reducer
from kalamdb.ai._state import close_calls, finished, with_author
from kalamdb.ai._table import ChatTable

_VERSION = "CAST(CONV(LEFT(MD5(CONCAT(id, ' ', _seq)), 13), 16, 10) AS UNSIGNED)"  # 52 bits
_SIZE = "COALESCE(LENGTH(message), 0) + COALESCE(LENGTH(base), 0) + LENGTH(chunks)"
_RECENT_ROWS = 4  # are checked one by one, because turns replace the last few
_BATCH_BYTES = 4 << 20  # a result is limited, so rows are read in batches
_ENTRY_BYTES = 700  # the estimated memory of an entry, without its row's values
_BEFORE_ALL = -(2**31) - 1  # lower than any position


@dataclass(frozen=True)
class _Entry:
    """A row's version and size, and the row itself once it has been read."""

    position: int
    version: int
    size: int
    row: Row | None = None


class StoredChat:
    """The rows of a chat at one time."""

    def __init__(self, table: ChatTable, cache_bytes: int) -> None:
        self._table = table
        self._cache_bytes = cache_bytes
        self._key = f"{table.scope} {table.chat_id}"
        cached: list[_Entry] = route_cache.get(self._key) or []
        entries = self._list(cached, cached[:-_RECENT_ROWS])
        self._entries = (self._list(cached, []) or []) if entries is None else entries

    def __len__(self) -> int:
        return len(self._entries)

    def _list(self, cached: list[_Entry], settled: list[_Entry]) -> list[_Entry] | None:
        """Return entries for all rows, or None if one of the settled rows has changed."""
        # Naming the column reports a table without it, also for an empty chat.
        count = "COUNT(COALESCE(author, ''))" if self._table.group else "COUNT(*)"
        groups = self._table.query(
            f"SELECT MAX(position) AS position, {count} AS count, BIT_XOR({_VERSION}) AS version, "
            f"SUM({_SIZE}) AS size",
            "GROUP BY GREATEST(position, $2)",
            settled[-1].position if settled else _BEFORE_ALL,
        )
        groups.sort(key=lambda group: group["position"])
        if settled:
            expected = len(settled), reduce(xor, (entry.version for entry in settled))
            if not groups or (groups[0]["count"], int(groups.pop(0)["version"])) != expected:
                return None
        known = {(entry.position, entry.version): entry for entry in cached}
        listed = (_Entry(g["position"], int(g["version"]), int(g["size"])) for g in groups)
        return [*settled, *(known.get((e.position, e.version), e) for e in listed)]

    def rows(self, start: int) -> list[Row] | None:
        """Return the rows from an index on, oldest first, or None if one has just been removed."""
        table, entries = self._table, self._entries
        for batch in self._missing_batches(start):
            rows = table.query(
                f"SELECT {table.columns}, {_VERSION} AS version",
                "AND position BETWEEN $2 AND $3",
                entries[batch[0]].position,
                entries[batch[-1]].position,
            )
            by_position = {row["position"]: row for row in rows}
            for index in batch:
                if (row := by_position.get(entries[index].position)) is None:
                    return None
                entries[index] = replace(entries[index], row=row, version=int(row["version"]))
        values = (value for entry in entries for value in (entry.row or {}).values())
        memory = _ENTRY_BYTES * len(entries) + sum(map(sys.getsizeof, values))
        route_cache.set(self._key, list(entries), memory, self._cache_bytes)
        rows = [entry.row for entry in entries[start:] if entry.row]
        # Only the last row can be running. An earlier one was abandoned by a member of a group.
        ended = [{**r, "status": "error"} if r["status"] == "streaming" else r for r in rows[:-1]]
        return ended + rows[-1:]

    def _missing_batches(self, start: int) -> list[list[int]]:
        """Return the indexes of runs of adjacent entries that lack their row."""
        batches: list[list[int]] = []
        free = -1
        for index, entry in enumerate(self._entries[start:], start):
            if entry.row:
                free = -1
                continue
            if entry.size > free:
                batches.append([])
                free = _BATCH_BYTES
            batches[-1].append(index)
            free -= entry.size
        return batches

    def replace_message(self, row: Row, message: str) -> None:
        """Replace the message of a row, unless the row has changed since it was read."""
        sql, params = self._table.update(row["id"], "message = $3", message)
        self._table.apply((f"{sql} AND {_VERSION} = $4", [*params, int(row["version"])]))


def chunks_of(row: Row) -> list[Chunk]:
    """Return the chunks of an answer's row."""
    chunks = []
    with suppress(ValueError):  # every reader ends at an invalid chunk
        for line in filter(None, row["chunks"].split("\n")):
            chunks.append(decode(line))
    return chunks


def message_of(row: Row, gone_on: bool) -> Message:
    """Return a row's message. For an unfinished answer, that is the part written so far."""
    status = row["status"]
    if row["message"] is not None:
        message: Message = decode(row["message"])
    else:
        reducer = Reducer(decode(row["base"]))
        with suppress(ValueError):  # every reader ends at an invalid chunk
            for chunk in chunks_of(row):
                reducer.apply(chunk)
        message = (
            reducer.message() if status == "streaming" else finished(reducer.message(), status)
        )
    if status != "streaming":
        message = close_calls(message, status, gone_on)
    return with_author(message, row.get("author"))

"""A cache with a limit in bytes."""

import os
import sys
import threading
from collections import OrderedDict
from typing import Any

_ENTRY_BYTES = 200  # the estimated memory of an entry, without its key and value


class ByteCache:
    """A map that evicts its least recently used entries. It is safe for concurrent use."""

    def __init__(self) -> None:
        self._clear()
        if hasattr(os, "register_at_fork"):  # another thread may hold the lock during a fork
            os.register_at_fork(after_in_child=self._clear)

    def _clear(self) -> None:
        self._lock = threading.Lock()  # guards the fields below
        self._entries: OrderedDict[str, tuple[Any, int]] = OrderedDict()
        self._bytes = 0

    def get(self, key: str) -> Any:
        """Return a value, or None."""
        with self._lock:
            if key not in self._entries:
                return None
            self._entries.move_to_end(key)
            return self._entries[key][0]

    def set(self, key: str, value: object, value_bytes: int, max_bytes: int) -> None:
        """Store a value, unless it alone exceeds `max_bytes`, the limit of the whole cache."""
        size = _ENTRY_BYTES + sys.getsizeof(key) + value_bytes
        with self._lock:
            self._bytes -= self._entries.pop(key, (None, 0))[1]
            if size <= max_bytes:
                self._entries[key] = value, size
                self._bytes += size
            while self._bytes > max_bytes:
                self._bytes -= self._entries.popitem(last=False)[1][1]


route_cache = ByteCache()
"""The rows and files that routes have read. A route may create a client for each request."""

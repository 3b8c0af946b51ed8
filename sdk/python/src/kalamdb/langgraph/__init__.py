"""A checkpointer and a store for LangGraph. Install with `pip install 'kalamdb[langgraph]'`."""

from kalamdb.langgraph._saver import KalamSaver
from kalamdb.langgraph._store import KalamStore
from kalamdb.langgraph._threads import ThreadConflictError

__all__ = ["KalamSaver", "KalamStore", "ThreadConflictError"]

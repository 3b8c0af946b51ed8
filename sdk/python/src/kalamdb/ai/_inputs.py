"""Follows the calls whose input is streaming.

Only a living writer can tell that such a call has not run: the row may lack the last chunks, so
readers must assume that it has.
"""

import time

from kalamdb._values import Row
from kalamdb.ai._json import decode
from kalamdb.ai._reducer import Chunk
from kalamdb.ai._state import INCOMPLETE
from kalamdb.ai._stored import chunks_of
from kalamdb.ai._table import ChatTable

# How long a request waits for the writer of a stopped answer, which notices the stop sooner.
_WRITER_WAIT = 1.0
_WRITER_POLL = 0.05


class StreamingInputs:
    """The inputs so far. It is not safe for concurrent use."""

    def __init__(self) -> None:
        self._texts: dict[str, str] = {}

    def observe(self, chunk: Chunk) -> None:
        """Take the stream's next chunk."""
        if chunk["type"] == "start-step":
            self.forget()
        if not chunk["type"].startswith("tool-"):
            return
        call_id = chunk["toolCallId"]
        # A provider runs its own tools whether or not we read on. Plain text has no visible end.
        can_tell = not chunk.get("providerExecuted") and chunk.get("inputEncoding") != "text"
        if chunk["type"] == "tool-input-start" and can_tell:
            self._texts[call_id] = ""
        elif chunk["type"] == "tool-input-delta" and call_id in self._texts:
            self._texts[call_id] += chunk["inputTextDelta"]
        else:
            self._texts.pop(call_id, None)

    def forget(self) -> None:
        """Assume that the calls so far may have run."""
        self._texts.clear()

    def not_run_chunks(self) -> list[Chunk]:
        """Return results for the calls whose input breaks off. An empty input may be complete."""
        return [
            {"type": "tool-output-error", "toolCallId": call_id, "errorText": INCOMPLETE}
            for call_id, text in self._texts.items()
            if _is_fragment(text)
        ]


def await_stopped_writer(table: ChatTable, row: Row) -> bool:
    """Wait briefly for the writer of an answer that was stopped within the input of a call.

    It records that the call has not run. Return whether the row has changed.
    """
    if row["status"] != "stopped" or row["message"] is not None:
        return False
    inputs = StreamingInputs()
    for chunk in chunks_of(row):
        inputs.observe(chunk)
    deadline = time.monotonic() + (_WRITER_WAIT if inputs.not_run_chunks() else 0)
    while time.monotonic() < deadline:
        time.sleep(_WRITER_POLL)
        if not table.query("SELECT id", "AND id = $2 AND message IS NULL", row["id"]):
            return True
    return False


def _is_fragment(text: str) -> bool:
    try:
        decode(text)
    except ValueError:
        return text.lstrip(" \t\r\n").startswith("{")
    return False

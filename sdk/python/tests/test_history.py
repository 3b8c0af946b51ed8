import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from clients import Connect
from kalamdb import AsyncClient, Client, ConflictError, KalamError, RowChange

BIG = 2**53 + 1


async def test_undo_of_files(db: AsyncClient, root: Client, namespace: str) -> None:
    await db.files().put("a", b"old")
    root.query(f"ALTER TABLE {namespace}.user_files SET (HISTORY = '1d')")
    await db.files(label="a&b").put("a", b"new")
    await db.files(label="gone").delete("a")
    for label, content in (("gone", b"new"), ("a&b", b"old")):
        await db.undo(label)
        assert await db.files().get("a") == content


async def test_dry_run_label_and_undo(db: AsyncClient, root: Client, namespace: str) -> None:
    root.query(f"ALTER TABLE {namespace}.messages SET (HISTORY = '1d')")
    insert = f"INSERT INTO messages VALUES ({BIG}, 'a')"
    want = [RowChange(f"{namespace}.messages", "INSERT", None, {"id": str(BIG), "text": "a"})]
    assert (await db.query(insert, dry_run=True)).changes == want
    assert (await db.exec(insert, dry_run=True))[0].changes == want
    assert (await db.transaction([insert], dry_run=True))[0].changes == want
    assert (await db.query("DELETE FROM messages", dry_run=True)).changes == []
    assert (await db.query("SELECT * FROM messages")).rows == []

    assert (await db.query(insert, label="it's")).changes is None
    await db.exec("INSERT INTO messages VALUES (2, 'b')", label="it's")
    await db.transaction(["INSERT INTO messages VALUES (3, 'c')"], label="it's")
    await db.query("UPDATE messages SET text = 'later' WHERE id = 3")
    [first] = await db.changes(table="messages", label="it's", limit=1, offset=2)
    assert (first.new_row, first.label) == (want[0].new_row, "it's")
    assert first.changed_at is not None
    assert first.changed_at.tzinfo is not None
    with pytest.raises(ValueError, match="not a table name"):
        await db.changes(table="messages; DROP TABLE messages")

    with pytest.raises(ConflictError, match="UNDO_CONFLICT"):
        await db.undo("it's")
    preview = await db.undo("it's", skip_conflicts=True, dry_run=True)
    assert [change.operation for change in preview.changes or []] == ["DELETE"] * 2
    undo = await db.undo("it's", skip_conflicts=True, new_label="back")
    assert (undo.label, undo.undone, undo.skipped) == ("back", 2, 1)
    assert undo.conflicts[0].reason == "was changed since"
    assert len(undo.warnings) == 1
    assert (await db.query("SELECT text FROM messages")).rows == [{"text": "later"}]


class PreviousRelease(ThreadingHTTPServer):
    """Ignores labels and dry runs like release 0.3, whatever its health check lists."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.features: list[str] = []
        self.restarts = False  # the next statement fails, and the features are gone afterwards
        self.requests: list[str] = []


class Handler(BaseHTTPRequestHandler):
    server: PreviousRelease

    def do_GET(self) -> None:
        self.reply(200, {"api_version": "v1", "features": self.server.features})

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        if self.server.restarts:
            self.server.features, self.server.restarts = [], False
            return self.reply(503, {})
        result = {"schema": [], "rows": [], "row_count": 1}
        return self.reply(200, {"status": "success", "results": [result]})

    def reply(self, status: int, body: object) -> None:
        self.server.requests.append(self.command)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.fixture
def previous() -> Iterator[PreviousRelease]:
    with PreviousRelease() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


async def test_sends_only_announced_features(previous: PreviousRelease, connect: Connect) -> None:
    db = connect(f"http://127.0.0.1:{previous.server_port}", token="t")
    await db.query("DELETE FROM t")
    assert previous.requests == ["POST"]
    for announces, restarts, dry_run, message, requests in [
        (False, False, True, "UNSUPPORTED.*nothing was run", "GET"),
        (False, False, False, "UNSUPPORTED.*nothing was run", "GET"),
        (True, True, False, "UNSUPPORTED.*may have been applied", "GET POST GET"),
        (True, True, True, "UNSUPPORTED", "GET POST GET"),
        (True, False, True, "INTERNAL.*may have been committed", "GET POST"),
        (False, False, True, "UNSUPPORTED", "GET"),
        (False, False, False, "UNSUPPORTED", "GET"),
    ]:
        previous.features = ["dry_run", "label"] if announces else []
        previous.restarts, previous.requests = restarts, []
        with pytest.raises(KalamError, match=message):
            await db.query("DELETE FROM t", dry_run=dry_run, label=None if dry_run else "a")
        assert previous.requests == requests.split()

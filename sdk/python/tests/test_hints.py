"""A cluster's hints, with fake servers."""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest

from clients import Connect
from kalamdb import AsyncClient, Client, KalamError
from kalamdb._hints import MAX_HINTS, Hint, Hints

SUCCESS = '{"status":"success","results":[{"schema":[],"rows":[],"row_count":1}]}'
STOPPING = '{"status":"error","error":{"code":"SHUTTING_DOWN","message":"","retryable":true}}'


class Servers:
    """Fake servers that share a log of their requests."""

    def __init__(self) -> None:
        self.running: list[ThreadingHTTPServer] = []
        self.attempts: list[str] = []
        self.ids: set[str] = set()
        self.probes = threading.Semaphore(0)
        self.ended = threading.Event()

    def start(self, name: str, status: int = 200, body: str = SUCCESS, **headers: str) -> str:
        """Return the URL of a new server. With the status 0, it closes without a response."""
        servers = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                servers.ids.add(request["request_id"])
                self.do_GET()

            def do_HEAD(self) -> None:
                if name == "silent":
                    servers.ended.wait()
                    return
                self.send_response_only(503)
                self.send_header("Connection", "close")
                self.end_headers()
                servers.probes.release()

            def do_GET(self) -> None:
                words = name, self.headers["X-Kalam-Node"], self.headers["X-Retry"] and "retry"
                servers.attempts.append(" ".join(filter(None, words)))
                self.close_connection = True
                for _ in range(3 if name == "slow" else 0):
                    assert servers.probes.acquire(timeout=60)
                if name == "silent":
                    servers.ended.wait()
                elif status:
                    self.send_response_only(status)
                    self.send_header("Connection", "close")
                    for field, value in {**headers, "Content-Length": str(len(body))}.items():
                        self.send_header(field.replace("_", "-"), value.replace("SELF", url))
                    self.end_headers()
                    self.wfile.write(body.encode())

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        url = f"http://127.0.0.1:{server.server_port}"
        self.running.append(server)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        return url

    def hinting(self, name: str, url: str) -> str:
        return self.start(name, X_Kalam_Node="2", X_Kalam_Node_URL=url)

    async def write(self, db: AsyncClient, *want: str) -> None:
        await db.query("INSERT INTO t VALUES (1)")
        assert (tuple(self.attempts), len(self.ids)) == (want, 1)
        self.attempts.clear()
        self.ids.clear()


@pytest.fixture
def servers() -> Iterator[Servers]:
    servers = Servers()
    yield servers
    servers.ended.set()
    for server in servers.running:
        server.shutdown()
        server.server_close()


async def test_hints_lead_only_to_allowed_urls(servers: Servers, connect: Connect) -> None:
    node = servers.hinting("node", "SELF")
    base = servers.hinting("base", node.upper() + "/")
    for allowed, second in ([], "base 2"), ([node + "/other"], "base 2"), ([node], "node 2"):
        db = connect(base, token="token", node_urls=allowed)
        for owner in db, db.as_user("ana"), db.as_user("ana").in_group("room"):
            await servers.write(owner, "base")
            await servers.write(owner, second)


async def test_no_hint_is_invented(servers: Servers, connect: Connect) -> None:
    for url in servers.start("base"), servers.start("base", X_Kalam_Node="two"):
        db = connect(url, token="token")
        await servers.write(db, "base")
        await servers.write(db, "base")


async def test_falls_back_to_its_url(servers: Servers, connect: Connect) -> None:
    elsewhere = servers.start("elsewhere") + "/v1/api/sql"
    for node in (
        servers.start("node", 0),
        servers.start("node", 307, "", Location=elsewhere),
        servers.start("node", 404, "not found"),
        servers.start("node", 503, STOPPING),
    ):
        db = connect(servers.hinting("base", node), token="token", node_urls=[node])
        await servers.write(db, "base")
        await servers.write(db, "node 2", "base retry")
        await servers.write(db, "base")


async def test_waits_for_a_slow_node_but_not_a_silent_one(
    servers: Servers, connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("kalamdb._transport.PROBE_EVERY", 0.05)
    for name, retries in ("slow", []), ("silent", ["base retry"]):
        node = servers.start(name)
        db = connect(servers.hinting("base", node), token="token", node_urls=[node], timeout=3600)
        await servers.write(db, "base")
        await servers.write(db, f"{name} 2", *retries)


async def test_leaves_a_listed_url(servers: Servers, connect: Connect) -> None:
    nodes = [servers.start("one", 503, STOPPING), servers.start("two")]
    db = connect(nodes[0], token="token", node_urls=nodes)
    await servers.write(db, "one", "two retry")
    await servers.write(db, "two")
    with Client(nodes[0], token="token", node_urls=nodes) as other, pytest.raises(KalamError):
        next(iter(other.live("SELECT * FROM t")))  # the fake servers have no WebSocket
    assert servers.attempts == ["one", "two"]


def test_a_socket_repeats_the_hint(servers: Servers) -> None:
    with Client(servers.hinting("base", "SELF"), token="token", retry_for=0) as db:
        db.query("SELECT 1")
        with pytest.raises(KalamError):  # the fake server has no WebSocket
            next(iter(db.live("SELECT * FROM t")))
    assert servers.attempts[:2] == ["base", "base 2"]


@pytest.mark.parametrize("url", ["http://db1", "db1", "https://ana@db1", "https://db1?a", ""])
def test_refuses_unsafe_node_urls(url: str) -> None:
    with pytest.raises(ValueError, match="https"):
        Client("https://db", node_urls=[url])


def test_hints_are_bounded_and_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    hints, hint = Hints("http://db", []), Hint("2", None)
    for i in range(MAX_HINTS + 1):
        hints.learn(str(i), httpx.Headers({"X-Kalam-Node": "2"}))
    last = str(MAX_HINTS)
    hints.failed(hint, "DUPLICATE_KEY")
    assert (hints.get("0"), hints.get(last)) == (None, hint)
    hints.failed(hint, "NO_QUORUM")
    assert hints.get(last) is None
    monkeypatch.setattr("kalamdb._hints.PAUSE", 0.0)
    hints.failed(hint, "NO_QUORUM")
    assert hints.get(last) == hint


def test_finds_its_url_in_the_list_however_it_is_spelled() -> None:
    for url in "https://DB1", "https://db1:443":
        assert Hints(url, [url, "https://db2"]).home == "https://db1"

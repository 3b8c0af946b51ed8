import asyncio
import random
import threading

import pytest

import kalamdb
from clients import Connect
from harness import PATIENCE, Server
from kalamdb import AsyncClient, AsyncSubscription, Commit, Row, Snapshot
from relay import Relay

ALL = "SELECT id, text FROM messages"
AMBIGUOUS = "SELECT text FROM messages ORDER BY text LIMIT 4"  # ordered, with equal rows
SCHEMA = "CREATE NAMESPACE a; CREATE USER TABLE a.messages (id BIGINT PRIMARY KEY, text TEXT)"


async def next_changes(events: AsyncSubscription[Snapshot | Commit]) -> list[tuple[str, int]]:
    event = await events.next(PATIENCE)
    assert isinstance(event, Commit)
    return [(change.kind, change.row["id"]) for change in event.changes]


async def reach(live: AsyncSubscription[list[Row]], want: list[Row], ordered: bool = False) -> None:
    while True:
        rows = await live.next(PATIENCE)
        if rows == want if ordered else sorted(map(items, rows)) == sorted(map(items, want)):
            return


def items(row: Row) -> str:
    return repr(sorted(row.items()))


@pytest.mark.parametrize(
    "sql",
    [
        ALL,
        "SELECT * FROM messages WHERE text LIKE 'a%'",
        "SELECT LEFT(text, 1) AS initial FROM messages",
        "SELECT text FROM messages",
        f"{ALL} ORDER BY id",
        f"{ALL} ORDER BY text DESC, id LIMIT 4",
        AMBIGUOUS,
        "SELECT COUNT(*) AS n, SUM(id) AS total FROM messages",
        "SELECT LEFT(text, 1) AS initial, COUNT(*) AS n FROM messages GROUP BY initial",
    ],
)
async def test_a_live_result_equals_the_query(
    server: Server, user: str, namespace: str, sql: str, caplog: pytest.LogCaptureFixture
) -> None:
    rng = random.Random(sql)
    caplog.set_level("INFO", "kalamdb")
    async with (
        Relay(server) as relay,
        server.async_client(user, namespace=namespace) as db,
        AsyncClient(relay.url, **server.options(user, namespace=namespace)) as relayed,
        relayed.live(sql) as live,
    ):
        shown = await live.next(PATIENCE)
        for step in range(40):
            if step % 15 == 14:
                relay.cut_after = rng.randrange(400)
            writes: list[kalamdb.Statement] = [
                ("REPLACE INTO messages VALUES (?, ?)", [rng.randrange(8), rng.choice("ab") * 300]),
                ("REPLACE INTO messages VALUES (?, ?)", [rng.randrange(8), rng.choice("aé")]),
                ("UPDATE messages SET text = CONCAT(text, 'ü') WHERE id % 3 = ?", [step % 3]),
                ("DELETE FROM messages WHERE id = ?", [rng.randrange(8)]),
            ]
            await db.transaction(rng.choices(writes, k=rng.randint(1, 3)))
            want = (await db.query(sql)).rows
            ordered = "ORDER BY" in sql
            if want != shown if ordered else sorted(map(items, want)) != sorted(map(items, shown)):
                await reach(live, want, ordered)
                shown = want
    assert "reloading" not in caplog.text or sql == AMBIGUOUS


async def test_appended_text(db: AsyncClient) -> None:
    await db.query("INSERT INTO messages VALUES (1, $1)", ["é" * 500])
    async with db.subscribe(ALL) as events, db.live(ALL) as live:
        await events.next(PATIENCE)
        first = await live.next(PATIENCE)
        await db.query("UPDATE messages SET text = CONCAT(text, 'ü') WHERE id = 1")
        event = await events.next(PATIENCE)
        assert isinstance(event, Commit)
        assert event.changes[0].append == kalamdb.Append("text", 1000, "ü")
        assert await live.next(PATIENCE) == [{"id": 1, "text": "é" * 500 + "ü"}]
        assert first == [{"id": 1, "text": "é" * 500}]
        await db.query("UPDATE messages SET text = CONCAT(text, '!') WHERE id = 1")  # a short one
        event = await events.next(PATIENCE)
        assert isinstance(event, Commit)
        assert event.changes[0].append == kalamdb.Append("text", 1002, "!")
        assert await live.next(PATIENCE) == [{"id": 1, "text": "é" * 500 + "ü!"}]


async def test_resuming_after_a_crash(own_server: Server, connect: Connect) -> None:
    db = connect(own_server.url, namespace="a")
    await connect(own_server.url).exec(SCHEMA)
    async with db.subscribe(ALL) as events:
        assert await events.next(PATIENCE) == Snapshot([])
        await db.query("INSERT INTO messages VALUES (1, 'a')")
        assert await next_changes(events) == [("insert", 1)]
        cursor = events.cursor
        own_server.kill()
        with pytest.raises(TimeoutError):
            await events.next(0.2)
        await asyncio.to_thread(own_server.start)
        await db.exec("INSERT INTO messages VALUES (2, 'b'); DELETE FROM messages WHERE id = 1")
        async with db.subscribe(ALL, cursor=cursor) as resumed:
            for subscription in events, resumed:
                assert await next_changes(subscription) == [("insert", 2)]
                assert await next_changes(subscription) == [("delete", 1)]
    async with db.subscribe(ALL, cursor=str(2**62)) as unknown:
        assert await unknown.next(PATIENCE) == Snapshot([{"id": 2, "text": "b"}])


async def test_a_silent_connection_is_replaced(
    server: Server,
    connect: Connect,
    db: AsyncClient,
    user: str,
    namespace: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with (
        Relay(server) as relay,
        connect(relay.url, user=user, namespace=namespace).subscribe(ALL) as events,
    ):
        monkeypatch.setattr("kalamdb._feed.PING_INTERVAL", 1.0)
        await events.next(PATIENCE)
        relay.mute()
        await db.query("INSERT INTO messages VALUES (1, 'a')")
        assert await next_changes(events) == [("insert", 1)]


async def test_a_refused_token_ends_the_query(server: Server, connect: Connect) -> None:
    for token in "wrong", lambda: "wrong":
        with pytest.raises(kalamdb.AuthenticationError):
            await connect(server.url, token=token).live(ALL).next(PATIENCE)


def test_closing_ends_a_blocking_iteration(server: Server, user: str, namespace: str) -> None:
    with server.client(user, namespace=namespace) as db:
        for close_client in False, True:
            live = db.live(ALL)
            assert next(live) == []
            closer = threading.Thread(target=db.close if close_client else live.close)
            closer.start()
            assert list(live) == []
            closer.join()


async def test_cancelling_and_closing_an_async_read(
    server: Server, user: str, namespace: str
) -> None:
    async with server.async_client(user, namespace=namespace) as db:
        live = db.live(ALL)
        assert await anext(live) == []
        reading = asyncio.ensure_future(anext(live))
        await db.query("SELECT 1")
        reading.cancel()
        await db.query("INSERT INTO messages VALUES (1, 'a')")
        assert await anext(live) == [{"id": 1, "text": "a"}]
        ending = asyncio.ensure_future(anext(live, None))
        await db.query("SELECT 1")
    assert await ending is None

import asyncio
import threading
from typing import Any

import pytest

import kalamdb
from clients import Connect
from harness import PATIENCE, Server, until
from kalamdb import AsyncClient, Client, TopicMessage
from kalamdb._topics import Consumer

TOPIC = "CREATE TOPIC {0}.news PARTITIONS 2; ALTER TOPIC {0}.news ADD SOURCE {0}.messages ON INSERT"


@pytest.fixture
def topic(root: Client, namespace: str, user: str) -> str:
    root.exec(TOPIC.format(namespace))
    return f"{namespace}.news"


def backlog(root: Client, topic: str) -> int:
    sql = "SELECT SUM(backlog) AS n FROM system.topic_offsets WHERE topic_id = $1"
    return int(root.query(sql, [topic]).rows[0]["n"])


async def test_failed_messages_come_again_and_the_rest_are_acknowledged(
    server: Server, root: Client, connect: Connect, db: AsyncClient, topic: str, user: str
) -> None:
    await db.query("INSERT INTO messages VALUES (1, 'a'), (2, 'b'), (3, 'c')")
    seen: list[TopicMessage] = []
    stop, together = threading.Event(), threading.Barrier(2, timeout=PATIENCE)
    lock = threading.Lock()

    def handle(message: TopicMessage) -> None:
        with lock:
            seen.append(message)
            count = len(seen)
        if count <= 2:
            together.wait()
        if count == 1:
            raise ValueError("the first attempt fails")
        if count == 4:
            stop.set()

    await connect(server.url).consume(
        topic, handle, group="g", concurrency=2, retry_delay=0.01, visibility=3600, stop=stop
    )
    assert sorted(m.payload["text"] for m in seen[1:]) == ["a", "b", "c"]
    assert {(m.owner, m.op, m.source.split(".")[1]) for m in seen} == {(user, "INSERT", "messages")}
    assert backlog(root, topic) == 0


async def test_a_slow_handler_extends_its_message(
    server: Server, connect: Connect, db: AsyncClient, topic: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    await db.query("INSERT INTO messages VALUES (1, 'a')")
    stop, extended = threading.Event(), threading.Event()
    send = Consumer._send

    async def observe(consumer: Any, verb: str, *args: Any, **options: Any) -> None:
        await send(consumer, verb, *args, **options)
        if verb == "EXTEND":
            extended.set()

    def handle(_: TopicMessage) -> None:
        extended.wait(PATIENCE)
        stop.set()

    monkeypatch.setattr(Consumer, "_send", observe)
    monkeypatch.setattr("kalamdb._topics._EXTEND_AFTER", 0.1 / 3600)
    await connect(server.url).consume(topic, handle, group="g", visibility=3600, stop=stop)
    assert extended.is_set()


async def test_an_interrupted_handler_gives_its_message_back(
    server: Server, root: Client, topic: str, user: str, namespace: str
) -> None:
    root.as_user(user).query(f"INSERT INTO {namespace}.messages VALUES (1, 'a')")
    started = asyncio.Event()

    async def hang(_: TopicMessage) -> None:
        started.set()
        await asyncio.Future()

    def interrupt(_: TopicMessage) -> None:
        raise KeyboardInterrupt

    async with server.async_client() as db:
        consuming = asyncio.create_task(db.consume(topic, hang, group="g", visibility=3600))
        await asyncio.wait_for(started.wait(), PATIENCE)
        consuming.cancel()
        with pytest.raises(asyncio.CancelledError):
            await consuming
    take = f"CONSUME FROM {topic} GROUP 'g'"
    [row] = root.query(take)
    root.query(f"NACK {topic} GROUP 'g' PARTITION {row['partition_id']} OFFSET {row['offset']}")
    with pytest.raises(KeyboardInterrupt):
        root.consume(topic, interrupt, group="g", visibility=3600)
    assert len(root.query(take).rows) == 1
    with pytest.raises(TypeError, match="AsyncClient"):
        root.consume(topic, hang, group="g")


async def test_a_consumer_survives_a_restart(own_server: Server, connect: Connect) -> None:
    db = connect(own_server.url)
    await db.exec("CREATE NAMESPACE a; CREATE USER TABLE a.messages (id BIGINT PRIMARY KEY)")
    await db.exec(TOPIC.format("a") + "; INSERT INTO a.messages VALUES (1)")
    keys: set[str] = set()
    stop = threading.Event()
    consuming = asyncio.ensure_future(
        db.consume("a.news", lambda message: keys.add(message.key), group="g", stop=stop)
    )
    try:
        await asyncio.to_thread(until, lambda: "1" in keys, "the first message arrives")
        await asyncio.to_thread(own_server.restart)
        await db.query("INSERT INTO a.messages VALUES (2)")
        await asyncio.to_thread(until, lambda: "2" in keys, "the second message arrives")
    finally:
        stop.set()
        await consuming


async def test_errors_end_a_consumer(server: Server, connect: Connect, namespace: str) -> None:
    db = connect(server.url)
    with pytest.raises(kalamdb.NotFoundError):
        await db.consume(f"{namespace}.missing", print, group="g", concurrency=3)
    with pytest.raises(ValueError, match="valid topic"):
        await db.consume("two words", print, group="g")

from harness import Server
from kalamdb import Client


def test_smoke(root: Client, namespace: str) -> None:
    root.exec(f"CREATE TABLE {namespace}.t (id BIGINT PRIMARY KEY, b BYTES)")
    root.transaction([(f"INSERT INTO {namespace}.t VALUES ($1, $2)", [2**62, b"\xff"])])
    assert root.query(f"SELECT * FROM {namespace}.t").rows == [{"id": 2**62, "b": b"\xff"}]


async def test_async(server: Server) -> None:
    async with server.async_client() as db:
        assert (await db.query("SELECT 1 AS n")).rows == [{"n": 1}]

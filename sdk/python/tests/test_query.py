import array
import asyncio
import datetime as dt
import inspect
import pickle
import re
import threading
from decimal import Decimal
from pathlib import Path
from typing import Any, BinaryIO
from uuid import UUID

import httpx
import pytest

import kalamdb
from clients import Connect
from harness import PASSWORD, PATIENCE, REPOSITORY, Server, unique
from kalamdb import AsyncClient, Client, Json
from kalamdb._errors import _CLASSES
from kalamdb._runtime import run_blocking

VALUES: dict[str, list[object]] = {
    "BOOLEAN": [True, False],
    "TINYINT": [-128],
    "INT UNSIGNED": [2**32 - 1],
    "BIGINT": [-(2**63), 2**53 + 1, 2**63 - 1],
    "BIGINT UNSIGNED": [2**64 - 1],
    "FLOAT": [1.5, 2.0],
    "DOUBLE": [0.1, 3.0, 1e300, 5e-324],
    "DECIMAL(40, 10)": [
        Decimal("123456789012345678901234567890.0123456789"),
        Decimal("1E-10"),
        Decimal("123456789012345678901234567890.0123456788"),
        Decimal("-1E+3"),
    ],
    "TEXT": ["", "it's; -- $1 ? 'né' \U0001f98a \x00 \\"],
    "BYTES": [b"", bytes(range(256))],
    "JSON": [{"a": [1, None, 2**62 + 1, 0.5], "é": {}}, [1, "2"]],
    "DATE": [dt.date.min, dt.date(2026, 2, 28), dt.date.max],
    "TIME": [dt.timedelta(hours=838, microseconds=10), dt.timedelta(seconds=-0.5), dt.timedelta()],
    "DATETIME": [dt.datetime.min.replace(tzinfo=dt.UTC), dt.datetime.max.replace(tzinfo=dt.UTC)],
    "TIMESTAMP": [dt.datetime(2026, 7, 1, 1, 2, 3, 450000, dt.timezone(dt.timedelta(hours=5.5)))],
    "UUID": [UUID("01234567-89ab-cdef-0123-456789abcdef")],
    "ENUM('a', 'b')": ["b"],
    "EMBEDDING(3)": [[1.0, -0.25, 0.0]],
}


@pytest.mark.parametrize("column", VALUES)
def test_values_round_trip(root: Client, namespace: str, column: str) -> None:
    table, values = f"{namespace}.t", [*VALUES[column], None]
    root.query(f"CREATE USER TABLE {table} (id INT PRIMARY KEY, v {column})")
    root.transaction((f"INSERT INTO {table} VALUES (?, ?)", row) for row in enumerate(values))
    sql = f"SELECT id, v FROM {table} ORDER BY id LIMIT 10"
    with root.live(sql) as live:
        for rows in root.query(sql).rows, live.next(PATIENCE):
            assert [(type(r["v"]), r["v"]) for r in rows] == [(type(v), v) for v in values]
    for i, value in enumerate(VALUES[column]):
        assert root.query(f"SELECT id FROM {table} WHERE v = $1", [value]).rows == [{"id": i}]
        if not isinstance(value, list | dict):
            found = root.query(f"SELECT id FROM {table} WHERE v IN ($1)", [[value]])
            assert found.rows == [{"id": i}]


def test_other_parameter_types(root: Client, namespace: str) -> None:
    cases: list[tuple[str, object, object]] = [
        ("JSON", Json("text"), "text"),
        ("JSON", '{"parsed": true}', {"parsed": True}),
        ("JSON", Json(None), None),
        ("BYTES", memoryview(b"\xff"), b"\xff"),
        ("TIME", dt.time(1, 2), dt.timedelta(minutes=62)),
        ("EMBEDDING(2)", array.array("f", [1, 2]), [1.0, 2.0]),
    ]
    for i, (column, sent, received) in enumerate(cases):
        root.query(f"CREATE TABLE {namespace}.t{i} (id INT PRIMARY KEY, v {column} NOT NULL)")
        sql = f"INSERT INTO {namespace}.t{i} VALUES (1, $1) RETURNING v"
        assert root.query(sql, [sent]).rows == [{"v": received}]
    assert root.query("SELECT FROM_BASE64($1) AS b", [b"\xff"]).rows == [{"b": b"\xff"}]


@pytest.mark.parametrize(
    "params",
    ["a", {"a": 1}, [object()], [float("nan")], [Decimal("NaN")], [dt.datetime.min], ["\ud83e"]],
)
def test_invalid_parameters_are_refused(root: Client, params: Any) -> None:
    with pytest.raises((TypeError, ValueError)):
        root.query("SELECT $1", params)


@pytest.mark.parametrize(
    "options", [{"url": "localhost"}, {"user": "a"}, {"user": "a", "password": "b", "token": "c"}]
)
def test_invalid_options_are_refused(server: Server, options: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=r"url|user"):
        Client(**{"url": server.url, **options})


async def test_a_transaction_is_atomic_and_a_script_is_not(db: AsyncClient) -> None:
    insert = "INSERT INTO messages VALUES (1, 'a')"
    with pytest.raises(kalamdb.DuplicateKeyError) as caught:
        await db.transaction([insert, ("INSERT INTO messages VALUES ($1, 'b')", [1])])
    assert (caught.value.statement, caught.value.results) == (2, [])
    assert (await db.query("SELECT * FROM messages")).rows == []
    with pytest.raises(kalamdb.ConstraintError) as failed:
        await db.exec(f"{insert}; {insert}")
    assert [result.row_count for result in failed.value.results] == [1]
    results = await db.transaction(["DELETE FROM messages", "SELECT COUNT(*) AS n FROM messages"])
    assert (results[0].row_count, results[1].rows) == (1, [{"n": 0}])
    assert await db.transaction([]) == []


async def test_read_only(db: AsyncClient) -> None:
    read, write = "SELECT id FROM messages", "DELETE FROM messages"
    await db.query("INSERT INTO messages VALUES (1, 'a')")
    with pytest.raises(kalamdb.PermissionDeniedError):
        await db.query(write, read_only=True)
    with pytest.raises(kalamdb.PermissionDeniedError):
        await db.exec(f"{read}; {write}", read_only=True)
    with pytest.raises(kalamdb.PermissionDeniedError):
        await db.transaction([read, write], read_only=True)
    results = [
        await db.query(read, read_only=True),
        *await db.exec(read, read_only=True),
        *await db.transaction([read], read_only=True),
    ]
    assert [result.rows for result in results] == [[{"id": 1}]] * 3
    assert (await db.query(write)).row_count == 1


async def test_errors_are_typed(db: AsyncClient) -> None:
    with pytest.raises(kalamdb.InvalidRequestError) as caught:
        await db.query("SELECT 1 FROM )")
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (copy.code, copy.position, copy.retryable) == ("INVALID_SQL", 15, False)
    with pytest.raises(kalamdb.InvalidRequestError):
        await db.query("SELECT 1; SELECT 2")
    with pytest.raises(kalamdb.NotFoundError, match="mesages"):
        await db.query("SELECT * FROM mesages")
    with pytest.raises(kalamdb.PermissionDeniedError):
        await db.as_user("root").query("SELECT * FROM messages")
    await db.close()
    with pytest.raises(RuntimeError, match="closed"):
        await db.query("SELECT 1")


def test_error_codes_exist_on_the_server() -> None:
    page = (REPOSITORY / "docs/reference/error-codes.md").read_text()
    assert set(_CLASSES) - set(re.findall(r"`([A-Z_]+)`", page)) == {"UNREACHABLE"}


async def test_acting_for_users_and_groups(
    server: Server, connect: Connect, db: AsyncClient, user: str, namespace: str
) -> None:
    service = connect(server.url, user=server.create_user("service"), namespace=namespace)
    group = unique("g")
    await service.exec(f"CREATE GROUP '{group}'; ALTER GROUP '{group}' ADD MEMBER '{user}'")
    await service.as_user(user).query("INSERT INTO messages VALUES (1, 'own')")
    await service.as_user(user).in_group(group).query("INSERT INTO messages VALUES (1, 'group')")
    for client, text in (db, "own"), (db.in_group(group), "group"), (service.as_user(user), "own"):
        assert (await client.query("SELECT text FROM messages")).rows == [{"text": text}]
        async with client.live("SELECT text FROM messages") as live:
            assert await live.next(PATIENCE) == [{"text": text}]
    missing: Any
    for missing in "", None, f" {user}":
        with pytest.raises(ValueError, match="valid user id"):
            service.as_user(missing)


async def test_a_write_with_the_same_request_id_applies_once(db: AsyncClient) -> None:
    await db.query("INSERT INTO messages VALUES (1, 'x')")
    for _ in range(2):
        await db.query("UPDATE messages SET text = CONCAT(text, 'y')", request_id="mine")
    assert (await db.query("SELECT text FROM messages")).rows == [{"text": "xy"}]


async def test_a_request_waits_for_a_restart(own_server: Server, connect: Connect) -> None:
    db, impatient = connect(own_server.url), connect(own_server.url, retry_for=0)
    await db.query("CREATE NAMESPACE a")
    own_server.kill()
    writing = asyncio.ensure_future(db.query("CREATE TABLE a.t (id INT PRIMARY KEY)"))
    with pytest.raises(kalamdb.UnavailableError, match="UNREACHABLE"):
        await impatient.query("SELECT 1")
    await asyncio.to_thread(own_server.start)
    await writing
    assert (await db.query("SELECT * FROM a.t")).rows == []


async def test_credentials(server: Server, root: Client, connect: Connect, user: str) -> None:
    with pytest.raises(kalamdb.AuthenticationError, match="INVALID_CREDENTIALS"):
        await connect(server.url, user=user, password="wrong").query("SELECT 1")

    name = unique("worker")

    def new_key(sql: str) -> str:
        [row] = root.query(sql)
        return str(row["api_key"])

    keys = [new_key(f"CREATE USER '{name}' WITH API KEY ROLE service")]
    calls: list[str] = []

    def current_key() -> str:
        calls.append(keys[-1])
        return keys[-1]

    fixed, renewed = connect(server.url, token=keys[0]), connect(server.url, token=current_key)
    await asyncio.gather(fixed.query("SELECT 1"), *(renewed.query("SELECT 1") for _ in range(4)))
    keys.append(new_key(f"ALTER USER '{name}' SET API KEY"))
    await asyncio.gather(*(renewed.query("SELECT 1") for _ in range(4)))
    assert calls == keys
    with pytest.raises(kalamdb.AuthenticationError):
        await fixed.query("SELECT 1")


async def test_nothing_is_continued_as_another_user(
    server: Server, root: Client, connect: Connect, user: str, namespace: str
) -> None:
    first, second = unique("key"), unique("key")
    keys = [
        str(root.query(f"CREATE USER '{name}' WITH API KEY").rows[0]["api_key"])
        for name in (first, second)
    ]
    db = connect(server.url, token=lambda: keys.pop(0), check_user=False, namespace=namespace)
    await db.query("SELECT 1")
    live = db.live("SELECT * FROM messages")
    root.query(f"ALTER USER '{first}' SET API KEY")
    with pytest.raises(kalamdb.AuthenticationError, match="another user"):
        await db.query("INSERT INTO messages VALUES (1, 'private')")
    with pytest.raises(kalamdb.AuthenticationError, match="another user"):
        await live.next(PATIENCE)
    result = await db.query("SELECT CURRENT_USER_ID() AS me, COUNT(*) AS n FROM messages")
    assert result.rows == [{"me": second, "n": 0}]


def keys_of_new_users(root: Client) -> dict[str, str]:
    names = unique("key"), unique("key")
    return {n: str(root.query(f"CREATE USER '{n}' WITH API KEY").rows[0]["api_key"]) for n in names}


@pytest.mark.usefixtures("db")
async def test_check_user_follows_the_provider(
    server: Server, root: Client, connect: Connect, namespace: str
) -> None:
    keys = keys_of_new_users(root)
    ana, ben = keys
    signed_in = ana
    db = connect(server.url, token=lambda: keys[signed_in], namespace=namespace)
    for signed_in in ana, ben:
        await db.query("INSERT INTO messages VALUES (1, $1)", [signed_in])
    for signed_in in ana, ben:
        async with db.live("SELECT text FROM messages") as live:
            assert await live.next(PATIENCE) == [{"text": signed_in}]
    signed_in = ana
    results = await asyncio.gather(*(db.query("SELECT text FROM messages") for _ in range(4)))
    assert [result.rows for result in results] == [[{"text": ana}]] * 4


@pytest.mark.usefixtures("db")
@pytest.mark.parametrize("signed_out", [False, True])
async def test_an_idle_client_gets_no_more_rows_of_the_last_user(
    server: Server,
    root: Client,
    connect: Connect,
    namespace: str,
    signed_out: bool,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("kalamdb._transport.RECHECK_AFTER", 0)
    ana, ben = keys_of_new_users(root).values()
    answers: list[str | None] = [ana]

    def token() -> str:
        answer = answers.pop(0) if len(answers) > 1 else answers[0]
        if answer is None:
            raise OSError("no provider")
        return answer

    writer = connect(server.url, token=ana, namespace=namespace)
    live = connect(server.url, token=token, namespace=namespace).live("SELECT id FROM messages")
    assert await live.next(PATIENCE) == []
    answers[:] = None, ana
    await writer.query("INSERT INTO messages VALUES (1, 'after a failure')")
    assert await live.next(PATIENCE) == [{"id": 1}]
    answers[:] = ["" if signed_out else ben]
    await writer.query("INSERT INTO messages VALUES (2, 'private')")
    with pytest.raises(kalamdb.AuthenticationError):
        await live.next(PATIENCE)


async def test_check_user_refuses_a_request_whose_user_is_in_doubt(
    server: Server, root: Client
) -> None:
    keys = list(keys_of_new_users(root).values())
    asked, release = asyncio.Event(), asyncio.Event()

    async def token() -> str:
        key = keys[0]
        asked.set()
        await release.wait()
        return key

    async with AsyncClient(server.url, token=token, check_user=True) as db:
        slow = asyncio.create_task(db.query("SELECT 1"))
        await asked.wait()
        keys.pop(0)
        asyncio.get_running_loop().call_soon(release.set)
        with pytest.raises(kalamdb.AuthenticationError, match="another user"):
            await db.query("SELECT 1")
        await slow


async def test_a_token_function_that_hangs_is_given_up(
    server: Server, root: Client, connect: Connect
) -> None:
    (_, late), (ben, key) = keys_of_new_users(root).items()
    asked, release = threading.Event(), threading.Event()

    def token() -> str:
        if asked.is_set():
            return key
        asked.set()
        release.wait(PATIENCE)
        return late

    db = connect(server.url, token=token, timeout=2)
    stuck = asyncio.ensure_future(db.query("SELECT 1"))
    await asyncio.to_thread(asked.wait)
    with pytest.raises(kalamdb.KalamError, match="did not return within 2 s"):
        await db.query("SELECT 1")
    assert (await db.query("SELECT CURRENT_USER() AS id")).rows == [{"id": ben}]
    release.set()
    with pytest.raises(kalamdb.KalamError, match="did not return within 2 s"):
        await stuck


RESULT = {"schema": [], "rows": [], "row_count": 1}


@pytest.mark.parametrize(
    "body",
    [
        {"error": "no", "code": "NO"},
        {"error": {"code": "NOT_FOUND", "message": "no"}},
        {},
        {"results": []},
        {"results": [RESULT]},
        {"status": "error", "results": [RESULT]},
        {"status": "success", "results": []},
        {"status": "success", "results": [None]},
        {"status": "success", "results": [RESULT, {}]},
        {"status": "success", "results": [{**RESULT, "rows": [1]}]},
    ],
)
async def test_the_json_of_a_gateway_is_not_an_answer(
    server: Server, user: str, body: object, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    async with server.async_client(user) as db:
        await db.query("SELECT 1")
        runtime, statuses = db._transport.runtime, [503, 200]
        send = runtime.send

        async def gateway(request: httpx.Request, sink: BinaryIO | None) -> httpx.Response:
            if statuses:
                return httpx.Response(statuses.pop(0), json=body)
            return await send(request, sink)

        monkeypatch.setattr(runtime, "send", gateway)
        with pytest.raises(kalamdb.KalamError, match="not from a KalamDB server"):
            await db.exec("SELECT 1")
        statuses.append(503)
        assert (await db.query("SELECT 1 AS n")).rows == [{"n": 1}]

        files = db.files("app")
        statuses += [200] * 6
        for download in files.get("a"), files.get_by_id("1"), files.download("a", tmp_path / "a"):
            with pytest.raises(kalamdb.KalamError, match="not from a KalamDB server"):
                await download
        assert not list(tmp_path.iterdir())
        with pytest.raises(kalamdb.KalamError, match="not from a KalamDB server"):
            await files.put("a", b"a")
        with pytest.raises(kalamdb.KalamError, match="not from a KalamDB server"):
            await files.delete("a")
        with pytest.raises(kalamdb.KalamError, match="not from a KalamDB server"):
            await files.list()


async def test_concurrent_requests_share_a_failed_login(server: Server, user: str) -> None:
    async with server.async_client(user, password="wrong") as db:
        queries = (db.query("SELECT 1") for _ in range(30))
        errors = await asyncio.gather(*queries, return_exceptions=True)
    assert {getattr(error, "code", None) for error in errors} == {"INVALID_CREDENTIALS"}


def test_tokens_are_refreshed(server: Server, user: str) -> None:
    with server.client(user) as db:
        endpoint = db._transport.endpoint
        db.query("SELECT 1")
        first = endpoint.access_token
        endpoint.renew_at, endpoint.password = 0, "only the refresh token can work"
        db.query("SELECT 1")
        assert endpoint.renew_at > 0

        endpoint.password = PASSWORD
        run_blocking(db._transport.request("POST", "/v1/api/auth/logout"))
        db.query("SELECT 1")
        assert endpoint.access_token != first


async def test_a_blocking_client_works_inside_an_event_loop(root: Client) -> None:
    assert root.query("SELECT 1 AS n").rows == [{"n": 1}]


@pytest.mark.parametrize("name", ["Client", "Files", "Subscription"])
def test_both_kinds_have_the_same_methods(name: str) -> None:
    def methods(cls: type) -> dict[str, object]:
        found = inspect.getmembers(cls, inspect.isfunction)
        return {n: inspect.signature(f).parameters for n, f in found if not n.startswith("_")}

    assert methods(getattr(kalamdb, name)) == methods(getattr(kalamdb, f"Async{name}"))

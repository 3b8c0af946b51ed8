"""Live queries whose tokens expire. No test needs anything to happen before an expiry."""

import asyncio
import base64
import hmac
import json
import time
from collections.abc import Iterator
from contextlib import suppress

import pytest

from harness import PATIENCE, Server, unique
from kalamdb import AsyncClient, AsyncSubscription, Row

SECRET = "a secret for tests, of at least 32 bytes"
SQL = "SELECT id, DATE('2026-01-31') AS day FROM a.messages"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    folder = tmp_path_factory.mktemp("server")
    server = Server(folder, AUTH_JWT_SECRET=SECRET, LIVE_PUBLIC_CLIENTS="true")
    try:
        with server.client() as root:
            root.exec("CREATE NAMESPACE a; CREATE USER TABLE a.messages (id BIGINT PRIMARY KEY)")
        yield server
    finally:
        server.kill()


def sign(user: str, expiry: int) -> str:
    def encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    claims = {"sub": user, "role": "user", "typ": "access", "iat": int(time.time()), "exp": expiry}
    text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return f"{text}.{encode(hmac.digest(SECRET.encode(), text.encode(), 'sha256'))}"


async def idle(live: AsyncSubscription[list[Row]]) -> None:
    """Let an empty query handle its messages."""
    with suppress(TimeoutError):
        assert await live.next(0.05) == []


@pytest.mark.parametrize("reading", [True, False])
async def test_a_query_outlives_its_token(server: Server, reading: bool) -> None:
    """A reader renews in time, and another reconnects. A slow machine only changes which."""
    user, expiry = unique("u"), int(time.time()) + 3
    brief, lasting = sign(user, expiry), sign(user, expiry + 3600)
    issued: list[str] = []

    def token() -> str:
        issued.append(lasting if issued else brief)
        return issued[-1]

    async with (
        AsyncClient(server.url, token=token, check_user=False) as db,
        AsyncClient(server.url, token=lasting) as writer,
        db.live(SQL) as live,
    ):
        assert await live.next(PATIENCE) == []
        async with asyncio.timeout(PATIENCE):
            # Unless the token was renewed, the server ends the subscription soon after the expiry.
            while time.time() <= expiry or (lasting not in issued and await is_subscribed(writer)):
                await (idle(live) if reading else asyncio.sleep(0.05))
        await writer.query("INSERT INTO a.messages VALUES (1)")
        while not (rows := await live.next(PATIENCE)):
            pass
        assert [row["day"].isoformat() for row in rows] == ["2026-01-31"]


async def is_subscribed(db: AsyncClient) -> bool:
    return bool((await db.query("SELECT * FROM system.live_queries")).rows)

from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest

from chat import Chat, example
from clients import Connect, new_client
from harness import PASSWORD, PATIENCE, Server, unique
from kalamdb import AsyncClient, Client


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """The server that tests share. Don't restart it."""
    server = Server(tmp_path_factory.mktemp("server"))
    yield server
    server.kill()


@pytest.fixture
def own_server(tmp_path: Path) -> Iterator[Server]:
    """A server for one test, which may restart it."""
    server = Server(tmp_path)
    yield server
    server.kill()


@pytest.fixture(scope="session")
def root(server: Server) -> Iterator[Client]:
    with server.client() as client:
        yield client


@pytest.fixture
def namespace(root: Client) -> str:
    """A new, empty namespace on the shared server."""
    name = unique("ns")
    root.query(f"CREATE NAMESPACE {name}")
    return name


@pytest.fixture
def user(server: Server, root: Client, namespace: str) -> str:
    """A new account. It also creates the table `messages` in the test's namespace."""
    root.query(f"CREATE USER TABLE {namespace}.messages (id BIGINT PRIMARY KEY, text TEXT)")
    return server.create_user()


@pytest.fixture(params=["async", "blocking"])
def kind(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
async def connect(kind: str) -> AsyncIterator[Connect]:
    """Creates clients, by default for root. The test runs once for each kind of client."""
    clients: list[AsyncClient] = []

    def connect(url: str, **options: Any) -> AsyncClient:
        login = {} if "token" in options else {"user": "root", "password": PASSWORD}
        clients.append(new_client(kind, url, **{"retry_for": PATIENCE, **login, **options}))
        return clients[-1]

    yield connect
    for client in clients:
        await client.close()


@pytest.fixture
def db(server: Server, connect: Connect, user: str, namespace: str) -> AsyncClient:
    """A client of each kind for `user`, in the test's namespace."""
    return connect(server.url, user=user, namespace=namespace)


@pytest.fixture(scope="session")
def chat_account(server: Server, root: Client) -> str:
    """The account of a chat route. It also creates the tables in the guide."""
    root.exec(example("schema.sql", "ai-sdk.md") + example("groups.sql", "ai-sdk.md"))
    return server.create_user("service")


@pytest.fixture
async def chat(server: Server, root: Client, chat_account: str, kind: str) -> AsyncIterator[Chat]:
    """The chat of a new user, whose route has a client of each kind."""
    user = unique("user")
    root.query(f"CREATE USER '{user}' WITH API KEY ROLE user")
    async with server.async_client(chat_account) as awaiting:
        with server.client(chat_account) as blocking:
            route = awaiting if kind == "async" else blocking
            chat = Chat(route.as_user(user), root.as_user(user), "ai.messages")
            yield chat
            chat.stop()
    assert chat.errors == []

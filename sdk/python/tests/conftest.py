from collections.abc import Iterator
from pathlib import Path

import pytest

from harness import Server, unique
from kalamdb import Client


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

"""A real server for tests."""

import os
import secrets
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import httpx

from kalamdb import AsyncClient, Client

REPOSITORY = Path(__file__).parents[3]
PASSWORD = "a password for tests"
PATIENCE = 180.0  # seconds, as in internal/testkit/timelimit; only a failing test waits this long
SERVER_TIMEOUTS = dict(
    line.split("=")
    for line in (REPOSITORY / "internal/testkit/timelimit/server.env").read_text().splitlines()
    if line.startswith("KALAMDB_")
)


def unique(prefix: str) -> str:
    """Return a name that no other test uses."""
    return f"{prefix}_{secrets.token_hex(6)}"


def until(condition: Callable[[], object], what: str) -> None:
    """Poll until the condition holds."""
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.02)


_port_claims: list[socket.socket] = []


def free_port() -> int:
    """Return a TCP port that stays free while its server restarts.

    The system doesn't hand out ports in this range. As in internal/testkit/blackbox, binding the
    UDP port of the same number keeps other tests off it.
    """
    for _ in range(100):
        port = 20000 + secrets.randbelow(12768)
        claim = socket.socket(type=socket.SOCK_DGRAM)
        try:
            # Claim it first, or the probe could take the port from a server that is restarting.
            claim.bind(("127.0.0.1", port))
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            claim.close()
        else:
            _port_claims.append(claim)
            return port
    raise OSError("found no free port")


class Server:
    """A server process. It keeps its data and its port across restarts."""

    def __init__(self, folder: Path, **settings: str) -> None:
        """Start a server. Settings are environment variables without KALAMDB_."""
        self.folder = folder
        self.settings = settings
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.start()

    def start(self) -> None:
        binaries = Path(os.environ.get("KALAM_TEST_BINARIES", REPOSITORY / "bin")).resolve()
        settings = {
            "STORAGE_DATA_DIR": str(self.folder / "data"),
            "SERVER_PORT": str(self.port),
            "AUTH_ROOT_PASSWORD": PASSWORD,
            "LOGGING_FORMAT": "json",
            **self.settings,
        }
        env = {k: v for k, v in os.environ.items() if not k.startswith("KALAMDB_")}
        env |= SERVER_TIMEOUTS
        env |= {f"KALAMDB_{name}": value for name, value in settings.items()}
        log = self.folder / "server.log"
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                [binaries / "kalamdb-server"],
                cwd=self.folder,
                env=env,
                stdout=output,
                stderr=output,
            )

        def ready() -> bool:
            text = log.read_text(errors="replace")
            assert self.process.poll() is None, f"the server has stopped:\n{text}"
            if '"listening"' not in text:
                return False
            return httpx.get(f"{self.url}/readyz", timeout=PATIENCE).is_success

        try:
            until(ready, "the server is ready")
        except BaseException:
            self.kill()
            raise

    def kill(self) -> None:
        """End the server with SIGKILL."""
        self.process.kill()
        self.process.wait()

    def restart(self) -> None:
        """Kill the server and start it again."""
        self.kill()
        self.start()

    def client(self, user: str = "root", **options: Any) -> Client:
        return Client(self.url, **self.options(user, **options))

    def async_client(self, user: str = "root", **options: Any) -> AsyncClient:
        return AsyncClient(self.url, **self.options(user, **options))

    def options(self, user: str, **options: Any) -> dict[str, Any]:
        """Return the arguments of a client for an account whose password is PASSWORD."""
        return {"user": user, "password": PASSWORD, "retry_for": PATIENCE, **options}

    def create_user(self, role: str = "user") -> str:
        """Create an account whose password is PASSWORD, and return its id."""
        name = unique(role)
        with self.client() as root:
            root.query(f"CREATE USER '{name}' WITH PASSWORD '{PASSWORD}' ROLE {role}")
        return name

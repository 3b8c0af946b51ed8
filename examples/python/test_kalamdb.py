"""Tries the client against a server that is killed in between.

Needs bin/kalamdb-server, which `make build` makes.
"""

import os
import pathlib
import socket
import subprocess
import tempfile
import threading
import time
import unittest

import requests

from kalamdb import Client

SERVER = pathlib.Path(__file__).parents[2] / "bin" / "kalamdb-server"


class Server:
    def __init__(self, folder: str) -> None:
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            self.port = free.getsockname()[1]
        self.url, self.folder = f"http://127.0.0.1:{self.port}", folder
        self.start()

    def start(self) -> None:
        env = os.environ | {
            "KALAMDB_STORAGE_DATA_DIR": self.folder,
            "KALAMDB_SERVER_PORT": str(self.port),
            "KALAMDB_AUTH_ROOT_PASSWORD": "a password of root",
        }
        log = subprocess.DEVNULL
        self.process = subprocess.Popen([SERVER], env=env, stdout=log, stderr=log)
        for _ in range(1200):
            try:
                if requests.get(self.url + "/readyz", timeout=10).ok:
                    return
            except requests.ConnectionError:
                time.sleep(0.1)
        raise TimeoutError("the server does not start")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class TestClient(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.server = Server(folder.name)
        self.addCleanup(lambda: self.server.kill())
        root = Client(self.server.url, "root", "a password of root")
        root.sql("CREATE NAMESPACE chat")
        root.sql("CREATE USER TABLE chat.messages (id BIGINT PRIMARY KEY, content TEXT)")
        root.sql("CREATE USER 'ann' WITH PASSWORD 'a password of ann' ROLE user")
        self.ann = Client(self.server.url, "ann", "a password of ann")

    def test_text_and_whole_numbers_come_back_as_they_went(self) -> None:
        text, number = "it's; -- 'né' \U0001f98a", 2**62 + 1
        self.ann.sql("INSERT INTO chat.messages VALUES ($1, $2)", number, text)
        rows = self.ann.sql("SELECT * FROM chat.messages WHERE id = $1", str(number))
        self.assertEqual(rows, [{"id": str(number), "content": text}])
        with self.assertRaisesRegex(RuntimeError, "chat.message"):
            self.ann.sql("SELECT * FROM chat.message")
        with self.assertRaisesRegex(RuntimeError, "chat.message"):
            next(self.ann.live("SELECT * FROM chat.message"))
        with self.assertRaisesRegex(RuntimeError, "wrong user or password"):
            next(Client(self.server.url, "ann", "another").live("SELECT * FROM chat.messages"))

    def test_a_logout_everywhere_holds(self) -> None:
        self.ann.sql("SELECT 1")
        url = self.server.url + "/v1/api/auth/logout"
        requests.post(url, auth=("ann", "a password of ann"), timeout=30).raise_for_status()
        with self.assertRaisesRegex(RuntimeError, "log in again"):
            self.ann.sql("SELECT 1")
        with self.assertRaisesRegex(RuntimeError, "log in again"):
            next(self.ann.live("SELECT * FROM chat.messages"))

    def test_a_live_query_goes_on_after_a_crash(self) -> None:
        self.ann.sql("INSERT INTO chat.messages VALUES (1, 'one'), (2, $1)", "é" * 500)
        other = Client(self.server.url, "ann", "a password of ann")

        def write() -> None:
            other.sql("UPDATE chat.messages SET content = CONCAT(content, 'ü') WHERE id = 2")
            other.sql("DELETE FROM chat.messages WHERE id = 1")
            self.server.kill()
            self.server.start()
            other.sql("UPDATE chat.messages SET content = CONCAT(content, '!') WHERE id = 2")
            other.sql("INSERT INTO chat.messages VALUES (3, 'end')")

        writer = threading.Thread(target=write)
        seen: list[list[str]] = []
        for rows in self.ann.live("SELECT * FROM chat.messages WHERE id < $1", 9):
            if not seen:
                writer.start()
            result = [row["id"] + row["content"].lstrip("é") for row in rows]
            if result not in seen:  # told again after the crash
                seen.append(result)
            if result[-1] == "3end":
                break
        writer.join()
        want = [["1one", "2"], ["1one", "2ü"], ["2ü"], ["2ü!"], ["2ü!", "3end"]]
        self.assertEqual(seen, want)


if __name__ == "__main__":
    unittest.main()

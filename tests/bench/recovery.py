"""The Python client of the part recovery; recovery_client.go describes its commands."""

import os
import sys
import threading

from kalamdb import Client


def say(line: str) -> None:
    """Print a line in one piece, whatever the other thread does."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def watch(db: Client) -> None:
    """Print each result of the live query."""
    with db.live("SELECT id, n FROM outage.probes") as results:
        for rows in results:
            say(f"saw {rows[0]['n']}")


url, token, *node_urls = sys.argv[1:]
with Client(url, token=token, node_urls=node_urls) as client:
    for command in map(str.strip, sys.stdin):
        if command == "watch":
            threading.Thread(target=watch, args=[client], daemon=True).start()
        else:
            client.query("REPLACE INTO outage.probes VALUES (1, $1)", [int(command)])
            say(f"wrote {command}")

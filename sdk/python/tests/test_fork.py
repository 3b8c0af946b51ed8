import os
import subprocess
import sys

from harness import PASSWORD, PATIENCE, REPOSITORY, Server

# It runs in its own process, because the one that runs the tests has threads.
PROGRAM = """
import os, sys, kalamdb

def local_address(db):
    response = kalamdb._runtime.run_blocking(db._transport.request("GET", "/v1/api/auth/me"))
    return response.extensions["network_stream"].get_extra_info("client_addr")

with kalamdb.Client(sys.argv[1], user="root", password=sys.argv[2]) as db:
    parents = local_address(db)
    if os.fork() == 0:
        assert local_address(db) != parents, "the child uses its parent's connection"
    else:
        assert os.wait()[1] == 0
    assert db.query("SELECT 1 AS n").rows == [{"n": 1}]
"""


def test_a_forked_process_has_its_own_connections(server: Server) -> None:
    env = {**os.environ, "PYTHONPATH": str(REPOSITORY / "sdk/python/src")}
    command = [sys.executable, "-c", PROGRAM, server.url, PASSWORD]
    subprocess.run(command, env=env, check=True, timeout=PATIENCE)

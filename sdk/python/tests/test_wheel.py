import os
import subprocess
import sys
from pathlib import Path

from harness import PASSWORD, REPOSITORY, Server

PROGRAM = """
import sys, kalamdb, kalamdb.ai
assert kalamdb.__file__.startswith(sys.argv[1]), kalamdb.__file__
assert not {"agents", "langgraph", "pydantic_ai"} & set(sys.modules)
with kalamdb.Client(sys.argv[2], user="root", password=sys.argv[3]) as db:
    assert db.query("SELECT 1 AS n").rows == [{"n": 1}]
"""


def test_the_wheel_installs_and_works(server: Server, tmp_path: Path) -> None:
    source, site = REPOSITORY / "sdk/python", tmp_path / "site"

    def python(*args: str | Path) -> None:
        env = {**os.environ, "PYTHONPATH": str(site)}
        subprocess.run([sys.executable, *args], cwd=tmp_path, env=env, check=True)

    offline = ["--no-index", "--no-deps", "--disable-pip-version-check"]
    python("-m", "pip", "wheel", *offline, "--no-build-isolation", source)
    [wheel] = tmp_path.glob("kalamdb-*-py3-none-any.whl")
    python("-m", "pip", "install", *offline, "--no-compile", "--target", site, wheel)
    python("-c", PROGRAM, site, server.url, PASSWORD)

    def modules(root: Path) -> set[Path]:
        return {path.relative_to(root) for path in root.glob("kalamdb/**/*.py")}

    assert modules(site) == modules(source / "src")
    assert (site / "kalamdb/py.typed").exists()
    [license_file] = site.glob("kalamdb-*.dist-info/licenses/LICENSE")
    assert license_file.read_bytes() == (REPOSITORY / "LICENSE").read_bytes()

"""The database that the test runner provides, and checks shared by the Python programs."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import quote

HOST = os.environ["DB_HOST"]
PORT = int(os.environ["DB_PORT"])
USER = os.environ["DB_USER"]
PASSWORD = os.environ["DB_PASSWORD"]
NAME = os.environ["DB_NAME"]
SQLALCHEMY_URL = f"mysql+pymysql://{USER}:{quote(PASSWORD)}@{HOST}:{PORT}/{NAME}"

TEXT = "Grüße, 世界 🙂 'single' \"double\" back\\slash\nline"
BYTES = bytes(range(256))
DOCUMENT = {"tags": ["a", "ü"], "n": 1.5, "ok": True, "none": None}


def equal(got: object, want: object) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


@contextmanager
def fails(error_type: type[Exception], number: int | None = None) -> Iterator[None]:
    """Expects the block to raise error_type, with the given MySQL error number."""
    try:
        yield
    except error_type as error:
        if number is not None:
            equal(getattr(error, "orig", error).args[0], number)
    else:
        raise AssertionError(f"no {error_type.__name__} was raised")

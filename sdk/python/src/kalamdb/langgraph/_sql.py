"""Creating tables and building statements, for both the saver and the store."""

import re
from collections.abc import Awaitable, Callable, Generator, Iterable, Iterator, Mapping, Sequence

from kalamdb import AsyncClient, KalamError, PermissionDeniedError
from kalamdb._bridge import EXACT_TEXT


class Completed:
    """The result of setup(). The work is done, so awaiting it is allowed but not needed."""

    def __await__(self) -> Generator[None]:
        yield from ()


def check_namespace(name: str) -> str:
    """Returns the name if it can go into SQL text."""
    if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name):
        raise ValueError(f"{name!r} is not a valid namespace; use letters, digits and _")
    return name


async def create_tables(db: AsyncClient, namespace: str, tables: Mapping[str, str]) -> None:
    """Creates the missing tables. If none is missing, this needs no special role."""
    found = await db.query(
        "SELECT table_name AS name FROM information_schema.tables WHERE table_schema = $1",
        [namespace],
    )
    existing = {row["name"] for row in found}
    missing = [name for name in tables if name not in existing]
    if not missing:
        return
    try:
        if not existing:
            await db.query(f"CREATE NAMESPACE IF NOT EXISTS {namespace}")
        for name in missing:
            await db.query(
                f"CREATE USER TABLE IF NOT EXISTS {namespace}.{name} ({tables[name]}) {EXACT_TEXT}"
            )
    except PermissionDeniedError as error:
        raise PermissionDeniedError(
            error.code,
            f"can't create {namespace}.{missing[0]}; run setup() once as a dba ({error.message})",
        ) from error


def corruption(message: str) -> KalamError:
    return KalamError("CORRUPTION", message)


def insert(table: str, rows: Sequence[Mapping[str, object]], tail: str) -> tuple[str, list[object]]:
    """Returns one INSERT for rows that all have the same columns."""
    marks = f"({', '.join('?' * len(rows[0]))})"
    sql = f"INSERT INTO {table} ({', '.join(rows[0])}) VALUES {', '.join([marks] * len(rows))}"
    return f"{sql} {tail}", [value for row in rows for value in row.values()]


def batches[T](items: Iterable[T], size: int) -> Iterator[list[T]]:
    listed = list(items)
    for start in range(0, len(listed), size):
        yield listed[start : start + size]


async def in_batches[T, R](
    items: Iterable[T], size: int, request: Callable[[list[T]], Awaitable[R]]
) -> list[R]:
    """Makes a request for each batch, in order. Halves those that are too large for the server."""
    results: list[R] = []
    for batch in batches(items, size):
        try:
            results.append(await request(batch))
        except KalamError as error:
            if error.code not in ("PAYLOAD_TOO_LARGE", "RESULT_TOO_LARGE") or len(batch) == 1:
                raise
            results += await in_batches(batch, (len(batch) + 1) // 2, request)
    return results

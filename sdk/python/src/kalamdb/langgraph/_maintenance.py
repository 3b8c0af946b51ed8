"""Copies, prunes and deletes threads. Each takes several transactions, and can be repeated."""

from collections.abc import Iterable, Sequence
from functools import partial
from itertools import groupby

from kalamdb import Row
from kalamdb.langgraph._checkpoints import Checkpoints
from kalamdb.langgraph._chunks import Value
from kalamdb.langgraph._sql import batches, in_batches, insert
from kalamdb.langgraph._threads import VALUE_COLUMNS, CheckFailedError, ThreadConflictError

type Key = tuple[str, str]  # checkpoint_ns and checkpoint_id

_DELETE_BATCH = 100
_DELTA_COUNTERS = "counters_since_delta_snapshot"
_COPIED_COLUMNS = {  # writes come first, so that no copied checkpoint lacks them
    "writes": ("task_path", "channel", "value"),
    "checkpoints": ("parent_id", "run_id", "checkpoint", "metadata"),
}


async def copy_thread(c: Checkpoints, source: str, target: str) -> None:
    existing = await _rows(c, target, "checkpoints")
    if existing and existing.keys() - (await _rows(c, source, "checkpoints")).keys():
        raise ValueError(f"thread {target!r} has its own checkpoints; delete it or pick another")
    for table, columns in _COPIED_COLUMNS.items():
        async for page in c.threads.scan(c.db, source, table, columns):
            values = [Value.unpack(row[name]) for row in page for name in VALUE_COLUMNS[table]]
            chunks = await c.threads.load(c.db, source, values)
            rows = [{"thread_id": target, **row} for row in page]
            statement = insert(f"{c.namespace}.{table}", rows, "ON CONFLICT DO NOTHING")
            try:
                await c.threads.commit(c.db, target, values, [statement], chunks, probe=True)
            except CheckFailedError:
                problem = "was deleted or pruned during the copy; copy it again"
                raise ThreadConflictError.on(target, problem) from None


async def prune(c: Checkpoints, threads: Sequence[str], strategy: str) -> None:
    if strategy not in ("keep_latest", "delete"):
        raise ValueError(f"strategy must be 'keep_latest' or 'delete', not {strategy!r}")
    for thread in _ids(threads):
        checkpoints = await _rows(c, thread, "checkpoints", ["parent_id"])
        doomed = checkpoints.keys() | (await _rows(c, thread, "writes")).keys()
        if strategy == "keep_latest":
            # Writes after the latest checkpoint stay, since their checkpoint may be on its way.
            latest = dict(sorted(checkpoints))
            doomed = {(ns, id_) for ns, id_ in doomed if id_ < latest.get(ns, "")}
            for key in latest.items():
                doomed -= await _needed_ancestors(c, thread, key, checkpoints)
        await _delete(c, thread, doomed)


async def delete_runs(c: Checkpoints, run_ids: Sequence[str]) -> None:
    threads: set[str] = set()
    runs = set(_ids(run_ids))
    for batch in batches(runs, 1000):
        sql = f"SELECT DISTINCT thread_id FROM {c.namespace}.checkpoints WHERE run_id IN (?)"
        threads.update(row["thread_id"] for row in await c.db.query(sql, [batch]))
    plan: dict[str, set[Key]] = {}
    for thread in sorted(threads):
        checkpoints = await _rows(c, thread, "checkpoints", ["parent_id", "run_id"])
        doomed = plan[thread] = {key for key, row in checkpoints.items() if row["run_id"] in runs}
        for key, row in checkpoints.items():
            orphaned = key not in doomed and (key[0], row["parent_id"]) in doomed
            if orphaned and await _needed_ancestors(c, thread, key, checkpoints):
                raise ValueError(
                    f"checkpoint {key[1]} of thread {thread!r} rebuilds a DeltaChannel from these"
                    " runs; delete the later runs too, or the whole thread"
                )
    for thread, doomed in plan.items():
        await _delete(c, thread, doomed)


def _ids(ids: Sequence[str]) -> list[str]:
    if isinstance(ids, str):
        raise TypeError(f"pass a list of ids, such as [{ids!r}]")
    return [str(id_) for id_ in ids]


async def _rows(
    c: Checkpoints, thread: str, table: str, columns: Sequence[str] = ()
) -> dict[Key, Row]:
    return {
        (row["checkpoint_ns"], row["checkpoint_id"]): row
        async for page in c.threads.scan(c.db, thread, table, columns)
        for row in page
    }


async def _needed_ancestors(
    c: Checkpoints, thread: str, key: Key, checkpoints: dict[Key, Row]
) -> set[Key]:
    """Returns the ancestors whose writes or snapshots a checkpoint's DeltaChannels replay."""
    needed: set[Key] = set()
    channels: set[str] | None = None
    while key in checkpoints and key not in needed:
        found = await c.db.query(
            f"SELECT metadata FROM {c.namespace}.checkpoints"
            " WHERE thread_id = ? AND checkpoint_ns = ? AND checkpoint_id = ?",
            [thread, *key],
        )
        if not found.rows:
            break
        if channels is not None:
            needed.add(key)
        # A channel has counters unless this checkpoint holds its snapshot.
        [metadata] = await c.decode(thread, [found.rows[0]["metadata"]])
        counted = set(metadata.get(_DELTA_COUNTERS) or ())
        channels = counted if channels is None else channels & counted
        if not channels:
            break
        key = (key[0], checkpoints[key]["parent_id"])
    return needed


async def _delete(c: Checkpoints, thread: str, keys: Iterable[Key]) -> None:
    """Deletes checkpoints, oldest first, with their writes and the chunks only they used."""
    where = "WHERE thread_id = ? AND checkpoint_ns = ? AND checkpoint_id IN (?)"

    async def delete(checkpoint_ns: str, ids: list[str]) -> None:
        await c.db.transaction(
            (f"DELETE FROM {c.namespace}.{table} {where}", [thread, checkpoint_ns, ids])
            for table in ("checkpoints", "writes", "heads")
        )

    for checkpoint_ns, group in groupby(sorted(keys), lambda key: key[0]):
        await in_batches([key[1] for key in group], _DELETE_BATCH, partial(delete, checkpoint_ns))
    await c.threads.sweep(c.db, thread)

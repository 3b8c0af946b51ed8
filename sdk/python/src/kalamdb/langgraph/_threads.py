"""The saver's tables, and the reading, writing and deleting of a thread's chunks.

Invariant: if a row or a chunk is stored, so is every chunk that it refers to.

* Writers insert children before parents. Each of their transactions checks that the chunks it
  refers to but doesn't send exist. The cache is therefore only a hint: after a deletion by
  another process, or a restore, the check fails and the writer sends what is missing.
* A sweep deletes unreferenced chunks, parents before children. It first puts a token in the
  thread's row, and each of its transactions checks and writes that row. Writers lock the row and
  clear the token, so a sweep never acts on what it read before a write.

Reference counts would make every step update old rows, and parallel tasks conflict on them.
"""

import secrets
import threading
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence

from kalamdb import AsyncClient, ConflictError, KalamError, Row, Statement
from kalamdb.langgraph._chunks import Chunk, Splitter, Value, children_first, references
from kalamdb.langgraph._sql import corruption, in_batches, insert

_CHECKPOINT_KEY = "thread_id TEXT, checkpoint_ns TEXT, checkpoint_id TEXT"
TABLES = {
    "threads": "thread_id TEXT PRIMARY KEY, sweep TEXT, revision BIGINT NOT NULL DEFAULT 0",
    "heads": f"{_CHECKPOINT_KEY}, PRIMARY KEY (thread_id, checkpoint_ns)",
    "checkpoints": f"""{_CHECKPOINT_KEY}, parent_id TEXT, run_id TEXT,
        checkpoint BYTES NOT NULL, metadata BYTES NOT NULL,
        PRIMARY KEY (thread_id, checkpoint_ns, checkpoint_id)""",
    "writes": f"""{_CHECKPOINT_KEY}, task_id TEXT, idx INT,
        task_path TEXT NOT NULL, channel TEXT NOT NULL, value BYTES NOT NULL,
        PRIMARY KEY (thread_id, checkpoint_ns, checkpoint_id, task_id, idx)""",
    "chunks": """thread_id TEXT, digest TEXT, refs BYTES NOT NULL, data BYTES NOT NULL,
        PRIMARY KEY (thread_id, digest)""",
}
# The key after thread_id, and the columns that hold a Value.
KEYS = {
    "checkpoints": ("checkpoint_ns", "checkpoint_id"),
    "writes": ("checkpoint_ns", "checkpoint_id", "task_id", "idx"),
    "chunks": ("digest",),
}
VALUE_COLUMNS = {"checkpoints": ("checkpoint", "metadata"), "writes": ("value",)}

_BATCH_ROWS = 250  # at most 8 MiB of chunks
_BATCH_BYTES = 512 << 10
_PROBE_BYTES = 64 << 10  # before sending more than this, ask which chunks the server has
_CACHE_ENTRY_BYTES = 400
_ATTEMPTS = 3
_CHECK_FAILED = "NOT_NULL_VIOLATION"

type Build = Callable[[Splitter], tuple[list[Value], list[Statement]]]


class ThreadConflictError(ConflictError):
    """Another writer changed the thread first. The refused checkpoint was not stored."""

    @classmethod
    def on(cls, thread: str, problem: str) -> ThreadConflictError:
        return cls("THREAD_CONFLICT", f"thread {thread!r} {problem}")


class CheckFailedError(Exception):
    """The condition of a fail_if statement was true, so its transaction wrote nothing."""


class _ChunkCache:
    """Recently used chunks that the server had. It is safe for concurrent use."""

    def __init__(self, capacity: int) -> None:
        self._free = capacity
        self._chunks: OrderedDict[tuple[str, bytes], Chunk] = OrderedDict()
        self._lock = threading.Lock()

    def get(self, thread: str, digest: bytes) -> Chunk | None:
        with self._lock:
            chunk = self._chunks.get((thread, digest))
            if chunk is not None:
                self._chunks.move_to_end((thread, digest))
            return chunk

    def add(self, thread: str, chunks: Mapping[bytes, Chunk]) -> None:
        with self._lock:
            for digest, chunk in chunks.items():
                if (thread, digest) not in self._chunks:
                    self._chunks[thread, digest] = chunk
                    self._free -= chunk.size + _CACHE_ENTRY_BYTES
            while self._free < 0 and self._chunks:
                self._free += self._chunks.popitem(last=False)[1].size + _CACHE_ENTRY_BYTES

    def forget(self, thread: str) -> None:
        with self._lock:
            for key in [key for key in self._chunks if key[0] == thread]:
                self._free += self._chunks.pop(key).size + _CACHE_ENTRY_BYTES


class Threads:
    """The threads of one user, in one namespace."""

    def __init__(self, namespace: str, cache_size: int) -> None:
        self._namespace = namespace
        self._cache = _ChunkCache(cache_size)

    def fail_if(self, condition: str, params: Sequence[object]) -> Statement:
        """Returns a statement that aborts its transaction if the condition is true."""
        sql = f"INSERT INTO {self._namespace}.threads (thread_id, revision) SELECT '', NULL"
        return f"{sql} FROM DUAL WHERE {condition}", params

    async def scan(
        self, db: AsyncClient, thread: str, table: str, columns: Iterable[str] = ()
    ) -> AsyncIterator[list[Row]]:
        """Yields the key and the columns of a thread's rows, in pages, in the order of the key."""
        key = ", ".join(KEYS[table])
        selected = ", ".join([key, *columns])
        after = ""
        last: list[object] = []
        while True:
            page = await db.query(
                f"SELECT {selected} FROM {self._namespace}.{table} WHERE thread_id = ? {after}"
                f" ORDER BY {key} LIMIT {_BATCH_ROWS}",
                [thread, *last],
            )
            if page.rows:
                yield page.rows
            if len(page.rows) < _BATCH_ROWS:
                return
            last = [page.rows[-1][column] for column in KEYS[table]]
            after = f"AND ({key}) > ({', '.join('?' * len(last))})"

    async def load(
        self, db: AsyncClient, thread: str, values: Iterable[Value]
    ) -> dict[bytes, Chunk]:
        """Returns all chunks of the values."""
        chunks: dict[bytes, Chunk] = {}
        pending = references(values)
        while pending:
            missing: set[bytes] = set()
            while pending:
                digest = pending.pop()
                if digest in chunks:
                    continue
                if (chunk := self._cache.get(thread, digest)) is None:
                    missing.add(digest)
                else:
                    chunks[digest] = chunk
                    pending += chunk.children()
            rows = await self._select_chunks(db, thread, "digest, refs, data", missing)
            if len(rows) < len(missing):
                raise corruption(
                    f"a part of thread {thread!r} is missing; if the thread was being deleted or"
                    " pruned, read it again"
                )
            read = {bytes.fromhex(r["digest"]): Chunk.unpack(r["refs"], r["data"]) for r in rows}
            self._cache.add(thread, read)
            chunks |= read
            pending = [child for chunk in read.values() for child in chunk.children()]
        return chunks

    async def write(self, db: AsyncClient, thread: str, build: Build) -> None:
        """Stores the values that build splits, and runs its statements in one transaction.

        Raises CheckFailedError if a check still fails once the cache is out of the picture.
        """
        splitter = Splitter(lambda digest: self._cache.get(thread, digest) is not None)
        try:
            await self.commit(db, thread, *build(splitter), splitter.chunks, probe=False)
        except CheckFailedError:
            self._cache.forget(thread)
            splitter = Splitter(lambda _: False)
            await self.commit(db, thread, *build(splitter), splitter.chunks, probe=True)

    async def commit(
        self,
        db: AsyncClient,
        thread: str,
        values: Sequence[Value],
        statements: Sequence[Statement],
        chunks: Mapping[bytes, Chunk],
        *,
        probe: bool,
    ) -> None:
        """Stores the chunks that the values need, and then runs the statements atomically."""
        roots = references(values)
        order = children_first(roots, chunks)
        if probe or sum(chunks[digest].size for digest in order) > _PROBE_BYTES:
            absent = {digest: chunks[digest] for digest in order}
            rows = await self._select_chunks(db, thread, "digest", order)
            stored = [bytes.fromhex(row["digest"]) for row in rows]
            self._cache.add(thread, {digest: absent.pop(digest) for digest in stored})
            order = children_first(roots, absent)
        batch: dict[bytes, Chunk] = {}
        size = 0
        for digest in order:
            if len(batch) == _BATCH_ROWS or size > _BATCH_BYTES:
                await self._send(db, thread, batch, [], [])
                batch, size = {}, 0
            batch[digest] = chunks[digest]
            size += chunks[digest].size
        await self._send(db, thread, batch, roots, statements)

    async def _send(
        self,
        db: AsyncClient,
        thread: str,
        chunks: Mapping[bytes, Chunk],
        roots: Sequence[bytes],
        statements: Sequence[Statement],
    ) -> None:
        threads, table = f"{self._namespace}.threads", f"{self._namespace}.chunks"
        prelude: list[Statement] = [
            (f"INSERT INTO {threads} (thread_id) VALUES (?) ON CONFLICT DO NOTHING", [thread]),
            (f"UPDATE {threads} SET sweep = NULL WHERE thread_id = ? AND sweep <> ''", [thread]),
            (f"SELECT revision FROM {threads} WHERE thread_id = ? FOR UPDATE", [thread]),
        ]
        needed = {*roots, *(child for chunk in chunks.values() for child in chunk.children())}
        if assumed := sorted(digest.hex() for digest in needed - chunks.keys()):
            count = f"SELECT COUNT(*) FROM {table} WHERE thread_id = ? AND digest IN (?)"
            prelude.append(self.fail_if(f"({count}) < ?", [thread, assumed, len(assumed)]))
        if chunks:
            rows = [
                {"thread_id": thread, "digest": d.hex(), "refs": c.refs, "data": c.packed_data()}
                for d, c in chunks.items()
            ]
            prelude.append(insert(table, rows, "ON CONFLICT DO NOTHING"))
        await _run_checked(db, [*prelude, *statements])
        self._cache.add(thread, chunks)

    async def _select_chunks(
        self, db: AsyncClient, thread: str, columns: str, digests: Iterable[bytes]
    ) -> list[Row]:
        table = f"{self._namespace}.chunks"
        sql = f"SELECT {columns} FROM {table} WHERE thread_id = ? AND digest IN (?)"
        names = sorted(digest.hex() for digest in digests)
        results = await in_batches(names, _BATCH_ROWS, lambda part: db.query(sql, [thread, part]))
        return [row for result in results for row in result]

    async def sweep(self, db: AsyncClient, thread: str) -> None:
        """Deletes the chunks that nothing refers to, and the thread's row if it is empty."""
        self._cache.forget(thread)
        for _ in range(_ATTEMPTS):
            try:
                return await self._sweep_once(db, thread)
            except CheckFailedError:
                continue
        raise ThreadConflictError.on(
            thread,
            "is being written, so the contents of its deleted checkpoints are still stored;"
            " prune or delete it again when its run has ended",
        )

    async def _sweep_once(self, db: AsyncClient, thread: str) -> None:
        namespace, token = self._namespace, secrets.token_hex(16)
        threads = f"{namespace}.threads"
        await db.query(
            *insert(
                threads,
                [{"thread_id": thread, "sweep": token}],
                "ON CONFLICT (thread_id) DO UPDATE SET sweep = EXCLUDED.sweep",
            )
        )
        mine = f"SELECT 1 FROM {threads} WHERE thread_id = ? AND sweep = ?"
        guard: list[Statement] = [
            self.fail_if(f"NOT EXISTS ({mine})", [thread, token]),
            (f"UPDATE {threads} SET revision = revision + 1 WHERE thread_id = ?", [thread]),
        ]
        roots: set[bytes] = set()
        empty = True
        for table, columns in VALUE_COLUMNS.items():
            async for page in self.scan(db, thread, table, columns):
                empty = False
                roots.update(references(Value.unpack(row[c]) for row in page for c in columns))
        chunks: dict[bytes, Chunk] = {}
        async for page in self.scan(db, thread, "chunks", ["refs"]):
            chunks |= {bytes.fromhex(row["digest"]): Chunk(row["refs"], b"") for row in page}
        for digest in children_first(roots, chunks):
            del chunks[digest]
        delete = f"DELETE FROM {namespace}.chunks WHERE thread_id = ? AND digest IN (?)"
        await in_batches(
            [digest.hex() for digest in reversed(children_first(chunks, chunks))],
            _BATCH_ROWS,
            lambda batch: _run_checked(db, [*guard, (delete, [thread, batch])]),
        )
        if empty:
            await _run_checked(
                db, [*guard, (f"DELETE FROM {threads} WHERE thread_id = ?", [thread])]
            )


async def _run_checked(db: AsyncClient, statements: Sequence[Statement]) -> None:
    try:
        await db.transaction(statements)
    except KalamError as error:
        if error.code == _CHECK_FAILED and "revision" in error.message:
            raise CheckFailedError from error
        raise

"""LangGraph's store interface: batches, embeddings and the schedule of expiry."""

import asyncio
import math
import time
from collections.abc import Iterable, Mapping, Sequence

from langgraph.store.base import (
    BaseStore,
    GetOp,
    IndexConfig,
    InvalidNamespaceError,
    ListNamespacesOp,
    Op,
    PutOp,
    Result,
    SearchOp,
    TTLConfig,
    ensure_embeddings,
    get_text_at_path,
    validate_op_namespace,
)

from kalamdb import AsyncClient, Client
from kalamdb._bridge import run_async, run_sync
from kalamdb.langgraph._items import Items
from kalamdb.langgraph._sql import Completed, check_namespace

_MAX_TTL_MINUTES = 1000 * 365 * 24 * 60


class _Batch:
    """Validated operations, and the texts that they need embeddings of."""

    def __init__(self, ops: Iterable[Op], index: IndexConfig | None) -> None:
        self.ops = list(ops)
        for op in self.ops:
            _validate(op)
        last_puts = {(op.namespace, op.key): op for op in self.ops if isinstance(op, PutOp)}
        self.puts = [(op, _indexed_texts(op, index)) for op in last_puts.values()]
        self.documents = list(dict.fromkeys(text for _, texts in self.puts for text in texts))
        queries = {op.query for op in self.ops if isinstance(op, SearchOp) and op.query}
        self.queries = sorted(queries) if index else []


def _validate(op: Op) -> None:
    if not isinstance(op, GetOp | PutOp | SearchOp | ListNamespacesOp):
        raise ValueError(f"{type(op).__name__} is not an operation of a store")
    validate_op_namespace(op)
    if isinstance(op, GetOp | PutOp) and not isinstance(op.key, str):
        raise TypeError(f"a key must be a string, not {type(op.key).__name__}")
    if isinstance(op, SearchOp | ListNamespacesOp) and min(op.limit, op.offset) < 0:
        raise ValueError("limit and offset must not be negative")
    if isinstance(op, PutOp) and op.value is not None:
        if not op.namespace:
            raise InvalidNamespaceError("an item needs a namespace with at least one label")
        if op.ttl is not None and not 0 < op.ttl <= _MAX_TTL_MINUTES:
            raise ValueError(f"ttl must be a positive number of minutes or None, not {op.ttl}")


def _indexed_texts(op: PutOp, index: IndexConfig | None) -> list[str]:
    if index is None or op.value is None or op.index is False:
        return []
    paths = (index.get("fields") or ["$"]) if op.index is None else op.index
    return list(dict.fromkeys(text for path in paths for text in get_text_at_path(op.value, path)))


class KalamStore(BaseStore):
    """Stores the long-term memories of the client's user. It is safe for concurrent use.

    Blocking and async methods both work with either kind of client. index turns on search by
    meaning, and ttl sets the defaults for expiry. namespace is the KalamDB namespace that holds
    the tables. The caller closes the client.
    """

    supports_ttl = True

    def __init__(
        self,
        client: Client | AsyncClient,
        *,
        namespace: str = "langgraph",
        index: IndexConfig | None = None,
        ttl: TTLConfig | None = None,
    ) -> None:
        if index and not (isinstance(index.get("dims"), int) and index["dims"] > 0):
            raise ValueError("index needs 'dims', the number of dimensions of an embedding")
        self._client = client
        self._namespace = check_namespace(namespace)
        self._next_sweep = -math.inf
        self.index_config = index or None
        self.embeddings = ensure_embeddings(index.get("embed")) if index else None
        self.ttl_config = ttl

    def _bind(self, db: AsyncClient) -> Items:
        return Items(db, self._namespace, self.index_config["dims"] if self.index_config else None)

    def setup(self) -> Completed:
        """Creates the tables that are missing. It blocks; awaiting its result is optional."""
        run_sync(self._client, lambda db: self._bind(db).create())
        return Completed()

    async def asetup(self) -> None:
        await run_async(self._client, lambda db: self._bind(db).create())

    def sweep_ttl(self) -> int:
        """Deletes the user's expired items, and returns their number."""
        return run_sync(self._client, lambda db: self._bind(db).delete_expired())

    async def asweep_ttl(self) -> int:
        return await run_async(self._client, lambda db: self._bind(db).delete_expired())

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        batch = _Batch(ops, self.index_config)
        documents: list[list[float]] = []
        queries: list[list[float]] = []
        if model := self.embeddings:
            documents = model.embed_documents(batch.documents) if batch.documents else []
            queries = [model.embed_query(query) for query in batch.queries]
        return run_sync(self._client, lambda db: self._execute(db, batch, documents, queries))

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        batch = _Batch(ops, self.index_config)
        documents: list[list[float]] = []
        queries: list[list[float]] = []
        if model := self.embeddings:
            documents = await model.aembed_documents(batch.documents) if batch.documents else []
            queries = await asyncio.gather(*map(model.aembed_query, batch.queries))
        return await run_async(
            self._client, lambda db: self._execute(db, batch, documents, queries)
        )

    async def _execute(
        self,
        db: AsyncClient,
        batch: _Batch,
        documents: Sequence[Sequence[float]],
        queries: Sequence[Sequence[float]],
    ) -> list[Result]:
        """Runs the reads and then the writes, as LangGraph's own stores do."""
        items = self._bind(db)
        by_document = _by_text(batch.documents, documents, items.dims)
        by_query = _by_text(batch.queries, queries, items.dims)
        interval = (self.ttl_config or {}).get("sweep_interval_minutes")
        if batch.puts and interval and time.monotonic() >= self._next_sweep:
            self._next_sweep = time.monotonic() + 60 * interval
            await items.delete_expired()
        results: list[Result] = []
        for op in batch.ops:
            if isinstance(op, GetOp):
                results.append(await items.get(op))
            elif isinstance(op, SearchOp):
                results.append(await items.search(op, by_query.get(op.query or "")))
            elif isinstance(op, ListNamespacesOp):
                results.append(await items.list_namespaces(op))
            else:
                results.append(None)
        await items.put([(op, [by_document[text] for text in texts]) for op, texts in batch.puts])
        return results


def _by_text(
    texts: Sequence[str], vectors: Sequence[Sequence[float]], dims: int | None
) -> Mapping[str, list[float]]:
    if len(vectors) != len(texts):
        raise ValueError(f"embed returned {len(vectors)} embeddings for {len(texts)} texts")
    for vector in vectors:
        if len(vector) != dims:
            raise ValueError(f"embed returned {len(vector)} dimensions, but dims is {dims}")
    return {text: list(map(float, vector)) for text, vector in zip(texts, vectors, strict=True)}

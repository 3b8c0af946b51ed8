"""LangGraph's checkpointer interface, in its blocking and async forms."""

from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from typing import Any

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
)
from langgraph.checkpoint.serde.base import SerializerProtocol

from kalamdb import AsyncClient, Client
from kalamdb._bridge import run_async, run_sync
from kalamdb.langgraph._checkpoints import Checkpoints, Listing
from kalamdb.langgraph._maintenance import copy_thread, delete_runs, prune
from kalamdb.langgraph._sql import Completed, check_namespace, create_tables
from kalamdb.langgraph._threads import TABLES, Threads

type _Operation[T] = Callable[[Checkpoints], Coroutine[Any, Any, T]]


class KalamSaver(BaseCheckpointSaver[int]):
    """Stores the threads of the client's user. It is safe for concurrent use.

    Blocking and async methods both work with either kind of client. A write raises
    ThreadConflictError if another run has written to the thread since this one read it.

    namespace holds the tables. cache_size is the memory, in bytes, for the contents of recently
    used threads. The caller closes the client.
    """

    def __init__(
        self,
        client: Client | AsyncClient,
        *,
        namespace: str = "langgraph",
        serde: SerializerProtocol | None = None,
        cache_size: int = 64 << 20,
    ) -> None:
        super().__init__(serde=serde)
        self._client = client
        self._namespace = check_namespace(namespace)
        self._threads = Threads(self._namespace, cache_size)

    def _bind(self, db: AsyncClient) -> Checkpoints:
        return Checkpoints(db, self._namespace, self._threads, self.serde)

    def _run[T](self, operation: _Operation[T]) -> T:
        return run_sync(self._client, lambda db: operation(self._bind(db)))

    async def _arun[T](self, operation: _Operation[T]) -> T:
        return await run_async(self._client, lambda db: operation(self._bind(db)))

    def setup(self) -> Completed:
        """Creates the tables that are missing. It blocks; awaiting its result is optional."""
        self._run(lambda c: create_tables(c.db, c.namespace, TABLES))
        return Completed()

    async def asetup(self) -> None:
        await self._arun(lambda c: create_tables(c.db, c.namespace, TABLES))

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return self._run(lambda c: c.get(config))

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return await self._arun(lambda c: c.get(config))

    def list(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> Iterator[CheckpointTuple]:
        listing = Listing(config, filter, before, limit)
        while found := self._run(listing.next):
            yield found

    async def alist(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[CheckpointTuple]:
        listing = Listing(config, filter, before, limit)
        while found := await self._arun(listing.next):
            yield found

    def put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return self._run(lambda c: c.put(config, checkpoint, metadata))

    async def aput(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return await self._arun(lambda c: c.put(config, checkpoint, metadata))

    def put_writes(
        self,
        config: RunnableConfig,
        writes: Sequence[tuple[str, Any]],
        task_id: str,
        task_path: str = "",
    ) -> None:
        self._run(lambda c: c.put_writes(config, writes, task_id, task_path))

    async def aput_writes(
        self,
        config: RunnableConfig,
        writes: Sequence[tuple[str, Any]],
        task_id: str,
        task_path: str = "",
    ) -> None:
        await self._arun(lambda c: c.put_writes(config, writes, task_id, task_path))

    def delete_thread(self, thread_id: str) -> None:
        self.prune([thread_id], strategy="delete")

    async def adelete_thread(self, thread_id: str) -> None:
        await self.aprune([thread_id], strategy="delete")

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        self._run(lambda c: delete_runs(c, run_ids))

    async def adelete_for_runs(self, run_ids: Sequence[str]) -> None:
        await self._arun(lambda c: delete_runs(c, run_ids))

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        self._run(lambda c: copy_thread(c, str(source_thread_id), str(target_thread_id)))

    async def acopy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        await self._arun(lambda c: copy_thread(c, str(source_thread_id), str(target_thread_id)))

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        self._run(lambda c: prune(c, thread_ids, strategy))

    async def aprune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        await self._arun(lambda c: prune(c, thread_ids, strategy))

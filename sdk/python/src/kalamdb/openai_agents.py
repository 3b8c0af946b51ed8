"""A session for the OpenAI Agents SDK. It needs the extra `openai-agents`."""

import json
import re
from dataclasses import replace
from typing import Any

from kalamdb._bridge import EXACT_TEXT, run_async
from kalamdb._client import AsyncClient, Client
from kalamdb._documents import encode_document
from kalamdb._errors import DuplicateKeyError, NotFoundError, PermissionDeniedError
from kalamdb._values import Params, Result

try:
    from agents import TResponseInputItem
    from agents.memory import SessionABC, SessionSettings
    from agents.memory.session import await_session_mutation
    from agents.memory.session_settings import coerce_session_settings, resolve_session_limit
except ModuleNotFoundError as missing:
    raise ImportError("KalamSession needs: pip install 'kalamdb[openai-agents]'") from missing

__all__ = ["KalamSession"]

_ADD_ATTEMPTS = 20


class KalamSession(SessionABC):
    """Stores a conversation among the rows of the client's user or group."""

    def __init__(
        self,
        session_id: str,
        client: Client | AsyncClient,
        *,
        table: str = "agents.session_items",
        session_settings: SessionSettings | dict[str, Any] | None = None,
    ) -> None:
        """Create a session. The client may be of either kind, and is not closed by the session."""
        if not isinstance(session_id, str) or not isinstance(client, Client | AsyncClient):
            raise TypeError("the arguments are a session id and a Client or AsyncClient")
        if not re.fullmatch(r"\w+\.\w+", table, re.ASCII):
            raise ValueError(f"{table!r} is not a valid table name; use namespace.table")
        self.session_id = session_id
        self.session_settings = coerce_session_settings(session_settings or {})
        self._client = client
        self._namespace, name = table.split(".")
        self._table = f"`{self._namespace}`.`{name}`"

    async def setup(self) -> None:
        """Create the namespace and the table if they are missing. First use does this too."""
        transport = replace(self._client._transport, acting_user=None, group=None)
        # An item is TEXT because JSON would reorder its keys, which changes the model's prompt.
        script = f"""
            CREATE NAMESPACE IF NOT EXISTS `{self._namespace}`;
            CREATE USER TABLE IF NOT EXISTS {self._table} (
                session_id TEXT NOT NULL,
                position BIGINT NOT NULL,
                item TEXT NOT NULL,
                created_at TIMESTAMP NOT NULL DEFAULT NOW(),
                PRIMARY KEY (session_id, position)) {EXACT_TEXT}"""
        client = self._client._derive(transport)
        try:
            await run_async(client, lambda db: db.exec(script))
        except PermissionDeniedError as denied:
            try:  # any role will do if the table exists
                await run_async(client, lambda db: db.query(f"SELECT 1 FROM {self._table} LIMIT 0"))
            except NotFoundError:
                raise denied from None

    async def get_items(self, limit: int | None = None) -> list[TResponseInputItem]:
        """Return the latest `limit` items, or all of them, oldest first."""
        limit = resolve_session_limit(limit, self.session_settings)
        sql = f"SELECT item FROM {self._table} WHERE session_id = $1 ORDER BY position DESC"
        if limit is None:
            result = await self._query(sql, [self.session_id])
        else:
            result = await self._query(f"{sql} LIMIT $2", [self.session_id, max(limit, 0)])
        return [json.loads(row["item"]) for row in reversed(result.rows)]

    async def add_items(self, items: list[TResponseInputItem]) -> None:
        """Append items atomically. Those of concurrent calls are not interleaved."""
        if items:
            await await_session_mutation(self._append([_encode(item) for item in items]))

    async def pop_item(self) -> TResponseInputItem | None:
        """Remove and return the latest item."""
        sql = f"""DELETE FROM {self._table} WHERE session_id = $1
            ORDER BY position DESC LIMIT 1 RETURNING item"""
        result = await await_session_mutation(self._query(sql, [self.session_id]))
        return json.loads(result.rows[0]["item"]) if result.rows else None

    async def clear_session(self) -> None:
        """Remove all items."""
        sql = f"DELETE FROM {self._table} WHERE session_id = $1"
        await await_session_mutation(self._query(sql, [self.session_id]))

    async def _append(self, texts: list[str]) -> None:
        sql = f"""INSERT INTO {self._table} (session_id, position, item)
            SELECT $1, added.n + COALESCE((SELECT position FROM {self._table}
                WHERE session_id = $1 ORDER BY position DESC LIMIT 1), 0), added.item
            FROM JSON_TABLE($2, '$[*]' COLUMNS (n FOR ORDINALITY, item TEXT PATH '$')) AS added"""
        for attempt in range(1, _ADD_ATTEMPTS + 1):
            try:
                await self._query(sql, [self.session_id, texts])
                return
            except DuplicateKeyError:  # another writer has taken the positions
                if attempt == _ADD_ATTEMPTS:
                    raise

    async def _query(self, sql: str, params: Params) -> Result:
        try:
            return await run_async(self._client, lambda db: db.query(sql, params))
        except NotFoundError as error:
            if error.code not in ("TABLE_NOT_FOUND", "NAMESPACE_NOT_FOUND"):
                raise
            try:
                await self.setup()
            except PermissionDeniedError as denied:
                hint = "call KalamSession.setup() once with the client of a dba"
                raise NotFoundError(error.code, f"{error.message}; {hint}") from denied
        return await run_async(self._client, lambda db: db.query(sql, params))


def _encode(item: TResponseInputItem) -> str:
    text = encode_document(item, "an item")
    # UTF-8 has no form for half of a surrogate pair, but JSON has this escape.
    return text.encode(errors="backslashreplace").decode()

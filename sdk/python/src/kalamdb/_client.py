"""The two clients."""

import copy
import ssl
from collections.abc import Iterable
from dataclasses import replace
from typing import TypeVar

from kalamdb._runtime import Runtime, run_blocking
from kalamdb._transport import Endpoint, TokenSource, Transport
from kalamdb._values import Params, Result, Statement, check_params

_Self = TypeVar("_Self", bound="_BaseClient")


class _BaseClient:
    def __init__(
        self,
        url: str,
        *,
        user: str | None = None,
        password: str | None = None,
        token: TokenSource | None = None,
        namespace: str | None = None,
        timeout: float = 60.0,
        retry_for: float = 30.0,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        """Create a client. It connects and logs in on first use.

        Args:
            url: The server's address, such as http://localhost:8080.
            user: The user to log in as, with `password`.
            password: The user's password.
            token: An API key or a JWT, or a function that returns one. The function is called
                again when the server refuses its token.
            namespace: The namespace for unqualified table names.
            timeout: How many seconds the server may be silent during one attempt of a request.
            retry_for: For how many seconds after its first failure a request is retried.
            ssl_context: The TLS settings, for example to trust a private authority.
        """
        endpoint = Endpoint(url, user, password, token, timeout, retry_for, ssl_context)
        self._transport = Transport(endpoint, self._runtime(endpoint), namespace)

    def _runtime(self, endpoint: Endpoint) -> Runtime:
        raise NotImplementedError

    def as_user(self: _Self, user: str) -> _Self:
        """Return a client that acts for a user. This needs the role service or dba.

        It shares this client's login and connections, so it is cheap and needs no closing.
        """
        return self._derive(replace(self._transport, acting_user=_check_id("user", user)))

    def in_group(self: _Self, group: str) -> _Self:
        """Return a client for which plain table names and files refer to those of a group.

        It shares this client's login and connections, so it is cheap and needs no closing.
        """
        return self._derive(replace(self._transport, group=_check_id("group", group)))

    def _derive(self: _Self, transport: Transport) -> _Self:
        derived = copy.copy(self)
        derived._transport = transport
        return derived


def _check_id(kind: str, value: str) -> str:
    # A missing id must not silently select the rows of the client's own account. HTTP would drop
    # the spaces around an id, and so select another owner.
    if not isinstance(value, str) or not value or value != value.strip():
        raise ValueError(f"{value!r} is not a valid {kind} id")
    return value


class AsyncClient(_BaseClient):
    """A client for asyncio. Use it from one event loop at a time."""

    def _runtime(self, endpoint: Endpoint) -> Runtime:
        return endpoint.asynchronous

    async def query(
        self,
        sql: str,
        params: Params = (),
        *,
        request_id: str | None = None,
        min_seq: str | None = None,
    ) -> Result:
        """Run one statement, with `params` as the values for $1 or ?.

        The server applies a write with a given `request_id` only once in 24 hours; the default is
        a new id. A read with the `seq` of a write as `min_seq` sees that write on any node.
        """
        body = {"statements": [{"sql": sql, "params": check_params(params)}]}
        return (await self._transport.sql(body, request_id, min_seq))[0]

    async def exec(self, sql: str, *, request_id: str | None = None) -> list[Result]:
        """Run statements that are separated by semicolons. It stops at the first error."""
        return await self._transport.sql({"sql": sql}, request_id)

    async def transaction(
        self, statements: Iterable[Statement], *, request_id: str | None = None
    ) -> list[Result]:
        """Run statements atomically. Each is SQL text, or a pair of SQL text and parameters."""
        if isinstance(statements, str):
            raise TypeError("statements must be a list of statements, not a string")
        pairs = [(s, ()) if isinstance(s, str) else s for s in statements]
        if not pairs:
            return []
        listed = [{"sql": sql, "params": check_params(params)} for sql, params in pairs]
        return await self._transport.sql({"statements": listed, "atomic": True}, request_id)

    async def close(self) -> None:
        """Close the connections, which all clients derived from the same one share."""
        endpoint = self._transport.endpoint
        endpoint.closed = True
        endpoint.blocking.close()
        await endpoint.asynchronous.close()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


def blocking_view(client: _BaseClient) -> AsyncClient:
    """Return an AsyncClient for the same login and owner whose coroutines suit run_blocking."""
    view = AsyncClient.__new__(AsyncClient)
    view._transport = replace(client._transport, runtime=client._transport.endpoint.blocking)
    return view


class Client(_BaseClient):
    """A blocking client. It is safe for concurrent use by threads."""

    def _runtime(self, endpoint: Endpoint) -> Runtime:
        return endpoint.blocking

    def query(
        self,
        sql: str,
        params: Params = (),
        *,
        request_id: str | None = None,
        min_seq: str | None = None,
    ) -> Result:
        """Run one statement, with `params` as the values for $1 or ?.

        The server applies a write with a given `request_id` only once in 24 hours; the default is
        a new id. A read with the `seq` of a write as `min_seq` sees that write on any node.
        """
        view = blocking_view(self)
        return run_blocking(view.query(sql, params, request_id=request_id, min_seq=min_seq))

    def exec(self, sql: str, *, request_id: str | None = None) -> list[Result]:
        """Run statements that are separated by semicolons. It stops at the first error."""
        return run_blocking(blocking_view(self).exec(sql, request_id=request_id))

    def transaction(
        self, statements: Iterable[Statement], *, request_id: str | None = None
    ) -> list[Result]:
        """Run statements atomically. Each is SQL text, or a pair of SQL text and parameters."""
        return run_blocking(blocking_view(self).transaction(statements, request_id=request_id))

    def close(self) -> None:
        """Close the connections, which all clients derived from the same one share."""
        self._transport.endpoint.closed = True
        self._transport.endpoint.blocking.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

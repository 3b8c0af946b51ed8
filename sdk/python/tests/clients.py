"""Runs the same async test against both kinds of client."""

import asyncio
from collections.abc import Callable
from typing import Any, Self, cast

from kalamdb import AsyncClient, Client, Files, Subscription

Connect = Callable[..., AsyncClient]

_IMMEDIATE = {"as_user", "in_group", "files", "live", "subscribe"}


def _call(function: Callable[..., object], /, *args: object, **options: object) -> object:
    try:
        return function(*args, **options)
    except StopIteration:  # a future can't have this exception
        raise StopAsyncIteration from None


class Threaded:
    """Gives a blocking object the interface of its async twin, by calling it in threads."""

    def __init__(self, inner: Client | Files | Subscription[Any]) -> None:
        self._inner = inner

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._inner, name)
        if not callable(member):
            return member
        if name in _IMMEDIATE:
            return lambda *args, **options: Threaded(member(*args, **options))
        return lambda *args, **options: asyncio.to_thread(_call, member, *args, **options)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


def new_client(kind: str, url: str, **options: Any) -> AsyncClient:
    if kind == "async":
        return AsyncClient(url, **options)
    return cast(AsyncClient, Threaded(Client(url, **options)))

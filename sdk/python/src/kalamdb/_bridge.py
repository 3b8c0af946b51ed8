"""Lets an adapter write its logic once, and offer it blocking and async with either client.

The logic is a coroutine function that takes an AsyncClient and awaits nothing but its methods.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from kalamdb._client import AsyncClient, Client, blocking_view
from kalamdb._runtime import run_blocking

type Operation[T] = Callable[[AsyncClient], Coroutine[Any, Any, T]]

# A table option. Without it, the ids "a" and "A" are equal in a namespace that is set up for MySQL.
EXACT_TEXT = "COLLATE utf8mb4_0900_bin"


def run_sync[T](client: Client | AsyncClient, operation: Operation[T]) -> T:
    """Run an operation in the calling thread. It needs no event loop, even for an AsyncClient."""
    return run_blocking(operation(blocking_view(client)))


async def run_async[T](client: Client | AsyncClient, operation: Operation[T]) -> T:
    """Run an operation without blocking the event loop."""
    if isinstance(client, AsyncClient):
        return await operation(client)
    return await asyncio.to_thread(run_sync, client, operation)

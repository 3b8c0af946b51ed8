"""Lets the conformance suite drive this client. See tests/conformance/README.md.

It uses AsyncClient, or with the argument `blocking`, Client in threads.
"""

import asyncio
import base64
import datetime as dt
import json
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from decimal import Decimal
from typing import Any
from uuid import UUID

from clients import new_client
from kalamdb import AsyncClient, AsyncSubscription, Json, KalamError, Result, Row

type Message = dict[str, Any]

PARAMETER_TYPES: dict[str, Callable[[Any], object]] = {
    "$int": int,
    "$decimal": Decimal,
    "$bytes": base64.b64decode,
    "$timestamp": dt.datetime.fromisoformat,
    "$date": dt.date.fromisoformat,
    "$time": lambda micros: dt.timedelta(microseconds=int(micros)),
    "$uuid": UUID,
    "$json": Json,
}


def decode_tag(fields: Message) -> object:
    match list(fields.items()):
        case [(tag, value)] if tag in PARAMETER_TYPES:
            return PARAMETER_TYPES[tag](value)
    return fields


def encode_tag(value: object) -> Message:
    match value:
        case Decimal():
            return {"$decimal": format(value, "f")}
        case bytes():
            return {"$bytes": base64.b64encode(value).decode()}
        case dt.datetime():
            return {"$timestamp": value.isoformat()}
        case dt.date():
            return {"$date": value.isoformat()}
        case dt.timedelta():
            return {"$time": str(value // dt.timedelta(microseconds=1))}
        case UUID():
            return {"$uuid": str(value)}
    raise TypeError(f"a row has a value of type {type(value).__name__}")


def emit(**event: object) -> None:
    print(json.dumps(event, default=encode_tag), flush=True)


def results_event(results: list[Result]) -> Message:
    return {"results": [{"rows": r.rows, "row_count": r.row_count} for r in results]}


class Adapter:
    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.clients: dict[str, AsyncClient] = {}
        self.live_queries: dict[str, AsyncSubscription[list[Row]]] = {}

    async def serve(self, command: Message) -> None:
        try:
            if event := await self.run(command):
                emit(id=command["id"], **event)
        except Exception as error:
            code = error.code if isinstance(error, KalamError) else "ADAPTER"
            emit(id=command["id"], error={"code": code, "message": repr(error)})

    async def run(self, command: Message) -> Message | None:
        """Run a command, and return its event. A live query emits its own."""
        if command["op"] == "open":
            login = {key: command[key] for key in ("user", "password", "token") if key in command}
            self.clients[command["client"]] = new_client(self.kind, command["url"], **login)
            return {"done": True}
        db = self.clients[command["client"]]
        if "group" in command:
            db = db.in_group(command["group"])
        match command["op"]:
            case "query":
                return results_event([await db.query(command["sql"], command["params"])])
            case "transaction":
                statements = [(s["sql"], s["params"]) for s in command["statements"]]
                return results_event(await db.transaction(statements))
            case "live":
                live = self.live_queries[command["id"]] = db.live(command["sql"], command["params"])
                with suppress(StopAsyncIteration):
                    while True:
                        emit(id=command["id"], rows=await live.next())
                return None
            case "stop":
                await self.live_queries[command["live"]].close()
            case "close":
                await db.close()
            case op:
                raise ValueError(f"the command {op} is not supported")
        return {"done": True}


async def main(kind: str = "async") -> None:
    # Each live query of a blocking client occupies a thread.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(max_workers=1000))
    adapter = Adapter(kind)
    emit(adapter="python", lacks=["json_null", "load_older"])
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.buffer.readline):
            tasks.create_task(adapter.serve(json.loads(line, object_hook=decode_tag)))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

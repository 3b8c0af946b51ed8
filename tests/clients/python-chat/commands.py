"""Runs commands for the tests in this folder: one JSON array per line, and one result per line."""

import functools
import json
import sys
from typing import Any

import model_api
from kalamdb import Client
from kalamdb.ai import Call, Chunk, Message, stream_answer
from kalamdb.ai._reducer import Reducer

model = functools.cache(model_api.ModelAPI)


@functools.cache
def client(url: str, key: str) -> Client:
    return Client(url, token=key)


def reduce(message: Message, chunks: list[Chunk]) -> dict[str, Any]:
    """Return the message that chunks build, and whether one of them was invalid."""
    reducer = Reducer(message)
    try:
        for chunk in chunks:
            reducer.apply(chunk)
    except ValueError:
        return {"message": reducer.message(), "failed": True}
    return {"message": reducer.message(), "failed": False}


def post(
    url: str, key: str, body: object, chunks: list[Chunk], options: dict[str, Any]
) -> dict[str, Any]:
    """Handle a request with the given answer, and return the response and the model's history."""
    history: list[Message] = []

    def generate(call: Call) -> list[Chunk]:
        history.extend(call.messages)
        return chunks

    db = client(url, key).as_user(options.pop("as"))
    if group := options.pop("group", None):
        db = db.in_group(group)
    errors: list[BaseException] = []
    answer = stream_answer(db, body, generate, on_error=errors.append, **options)
    answer.wait()
    failures = list(map(repr, errors))
    return {"status": answer.status, "body": answer.body, "history": history, "errors": failures}


def reply(*items: list[Any]) -> None:
    """Queue the model's next reply. An item names a function of model_api and its arguments."""
    model().reply(*(getattr(model_api, name)(**arguments) for name, arguments in items))


COMMANDS: dict[str, Any] = {
    "reduce": reduce,
    "post": post,
    "reply": reply,
    "modelUrl": lambda: model().url,
    "modelHistory": lambda: model().history(),
}

for line in sys.stdin:
    command, *args = json.loads(line)
    print(json.dumps(COMMANDS[command](*args)), flush=True)

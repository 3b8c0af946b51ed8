"""The writer of stream_answer. tests/clients/python-chat compares its results with TypeScript's."""

import asyncio
import json
import subprocess
import sys
import threading
from collections.abc import AsyncIterator, Iterator
from typing import Any

import pytest

from chat import (
    INTERRUPTED,
    Chat,
    Script,
    calls,
    decided,
    eventually,
    example,
    question,
    say,
    texts,
    tool_call,
)
from harness import PASSWORD, PATIENCE, REPOSITORY, Server, unique, until
from kalamdb import AsyncClient, Client, InvalidRequestError, NotFoundError
from kalamdb.ai import Call, Chunk, stream_answer
from relay import Relay

BODY = {"id": "c", "trigger": "submit-message", "messages": [question("hi")]}


@pytest.mark.parametrize("blocking", [False, True])
async def test_the_answer_outlives_the_request(chat: Chat, blocking: bool) -> None:
    script = Script({"type": "start", "messageId": "mine"}, *say("Hel"))
    answer = await chat.post(script.blocking if blocking else script, question("hi"))
    row = chat.rows()[-1]
    assert (answer.status, json.loads(answer.body)) == (200, {"answerId": row["id"]})
    assert (row["status"], json.loads(row["base"])["id"]) == ("streaming", "mine")
    await chat.shows("Hel")
    script.put({"type": "text-delta", "id": "t", "delta": "lo \ud83d"}, None)
    await chat.wait(answer)
    part = {"type": "text", "text": "Hello \ud83d", "state": "done"}
    assert chat.last() == {"id": "mine", "role": "assistant", "parts": [part]}
    assert chat.rows()[-1]["status"] == "done"


async def test_generate_may_take_any_form(chat: Chat) -> None:
    scope: dict[str, Any] = {}
    exec(example("echo.py"), scope)

    async def returns_plain(call: Call) -> Iterator[Chunk]:
        return iter(say("plain"))

    async def returns_async(call: Call) -> AsyncIterator[Chunk]:
        script = Script(*say("async"))
        script.put(None)
        return script(call)

    for number, generate in enumerate([scope["generate"], returns_plain, returns_async]):
        await chat.turn(generate, question(f"a {number}"))
    assert texts(chat.messages())[1::2] == ["a 0 ", "plain", "async"]


@pytest.mark.parametrize("blocking", [False, True])
async def test_a_stop_ends_generate_and_keeps_the_output(chat: Chat, blocking: bool) -> None:
    script = Script(*say("Once"), *tool_call("1"))
    answer = await chat.post(script.blocking if blocking else script, question("hi"))
    await chat.shows("tool-input-available")
    chat.stop()
    await chat.wait(answer)
    assert script.calls[0].aborted.is_set()
    script.put(*say("late"))
    await eventually(lambda: script.closed, "generate has ended")

    await chat.turn([], question("again"))
    assert texts(chat.history) == ["hi", "Once", "again"]
    assert calls(chat.history[1])[0]["errorText"] == INTERRUPTED
    assert chat.rows()[1]["status"] == "stopped"


async def test_a_new_message_stops_the_running_answer(chat: Chat) -> None:
    script = Script(*say("Once"))
    first = await chat.post(script, question("hi"))
    await chat.shows("Once")
    await chat.turn(say("Sure"), question("wait"))
    await chat.wait(first)
    assert script.calls[0].aborted.is_set()
    assert texts(chat.messages()) == ["hi", "Once", "wait", "Sure"]


async def test_a_call_is_stored_before_its_tool_runs(chat: Chat) -> None:
    ran = []

    def generate(call: Call) -> Iterator[Chunk]:
        yield from say("first") + tool_call("1")
        ran.append("toolCallId" in chat.rows()[-1]["chunks"])
        chat.stop()
        yield from tool_call("2")
        ran.append(False)

    await chat.turn(generate, question("hi"))
    assert ran == [True]


async def test_concurrent_approvals_run_the_tool_once(chat: Chat) -> None:
    await chat.turn(tool_call("1", approval=True), question("pay"))
    script, approval = Script({"type": "start"}), decided(chat.last(), True)
    answers = await asyncio.gather(*(chat.post(script, approval) for _ in range(6)))
    assert sorted(answer.status for answer in answers) == [200, 409, 409, 409, 409, 409]
    chat.stop()
    await asyncio.gather(*map(chat.wait, answers))
    assert [calls(c.messages[-1])[0]["state"] for c in script.calls] == ["approval-responded"]
    assert await chat.turn([], approval) == 409


async def test_heartbeats_go_on_while_a_tool_blocks_the_event_loop(chat: Chat) -> None:
    async def generate(call: Call) -> AsyncIterator[Chunk]:
        yield {"type": "start"}
        until(lambda: chat.rows()[-1]["chunks"].endswith("\n\n\n"), "there are two heartbeats")

    chat.options["timeout"] = 1
    await chat.turn(generate, question("hi"))
    assert (chat.rows()[-1]["status"], chat.rows()[-1]["timeout_ms"]) == ("done", 1000)


async def test_a_failure_keeps_the_output_but_not_the_exception(chat: Chat) -> None:
    def fails(call: Call) -> Iterator[Chunk]:
        yield from say("part")
        raise OSError("secret")

    bad: list[tuple[Any, str]] = [
        ("text", "not str values"),
        ({"type": "text-delta", "id": "t"}, "needs a string as its 'delta'"),
        ({"type": "text-end", "id": "other"}, "send text-start first"),
        ({"type": "tool-output-denied", "toolCallId": "x"}, "does not exist"),
        ({"type": "data-x", "data": float("nan")}, "not JSON serializable"),
        ({"type": "reset-step"}, "is not supported"),
    ]
    replies: list[tuple[Any, str]] = [([*say("part"), chunk], text) for chunk, text in bad]
    for reply, problem in [(fails, "secret"), *replies]:
        await chat.turn(reply, question(unique("q")))
        assert problem in str(chat.errors.pop())
        row = chat.rows()[-1]
        assert (row["status"], row["error"], texts([chat.last()])) == ("error", None, ["part"])


async def test_bad_requests_are_refused(chat: Chat) -> None:
    def with_message(**fields: object) -> object:
        return {**BODY, "messages": [{**question("hi"), **fields}]}

    bodies = [
        *(None, b"\xff", "[]", "{", "[" * 100_000, json.dumps(BODY)[:-1] + ', "x": 1e999}'),
        *({**BODY, "id": chat_id} for chat_id in ("", 1, "x" * 257, "\ud800")),
        *({**BODY, "messages": messages} for messages in ((), "a", [None], [question("a")] * 2)),
        {**BODY, "trigger": []},
        *(with_message(role=role) for role in ("tool", None, ["user"])),
        *(
            with_message(parts=[p])
            for p in (1, {"type": "stored"}, {"type": "tool-x", "state": []})
        ),
    ]
    for body in bodies:
        answer = await chat.post_body(body, lambda _: [])
        assert (answer.status, answer.media_type) == (400, "text/plain"), body
        await chat.wait(answer)
    assert chat.rows() == []


async def test_bad_options_raise_errors(chat: Chat) -> None:
    bad = {"timeout": 0, "table": "a b", "max_messages": 1, "cache_bytes": -1}
    for name, value in bad.items():
        chat.options = {name: value}
        with pytest.raises(ValueError, match=name):
            await chat.turn([], question("hi"))
    chat.options = {"table": "ai.missing"}
    with pytest.raises(NotFoundError):
        await chat.turn([], question("hi"))


async def test_a_groups_table_needs_the_author(chat: Chat, root: Client, namespace: str) -> None:
    schema = example("schema.sql", "ai-sdk.md").replace("ai.messages", f"{namespace}.messages")
    root.exec(f"{schema.replace('users', 'groups')} CREATE GROUP '{namespace}'")
    chat.route, chat.options = root.in_group(namespace), {"table": f"{namespace}.messages"}
    with pytest.raises(InvalidRequestError, match="needs the column author"):
        await chat.turn([], question("hi"))


async def test_lost_responses_duplicate_no_chunk(
    chat: Chat, server: Server, chat_account: str
) -> None:
    script = Script(*say("a"))
    async with Relay(server) as relay, AsyncClient(relay.url, **server.options(chat_account)) as db:
        chat.route = db.as_user(str(chat.page._transport.acting_user))
        answer = await chat.post(script, question("hi"))
        for letter in "bcd":
            relay.cut_after = 0
            script.put({"type": "text-delta", "id": "t", "delta": letter})
            await eventually(lambda: relay.cut_after is None, "a response is lost")
        script.put(None)
        await chat.wait(answer)
    assert chat.rows()[-1]["chunks"].count("text-delta") == 4
    assert texts(chat.messages()) == ["hi", "abcd"]


@pytest.mark.parametrize("kind", ["async"])
async def test_an_async_token_function_runs_in_its_loop(
    chat: Chat, server: Server, root: Client
) -> None:
    [account] = root.query(f"CREATE USER '{unique('route')}' WITH API KEY ROLE service")
    threads = set()

    async def token() -> str:
        threads.add(threading.current_thread())
        return str(account["api_key"])

    async with AsyncClient(server.url, token=token) as db:
        chat.route = db.as_user(str(chat.page._transport.acting_user))
        await chat.turn(say("hello"), question("hi"))
    assert (texts(chat.messages()), threads) == (["hi", "hello"], {threading.current_thread()})


@pytest.mark.parametrize("kind", ["async"])
async def test_a_cancelled_request_still_gets_its_answer(chat: Chat) -> None:
    assert isinstance(chat.route, AsyncClient)
    request = asyncio.create_task(stream_answer(chat.route, BODY, lambda _: say("hello")))
    await asyncio.sleep(0)  # it starts
    request.cancel()
    await eventually(lambda: [r["status"] for r in chat.rows()] == ["done"] * 2, "it is answered")
    assert texts(chat.messages()) == ["hi", "hello"]


EXITING = """
import asyncio, json, sys, threading, kalamdb, kalamdb.ai
url, password, user, body, how = sys.argv[1:]
async def generate(call):
    yield {"type": "start"}
    while how != "blocking" or threading.main_thread().is_alive():
        await asyncio.sleep(0.01)
new = kalamdb.Client if how == "blocking" else kalamdb.AsyncClient
db = new(url, user="root", password=password).as_user(user)
answer = kalamdb.ai.stream_answer(db, body, generate)
if how == "run":
    asyncio.run(answer)
elif how == "stopped":
    asyncio.new_event_loop().run_until_complete(answer)
"""


@pytest.mark.parametrize("kind", ["blocking"])
@pytest.mark.parametrize(
    ("how", "status"), [("blocking", "done"), ("run", "error"), ("stopped", "error")]
)
async def test_a_process_that_exits_ends_its_answer(
    chat: Chat, server: Server, how: str, status: str
) -> None:
    user = str(chat.page._transport.acting_user)
    command = [sys.executable, "-c", EXITING, server.url, PASSWORD, user, json.dumps(BODY), how]
    subprocess.run(command, cwd=REPOSITORY / "sdk/python/src", check=True, timeout=PATIENCE)
    assert chat.rows()[-1]["status"] == status

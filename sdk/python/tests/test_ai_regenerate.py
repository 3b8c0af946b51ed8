"""What a regenerate does to the old messages of a chat, if it succeeds and if it fails."""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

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
from harness import PASSWORD, REPOSITORY, Server, unique, until
from kalamdb import Client
from kalamdb.ai import Call, Chunk, Generate
from test_ai_history import paths, photo

OLD: list[Chunk] = [{"type": "start", "messageId": "old"}, *say("old")]
FAILURE: Chunk = {"type": "error", "errorText": "overloaded"}
REGENERATE = {"trigger": "regenerate-message", "messageId": "old"}


@pytest.fixture
def kind() -> str:
    return "async"


@pytest.fixture
async def answered(chat: Chat) -> Chat:
    """A chat with the messages "q" and "old"."""
    await chat.turn(OLD, question("q"))
    return chat


async def regenerate(chat: Chat, reply: list[Chunk] | Generate) -> int:
    return await chat.turn(reply, question("q"), **REGENERATE)


async def assert_kept(chat: Chat) -> None:
    """Check that the model gets the old answer, and that the next turn leaves no hidden row."""
    await chat.turn(say("next"), question("more"))
    assert texts(chat.history) == ["q", "old", "more"]
    assert texts(chat.messages()) == ["q", "old", "more", "next"]


async def test_success_deletes_the_old_answer(answered: Chat) -> None:
    await regenerate(answered, say("new"))
    assert (texts(answered.history), texts(answered.messages())) == (["q"], ["q", "new"])


async def test_an_error_keeps_the_old_answer(answered: Chat) -> None:
    await regenerate(answered, [FAILURE])
    await regenerate(answered, [*say("cut"), FAILURE])
    assert answered.rows()[-1]["error"] == "overloaded"
    await assert_kept(answered)


async def test_an_exception_keeps_the_old_answer(answered: Chat) -> None:
    def fails(call: Call) -> Iterator[Chunk]:
        yield from say("cut")
        raise OSError("no key")

    await regenerate(answered, fails)
    assert str(answered.errors.pop()) == "no key"
    await assert_kept(answered)


@pytest.mark.parametrize("late", [[], say("late")])
async def test_a_stop_before_any_output_keeps_the_old_answer(
    answered: Chat, late: list[Chunk]
) -> None:
    def generate(call: Call) -> Iterator[Chunk]:
        yield from say("")
        until(lambda: "text-delta" in answered.rows()[-1]["chunks"], "the empty text is stored")
        answered.stop()
        yield from late

    await regenerate(answered, generate)
    assert "late" not in answered.rows()[-1]["chunks"]
    await assert_kept(answered)


@pytest.mark.parametrize(
    ("attempt", "shown", "kept"), [("new", "old", "old"), ("new", "new", "half"), ("old",) * 3]
)
async def test_after_a_stop_the_answer_that_the_page_shows_stays(
    answered: Chat, attempt: str, shown: str, kept: str
) -> None:
    script = Script({"type": "start", "messageId": attempt}, *say("half"))
    answer = await answered.post(script, question("q"), **REGENERATE)
    await answered.shows("half")
    answered.stop()
    await answered.wait(answer)
    await answered.turn(say("next"), {**question(shown), "role": "assistant"}, question("more"))
    assert texts(answered.history) == ["q", kept, "more"]
    assert texts(answered.messages()) == ["q", kept, "more", "next"]


@pytest.mark.parametrize("last", ["finish", "abort"])
async def test_reasoning_and_data_alone_keep_the_old_answer(answered: Chat, last: str) -> None:
    reasoning = [{**c, "type": c["type"].replace("text", "reasoning")} for c in say("hm")]
    await regenerate(answered, [*reasoning, {"type": "data-note", "data": 1}, {"type": last}])
    await assert_kept(answered)


async def test_an_answer_that_is_only_data_replaces_the_old_one(answered: Chat) -> None:
    await regenerate(answered, [{"type": "data-chart", "data": 1}])
    assert answered.messages()[-1]["parts"] == [{"type": "data-chart", "data": 1}]


HANGING = """
import json, sys, threading, kalamdb, kalamdb.ai
url, password, user, body, chunks = sys.argv[1:]
def generate(call):
    yield from json.loads(chunks)
    threading.Event().wait()
db = kalamdb.Client(url, user="root", password=password).as_user(user)
kalamdb.ai.stream_answer(db, body, generate, timeout=1).wait()
"""


async def kill_writer(chat: Chat, server: Server, chunks: list[Chunk]) -> None:
    """Regenerate in a process that is killed after these chunks, and wait for its timeout."""
    body = json.dumps({"id": "c", "messages": [question("q")], **REGENERATE})
    user = str(chat.page._transport.acting_user)
    command = [sys.executable, "-c", HANGING, server.url, PASSWORD, user, body, json.dumps(chunks)]
    with subprocess.Popen(command, cwd=REPOSITORY / "sdk/python/src") as process:
        try:
            await chat.shows(chunks[-1].get("delta") or "toolCallId")
        finally:
            process.kill()
    idle = "TIMESTAMPDIFF(SECOND, _updated, NOW()) > 1"
    silent = f"SELECT id FROM ai.messages WHERE status = 'streaming' AND {idle}"
    await eventually(lambda: chat.page.query(silent).rows, "the timeout has passed")


async def test_a_killed_writer_keeps_the_old_answer(answered: Chat, server: Server) -> None:
    await kill_writer(answered, server, say("cut"))
    await assert_kept(answered)


async def test_an_attempt_with_a_tool_call_is_not_forgotten(answered: Chat) -> None:
    await regenerate(answered, [*tool_call("1"), FAILURE])
    assert texts(answered.messages()) == ["q", ""]
    await answered.turn([], question("more"))
    assert calls(answered.history[1])[0]["errorText"] == INTERRUPTED


async def test_a_page_that_shows_the_failed_attempt_can_try_again(answered: Chat) -> None:
    await answered.turn(say("next"), question("more"))
    assert await answered.turn([], question("q"), trigger="regenerate-message") == 409
    await regenerate(answered, [*say("cut"), FAILURE])
    assert await answered.turn(say("new"), question("q"), trigger="regenerate-message") == 200
    assert texts(answered.messages()) == ["q", "new"]


async def test_hidden_rows_do_not_count_for_max_messages(answered: Chat, server: Server) -> None:
    for name in "abcd":
        await answered.turn(say(name), question(name))
    await kill_writer(answered, server, [{"type": "start", "messageId": "new"}, *tool_call("1")])
    answered.options["max_messages"] = 4
    await answered.turn([], {**question("new"), "role": "assistant"}, question("more"))
    assert [message["id"] for message in answered.history] == ["q", "new", "more"]
    assert len(answered.rows()) == 4


async def test_later_messages_and_their_files_stay_until_success(answered: Chat) -> None:
    await answered.turn(say("nïce 🏖"), photo("p"), fileReferences=True)
    before = [row["message"] for row in answered.rows()]
    await regenerate(answered, [FAILURE])
    await answered.turn([], question("more"))
    assert [row["message"] for row in answered.rows()[:4]] == before
    assert answered.history[2] == photo("p")
    await regenerate(answered, say("new"))
    assert (texts(answered.messages()), paths(answered)) == (["q", "new"], [])


@pytest.mark.parametrize("approved_before", [True, False])
async def test_an_approval_of_the_old_answer_is_refused(chat: Chat, approved_before: bool) -> None:
    await chat.turn([*OLD, *tool_call("1", approval=True)], question("q"))
    approval = decided(chat.last(), True)
    running = [await chat.post(Script({"type": "start"}), approval)] if approved_before else []
    await regenerate(chat, [FAILURE])
    assert await chat.turn([], approval) == 409
    for answer in running:
        await chat.wait(answer)
    await chat.turn([], question("more"))
    assert ("interrupted" if approved_before else "not run") in calls(chat.history[1])[0][
        "errorText"
    ]


@pytest.mark.usefixtures("chat_account")
async def test_a_group_keeps_its_rights_and_authors(root: Client) -> None:
    group = unique("group")
    root.query(f"CREATE GROUP '{group}'")

    def join(role: str) -> Chat:
        user = unique("user")
        root.query(f"CREATE USER '{user}' WITH API KEY ROLE user")
        root.query(f"ALTER GROUP '{group}' ADD MEMBER '{user}' ROLE {role}")
        db = root.as_user(user).in_group(group)
        return Chat(db, db, "ai.group_messages")

    alice, bob, adam = join("writer"), join("writer"), join("admin")
    await alice.turn(OLD, question("q"))
    statuses = [await regenerate(member, [*say("cut"), FAILURE]) for member in (bob, adam, bob)]
    assert statuses == [403, 200, 403]
    await bob.turn(say("next"), question("more"))
    assert texts(bob.history) == ["q", "old", "more"]
    await adam.turn([], question("last"))
    assert texts(adam.messages()) == ["q", "old", "more", "next", "last", ""]
    assert adam.rows()[1]["author"] == alice.page._transport.acting_user
    assert alice.errors + bob.errors + adam.errors == []


async def test_release_0_5_sees_an_empty_answer_in_the_same_columns(answered: Chat) -> None:
    before = answered.rows()[1]
    await regenerate(answered, [FAILURE])
    _, aside, attempt = answered.rows()
    empty = '"id":"replaced","role":"assistant","parts":[]'
    wrapped = f'{{"replacedBy":{attempt["position"]},{empty},"message":{before["message"]}}}'
    assert aside == {**before, "message": wrapped}


async def test_a_finish_without_a_reason_keeps_the_old_answer(chat: Chat) -> None:
    end: list[Chunk] = [
        {"type": "text-end", "id": "t"},
        {"type": "finish", "finishReason": "other"},
    ]
    await chat.turn([*OLD, *end], question("q"))
    assert (chat.rows()[-1]["status"], chat.errors) == ("done", [])
    await regenerate(chat, [*say("cut"), *end])
    assert "finish reason 'other'" in str(chat.errors.pop())
    await assert_kept(chat)
    await chat.turn([*say("cut"), end[1]], question("last"))
    assert "finish reason 'other'" in str(chat.errors.pop())
    assert chat.rows()[-1]["status"] == "error"


@pytest.mark.parametrize("named", [False, True])
@pytest.mark.parametrize(
    ("chunks", "statuses"),
    [
        (say("running"), (409, 409)),
        ([*OLD, None], (409, 200)),
        ([*tool_call("1"), FAILURE], (409, 409)),
        ([*say("cut"), FAILURE], (200, 200)),
    ],
)
async def test_a_repeated_request_runs_no_tool_again(
    chat: Chat, chunks: list[Chunk], statuses: tuple[int, int], named: bool
) -> None:
    answer = await chat.post(Script(*chunks), photo("q"), fileReferences=True)
    if chunks != say("running"):
        await chat.wait(answer)
    fields = {"messageId": "q"} if named else {}
    assert await chat.turn([], photo("q"), fileReferences=True, **fields) == statuses[named]
    assert await chat.turn([], question("q"), messageId="q") == 200
    await chat.wait(answer)


@pytest.mark.parametrize(
    "limit", [{"LIMITS_BODY_SIZE": "1MiB"}, {"LIMITS_TRANSACTION_SIZE": "2MiB"}]
)
async def test_a_chat_goes_on_after_a_large_answer(
    tmp_path: Path, limit: dict[str, str], request: pytest.FixtureRequest
) -> None:
    server = Server(tmp_path, **limit)
    request.addfinalizer(server.kill)
    result = {"type": "tool-output-available", "output": "x" * 600_000}
    large = [*OLD, *tool_call("a"), *tool_call("b"), *({**result, "toolCallId": c} for c in "ab")]
    with server.client() as root:
        root.exec(example("schema.sql", "ai-sdk.md"))
        for failures in (0, 2):
            db = root.as_user(server.create_user())
            chat = Chat(db, db, "ai.messages")
            await chat.turn(large, question("q"))
            assert await chat.turn([], {"id": "old", "role": "assistant", "parts": []}) == 409
            for _ in range(failures):
                assert await regenerate(chat, [FAILURE]) == 200
            for text in ("more", "last"):
                assert await chat.turn(say("a"), question(text)) == 200
                assert [len(call["output"]) for call in calls(chat.history[1])] == [600_000] * 2
            assert sum(row["base"] is not None for row in chat.rows()) == 2
            await regenerate(chat, [])
            await regenerate(chat, say("new"))
            assert texts(chat.messages()) == ["q", "new"]


async def test_an_answer_cut_by_length_replaces_only_an_incomplete_one(chat: Chat) -> None:
    cut: Chunk = {"type": "finish", "finishReason": "length"}
    await chat.turn([*OLD, cut], question("q"))
    await regenerate(chat, [*say("Th"), {**cut, "finishReason": "content-filter"}])
    assert "content filter" in chat.rows()[-1]["error"]
    await regenerate(chat, [*OLD, cut])
    assert [row["status"] for row in chat.rows()] == ["done", "done"]
    await regenerate(chat, OLD)
    await regenerate(chat, [*say("Th"), cut])
    assert "output limit" in chat.rows()[-1]["error"]
    await assert_kept(chat)


@pytest.mark.parametrize(("text", "by_provider"), [("{}", False), ("", False), ('{"a', True)])
async def test_an_unfinished_call_that_may_have_run_stays(
    answered: Chat, text: str, by_provider: bool
) -> None:
    call = {"toolCallId": "m", "toolName": "mail", "providerExecuted": by_provider}
    delta: Chunk = {"type": "tool-input-delta", "toolCallId": "m", "inputTextDelta": text}
    await regenerate(answered, [{"type": "tool-input-start", **call}, delta, FAILURE])
    assert [part["errorText"] for part in answered.messages()[1]["parts"]] == [INTERRUPTED]


MAIL: Chunk = {"type": "tool-input-available", "toolCallId": "m", "toolName": "mail", "input": {}}


@pytest.mark.parametrize(
    "chunks",
    [
        [{**MAIL, "type": "tool-input-error", "errorText": "invalid", "dynamic": True}],
        [MAIL, {"type": "tool-approval-request", "toolCallId": "m", "approvalId": "a"}, FAILURE],
    ],
)
async def test_a_call_that_has_not_run_keeps_the_old_answer(
    answered: Chat, chunks: list[Chunk]
) -> None:
    await regenerate(answered, chunks)
    await assert_kept(answered)


async def test_an_interrupted_stream_keeps_the_old_answer(answered: Chat) -> None:
    await regenerate(answered, [*say("cut"), {"type": "finish", "finishReason": "interrupted"}])
    assert "'interrupted'" in str(answered.errors.pop())
    await assert_kept(answered)


async def test_a_message_during_the_input_of_a_call_keeps_the_old_answer(answered: Chat) -> None:
    start: Chunk = {"type": "tool-input-start", "toolCallId": "m", "toolName": "mail"}
    delta: Chunk = {"type": "tool-input-delta", "toolCallId": "m", "inputTextDelta": '{"a'}
    answer = await answered.post(Script(start, delta, *say("half")), question("q"), **REGENERATE)
    await answered.shows("half")
    await assert_kept(answered)
    await answered.wait(answer)

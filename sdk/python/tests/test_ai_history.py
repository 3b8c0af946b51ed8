"""What a turn of stream_answer reads, and the files of its chat."""

import base64
import hashlib
from typing import Any

import pytest

from chat import Chat, example, question, say, stub, texts
from harness import Server
from kalamdb import AsyncClient, Client, KalamError
from kalamdb.ai import Message, _files
from kalamdb.ai._cache import ByteCache
from relay import Relay


@pytest.fixture
def kind() -> str:
    return "async"


def photo(name: str, size: int = 6000) -> Message:
    url = f"data:image/png;base64,{base64.b64encode(name[0].encode() * size).decode()}"
    return question(name, {"type": "file", "mediaType": "image/png", "filename": name, "url": url})


def paths(chat: Chat) -> list[str]:
    return [file.path for file in chat.page.files("ai").list()]


async def test_a_turn_reads_only_what_is_new(chat: Chat, server: Server, chat_account: str) -> None:
    read = {}
    async with Relay(server) as relay, AsyncClient(relay.url, **server.options(chat_account)) as db:
        chat.route = db.as_user(str(chat.page._transport.acting_user))
        known: list[Message] = []
        for number in range(1, 201):
            before = relay.received
            reply = [{"type": "start", "messageId": f"a{number}"}, *say("x" * 2000)]
            assert await chat.turn(reply, *known, question(f"hi {number}")) == 200
            read[number] = relay.received - before
            known = [stub({"id": f"a{number}", "role": "assistant", "parts": []})]
    print(f"bytes read: {read[2]} in turn 2, {read[200]} in turn 200")
    assert len(chat.history) == 399
    assert min(read[number] for number in range(190, 201)) < 2 * read[2] < 40_000


async def test_the_cache_misses_no_change_by_sql(chat: Chat) -> None:
    for name in "abcdef":
        await chat.turn(say(name.upper()), question(name))
    chat.page.query("UPDATE ai.messages SET message = REPLACE(message, '\"A\"', '\"Z\"')")
    await chat.turn([], question("g"))
    assert "".join(texts(chat.history)) == "aZbBcCdDeEfFg"
    chat.page.query("DELETE FROM ai.messages WHERE position = 3")
    await chat.turn([], question("h"))
    assert "".join(texts(chat.history)) == "aZBcCdDeEfFgh"
    chat.page.query("DELETE FROM ai.messages")
    await chat.turn([], question("i"))
    assert texts(chat.history) == ["i"]


def test_the_cache_has_a_limit() -> None:
    cache = ByteCache()
    for key in "abc":
        cache.set(key, key, 1000, 3000)
        cache.get("a")
    cache.set("d", "d", 5000, 3000)
    assert [cache.get(key) for key in "abcd"] == ["a", None, "c", None]


async def test_a_file_is_stored_by_reference_until_its_message_goes(chat: Chat) -> None:
    digest = hashlib.sha256(b"p" * 6000).hexdigest()
    await chat.turn(say("nice"), photo("p"), fileReferences=True)
    assert chat.history == [photo("p")]
    assert chat.messages()[0]["parts"][1]["url"] == f"kalamdb-file:{digest}"
    assert paths(chat) == [f"chat-files/messages/{digest}"]
    await chat.turn(say("fine"), question("p"), messageId="p")
    assert paths(chat) == []


async def test_the_files_of_a_deleted_chat_are_swept(
    chat: Chat, monkeypatch: pytest.MonkeyPatch
) -> None:
    await chat.turn([], photo("p"), fileReferences=True)
    await chat.turn([], photo("q"), id="deleted", fileReferences=True)
    chat.page.query("DELETE FROM ai.messages WHERE chat_id = 'deleted'")
    monkeypatch.setattr(_files, "_SWEEP_SECONDS", 0)
    await chat.turn([], question("hi"))
    assert paths(chat) == [f"chat-files/messages/{hashlib.sha256(b'p' * 6000).hexdigest()}"]


async def test_a_file_stays_while_an_undo_can_restore_its_message(
    chat: Chat, root: Client, namespace: str
) -> None:
    schema = example("schema.sql", "ai-sdk.md").replace("ai.messages", f"{namespace}.messages")
    root.exec(schema.replace("OWNERS = 'users'", "HISTORY = '1d'"))
    chat.table = f"{namespace}.messages"
    await chat.turn([], photo("p"), fileReferences=True)
    await chat.turn([], question("p"), messageId="p")
    assert len(chat.page.files(namespace).list()) == 1


async def test_a_cached_file_needs_the_right_to_read_it(chat: Chat) -> None:
    await chat.turn([], photo("p"), fileReferences=True)
    chat.page.files("ai").delete(paths(chat)[0])
    await chat.turn([], question("hi"))
    assert texts(chat.history)[0] == "p[The file p is no longer available.]"


async def test_an_oversized_file_displaces_no_other(chat: Chat) -> None:
    chat.options["max_file_bytes"] = 10_000
    await chat.turn(say("nice"), photo("p"), fileReferences=True)
    await chat.turn([], photo("huge", 11_000), fileReferences=True)
    assert chat.history[0] == photo("p")
    assert "left out" in texts(chat.history)[-1]


async def test_a_file_that_is_deleted_before_its_message_is_stored_is_uploaded_again(
    chat: Chat, monkeypatch: pytest.MonkeyPatch
) -> None:
    upload = _files.ChatFiles._upload

    def upload_and_lose(*arguments: Any) -> None:
        monkeypatch.undo()
        upload(*arguments)
        chat.page.files("ai").delete(paths(chat)[0])

    monkeypatch.setattr(_files.ChatFiles, "_upload", upload_and_lose)
    await chat.turn([], photo("lost"), fileReferences=True)
    assert (chat.history, len(paths(chat)), chat.errors) == ([photo("lost")], 1, [])


async def test_an_uploaded_file_is_not_downloaded(
    chat: Chat, server: Server, chat_account: str
) -> None:
    async with Relay(server) as relay, AsyncClient(relay.url, **server.options(chat_account)) as db:
        chat.route = db.as_user(str(chat.page._transport.acting_user))
        await chat.turn([], photo("new", 200_000), fileReferences=True)
        assert chat.history == [photo("new", 200_000)]
        assert relay.received < 100_000


async def test_a_file_that_fits_nowhere_is_refused_and_the_chat_goes_on(
    chat: Chat, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: Any) -> None:
        raise KalamError("QUOTA_EXCEEDED", "the quota is full")

    monkeypatch.setattr(_files.ChatFiles, "_upload", refuse)
    huge = photo("huge", 13 << 20)
    answer = await chat.post(lambda _: [], huge, fileReferences=True)
    assert (answer.status, chat.rows()) == (413, [])
    assert answer.body == "the file huge could not be stored: the quota is full"
    assert await chat.turn([], huge, question("hi"), fileReferences=True) == 200
    assert texts(chat.history) == ["huge[The file huge could not be stored.]", "hi"]
    chat.errors.clear()

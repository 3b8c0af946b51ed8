import asyncio
import random
from collections.abc import AsyncIterator
from typing import Any

import pytest
from agents import Agent, Runner, SQLiteSession, function_tool, set_tracing_disabled
from agents.testing import ScriptedModel, assistant_message, function_call

from harness import Server, unique
from kalamdb import AsyncClient, Client, NotFoundError, PermissionDeniedError
from kalamdb.openai_agents import KalamSession

set_tracing_disabled(True)


def said(text: str) -> Any:
    return {"role": "user", "content": text}


@pytest.fixture
async def session(kind: str, server: Server) -> AsyncIterator[KalamSession]:
    table = f"{unique('ns')}.items"
    with server.client() as blocking:
        async with server.async_client() as db:
            yield KalamSession("s", db if kind == "async" else blocking, table=table)


@function_tool
def weather(city: str) -> str:
    """Return the weather in a city."""
    return f"sunny in {city}"


async def test_the_model_gets_the_same_input_as_with_sqlite(session: KalamSession) -> None:
    reference = SQLiteSession("s")
    inputs = []
    for memory in session, reference:
        call = function_call("weather", '{"city": "Zürich"}', call_id="c1")
        model = ScriptedModel([[call], [assistant_message("Sunny.")], [assistant_message("No.")]])
        agent = Agent(name="a", model=model, tools=[weather])
        assert (await Runner.run(agent, "Weather?", session=memory)).final_output == "Sunny."
        streamed = Runner.run_streamed(agent, "Rain?", session=memory)
        async for _ in streamed.stream_events():
            pass
        inputs.append(repr([call.input for call in model.calls]))
    assert inputs[0] == inputs[1]
    assert "sunny in Zürich" in inputs[0]
    assert await session.get_items() == await reference.get_items()
    assert len(await session.get_items()) == 6
    reference.close()


async def test_random_operations_match_a_list(session: KalamSession) -> None:
    rng = random.Random(1)
    texts = ["", 'it\'s "$1" \\u0041 \\', "\x00\n🦊", "half \ud83e", "é" * 70_000]
    model: list[Any] = []
    for _ in range(60):
        match rng.choices(["add", "pop", "clear"], [6, 3, 1]):
            case ["add"]:
                items = [said(rng.choice(texts)) for _ in range(rng.randrange(4))]
                await session.add_items(items)
                model += items
            case ["pop"]:
                assert await session.pop_item() == (model.pop() if model else None)
            case _:
                await session.clear_session()
                model.clear()
        assert await session.get_items() == model
        limit = rng.randint(-1, 3)
        assert await session.get_items(limit) == (model[-limit:] if limit > 0 else [])


async def test_only_json_is_stored(session: KalamSession) -> None:
    invalid: Any
    for invalid in {"n": float("nan")}, {"n": [float("-inf")]}, {"n": b""}, {(1, 2): 3}, None:
        with pytest.raises((TypeError, ValueError), match=r"^an item "):
            await session.add_items([said("valid"), invalid])
    assert await session.get_items() == []


async def test_concurrent_calls(session: KalamSession) -> None:
    batches = [[said(f"{i}.{j}") for j in range(3)] for i in range(12)]
    await asyncio.gather(*map(session.add_items, batches))
    items = await session.get_items()
    assert sorted((items[i : i + 3] for i in range(0, len(items), 3)), key=repr) == sorted(
        batches, key=repr
    )
    popped = await asyncio.gather(*(session.pop_item() for _ in range(12)))
    assert sorted(popped, key=repr) == sorted(items[-12:], key=repr)


async def test_owners_and_sessions_are_isolated(server: Server, root: Client, user: str) -> None:
    table, other, group = f"{unique('ns')}.items", server.create_user(), unique("g")
    root.exec(f"CREATE GROUP '{group}'; ALTER GROUP '{group}' ADD MEMBER '{user}'")
    async with server.async_client(user) as db:
        with pytest.raises(NotFoundError, match="setup"):
            await KalamSession("a", db, table=table).get_items()
        owners: list[tuple[str, Client | AsyncClient]] = [
            ("a", root.as_user(other)),
            ("a", db),
            ("A", db),
            ("a", db.in_group(group)),
        ]
        sessions = [KalamSession(name, client, table=table) for name, client in owners]
        for i, session in enumerate(sessions):
            await session.add_items([said("first"), said(str(i))])
        await sessions[1].clear_session()
        assert [(await s.get_items())[1:] for s in sessions] == [
            [said("0")],
            [],
            [said("2")],
            [said("3")],
        ]
        limited = KalamSession("A", db, table=table, session_settings={"limit": 1})
        assert await limited.get_items() == [said("2")]


def test_run_sync_continues_after_a_crash(own_server: Server) -> None:
    model = ScriptedModel([[assistant_message("one")], [assistant_message("two")]])
    agent = Agent(name="a", model=model)
    with own_server.client() as db:
        Runner.run_sync(agent, "first", session=KalamSession("s", db))
        own_server.restart()
        Runner.run_sync(agent, "second", session=KalamSession("s", db))
    assert len(model.calls[1].input) == 3


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_an_async_client_serves_one_loop_after_another(server: Server) -> None:
    session = KalamSession("s", server.async_client(), table=f"{unique('ns')}.items")
    asyncio.run(session.add_items([said("a")]))
    assert asyncio.run(session.get_items()) == [said("a")]


async def test_ids_stay_distinct_in_a_namespace_for_mysql(root: Client) -> None:
    namespace = unique("ns")
    root.query(f"CREATE NAMESPACE {namespace} WITH (compatibility = 'mysql')")
    for name in "a", "A", "á", "a ":
        session = KalamSession(name, root, table=f"{namespace}.items")
        await session.add_items([said(name)])
        assert await session.get_items() == [said(name)]


async def test_anybody_can_repeat_setup(server: Server, root: Client, user: str) -> None:
    table = f"{unique('ns')}.items"
    with server.client(user) as db:
        session = KalamSession("s", db, table=table)
        with pytest.raises(PermissionDeniedError):
            await session.setup()
        await KalamSession("s", root, table=table).setup()
        await session.setup()

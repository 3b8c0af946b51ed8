"""KalamSaver with the conformance suite, real graphs and a real server."""

import operator
import os
import random
import re
import subprocess
import sys
import threading
from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Annotated, Any, TypedDict

import httpx
import pytest
from langchain_core.messages import AIMessage
from langchain_core.runnables import RunnableConfig
from langgraph.channels import DeltaChannel
from langgraph.checkpoint.base import BaseCheckpointSaver, empty_checkpoint
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.checkpoint.serde.types import _TranscriptWrite
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Command, Send, interrupt

from harness import PASSWORD, PATIENCE, REPOSITORY, Server
from kalamdb import Client, KalamError, LimitError, PermissionDeniedError
from kalamdb._runtime import BlockingRuntime
from kalamdb.langgraph import KalamSaver, KalamStore, ThreadConflictError
from kalamdb.langgraph._threads import TABLES

THREAD: RunnableConfig = {"configurable": {"thread_id": "t"}}
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(REPOSITORY / "sdk/python/src")}


class Log(TypedDict):
    log: Annotated[list[str], operator.add]


@pytest.fixture
def user(server: Server, root: Client) -> str:
    KalamSaver(root).setup()
    return server.create_user()


@pytest.fixture
def db(server: Server, user: str) -> Iterator[Client]:
    with server.client(user) as client:
        yield client


def chain(saver: Any, *nodes: Any, state: Any = Log) -> Any:
    """Returns a graph that runs the nodes in order. A string is a node that logs it."""
    builder = StateGraph(state)
    previous = START
    for number, node in enumerate(nodes):
        action: Any = (lambda _, text=node: {"log": [text]}) if isinstance(node, str) else node
        builder.add_node(f"n{number}", action).add_edge(previous, f"n{number}")
        previous = f"n{number}"
    return builder.compile(checkpointer=saver)


def row_counts(db: Client) -> dict[str, int]:
    return {t: db.query(f"SELECT COUNT(*) AS n FROM langgraph.{t}").rows[0]["n"] for t in TABLES}


def put(
    saver: KalamSaver, parent: RunnableConfig, value: object, source: Any = "loop"
) -> RunnableConfig:
    checkpoint = empty_checkpoint()
    checkpoint["channel_values"] = {"v": value}
    return saver.put(parent, checkpoint, {"source": source, "step": 0}, {})


def latest(saver: KalamSaver, config: RunnableConfig = THREAD) -> object:
    checkpoint = saver.get(config)
    assert checkpoint is not None
    return checkpoint["channel_values"]["v"]


def intercept(
    monkeypatch: pytest.MonkeyPatch,
    after: Callable[[httpx.Request, httpx.Response], None],
) -> None:
    """Calls after for each response that a blocking client receives."""
    send = BlockingRuntime.send

    async def observed(self: BlockingRuntime, request: httpx.Request, sink: Any) -> httpx.Response:
        response = await send(self, request, sink)
        after(request, response)
        return response

    monkeypatch.setattr(BlockingRuntime, "send", observed)


@pytest.mark.parametrize("blocking", [True, False])
async def test_conformance(server: Server, user: str, db: Client, blocking: bool) -> None:
    async with server.async_client(user) as async_db:

        async def factory() -> AsyncGenerator[BaseCheckpointSaver[int]]:
            saver = KalamSaver(db if blocking else async_db)
            await saver.setup()
            yield saver

        results = (await validate(checkpointer_test("KalamSaver")(factory))).results.values()
    assert [failure for result in results for failure in result.failures] == []
    assert all(result.passed for result in results)
    assert sum(result.tests_passed for result in results) == 58 + 23


def test_setup_needs_a_role_only_to_create_tables(db: Client) -> None:
    KalamSaver(db).setup()
    with pytest.raises(PermissionDeniedError, match=r"run setup\(\) once as a dba"):
        KalamSaver(db, namespace="elsewhere").setup()
    with pytest.raises(ValueError, match="not a valid namespace"):
        KalamSaver(db, namespace="a; b")


def test_users_have_separate_threads(server: Server, user: str, db: Client) -> None:
    other = server.create_user()
    text = "shared text " * 100
    with server.client(server.create_user("service")) as service:
        mine, theirs = KalamSaver(db), KalamSaver(service.as_user(other))
        theirs.setup()
        chain(mine, text).invoke({"log": ["mine"]}, THREAD)
        assert list(theirs.list(None)) == []
        assert chain(theirs, text).invoke({"log": []}, THREAD) == {"log": [text]}
        theirs.delete_thread("t")
        acting = chain(KalamSaver(service.as_user(user)), text)
        assert acting.get_state(THREAD).values == {"log": ["mine", text]}


async def test_both_kinds_of_method_with_an_async_client(server: Server, user: str) -> None:
    async with server.async_client(user) as client:
        graph = chain(KalamSaver(client), "a")
        await graph.ainvoke({"log": ["1"]}, THREAD)
        graph.invoke({"log": ["2"]}, THREAD)
        assert (await graph.aget_state(THREAD)).values == {"log": ["1", "a", "2", "a"]}


@pytest.mark.parametrize("durability", ["sync", "async", "exit"])
@pytest.mark.parametrize("history", [0, 1])
def test_a_second_writer_is_detected(db: Client, durability: str, history: int) -> None:
    rival = chain(KalamSaver(db), "rival")
    for _ in range(history):
        rival.invoke({"log": []}, THREAD)

    class Overtaken(KalamSaver):
        def get_tuple(self, config: RunnableConfig) -> Any:
            found = super().get_tuple(config)
            rival.invoke({"log": []}, THREAD)
            return found

    with pytest.raises(ThreadConflictError, match="'t' was changed by another writer"):
        chain(Overtaken(db), "loser").invoke({"log": []}, THREAD, durability=durability)
    assert rival.invoke({"log": []}, THREAD) == {"log": ["rival"] * (history + 2)}


def test_a_writer_that_arrives_in_the_middle_of_a_run(db: Client) -> None:
    saver = KalamSaver(db)

    def slow(_: Log) -> Log:
        with ThreadPoolExecutor(1) as pool:
            pool.submit(chain(saver, "rival").update_state, THREAD, {"log": ["edit"]}).result()
        return {"log": ["slow"]}

    with pytest.raises(ThreadConflictError):
        chain(saver, slow).invoke({"log": []}, THREAD, durability="sync")


def test_one_of_simultaneous_writers_wins(db: Client) -> None:
    saver = KalamSaver(db)
    barrier = threading.Barrier(4, timeout=PATIENCE)

    def race(parent: RunnableConfig) -> RunnableConfig | None:
        barrier.wait()
        try:
            return put(saver, parent, 1)
        except ThreadConflictError:
            return None

    with ThreadPoolExecutor(4) as pool:
        for thread in range(5):
            # The recursion limit marks a config as that of a graph.
            head: RunnableConfig = {"configurable": {"thread_id": thread}, "recursion_limit": 9}
            for _ in range(3):
                [head] = [config for config in pool.map(race, [head] * 4) if config]


def test_a_clock_that_is_behind_is_reported(db: Client) -> None:
    saver = KalamSaver(db)
    old = empty_checkpoint()
    put(saver, THREAD, 0)
    found = saver.get_tuple(THREAD)
    assert found is not None
    with pytest.raises(ThreadConflictError, match="check the clocks"):
        saver.put(found.config, old, {"source": "input"}, {})


def test_retries(db: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    saver = KalamSaver(db)
    first, checkpoint = put(saver, THREAD, 0), empty_checkpoint()
    second = saver.put(first, checkpoint, {"source": "loop"}, {})
    put(saver, second, 2)
    assert saver.put(first, checkpoint, {"source": "loop"}, {}) == second
    assert latest(saver) == 2
    saver.delete_thread("t")

    def lose_first_response(request: httpx.Request, _: httpx.Response) -> None:
        if "X-Retry" not in request.headers:
            raise httpx.ReadError("lost")

    intercept(monkeypatch, lose_first_response)
    graph = chain(saver, "a" * 1000)
    graph.invoke({"log": []}, THREAD)
    assert graph.get_state(THREAD).values == {"log": ["a" * 1000]}


def ask(_: Log) -> Log:
    return {"log": [interrupt("question")]}


@pytest.mark.parametrize("seed", range(6))
def test_time_travel_matches_the_in_memory_saver(db: Client, seed: int) -> None:
    """Runs, resumes, forks and edits a graph with a subgraph, and compares every state."""

    def play(saver: Any) -> list[object]:
        rng = random.Random(seed)
        subgraph = chain(True if seed % 2 else None, "b" * 600, ask)
        graph = chain(saver, "a" * 600, subgraph, "c")
        options = {"durability": ["sync", "async", "exit"][seed % 3]}
        seen: list[object] = [graph.invoke({"log": []}, THREAD, **options)["log"]]
        for turn in range(14):
            history = list(graph.get_state_history(THREAD))
            seen.append([(state.values, state.next, state.metadata["source"]) for state in history])
            config = rng.choice([THREAD, rng.choice(history).config])
            action = rng.choice(["input", "replay", "resume", "resume", "edit", "copy"])
            if action == "edit":
                graph.update_state(config, {"log": [f"edit {turn}"]}, as_node="n0")
            elif action == "copy":
                graph.update_state(config, None, as_node="__copy__")
            else:
                inputs = {"input": {"log": [str(turn)]}, "resume": Command(resume=str(turn))}
                seen.append(graph.invoke(inputs.get(action), config, **options)["log"])
        return seen

    assert play(KalamSaver(db)) == play(InMemorySaver())


async def test_parallel_subgraphs(server: Server, user: str) -> None:
    builder = StateGraph(Log).add_node("worker", chain(None, "same " * 200))
    builder.add_conditional_edges(START, lambda _: [Send("worker", {"log": []})] * 20)
    async with server.async_client(user) as client:
        graph = builder.compile(checkpointer=KalamSaver(client))
        await graph.ainvoke({"log": []}, THREAD)
        assert (await graph.aget_state(THREAD)).values == {"log": ["same " * 200] * 20}


# Every turn adds three checkpoints. A chat of 500 turns takes a minute, so it runs on request.
CHATS = [(1000, 2)] if os.environ.get("KALAM_LONG_CHAT") else [(1000, 10), (150, 1)]


@pytest.mark.parametrize(("count", "per_turn"), CHATS)
def test_a_long_thread_takes_at_most_twice_its_text(
    db: Client, monkeypatch: pytest.MonkeyPatch, count: int, per_turn: int
) -> None:
    rng = random.Random(3)
    # Random printable characters compress far less than prose does.
    alphabet = [chr(code) for code in range(32, 127)]
    texts = ["".join(rng.choices(alphabet, k=4096)) for _ in range(count)]

    def answer(state: MessagesState) -> dict[str, Any]:
        answers = texts[len(state["messages"]) :][: per_turn - 1]
        return {"messages": [AIMessage(text) for text in answers]}

    graph = chain(KalamSaver(db), answer, state=MessagesState)
    traffic: list[int] = []
    intercept(monkeypatch, lambda sent, got: traffic.append(len(sent.content) + len(got.content)))
    for question in texts[::per_turn]:
        traffic.clear()
        graph.invoke({"messages": [("user", question)]}, THREAD)
    last_turn = sum(traffic)
    usage = db.query("SHOW USAGE").rows
    stored = sum(int(row["hot_bytes"]) + int(row["cold_bytes"]) for row in usage)
    ratio = stored / (4096 * count)
    print(f"stored {ratio:.2f} times the text; the last turn moved {last_turn} bytes")
    assert 0.8 < ratio <= 2
    assert last_turn < 40_000 + 12_000 * per_turn
    fresh = chain(KalamSaver(db), answer, state=MessagesState)
    assert [message.content for message in fresh.get_state(THREAD).values["messages"]] == texts


def test_lists_copies_and_deletes_of_several_pages(db: Client) -> None:
    saver = KalamSaver(db, cache_size=0)
    config = THREAD
    for number in range(260):
        config = put(saver, config, f"{number:600}", "input" if number % 100 == 0 else "loop")
        saver.put_writes(config, [("channel", number)], "task")
    saver.copy_thread("t", "u")
    saver.copy_thread("t", "u")
    saver.delete_thread("t")
    copies = list(saver.list(None))
    assert [int(c.checkpoint["channel_values"]["v"]) for c in copies] == list(range(260))[::-1]
    assert [c.pending_writes for c in copies] == [[("task", "channel", n)] for n in range(260)][
        ::-1
    ]
    copy: RunnableConfig = {"configurable": {"thread_id": "u", "checkpoint_ns": ""}}
    assert len(list(saver.list(copy, filter={"source": "input"}))) == 3
    with pytest.raises(ValueError, match="has its own checkpoints"):
        saver.copy_thread("t", "u")
    saver.prune(["u"])
    assert int(str(latest(saver, copy))) == 259
    assert row_counts(db) == {**dict.fromkeys(TABLES, 1), "heads": 0}
    saver.delete_thread("u")
    assert row_counts(db) == dict.fromkeys(TABLES, 0)


def test_a_stale_cache_does_not_lose_contents(db: Client) -> None:
    saver, text = KalamSaver(db), "cached " * 1000
    put(saver, THREAD, [AIMessage(text)])
    KalamSaver(db).delete_thread("t")
    put(saver, THREAD, [AIMessage(text)])
    assert latest(KalamSaver(db)) == [AIMessage(text)]


def test_a_write_during_a_sweep_keeps_its_contents(
    db: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    writer, text = KalamSaver(db), "revived " * 1000
    heads = [put(writer, put(writer, THREAD, text), "short")]

    def write_once_garbage_is_known(request: httpx.Request, _: httpx.Response) -> None:
        if b"SELECT digest, refs FROM" in request.content and heads:
            put(writer, heads.pop(), text)

    intercept(monkeypatch, write_once_garbage_is_known)
    KalamSaver(db).prune(["t"])
    assert not heads
    assert latest(KalamSaver(db)) == text


def extend(log: list[str], writes: Sequence[list[str]]) -> list[str]:
    return log + [entry for write in writes for entry in write]


class DeltaLog(TypedDict):
    log: Annotated[list[str], DeltaChannel(extend, snapshot_frequency=5)]


def test_delta_channels_survive_pruning(db: Client) -> None:
    saver = KalamSaver(db)
    graph = chain(saver, "a", state=DeltaLog)
    for run in range(4):
        graph.invoke({"log": [str(run)]}, {**THREAD, "metadata": {"run_id": f"run{run}"}})
    with pytest.raises(ValueError, match="rebuilds a DeltaChannel"):
        saver.delete_for_runs(["run2"])
    saver.prune(["t"])
    assert 1 < row_counts(db)["checkpoints"] < 12
    assert "".join(graph.get_state(THREAD).values["log"]) == "0a1a2a3a"


def test_an_encrypting_serializer_sees_everything(db: Client) -> None:
    class Reversing:
        def encrypt(self, plaintext: bytes) -> tuple[str, bytes]:
            return "reversed", plaintext[::-1]

        def decrypt(self, ciphername: str, ciphertext: bytes) -> bytes:
            return ciphertext[::-1]

    saver = KalamSaver(db, serde=EncryptedSerializer(Reversing()))
    put(saver, THREAD, "secret " * 1000)
    assert latest(saver) == "secret " * 1000
    with pytest.raises(NotImplementedError, match="reversed"):
        latest(KalamSaver(db))


def test_unsupported_writes_store_nothing(db: Client) -> None:
    saver = KalamSaver(db)
    with pytest.raises(TypeError, match="does not store transcripts"):
        put(saver, THREAD, _TranscriptWrite("id", 0, 0))
    config = put(saver, THREAD, 0)
    saver.put_writes(config, [("channel", 0)] * 5000, "fits")
    with pytest.raises(KalamError, match="sql_tokens"):
        saver.put_writes(config, [("channel", 0)] * 6000, "too many")
    assert row_counts(db)["writes"] == 5000


def test_values_past_the_limits_of_the_server(tmp_path: Path) -> None:
    limits = {"BODY_SIZE": "1MiB", "TRANSACTION_SIZE": "1MiB", "RESULT_SIZE": "2MiB"}
    server = Server(tmp_path, **{f"LIMITS_{name}": size for name, size in limits.items()})
    try:
        with server.client() as root:
            KalamSaver(root).setup()
            KalamStore(root).setup()
        with server.client(server.create_user()) as db:
            big = random.Random(4).randbytes(3 << 20)
            saver, store = KalamSaver(db), KalamStore(db)
            config = put(saver, THREAD, big)
            saver.put_writes(config, [("channel", big[::-1])], "task")
            found = KalamSaver(db).get_tuple(THREAD)
            assert found is not None
            assert found.checkpoint["channel_values"] == {"v": big}
            assert found.pending_writes == [("task", "channel", big[::-1])]
            saver.delete_thread("t")
            assert row_counts(db) == dict.fromkeys(TABLES, 0)

            for key in "abcde":
                store.put(("big",), key, {"text": key * 600_000})
            assert [item.key for item in store.search(("big",))] == list("edcba")
            with pytest.raises(LimitError, match="PAYLOAD_TOO_LARGE"):
                store.put(("big",), "f", {"text": "f" * (1 << 20)})
    finally:
        server.kill()


def test_a_graph_resumes_after_kill_9(own_server: Server) -> None:
    with own_server.client() as root:
        KalamSaver(root).setup()
    user = own_server.create_user()

    def start(pause_at: str, mode: str) -> subprocess.Popen[str]:
        script = Path(__file__).with_name("langgraph_agent.py")
        command = [sys.executable, str(script), own_server.url, user, pause_at, mode]
        pipe = subprocess.PIPE
        return subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=ENVIRONMENT)

    def steps(agent: subprocess.Popen[str], count: int) -> list[str]:
        assert agent.stdout is not None
        return [agent.stdout.readline().strip() for _ in range(count)]

    with start("2", "new") as agent:
        assert steps(agent, 3) == ["0", "1", "2"]
        agent.kill()
    own_server.restart()
    with start("4", "resume") as agent:
        assert steps(agent, 3) == ["2", "3", "4"]
        own_server.restart()  # this time the agent lives on
        assert agent.communicate("\n", PATIENCE)[0] == "5\n"
        assert agent.returncode == 0


def test_the_example_in_the_docs(own_server: Server) -> None:
    page = (REPOSITORY / "docs/clients/python-agents.md").read_text()
    program = "\n".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL))
    with own_server.client() as root:
        root.query(f"CREATE USER 'alice' WITH PASSWORD '{PASSWORD}' ROLE user")
    env = {**ENVIRONMENT, "KALAM_URL": own_server.url, "KALAM_PASSWORD": PASSWORD}
    output = subprocess.check_output([sys.executable, "-c", program], env=env, text=True)
    assert output.splitlines() == re.findall(r"print\(.*\)  # (.*)", program)

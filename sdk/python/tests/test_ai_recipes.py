"""Runs the recipes of docs/clients/python-agents.md, with the frameworks and a mock model."""

import asyncio
import re
import runpy
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Annotated

import pytest
from agents import set_tracing_disabled
from langchain_core.messages import AIMessage, ToolMessage
from langchain_core.tools import InjectedToolCallId
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode, tools_condition
from langgraph.types import interrupt

from chat import INTERRUPTED, Chat, calls, decided, eventually, example, question, texts
from kalamdb.ai import Generate, run_langgraph
from model_api import ModelAPI, refuses, says, thinks, uses

MAIL = uses("send_mail", "mail", to="Ann")
MAIL_SHOWN = "mail: send_mail {'to': 'Ann'}"


@dataclass
class Tools:
    mails: list[str] = field(default_factory=list)
    cities: list[str] = field(default_factory=list)
    hang: bool = False
    cancelled: bool = False

    async def get_weather(self, city: str) -> str:
        """Return the weather in a city."""
        self.cities.append(city)
        await self._hang()
        return "sunny"

    async def send_mail(self, to: str) -> str:
        """Send a mail."""
        if to == "nobody":
            await eventually(lambda: self.mails, "another mail is sent")
            raise RuntimeError("no such address")
        self.mails.append(to)
        await self._hang()
        return "sent"

    async def _hang(self) -> None:
        try:
            if self.hang:
                await asyncio.Event().wait()
        except asyncio.CancelledError:
            self.cancelled = True
            raise


@pytest.fixture
def kind() -> str:
    return "async"


@pytest.fixture
def model(monkeypatch: pytest.MonkeyPatch) -> Iterator[ModelAPI]:
    with ModelAPI() as api:
        monkeypatch.setenv("OPENAI_BASE_URL", api.url)
        monkeypatch.setenv("OPENAI_API_KEY", "a key")
        yield api
        api.shutdown()


@pytest.fixture
def tools() -> Tools:
    return Tools()


@pytest.fixture(params=["with_langgraph.py", "with_openai_agents.py", "with_pydantic_ai.py"])
def recipe(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def generate(
    recipe: str,
    model: ModelAPI,
    tools: Tools,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> Generate:
    set_tracing_disabled(True)
    config = SimpleNamespace(
        MODEL="gpt-6-luna", get_weather=tools.get_weather, send_mail=tools.send_mail
    )
    monkeypatch.setitem(sys.modules, "config", config)
    (tmp_path / recipe).write_text(example(recipe))
    result: Generate = runpy.run_path(str(tmp_path / recipe))["generate"]
    return result


def states(chat: Chat) -> list[str]:
    return [call["state"] for call in calls(chat.last())]


async def test_text_reasoning_a_tool_and_an_approval(
    chat: Chat, generate: Generate, recipe: str, model: ModelAPI, tools: Tools
) -> None:
    model.reply(thinks("look first"), uses("get_weather", "look", city="Oslo"))
    model.reply(thinks("now write"), says("It is sunny."), MAIL)
    await chat.turn(generate, question("Tell Ann"))
    assert chat.errors == []
    assert states(chat) == ["output-available", "approval-requested"]
    assert tools.mails == []

    model.reply(says("Done."))
    approval = decided(chat.last(), True)
    assert await chat.turn(generate, approval) == 200
    assert await chat.turn(generate, approval) == 409
    assert chat.errors == []
    assert (tools.cities, tools.mails) == (["Oslo"], ["Ann"])
    shown = [p.get("text") or p.get("output") for p in chat.last()["parts"]]
    assert [text for text in shown if text] == [
        *("look first", "sunny", "now write", "It is sunny.", "sent", "Done.")
    ]
    history = [
        *("user: Tell Ann", "sealed look first", "look: get_weather {'city': 'Oslo'}"),
        *("look = sunny", "sealed now write", "assistant: It is sunny.", MAIL_SHOWN, "mail = sent"),
    ]
    if recipe == "with_pydantic_ai.py":  # it trusts no ids from a page, and sends reasoning as text
        history = [re.sub("^sealed (.*)", "assistant: <think>\n\\1\n</think>", h) for h in history]
    assert model.history() == history

    model.reply(says("Bye."))
    await chat.turn(generate, question("Thanks"))
    assert model.history() == [*history, "assistant: Done.", "user: Thanks"]
    earlier, later = (request["input"] for request in model.requests[-2:])
    assert later[: len(earlier)] == earlier
    assert [row["status"] for row in chat.rows()] == ["done"] * 4


async def test_only_the_approved_one_of_several_calls_runs(
    chat: Chat, generate: Generate, model: ModelAPI, tools: Tools
) -> None:
    mails = [uses("send_mail", name, to=name) for name in ("denied", "approved", "undecided")]
    model.reply(uses("get_weather", "look", city="Oslo"), *mails)
    await chat.turn(generate, question("Tell all"))
    model.reply(says("One of three."))
    await chat.turn(generate, decided(chat.last(), False, True))
    assert chat.errors == []
    assert (tools.cities, tools.mails) == (["Oslo"], ["approved"])
    assert states(chat) == ["output-available", "output-denied", "output-available", "output-error"]
    results = dict(line.split(" = ") for line in model.history() if " = " in line)
    assert (results["look"], results["approved"]) == ("sunny", "sent")
    assert "denied" in results["denied"]
    assert "not run" in results["undecided"]


async def test_an_approval_does_not_cover_a_later_call_with_its_id(
    chat: Chat, generate: Generate, model: ModelAPI, tools: Tools
) -> None:
    model.reply(MAIL)
    await chat.turn(generate, question("Tell Ann"))
    model.reply(uses("send_mail", "mail", to="Eve"))
    await chat.turn(generate, decided(chat.last(), True))
    assert chat.errors == []
    assert tools.mails == ["Ann"]
    assert states(chat) == ["output-available", "approval-requested"]


async def test_after_a_stop_the_model_has_what_the_screen_showed(
    chat: Chat, generate: Generate, model: ModelAPI
) -> None:
    model.reply(thinks("a story"), says("Once upon", hangs=True))
    answer = await chat.post(generate, question("Tell"))
    await chat.shows("ce upon")
    chat.stop()
    await chat.wait(answer)
    await eventually(model.hung_up.is_set, "the model's request is cancelled")

    model.reply(says("a time"))
    await chat.turn(generate, question("Go on"))
    history = [line for line in model.history() if "a story" not in line]
    assert history == ["user: Tell", "assistant: Once upon", "user: Go on"]
    assert texts(chat.messages()) == ["Tell", "Once upon", "Go on", "a time"]


@pytest.mark.parametrize("approved", [False, True])
async def test_an_interrupted_tool_is_not_run_again(
    chat: Chat, generate: Generate, model: ModelAPI, tools: Tools, approved: bool
) -> None:
    tools.hang = True
    model.reply(MAIL if approved else uses("get_weather", "look", city="Oslo"))
    answer = await chat.post(generate, question("Do it"))
    if approved:
        await chat.wait(answer)
        answer = await chat.post(generate, decided(chat.last(), True))
    else:
        await chat.shows("tool-input-available")
    await eventually(lambda: tools.mails or tools.cities or chat.errors, "the tool runs")
    chat.stop()
    await chat.wait(answer)
    await eventually(lambda: tools.cancelled or chat.errors, "the tool is cancelled")

    tools.hang = False
    for request in (chat.last(), question("Well?")):  # the first continues the answer
        model.reply(says("I don't know."))
        assert await chat.turn(generate, request) == 200
        assert chat.errors == []
        assert INTERRUPTED in model.history()[2]
    assert len(tools.mails + tools.cities) == 1


@pytest.mark.parametrize("recipe", ["with_langgraph.py", "with_pydantic_ai.py"])
async def test_a_sent_mail_does_not_fail_with_another(
    chat: Chat, generate: Generate, model: ModelAPI, tools: Tools
) -> None:
    tools.hang = True
    model.reply(uses("send_mail", "bad", to="nobody"), MAIL)
    await chat.turn(generate, question("Tell both"))
    await chat.turn(generate, decided(chat.last(), True, True))
    assert "no such address" in str(chat.errors.pop())
    assert tools.mails == ["Ann"]
    assert [call["errorText"] for call in calls(chat.last())] == [INTERRUPTED] * 2


async def test_a_refusal_is_the_answer(chat: Chat, generate: Generate, model: ModelAPI) -> None:
    model.reply(thinks("better not"), refuses("I can't."))
    await chat.turn(generate, question("Help"))
    assert (chat.errors, chat.rows()[-1]["status"]) == ([], "done")
    assert texts([chat.last()]) == ["I can't."]
    model.reply(says("Because."))
    await chat.turn(generate, question("Why?"))
    assert model.history()[-2:] == ["assistant: I can't.", "user: Why?"]


@pytest.mark.parametrize("recipe", ["with_langgraph.py", "with_pydantic_ai.py"])
async def test_a_refusal_without_text_is_an_error(
    chat: Chat, generate: Generate, model: ModelAPI
) -> None:
    model.reply(refuses(""))
    await chat.turn(generate, question("Help"))
    assert chat.rows()[-1]["error"] == "The model refused to answer."


async def test_an_emoji_may_be_split_between_chunks(
    chat: Chat, generate: Generate, model: ModelAPI
) -> None:
    model.reply(says("a\ud83d\ude00b"))
    await chat.turn(generate, question("Smile"))
    assert (chat.errors, texts([chat.last()])) == ([], ["a\U0001f600b"])


async def test_the_model_gets_files(chat: Chat, generate: Generate, model: ModelAPI) -> None:
    urls = {
        media: f"data:{media};base64,{'A' * 8000}" for media in ("image/png", "application/pdf")
    }
    files = [
        {"type": "file", "mediaType": media, "filename": "a", "url": url}
        for media, url in urls.items()
    ]
    model.reply(says("Nice."))
    await chat.turn(generate, question("Look", *files), fileReferences=True)
    assert model.history() == [f"user: Look {' '.join(urls.values())}"]


async def test_a_chat_goes_on_after_a_refused_file(
    chat: Chat, generate: Generate, model: ModelAPI
) -> None:
    url = f"data:audio/mpeg;base64,{'A' * 8000}"
    song = {"type": "file", "mediaType": "audio/mpeg", "filename": "a.mp3", "url": url}
    await chat.turn(generate, question("Listen", song), fileReferences=True)
    assert chat.errors.pop()
    for text in ("Well?", "Thanks"):
        model.reply(says("I can't."))
        await chat.turn(generate, question(text), fileReferences=True)
        assert chat.errors == []
        assert "[The file a.mp3 is left out, because a request" in model.history()[0]


async def test_the_error_of_a_provider_is_reported_and_not_stored(
    chat: Chat, generate: Generate
) -> None:
    await chat.turn(generate, question("Hello"))
    assert "secret" in str(chat.errors.pop())
    assert chat.rows()[-1]["status"] == "error"
    assert "secret" not in str(chat.rows())


async def test_a_cut_stream_fails_and_replaces_nothing(
    chat: Chat, generate: Generate, model: ModelAPI
) -> None:
    for text, trigger in (("Once", "submit-message"), ("Twice", "regenerate-message")):
        model.reply({**says(text), "cut": True})
        await chat.turn(generate, question("Tell"), trigger=trigger)
        assert chat.rows()[-1]["status"] == "error"
        chat.errors.pop()
    await chat.turn([], question("Go on"))
    assert texts(chat.history) == ["Tell", "Once", "Go on"]


async def test_a_filtered_cut_or_blank_regenerate_replaces_nothing(
    chat: Chat, generate: Generate, model: ModelAPI
) -> None:
    model.reply(says("Once"))
    await chat.turn(generate, question("Tell"))
    early = [{**says("Th"), "incomplete": r} for r in ("content_filter", "max_output_tokens")]
    for item in (*early, refuses("No."), says("\n\n")):
        model.reply(item)
        await chat.turn(generate, question("Tell"), trigger="regenerate-message")
    chat.errors.clear()  # the OpenAI Agents SDK raises for an incomplete response
    await chat.turn([], question("Go on"))
    assert texts(chat.history) == ["Tell", "Once", "Go on"]


@pytest.mark.parametrize("recipe", ["with_pydantic_ai.py"])  # the others don't stream inputs
async def test_a_stop_in_the_input_of_a_call_replaces_nothing(
    chat: Chat, generate: Generate, model: ModelAPI
) -> None:
    model.reply(says("Once"))
    await chat.turn(generate, question("Tell"))
    for text, trigger in (("Tell", "regenerate-message"), ("Look", "submit-message")):
        model.reply({**uses("get_weather", text), "arguments": '{"city":"', "hangs": True})
        answer = await chat.post(generate, question(text), trigger=trigger)
        await chat.shows("inputTextDelta")
        chat.stop()
        await chat.wait(answer)
    model.reply(says("Well"))
    await chat.turn(generate, question("Go on"))
    assert model.history()[:3] == ["user: Tell", "assistant: Once", "user: Look"]
    assert "The tool was not run" in model.history()[-2]


async def test_a_graph_of_ones_own(chat: Chat) -> None:
    paid = []

    def pay(call_id: Annotated[str, InjectedToolCallId]) -> str:
        """Pay."""
        interrupt({"tool_call_id": call_id})
        paid.append(call_id)
        return "paid"

    def think(state: MessagesState) -> MessagesState:
        if isinstance(state["messages"][-1], ToolMessage):
            return {"messages": [AIMessage(" Done.")]}
        return {
            "messages": [AIMessage("Now.", tool_calls=[{"id": "1", "name": "pay", "args": {}}])]
        }

    builder = StateGraph(MessagesState).add_node(think).add_node("tools", ToolNode([pay]))
    builder.add_edge(START, "think").add_edge("tools", "think")
    graph = builder.add_conditional_edges("think", tools_condition).compile()
    await chat.turn(lambda call: run_langgraph(graph, call, model_node="think"), question("Pay"))
    assert paid == []
    approval = decided(chat.last(), True)
    await chat.turn(lambda call: run_langgraph(graph, call, model_node="think"), approval)
    assert (paid, texts([chat.last()])) == (["1"], ["Now. Done."])

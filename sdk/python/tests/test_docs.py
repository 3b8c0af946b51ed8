"""Runs the examples in the documentation. A comment after `print` is its expected output."""

import re
from pathlib import Path

import pytest
from agents import set_tracing_disabled
from agents.testing import ScriptedModel, assistant_message

from harness import REPOSITORY, Server


def blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\b.*?\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def run_page(text: str, server: Server, output: pytest.CaptureFixture[str]) -> None:
    with server.client() as root:
        root.exec(blocks(text, "sql")[0])
    scope: dict[str, object] = {}
    examples = blocks(text, "python")
    assert examples
    for example in examples:
        exec(example.replace("http://localhost:8080", server.url), scope)
        assert output.readouterr().out.splitlines() == re.findall(r"print\(.*  # (.*)", example)


def test_readme(
    own_server: Server,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> None:
    monkeypatch.chdir(tmp_path)
    run_page((REPOSITORY / "sdk/python/README.md").read_text(), own_server, capsys)


def test_openai_agents(
    own_server: Server, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    set_tracing_disabled(True)
    model = ScriptedModel([[assistant_message("San Francisco")], [assistant_message("California")]])
    monkeypatch.setattr("agents.MultiProvider.get_model", lambda *_: model)
    monkeypatch.delenv("OPENAI_API_KEY", raising=False)
    page = (REPOSITORY / "docs/clients/python-agents.md").read_text()
    section = page.split("\n## Sessions for the OpenAI Agents SDK\n")[1]
    run_page(section, own_server, capsys)
    with own_server.client() as root:
        history = root.as_user("alice").query(blocks(section, "sql")[1])
    assert [row["role"] for row in history] == ["user", "assistant"] * 2

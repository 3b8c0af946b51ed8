"""Runs the examples in the documentation. A comment after `print` is its expected output."""

import re
from pathlib import Path

import pytest
from agents import set_tracing_disabled
from agents.testing import ScriptedModel, assistant_message

from harness import REPOSITORY, Server


def blocks(page: str, language: str) -> list[str]:
    text = (REPOSITORY / page).read_text()
    return re.findall(rf"^```{language}\b.*?\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def run_page(page: str, server: Server, output: pytest.CaptureFixture[str]) -> None:
    with server.client() as root:
        root.exec(blocks(page, "sql")[0])
    scope: dict[str, object] = {}
    examples = blocks(page, "python")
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
    run_page("sdk/python/README.md", own_server, capsys)


def test_openai_agents(
    own_server: Server, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    set_tracing_disabled(True)
    model = ScriptedModel([[assistant_message("San Francisco")], [assistant_message("California")]])
    monkeypatch.setattr("agents.MultiProvider.get_model", lambda *_: model)
    monkeypatch.delenv("OPENAI_API_KEY", raising=False)
    page = "docs/clients/python-agents.md"
    run_page(page, own_server, capsys)
    with own_server.client() as root:
        history = root.as_user("alice").query(blocks(page, "sql")[1])
    assert [row["role"] for row in history] == ["user", "assistant"] * 2

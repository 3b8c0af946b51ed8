"""Runs an agent of the OpenAI Agents SDK for a turn.

The table is the only history, so there is no session and no stored RunState. Approved calls go
through a run of their own, whose model only repeats them. That way the SDK applies the tools'
guardrails, hooks and timeouts.
"""

import json
from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing
from dataclasses import replace
from typing import Any

from kalamdb.ai._generator import Call
from kalamdb.ai._json import decode
from kalamdb.ai._reducer import Chunk, Message, Part, is_call, tool_name
from kalamdb.ai._resume import Resumption, original, result_text, steps

_KEY = "openaiAgents"  # in providerMetadata
_HOSTED_CALL = "data-openai-call"  # a part with the item of a tool that the provider runs
_KINDS = {"message": "text", "reasoning": "reasoning"}
_DELTAS = {
    "response.output_text.delta": "text",
    "response.refusal.delta": "text",
    "response.reasoning_summary_text.delta": "reasoning",
    "response.reasoning_text.delta": "reasoning",
}


async def run_openai_agent(agent: Any, call: Call, **options: Any) -> AsyncGenerator[Chunk]:
    """Run an `Agent`, and yield the chunks of its answer.

    `options` are more arguments for `Runner.run_streamed`, such as `context` and `run_config`.
    """
    from agents import Runner
    from agents.exceptions import ModelRefusalError

    if options.get("session") is not None:
        raise ValueError("the chat's table is the history; run the agent without a session")
    turn = Resumption(call.messages)
    for chunk in turn.chunks:
        yield chunk
    if turn.approved:
        for item in await _run_approved(agent, turn, options):
            for chunk in _result(item):
                yield turn.record(chunk)
    run = Runner.run_streamed(agent, _input_items(turn.messages), **options)
    events: Any = run.stream_events()
    finish: Chunk = {"type": "finish"}
    async with aclosing(events):
        try:
            async for event in events:
                if event.type == "raw_response_event":
                    for chunk in _translate(event.data):
                        yield chunk
                elif event.type == "run_item_stream_event":
                    for chunk in _result(event.item):
                        yield chunk
        except ModelRefusalError:
            finish["finishReason"] = "content-filter"  # its text has been streamed
        except BaseException:
            run.cancel()  # closing the events would wait for the run
            raise
    for item in run.interruptions:
        call_id = item.call_id
        yield {"type": "tool-approval-request", "toolCallId": call_id, "approvalId": call_id}
    yield finish


async def _run_approved(agent: Any, turn: Resumption, options: dict[str, Any]) -> list[Any]:
    """Run the approved calls, and return the run's items."""
    from agents import Model, ModelResponse, RunConfig, Runner, Usage
    from openai.types.responses import ResponseFunctionToolCall

    calls: list[Any] = [ResponseFunctionToolCall(**_call_item(c)) for c in turn.approved.values()]

    class RepeatingModel(Model):
        async def get_response(self, *_: Any, **__: Any) -> ModelResponse:
            return ModelResponse(calls, Usage(), None)

        def stream_response(self, *_: Any, **__: Any) -> Any:
            raise NotImplementedError

    unguarded: dict[str, Any] = {"input_guardrails": [], "output_guardrails": []}
    agent = agent.clone(tool_use_behavior="stop_on_first_tool", output_type=None, **unguarded)
    config = replace(options.get("run_config") or RunConfig(), model=RepeatingModel(), **unguarded)
    shared: dict[str, Any] = {"hooks": options.get("hooks"), "run_config": config}
    items = _input_items(turn.messages)
    run = await Runner.run(agent, items, context=options.get("context"), max_turns=1, **shared)
    if run.interruptions:
        state = run.to_state()
        for interruption in run.interruptions:
            if interruption.call_id in turn.approved:
                state.approve(interruption)
        run = await Runner.run(agent, state, **shared)
    if run.interruptions:
        raise ValueError("an approved tool asked for another approval, which is not supported")
    return run.new_items


def _translate(event: Any) -> Iterator[Chunk]:
    """Yield the chunks for an event of the Responses API."""
    if event.type == "response.created":
        yield {"type": "start-step"}
    elif event.type == "response.completed":
        yield {"type": "finish-step"}
    elif event.type == "response.output_item.added" and event.item.type in _KINDS:
        yield {"type": f"{_KINDS[event.item.type]}-start", "id": str(event.output_index)}
    elif kind := _DELTAS.get(event.type):
        yield {"type": f"{kind}-delta", "id": str(event.output_index), "delta": event.delta}
    elif event.type == "response.reasoning_summary_part.added" and event.summary_index > 0:
        yield {"type": "reasoning-delta", "id": str(event.output_index), "delta": "\n\n"}
    elif event.type == "response.output_item.done":
        item = event.item.model_dump(mode="json", by_alias=True, exclude_unset=True)
        item["type"] = event.item.type
        metadata = {"providerMetadata": {_KEY: item}}
        if item["type"] == "message":
            item.pop("content", None)  # the part has the text
        if kind := _KINDS.get(item["type"]):
            yield {"type": f"{kind}-end", "id": str(event.output_index), **metadata}
        elif item["type"] == "function_call":
            head = {"toolCallId": item["call_id"], "toolName": item["name"], **metadata}
            yield {"type": "tool-input-available", **head, "input": _parse(item["arguments"])}
        elif _is_hosted_call(item):
            yield {"type": _HOSTED_CALL, "data": item}
        elif item["type"] != "mcp_list_tools":
            raise ValueError(f"{item['type']} can't be stored; use function tools or hosted tools")


def _parse(arguments: str) -> Any:
    try:
        return decode(arguments or "{}")
    except ValueError:
        return arguments  # the SDK reports this to the model


def _is_hosted_call(item: Part) -> bool:
    return str(item.get("type")).endswith("_call") and "call_id" not in item


def _result(item: Any) -> Iterator[Chunk]:
    if item.type in ("tool_call_output_item", "handoff_output_item"):
        raw = item.to_input_item()
        yield {
            "type": "tool-output-available",
            "toolCallId": raw["call_id"],
            "output": raw["output"],
        }


def _input_items(messages: list[Message]) -> list[Any]:
    """Return the history as input items, without the calls that have no result."""
    items: list[Part] = []
    for message in messages:
        if message["role"] != "assistant":
            content = [_content(p) for p in message["parts"] if p["type"] in ("text", "file")]
            items.append({"role": message["role"], "content": content})
            continue
        for step in steps(message):
            items += _output_items(step)
            for call in filter(is_call, step):
                if (text := result_text(call)) is not None:
                    output = {"call_id": call["toolCallId"], "output": text}
                    items.append({**output, "type": "function_call_output"})
    return items


def _content(part: Part) -> Part:
    if part["type"] == "text":
        return {"type": "input_text", "text": part["text"]}
    if part["mediaType"].startswith("image/"):
        return {"type": "input_image", "image_url": part["url"], "detail": "auto"}
    if not part["url"].startswith("data:"):
        return {"type": "input_file", "file_url": part["url"]}
    return {
        "type": "input_file",
        "file_data": part["url"],
        "filename": part.get("filename", "file"),
    }


def _output_items(step: list[Part]) -> list[Part]:
    items: list[Part] = []
    reasoning: list[Part] = []  # OpenAI accepts it only before the item that it led to
    for part in step:
        item = original(part, _KEY)
        if part["type"] == "reasoning":
            reasoning += [{**item, "type": "reasoning"}] if item else []
            continue
        if part["type"] == "text" and item:
            text = {"type": "output_text", "text": part["text"], "annotations": []}
            item = {**item, "type": "message", "role": "assistant", "content": [text]}
        elif part["type"] == "text" and part["text"]:  # it was stopped
            item = {"role": "assistant", "content": part["text"]}
        elif is_call(part) and result_text(part) is not None:
            item = _call_item(part)
        elif part["type"] == _HOSTED_CALL and _is_hosted_call(part["data"]):
            item = part["data"]
        else:
            continue
        items += [*reasoning, item] if "id" in item else [item]
        reasoning = []
    return items


def _call_item(call: Part) -> Part:
    item, value = original(call, _KEY), call.get("input", {})
    # The model's own text keeps the provider's cache, but the input is what the user has approved.
    if "arguments" not in item or _parse(item["arguments"]) != value:
        item["arguments"] = json.dumps(value, ensure_ascii=False)
    return {**item, "type": "function_call", "call_id": call["toolCallId"], "name": tool_name(call)}

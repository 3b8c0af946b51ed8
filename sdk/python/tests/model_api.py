"""A mock of OpenAI's Responses API, whose replies a test supplies."""

import json
import queue
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from harness import PATIENCE

Item = dict[str, Any]


def thinks(text: str) -> Item:
    summary = [{"type": "summary_text", "text": text}]
    return {"type": "reasoning", "summary": summary, "encrypted_content": f"sealed {text}"}


def says(text: str, hangs: bool = False) -> Item:
    """With `hangs`, the response stalls after the text, until its client hangs up."""
    content = [{"type": "output_text", "text": text, "annotations": []}]
    item = {"type": "message", "role": "assistant", "status": "completed", "content": content}
    return {**item, "hangs": True} if hangs else item


def refuses(text: str) -> Item:
    return {**says(text), "content": [{"type": "refusal", "refusal": text}]}


def uses(name: str, call_id: str, **arguments: object) -> Item:
    call = {"name": name, "call_id": call_id, "arguments": json.dumps(arguments)}
    return {"type": "function_call", "status": "completed", **call}


class ModelAPI(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        self.requests: list[dict[str, Any]] = []
        self.replies: queue.SimpleQueue[tuple[Item, ...]] = queue.SimpleQueue()
        self.hung_up = threading.Event()
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def reply(self, *items: Item) -> None:
        self.replies.put(items)

    def history(self) -> list[str]:
        """Return the last request's input in short, without the instructions."""
        items = [
            i for i in self.requests[-1]["input"] if i.get("role") not in ("system", "developer")
        ]
        return [_describe(item) for item in items]


def _describe(item: Item) -> str:
    match item.get("type", "message"):
        case "reasoning":
            return str(item["encrypted_content"])
        case "function_call":
            return f"{item['call_id']}: {item['name']} {json.loads(item['arguments'])}"
        case "function_call_output":
            return f"{item['call_id']} = {item['output']}"
    content = item["content"]
    parts = [{"text": content}] if isinstance(content, str) else content
    shown = (p.get("text") or p.get("image_url") or p["file_data"] for p in parts)
    return f"{item['role']}: {' '.join(shown)}"


class _Handler(BaseHTTPRequestHandler):
    server: ModelAPI

    def log_message(self, *_: Any) -> None:
        pass

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests.append(request)
        if self.server.replies.empty():
            self.send_response(400)
            self.end_headers()
            self.wfile.write(b'{"error": {"message": "the secret is that no reply is left"}}')
            return
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        events = self._events(request["model"], self.server.replies.get())
        for number, event in enumerate(events):
            data = json.dumps({**event, "sequence_number": number})
            self.wfile.write(f"event: {event['type']}\ndata: {data}\n\n".encode())

    def _events(self, model: str, reply: tuple[Item, ...]) -> Iterator[Item]:
        number = len(self.server.requests)
        prefixes = {"reasoning": "rs", "message": "msg", "function_call": "fc"}
        items = [{"id": f"{prefixes[v['type']]}_{number}_{i}", **v} for i, v in enumerate(reply)]
        response = {"id": f"resp_{number}", "object": "response", "created_at": 1, "model": model}
        response |= {"tools": [], "tool_choice": "auto", "parallel_tool_calls": True, "output": []}
        yield {"type": "response.created", "response": {**response, "status": "in_progress"}}
        for index, item in enumerate(items):
            yield from _item_events(item, index)
            if item.get("hangs"):
                self.connection.settimeout(PATIENCE)
                self.rfile.read(1)
                self.server.hung_up.set()
                return
            if item.get("cut"):  # the stream ends cleanly, but too early
                return
            yield {"type": "response.output_item.done", "output_index": index, "item": item}
            if reason := item.get("incomplete"):
                response |= {"status": "incomplete", "incomplete_details": {"reason": reason}}
                yield {"type": "response.incomplete", "response": {**response, "output": items}}
                return
        yield {
            "type": "response.completed",
            "response": {**response, "status": "completed", "output": items},
        }


def _item_events(item: Item, index: int) -> Iterator[Item]:
    """Yield an item's events up to its last delta."""
    at = {"item_id": item["id"], "output_index": index}
    added = {"type": "response.output_item.added", "output_index": index}
    if item["type"] == "function_call":
        yield {**added, "item": {**item, "arguments": "", "status": "in_progress"}}
        yield {"type": "response.function_call_arguments.delta", **at, "delta": item["arguments"]}
        return
    if item["type"] == "reasoning":
        yield {**added, "item": {"id": item["id"], "type": "reasoning", "summary": []}}
        [part], kinds = item["summary"], ("reasoning_summary_part", "reasoning_summary_text")
        at["summary_index"] = 0
    else:
        yield {**added, "item": {**item, "content": [], "status": "in_progress"}}
        [part], kinds = item["content"], ("content_part", "output_text")
        at |= {"content_index": 0, "logprobs": []}
    if part["type"] == "refusal":
        yield {"type": "response.content_part.added", **at, "part": {**part, "refusal": ""}}
        yield {"type": "response.refusal.delta", **at, "delta": part["refusal"]}
        yield {"type": "response.refusal.done", **at, "refusal": part["refusal"]}
        return
    yield {"type": f"response.{kinds[0]}.added", **at, "part": {**part, "text": ""}}
    for delta in (part["text"][:2], part["text"][2:]):
        yield {"type": f"response.{kinds[1]}.delta", **at, "delta": delta}

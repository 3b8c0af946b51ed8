"""A small client for KalamDB: SQL over HTTP, and live queries that resume.

It knows nothing that docs/format/protocol.md does not say.
"""

import json
import time
import uuid
from collections.abc import Iterator
from operator import itemgetter
from typing import Any

import requests
import websockets.sync.client

Row = dict[str, Any]


class Client:
    def __init__(self, url: str, user: str, password: str) -> None:
        self.url, self.http = url, requests.Session()
        self.grant = "login", {"user": user, "password": password}  # how to get the next token
        self.access_token = ""

    def token(self, renew: bool = False) -> str:
        """Returns an access token. The first login replaces the password with a refresh token,
        so that a logout everywhere ends this client's access too."""
        if renew or not self.access_token:
            route, body = self.grant
            sent = self.http.post(f"{self.url}/v1/api/auth/{route}", json=body, timeout=30)
            answer = sent.json()
            if not sent.ok:
                kind = requests.ConnectionError if answer["error"]["retryable"] else RuntimeError
                raise kind(answer["error"]["message"])
            self.access_token = answer["access_token"]
            self.grant = "refresh", {"refresh_token": answer["refresh_token"]}
        return self.access_token

    def sql(self, sql: str, *params: Any) -> list[Row]:
        body = {"sql": sql, "params": params, "request_id": str(uuid.uuid4())}
        for attempt in range(6):  # under the same id nothing is done twice
            time.sleep(attempt)
            try:
                url, login = f"{self.url}/v1/api/sql", {"Authorization": f"Bearer {self.token()}"}
                answer = self.http.post(url, json=body, headers=login, timeout=30).json()
            except (requests.ConnectionError, requests.Timeout):
                continue
            if answer["status"] == "success":
                last = answer["results"][-1]
                names = [column["name"] for column in last["schema"]]
                return [dict(zip(names, row, strict=True)) for row in last["rows"]]
            if answer["error"]["code"] == "TOKEN_EXPIRED":
                self.access_token = ""
            elif not answer["error"]["retryable"]:
                raise RuntimeError(answer["error"]["message"])
        raise ConnectionError(f"{self.url} does not answer")

    def live(self, sql: str, *params: Any) -> Iterator[list[Row]]:
        """Yields the whole result, and again after each commit that changes it."""
        query: Row = {"id": "1", "sql": sql, "params": params}
        rows: dict[Any, Row] = {}
        for m in self.messages(query):
            if "schema" in m:
                name = itemgetter(*m["key"])  # absent where the query does not select the key
            rows = {} if m["type"] == "resync" else rows
            for row in m["old_values"] if m.get("change_type") == "delete" else []:
                rows.pop(name(row), None)
            for row in m.get("rows", []):
                if text := m.get("append"):  # the rest of the row stays as it is
                    start = rows[name(row)][text["column"]].encode()[: text["offset"]].decode()
                    row = rows[name(row)] | {text["column"]: start + text["text"]}
                rows[name(row)] = row
            if at := m["seq"] if m.get("commit") else m.get("batch_control", {}).get("last_seq_id"):
                query["options"] = {"from": at}
                yield list(rows.values())

    def messages(self, query: Row) -> Iterator[Row]:
        """Yields what the server says of a live query, and connects again when it has to."""
        while True:
            try:
                login = {"type": "authenticate", "method": "jwt", "token": self.token(renew=True)}
                with websockets.sync.client.connect(f"ws{self.url[4:]}/v1/ws") as ws:
                    ws.send(json.dumps(login))
                    ws.send(json.dumps({"type": "subscribe", "subscription": query}))
                    for m in map(json.loads, ws):
                        if m["type"] in ("auth_error", "error", "unsubscribed"):
                            kind = ConnectionError if m.get("retryable") else RuntimeError
                            raise kind(m.get("message") or m["reason"])
                        if m["type"] == "auth_expiring":
                            ws.send(json.dumps(login | {"token": self.token(renew=True)}))
                        yield m
                        if m["type"] == "initial_data_batch" and m["batch_control"]["has_more"]:
                            ws.send(json.dumps({"type": "next_batch", "subscription_id": "1"}))
            except (OSError, websockets.WebSocketException):
                time.sleep(1)

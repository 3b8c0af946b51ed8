"""A cluster's hints: which node should get the statements of each user or group."""

import re
import time
from collections.abc import Iterable
from typing import NamedTuple

import httpx

NODE_HEADER = "X-Kalam-Node"
MAX_HINTS = 10_000
PAUSE = 30.0  # seconds for which a node's hints are ignored after a request to it has failed
_NODE_FAILURES = frozenset(
    {
        "UNREACHABLE",
        "SHUTTING_DOWN",
        "STORAGE_UNAVAILABLE",
        "FORWARD_FAILED",
        "NOT_LEADER",
        "NO_QUORUM",
    }
)


class Hint(NamedTuple):
    node: str
    url: str | None
    """The node's own URL, if the application has allowed it."""


def _normalize(text: str) -> str | None:
    """Return an http or https URL in its normal form, or None for anything else."""
    try:
        url = httpx.URL(text)
    except httpx.InvalidURL:
        return None
    if url.scheme not in ("http", "https") or not url.host or url.userinfo or {"?", "#"} & {*text}:
        return None
    return str(url).rstrip("/")


class Hints:
    """The latest hint for each owner. Threads share it: each step is one operation on a dict."""

    def __init__(self, url: str, node_urls: Iterable[str]) -> None:
        if isinstance(node_urls, str):
            raise TypeError("node_urls must be a list of URLs, not a string")
        self._allowed: list[str] = []
        for text in node_urls:
            node_url = _normalize(text)
            if node_url is None:
                raise ValueError(
                    "node_urls must look like https://host:port, without credentials or a query"
                )
            if url.startswith("https:") and not node_url.startswith("https:"):
                raise ValueError(f"{node_url} would get credentials without TLS; use https")
            if node_url not in self._allowed:
                self._allowed.append(node_url)
        home = _normalize(url)
        self.home = home if home in self._allowed else None
        """Replaces the client's URL if that is a listed node."""
        self._by_owner: dict[str, Hint] = {}
        self._paused_until: dict[str, float] = {}  # by node, in time.monotonic

    def get(self, owner: str) -> Hint | None:
        hint = self._by_owner.get(owner)
        if hint is None or time.monotonic() < self._paused_until.get(hint.node, 0.0):
            return None
        return hint

    def learn(self, owner: str, headers: httpx.Headers) -> None:
        """Store the hint of a response, or forget the owner's if there is none."""
        node = headers.get(NODE_HEADER, "")
        if not re.fullmatch("[0-9]{1,5}", node):
            self._by_owner.pop(owner, None)
            return
        url = _normalize(headers.get("X-Kalam-Node-URL", "")) if self._allowed else None
        if len(self._by_owner) >= MAX_HINTS and owner not in self._by_owner:
            self._by_owner.clear()
        self._by_owner[owner] = Hint(node, url if url in self._allowed else None)

    def failed(self, hint: Hint | None, code: str, url: str | None = None) -> None:
        """Avoid the node for a while if an error's code suggests that it is down or cut off."""
        if code not in _NODE_FAILURES:
            return
        if url is not None and url == self.home:
            self.home = self._allowed[(self._allowed.index(url) + 1) % len(self._allowed)]
        if hint is not None:
            self._paused_until[hint.node] = time.monotonic() + PAUSE

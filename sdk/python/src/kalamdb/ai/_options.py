"""The options of `stream_answer`."""

import inspect
import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypedDict

_log = logging.getLogger("kalamdb")


class AnswerOptions(TypedDict, total=False):
    """The keyword arguments of `stream_answer`."""

    table: str
    """The table, with the columns in docs/clients/ai-sdk.md. Defaults to ai.messages."""
    timeout: float
    """For how many seconds devices wait for a sign of life from this process. Defaults to 30."""
    max_messages: int | None
    """The most messages that the model gets. Older ones are left out, half as many at a time."""
    max_file_bytes: int
    """The most bytes of files that the model gets. Older files become notes. Defaults to 12 MiB."""
    cache_bytes: int
    """The memory of this process for the messages and files it has read. Defaults to 64 MiB."""
    file_references: bool | None
    """Whether to store attachments as files. Defaults to the transport's `fileReferences`."""
    on_error: Callable[[BaseException], object] | None
    """Receives the errors of `generate`, of writing and of files. By default they are logged."""


@dataclass(frozen=True)
class Options:
    """`AnswerOptions` with their defaults."""

    table: str = "ai.messages"
    timeout: float = 30.0
    max_messages: int | None = None
    max_file_bytes: int = 12 << 20
    cache_bytes: int = 64 << 20
    file_references: bool | None = None
    on_error: Callable[[BaseException], object] | None = None

    def __post_init__(self) -> None:
        if not 1 <= self.timeout <= 86_400:
            raise ValueError(f"timeout must be from 1 to 86400 seconds, got {self.timeout}")
        if self.max_messages is not None:
            _check_limit("max_messages", self.max_messages, 2)
        _check_limit("max_file_bytes", self.max_file_bytes, 0)
        _check_limit("cache_bytes", self.cache_bytes, 0)
        if inspect.iscoroutinefunction(self.on_error):
            raise TypeError("on_error can't be async; pass a plain function")

    def report(self, error: BaseException) -> None:
        """Pass an error to the application. This never raises one."""
        try:
            if self.on_error is None:
                _log.error("error in a chat's answer", exc_info=error)
            else:
                self.on_error(error)
        except Exception:
            _log.exception("on_error failed for %r", error)


def _check_limit(name: str, value: object, minimum: int) -> None:
    if not isinstance(value, int) or value < minimum:
        raise ValueError(f"{name} must be an integer of at least {minimum}, got {value!r}")

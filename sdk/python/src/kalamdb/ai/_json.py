"""JSON as a browser writes and reads it."""

import json
import re
from typing import Any

from kalamdb._documents import encode_document

_SURROGATE = re.compile("[\ud800-\udfff]")
_TOKEN = re.compile(
    r"""\s*(?:
        (?P<string> "(?:[^"\\]|\\u[0-9a-fA-F]{4}|\\[^u])*+ ) (?P<quote>")?
      | (?P<number> -?\d+(?:\.\d+)?(?:[eE][-+]?\d+)? )
      | (?P<word> [a-z]+ )
      | (?P<mark> [][{}:,] ))""",
    re.VERBOSE | re.ASCII,
)


def encode(document: object, what: str) -> str:
    """Return the JSON text of a dict. Half of a surrogate pair has no UTF-8, so it is escaped."""
    return _SURROGATE.sub(lambda m: f"\\u{ord(m[0]):04x}", encode_document(document, what))


def decode(text: str) -> Any:
    """Parse JSON text. Unlike `json.loads`, it rejects NaN and Infinity."""

    def reject(word: str) -> None:
        raise ValueError(f"{word} is not valid JSON")

    return json.loads(text, parse_constant=reject)


def decode_prefix(text: str) -> Any:
    """Parse the beginning of a JSON text: `{"a": [1, "b` gives `{"a": [1, "b"]}`.

    Raise ValueError if no value has begun.
    """
    closers = ""  # for the open arrays and objects, innermost first
    in_key = False
    end, suffix = 0, ""  # text[:end] + suffix is complete
    position = 0
    while token := _TOKEN.match(text, position):
        position = token.end()
        mark, rest = token["mark"], ""
        if mark in (":", ","):
            in_key = mark == "," and closers.startswith("}")
            continue
        if mark in ("{", "["):
            closers, in_key = ("}" if mark == "{" else "]") + closers, mark == "{"
        elif mark:
            closers, in_key = closers[1:], False
        elif token["word"]:
            words = (w for w in ("true", "false", "null") if w.startswith(token["word"]))
            rest = next(words, "")[len(token["word"]) :]
        elif token["string"] and not token["quote"]:
            rest = '"'
        if mark or not in_key:
            end, suffix = position, rest + closers
        if rest or not closers or (token["number"] and text[position : position + 1].isalpha()):
            break
    if re.search(r"\[\s*-$", text[max(end - 1, 0) :]) and suffix.startswith("]"):
        raise ValueError("the AI SDK has no value for an array that begins with only a sign")
    return decode(text[:end] + suffix)

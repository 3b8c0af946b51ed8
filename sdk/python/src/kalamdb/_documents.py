"""JSON text for the documents that adapters store."""

import json
from collections.abc import Mapping


def encode_document(document: object, what: str) -> str:
    """Return the JSON text of a mapping. Errors call it `what`, such as "a filter".

    Unlike a parameter, it may contain only JSON's own types, because nothing records how to
    convert others back. As usual in Python, tuples become lists, and keys such as 1 become "1".
    """
    if not isinstance(document, Mapping):
        raise TypeError(f"{what} must be a dict, not {type(document).__name__}")
    advice = "use only dicts, lists, strings, finite numbers, booleans and None"
    try:
        return json.dumps(
            document, default=_as_dict, ensure_ascii=False, allow_nan=False, separators=(",", ":")
        )
    except TypeError as error:
        raise TypeError(f"{what} is not JSON serializable ({error}); {advice}") from None
    except ValueError as error:
        raise ValueError(f"{what} is not JSON serializable ({error}); {advice}") from None


def _as_dict(value: object) -> dict[object, object]:
    if not isinstance(value, Mapping):
        raise TypeError(f"it contains a value of type {type(value).__name__}")
    return dict(value)

"""The store's filters on values, and its conditions on namespaces."""

import json
import math
import operator
from collections.abc import Callable, Mapping
from typing import Any

from langgraph.store.base import MatchCondition

from kalamdb._documents import encode_document

type Predicate = Callable[[Any], bool]

_ORDERINGS = {"$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt, "$lte": operator.le}


def normalize_filter(wanted: object) -> dict[str, Any]:
    """Converts a filter as values are converted when they are stored, so that equal ones match."""
    normalized: dict[str, Any] = json.loads(encode_document(wanted, "a filter"))
    return normalized


def required_texts(wanted: Mapping[str, Any]) -> list[str]:
    """Returns text that every matching value contains, so that the server can skip the others."""
    strings = ({key: value} for key, value in wanted.items() if isinstance(value, str))
    return [encode_document(field, "a filter")[1:-1] for field in strings]


def compile_filter(wanted: Mapping[str, Any]) -> Predicate:
    fields = {key: _compile(value) for key, value in wanted.items()}
    return lambda value: isinstance(value, dict) and all(f(value.get(k)) for k, f in fields.items())


def _compile(wanted: Any) -> Predicate:
    if isinstance(wanted, Mapping):
        if not any(key.startswith("$") for key in wanted):
            return compile_filter(wanted)
        tests = [_comparison(name, operand) for name, operand in wanted.items()]
        return lambda value: all(test(value) for test in tests)
    if isinstance(wanted, list):
        elements = [_compile(element) for element in wanted]
        return lambda value: (
            isinstance(value, list)
            and len(value) == len(elements)
            and all(test(element) for test, element in zip(elements, value, strict=True))
        )
    return _comparison("$eq", wanted)


def _comparison(name: str, operand: Any) -> Predicate:
    if name in ("$eq", "$ne"):
        return lambda value: bool(value == operand) == (name == "$eq")
    if name not in _ORDERINGS:
        raise ValueError(f"{name} is not supported; use $eq, $ne, $gt, $gte, $lt or $lte")
    compare, bound = _ORDERINGS[name], _number(operand)
    if bound is not None:
        return lambda value: (number := _number(value)) is not None and compare(number, bound)
    if isinstance(operand, str):
        return lambda value: isinstance(value, str) and compare(value, operand)
    raise ValueError(f"{name} needs a number or a string, not {operand!r}")


def _number(value: Any) -> float | None:
    if isinstance(value, int | float):
        return value
    try:
        number = float(value)
    except TypeError, ValueError:
        return None
    return number if math.isfinite(number) else None  # "Nan" and "Infinity" are words


def namespace_matches(condition: MatchCondition, namespace: tuple[str, ...]) -> bool:
    if condition.match_type not in ("prefix", "suffix"):
        raise ValueError(f"match_type must be 'prefix' or 'suffix', not {condition.match_type!r}")
    spare = len(namespace) - len(condition.path)
    labels = namespace if condition.match_type == "prefix" else namespace[spare:]
    pairs = zip(condition.path, labels, strict=False)
    return spare >= 0 and all(wanted in ("*", label) for wanted, label in pairs)

"""Conversion between Python values and the JSON of the protocol."""

import base64
import datetime as dt
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Any
from uuid import UUID

# Not a type statement, so that users can call and subclass it.
Row = dict[str, Any]
type Params = Sequence[object]
type Statement = str | tuple[str, Params]


@dataclass(frozen=True)
class Json:
    """A parameter that is sent as JSON text.

    A dict or list needs no wrapper. A string does, to be stored as a JSON string instead of being
    parsed, and so does None, to be stored as JSON's null instead of SQL's NULL.
    """

    value: object


@dataclass(frozen=True)
class Column:
    """A column of a result. `data_type` is a name such as BigInt or Text."""

    name: str
    data_type: str


@dataclass(frozen=True)
class RowChange:
    """A change of one row, from a dry run or from a table's history.

    The rows come without types, so their values are JSON: BIGINT, DECIMAL and times are strings,
    and BYTES are base64. Both rows are None if the user may not read the table.
    """

    table_name: str
    operation: str
    """INSERT, UPDATE or DELETE."""
    old_row: Row | None
    new_row: Row | None
    label: str | None = None
    author: str | None = None
    changed_at: dt.datetime | None = None
    """None for a dry run, like `label` and `author`."""


@dataclass(frozen=True)
class Result:
    """The result of one statement. Iterating over it yields its rows."""

    rows: list[Row]
    columns: list[Column]
    row_count: int
    """The number of rows returned or changed."""
    message: str
    seq: str | None
    """The position of a write. A read with this `min_seq` sees the write on any node."""
    warnings: list[str]
    changes: list[RowChange] | None = None
    """For a dry run, the changes of the whole request."""

    def __iter__(self) -> Iterator[Row]:
        return iter(self.rows)


def check_params(params: Params) -> list[object]:
    """Return the parameters as a list. A string or dict in their place is a common mistake."""
    if isinstance(params, str | bytes | bytearray | Mapping):
        raise TypeError(f"params must be a list or tuple, not {type(params).__name__}; use [value]")
    return list(params)


def encode_json(value: object) -> str:
    """Return the JSON text of a message, which may contain parameters."""
    return json.dumps(
        value, default=_encode_value, ensure_ascii=False, allow_nan=False, separators=(",", ":")
    )


def _encode_value(value: object) -> object:
    match value:
        case Json():
            return encode_json(value.value)
        case bytes() | bytearray() | memoryview():
            return base64.b64encode(value).decode()
        case Decimal():
            if not value.is_finite():
                raise ValueError(f"{value} can't be stored; pass a finite number or None")
            return format(value, "f")
        case dt.datetime():
            if value.utcoffset() is None:
                raise ValueError(f"{value} has no time zone; set tzinfo, such as timezone.utc")
            return value.astimezone(dt.UTC).replace(tzinfo=None).isoformat() + "Z"
        case dt.date() | dt.time():
            return value.isoformat()
        case dt.timedelta():
            seconds, micros = divmod(abs(value) // dt.timedelta(microseconds=1), 1_000_000)
            sign = "-" if value < dt.timedelta() else ""
            hours, seconds = divmod(seconds, 3600)
            return f"{sign}{hours:02}:{seconds // 60:02}:{seconds % 60:02}.{micros:06}"
        case UUID():
            return str(value)
        case Mapping():
            return dict(value)
    if hasattr(value, "tolist"):  # array.array, and the arrays and numbers of NumPy and PyTorch
        return value.tolist()
    raise TypeError(f"a parameter of type {type(value).__name__} is not supported")


def _decode_time(text: str) -> dt.timedelta:
    whole, _, fraction = text.removeprefix("-").partition(".")
    hours, minutes, seconds = map(int, whole.split(":"))
    span = dt.timedelta(
        hours=hours, minutes=minutes, seconds=seconds, microseconds=int(f"{fraction:0<6.6}")
    )
    return -span if text.startswith("-") else span


_DECODERS: dict[str, Callable[[Any], object]] = {
    "BigInt": int,
    "UnsignedBigInt": int,
    "Float": float,
    "Double": float,
    "Decimal": Decimal,
    "Bytes": base64.b64decode,
    "Date": dt.date.fromisoformat,
    "Time": _decode_time,
    "DateTime": dt.datetime.fromisoformat,
    "Timestamp": dt.datetime.fromisoformat,
    "Uuid": UUID,
    "Embedding": lambda numbers: [float(n) for n in numbers],
}


class RowDecoder:
    """Converts the rows of one schema to Python values."""

    def __init__(self, schema: Sequence[Mapping[str, Any]]) -> None:
        self.columns = [Column(c["name"], c["data_type"]) for c in schema]
        types = {c.name: c.data_type for c in self.columns}  # of equal names, the last one counts
        self._decoders = [(name, _DECODERS[t]) for name, t in types.items() if t in _DECODERS]

    def decode(self, row: Row) -> Row:
        """Convert a row in place, and return it. It may lack some of the columns."""
        for name, decode in self._decoders:
            if (value := row.get(name)) is not None:
                row[name] = decode(value)
        return row


def decode_change(fields: Mapping[str, Any]) -> RowChange:
    """Return the change in a row of SHOW CHANGES, or in an element of a dry run's list."""
    return RowChange(
        fields["table_name"],
        fields["operation"],
        fields["old_row"],
        fields["new_row"],
        fields.get("label"),
        fields.get("author"),
        fields.get("changed_at"),
    )


def decode_results(response: Mapping[str, Any]) -> list[Result]:
    """Return the results in a response to a SQL request."""
    listed = response.get("changes")
    changes = None if listed is None else [decode_change(change) for change in listed]
    results = []
    for fields in response.get("results") or []:
        decoder = RowDecoder(fields.get("schema") or [])
        names = [c.name for c in decoder.columns]
        rows = fields.get("rows") or []
        results.append(
            Result(
                rows=[decoder.decode(dict(zip(names, row, strict=True))) for row in rows],
                columns=decoder.columns,
                row_count=fields.get("row_count", 0),
                message=fields.get("message", ""),
                seq=fields.get("seq"),
                warnings=fields.get("warnings", []) + response.get("warnings", []),
                changes=changes,
            )
        )
    return results

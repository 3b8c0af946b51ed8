"""Splits serialized values into chunks that successive checkpoints can share.

LangGraph hands over the whole state at every step, and the same text also appears in pending
writes, in the input, and in Sends and subgraphs, each time inside a different object. So the
saver shares bytes and not objects. A value is a tree of chunks: each has literal bytes, and
references to other chunks that belong at given offsets. Reading is concatenation.

The splitter follows the structure of MessagePack only to choose good places to cut:

* A long string is a chunk without its header, whichever object contains it.
* A large extension value, such as a message, is a chunk named after its content. If that name
  is already stored, the splitter doesn't look inside.
* The elements of a long array or map are grouped into a tree. Groups end where an element's
  digest says so, and not at fixed positions, so adding or removing elements at either end
  changes only a logarithmic number of groups.

A poor cut wastes space but can't change a value. docs/format/langgraph.md has the encoding.
"""

import hashlib
import struct
import zlib
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from kalamdb import KalamError
from kalamdb.langgraph._sql import corruption

_FORMAT = 1
_DIGEST_SIZE = 16
_MIN_CHUNK = 512  # anything smaller costs less inline than in its own row
_MAX_LITERAL = 32 << 10
_MAX_INLINE_PARTS = 8
_MEAN_GROUP = 4  # small, because each checkpoint repeats the last group of every level
_MAX_GROUP = 8
_MAX_DEPTH = 64
_REFERENCE = struct.Struct(f">I{_DIGEST_SIZE}s")
_RAW, _DEFLATED = b"\0", b"\1"


class Digest(bytes):
    """The name of a chunk."""

    __slots__ = ()


# Literal bytes and Digests, in order.
type Parts = list[bytes]


class Chunk(NamedTuple):
    refs: bytes
    data: bytes

    @staticmethod
    def of(parts: Parts) -> Chunk:
        refs, data = bytearray(), bytearray()
        for part in parts:
            if isinstance(part, Digest):
                refs += _REFERENCE.pack(len(data), part)
            else:
                data += part
        return Chunk(bytes(refs), bytes(data))

    @staticmethod
    def unpack(refs: bytes, packed: bytes) -> Chunk:
        encoding, data = packed[:1], packed[1:]
        if encoding not in (_RAW, _DEFLATED) or len(refs) % _REFERENCE.size:
            raise corruption("a stored chunk has an unknown encoding")
        try:
            return Chunk(refs, zlib.decompress(data) if encoding == _DEFLATED else data)
        except zlib.error as error:
            raise corruption(f"a stored chunk is damaged: {error}") from error

    def packed_data(self) -> bytes:
        deflated = zlib.compress(self.data)
        return _DEFLATED + deflated if len(deflated) < len(self.data) else _RAW + self.data

    def children(self) -> list[bytes]:
        return [digest for _, digest in _REFERENCE.iter_unpack(self.refs)]

    @property
    def size(self) -> int:
        return len(self.refs) + len(self.data)


class Value(NamedTuple):
    """A serialized value as a row holds it: the serializer's type name, and the root chunk."""

    type: str
    root: Chunk

    def pack(self) -> bytes:
        name, refs = self.type.encode(), self.root.refs
        header = struct.pack(">BBH", _FORMAT, len(name), len(refs))
        return header + name + refs + self.root.packed_data()

    @staticmethod
    def unpack(packed: bytes) -> Value:
        if len(packed) < 5:
            raise corruption("a stored value is truncated")
        version, name_size, refs_size = struct.unpack_from(">BBH", packed)
        if version != _FORMAT:
            raise KalamError(
                "UNSUPPORTED", f"a stored value has format {version}; upgrade the kalamdb package"
            )
        refs = 4 + name_size
        data = refs + refs_size
        name = packed[4:refs].decode(errors="replace")
        return Value(name, Chunk.unpack(packed[refs:data], packed[data:]))

    def join(self, chunks: Mapping[bytes, Chunk]) -> tuple[str, bytes]:
        """Returns what the serializer wrote. chunks must have all descendants of the root."""
        pieces: list[bytes] = []

        def append(chunk: Chunk) -> None:
            position = 0
            for offset, digest in _REFERENCE.iter_unpack(chunk.refs):
                pieces.append(chunk.data[position:offset])
                append(chunks[digest])
                position = offset
            pieces.append(chunk.data[position:])

        append(self.root)
        return self.type, b"".join(pieces)


def references(values: Iterable[Value]) -> list[bytes]:
    return [digest for value in values for digest in value.root.children()]


def children_first(roots: Iterable[bytes], chunks: Mapping[bytes, Chunk]) -> list[bytes]:
    """Returns the digests in chunks that the roots reach, each after those it refers to."""
    order: list[bytes] = []
    seen: set[bytes] = set()

    def visit(digest: bytes) -> None:
        if digest in chunks and digest not in seen:
            seen.add(digest)
            for child in chunks[digest].children():
                visit(child)
            order.append(digest)

    for root in roots:
        visit(root)
    return order


class Splitter:
    """Splits values, and collects those of their chunks that aren't stored yet."""

    def __init__(self, is_stored: Callable[[bytes], bool]) -> None:
        self.chunks: dict[bytes, Chunk] = {}
        self._is_stored = is_stored

    def split(self, serialized: tuple[str, bytes]) -> Value:
        name, data = serialized[0], bytes(serialized[1])
        parts = self._document(data, 0) if name == "msgpack" else self._opaque(data)
        return Value(name, Chunk.of(parts))

    def _document(self, data: bytes, depth: int) -> Parts:
        """Splits bytes that are probably one MessagePack value."""
        if len(data) < _MIN_CHUNK:
            return [data]
        try:
            end, parts = self._element(data, 0, depth)
        except ValueError:
            return self._opaque(data)
        return parts if end == len(data) else self._opaque(data)

    def _element(self, data: bytes, start: int, depth: int) -> tuple[int, Parts]:
        """Splits the MessagePack value at start, and returns its end too."""
        if start >= len(data) or depth > _MAX_DEPTH:
            raise ValueError("truncated or nested too deeply")
        kind, body, count = _header(data, start)
        if kind == "container":
            return self._container(data, start, body, count, depth)
        end = body + count
        if count < _MIN_CHUNK:
            return end, [data[start:end]]
        header, payload = data[start:body], data[body:end]
        if kind == "string":
            return end, [header, *self._opaque(payload)]
        digest = _digest(b"e", payload)
        if self._is_new(digest):
            self.chunks[digest] = Chunk.of(self._document(payload, depth + 1))
        return end, [header, digest]

    def _container(
        self, data: bytes, start: int, body: int, count: int, depth: int
    ) -> tuple[int, Parts]:
        # A run is some consecutive elements. It ends at a reference, or when it fills a chunk.
        runs: list[Parts] = []
        run: Parts = []
        run_size = 0
        end = body
        for _ in range(count):
            element_start = end
            end, parts = self._element(data, end, depth + 1)
            size = sum(map(len, parts))
            run += parts
            run_size += size
            if run_size >= _MIN_CHUNK:
                runs.append([self._chunk(run)])
            elif size != end - element_start:
                runs.append(run)
            else:
                continue
            run, run_size = [], 0
        if len(runs) > _MAX_INLINE_PARTS:
            runs = self._tree(runs)
        return end, [data[start:body], *(part for parts in runs for part in parts), *run]

    def _opaque(self, data: bytes) -> Parts:
        if len(data) < _MIN_CHUNK:
            return [data]
        starts = range(0, len(data), _MAX_LITERAL)
        runs: list[Parts] = [[self._chunk([data[i : i + _MAX_LITERAL]])] for i in starts]
        return [part for parts in self._tree(runs) for part in parts]

    def _tree(self, runs: list[Parts]) -> list[Parts]:
        """Replaces complete groups of runs with references. The incomplete last group stays."""
        groups: list[Parts] = []
        start = 0
        for end, run in enumerate(runs, 1):
            size = end - start
            if size == _MAX_GROUP or (size > 1 and zlib.crc32(b"".join(run)) % _MEAN_GROUP == 0):
                groups.append([self._chunk([part for parts in runs[start:end] for part in parts])])
                start = end
        return (self._tree(groups) if groups else []) + runs[start:]

    def _chunk(self, parts: Parts) -> Digest:
        chunk = Chunk.of(parts)
        digest = _digest(b"c" + len(chunk.refs).to_bytes(4, "big") + chunk.refs, chunk.data)
        if self._is_new(digest):
            self.chunks[digest] = chunk
        return digest

    def _is_new(self, digest: bytes) -> bool:
        return digest not in self.chunks and not self._is_stored(digest)


def _digest(prefix: bytes, data: bytes) -> Digest:
    state = hashlib.sha256(prefix)
    state.update(data)
    return Digest(state.digest()[:_DIGEST_SIZE])


# Sizes of the values that follow a tag, for nil, booleans, floats, integers and fixed extensions.
_FIXED_SIZES = {0xC0: 0, 0xC2: 0, 0xC3: 0, 0xCA: 4, 0xCB: 8}
_FIXED_SIZES |= {first + i: 1 << i for first in (0xCC, 0xD0) for i in range(4)}
_FIXED_SIZES |= {0xD4 + i: 1 + (1 << i) for i in range(5)}


def _header(data: bytes, start: int) -> tuple[str, int, int]:
    """Returns a MessagePack value's kind, its body's offset, and its bytes or elements."""
    tag, body = data[start], start + 1
    if 0xA0 <= tag <= 0xBF:
        return "string", body, tag & 0x1F
    if tag <= 0x7F or tag >= 0xE0:
        return "scalar", body, 0
    if tag <= 0x9F:
        return "container", body, (tag & 0x0F) * (2 if tag <= 0x8F else 1)
    if tag in _FIXED_SIZES:
        return "scalar", body, _FIXED_SIZES[tag]
    for first, last, width, kind, per_item in (
        (0xC7, 0xC9, 1, "extension", 1),
        (0xD9, 0xDB, 1, "string", 1),
        (0xC4, 0xC6, 1, "string", 1),
        (0xDC, 0xDD, 2, "container", 1),
        (0xDE, 0xDF, 2, "container", 2),
    ):
        if first <= tag <= last:
            end = body + (width << (tag - first))
            count = int.from_bytes(data[body:end], "big") * per_item
            return kind, end + (kind == "extension"), count  # an extension has a type byte
    raise ValueError(f"unknown tag {tag}")

"""Splitting a value and joining it again returns the same bytes, whatever they are."""

import random

import ormsgpack
import pytest

from kalamdb import KalamError
from kalamdb.langgraph._chunks import Chunk, Splitter, Value, children_first


def random_value(rng: random.Random, depth: int = 0) -> object:
    size = rng.choice([0, 1, 15, 16, 31, 32, 255, 256, 511, 512, 600, 5000])
    match rng.randrange(8 if depth < 3 else 5):
        case 0:
            return rng.choice([None, True, False, 1.5])
        case 1:
            return rng.choice([1, -1]) * rng.getrandbits(rng.randrange(1, 63))
        case 2:
            return rng.randbytes(size).hex()
        case 3:
            return rng.randbytes(size * rng.choice([1, 1, 15]))
        case 4:
            return ormsgpack.Ext(3, rng.randbytes(size))
        case 5:
            return ormsgpack.Ext(5, ormsgpack.packb(random_value(rng, depth + 1)))
        case 6:
            return [random_value(rng, depth + 1) for _ in range(rng.randrange(30))]
    return {f"k{i}": random_value(rng, depth + 1) for i in range(rng.randrange(20))}


def round_trip(data: bytes) -> bytes:
    splitter = Splitter(lambda _: False)
    value = splitter.split(("msgpack", data))
    chunks = {d: Chunk.unpack(c.refs, c.packed_data()) for d, c in splitter.chunks.items()}
    assert all(chunk.size < 64 << 10 for chunk in [value.root, *chunks.values()])
    return Value.unpack(value.pack()).join(chunks)[1]


def test_random_and_damaged_values() -> None:
    rng = random.Random(1)
    for _ in range(150):
        data = ormsgpack.packb(random_value(rng))
        damaged = bytearray(data)
        damaged[rng.randrange(min(len(data), 40))] = rng.randrange(256)
        for sample in (data, bytes(damaged), data[: rng.randrange(len(data))], data + b"x"):
            assert round_trip(sample) == sample


@pytest.mark.parametrize(
    "data", [b"\x91" * 5000 + b"\0", b"\xdd\xff\xff\xff\xff" + b"\0" * 600], ids=["deep", "long"]
)
def test_extreme_headers(data: bytes) -> None:
    assert round_trip(data) == data


@pytest.mark.parametrize("size", [300, 4000])
def test_changing_either_end_of_a_list_adds_little(size: int) -> None:
    rng = random.Random(2)
    messages = [{"role": "user", "content": rng.randbytes(size).hex()} for _ in range(1001)]
    stored = Splitter(lambda _: False)
    stored.split(("msgpack", ormsgpack.packb(messages[:1000])))
    splitter = Splitter(stored.chunks.__contains__)
    root = splitter.split(("msgpack", ormsgpack.packb(messages[1:]))).root
    added = [splitter.chunks[d] for d in children_first(root.children(), splitter.chunks)]
    assert sum(chunk.size for chunk in [root, *added]) < 2 * size + 3000


def test_a_newer_format_is_refused() -> None:
    packed = Value("null", Chunk(b"", b"")).pack()
    assert packed == b"\x01\x04\x00\x00null\x00"
    with pytest.raises(KalamError, match="format 2; upgrade"):
        Value.unpack(b"\x02" + packed[1:])

"""Prepares a chat's messages for the model.

Both limits move in steps that depend only on the chat, so that a request usually begins like the
previous one, in whichever process it runs.
"""

import copy
import math
from collections.abc import Callable

from kalamdb.ai._cache import route_cache
from kalamdb.ai._files import ChatFiles, base64_of, file_note, hash_of, hashes_in, is_file
from kalamdb.ai._options import Options
from kalamdb.ai._reducer import Message, Part, map_parts
from kalamdb.ai._state import is_empty_answer, without_interrupted_provider_calls
from kalamdb.ai._steps import with_acceptable_steps


def window_start(count: int, max_messages: int | None) -> int:
    """Return how many of the oldest messages the model does not get."""
    if max_messages is None or count <= max_messages:
        return 0
    step = math.ceil(max_messages / 2)
    return math.ceil((count - max_messages) / step) * step


def model_history(messages: list[Message], files: ChatFiles, options: Options) -> list[Message]:
    """Return a copy of the messages with the contents of their files, or notes in their place."""
    messages = copy.deepcopy(messages)
    found = files.find(hashes_in(messages))

    def size_of(file: Part) -> int:
        stored = found.get(hash_of(file) or "")
        return int(stored["size"]) if stored else len(base64_of(file).rstrip("=")) * 3 // 4

    dropped = _dropped_files(messages, options.max_file_bytes, size_of)

    def resolve(file: Part) -> Part:
        if id(file) in dropped:
            return file_note(file, "is left out, because the files of this chat are too large")
        if (digest := hash_of(file)) is None:
            return file
        # Users can share an entry: `find` has shown that this one may read the same content.
        content = digest in found and (route_cache.get(digest) or files.download(found[digest]))
        if not content:
            return file_note(file, "is no longer available")
        route_cache.set(digest, content, len(content), options.cache_bytes)
        return {**file, "url": f"data:{file['mediaType']};base64,{content}"}

    acceptable = (with_acceptable_steps(without_interrupted_provider_calls(m)) for m in messages)
    return [map_parts(m, is_file, resolve) for m in acceptable if not is_empty_answer(m)]


def _dropped_files(messages: list[Message], limit: int, size_of: Callable[[Part], int]) -> set[int]:
    """Return the `id` of the oversized file parts, and of the oldest, until the rest fit."""
    files: list[tuple[Part, int]] = []
    oversized: set[int] = set()
    count = total = 0
    for message in messages:
        earlier = len(files)
        sizes = [(part, size_of(part)) for part in message["parts"] if is_file(part)]
        oversized.update(id(part) for part, size in sizes if size > limit)
        files += [(part, size) for part, size in sizes if 0 < size <= limit]
        total += sum(size for _, size in files[earlier:])
        if total <= limit:
            continue
        while total > (limit / 2 if count < earlier else limit):
            total -= files[count][1]
            count += 1
    return oversized | {id(part) for part, _ in files[:count]}

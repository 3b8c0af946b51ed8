"""Stores the files of messages by reference. See docs/format/ai-sdk.md."""

import base64
import hashlib
import re
import time
from collections.abc import Callable
from functools import partial

from kalamdb._errors import KalamError, PermissionDeniedError
from kalamdb._values import Row
from kalamdb.ai._cache import ByteCache
from kalamdb.ai._reducer import Message, Part, map_parts
from kalamdb.ai._request import Refusal
from kalamdb.ai._table import ChatTable, Statement

_SCHEME = "kalamdb-file:"
_REFERENCE = f"{_SCHEME}[0-9a-f]{{64}}"
_REFERENCE_LENGTH = len(_SCHEME) + 64
_DATA_URL = re.compile(r"data:[^,]*;base64,")
_MAX_INLINE_LENGTH = 4096  # a shorter data: URL stays in its message
_SWEEP_SECONDS = 600  # how old an unused file must be, and how often a process looks for them
_MAX_SWEEPS_BYTES = 1 << 20
_sweeps = ByteCache()  # the time of the last sweep, by owner


def is_file(part: Part) -> bool:
    return part["type"] == "file" and isinstance(part.get("url"), str)


def hash_of(file: Part) -> str | None:
    """Return the hash in a reference, or in a link that a page has made for one."""
    url: str = file["url"]
    found = re.fullmatch(f"#?{_REFERENCE}", url[-_REFERENCE_LENGTH - 1 :])
    return url[-64:] if found and not url.startswith("data:") else None


def hashes_in(messages: list[Message]) -> list[str]:
    """Return the distinct hashes of the files to which messages refer."""
    hashes = (hash_of(part) for m in messages for part in m["parts"] if is_file(part))
    return sorted(set(filter(None, hashes)))


def base64_of(file: Part) -> str:
    """Return the content of a base64 data: URL, still encoded. For other URLs it is empty."""
    header = _DATA_URL.match(file["url"])
    return file["url"][header.end() :] if header else ""


def file_note(file: Part, text: str) -> Part:
    """Return a text to put in place of a file: "[The file a.png is no longer available.]"."""
    name = file.get("filename") or file["mediaType"]
    return {"type": "text", "text": f"[The file {name} {text}.]"}


def without_links(message: Message) -> Message:
    """Turn the links that a page has shown back into references."""

    def restore(file: Part) -> Part:
        return {**file, "url": _SCHEME + digest} if (digest := hash_of(file)) else file

    return map_parts(message, is_file, restore)


class ChatFiles:
    """The files of a table's chats, for one owner."""

    def __init__(self, table: ChatTable, report: Callable[[BaseException], None]) -> None:
        self._table = table
        self._report = report
        self._files = table.db.files(table.namespace)
        self._files_table = f"`{table.namespace}`.user_files"
        self._folder = f"chat-files/{table.table}/"
        # This request's uploads by hash, so that it transfers nothing twice.
        self._uploaded: dict[str, tuple[Part, bytes]] = {}
        self._upload_error: Exception | None = None

    def store(self, message: Message) -> Message:
        """Upload a message's large files, and return it with references, or else itself."""
        return map_parts(message, is_file, self._store)

    def fail_if_uploads_deleted(self) -> list[Statement]:
        """Return statements that fail a transaction if one of this request's uploads is gone.

        Until its reference is stored, a file is deleted together with any other message that has
        the same content.
        """
        if not (paths := [self._folder + digest for digest in self._uploaded]):
            return []
        sql = (
            f"INSERT INTO {self._table.name} (chat_id, id, position) "
            "SELECT $1, '', 0 FROM (SELECT 1 UNION ALL SELECT 2) AS twice "
            f"WHERE (SELECT COUNT(*) FROM {self._files_table} WHERE path IN ($2)) < $3"
        )
        # This makes the commit fail after a deletion that the transaction's snapshot lacks.
        lock = f"SELECT id FROM {self._files_table} WHERE path IN ($1) FOR UPDATE"
        return [(lock, [paths]), (sql, [self._table.chat_id, paths, len(paths)])]

    def restore_uploads(self) -> None:
        """Repeat those of this request's uploads that have been deleted."""
        for digest in self._uploaded.keys() - self.find(list(self._uploaded)).keys():
            self._store(self._uploaded.pop(digest)[0])

    def without_unstorable(
        self, messages: list[Message], error: KalamError
    ) -> list[Message] | None:
        """Handle a transaction that was refused for its size after a failed upload.

        Refuse the request if its last message has such a file. A page sends that message again
        before its next one, so earlier messages are returned with notes instead. Return None for
        any other error.
        """
        if not self._upload_error or error.code not in ("PAYLOAD_TOO_LARGE", "QUOTA_EXCEEDED"):
            return None
        uploaded = {file["url"] for file, _ in self._uploaded.values()}

        def is_unstored(part: Part) -> bool:
            is_large = is_file(part) and len(part["url"]) > _MAX_INLINE_LENGTH
            return is_large and bool(base64_of(part)) and part["url"] not in uploaded

        *earlier, last = messages
        if any(is_unstored(part) for m in earlier for part in m["parts"]):
            self._upload_error = None  # the last message's files may still fit
            note = partial(file_note, text="could not be stored")
            return [*(map_parts(m, is_unstored, note) for m in earlier), last]
        if file := next(filter(is_unstored, last["parts"]), None):
            name = file.get("filename") or file["mediaType"]
            cause = getattr(self._upload_error, "message", self._upload_error)
            raise Refusal(413, f"the file {name} could not be stored: {cause}")
        return None

    def _store(self, file: Part) -> Part:
        if len(file["url"]) <= _MAX_INLINE_LENGTH:
            return file
        try:
            content = base64.b64decode(base64_of(file), validate=True)
        except ValueError:
            return file
        if not content:
            return file
        digest = hashlib.sha256(content).hexdigest()
        if self._upload_error and digest not in self._uploaded:
            return file
        try:
            if digest not in self._uploaded:
                self._upload(digest, content, file.get("mediaType"))
        except (KalamError, ValueError) as cause:
            self._upload_error = cause
            error = RuntimeError(
                f"a file stays in its message, because its upload failed ({cause}); "
                "allow the upload, or set file_references to False"
            )
            error.__cause__ = cause
            self._report(error)
            return file
        self._uploaded[digest] = file, content
        return {**file, "url": _SCHEME + digest}

    def _upload(self, digest: str, content: bytes, media_type: str | None) -> None:
        try:
            # This also renews the time of an existing file, so that no sweep takes it for unused.
            self._files.put(self._folder + digest, content, content_type=media_type)
        except PermissionDeniedError:
            if not self.find([digest]):  # else another member of the group has uploaded it
                raise

    def find(self, hashes: list[str]) -> dict[str, Row]:
        """Return, by hash, the `id` and `size` of the files that the caller may read."""
        if not hashes:
            return {}
        paths = [self._folder + digest for digest in hashes]
        rows = self._select("sha256, id, size", "path IN ($1) AND name = sha256", paths)
        return {row["sha256"]: row for row in rows}

    def download(self, file: Row) -> str | None:
        """Return a content in base64, or None if it was deleted or replaced since `find`."""
        if upload := self._uploaded.get(file["sha256"]):
            return base64.b64encode(upload[1]).decode()
        try:
            content = self._files.get_by_id(file["id"])
        except KalamError as error:
            if error.code == "FILE_NOT_FOUND":
                return None
            raise
        intact = hashlib.sha256(content).hexdigest() == file["sha256"]
        return base64.b64encode(content).decode() if intact else None

    def delete_unused(self, hashes: list[str], min_age: int = 0) -> None:
        """Delete those of the files that no chat refers to, and that are `min_age` seconds old."""
        if not hashes:
            return
        table = self._table
        # With a HISTORY, deleted rows count too, because an undo can bring them back.
        has_history = table.db.query(
            "SELECT 1 FROM system.tables WHERE namespace = ? AND name = ? AND history IS NOT NULL",
            [table.namespace, table.table],
        ).rows
        refers = "LOCATE(user_files.name, CONCAT_WS(' ', m.message, m.base)) > 0"
        refers += " AND m._deleted IS NOT NULL" if has_history else ""
        conditions = ["path IN ($1)", f"NOT EXISTS (SELECT 1 FROM {table.name} m WHERE {refers})"]
        if min_age:
            conditions.append(f"updated_at < NOW() - INTERVAL {min_age} SECOND")
        if table.group:  # another member's file would fail the whole statement
            is_admin = "COALESCE(GROUP_ROLE(), 'admin') = 'admin'"
            conditions.append(f"(created_by = CURRENT_USER() OR {is_admin})")
        table.db.query(
            f"DELETE FROM {self._files_table} WHERE {' AND '.join(conditions)}",
            [[self._folder + digest for digest in hashes]],
        )

    def sweep(self) -> None:
        """Delete the files of messages that were removed by SQL, unless this was just done."""
        table, now = self._table, time.monotonic()
        if (last := _sweeps.get(table.scope)) is not None and now - last < _SWEEP_SECONDS:
            return
        _sweeps.set(table.scope, now, 0, _MAX_SWEEPS_BYTES)
        if not (files := self._select("name", "path = CONCAT($1, name)", self._folder)):
            return
        # delete_unused reads all messages for each file, so the used ones are ruled out first.
        rows = table.db.query(
            f"SELECT REGEXP_REPLACE(message, $1, $2) AS used FROM {table.name} "
            "WHERE LOCATE($3, message) > 0",
            [f"(?s).*?({_REFERENCE}|$)", "$1", _SCHEME],
        )
        used = {digest for row in rows for digest in row["used"].split(_SCHEME)}
        self.delete_unused([f["name"] for f in files if f["name"] not in used], _SWEEP_SECONDS)

    def _select(self, columns: str, condition: str, param: object) -> list[Row]:
        sql = f"SELECT {columns} FROM {self._files_table} WHERE {condition}"
        try:
            return self._table.db.query(sql, [param]).rows
        except KalamError as error:
            if error.code in ("PERMISSION_DENIED", "TABLE_NOT_FOUND"):  # the caller has no files
                return []
            raise

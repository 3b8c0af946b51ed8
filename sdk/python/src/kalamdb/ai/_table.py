"""The rows of one chat. See docs/format/ai-sdk.md."""

import re

from kalamdb._client import Client
from kalamdb._errors import KalamError, new_error
from kalamdb._values import Params, Row

type Statement = tuple[str, Params]


class ChatTable:
    """Builds and runs the statements for a chat. In them, `$1` is the chat's id."""

    def __init__(self, db: Client, namespace: str, table: str, chat_id: str) -> None:
        self.db = db
        self.namespace = namespace
        self.table = table
        self.name = f"`{namespace}`.`{table}`"
        self.chat_id = chat_id
        self.group = db._transport.group
        self.columns = "id, position, message, status, error, base, chunks, timeout_ms"
        self.columns += ", author" if self.group else ""
        self._user_id: str | None = None

    def query(self, select: str, rest: str = "", *params: object) -> list[Row]:
        """Run a SELECT over the chat's rows. `rest` follows the condition on the chat."""
        sql = f"{select} FROM {self.name} WHERE chat_id = $1 {rest}"
        try:
            return self.db.query(sql, [self.chat_id, *params]).rows
        except KalamError as error:
            if not self.group or error.code != "COLUMN_NOT_FOUND":
                raise
            advice = "a group's chat needs the column author and AUTHOR = 'author'"
            raise new_error(error.code, f"{error.message}; {advice}") from None

    def last_row(self) -> Row:
        """Return the last row's `id`, `status` and `is_silent`, or no columns for an empty chat."""
        idle = "TIMESTAMPDIFF(MICROSECOND, _updated, NOW(6)) / 1000"
        select = f"SELECT id, status, {idle} > COALESCE(timeout_ms, 0) AS is_silent"
        return next(iter(self.query(select, "ORDER BY position DESC LIMIT 1")), {})

    def _user(self) -> str:
        if self._user_id is None:
            self._user_id = str(self.db.query("SELECT CURRENT_USER() AS id").rows[0]["id"])
        return self._user_id

    @property
    def author(self) -> str | None:
        """The `author` of the caller's rows, which is None outside of groups."""
        return self._user() if self.group else None

    @property
    def scope(self) -> str:
        """Identifies the table as the caller sees it, for the keys of caches."""
        return repr((self.db._transport.endpoint.url, self.name, self.group, self._user()))

    def update(self, row_id: str, assignment: str, value: str) -> Statement:
        """Return a statement that changes a row, in which `$3` is the value."""
        sql = f"UPDATE {self.name} SET {assignment} WHERE chat_id = $1 AND id = $2"
        return sql, [self.chat_id, row_id, value]

    def end_turn(self, row_id: str, status: str, error: str | None = None) -> Statement:
        """Return the only statement that changes a status. It skips a turn that has ended."""
        sql, params = self.update(row_id, "status = $3, error = $4", status)
        return f"{sql} AND status = 'streaming'", [*params, error]

    def apply(self, statement: Statement) -> None:
        self.db.query(*statement)


def split_name(table: str, default_namespace: str | None) -> tuple[str, str]:
    """Return the namespace and the name of a table, in lower case."""
    qualified = table if "." in table else f"{default_namespace or ''}.{table}"
    if not re.fullmatch(r"\w+\.\w+", qualified, re.ASCII):
        raise ValueError(f"{table!r} is not a valid table name; use namespace.table")
    namespace, name = qualified.lower().split(".")
    return namespace, name

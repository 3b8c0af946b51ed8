"""The exceptions of the client, and the error codes that each one stands for."""

from collections.abc import Mapping
from typing import Any

from kalamdb._values import Result


class KalamError(Exception):
    """An error from the server, or a failure to reach it."""

    def __init__(self, code: str, message: str, retryable: bool = False) -> None:
        super().__init__(code, message, retryable)
        self.code = code
        """One of the server's error codes, such as DUPLICATE_KEY, or UNREACHABLE."""
        self.message = message
        self.retryable = retryable
        """Whether the same request may succeed later."""
        self.statement: int | None = None
        """The number of the statement that failed."""
        self.position: int | None = None
        """The position of the error in the SQL text, in bytes from 1."""
        self.results: list[Result] = []
        """The results of the statements of a script that completed before the error."""

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class InvalidRequestError(KalamError):
    """The statement or one of its values is invalid."""


class AuthenticationError(KalamError):
    """The credentials are missing, wrong or expired."""


class PermissionDeniedError(KalamError):
    """The user is not allowed to do this."""


class NotFoundError(KalamError):
    """The table, namespace, user, group, file or other object does not exist."""


class ConflictError(KalamError):
    """The request conflicts with an existing object or with a concurrent write."""


class ConstraintError(KalamError):
    """A row violates a constraint."""


class DuplicateKeyError(ConstraintError):
    """A row with the same primary or unique key already exists."""


class LimitError(KalamError):
    """A size limit, rate limit or quota was exceeded."""


class UnavailableError(KalamError):
    """The server can't be reached or can't complete the request. A write may have been applied."""


_CODES: dict[type[KalamError], str] = {
    InvalidRequestError: """INVALID_SQL EMPTY_SQL UNSUPPORTED COLUMN_NOT_FOUND TYPE_MISMATCH
        VALUE_OUT_OF_RANGE INVALID_PARAMETER MALFORMED_REQUEST USER_REQUIRED LIVE_SHARED_TABLE
        LIVE_UNSUPPORTED_QUERY OFFSET_OUT_OF_RANGE CROSS_SHARD_TRANSACTION""",
    AuthenticationError: """AUTH_REQUIRED INVALID_CREDENTIALS TOKEN_EXPIRED ACCOUNT_LOCKED
        MFA_REQUIRED PASSWORD_REQUIRED ACCOUNT_SUSPENDED""",
    PermissionDeniedError: "PERMISSION_DENIED",
    NotFoundError: """NOT_FOUND TABLE_NOT_FOUND NAMESPACE_NOT_FOUND USER_NOT_FOUND GROUP_NOT_FOUND
        FILE_NOT_FOUND""",
    ConflictError: """ALREADY_EXISTS ALREADY_APPLIED NOT_EMPTY IN_USE TRANSACTION_CONFLICT
        PRECONDITION_FAILED UNDO_CONFLICT""",
    ConstraintError: "NOT_NULL_VIOLATION CHECK_VIOLATION FOREIGN_KEY_VIOLATION",
    DuplicateKeyError: "DUPLICATE_KEY",
    LimitError: """SUBSCRIPTION_LIMIT SLOW_CONSUMER RATE_LIMIT_EXCEEDED PAYLOAD_TOO_LARGE
        RESULT_TOO_LARGE FILE_TOO_LARGE QUOTA_EXCEEDED""",
    UnavailableError: """UNREACHABLE ISSUER_UNAVAILABLE STATEMENT_TIMEOUT NOT_LEADER NO_QUORUM
        FORWARD_FAILED MODEL_UNAVAILABLE STORAGE_UNAVAILABLE STORAGE_FULL SHUTTING_DOWN""",
}
_CLASSES = {code: cls for cls, codes in _CODES.items() for code in codes.split()}


def new_error(code: str, message: str, retryable: bool = False) -> KalamError:
    """Return an exception of the class that belongs to the code."""
    return _CLASSES.get(code, KalamError)(code, message, retryable)


def decode_error(fields: Mapping[str, Any]) -> KalamError:
    """Return the exception for an error object of the protocol."""
    error = new_error(
        fields.get("code", "INTERNAL"), fields.get("message", ""), fields.get("retryable", False)
    )
    error.statement = fields.get("statement")
    error.position = fields.get("position")
    return error


def unreachable(url: str, cause: BaseException) -> KalamError:
    """Return the exception for a connection that failed or timed out."""
    error = new_error(
        "UNREACHABLE",
        f"no response from {url} ({str(cause) or type(cause).__name__}); "
        "check that the server is running and that the URL is correct",
        retryable=True,
    )
    error.__cause__ = cause
    return error

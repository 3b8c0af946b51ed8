"""The Python client for KalamDB."""

from kalamdb._client import AsyncClient, Client
from kalamdb._errors import (
    AuthenticationError,
    ConflictError,
    ConstraintError,
    DuplicateKeyError,
    InvalidRequestError,
    KalamError,
    LimitError,
    NotFoundError,
    PermissionDeniedError,
    UnavailableError,
)
from kalamdb._values import Column, Json, Params, Result, Row, Statement

__all__ = [
    "AsyncClient",
    "AuthenticationError",
    "Client",
    "Column",
    "ConflictError",
    "ConstraintError",
    "DuplicateKeyError",
    "InvalidRequestError",
    "Json",
    "KalamError",
    "LimitError",
    "NotFoundError",
    "Params",
    "PermissionDeniedError",
    "Result",
    "Row",
    "Statement",
    "UnavailableError",
]

from collections.abc import Iterator
from contextlib import contextmanager

from sqlalchemy import Engine, text
from sqlalchemy.orm import Session


@contextmanager
def as_user(engine: Engine, user: str) -> Iterator[Session]:
    with Session(engine) as session, session.begin():
        session.execute(text("SET kalam_user = :user"), {"user": user})
        yield session

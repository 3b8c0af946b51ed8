from contextlib import contextmanager

from sqlalchemy import text
from sqlalchemy.orm import Session


@contextmanager
def as_user(engine, user):
    with Session(engine) as session, session.begin():
        session.execute(text("SET kalam_user = :user"), {"user": user})
        yield session

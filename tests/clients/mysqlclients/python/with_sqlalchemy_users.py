"""Acts for two users through SQLAlchemy, on one connection. Only KalamDB can run this."""

import sqlalchemy as sa
from sqlalchemy.orm import DeclarativeBase, Session, mapped_column

from database import SQLALCHEMY_URL, equal, fails
from sqlalchemy_user import as_user


class Base(DeclarativeBase):
    pass


class Note(Base):
    __tablename__ = "notes"
    id = mapped_column(sa.Integer, primary_key=True)
    body = mapped_column(sa.Text, nullable=False)


engine = sa.create_engine(SQLALCHEMY_URL, pool_size=1, max_overflow=0)


def bodies(session: Session) -> list[str]:
    return list(session.scalars(sa.select(Note.body)))


for user in ("ana", "ben"):
    with as_user(engine, user) as session:
        session.add(Note(body=f"of {user}"))
    with Session(engine) as session:
        equal(bodies(session), [])
    with fails(InterruptedError), as_user(engine, user) as session:
        equal(bodies(session), [f"of {user}"])
        raise InterruptedError
    with Session(engine) as session:
        equal(bodies(session), [])

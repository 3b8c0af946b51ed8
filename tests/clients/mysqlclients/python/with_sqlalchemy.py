"""Uses SQLAlchemy's ORM and reflection, with migrations by Alembic."""

from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from sqlalchemy.dialects import mysql
from sqlalchemy.orm import DeclarativeBase, Session, mapped_column, relationship, selectinload

from database import BYTES, DOCUMENT, SQLALCHEMY_URL, TEXT, equal, fails


class Base(DeclarativeBase):
    pass


class Chat(Base):
    __tablename__ = "chats"
    __table_args__ = (sa.UniqueConstraint("title", name="chats_title"),)
    id = mapped_column(sa.Integer, primary_key=True)
    title = mapped_column(sa.String(200), nullable=False)
    messages = relationship("Message", order_by="Message.id", passive_deletes="all")


class Message(Base):
    __tablename__ = "messages"
    __table_args__ = (
        sa.Index("messages_by_chat", "chat_id", "sent_at"),
        sa.CheckConstraint("tokens >= 0", name="messages_tokens"),
    )
    id = mapped_column(sa.BigInteger, primary_key=True)
    chat_id = mapped_column(sa.ForeignKey("chats.id", ondelete="CASCADE"), nullable=False)
    reply_to = mapped_column(sa.ForeignKey("messages.id", ondelete="SET NULL"))
    body = mapped_column(sa.Text, nullable=False)
    tokens = mapped_column(sa.Integer, server_default="0", nullable=False)
    sent_at = mapped_column(sa.DateTime, server_default=sa.func.now(), nullable=False)


SAMPLES: list[tuple[sa.types.TypeEngine[Any], object]] = [
    (sa.Boolean(), True),
    (sa.SmallInteger(), -32768),
    (sa.Integer(), -(2**31)),
    (sa.BigInteger(), 2**63 - 1),
    (mysql.BIGINT(unsigned=True), 2**64 - 1),
    (sa.Float(), 1.5),
    (sa.Double(), 0.1),
    (sa.Numeric(20, 4), Decimal("-1234567890123456.7891")),
    (mysql.BIT(12), 2561),
    (sa.String(100), TEXT),
    (sa.Text(), TEXT),
    (sa.LargeBinary(), BYTES),
    (sa.Enum("user", "assistant"), "assistant"),
    (mysql.SET("a", "b", "c"), {"a", "c"}),
    (sa.JSON(), DOCUMENT),
    (sa.Uuid(), UUID(int=2**127 + 1)),
    (mysql.YEAR(), 2024),
    (sa.Date(), date(2024, 2, 29)),
    (sa.Time(), time(12, 34, 56)),
    (mysql.DATETIME(fsp=6), datetime(2024, 2, 29, 12, 34, 56, 789)),
    (sa.TIMESTAMP(), datetime(2024, 2, 29, 12, 34, 56)),
    (sa.Interval(), timedelta(days=3, seconds=5)),
]

engine = sa.create_engine(SQLALCHEMY_URL, pool_pre_ping=True)


def alembic(run: Callable[..., object], *arguments: str) -> None:
    config = Config()
    config.set_main_option("script_location", "alembic_migrations")
    with engine.begin() as connection:
        config.attributes.update(connection=connection, metadata=Base.metadata)
        run(config, *arguments)


def check_types() -> None:
    columns = [sa.Column(f"c{i}", kind) for i, (kind, _) in enumerate(SAMPLES)]
    values = tuple(value for _, value in SAMPLES)
    samples = sa.Table("samples", sa.MetaData(), *columns)
    samples.metadata.create_all(engine)
    with engine.begin() as connection:
        connection.execute(samples.insert().values(values))
        equal(tuple(connection.execute(samples.select()).one()), values)
        tag = samples.c.c14["tags"][1].as_string()
        number = samples.c.c14["n"].as_float()
        equal(tuple(connection.execute(sa.select(tag, number)).one()), ("ü", 1.5))
    reflected = sa.Table("samples", sa.MetaData(), autoload_with=engine)
    equal(
        " ".join(type(column.type).__name__ for column in reflected.c),
        "TINYINT SMALLINT INTEGER BIGINT BIGINT FLOAT DOUBLE DECIMAL BIT VARCHAR TEXT BLOB ENUM "
        "SET JSON CHAR YEAR DATE TIME DATETIME TIMESTAMP DATETIME",
    )
    samples.metadata.drop_all(engine)


def check_rows() -> None:
    with Session(engine) as session, session.begin():
        session.add(Chat(title="Second", messages=[Message(body="one"), Message(body="two")]))
        with fails(sa.exc.IntegrityError, 1452), session.begin_nested():
            session.add(Message(chat_id=2, body="undone"))
            session.flush()
            session.add(Message(chat_id=99, body="orphan"))
        with fails(sa.exc.DBAPIError, 3819), session.begin_nested():
            session.add(Message(chat_id=2, body="negative", tokens=-1))
    with Session(engine) as session, session.begin():
        find = sa.select(Chat).where(Chat.title.ilike("%ECO%")).with_for_update()
        chat = session.scalars(find.options(selectinload(Chat.messages))).one()
        equal([(m.id, m.body, m.tokens) for m in chat.messages], [(2, "one", 0), (3, "two", 0)])
        upsert = mysql.insert(Message).values(id=2, chat_id=2, body="edited")
        session.execute(upsert.on_duplicate_key_update(body=upsert.inserted.body))
        equal(session.scalar(sa.select(Message.body).where(Message.id == 2)), "edited")
        session.delete(chat)
        equal(session.scalars(sa.select(Message.body)).all(), ["old"])


def check_schema() -> None:
    inspector = sa.inspect(engine)
    equal(inspector.get_table_names(), ["alembic_version", "chats", "messages"])
    equal(inspector.get_pk_constraint("messages")["constrained_columns"], ["id"])
    keys = inspector.get_foreign_keys("messages")
    equal(
        [(key["name"], key["referred_table"], key["options"]["ondelete"]) for key in keys],
        [("messages_chat", "chats", "CASCADE"), ("messages_reply", "messages", "SET NULL")],
    )
    equal([c["name"] for c in inspector.get_check_constraints("messages")], ["messages_tokens"])
    alembic(command.check)  # fails if autogenerate finds a difference from the models


alembic(command.upgrade, "1")
with engine.begin() as connection:
    connection.execute(sa.text("INSERT INTO chats (title) VALUES ('First')"))
    connection.execute(sa.text("INSERT INTO message (chat_id, text) VALUES (1, 'old')"))
alembic(command.upgrade, "head")
check_types()
check_rows()
check_schema()
alembic(command.downgrade, "base")
equal(sa.inspect(engine).get_table_names(), ["alembic_version"])

"""Uses PyMySQL with its defaults: no autocommit, and parameters written into the text."""

import json
from datetime import date, datetime, timedelta
from decimal import Decimal
from pathlib import Path

import pymysql

import database
from database import BYTES, DOCUMENT, TEXT, equal, fails

SAMPLE = {
    "id": 1,
    "c_bool": True,
    "c_tiny": -128,
    "c_small": -32768,
    "c_medium": -8388608,
    "c_int": -(2**31),
    "c_big": -(2**63),
    "c_unsigned": 2**64 - 1,
    "c_float": 1.5,
    "c_double": 0.1,
    "c_decimal": Decimal("-1234567890123456.7891"),
    "c_bit": b"\x0a\x01",
    "c_char": "abc",
    "c_varchar": TEXT,
    "c_text": TEXT * 2000,
    "c_binary": b"\x00\xff'\\",
    "c_varbinary": BYTES,
    "c_blob": BYTES * 100,
    "c_enum": "assistant",
    "c_set": "a,c",
    "c_json": json.dumps(DOCUMENT),
    "c_year": 2024,
    "c_date": date(2024, 2, 29),
    "c_time": timedelta(hours=12, seconds=56, microseconds=789),
    "c_datetime": datetime(2024, 2, 29, 12, 34, 56, 789),
    "c_timestamp": datetime(2024, 2, 29, 12, 34, 56, 789000),
}

connection = pymysql.connect(
    host=database.HOST,
    port=database.PORT,
    user=database.USER,
    password=database.PASSWORD,
    database=database.NAME,
)
cursor = connection.cursor()


def query(sql: str, *params: object) -> list[tuple[object, ...]]:
    cursor.execute(sql, params or None)
    return list(cursor.fetchall())


def migrate(file: str) -> None:
    for statement in Path("../schema", file).read_text().split(";")[:-1]:
        cursor.execute(statement)


migrate("up.sql")

query(f"INSERT INTO samples VALUES ({', '.join(['%s'] * len(SAMPLE))})", *SAMPLE.values())
query("INSERT INTO samples (id) VALUES (2)")
connection.commit()
with connection.cursor(pymysql.cursors.SSDictCursor) as streaming:
    streaming.execute("SELECT * FROM samples ORDER BY id")
    full, empty = streaming.fetchall()
equal(json.loads(full.pop("c_json")), DOCUMENT)
for name, value in full.items():
    equal((name, value), (name, SAMPLE[name]))
equal(empty, dict.fromkeys(SAMPLE) | {"id": 2})

query("INSERT INTO chats (title) VALUES (%s)", "First")
equal(cursor.lastrowid, 1)
add = "INSERT INTO messages (chat_id, body) VALUES (%s, %s)"
equal(cursor.executemany(add, [(1, "one"), (1, "two")]), 2)
query("SAVEPOINT nested")
query(add, 1, "undone")
query("ROLLBACK TO SAVEPOINT nested")
with fails(pymysql.IntegrityError, 1452):
    query(add, 99, "orphan")
with fails(pymysql.IntegrityError, 1062):
    query("INSERT INTO chats (title) VALUES ('FIRST')")
connection.commit()
query(add, 1, "rolled back")
connection.rollback()
equal(query("SELECT id, body FROM messages ORDER BY id"), [(1, "one"), (2, "two")])
equal(cursor.execute("UPDATE messages SET body = 'one'"), 1)
query("DELETE FROM chats")
equal(query("SELECT COUNT(*) FROM messages"), [(0,)])
connection.commit()

equal(query("SHOW TABLES"), [("chats",), ("messages",), ("samples",)])
equal(
    [column[:3] for column in query("SHOW COLUMNS FROM messages")],
    [
        ("id", "bigint", "NO"),
        ("chat_id", "int", "NO"),
        ("reply_to", "bigint", "YES"),
        ("body", "mediumtext", "NO"),
        ("tokens", "int", "NO"),
        ("sent_at", "datetime(3)", "NO"),
    ],
)

migrate("down.sql")
equal(query("SHOW TABLES"), [])
connection.ping()
connection.close()

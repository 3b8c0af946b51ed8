"""Uses Django's ORM, its migrations and its auth app."""

import io
import os
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from uuid import UUID

import django
from django.apps import apps
from django.contrib.auth import authenticate
from django.core.management import call_command
from django.db import IntegrityError, connection, models, transaction
from django.db.models import Count, F, Sum, Window
from django.db.models.functions import RowNumber, TruncMinute, TruncMonth

from database import BYTES, DOCUMENT, TEXT, equal, fails

os.environ["DJANGO_SETTINGS_MODULE"] = "django_chat.settings"
django.setup()
User = apps.get_model("auth.User")
Permission = apps.get_model("auth.Permission")
Chat, Message, Sample = (apps.get_model("django_chat", n) for n in ("Chat", "Message", "Sample"))

SAMPLE = {
    "flag": True,
    "small": -32768,
    "integer": -(2**31),
    "big": -(2**63),
    "positive": 2**63 - 1,
    "real": 0.1,
    "decimal": Decimal("-1234567890123456.7891"),
    "char": TEXT,
    "text": TEXT * 2000,
    "binary": BYTES,
    "document": DOCUMENT,
    "uuid": UUID(int=2**127 + 1),
    "address": "2001:db8::1",
    "date": date(2024, 2, 29),
    "time": time(12, 34, 56, 789),
    "moment": datetime(2024, 2, 29, 12, 34, 56, 789, UTC),
    "duration": timedelta(days=3, microseconds=5),
}


def check_types() -> None:
    Sample.objects.create(**SAMPLE)
    equal(Sample.objects.values(*SAMPLE).get(), SAMPLE)
    for lookup, value in {
        "document__tags__1": "ü",
        "document__n__gt": 1,
        "document__ok": True,
        "document__has_key": "none",
        "document__contains": {"tags": ["a"]},
        "char__icontains": "GR",
        "char__contains": "Grüße",
        "char__startswith": "Gr",
        "char__regex": "^Gr",
        "char__iregex": "^gR",
        "moment__date": SAMPLE["date"],
        "moment__week_day": 5,
        "moment__hour": 12,
        "moment__lt": F("moment") + F("duration"),
        "date__year": 2024,
    }.items():
        equal((lookup, Sample.objects.filter(**{lookup: value}).count()), (lookup, 1))
    equal(Sample.objects.filter(char__contains="GR").count(), 0)
    month = Sample.objects.values_list(TruncMonth("moment"), flat=True).get()
    equal(month, datetime(2024, 2, 1, tzinfo=UTC))
    equal(Sample.objects.values_list(TruncMinute("time"), flat=True).get(), time(12, 34))
    assert Sample.objects.explain()


def check_rows() -> None:
    ana = User.objects.create_user("ana", password="secret")
    ana.user_permissions.add(Permission.objects.get(codename="add_message"))
    assert authenticate(username="ana", password="secret").has_perm("django_chat.add_message")

    with transaction.atomic():
        chat, _ = Chat.objects.get_or_create(title="First")
        chat.members.add(ana)
        Message.objects.bulk_create(Message(chat=chat, author=ana, body=b) for b in ("a", "bcd"))
        with fails(IntegrityError, 1452), transaction.atomic():
            chat.messages.create(author=ana, body="undone")
            Message.objects.create(chat_id=99, author=ana, body="orphan")
        with fails(IntegrityError, 1062), transaction.atomic():
            Chat.objects.create(title="FIRST")
        equal(Chat.objects.select_for_update().get(title__iexact="first"), chat)
        equal(chat.messages.update(tokens=F("tokens") + 2), 2)
    numbered = chat.messages.annotate(n=Window(RowNumber(), order_by="id")).order_by("id")
    equal(list(numbered.values_list("n", "body", "length")), [(1, "a", 1), (2, "bcd", 3)])
    totals = Chat.objects.annotate(n=Count("messages"), tokens=Sum("messages__tokens"))
    equal([(c.title, c.n, c.tokens) for c in totals], [("First", 2, 4)])


def check_changes() -> None:
    """Makes the changes of later migrations, on tables that have rows, and reverts them."""
    added = models.PositiveSmallIntegerField(default=7, db_index=True)
    added.set_attributes_from_name("priority")
    body = Message._meta.get_field("body")
    content = models.CharField(max_length=50)
    content.set_attributes_from_name("body")
    content.model = Message
    with connection.schema_editor() as editor:
        editor.add_field(Message, added)
        editor.alter_field(Message, body, content)
        editor.alter_db_table(Message, Message._meta.db_table, "renamed")
        editor.alter_db_table(Message, "renamed", Message._meta.db_table)
        editor.alter_field(Message, content, body)
        editor.remove_field(Message, added)
        editor.remove_index(Message, Message._meta.indexes[0])
        editor.add_index(Message, Message._meta.indexes[0])
    equal(Message.objects.count(), 2)


def check_schema() -> None:
    out = io.StringIO()
    call_command("inspectdb", stdout=out)
    assert "Unable to inspect" not in out.getvalue(), out.getvalue()
    for line in (
        "chat = models.ForeignKey(DjangoChatChat, models.DO_NOTHING)",
        "title = models.CharField(unique=True, max_length=200)",
        "tokens = models.PositiveIntegerField()",
        "decimal = models.DecimalField(max_digits=20, decimal_places=4)",
        "document = models.JSONField()",
        "unique_together = (('chat', 'user'),)",
    ):
        assert line in out.getvalue(), f"{line} is not in\n{out.getvalue()}"


call_command("makemigrations", "django_chat", verbosity=0)
call_command("migrate", verbosity=0)
call_command("check", databases=["default"], fail_level="WARNING")
check_types()
check_rows()
check_changes()
check_schema()
Chat.objects.all().delete()
equal(Message.objects.count(), 0)
call_command("flush", interactive=False, verbosity=0)
for app in ("django_chat", "sessions", "auth", "contenttypes"):
    call_command("migrate", app, "zero", verbosity=0)
equal(connection.introspection.table_names(), ["django_migrations"])

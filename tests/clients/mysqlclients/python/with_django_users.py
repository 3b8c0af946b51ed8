"""Acts for two users through Django, on one connection. Only KalamDB can run this."""

import os

import django
from django.db import models

from database import equal, fails
from django_user import as_user

os.environ["DJANGO_SETTINGS_MODULE"] = "django_chat.settings"
django.setup()


class Note(models.Model):
    body = models.TextField()

    class Meta:
        app_label = "notes"
        db_table = "notes"


for user in ("ana", "ben"):
    with as_user(user):
        Note.objects.create(body=f"of {user}")
    equal(Note.objects.count(), 0)
    with fails(InterruptedError), as_user(user):
        equal(Note.objects.get().body, f"of {user}")
        raise InterruptedError
    equal(Note.objects.count(), 0)

from django.conf import settings
from django.db import models
from django.db.models.functions import Length, Now


class Chat(models.Model):
    title = models.CharField(max_length=200, unique=True)
    members = models.ManyToManyField(settings.AUTH_USER_MODEL)


class Message(models.Model):
    chat = models.ForeignKey(Chat, models.CASCADE, related_name="messages")
    author = models.ForeignKey(settings.AUTH_USER_MODEL, models.PROTECT)
    reply_to = models.ForeignKey("self", models.SET_NULL, null=True)
    body = models.TextField()
    length = models.GeneratedField(
        expression=Length("body"), output_field=models.IntegerField(), db_persist=True
    )
    tokens = models.PositiveIntegerField(default=0)
    sent_at = models.DateTimeField(db_default=Now())

    class Meta:
        indexes = (models.Index(fields=["chat", "-sent_at"], name="messages_newest"),)


class Sample(models.Model):
    flag = models.BooleanField()
    small = models.SmallIntegerField()
    integer = models.IntegerField()
    big = models.BigIntegerField()
    positive = models.PositiveBigIntegerField()
    real = models.FloatField()
    decimal = models.DecimalField(max_digits=20, decimal_places=4)
    char = models.CharField(max_length=100)
    text = models.TextField()
    binary = models.BinaryField()
    document = models.JSONField()
    uuid = models.UUIDField()
    address = models.GenericIPAddressField()
    date = models.DateField()
    time = models.TimeField()
    moment = models.DateTimeField()
    duration = models.DurationField()

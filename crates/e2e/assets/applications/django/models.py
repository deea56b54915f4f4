from django.db import models


class Entry(models.Model):  # type: ignore[misc]
    number = models.BigIntegerField(unique=True)
    created = models.DateTimeField(auto_now_add=True)

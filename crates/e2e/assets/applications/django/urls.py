"""The project's views.

POST /entries with `number` stores an entry.
GET /day?time=TIME&zone=ZONE has the database compute when that day began in a named time zone.
"""

import sys
from datetime import datetime
from zoneinfo import ZoneInfo

from django.db.models import Value
from django.db.models.functions import TruncDay
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt
from journal.models import Entry


def add_entry(request: HttpRequest) -> HttpResponse:
    entry = Entry.objects.create(number=int(request.POST["number"]))
    return JsonResponse({"stored": entry.number}, status=201)


def day(request: HttpRequest) -> HttpResponse:
    start = TruncDay(Value(datetime.fromisoformat(request.GET["time"])), tzinfo=ZoneInfo(request.GET["zone"]))
    return HttpResponse(Entry.objects.values_list(start, flat=True)[0].isoformat())


def handler500(request: HttpRequest) -> HttpResponse:
    return HttpResponse(repr(sys.exc_info()[1]), status=500)


urlpatterns = [path("entries", csrf_exempt(add_entry)), path("day", day)]

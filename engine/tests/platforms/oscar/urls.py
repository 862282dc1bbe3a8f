"""The shop's routes, and ways in for a test: changes of the stock, and a crash before a commit."""

import os
import signal

from django.apps import apps
from django.conf import settings
from django.http import HttpResponse
from django.urls import include, path
from oscar.apps.checkout.signals import post_checkout
from oscar.core.loading import get_model


def restock(request):
    record = get_model("partner", "StockRecord").objects.get(partner_sku=request.GET["sku"])
    record.num_in_stock = int(request.GET["units"])
    record.num_allocated = int(request.GET.get("allocated", record.num_allocated or 0))
    record.save()
    return HttpResponse()


def recreate(request):
    record = get_model("partner", "StockRecord").objects.get(partner_sku=request.GET["sku"])
    record.delete()
    record.num_in_stock, record.num_allocated = int(request.GET["units"]), 0
    record.save()
    return HttpResponse()


def crash(request, **_):
    if "Crash" in request.headers:
        os.kill(os.getpid(), signal.SIGKILL)


post_checkout.connect(crash)
urlpatterns = [
    path("i18n/", include("django.conf.urls.i18n")),
    path("restock", restock),
    path("recreate", recreate),
    path("", include(apps.get_app_config("oscar").urls[0])),
]
exec(settings.GUIDE[1])  # noqa: S102

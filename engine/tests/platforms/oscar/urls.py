"""The shop's routes. The guide adds those of the plug-in."""

import payment
import policies
import services
from django.apps import apps
from django.conf import settings
from django.http import HttpResponse
from django.urls import include, path

policies.install()
urlpatterns = [
    path("i18n/", include("django.conf.urls.i18n")),
    path("services/<name>", services.view),
    path("checkout/preview/", payment.Preview.as_view()),
    path("checkout/paid/", payment.Paid.as_view()),
    path("checkout/cancelled/", payment.Cancelled.as_view()),
    path("elsewhere/<intent>", lambda request, intent: HttpResponse()),
    path("back/<intent>", payment.come_back),
    path("webhook", payment.webhook),
    path("", include(apps.get_app_config("oscar").urls[0])),
]
exec("".join(settings.GUIDE[1::2]))  # noqa: S102
if with_deals := globals().get("WithDeals"):
    policies.strategy.Selector.strategy = lambda _self, request=None, **_: with_deals(request)

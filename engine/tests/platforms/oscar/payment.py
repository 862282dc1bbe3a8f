"""The shop's payments. The header `Payment` chooses a card or another site. Otherwise it bills."""

import hmac
import http.client
import json
import os
import signal
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.views.decorators.csrf import csrf_exempt
from oscar.apps.order.exceptions import UnableToPlaceOrder
from oscar.apps.payment.exceptions import RedirectRequired
from oscar.core.loading import get_class, get_model


class Preview(get_class("checkout.views", "PaymentDetailsView")):
    preview = True

    def handle_payment(self, order_number: int, total: Any, **_: Any) -> None:
        if way := self.request.headers.get("Payment"):
            metadata = {"metadata[basket]": self.request.basket.pk, "metadata[order]": order_number}
            cents = int(total.incl_tax * 100)
            key = f"{order_number}/{cents}"
            intent = ask("POST", "/v1/payment_intents", key, amount=cents, currency="eur", **metadata)
            if way == "elsewhere":
                raise RedirectRequired(f"/elsewhere/{intent['id']}")
            ask("POST", f"/pay/{intent['id']}")

    def handle_successful_order(self, order: Any) -> HttpResponse:
        die_if_armed("before_commit")
        return super().handle_successful_order(order)


class Paid(Preview):
    """A page for the way back that passes the frozen basket through Oscar's checkout."""

    def check_pre_conditions(self, request: HttpRequest) -> None:
        self.frozen = self.get_submitted_basket()
        self.frozen.strategy = request.strategy
        current, request.basket = request.basket, self.frozen
        try:
            super().check_pre_conditions(request)
        finally:
            # Oscar cannot merge a basket that was never saved.
            request.basket = current if current.pk else self.frozen

    def post(self, request: HttpRequest) -> HttpResponse:
        return self.submit(**self.build_submission(basket=self.frozen))


class Cancelled(Preview):
    """The payment service sends a buyer here who does not pay."""

    def get_pre_conditions(self, request: HttpRequest) -> tuple[()]:
        return ()

    def get(self, request: HttpRequest) -> HttpResponse:
        # Oscar cannot merge a basket that was never saved.
        request.basket.save()
        self.restore_frozen_basket()
        request.cookies_to_delete.append("oscar_open_basket")
        return HttpResponse()


@csrf_exempt
def webhook(request: HttpRequest) -> HttpResponse:
    signed = dict(it.split("=") for it in request.headers["Stripe-Signature"].split(","))
    text = f"{signed['t']}.".encode() + request.body
    assert hmac.new(b"whsec_test", text, "sha256").hexdigest() == signed["v1"]
    try:
        place_order(json.loads(request.body)["data"]["object"], None)
    except UnableToPlaceOrder:
        return HttpResponse(status=409)
    return HttpResponse()


def come_back(request: HttpRequest, intent: str) -> HttpResponse:
    try:
        place_order(ask("GET", f"/v1/payment_intents/{intent}"), request)
    except UnableToPlaceOrder as error:
        return HttpResponse(str(error))
    return HttpResponse()


@transaction.atomic
def place_order(intent: dict[str, Any], request: HttpRequest | None) -> None:
    baskets = get_model("basket", "Basket").objects.select_for_update()
    basket = baskets.get(pk=intent["metadata"]["basket"])
    if basket.is_submitted:
        return
    transaction.on_commit(lambda: die_if_armed("after_commit"))
    basket.strategy = get_class("partner.strategy", "Selector")().strategy(request)
    order_of(basket, request).notes.create(message=intent["id"], note_type="Payment")
    die_if_armed("before_commit")


def order_of(basket: Any, request: HttpRequest | None = None) -> Any:
    shipping = get_class("shipping.methods", "Free")()
    charge = shipping.calculate(basket)
    total = get_class("checkout.calculators", "OrderTotalCalculator")().calculate(basket, charge)
    creator = get_class("order.utils", "OrderCreator")()
    order = creator.place_order(basket, total, shipping, charge, request=request)
    basket.submit()
    return order


def die_if_armed(when: str) -> None:
    if Path(os.environ["SHOP_FILES"], when).exists():
        os.kill(os.getpid(), signal.SIGKILL)


def ask(method: str, path: str, key: str = "", **form: object) -> dict[str, Any]:
    with closing(http.client.HTTPConnection(urlsplit(os.environ["SHOP_PAYMENTS"]).netloc)) as link:
        link.request(method, path, urlencode(form), {"Idempotency-Key": key})
        return json.load(link.getresponse())

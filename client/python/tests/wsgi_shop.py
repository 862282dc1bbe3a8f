"""A shop for gunicorn. A POST buys a unit, and a GET consumes as many sales as its query says."""

import os
import threading
from collections.abc import Callable

import sluice

PRODUCT = os.environ["PRODUCT"]
login = {"ca_file": os.environ["CA_FILE"], "token": os.environ["TOKEN"]}
client = sluice.Client(os.environ["NODES"], timeout=60, attempt_timeout=60, **login)
shop = sluice.Shop(client)
client.put_product(PRODUCT, stock=100)
client.create_group(PRODUCT, kinds=["confirmed"])


def consume(count: int) -> str:
    def handle(event: sluice.Event) -> None:
        if event.product == PRODUCT:
            sales.add(event.id)
        if len(sales) == count:
            stop.set()

    sales, stop = set(), threading.Event()
    client.consume(PRODUCT, handle, stop=stop)
    return "consumed"


def application(request: dict, respond: Callable) -> list[bytes]:
    if request["REQUEST_METHOD"] == "POST":
        held = shop.hold(client.new_id(), "ada", {PRODUCT: 1})
        body = type(shop.settle(held.reference, "pi_1")).__name__
    else:
        body = consume(int(request["QUERY_STRING"]))
    respond("200 OK", [("Content-Length", str(len(body)))])
    return [body.encode()]

import os
import signal
import threading

import sluice
from sluice.shop import CustomerForgotten, ItemSold, ShopEvent


def handle(event: ShopEvent) -> None:
    if isinstance(event, ItemSold):
        print("sold", event.order, flush=True)
    elif isinstance(event, CustomerForgotten):
        print("erase", event.user, flush=True)


stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())
with sluice.Shop(os.environ["SLUICE_NODES"]) as shop:
    shop.consume("orders", handle, stop=stop)

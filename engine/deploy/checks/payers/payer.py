"""payer.py NODES CA_FILE PRODUCT: makes one call of `Shop` for each line, and prints its result."""

import os
import sys

import sluice
from sluice.shop import Held, Kept, Sold

NODES, CA_FILE, PRODUCT = sys.argv[1:]


def execute(shop: sluice.Shop, call: str, first: str, second: str) -> object:
    if call == "hold":
        held = shop.hold(f"cart-of-{first}", first, {PRODUCT: 1}, ticket=second)
        return f"held {held.reference}" if isinstance(held, Held) else held
    if call == "paying":
        kept = shop.paying(first, slow=second == "slow")
        return "kept" if isinstance(kept, Kept) else kept
    sold = shop.settle(first, second)
    return f"sold {sold.repeated}".lower() if isinstance(sold, Sold) else sold


with sluice.Client(NODES, token=os.environ["TOKEN"], ca_file=CA_FILE, timeout=60) as client:
    for line in sys.stdin:
        print(execute(sluice.Shop(client), *line.split()), flush=True)

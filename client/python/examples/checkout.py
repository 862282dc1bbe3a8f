import os

import sluice
from sluice.shop import Held, Sold

cart = os.environ["CART"]
with sluice.Shop(os.environ["SLUICE_NODES"]) as shop:
    match shop.hold(cart, "ada", {"SNK-AIR-42": 1}):
        case Held(reference):
            # Ada pays here, with the reference as the idempotency key.
            result = shop.settle(reference, f"payment-of-{cart}")
            print(f"sold {result.order}" if isinstance(result, Sold) else result.message)
        case refusal:
            print(refusal.message)

import os

import sluice

with sluice.Client(os.environ["SLUICE_NODES"]) as client:
    hold = client.hold_cart(os.environ["CART"], "ada", {"SNK-AIR-42": 1})
    print("cart:", hold.status)
    if hold.status == "reserved":
        # Ada pays here, with the hold's id and version as the idempotency key.
        print(client.confirm(hold.id, version=hold.version).status)

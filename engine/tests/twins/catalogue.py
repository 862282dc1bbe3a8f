"""What the shop sells, and what its staff change later.

Each hold lasts for whole hours, unless it expires at once. `counterparts.py` relies on that.
"""

import time
from dataclasses import dataclass

from steps import Action, Apply, Call


@dataclass(frozen=True)
class Addition:
    """A further line for the present file of a drop."""

    drop: str
    line: str


BUNDLE = "GAME SET"
PARTS = {"CONSOLE": 1, "PAD": 2}
EVERYDAY_STOCKS = {"TEE": 60, "CAP": 30, "VINYL": 40, "SOCKS": 90, "BAG": 70}
EVERYDAY_STOCKS |= {"CONSOLE": 60, "PAD": 120, BUNDLE: 90}
STOCKS = EVERYDAY_STOCKS | {"SNK-42": 6, "SNK-43": 60, "SNK-44": 80, "JACKET": 300}
OUTSIDE_DROPS = ["SOCKS", "CONSOLE"]
CUSTOMERS = [f"{name}@example.com" for name in ("ada", "Bob", "cy", "dee", "eve", "fay", "Jörg")]
CARDS = [f"card:0000000a-{number:016x}" for number in range(1, 6)]

# How often buyers choose each product that needs no ticket.
DEMAND = {"SNK-42": 2, "SNK-43": 3, "SNK-44": 3, "BAG": 3, BUNDLE: 2}
DEMAND |= {"TEE": 1, "CAP": 1, "SOCKS": 1}

# The stock ends one size, the quota another, and only the limits the third.
AIR = """
limit = 9
key_limits.card = {{ {card} }}
each_product.hold = "1h"
products.SNK-42 = {{ stock = 6 }}
products.SNK-43 = {{ stock = 60, quota = {quota} }}
products.SNK-44 = {{ stock = 80, limit = 5 }}
"""

# It has a unit for each visitor, and no ticket or absence ends during the test.
ROOM = """
products.JACKET = { stock = 300, quota = 200, limit = 3, hold = "2h" }
waiting_room = { rate = "1000/s", wave = "500ms", ticket_time = "1h", absence = "1h" }
"""

# It begins while its products are in carts.
SUMMER = f"""
limit = 7
each_product.hold = "3h"
products.BAG = {{ quota = 20 }}
products."{BUNDLE}" = {{ limit = 4 }}
"""

# It has no limit at first, so each later one must count the earlier buyers.
OUTLET = """
products.TEE = { hold = "2h" }
products.CAP = { hold = "2h" }
"""

CLUB = """
needs_ticket = true
products.VINYL = { limit = 2, hold = "2h", tiers.1 = { limit = 4, set_aside = 18 } }
"""

FIRST_CARD_LIMIT = "limit = 6, required = false"
FIRST_DROPS = [Apply("air", AIR.format(card=FIRST_CARD_LIMIT, quota=8)), Apply("room", ROOM)]
FIRST_DROPS += [Apply("outlet", OUTLET), Apply("club", CLUB)]

# A period that does not end during the test.
PERIOD_H = min(range(100, 110), key=lambda hours: time.time() % (hours * 3600))

LATER_CHANGES: list[Action | Addition] = [
    Apply("summer", SUMMER),
    Apply("air", AIR.format(card="limit = 10, required = true", quota=14)),
    Apply("air", AIR.format(card="limit = 9, required = false, keep_count = true", quota=18)),
    Addition("outlet", f'key_limits.user = {{ limit = 5, renews = "{PERIOD_H}h" }}'),
    Call("PATCH", "products/SOCKS", {"per_user_limit": 7}),
    Call("PATCH", "products/PAD", {"per_user_limit": 10}),
    Addition("outlet", "limit = 8"),
    Addition("outlet", "key_limits.card = { limit = 8, required = false, keep_count = true }"),
]

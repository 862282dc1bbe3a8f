"""A consumer of the raffle in docs/operate/backup.md. It is started once, before the disaster."""

import os
from pathlib import Path

from sluice import Shop
from sluice.shop import CartOffered


def handle(event):
    if isinstance(event, CartOffered):
        print(f"To {event.user}: You have won.")


token = Path(os.environ["SLUICE_TOKEN_FILE"]).read_text().strip()
shop = Shop([f"https://db{number}:7380" for number in (1, 2, 3)], token=token, ca_file=os.environ["SLUICE_TRUST"])
shop.consume("raffle", handle)

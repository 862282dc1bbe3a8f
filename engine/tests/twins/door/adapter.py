"""What the twins need from a shop. Pass an `Adapter` to `twins.check`."""

import re
from abc import ABC, abstractmethod
from contextlib import AbstractAsyncContextManager
from pathlib import Path

from .browser import Browser

REPOSITORY = Path(__file__).resolve().parents[4]
# The product that belongs to no drop.
SOCKS = "SOCKS"
# The stock of each product, which is enough for all buyers.
UNITS = 1000

Goods = dict[str, int]


def printed(page: str, name: str) -> str:
    """The last block after `<!-- file: NAME -->` in a page such as `guides/door.md`."""
    text = (REPOSITORY / "docs" / page).read_text(encoding="utf-8")
    blocks = re.findall(rf"(?s)<!-- file: {re.escape(name)} -->\n```\w*\n(.*?)```", text)
    assert blocks, f"{page} prints no {name}"
    return str(blocks[-1])


class Told(Exception):
    """The shop has said no, in these words. `link` is the way to a room, if it shows one."""

    def __init__(self, text: str, link: str | None = None) -> None:
        super().__init__(text)
        self.text = text
        self.link = link


class Shopper(ABC):
    """One buyer's clicks. She begins as a guest, and does not know whether there is a door.

    Each method raises `Told` if the shop refuses, and lets the browser's exceptions pass. It is
    then called again, so it must be safe to repeat from its start.
    """

    @abstractmethod
    async def put(self, product: str, quantity: int) -> None:
        """Makes this the quantity in her cart. 0 removes the product."""

    @abstractmethod
    async def empty(self) -> None: ...

    @abstractmethod
    async def log_in(self) -> None:
        """Logs in to an account of her own, and keeps the cart."""

    @abstractmethod
    async def check_out(self) -> None:
        """Goes up to the last step before the payment. Sluice then holds the drop's goods."""

    @abstractmethod
    async def go_back(self) -> None:
        """Returns from the checkout to her cart. She does so before she changes it or logs in."""

    @abstractmethod
    async def pay(self) -> Goods:
        """Follows `check_out`. Returns her order with the socks, as the shop has recorded it."""


class Adapter(ABC):
    """A shop that is set up as its guide says. It runs twice, one twin after the other."""

    name: str

    @abstractmethod
    def drop_file(self) -> str:
        """The guide's drop, with its waiting room. The twins derive the other weeks from it."""

    @abstractmethod
    def rules_file(self) -> str:
        """The guide's rules. It is called while the shop runs, so it can put in a product's id."""

    @abstractmethod
    def running(self, node: str, products: list[str]) -> AbstractAsyncContextManager[str]:
        """Starts a new shop for the node with this HTTP URL, and gives the shop's URL.

        It sells `UNITS` of `SOCKS` and of each product. A shop with a stock of its own hands the
        products over to Sluice. For any other shop, the drop's file creates them.
        """

    @abstractmethod
    async def shopper(self, browser: Browser, name: str) -> Shopper:
        """A new buyer with a name such as `buyer7`. All of them shop at the same time."""

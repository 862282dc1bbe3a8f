"""Runs `shop.py` as the tutorial prints it, with the files of the tutorial or of a guide.

The tutorial sells one fixed pair. Here its `hold` reads the goods from a file with the cart's name,
which stands for a session. It has no page to empty a cart, so the shopper calls `release`.
"""

import asyncio
import re
import signal
import socket
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from urllib.request import Request

from programs import DEADLINE_S, start, stop

from .adapter import REPOSITORY, SOCKS, UNITS, Adapter, Goods, Shopper, Told, printed
from .browser import Browser
from .plans import changed
from .site import await_page

sys.path.append(str(REPOSITORY / "client/python"))
import sluice
from sluice.shop import PaidCart, Released

TUTORIAL = "start/tutorial.md"


class TutorialShop(Adapter):
    def __init__(self, page: str) -> None:
        self.name = page
        self.page = page

    def drop_file(self) -> str:
        text = (REPOSITORY / "docs" / self.page).read_text(encoding="utf-8")
        appended = "".join(re.findall(r"(?m)^\$ printf '(.*)' >> drop.toml", text))
        return printed(self.page, "drop.toml") + appended.replace(r"\n", "\n")

    def rules_file(self) -> str:
        return printed(self.page, "rules.toml")

    @asynccontextmanager
    async def running(self, node: str, products: list[str]) -> AsyncIterator[str]:
        with ExitStack() as cleanup:
            self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
            self.shop = cleanup.enter_context(sluice.Shop(node, timeout=DEADLINE_S / 2))
            self.shop.client.set_stock(SOCKS, UNITS)
            changes = {port: keep_port(cleanup) for port in ("8000", "8100")}
            changes['"http://127.0.0.1:7380"'] = f'"{node}", timeout={DEADLINE_S / 2}'
            changes['{"SNK-AIR-42": 1}'] = "eval(open(cart).read())"
            pattern = "|".join(map(re.escape, changes))
            python = ["env", f"--chdir={self.folder}", f"PYTHONPATH={REPOSITORY}/client/python"]
            provider = (REPOSITORY / "client/examples/provider.py").read_text(encoding="utf-8")
            for port, code in {"8100": provider, "8000": printed(TUTORIAL, "shop.py")}.items():
                program = re.sub(pattern, lambda it: changes[it[0]], code)
                process = start([*python, sys.executable, "-Bc", program], self.folder / "log")
                cleanup.callback(stop, process, signal.SIGKILL)
                await await_page(f"http://127.0.0.1:{changes[port]}/")
            yield f"http://127.0.0.1:{changes['8000']}"

    async def shopper(self, browser: Browser, name: str) -> Shopper:
        [cart] = re.findall(r'name="cart" value="(.*?)"', (await browser.send("GET", "/")).text)
        return TutorialShopper(self.shop, browser, name, self.folder / cart)


class TutorialShopper(Shopper):
    def __init__(self, shop: sluice.Shop, browser: Browser, account: str, session: Path) -> None:
        self.shop = shop
        self.browser = browser
        self.account = account
        self.user = f"guest-{account}"
        self.session = session
        self.goods: Goods = {}
        self.payment = ""

    async def put(self, product: str, quantity: int) -> None:
        self.goods = changed(self.goods, product, quantity)

    async def empty(self) -> None:
        self.goods = {}
        result = await asyncio.to_thread(self.shop.release, self.session.name, self.user)
        if not isinstance(result, Released):
            raise Told(result.message)

    async def log_in(self) -> None:
        self.user = self.account

    async def check_out(self) -> None:
        self.session.write_text(repr(self.goods), encoding="utf-8")
        offers = [await asyncio.to_thread(self.shop.offer, it) for it in self.goods]
        query = "&".join(f"drop={offer.room}" for offer in offers if offer.room)
        path = f"/checkout?{query}" if query else "/other-goods"
        form = {"cart": self.session.name, "name": self.user}
        page = await self.browser.send("POST", path, form=form)
        link = re.search(r'href="(.*?)"', page.text)
        if not link or "Pay now" not in page.text:
            raise Told(page.text, link[1] if link else None)
        self.payment = link[1]

    async def go_back(self) -> None:
        """The browser shows the form from its history."""

    async def pay(self) -> Goods:
        await asyncio.to_thread(self.browser.exchange, Request(self.payment, b"card=good"))
        page = await self.browser.send("GET", f"/paid?payment={self.payment.split('/')[-1]}")
        if "Thank you" not in page.text:
            raise Told(page.text)
        order = await asyncio.to_thread(self.shop.show, self.session.name)
        assert isinstance(order, PaidCart) and order.user == self.account, order
        return {it.product: it.quantity for it in order.items}


def keep_port(cleanup: ExitStack) -> str:
    """Linux gives a bound port to nobody by chance, but to a server that asks for its number."""
    kept = cleanup.enter_context(socket.socket())
    kept.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    kept.bind(("127.0.0.1", 0))
    return str(kept.getsockname()[1])

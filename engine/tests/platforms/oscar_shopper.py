"""Oscar for the twins of the door, with the files of its guide."""

import html
import json
import re
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

from oscar_shop import ADDRESS, OscarBuyer, OscarShop, alerts

sys.path.append(str(Path(__file__).parents[1] / "twins"))
from door.adapter import SOCKS, UNITS, Adapter, Goods, Shopper, Told, printed
from door.browser import Browser, Page, SentToRoom

ORDERED = """
    SELECT partner_sku, quantity FROM order_line JOIN order_order AS it ON it.id = order_id
    WHERE number = '{}'"""


def path_to_add(product: str) -> str:
    return f"/basket/add/{OscarBuyer.products[product].split('_')[1]}/"


def link_to_room(page: Page) -> str | None:
    found = re.search(r'href="(/_sluice/[^"]*wait[^"]*)"', page.text)
    return found and html.unescape(found[1])


class OscarShopper(Shopper):
    def __init__(self, shop: OscarShop, browser: Browser, email: str) -> None:
        self.shop, self.browser, self.email = shop, browser, email
        self.page: Page | None = None

    @property
    def reads(self) -> str:
        return alerts(self.page.text)

    async def get(self, path: str) -> None:
        self.page = await self.browser.send("GET", path)

    async def post(self, path: str, headers: dict | None = None, **form: object) -> None:
        if not self.browser.cookie("csrftoken"):
            await self.get("/accounts/login/")
        form["csrfmiddlewaretoken"] = self.browser.cookie("csrftoken")
        self.page = await self.browser.send("POST", path, form=form, headers=headers)
        if self.page.status == 403 and (link := link_to_room(self.page)):
            raise SentToRoom(link)
        assert self.page.status == 200, self.page

    def expect(self, path: str) -> None:
        if not self.page.path.startswith(path):
            raise Told(self.reads, link_to_room(self.page))

    async def add(self, product: str, quantity: int = 1) -> None:
        await self.post(path_to_add(product), quantity=quantity)
        if "been added to your basket" not in self.reads:
            raise Told(self.reads)

    async def open_basket(self) -> dict[str, str]:
        await self.get("/basket/")
        return dict(re.findall(r'name="(form-[\w-]+)" value="(\w+)"', self.page.text))

    async def put(self, product: str, quantity: int) -> None:
        form = await self.open_basket()
        lines = re.findall(r'<h3><a href="/catalogue/(\w+)/"', self.page.text)
        if (slug := OscarBuyer.products[product]) in lines:
            await self.post("/basket/", **form | {f"form-{lines.index(slug)}-quantity": quantity})
        elif quantity:
            await self.add(product, quantity)

    async def empty(self) -> None:
        if form := await self.open_basket():
            await self.post("/basket/", **form | {it: 0 for it in form if it.endswith("quantity")})

    async def log_in(self) -> None:
        form = {"username": self.email, "password": "secret", "redirect_url": "/basket/"}
        form = {f"login-{name}": value for name, value in form.items()}
        await self.post("/accounts/login/", login_submit=1, **form)
        self.expect("/basket/")

    async def check_out(self) -> None:
        self.page = None
        await self.get("/checkout/")
        if self.page.path == "/checkout/":
            await self.post("/checkout/", username=f"guest-{self.email}", options="anonymous")
        self.expect("/checkout/shipping-address/")
        await self.post(self.page.path, **ADDRESS, postcode="10115", country="DE")
        self.expect("/checkout/payment-details/")

    async def go_to_payment(self) -> None:
        await self.post("/checkout/preview/", {"Payment": "elsewhere"}, action="place_order")
        self.expect("/elsewhere/")

    async def go_back(self) -> None:
        """If she has come so far, she cancels on the page of the payment service."""
        if self.page and self.page.path == "/checkout/payment-details/":
            await self.go_to_payment()
            await self.get("/checkout/cancelled/")

    async def pay(self) -> Goods:
        await self.post("/checkout/preview/", {"Payment": "card"}, action="place_order")
        self.expect("/checkout/thank-you/")
        number = re.search(r"Order (\d+): confirmation", self.page.text)[1]
        return dict(await self.shop.rows(ORDERED.format(number)))


class OscarAdapter(Adapter):
    name = "oscar"

    def __init__(self, shop: OscarShop) -> None:
        self.shop = shop

    def drop_file(self) -> str:
        return printed("guides/oscar.md", "drop.toml")

    def rules_file(self) -> str:
        return self.rules_for(self.products)

    def rules_for(self, products: list[str]) -> str:
        paths = json.dumps([path_to_add(it).rstrip("/") for it in products])
        return re.sub(r"(?m)^path = .*", f"path = {paths}", printed("guides/oscar.md", "rules.toml"))

    @asynccontextmanager
    async def running(self, node: str, products: list[str]) -> AsyncIterator[str]:
        self.products = products
        async with self.shop.running([SimpleNamespace(http=node)], timeout_ms=60_000):
            for product in products:
                await self.shop.create(product, UNITS, True)
            # Oscar's analytics fail if two requests create the counters of a product at once.
            for product in [*products, SOCKS]:
                await self.shop.buyer().available(product)
            yield self.shop.url

    async def shopper(self, browser: Browser, name: str) -> OscarShopper:
        email = f"{name}@example.org"
        await self.shop.call("add_customer", email=email)
        return OscarShopper(self.shop, browser, email)

"""The door's twins in the shop of the guide to Spring Boot: see ../twins/run_door.py."""

import argparse
import asyncio
import sys
import uuid
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

import world
from spring_shop import SpringShop

sys.path.append(str(Path(__file__).resolve().parents[1] / "twins"))
from door import twins
from door.adapter import SOCKS, UNITS, Adapter, Shopper, Told, printed
from door.browser import Browser
from door.plans import changed


class SpringShopper(Shopper):
    """This storefront keeps the cart in the browser."""

    def __init__(self, shop, browser, account):
        self.shop = shop
        self.browser = browser
        self.account = account
        self.cart = {"id": str(uuid.uuid4()), "user": f"guest-{account}"}
        self.goods = {}

    async def post(self, path):
        items = [{"product": it, "quantity": units} for it, units in self.goods.items()]
        page = (await self.browser.send("POST", path, json=self.cart | {"items": items})).json()
        if "refusal" in page:
            raise Told(page["refusal"], page.get("link") or None)
        return page

    async def show_cart(self):
        self.checkout = (await self.post("/cart"))["checkout"]

    async def put(self, product, quantity):
        self.goods = changed(self.goods, product, quantity)
        await self.show_cart()

    async def empty(self):
        self.goods = {}
        await self.show_cart()

    async def log_in(self):
        self.cart["user"] = self.account

    async def check_out(self):
        self.intent = (await self.post(self.checkout))["intent"]

    async def go_back(self):
        await self.show_cart()

    async def pay(self):
        async def is_packed():
            return len(await self.parcels()) >= len(self.goods)

        await self.shop.payments.charge(self.intent)
        page = await self.browser.send("GET", f"/return?intent={self.intent}")
        if "Thank you" not in page.text:
            raise Told(page.text)
        await world.until(f"{self.account} has parcels with {self.goods}", is_packed, 0.5)
        return dict(await self.parcels())

    async def parcels(self):
        sql = f"""SELECT sku, quantity FROM parcels NATURAL JOIN payments
            WHERE state = 'captured' AND payment = '{self.intent}'"""
        return await self.shop.postgres.rows(self.shop.database, sql)


class SpringAdapter(Adapter):
    name = "spring"

    def __init__(self, shop):
        self.shop = shop

    def drop_file(self):
        return printed("guides/door.md", "drop.toml")

    def rules_file(self):
        return printed("guides/spring.md", "rules.toml")

    @asynccontextmanager
    async def running(self, node, products):
        await Browser(node, "127.0.0.1").send("PUT", f"/v1/products/{SOCKS}", json={"stock": UNITS})
        async with self.shop.running([SimpleNamespace(http=node)], timeout_ms=60_000):
            yield self.shop.url

    async def shopper(self, browser, name):
        return SpringShopper(self.shop, browser, name)


async def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("sluice", type=Path)
    parser.add_argument("--brief", action="store_true", help="shorten `ticket_time` and `wave`")
    options = parser.parse_args()
    async with world.postgres() as postgres:
        shop = SpringShop(options.folder, postgres)
        await shop.populate()
        await twins.check(SpringAdapter(shop), options.sluice, range(20), options.brief)


asyncio.run(main())

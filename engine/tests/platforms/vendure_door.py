"""Vendure as a shop of the door's twins. Its buyers make the calls that the guide teaches."""

import argparse
import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

import world
from shops import pages_are_current
from vendure_shop import VendureShop

sys.path.append(str(Path(__file__).parents[1] / "twins"))
from door import twins
from door.adapter import UNITS, Adapter, Goods, Shopper, Told, printed
from door.browser import Browser, SentToRoom

GUIDE = "guides/vendure.md"
ORDER = """state customer { id } sluiceTurnEndsAt sluiceHeldUntil
    lines { id quantity productVariant { sku } }"""
ERROR = """... on ErrorResult { message ... on OrderStateTransitionError { transitionError }
    ... on PaymentFailedError { paymentErrorMessage } }"""


def goods_of(order: dict | None) -> Goods:
    return {it["productVariant"]["sku"]: it["quantity"] for it in order["lines"]} if order else {}


class VendureShopper(Shopper):
    def __init__(self, browser: Browser, name: str) -> None:
        self.browser = browser
        self.name = name
        self.headers: dict[str, str] = {}

    async def ask(self, query: str, room: str | None = None) -> dict:
        path = f"/shop-api?drop={room}" if room else "/shop-api"
        page = await self.browser.send("POST", path, json={"query": query}, headers=self.headers)
        if link := page.headers["Sluice-Wait"]:
            raise SentToRoom(link)
        if token := page.headers["vendure-auth-token"]:
            self.headers["Authorization"] = f"Bearer {token}"
        assert "errors" not in page.json(), page.text
        [result] = page.json()["data"].values()
        return result

    async def change(self, mutation: str, room: str | None = None) -> dict:
        result = await self.ask(f"mutation {{ {mutation} {{ ... on Order {{ {ORDER} }} {ERROR} }} }}", room)
        if "message" in result:
            raise Told(list(result.values())[-1])
        return result

    async def order(self) -> dict:
        return await self.ask(f"{{ activeOrder {{ {ORDER} }} }}") or {"state": None, "lines": []}

    async def put(self, product: str, quantity: int) -> None:
        page = await self.ask(f'{{ product(slug: "{product.lower()}") {{ variants {{ id sluiceRoom }} }} }}')
        [variant] = page["variants"]
        lines = (await self.order())["lines"]
        line = next((it for it in lines if it["productVariant"]["sku"] == product), None)
        room = None if line and quantity <= line["quantity"] else variant["sluiceRoom"]
        if line and quantity:
            await self.change(f"adjustOrderLine(orderLineId: {line['id']}, quantity: {quantity})", room)
        elif line:
            await self.change(f"removeOrderLine(orderLineId: {line['id']})")
        elif quantity:
            await self.change(f"addItemToOrder(productVariantId: {variant['id']}, quantity: {quantity})", room)

    async def empty(self) -> None:
        await self.change("removeAllOrderLines")

    async def log_in(self) -> None:
        before = goods_of(await self.order())
        login = f'login(username: "{self.name}@example.org", password: "secret")'
        assert await self.ask(f"mutation {{ {login} {{ __typename }} }}") == {"__typename": "CurrentUser"}
        # Vendure drops the order of a guest who has given her name, so she fills her cart again.
        for product in sorted(before.keys() - goods_of(await self.order()).keys()):
            await self.put(product, before[product])

    async def check_out(self) -> None:
        order = await self.order()
        if order["state"] != "AddingItems":
            return
        if not order["customer"]:
            name = f'emailAddress: "guest-{self.name}@example.org", firstName: "A", lastName: "B"'
            await self.change(f"setCustomerForOrder(input: {{{name}}})")
        await self.change('setOrderShippingAddress(input: {streetLine1: "1 St", countryCode: "DE"})')
        await self.change("setOrderShippingMethod(shippingMethodId: [1])")
        await self.change('transitionOrderToState(state: "ArrangingPayment")')

    async def go_back(self) -> None:
        if (await self.order())["state"] == "ArrangingPayment":
            await self.change('transitionOrderToState(state: "AddingItems")')

    async def pay(self) -> Goods:
        order = await self.change('addPaymentToOrder(input: {method: "card", metadata: {}})')
        assert order["state"] == "PaymentSettled", order
        return goods_of(order)


class VendureAdapter(Adapter):
    name = "vendure"

    def __init__(self, shop: VendureShop) -> None:
        self.shop = shop
        self.worker = asyncio.Lock()

    def drop_file(self) -> str:
        return printed(GUIDE, "drop.toml")

    def rules_file(self) -> str:
        return printed(GUIDE, "rules.toml")

    @asynccontextmanager
    async def running(self, node: str, products: list[str]) -> AsyncIterator[str]:
        async with self.shop.running([SimpleNamespace(http=node)], timeout_ms=60_000):
            await self.hand_over(products)
            yield self.shop.url

    async def hand_over(self, products: list[str]) -> None:
        for product in products:
            await self.shop.call("create", product, UNITS, True)
        await self.shop.repair()
        await pages_are_current()

    async def shopper(self, browser: Browser, name: str) -> VendureShopper:
        async with self.worker:
            await self.shop.call("register", name)
        return VendureShopper(browser, name)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("sluice", type=Path)
    parser.add_argument("--brief", action="store_true", help="let tickets last for seconds")
    parser.add_argument("--seeds", type=int, nargs="+", default=range(12))
    options = parser.parse_args()
    async with world.postgres() as postgres:
        shop = VendureShop(options.folder, postgres)
        await shop.populate()
        await twins.check(VendureAdapter(shop), options.sluice, options.seeds, options.brief)


if __name__ == "__main__":
    asyncio.run(main())

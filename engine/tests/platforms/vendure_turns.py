"""Buyers of Vendure behind a door, in the cases that the door's twins do not generate."""

import asyncio
import itertools
import sys
from collections.abc import Awaitable
from pathlib import Path

from vendure_door import VendureAdapter, VendureShopper
from vendure_shop import VendureShop
from world import cluster, free_port, postgres, products, servers, until

sys.path.append(str(Path(__file__).parents[1] / "twins"))
from door.adapter import SOCKS, Told
from door.browser import Browser, SentToRoom
from door.room import Room
from door.site import await_page

SMALL, LARGE = "SNK-AIR-42", "SNK-AIR-43"
# The rooms beside that of the guide. Each has a product of its name.
ROOMS = {
    "cap": 'waiting_room.turn = "10m"\nuser_rate = "3/s, burst 1"',
    "off": 'waiting_room.turn = "10m"',
    "old": "[waiting_room]",
}
# This product has no drop.
PIN = "pin"


class Site:
    def __init__(self, shop: VendureShop, node: servers.Node) -> None:
        self.shop = shop
        self.node = node
        self.adapter = VendureAdapter(shop)
        self.numbers = itertools.count()
        self.url = f"http://127.0.0.1:{free_port()}"

    async def apply(self, text: str, *products: str) -> None:
        file = self.shop.postgres.folder / "vendure-drop.toml"
        file.write_text(text)
        for product in products:
            await self.node.command("product", "close", product)
        await self.node.command("apply", str(file), "--yes", "--accept=on_sale")

    async def open(self) -> asyncio.subprocess.Process:
        await self.adapter.hand_over([SMALL, LARGE, PIN, *ROOMS])
        await self.apply(self.adapter.drop_file(), SMALL, LARGE)
        await self.node.command("drop", "start", "air")
        rules = self.adapter.rules_file()
        for name, terms in ROOMS.items():
            await self.apply(f'drop = "{name}"\nproducts.{name} = {{}}\n{terms}', name)
            await self.node.command("drop", "start", name)
            rule = f'[[rule]]\nquery = "drop={name}"\nturn = "{name}"\n'
            rules = rules.replace("[[rule]]", rule + "[[rule]]", 1)
        await self.node.command("door", "off", "off", "--yes")
        file = self.shop.postgres.folder / "vendure-rules.toml"
        file.write_text(rules.replace("[otherwise]", "[rooms.old]\nunits = 2\n[otherwise]"))
        flags = [f"--rules={file}", f"--upstream={self.shop.url}", "--shop-health=/health", "--work=1"]
        flags += [f"--listen={self.url.removeprefix('http://')}", f"--server={self.node.native}"]
        door = await servers.start([self.node.sluice, "door", *flags])
        await await_page(f"{self.url}/_sluice/health")
        return door

    async def buyer(self, *rooms: str) -> VendureShopper:
        """She has waited in these rooms."""
        number = next(self.numbers)
        browser = Browser(self.url, f"127.2.{number}.1")
        for room in rooms:
            assert "admitted" in await Room(browser, room).wait()
        return VendureShopper(browser, f"turn{number}")

    async def member(self, *rooms: str) -> VendureShopper:
        buyer = await self.buyer(*rooms)
        return await self.adapter.shopper(buyer.browser, buyer.name)


async def buy(buyer: VendureShopper) -> dict[str, int]:
    await buyer.check_out()
    return await buyer.pay()


async def obstacle(step: Awaitable[object]) -> Told | SentToRoom:
    try:
        await step
    except (Told, SentToRoom) as found:
        return found
    raise AssertionError("nothing has stopped her")


async def a_turn_outlasts_an_empty_cart_and_a_login(site: Site) -> None:
    buyer = await site.member("air")
    await buyer.put(SMALL, 1)
    order = await buyer.order()
    assert order["sluiceHeldUntil"] > order["sluiceTurnEndsAt"]
    await buyer.put(SMALL, 0)
    order = await buyer.order()
    assert order["sluiceTurnEndsAt"] and not order["sluiceHeldUntil"], order
    await buyer.log_in()
    await buyer.put(LARGE, 2)
    assert await buy(buyer) == {LARGE: 2}


async def a_turn_outlasts_a_merge_of_two_held_orders(site: Site) -> None:
    laptop, phone = await site.member("air"), await site.buyer()
    await laptop.log_in()
    await laptop.put(SMALL, 1)
    await phone.put(PIN, 1)
    await phone.change('setOrderShippingAddress(input: {streetLine1: "1 St", countryCode: "DE"})')
    phone.name = laptop.name
    await phone.log_in()
    assert await buy(phone) == {SMALL: 1, PIN: 1}


async def two_sessions_of_a_browser_pay_once(site: Site) -> None:
    first = await site.buyer("air")
    second = VendureShopper(first.browser, f"{first.name}-again")
    await first.put(SMALL, 1)
    await second.put(LARGE, 1)
    await second.check_out()
    assert not (await obstacle(first.check_out())).link
    assert await second.pay() == {LARGE: 1}
    await obstacle(first.check_out())


async def one_order_has_the_goods_of_two_rooms_and_of_none(site: Site) -> None:
    buyer = await site.buyer("air", "cap")
    goods = dict.fromkeys([PIN, SMALL, "cap"], 1)
    for product in goods:
        await buyer.put(product, 1)
    assert await buy(buyer) == goods


async def the_mutations_of_one_click_keep_to_the_rate_of_a_customer(site: Site) -> None:
    buyer = await site.buyer("cap")
    await buyer.put("cap", 1)
    await buyer.check_out()
    step = 'transitionOrderToState(state: "%s") { __typename }'
    states = ["AddingItems", "ArrangingPayment"] * 2
    steps = " ".join(f"step{nth}: {step % state}" for nth, state in enumerate(states))
    query = {"query": f"mutation {{ {steps} }}"}
    page = await buyer.browser.send("POST", "/shop-api", json=query, headers=buyer.headers)
    assert "Error" not in page.text, page.text
    assert await buyer.pay() == {"cap": 1}


async def a_call_without_the_mark_leads_to_the_room_before_the_payment(site: Site) -> None:
    buyer = await site.buyer()
    assert "/rooms/air/wait" in (await obstacle(buyer.put(SMALL, 1))).link
    await buyer.change(f"addItemToOrder(productVariantId: {await site.shop.variant(SMALL)}, quantity: 1)")
    assert (await obstacle(buyer.check_out())).link == "/_sluice/rooms/air/wait"
    await Room(buyer.browser, "air").wait()
    assert await buy(buyer) == {SMALL: 1}


async def socks_and_a_payment_need_no_turn(site: Site) -> None:
    buyer = await site.buyer()
    await buyer.put(SOCKS, 1)
    await buyer.put("off", 1)
    await buyer.check_out()
    await site.node.command("door", "on", "off")
    await Room(buyer.browser, "off").await_phase("admitting")
    assert await buyer.pay() == {SOCKS: 1, "off": 1}


async def without_turns_a_ticket_waits_for_the_whole_cart(site: Site) -> None:
    buyer = await site.buyer("old")
    await buyer.put("old", 1)
    await buyer.put("old", 3)
    assert not (await obstacle(buyer.check_out())).link
    await buyer.put("old", 2)
    assert await buy(buyer) == {"old": 2}


CASES = [
    a_turn_outlasts_an_empty_cart_and_a_login,
    a_turn_outlasts_a_merge_of_two_held_orders,
    two_sessions_of_a_browser_pay_once,
    one_order_has_the_goods_of_two_rooms_and_of_none,
    the_mutations_of_one_click_keep_to_the_rate_of_a_customer,
    a_call_without_the_mark_leads_to_the_room_before_the_payment,
    socks_and_a_payment_need_no_turn,
    without_turns_a_ticket_waits_for_the_whole_cart,
]


async def check(shop: VendureShop, node: servers.Node, cases: list = CASES) -> None:
    site = Site(shop, node)
    door = await site.open()
    async with asyncio.TaskGroup() as buyers:
        for case in cases:
            buyers.create_task(case(site))

    async def nothing_is_held() -> bool:
        return not any(int(it["held"]) for it in await products(node))

    await until("no order has left a hold behind", nothing_is_held)
    await servers.kill(door)
    for case in cases:
        print(f"vendure: {case.__name__.replace('_', ' ')}", flush=True)


async def main(folder: str, sluice: str) -> None:
    async with postgres() as database:
        shop = VendureShop(Path(folder), database)
        await shop.populate()
        async with cluster(sluice, 1) as [node], shop.running([node], timeout_ms=60_000):
            await check(shop, node)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

"""A deal on everyday goods, with the code for prices that the guides print.

The cases share one drop, and run in their order. Usage: deals.py FOLDER SLUICE oscar|vendure
"""

import asyncio
import sys
from pathlib import Path

import world
from oscar_shop import OscarShop
from shops import pages_are_current, refusal
from vendure_shop import VendureShop
from world import servers, until

DEAL = "kettles"
KETTLE = "kettle"
# The cup is in another drop, and Sluice does not sell the tea.
CUP, TEA = "cup", "tea"


class Scene:
    def __init__(self, shop, node):
        self.shop, self.node = shop, node

    async def apply(self, drop, terms):
        file = self.shop.postgres.folder / f"{self.shop.NAME}-deal.toml"
        file.write_text(f'drop = "{drop}"\nopens = "2025-01-01T00:00Z"\nusual_orders = true\n{terms}')
        await self.node.command("apply", str(file), "--yes", "--accept=on_sale")

    async def buyer_with(self, quantity, deal="", sku=KETTLE):
        buyer = self.shop.buyer()
        await buyer.add(sku, quantity, deal)
        return buyer

    async def await_left(self, units):
        async def is_left():
            offer = await self.node.ask("GET", f"products/{KETTLE}/available")
            return int(offer["deal"]["left"]) == units

        await until(f"the deal has {units} units left", is_left)

    async def buy(self, buyer):
        """Returns the share of the usual price that she has paid, and the drop of her line."""
        await buyer.pay()
        return await self.last_order()

    async def charge(self, intent):
        await self.shop.payments.charge(intent)
        await self.shop.payments.deliver(intent, self.shop.url + self.shop.WEBHOOK)


class OscarScene(Scene):
    async def create(self, sku, is_drop):
        await self.shop.create(sku, 100, is_drop)
        await self.shop.call("offer_deals", sku=sku, drops=[DEAL, "cups"])

    async def last_order(self):
        [(price,)] = await self.shop.rows("SELECT unit_price_excl_tax FROM order_line ORDER BY -id LIMIT 1")
        found = await self.shop.call("newest_round", app="order")
        return price / 10, found and found["drop"]

    async def held_round(self, _buyer):
        return await self.shop.call("newest_round", app="basket")

    async def keep_one(self, buyer):
        await buyer.set_quantities(1)

    async def slip_deal_in(self):
        await self.shop.rows(f"""
            INSERT INTO basket_lineattribute (line_id, option_id, value)
            SELECT max(id), (SELECT id FROM catalogue_option), '"{DEAL}"' FROM basket_line""")


class VendureScene(Scene):
    async def create(self, sku, is_drop):
        await self.shop.call("create", sku, 100, is_drop)
        await self.shop.repair()

    async def last_order(self):
        newest = 'filter: {state: {eq: "PaymentSettled"}}, sort: {orderPlacedAt: DESC}, take: 1'
        lines = "lines { unitPrice productVariant { price } sluiceRound { drop } }"
        staff = await self.shop.staff()
        orders = await staff.ask(f"{{ orders(options: {{{newest}}}) {{ items {{ {lines} }} }} }}")
        [line] = orders["items"][0]["lines"]
        found = line["sluiceRound"]
        return line["unitPrice"] / line["productVariant"]["price"], found and found["drop"]

    async def held_round(self, buyer):
        await pages_are_current()
        fields = "id sluiceRound { drop } productVariant { sluiceDeal { drop open } }"
        [line] = (await buyer.ask(f"{{ activeOrder {{ lines {{ {fields} }} }} }}"))["lines"]
        assert line["productVariant"]["sluiceDeal"] == {"drop": DEAL, "open": True}
        edit = f"orderLineId: {line['id']}, quantity: 1, customFields: {{sluiceDeal: null}}"
        assert "OrderInterceptorError" in await refusal(buyer.change(f"adjustOrderLine({edit})"))
        return line["sluiceRound"]

    async def keep_one(self, buyer):
        await buyer.set_quantity(1)

    async def slip_deal_in(self):
        await self.shop.rows(f"""
            UPDATE order_line SET "customFieldsSluicedeal" = '{DEAL}'
            WHERE id = (SELECT max(id) FROM order_line)""")


async def only_a_line_with_the_deal_gets_its_price(scene):
    await scene.create(KETTLE, True)
    early = await scene.buyer_with(40)
    await early.begin()
    await scene.apply(DEAL, "products.kettle.quota = 3")
    assert await scene.buy(early) == (1, None)
    assert await scene.buy(await scene.buyer_with(1, DEAL)) == (0.5, DEAL)
    assert "with its deal" in await refusal((await scene.buyer_with(3, DEAL)).pay())


async def a_smaller_hold_keeps_its_deal(scene):
    buyer = await scene.buyer_with(2, DEAL)
    await buyer.begin()
    await scene.await_left(0)
    await scene.keep_one(buyer)
    await scene.await_left(1)
    assert (await scene.held_round(buyer))["drop"] == DEAL
    assert await scene.buy(buyer) == (0.5, DEAL)


async def the_name_of_a_deal_is_useless_on_other_goods(scene):
    await scene.create(CUP, True)
    await scene.create(TEA, False)
    await scene.apply("cups", "products.cup.quota = 100")
    await pages_are_current()
    for sku in (CUP, TEA):
        assert "deal is not available" in await refusal((await scene.buyer_with(1, DEAL, sku)).pay())
    # This deal keeps all units, so a usual order could have none.
    assert await scene.buy(await scene.buyer_with(1, "cups", CUP)) == (1, "cups")
    both = await scene.buyer_with(1, DEAL)
    await both.add(KETTLE)
    assert "either with its deal" in await refusal(both.pay())


async def a_line_that_asks_during_its_payment_needs_the_deal(scene):
    for sku in (KETTLE, TEA):
        before = await scene.shop.units(sku)
        intent = await (await scene.buyer_with(2, sku=sku)).go_to_payment()
        await scene.slip_deal_in()
        await scene.charge(intent)
        assert await scene.shop.is_reported(intent, await scene.shop.repair())
        assert await scene.shop.units(sku) == before


async def only_the_deal_needs_a_turn_and_its_hold_outlasts_the_end(scene):
    await scene.apply(DEAL, 'products.kettle.quota = 9\nwaiting_room = { wave = "1s", turn = "10m" }')
    rules = scene.shop.postgres.folder / "deal-rules.toml"
    rules.write_text(f'[[rule]]\nquery = "drop={DEAL}"\nturn = "{DEAL}"\n[otherwise]\naccess = "open"')
    address = f"127.0.0.1:{world.free_port()}"
    flags = [f"--rules={rules}", f"--listen={address}", f"--upstream={scene.shop.url}", "--work=1"]
    await servers.start([scene.node.sluice, "door", f"--server={scene.node.native}", *flags])
    usual, lucky = (scene.shop.buyer(f"http://{address}") for _ in range(2))

    async def is_ready():
        async with usual.http.get(f"{usual.url}/_sluice/health") as response:
            return response.ok

    await until("the door is ready", is_ready)
    await usual.add(KETTLE)
    assert await scene.buy(usual) == (1, None)
    assert "need a turn" in await refusal((await scene.buyer_with(1, DEAL)).pay())
    assert await world.wait_at_door(lucky.http, lucky.url)
    await lucky.add(KETTLE, 1, DEAL)
    await scene.await_left(6)
    intent = await lucky.go_to_payment()

    await scene.node.command("drop", "end", DEAL, "--yes")
    await scene.charge(intent)
    assert await scene.last_order() == (0.5, DEAL)
    assert "no longer offered" in await refusal((await scene.buyer_with(1, DEAL)).pay())
    assert await scene.buy(await scene.buyer_with(9)) == (1, None)


CASES = [
    only_a_line_with_the_deal_gets_its_price,
    a_smaller_hold_keeps_its_deal,
    the_name_of_a_deal_is_useless_on_other_goods,
    a_line_that_asks_during_its_payment_needs_the_deal,
    only_the_deal_needs_a_turn_and_its_hold_outlasts_the_end,
]


async def check(shop, node, cases):
    scene = (OscarScene if isinstance(shop, OscarShop) else VendureScene)(shop, node)
    for case in cases:
        await case(scene)
        print(f"{shop.NAME}: {case.__name__.replace('_', ' ')}", flush=True)


async def main(folder, sluice, platform):
    async with world.postgres() as postgres:
        shop = {"oscar": OscarShop, "vendure": VendureShop}[platform](Path(folder), postgres)
        await shop.populate()
        async with world.cluster(sluice, 1) as [node], shop.running([node], timeout_ms=60_000):
            await check(shop, node, CASES)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

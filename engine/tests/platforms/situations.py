"""One buyer at a time meets each situation of the guide, on each platform."""

import asyncio
import json
import signal
import sys
from contextlib import suppress
from pathlib import Path

import deals
import oscar_turns
import payments
import plug_in_surface
import vendure_turns
import world
from link import Link
from oscar_shop import OscarShop
from shops import Refused, pages_are_current, refusal
from vendure_shop import VendureShop
from world import DROP, ORDINARY, servers, until

# Each begins where the one before has ended.
SITUATIONS = []
situation = SITUATIONS.append


class Situations:
    def __init__(self, shop, node, link=None):
        self.shop, self.node, self.link = shop, node, link

    async def has(self, free, held, sold):
        """Waits until Sluice has these units."""

        async def is_equal():
            listed = await world.products(self.node)
            found = [[int(it[name]) for name in ("free", "held", "sold")] for it in listed]
            return found == [[free, held, sold]]

        await until(f"Sluice has {free} free, {held} held and {sold} sold", is_equal)

    async def buyer_with(self, quantity):
        """Each worker knows the free units as of up to a second ago."""
        buyers = []

        async def has_added():
            buyers.append(self.shop.buyer())
            with suppress(Refused):
                await buyers[-1].add(DROP, quantity)
                return True

        await until("the shop offers the units", has_added)
        return buyers[-1]

    @situation
    async def a_product_is_handed_over_without_its_earlier_sales(self):
        await self.shop.set_on_hand(4)
        await (await self.buyer_with(1)).pay()
        await self.shop.hand_over()
        await self.has(3, 0, 0)

    async def start_drop(self, name: str) -> None:
        await world.apply_drop(self.node, name, f"products.{DROP}.quota = 1")
        await self.node.command("drop", "start", name)

    @situation
    async def an_emptied_cart_ends_its_hold(self) -> None:
        buyer = await self.buyer_with(1)
        await buyer.begin()
        await self.has(2, 1, 0)
        await buyer.empty()
        await self.has(3, 0, 0)

    @situation
    async def buyers_see_a_quota_and_the_message_of_a_pause(self) -> None:
        await self.start_drop("week")
        buyer = await self.buyer_with(1)

        async def shows_quota() -> bool:
            return await buyer.available(DROP) == 1

        await until("the page shows the quota", shows_quota)
        await self.node.ask("POST", "drops/week/pause", message="Back soon")
        assert "Back soon" in await refusal(buyer.pay())
        await self.node.ask("POST", "drops/week/call-off")
        await self.node.command("drop", "remove", "week", "--yes")
        await pages_are_current()

    @situation
    async def a_mixed_cart_blocks_others_but_not_itself(self):
        first, second = await self.buyer_with(2), await self.buyer_with(2)
        await first.add(ORDINARY)
        await self.node.ask("PATCH", f"products/{DROP}", hold_ms=400_000)
        await first.begin()
        await self.has(1, 2, 0)
        assert await self.shop.shown_to_staff() == (1, 2, 0)
        await pages_are_current()

        # A page shows the platform's own number if Sluice answers slowly.
        async def show_holds() -> bool:
            return [await it.available(DROP) for it in (first, second)] == [3, 1]

        await until("the pages leave out the holds of others", show_holds)
        assert self.shop.SHORTAGE in await refusal(second.pay())
        await first.add(DROP)
        await first.pay()
        await self.has(0, 0, 3)
        assert await self.shop.units(DROP) == (0, 4)
        assert await self.shop.units(ORDINARY) == (999, 1)
        tail = ["tail", "--from=beginning", "--no-follow", "--json", f"--server={self.node.native}"]
        events = await servers.output([self.node.sluice, *tail])
        assert "extended" in [json.loads(line)["kind"] for line in events.splitlines()]

    @situation
    async def a_restock_and_a_cancelled_order_reach_sluice(self):
        await self.shop.set_on_hand(5)
        await self.has(1, 0, 3)
        await self.shop.cancel_first_order()
        await self.has(4, 0, 0)
        await self.shop.set_on_hand(2)
        await self.has(1, 0, 0)

    @situation
    async def a_guest_who_logs_in_keeps_the_last_unit(self):
        earlier = self.shop.buyer()
        await earlier.log_in()
        await earlier.add(ORDINARY)
        guest = await self.buyer_with(1)
        await guest.begin()
        await self.has(0, 1, 0)
        await pages_are_current()
        await guest.log_in()
        await guest.pay()
        await self.has(0, 0, 1)
        sold = await self.node.ask("GET", f"products/{DROP}/reservations?state=confirmed")
        assert [it["user"][:9] for it in sold["reservations"] if it["quantity"] == 1] == ["customer-"]

    async def sell_without_an_order(self):
        """A worker that dies between the settle and its commit leaves this."""
        buyer = await self.buyer_with(1)
        await buyer.begin()
        await self.has(1, 1, 1)
        [hold] = (await self.node.ask("GET", f"products/{DROP}/reservations?state=held"))["reservations"]
        cart = await self.node.ask("GET", "carts/" + hold.get("order", hold["id"]).rpartition("#")[0])
        # Vendure settles with this id if a shop allocates before it has a payment.
        payment = "unpaid-" + cart["reference"]
        await self.node.ask("POST", "payments/settle", reference=cart["reference"], payment=payment)
        return buyer

    @situation
    async def a_sale_without_an_order_comes_back_or_gets_its_order(self):
        await self.shop.set_on_hand(4)
        await self.has(2, 0, 1)
        await self.sell_without_an_order()
        await self.has(1, 0, 2)
        assert "sold without an order" in await self.shop.repair()
        await self.has(2, 0, 1)
        await self.shop.mark_refunded()
        buyer = await self.sell_without_an_order()
        if isinstance(self.shop, OscarShop):
            assert "try again" in await refusal(buyer.begin())
            assert "refund its payment" in await self.shop.repair()
            await self.shop.mark_refunded()
        await buyer.pay()
        assert await self.shop.repair() == ""
        await self.has(1, 0, 2)
        assert await self.shop.units(DROP) == (1, 3)

    @situation
    async def only_drops_wait_while_sluice_is_away(self):
        wanting, other = await self.buyer_with(1), self.shop.buyer()
        self.node.process.send_signal(signal.SIGSTOP)
        await other.add(ORDINARY)
        await other.pay()
        assert "try again" in await refusal(wanting.pay())
        self.node.process.send_signal(signal.SIGCONT)
        assert await self.shop.units(DROP) == (1, 3)

        # The unanswered cart may arrive now. The buyer's next attempt then finds its hold.
        async def holds():
            with suppress(Refused):
                await wanting.begin()
                listed = await self.node.ask("GET", f"products/{DROP}/reservations?state=held")
                return listed["reservations"]

        await until("the buyer has a hold", holds)
        [hold] = (await self.node.ask("GET", f"products/{DROP}/reservations?state=held"))["reservations"]
        cart = hold.get("order", hold["id"]).rpartition("#")[0]
        await self.node.command("cart", "hold", cart, f"--user={hold['user']}")
        await self.has(1, 0, 2)

    @situation
    async def an_order_without_a_sale_is_reported_and_not_sold_again(self):
        listed = await self.node.ask("GET", f"products/{DROP}/reservations?state=confirmed")
        [*_, lost] = (it for it in listed["reservations"] if not int(it.get("returned", 0)))
        await self.node.command("return", lost.get("order", lost["id"]))
        assert "no sale for 1 ordered units" in await self.shop.repair()
        await self.has(1, 0, 1)

    @situation
    async def staff_cannot_make_sluice_sell_a_unit_twice(self):
        await self.shop.make_mistakes(self.has)
        await self.has(1, 0, 1)

    @situation
    async def a_late_payment_and_one_during_an_outage_get_their_orders(self) -> None:
        steps = ["begin 1", *payments.LATE, "charge 1", "cut", "webhook 1"]
        history = payments.History(self.shop, self.node, self.link)
        assert await history.play(2, [1, 1], steps) == {"orders": 2}

    @situation
    async def the_ticket_of_a_door_is_passed_on(self):
        await self.shop.set_on_hand(6)
        # After the outage, a worker may still skip its calls to Sluice.
        await self.shop.repair()
        await self.has(1, 0, 3)
        url, door = await world.start_door([self.node], self.shop)
        assert await refusal((await self.buyer_with(1)).pay())
        visitor = self.shop.buyer(url)
        assert await world.wait_at_door(visitor.http, url)
        await pages_are_current()
        await visitor.add(DROP)
        await visitor.pay()
        await self.has(0, 0, 4)
        await servers.kill(door)

    @situation
    async def after_the_hand_back_the_platform_sells_alone(self):
        await self.shop.set_on_hand(8)
        await self.has(2, 0, 4)
        await self.shop.hand_back()
        await self.has(0, 0, 4)
        self.node.process.send_signal(signal.SIGSTOP)
        await pages_are_current()
        await (await self.buyer_with(2)).pay()
        self.node.process.send_signal(signal.SIGCONT)
        assert await self.shop.units(DROP) == (0, 8)

    @situation
    async def another_product_with_the_same_sku_has_its_own_units(self):
        await self.shop.hand_over_successor(units=7)

        async def is_listed():
            listed = await world.products(self.node)
            return {it["product"]: int(it["free"]) for it in listed} == {DROP: 0, f"{DROP}-3": 7}

        await until("Sluice has both products", is_listed)


async def play(shop, sluice):
    await shop.populate()
    await plug_in_surface.check(shop)
    async with world.cluster(sluice, 1) as [node], Link(node.http) as link, shop.running([link]):
        situations = Situations(shop, node, link)
        for step in SITUATIONS:
            await step(situations)
            print(f"{shop.NAME}: {step.__name__.replace('_', ' ')}", flush=True)
        if isinstance(shop, OscarShop):
            await oscar_turns.check(shop, node, [oscar_turns.a_turn_lasts_for_a_whole_purchase])
        else:
            await vendure_turns.check(shop, node, [vendure_turns.a_turn_outlasts_an_empty_cart_and_a_login])
        await deals.check(shop, node, [deals.only_a_line_with_the_deal_gets_its_price])


async def main(folder, sluice, *names):
    async with world.postgres() as postgres, asyncio.TaskGroup() as tasks:
        for kind in (OscarShop, VendureShop):
            if kind.NAME in names or not names:
                tasks.create_task(play(kind(Path(folder), postgres), sluice))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

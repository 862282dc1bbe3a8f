"""The cases that only Oscar has. Each gets a drop of its own, with two units."""

import asyncio
import re
from contextlib import suppress
from typing import TYPE_CHECKING

import oscar_payers
from aiohttp import ClientError
from link import Link
from shops import Buyer, pages_are_current, refusal
from sluice import Shop as Purchases
from world import DROP, ORDINARY, products, returns_of, servers, until

if TYPE_CHECKING:
    from oscar_shop import OscarShop


class Case:
    def __init__(self, shop: OscarShop, node: servers.Node, link: Link, sku: str) -> None:
        self.shop, self.node, self.link, self.sku = shop, node, link, sku

    async def has(self, *units: int) -> None:
        """Repairs until Sluice has these free, held and sold units."""

        async def is_equal() -> bool:
            await self.shop.repair()
            found = [it for it in await products(self.node) if it["product"] == self.sku]
            return tuple(int(it[name]) for it in found for name in ("free", "held", "sold")) == units

        await until(f"Sluice has {units}", is_equal, pause=1)

    async def buyer_with(self, quantity: int) -> Buyer:
        await pages_are_current()
        buyer = self.shop.buyer()
        await buyer.add(self.sku, quantity)
        return buyer

    async def sell(self, quantity: int = 1) -> tuple[int, str]:
        """Returns the id of the line, and the number of the order."""
        assert await self.shop.call("sell_at_till", sku=self.sku, quantity=quantity) == ""
        return (await self.shop.lines(self.sku))[-1][:2]

    async def pay_for_lost_units(self) -> tuple[Buyer, str]:
        """Returns a buyer who is still on the other site, and her payment."""
        buyer = await self.buyer_with(2)
        intent = await buyer.go_to_payment()
        await self.shop.payments.charge(intent)
        await self.shop.call("edit", sku=self.sku, num_in_stock=1)
        return buyer, intent

    async def start_drop(self, name: str, terms: str = "") -> None:
        file = self.shop.postgres.folder / f"{name}.toml"
        file.write_text(f'drop = "{name}"\nproducts.{self.sku} = {{}}\n{terms}')
        await self.node.command("apply", str(file), "--yes", "--accept=on_sale")
        await self.node.command("drop", "start", name)

    async def pay_after_the_hold(self) -> tuple[Buyer, str, str]:
        """Returns a buyer whose hold has ended as by its expiry, her payment, and that hold."""
        buyer = await self.buyer_with(1)
        intent = await buyer.go_to_payment()
        await self.shop.payments.charge(intent)
        key, basket = await self.shop.call("edit_newest_cart")
        await self.node.ask("PUT", f"carts/{key}", user=f"guest-{basket}", items=[])
        return buyer, intent, f"{key}#1"

    async def pay_without_the_reference(self, **cart: object) -> None:
        """The plug-in's row gets these fields during each of three payments."""
        await self.shop.call("edit", sku=self.sku, num_in_stock=3)
        for units in ("held", "free", "taken"):
            buyer = await self.buyer_with(1)
            intent = await buyer.go_to_payment()
            await self.shop.payments.charge(intent)
            key, basket = await self.shop.call("edit_newest_cart", **cart)
            if units != "held":
                await self.node.command("cart", "hold", key, f"--user=guest-{basket}")
            if units == "taken":
                await (await self.buyer_with(1)).begin()
                assert "get a refund" in (await buyer.post("/checkout/paid/"))[1]
                continue
            await buyer.come_back(intent)
            sold = await self.node.ask("GET", f"carts/{key}")
            assert sold["payment"] == f"basket-{basket}", sold
            line, *_ = (await self.shop.lines(self.sku))[-1]
            assert await self.shop.call("may_capture", line=line)
        await self.has(0, 1, 2)
        await self.refund_one_payment()

    async def refund_one_payment(self) -> None:
        report = await self.shop.repair()
        assert report.count("refund its payment") == 1, report
        await self.shop.mark_refunded()


async def the_shops_policy_decides_before_a_hold(case: Case) -> None:
    await case.shop.call("edit", sku=case.sku, num_in_stock=4)
    early = await case.buyer_with(2)
    await case.shop.call("edit", sku=case.sku, part="product", description="one")
    await (await case.buyer_with(1)).begin()
    assert "only one" in await refusal(case.buyer_with(2))
    assert "only one" in await refusal(early.begin())
    await case.has(3, 1, 0)


async def a_hold_survives_a_merge_of_equal_lines(case: Case) -> None:
    await (await case.buyer_with(1)).log_in()
    guest = await case.buyer_with(2)
    await guest.begin()
    await guest.log_in()
    await case.has(0, 2, 0)
    await guest.set_quantities(1)
    await case.has(1, 1, 0)
    await guest.pay()
    await case.has(1, 0, 1)


async def a_part_of_a_line_comes_back(case: Case) -> None:
    line, _ = await case.sell(2)
    method = "cancel_stock_allocations"
    for units in (1, 2):
        await case.shop.call("change_allocation", line=line, method=method, units=1)
        await case.has(units, 0, 2 - units)


async def forgotten_orders_are_deleted_and_cancelled(case: Case) -> None:
    terms = ["product", "returns", case.sku]
    await case.node.command(*terms, "--period=1s")
    line, _ = await case.sell()
    _, number = await case.sell()

    async def are_forgotten() -> bool:
        return int((await case.node.command(*terms))["unverifiable"]) == 2

    await until("Sluice has forgotten the orders", are_forgotten, pause=1)
    await case.node.command("limits", "--outcome-retention=1d")
    await case.shop.call("delete_order", line=line)
    await case.shop.set_status(number, "Cancelled")
    await case.has(1, 0, 2)
    assert await case.shop.repair() == ""


async def a_refused_payment_gets_no_order_later(case: Case) -> None:
    buyer, intent = await case.pay_for_lost_units()
    assert "refund" in await refusal(buyer.come_back(intent))

    async def is_reported() -> bool:
        return await case.shop.is_reported(intent, await case.shop.repair())

    await until("the job reports the payment", is_reported)
    await case.shop.mark_refunded()
    await case.shop.call("edit", sku=case.sku, num_in_stock=2)
    assert "refund" in await refusal(buyer.come_back(intent))
    await case.has(2, 0, 0)
    assert await case.shop.repair() == ""


async def the_checkout_reports_a_paid_basket_without_stock(case: Case) -> None:
    buyer, _ = await case.pay_for_lost_units()
    await buyer.send("GET", "/checkout/paid/")
    assert "refund" not in await case.shop.repair()
    assert "get a refund" in (await buyer.post("/checkout/paid/"))[1]
    await case.refund_one_payment()


async def a_refunded_basket_is_sold_after_a_hand_back(case: Case) -> None:
    buyer, _ = await case.pay_for_lost_units()
    await buyer.post("/checkout/paid/")
    await case.refund_one_payment()
    await (await case.shop.staff()).post("/dashboard/drops/", hand_back=case.sku)
    await case.shop.call("edit", sku=case.sku, num_in_stock=2)
    await buyer.pay()
    assert await case.shop.units(case.sku) == (0, 2)


async def a_merge_does_not_report_a_payment_twice(case: Case) -> None:
    buyer, intent = await case.pay_for_lost_units()
    await buyer.add(ORDINARY)
    await buyer.post("/checkout/paid/")
    await case.shop.payments.deliver(intent, case.shop.url + case.shop.WEBHOOK)
    await case.refund_one_payment()


async def a_lost_charge_is_reported_before_the_next(case: Case) -> None:
    buyer = await case.buyer_with(1)
    buyer.headers["Payment"] = "card"
    await case.shop.arm_crash("before_commit")
    with suppress(ClientError):
        await buyer.pay()
    await case.shop.arm_crash(None)
    assert "try again" in await refusal(buyer.pay())
    await case.refund_one_payment()
    await buyer.pay()
    await case.has(1, 0, 1)
    assert await returns_of(case.node, case.sku) == ["failed"]


async def a_card_is_charged_once_while_sluice_is_away(case: Case) -> None:
    buyer, leaving = await case.buyer_with(1), await case.buyer_with(1)
    await leaving.begin()
    buyer.headers["Payment"] = "card"
    case.link.cut_after(b"notice")
    await buyer.pay()
    await leaving.empty()
    assert "Do not ship order" in await case.shop.page_of_drops()
    assert "try again" in await case.shop.call("sell_at_till", sku=case.sku, quantity=1)
    [(line, *_)] = await case.shop.lines(case.sku)
    assert not await case.shop.call("may_capture", line=line)
    case.link.mend()
    await case.has(1, 0, 1)
    assert await case.shop.call("may_capture", line=line)


async def a_checkout_after_a_refund_gets_a_new_payment(case: Case) -> None:
    buyer, refunded = await case.pay_for_lost_units()
    await buyer.post("/checkout/paid/")
    await case.refund_one_payment()
    await case.shop.call("edit", sku=case.sku, num_in_stock=2)
    intent = await buyer.go_to_payment()
    assert intent != refunded
    assert "refund" in await refusal(buyer.come_back(refunded))
    await case.has(0, 2, 0)
    await case.shop.payments.charge(intent)
    await buyer.come_back(intent)
    await case.has(0, 0, 2)
    assert await case.shop.repair() == ""


async def a_buyer_who_goes_back_buys_once_with_either_payment(case: Case) -> None:
    buyer = case.shop.buyer()
    await buyer.log_in()
    for limit, order_of_payments in enumerate((reversed, list), 1):
        await case.node.ask("PATCH", f"products/{case.sku}", per_user_limit=limit)
        intents = []
        for _ in range(2):
            await pages_are_current()
            await buyer.add(case.sku)
            intents.append(await buyer.go_to_payment())
            await case.shop.payments.charge(intents[-1])
        first, second = order_of_payments(intents)
        await buyer.come_back(first)
        assert "refund" in await refusal(buyer.come_back(second))
        await case.has(2 - limit, 0, limit)
        await case.refund_one_payment()


async def a_payment_that_sluice_does_not_know_is_decided(case: Case) -> None:
    async with servers.own_node(case.node.sluice) as other:
        with Purchases(other.http, timeout=60) as purchases:
            purchases.client.put_product(case.sku, stock=500)
            # Like a lost cluster after its last backup, it has had more events than the shop's.
            for cart in range(500):
                reference = purchases.hold(f"lost-{cart}", cart, {case.sku: 1}).reference
    with Purchases(case.node.http, timeout=60) as purchases:
        assert purchases.settle(reference, "any").reason == "lost"
    await case.pay_without_the_reference(reference=reference)


async def a_payment_without_a_reference_is_decided(case: Case) -> None:
    await case.pay_without_the_reference(reference="")


async def staff_decide_a_hold_without_a_reference_in_a_pause(case: Case) -> None:
    await case.node.command("product", "close", case.sku)
    await case.start_drop("older", 'each_product.hold = "1s"')
    payers = []
    for _ in range(2):
        buyer = await case.buyer_with(1)
        intent = await buyer.go_to_payment()
        await case.shop.payments.charge(intent)
        key, _ = await case.shop.call("edit_newest_cart", reference="")
        payers.append((buyer, intent, key))
    await case.has(2, 0, 0)
    await case.node.ask("POST", "drops/older/pause")
    for (buyer, intent, key), command in zip(payers, ("confirm", "cancel"), strict=True):
        await buyer.come_back(intent)
        line, *_ = (await case.shop.lines(case.sku))[-1]
        [hold] = re.findall(rf"`sluice {command} '({key}#\d+)'`", await case.shop.repair())
        assert not await case.shop.call("may_capture", line=line)
        await case.node.command(command, hold)
        assert "no reference" not in await case.shop.repair()
        assert await case.shop.call("may_capture", line=line) == (command == "confirm")
    await case.has(1, 0, 1)
    await case.refund_one_payment()
    assert await case.shop.repair() == ""


async def a_buyer_learns_when_a_drop_opens(case: Case) -> None:
    buyer = await case.buyer_with(1)

    async def is_told(on_page: str, at_checkout: str) -> None:
        async def shows() -> bool:
            _, page = await buyer.send("GET", f"/catalogue/{buyer.products[case.sku]}/")
            return on_page in page and "In stock" not in page

        await until(f"the page says {on_page}", shows)
        message = await refusal(buyer.begin())
        assert at_checkout in message and "no longer" not in message, message

    file = case.shop.postgres.folder / "later.toml"
    file.write_text(f'drop = "later"\nproducts.{case.sku}.limit = 1\n')
    await case.node.command("product", "close", case.sku)
    await case.node.command("apply", str(file), "--yes", "--accept=on_sale")
    await is_told("Not on sale yet", "Not on sale yet")
    await case.node.command("drop", "postpone", "later", "--until=+1d", "--yes")
    await is_told("On sale from", "On sale from")
    await case.node.command("drop", "start", "later", "--yes")
    await case.node.ask("POST", "drops/later/pause", message="Back soon")
    await is_told("The sale is paused", "Back soon")


async def an_undone_cancel_gets_only_free_units(case: Case) -> None:
    _, first = await case.sell(2)
    await case.shop.set_status(first, "Cancelled")
    _, second = await case.sell()
    await case.shop.set_status(first, "Pending")
    assert f"order {first} is open again" in await case.shop.repair()
    await case.has(1, 0, 1)
    await case.shop.set_status(second, "Cancelled")
    await case.has(0, 0, 0)
    assert await case.shop.units(case.sku) == (0, 2)
    assert await case.shop.repair() == ""


async def a_status_needs_neither_stock_nor_a_product(case: Case) -> None:
    _, first = await case.sell()
    _, second = await case.sell()
    await case.shop.call("edit", sku=case.sku, num_in_stock=0)
    await case.shop.set_status(first, "Returned")
    await case.shop.delete_product(case.sku)
    await case.shop.set_status(second, "Cancelled")
    await case.has(0, 0, 0)


async def an_allocation_that_the_shop_cancels_is_freed_once(case: Case) -> None:
    await case.sell()
    _, number = await case.sell()
    await case.shop.set_status(number, "Cancelled")
    await case.has(1, 0, 1)
    await case.shop.set_status(number, "Pending")
    await case.has(0, 0, 1)
    assert await case.shop.units(case.sku) == (0, 2)


async def a_payment_does_not_deadlock_with_another_basket(case: Case) -> None:
    """Both requests need the product's row in Oscar's analytics, and the addition gets it first."""
    shop, requests = case.shop, []
    payer = await case.buyer_with(1)

    async def all_wait() -> bool:
        return len(await shop.rows("SELECT pid FROM pg_locks WHERE NOT granted")) == len(requests)

    async with await shop.postgres.connect(shop.database) as database, database.transaction():
        await database.execute("UPDATE analytics_productrecord SET score = 0")
        for request in shop.buyer().add(case.sku), payer.pay():
            requests.append(asyncio.create_task(request))
            await until("each request waits for the analytics", all_wait)
    await asyncio.gather(*requests)
    await case.has(1, 0, 1)


# The environment of a shop, and its cases.
CASES = [
    (
        {},
        # It comes first, because a new node forgets after a second.
        forgotten_orders_are_deleted_and_cancelled,
        the_shops_policy_decides_before_a_hold,
        a_hold_survives_a_merge_of_equal_lines,
        a_part_of_a_line_comes_back,
        a_payment_does_not_deadlock_with_another_basket,
        a_refused_payment_gets_no_order_later,
        the_checkout_reports_a_paid_basket_without_stock,
        a_refunded_basket_is_sold_after_a_hand_back,
        a_merge_does_not_report_a_payment_twice,
        a_lost_charge_is_reported_before_the_next,
        a_checkout_after_a_refund_gets_a_new_payment,
        a_buyer_who_goes_back_buys_once_with_either_payment,
        a_payment_that_sluice_does_not_know_is_decided,
        a_payment_without_a_reference_is_decided,
        staff_decide_a_hold_without_a_reference_in_a_pause,
        oscar_payers.a_hold_lasts_for_the_payment_time_of_its_drop,
        oscar_payers.a_failed_capture_is_no_return,
        oscar_payers.a_payment_after_the_hand_back_gets_only_free_units,
        oscar_payers.a_banned_buyer_gets_a_refund,
        oscar_payers.a_payment_stays_with_its_guest_after_a_login,
        oscar_payers.a_buyer_reads_that_her_unpaid_cart_is_in_the_way,
        a_buyer_learns_when_a_drop_opens,
        a_card_is_charged_once_while_sluice_is_away,
    ),
    ({}, oscar_payers.other_goods_sell_while_an_order_waits_for_sluice),
    (
        {"SHOP_STATUSES_CHANGE_STOCK": "yes", "SHOP_CANCELS": "nothing"},
        an_undone_cancel_gets_only_free_units,
        a_status_needs_neither_stock_nor_a_product,
    ),
    (
        {"SHOP_STATUSES_CHANGE_STOCK": "yes", "SHOP_CANCELS": "record"},
        an_allocation_that_the_shop_cancels_is_freed_once,
    ),
    # It comes last, because it sets the node's clock ahead.
    ({}, oscar_payers.debits_after_the_retention_time_get_their_orders),
]


async def with_sqlite(shop: OscarShop, node: servers.Node) -> None:
    shop.variables = {"SHOP_SQLITE": "yes"}
    await servers.output(shop.command("populate"), shop.environment | shop.variables)
    async with shop.running([node]):
        _, page = await (await shop.staff()).post("/dashboard/drops/", sku=DROP)
        assert "but this shop uses SQLite" in page
        buyer = shop.buyer()
        await buyer.add(DROP)
        await buyer.pay()
        await shop.set_status("100002", "Cancelled")
        assert await buyer.available(DROP) == 20
        assert await shop.repair() == ""
    print("oscar: with SQLite, orders work and a hand-over is refused", flush=True)


async def check(shop: OscarShop, sluice: str) -> None:
    node = await servers.Node().start(sluice, shop.postgres.folder / "oscar-node")
    async with Link(node.http) as link:
        for variables, *cases in CASES:
            shop.variables = variables
            async with shop.running([link], timeout_ms=20_000):
                for case in cases:
                    await shop.create(case.__name__, 2, True)
                    await case(Case(shop, node, link, case.__name__))
                    print(f"oscar: {case.__name__.replace('_', ' ')}", flush=True)
    await with_sqlite(shop, node)
    await servers.kill(node.process)

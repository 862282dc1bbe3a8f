"""The cases that only Vendure has. Each gets a drop of its own, with two units."""

import asyncio
import hmac
import json
import re
import time
from typing import TYPE_CHECKING

import twins
import vendure_payers
from link import Link
from payment_service import WEBHOOK_SECRET
from shops import pages_are_current, refusal
from world import DROP, ORDINARY, products, returns_of, servers, until

if TYPE_CHECKING:
    from vendure_shop import VendureBuyer, VendureShop


class Case:
    def __init__(self, shop: VendureShop, node: servers.Node, link: Link, sku: str) -> None:
        self.shop, self.node, self.link, self.sku = shop, node, link, sku

    async def has(self, *units: int) -> None:
        """Repairs until Sluice has these free, held and sold units."""

        async def is_equal() -> bool:
            await self.shop.repair()
            found = [it for it in await products(self.node) if it["product"] == self.sku]
            return tuple(int(it[name]) for it in found for name in ("free", "held", "sold")) == units

        await until(f"Sluice has {units}", is_equal, pause=1)

    async def buyer_with(self, quantity: int) -> VendureBuyer:
        buyer = self.shop.buyer()
        await buyer.add(self.sku, quantity)
        return buyer

    async def holds(self) -> list[str]:
        answer = await self.node.ask("GET", f"products/{self.sku}/reservations?state=held")
        return [it.get("order", it["id"]) for it in answer["reservations"]]

    async def end_hold(self) -> None:
        """As after an expiry, a late payment can still buy."""
        [hold] = await self.holds()
        cart = f"carts/{hold.partition('#')[0]}"
        user = (await self.node.ask("GET", cart))["user"]
        await self.node.ask("PUT", cart, user=user, items=[])

    async def apply(self, name: str, terms: str = "") -> None:
        file = self.shop.postgres.folder / "drop.toml"
        file.write_text(f'drop = "{name}"\nproducts.{self.sku} = {{}}\n{terms}')
        await self.node.command("apply", str(file), "--yes", "--accept=on_sale")

    async def cart(self, hold: str) -> dict:
        return await self.node.ask("GET", f"carts/{hold.partition('#')[0]}")

    async def charge(self, intent: str) -> None:
        await self.shop.payments.charge(intent)
        assert await self.shop.payments.deliver(intent, self.shop.url + self.shop.WEBHOOK) == 200

    async def refund(self, intent: str, cents: int) -> None:
        """The job asks for this refund until staff have made it."""
        assert f"refund of {cents / 100:.2f} USD for its payment {intent}" in await self.shop.repair()
        payment = await self.shop.id_of(f"""payment WHERE "transactionId" = '{intent}'""")
        refund = f"paymentId: {payment}, amount: {cents}, shipping: 0, adjustment: 0"
        await (await self.shop.staff()).change(f"refundOrder(input: {{{refund}}})")
        charges = (await self.shop.payments.ask("GET", "/v1/charges"))["data"]
        assert [it["amount_refunded"] for it in charges if it["payment_intent"] == intent] == [cents]
        await self.charge(intent)
        assert await self.shop.repair() == ""


async def order_of(buyer: VendureBuyer) -> str:
    return (await buyer.ask("{ activeOrder { id } }"))["id"]


async def a_forgotten_order_is_cancelled(case: Case) -> None:
    terms = ["product", "returns", case.sku]
    await case.node.command(*terms, "--period=1s")
    await (await case.buyer_with(2)).pay()

    async def is_forgotten() -> bool:
        return int((await case.node.command(*terms))["unverifiable"]) == 2

    await until("Sluice has forgotten the order", is_forgotten, pause=1)
    await case.node.command("limits", "--outcome-retention=1d")
    await case.shop.cancel_first_order()
    await case.has(2, 0, 0)


async def a_second_click_charges_nothing(case: Case) -> None:
    buyer, other = await case.buyer_with(1), await case.buyer_with(1)
    await other.begin()
    await buyer.fill_in()
    await buyer.go_to("ArrangingPayment")
    order = await order_of(buyer)
    await asyncio.gather(*(buyer.pay() for _ in range(4)), return_exceptions=True)
    assert len(await case.shop.rows(f"""SELECT id FROM payment WHERE "orderId" = '{order}'""")) == 1
    await other.pay()
    assert await case.shop.units(case.sku) == (0, 2)


async def copies_of_a_payment_allocate_once(case: Case) -> None:
    for is_arranged in (False, True):
        buyer = await case.buyer_with(1)
        await buyer.fill_in()
        if is_arranged:
            await buyer.go_to("ArrangingPayment")
        results = await case.shop.call("payAtOnce", await order_of(buyer), "same", "same")
        assert results.count("PaymentSettled") == 1, results
    assert await case.shop.units(case.sku) == (0, 2)
    assert await case.shop.repair() == ""


async def a_charge_for_an_emptied_cart_is_refunded(case: Case) -> None:
    buyer = await case.buyer_with(1)
    intent = await buyer.go_to_payment()
    await buyer.empty()
    document = await case.shop.payments.ask("GET", f"/v1/payment_intents/{intent}")
    event = {"type": "payment_intent.succeeded", "data": {"object": document | {"amount_received": 1}}}
    wrong = {"Stripe-Signature": f"t=1,v1={'0' * 64}"}
    async with buyer.http.post(case.shop.url + case.shop.WEBHOOK, json=event, headers=wrong) as response:
        assert response.status == 400
    assert await case.shop.repair() == ""
    await case.charge(intent)
    await case.refund(intent, 1690)
    await case.has(2, 0, 0)


async def a_webhook_that_fails_in_vendure_comes_again(case: Case) -> None:
    intent = await (await case.buyer_with(1)).go_to_payment()
    await case.shop.payments.charge(intent)
    await case.shop.rows("""ALTER TABLE "order" ADD CONSTRAINT outage CHECK (state <> 'PaymentSettled') NOT VALID""")
    assert await case.shop.payments.deliver(intent, case.shop.url + case.shop.WEBHOOK) == 500
    await case.shop.rows('ALTER TABLE "order" DROP CONSTRAINT outage')
    await case.charge(intent)
    assert await case.shop.units(case.sku) == (1, 1)
    assert await case.shop.repair() == ""


async def a_surplus_and_a_second_charge_are_refunded(case: Case) -> None:
    buyer = await case.buyer_with(2)
    first = await buyer.go_to_payment()
    await buyer.set_quantity(1)
    await case.has(1, 1, 0)
    second = await buyer.go_to_payment()
    await case.charge(first)
    await case.refund(first, 1190)
    await case.charge(second)
    await case.refund(second, 1690)
    await case.has(1, 0, 1)


async def a_charge_for_an_order_that_a_login_has_merged_is_refunded(case: Case) -> None:
    earlier, guest = case.shop.buyer(), await case.buyer_with(1)
    await earlier.log_in()
    await earlier.add(ORDINARY)
    intent = (await guest.ask("mutation { createStripePaymentIntent }")).partition("_secret")[0]
    await guest.log_in()
    await case.charge(intent)
    await case.refund(intent, 1190)
    await case.has(2, 0, 0)


async def a_late_payment_after_the_last_sale_is_refunded(case: Case) -> None:
    late, quick = await case.buyer_with(1), await case.buyer_with(2)
    intent = await late.go_to_payment()
    assert "(1 available)" in await refusal(quick.go_to_payment())
    await case.end_hold()
    await quick.pay()
    await case.charge(intent)
    await case.refund(intent, 1690)


async def a_cancel_by_staff_stays_final(case: Case) -> None:
    intent = await (await case.buyer_with(1)).go_to_payment()
    await case.node.command("cancel", *await case.holds())
    await case.charge(intent)
    await case.shop.update("customFields: {sluiceDrop: false}", case.sku)
    await case.refund(intent, 1690)


async def an_old_tab_pays_for_a_refilled_cart_in_a_pause(case: Case) -> None:
    await case.apply("tabs")
    await case.node.command("drop", "start", "tabs")
    buyer = await case.buyer_with(1)
    intent = await buyer.go_to_payment()
    [hold] = await case.holds()
    await buyer.empty()
    await case.has(2, 0, 0)
    await case.node.ask("POST", "drops/tabs/pause")
    await buyer.add(case.sku)
    await buyer.fill_in()
    await case.charge(intent)
    assert await case.shop.units(case.sku) == (1, 1)
    assert (await case.cart(hold))["payment"] == intent


async def a_drop_says_when_it_opens_and_waits_for_a_debit(case: Case) -> None:
    buyer = await case.buyer_with(1)
    await case.node.command("product", "close", case.sku)
    await case.apply("debits", 'opens = "2037-01-15T20:00Z"\npayment_hold = "2h"\nslow_payment_hold = "5d"')
    assert "2037" in await refusal(buyer.go_to_payment())
    await case.node.command("drop", "start", "debits")
    intent = await buyer.go_to_payment()
    [hold] = await case.holds()

    async def hours_left() -> int:
        return round((int((await case.cart(hold))["deadline_ms"]) / 1000 - time.time()) / 3600)

    assert await hours_left() == 2
    document = await case.shop.payments.ask("GET", f"/v1/payment_intents/{intent}")
    body = json.dumps({"type": "payment_intent.processing", "data": {"object": document}})
    now = int(time.time())
    signature = hmac.new(WEBHOOK_SECRET.encode(), f"{now}.{body}".encode(), "sha256").hexdigest()
    headers = {"Content-Type": "application/json", "Stripe-Signature": f"t={now},v1={signature}"}
    async with buyer.http.post(case.shop.url + case.shop.WEBHOOK, data=body, headers=headers) as response:
        assert response.status == 200
    assert await hours_left() == 120
    await case.charge(intent)
    assert await case.shop.units(case.sku) == (1, 1)


async def a_payment_whose_worker_has_died_is_not_taken_again(case: Case) -> None:
    buyer = await case.buyer_with(1)
    intent = await buyer.go_to_payment()
    reference = (await case.cart(*await case.holds()))["reference"]
    await case.node.ask("POST", "payments/settle", reference=reference, payment=intent)
    assert "do not pay again" in await refusal(buyer.pay())
    await case.shop.rows("""UPDATE sluice_cart SET "payingUntil" = NULL""")
    assert f"the payment {intent} has no order" in await case.shop.repair()
    await case.has(2, 0, 0)
    assert await returns_of(case.node, case.sku) == ["failed"]
    # Staff may have refunded it since, so it buys nothing.
    await case.charge(intent)
    await case.refund(intent, 1690)
    await case.has(2, 0, 0)


async def staff_decide_a_hold_without_a_reference_in_a_pause(case: Case) -> None:
    await case.apply("older", 'each_product.hold = "1s"')
    await case.node.command("drop", "start", "older")
    intents = [await (await case.buyer_with(1)).go_to_payment() for _ in range(2)]
    await case.shop.rows(f"""
        UPDATE sluice_cart SET hold = split_part(hold, ' ', 1) WHERE items LIKE '%{case.sku}%'""")
    await case.has(2, 0, 0)
    await case.node.ask("POST", "drops/older/pause")
    for intent, command in zip(intents, ("confirm", "cancel"), strict=True):
        await case.charge(intent)
        [hold] = re.findall(rf"`sluice {command} '(.*?)'`", await case.shop.repair())
        await case.node.command(command, hold)
        assert "no reference" not in await case.shop.repair()
        assert await case.shop.units(case.sku) == (1, 1)
    await case.refund(intents[1], 1690)


async def waiting_orders_get_only_what_a_former_drop_has_left(case: Case) -> None:
    intents = []
    for _ in range(2):
        intents.append(await (await case.buyer_with(1)).go_to_payment())
        await case.end_hold()
    await (await case.buyer_with(2)).pay()
    for intent in intents:
        await case.charge(intent)
    await case.shop.update("stockOnHand: 3, customFields: {sluiceDrop: false}", case.sku)
    await case.shop.repair()
    assert await case.shop.units(case.sku) == (0, 3)
    await case.refund(intents[1], 1690)


async def a_login_from_a_refused_cart_keeps_the_hold(case: Case) -> None:
    laptop, phone = case.shop.buyer(), await case.buyer_with(2)
    await laptop.log_in()
    await laptop.add(case.sku, 2)
    await laptop.begin()
    [hold] = await case.holds()
    await phone.begin()
    await phone.log_in()
    assert await case.holds() == [hold]
    await phone.pay()
    await case.has(0, 0, 2)


async def a_login_from_an_expired_cart_keeps_the_units_and_the_charge(case: Case) -> None:
    laptop, phone = case.shop.buyer(), await case.buyer_with(1)
    intent = (await phone.ask("mutation { createStripePaymentIntent }")).partition("_secret")[0]
    await case.end_hold()
    await case.shop.rows(f"""
        UPDATE sluice_cart SET "heldUntil" = '2000-01-01'
        WHERE "orderId" = '{await order_of(phone)}'""")
    await laptop.log_in()
    await laptop.add(case.sku)
    await laptop.begin()
    await phone.log_in()
    assert len(await case.holds()) == 1
    await case.charge(intent)
    await case.refund(intent, 1190)


async def a_channel_holds_only_its_own_units(case: Case) -> None:
    await case.shop.call("stockElsewhere", (await case.shop.variant(case.sku)).strip('"'), 5)
    await case.has(7, 0, 0)
    buyers = [await case.buyer_with(1) for _ in range(3)]
    results = await asyncio.gather(*(it.go_to_payment() for it in buyers), return_exceptions=True)
    [refused] = [it for it in results if isinstance(it, Exception)]
    assert "(0 available)" in str(refused)
    for intent in set(results) - {refused}:
        await case.charge(intent)
    await case.has(5, 0, 2)


async def carts_and_pages_share_a_small_pool(case: Case) -> None:
    for _ in range(3):
        await pages_are_current()
        pages = [case.shop.buyer().available(case.sku) for _ in range(5)]
        await asyncio.gather(*pages, *(case.buyer_with(1) for _ in range(10)))


async def a_card_is_charged_once_while_sluice_is_away(case: Case) -> None:
    buyer = await case.buyer_with(1)
    case.link.cut_after(b"settle")
    await buyer.pay()
    assert "received your payment" in await refusal(buyer.pay())
    assert "received your payment" in await refusal(buyer.go_to("AddingItems"))
    case.link.mend()
    assert await case.shop.repair() == ""
    assert await case.shop.units(case.sku) == (1, 1)


async def a_shop_allocates_before_the_payment(case: Case) -> None:
    await case.shop.update("stockOnHand: 6", case.sku)
    await case.has(6, 0, 0)
    assert "OrderInterceptorError" in await refusal(case.buyer_with(4))
    buyer = await case.buyer_with(3)
    assert "At most two" in await refusal(buyer.pay())
    await buyer.set_quantity(1)
    await buyer.go_to("ArrangingPayment")
    await case.has(5, 0, 1)
    # Vendure keeps the first allocation.
    await buyer.go_to("AddingItems")
    await buyer.set_quantity(2)
    await buyer.pay()
    await case.has(3, 0, 2)
    assert await returns_of(case.node, case.sku) == ["failed"]


async def twins_agree_under_the_shops_own_rules(case: Case) -> None:
    await twins.check(case.shop.twins(), case.node, seed=1)


async def a_shop_allocates_long_after_the_payment(case: Case) -> None:
    for _ in range(2):
        await (await case.buyer_with(1)).pay()
    await case.has(0, 0, 2)
    assert "(0 available)" in await refusal((await case.buyer_with(1)).pay())


# The further environment of a shop, and its cases.
CASES = [
    (
        {},
        # It comes first, because a new node forgets after a second.
        a_forgotten_order_is_cancelled,
        a_second_click_charges_nothing,
        copies_of_a_payment_allocate_once,
        a_charge_for_an_emptied_cart_is_refunded,
        a_webhook_that_fails_in_vendure_comes_again,
        a_surplus_and_a_second_charge_are_refunded,
        a_charge_for_an_order_that_a_login_has_merged_is_refunded,
        a_late_payment_after_the_last_sale_is_refunded,
        a_cancel_by_staff_stays_final,
        an_old_tab_pays_for_a_refilled_cart_in_a_pause,
        a_drop_says_when_it_opens_and_waits_for_a_debit,
        a_payment_whose_worker_has_died_is_not_taken_again,
        staff_decide_a_hold_without_a_reference_in_a_pause,
        waiting_orders_get_only_what_a_former_drop_has_left,
        a_login_from_a_refused_cart_keeps_the_hold,
        a_login_from_an_expired_cart_keeps_the_units_and_the_charge,
        vendure_payers.a_payment_stays_with_its_guest_after_a_login,
        vendure_payers.a_buyer_who_logs_in_on_the_payment_page_buys_as_a_customer,
        vendure_payers.a_banned_customer_gets_a_refund_for_what_she_has_held_as_a_guest,
        vendure_payers.a_buyer_reads_that_her_unpaid_cart_is_in_the_way,
        vendure_payers.a_payment_after_the_hand_back_gets_only_free_units,
        vendure_payers.other_goods_sell_while_an_order_waits_for_sluice,
        carts_and_pages_share_a_small_pool,
        a_channel_holds_only_its_own_units,
        a_card_is_charged_once_while_sluice_is_away,
    ),
    (
        {"SHOP_RULES": "ArrangingPayment"},
        a_shop_allocates_before_the_payment,
        twins_agree_under_the_shops_own_rules,
    ),
    ({"SHOP_RULES": "Shipped"}, a_shop_allocates_long_after_the_payment),
    (
        {"SHOP_CAPTURE": "manual"},
        vendure_payers.an_authorisation_outlasts_an_outage,
        vendure_payers.a_failed_capture_is_no_return,
    ),
    # It comes last, because it sets the node's clock ahead.
    ({}, vendure_payers.a_debit_after_the_retention_time_gets_its_order),
]


async def with_sqlite(shop: VendureShop, node: servers.Node) -> None:
    """Its rows have the same ids as those in PostgreSQL."""
    shop.variables = {"SHOP_SQLITE": "yes", "SHOP_WORKERS": "1"}
    await servers.output(shop.command("populate"), shop.environment | shop.variables)
    async with shop.running([node]):
        assert "needs PostgreSQL, but this shop uses sqljs" in await refusal(shop.hand_over())
        buyer = shop.buyer()
        await buyer.add(DROP)
        await buyer.pay()
        assert await buyer.available(DROP) == 19
        assert await shop.repair() == ""
    print("vendure: with SQLite, orders work and a hand-over is refused", flush=True)


async def check(default: VendureShop, sluice: str) -> None:
    shop = type(default)(default.folder.parent, default.postgres, "channel")
    await shop.populate()
    node = await servers.Node().start(sluice, shop.postgres.folder / "vendure-node")
    async with Link(node.http) as link:
        for variables, *cases in CASES:
            shop.variables = shop.SETTINGS["channel"] | {"SHOP_WORKERS": "1"} | variables
            async with shop.running([link], timeout_ms=20_000):
                for play in cases:
                    case = Case(shop, node, link, play.__name__.replace("_", "-"))
                    await shop.call("create", case.sku, 2, True)
                    await case.has(2, 0, 0)
                    await play(case)
                    print(f"vendure: {play.__name__.replace('_', ' ')}", flush=True)
    await with_sqlite(default, node)
    await servers.kill(node.process)

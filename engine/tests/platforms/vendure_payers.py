"""Cases for Vendure in which a payment is late, fails, or meets a ban, a login or an outage."""

import asyncio
from typing import TYPE_CHECKING

from shops import refusal
from world import ORDINARY, pass_ten_days, returns_of

if TYPE_CHECKING:
    from vendure_cases import Case


async def a_payment_stays_with_its_guest_after_a_login(case: Case) -> None:
    await case.shop.call("register", "next")
    guest = await case.buyer_with(2)
    intent = await guest.go_to_payment()
    [hold] = await case.holds()
    user = (await case.cart(hold))["user"]
    await guest.log_in("next@example.org")
    await case.has(0, 2, 0)
    await case.charge(intent)
    sold = await case.cart(hold)
    assert (sold["order"], sold["user"], sold["payment"]) == (hold, user, intent), sold


async def a_buyer_who_logs_in_on_the_payment_page_buys_as_a_customer(case: Case) -> None:
    await case.shop.call("register", "late")
    buyer = await case.buyer_with(1)
    await buyer.begin()
    await buyer.change(f"setOrderShippingMethod(shippingMethodId: [{await case.shop.id_of('shipping_method')}])")
    intent = (await buyer.ask("mutation { createStripePaymentIntent }")).partition("_secret")[0]
    [hold] = await case.holds()
    await buyer.log_in("late@example.org")
    await case.charge(intent)
    assert (await case.cart(hold))["user"].startswith("customer-")
    await case.has(1, 0, 1)


async def a_banned_customer_gets_a_refund_for_what_she_has_held_as_a_guest(case: Case) -> None:
    await case.node.command("product", "close", case.sku)
    await case.apply("banned")
    await case.node.command("drop", "start", "banned")
    await case.shop.call("register", "banned")
    buyer = await case.buyer_with(1)
    await buyer.begin()
    await buyer.change(f"setOrderShippingMethod(shippingMethodId: [{await case.shop.id_of('shipping_method')}])")
    intent = (await buyer.ask("mutation { createStripePaymentIntent }")).partition("_secret")[0]
    await case.end_hold()
    await buyer.log_in("banned@example.org")
    customer = await case.shop.id_of("""customer WHERE "firstName" = 'banned'""")
    await case.node.command("ban", "add", "customer-" + customer.strip('"'))
    await case.node.command("drop", "end", "banned", "--yes")
    await case.charge(intent)
    await case.refund(intent, 1690)


async def a_buyer_reads_that_her_unpaid_cart_is_in_the_way(case: Case) -> None:
    await case.node.ask("PATCH", f"products/{case.sku}", per_user_limit=1)
    laptop, phone = await case.buyer_with(1), await case.buyer_with(1)
    phone.email = laptop.email
    await laptop.go_to_payment()
    assert "not paid yet" in await refusal(phone.go_to_payment())


async def a_payment_after_the_hand_back_gets_only_free_units(case: Case) -> None:
    intents = []
    for _ in range(2):
        buyer = await case.buyer_with(1)
        intents.append(await buyer.go_to_payment())
        await buyer.go_to("ArrangingPayment")
    await case.shop.update("customFields: {sluiceDrop: false}", case.sku)
    await (await case.buyer_with(1)).pay()
    for intent in intents:
        await case.charge(intent)
    assert await case.shop.units(case.sku) == (0, 2)
    await case.refund(intents[1], 1690)


async def other_goods_sell_while_an_order_waits_for_sluice(case: Case) -> None:
    mixed, other = await case.buyer_with(1), case.shop.buyer()
    for buyer in mixed, other:
        await buyer.add(ORDINARY)
    intent = await mixed.go_to_payment()
    socks = (await case.shop.variant(ORDINARY)).strip('"')
    async with case.link.stalled_at(b"settle") as has_arrived:
        webhook = asyncio.create_task(case.charge(intent))
        await has_arrived.wait()
        # This fails at once if the waiting order has locked the row.
        await case.shop.rows(f"""SELECT FROM stock_level WHERE "productVariantId" = {socks} FOR UPDATE NOWAIT""")
        await other.pay()
    await webhook
    await case.has(1, 0, 1)


async def an_authorisation_outlasts_an_outage(case: Case) -> None:
    intent = await (await case.buyer_with(1)).go_to_payment()
    await case.shop.payments.charge(intent)
    case.link.cut_after(b"settle")
    assert await case.shop.payments.deliver(intent, case.shop.url + case.shop.WEBHOOK) == 500
    case.link.mend()
    await case.shop.repair()
    await case.charge(intent)
    assert await case.shop.units(case.sku) == (1, 1)
    assert await case.shop.repair() == ""


async def a_failed_capture_is_no_return(case: Case) -> None:
    """Before Stripe's plug-in captures them, one payment is captured already, and one lapses."""
    orders = []
    for step, state in ("capture", "Settled"), ("cancel", "Cancelled"):
        buyer = await case.buyer_with(1)
        intent = await buyer.go_to_payment()
        orders.append((await buyer.ask("{ activeOrder { id } }"))["id"])
        await case.shop.payments.charge(intent)
        async with case.link.stalled_at(b"settle") as has_arrived:
            webhook = asyncio.create_task(case.shop.payments.deliver(intent, case.shop.url + case.shop.WEBHOOK))
            await has_arrived.wait()
            await case.shop.payments.ask("POST", f"/v1/payment_intents/{intent}/{step}")
        await webhook
        assert await case.shop.payments.deliver(intent, case.shop.url + case.shop.WEBHOOK) == 200
        assert await case.shop.rows(f"""SELECT state FROM payment WHERE "transactionId" = '{intent}'""") == [(state,)]
    for free, order in enumerate(orders, 1):
        await (await case.shop.staff()).change(f'cancelOrder(input: {{orderId: "{order}"}})')
        await case.has(free, 0, 2 - free)
    assert await returns_of(case.node, case.sku) == ["returned", "failed"]
    assert await case.shop.repair() == ""


async def a_debit_after_the_retention_time_gets_its_order(case: Case) -> None:
    await case.node.command("product", "close", case.sku)
    await case.apply("slow", 'slow_payment_hold = "5d"')
    await case.node.command("drop", "start", "slow")
    intent = await (await case.buyer_with(1)).go_to_payment()
    await case.end_hold()
    await case.shop.rows("""UPDATE sluice_cart SET "payingUntil" = '2000-01-01'""")
    await case.has(2, 0, 0)
    await (await case.buyer_with(1)).begin()
    [other] = await case.holds()
    await case.node.command("drop", "end", "slow", "--yes")
    await pass_ten_days(case.node, case.shop.postgres.folder / "vendure-node", case.link, other)
    await case.charge(intent)
    assert await case.shop.units(case.sku) == (1, 1)

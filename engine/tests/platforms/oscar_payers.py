"""Cases for Oscar in which a payment is late, fails, or meets a ban, a login or an outage."""

import asyncio
from typing import TYPE_CHECKING

from shops import refusal
from world import ORDINARY, pass_ten_days, returns_of

if TYPE_CHECKING:
    from oscar_cases import Case


async def debits_after_the_retention_time_get_their_orders(case: Case) -> None:
    await case.shop.call("edit", sku=case.sku, num_in_stock=3)
    await case.node.command("product", "close", case.sku)
    await case.start_drop("debits", 'slow_payment_hold = "5d"')
    announced, debit, _ = await case.pay_after_the_hold()
    await case.shop.call("edit_newest_cart", deadline_ms=1)
    await case.has(3, 0, 0)
    # The repair job does not see this one in time, so it needs an open drop.
    unannounced, other_debit, hold = await case.pay_after_the_hold()
    await pass_ten_days(case.node, case.shop.postgres.folder / "oscar-node", case.link, hold)
    await unannounced.come_back(other_debit)
    await case.node.command("drop", "end", "debits", "--yes")
    await announced.come_back(debit)
    await case.has(1, 0, 2)
    assert await case.shop.repair() == ""


async def a_hold_lasts_for_the_payment_time_of_its_drop(case: Case) -> None:
    await case.start_drop("patient", 'payment_hold = "2h"')
    await (await case.buyer_with(1)).go_to_payment()
    key, _ = await case.shop.call("edit_newest_cart")
    cart = await case.node.ask("GET", f"carts/{key}")
    [(began,)] = await case.shop.rows("SELECT max(date_created) FROM basket_basket")
    assert int(cart["deadline_ms"]) / 1000 >= began.timestamp() + 2 * 3600


async def a_failed_capture_is_no_return(case: Case) -> None:
    _, returned = await case.sell()
    line, unpaid = await case.sell()
    await case.shop.set_status(returned, "Cancelled")
    await case.has(1, 0, 1)
    await case.shop.call("note_failed_payment", line=line)
    assert not await case.shop.call("may_capture", line=line)
    await case.shop.set_status(unpaid, "Cancelled")
    await case.has(2, 0, 0)
    assert await returns_of(case.node, case.sku) == ["returned", "failed"]
    assert await case.shop.repair() == ""


async def a_payment_after_the_hand_back_gets_only_free_units(case: Case) -> None:
    payers = [await case.pay_after_the_hold() for _ in range(2)]
    await (await case.shop.staff()).post("/dashboard/drops/", hand_back=case.sku)
    await case.sell()
    (first, intent, _), (second, late, _) = payers
    await first.come_back(intent)
    assert "refund" in await refusal(second.come_back(late))
    assert await case.shop.units(case.sku) == (0, 2)
    await case.refund_one_payment()


async def a_banned_buyer_gets_a_refund(case: Case) -> None:
    buyer = await case.buyer_with(1)
    intent = await buyer.go_to_payment()
    await case.shop.payments.charge(intent)
    _, basket = await case.shop.call("edit_newest_cart")
    await case.node.command("ban", "add", f"guest-{basket}")
    assert "refund" in await refusal(buyer.come_back(intent))
    await case.has(2, 0, 0)
    await case.refund_one_payment()


async def a_payment_stays_with_its_guest_after_a_login(case: Case) -> None:
    guest = await case.buyer_with(2)
    intent = await guest.go_to_payment()
    await case.shop.payments.charge(intent)
    key, basket = await case.shop.call("edit_newest_cart")
    await case.shop.call("add_customer", email="next@example.org")
    await guest.log_in("next@example.org")
    await guest.add(case.sku, 2)
    await guest.begin()
    assert (await case.node.ask("GET", f"carts/{key}"))["user"].startswith("customer-")
    await guest.come_back(intent)
    assert (await case.node.ask("GET", f"carts/{key}"))["user"] == f"guest-{basket}"
    await case.has(0, 0, 2)


async def a_buyer_reads_that_her_unpaid_cart_is_in_the_way(case: Case) -> None:
    await case.node.ask("PATCH", f"products/{case.sku}", per_user_limit=1)
    await case.shop.call("add_customer", email="phone@example.org")
    [(number,)] = await case.shop.rows("SELECT max(id) FROM auth_user")
    items = [{"product": case.sku, "quantity": 1}]
    await case.node.ask("PUT", "carts/laptop", user=f"customer-{number}", items=items)
    phone = await case.buyer_with(1)
    await phone.log_in("phone@example.org")
    assert "not paid yet" in await refusal(phone.begin())


async def other_goods_sell_while_an_order_waits_for_sluice(case: Case) -> None:
    await case.shop.call("offer_discount")
    mixed, other = await case.buyer_with(1), case.shop.buyer()
    for buyer in mixed, other:
        await buyer.add(ORDINARY)
    async with case.link.stalled_at(b"settle") as has_arrived:
        order = asyncio.create_task(mixed.pay())
        await has_arrived.wait()
        # These fail at once if the waiting order has locked one of their rows.
        await case.shop.rows("SELECT FROM offer_conditionaloffer FOR NO KEY UPDATE NOWAIT")
        socks = f"partner_stockrecord WHERE partner_sku = '{ORDINARY}'"
        await case.shop.rows(f"SELECT FROM {socks} FOR NO KEY UPDATE NOWAIT")
        await other.pay()
    await order
    await case.has(1, 0, 1)
    assert await case.shop.rows("SELECT count(*) FROM order_orderdiscount") == [(2,)]

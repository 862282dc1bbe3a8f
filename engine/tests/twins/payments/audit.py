"""Compares the provider's books with Sluice's orders, stock and events, after the last webhook."""

from collections import Counter

from programs import Json
from sluice.shop import EmptyCart, HeldCart, PaidCart
from steps import Call

from .cart_list import ONE_END
from .facts import Goods
from .oracle import HOLDS, ONE_CHARGE, ONE_ORDER, ONE_RETURN, TRUE_CAUSE, Oracle
from .raffle import Raffle
from .tutorial import Tutorial

SUPPORT = "support finds each charge"


def check_charges(tutorial: Tutorial) -> None:
    oracle = tutorial.oracle
    refunded = {it["id"] for it in tutorial.provider.refunds}
    kept: Counter[str] = Counter()
    for charge in tutorial.charges.values():
        state = tutorial.provider.payments[charge.id]["state"]
        sale = oracle.carts[charge.form.cart].sale
        failed = oracle.carts[charge.form.cart].failed.get(charge.id)
        own = sale if sale and sale.payment == charge.id else failed
        if state == "voided" or charge.id in refunded:
            oracle.require(not own, ONE_ORDER, "an order without money", charge)
        elif state == "failed":
            oracle.seen["failed capture"] += 1
            oracle.require(own and not own.kept(), ONE_ORDER, "goods without money", charge)
        else:
            kept[charge.form.cart] += 1
            is_right = state == "paid" and own and own.form.goods == charge.form.goods
            oracle.require(is_right, ONE_ORDER, state, charge, sale)
    for cart, charges in kept.items():
        oracle.require(charges == 1, ONE_CHARGE, cart)


def check_orders(tutorial: Tutorial) -> None:
    oracle = tutorial.oracle
    for name, cart in oracle.carts.items():
        match shown := tutorial.shop.show(name):
            case PaidCart() if sale := cart.sale:
                expected = (sale.order, sale.form.user, sale.form.goods + sale.exchanged)
                is_same = (shown.order, shown.user, goods_of(shown)) == expected
                has_ids = (shown.reference, shown.payment) == (sale.reference, sale.payment)
                oracle.require(is_same and has_ids, ONE_ORDER, shown, sale)
                returned = sale.returned() + sale.exchanged
                oracle.require(Goods(shown.returned) == returned, ONE_RETURN, shown, sale)
            case HeldCart() if hold := cart.hold:
                is_same = (shown.user, goods_of(shown), shown.note) == (
                    hold.user,
                    hold.goods,
                    hold.note,
                )
                oracle.require(is_same, HOLDS, shown, hold)
            case _:
                is_empty = isinstance(shown, EmptyCart) and not cart.hold and not cart.sale
                oracle.require(is_empty, ONE_ORDER, name, shown, cart.hold, cart.sale)
    for product, stock in oracle.stocks.items():
        found = tutorial.twin.call(Call("GET", f"products/{product}"))
        sold = sum(it.kept()[product] for it in oracle.sales())
        taken = oracle.taken(product)
        units = [int(found[it]) for it in ("sold", "held", "free")]
        known = [sold, taken - sold, stock - taken]
        oracle.require(units == known, ONE_ORDER, product, units, known)


def check_events(oracle: Oracle, events: list[Json]) -> None:
    """An order system must learn each sale, return and refund exactly once."""
    units: dict[str, Counter[object]] = {"confirmed": Counter(), "returned": Counter()}
    for it in events:
        if it["kind"] in units and "part_of" not in it:
            units[it["kind"]][it["payment"], it["reference"], it["product"]] += it["quantity"]
    for sale in oracle.sales() + oracle.failed_sales():
        for kind, goods in [("confirmed", sale.form.goods), ("returned", sale.returned())]:
            units[kind].subtract({(sale.payment, sale.reference, it): goods[it] for it in goods})
    refunds: Counter[object] = Counter(
        (it["payment"], it["refund"]) for it in events if "refund" in it
    )
    refunds.subtract(it for cart in oracle.carts.values() for it in cart.refunds.items())
    rests = {ONE_ORDER: units["confirmed"], ONE_RETURN: units["returned"], TRUE_CAUSE: refunds}
    for rule, rest in rests.items():
        oracle.require(rest == Counter(), rule, "further events", +rest, "missing ones", -rest)


def check_raffle_events(raffle: Raffle, events: list[Json]) -> None:
    """No wait ends again after the consumer has stopped, and each winner has one sale."""
    entries = (None, "entered_raffle", "entered", "changed")
    ends = {it["sequence"] for it in events if it.get("step") not in entries}
    raffle.oracle.require(ends == raffle.events.keys(), ONE_END, ends ^ raffle.events.keys())
    offers = raffle.carts.offers
    sales = [it["reference"] for it in events if it["kind"] == "confirmed"]
    winners = sorted(it for it in sales if it in offers)
    raffle.oracle.require(winners == sorted(raffle.carts.sales), ONE_ORDER, winners)


def check_support(tutorial: Tutorial) -> None:
    """The id of each payment leads to its answer."""
    for charge in tutorial.charges.values():
        cart = tutorial.oracle.carts[charge.form.cart]
        expected = "refund" if charge.id in cart.refunds else "sold"
        expected = "failed" if charge.id in cart.failed else expected
        found = tutorial.twin.page("story", {"text": charge.id})
        told = (found["story"] or found)["payments"]
        answers = [it["answer"] for it in told if it["payment"] == charge.id]
        tutorial.oracle.require(answers == [expected], SUPPORT, charge, expected, found)


def goods_of(cart: HeldCart | PaidCart) -> Goods:
    return sum((Goods({it.product: it.quantity}) for it in cart.items), Goods())

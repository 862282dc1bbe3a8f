"""Judges each answer by `docs/reference/payments.md`, from the earlier calls alone.

It reads nothing from Sluice. A reference may be too late once the retention time has passed on this
machine's clock, and must be after a night, unless it has had a slow notice. So a slow machine changes
answers, but fails no check.
"""

import time
from collections import Counter, defaultdict

from sluice.shop import Refund, Returned, Sold, Unknown

from .facts import (
    BANNED_CARD,
    CARD_LIMIT,
    SHOE_LIMIT,
    STOCKS,
    Cart,
    Charge,
    Form,
    Goods,
    Promise,
    Sale,
    units_in_drop,
)

Decision = Sold | Returned | Refund | Unknown

ONE_CHARGE = "no cart keeps two charges"
ONE_ORDER = "a charge buys one order, with its own goods"
TRUE_CAUSE = "a refund has a true cause"
TRUE_DOUBT = "unknown has a true cause"
FINAL = "an answer is final"
ONE_RETURN = "each return counts once"
HOLDS = "holds and references follow their rules"

# How much ledger time may gain on the clock of its machine during one retention time.
CLOCK_DRIFT_MS = 100


def now_ms() -> float:
    return time.monotonic() * 1000


class Oracle:
    def __init__(self, retention_ms: int) -> None:
        self.retention_ms = retention_ms
        # When the present step has begun, and the last night that outlasted the retention time.
        self.step_ms = self.night_ms = now_ms()
        self.stocks = Goods(STOCKS)
        self.carts: defaultdict[str, Cart] = defaultdict(Cart)
        self.seen: Counter[str] = Counter()
        self.findings: list[tuple[str, str]] = []

    def require(self, condition: object, rule: str, *facts: object) -> None:
        if not condition:
            self.findings.append((rule, ", ".join(map(str, facts))))

    def broken_rules(self) -> set[str]:
        return {rule for rule, _ in self.findings}

    def held(self, form: Form, reference: str) -> None:
        cart = self.carts[form.cart]
        self.require(not cart.sale, HOLDS, "a paid cart is held", form)
        if cart.hold == form and cart.reference:
            self.seen["double click"] += 1
            self.require(reference == cart.reference, HOLDS, "a second reference", form)
            cart.promises.setdefault(reference, Promise(form))
            return
        self.require(reference not in cart.promises, HOLDS, "an old reference", form, reference)
        self.require(not self.obstacles(form), HOLDS, "held", form, self.obstacles(form))
        is_certain = not any(it.is_before_restore for it in cart.promises.values())
        self.require(not (is_certain and self.shortens(form)), HOLDS, "a shorter time", form)
        cart.is_promised &= cart.hold is not None
        self.end_hold(cart, keeps_waiting=form.orders_the_same(cart.hold))
        cart.hold = cart.last_hold = form
        cart.reference = reference
        cart.promises[reference] = Promise(form)

    def refused(self, form: Form, reason: str) -> None:
        self.seen[f"hold {reason}"] += 1
        causes = {"paid"} if self.carts[form.cart].sale else self.obstacles(form)
        if self.shortens(form):
            self.seen["time promised"] += 1
            causes.add("limit_reached")
        self.require(reason.replace("insufficient", "sold_out") in causes, HOLDS, form, reason)

    def shortens(self, form: Form) -> bool:
        cart = self.carts[form.cart]
        return bool(cart.is_promised and cart.hold and form.goods - cart.hold.goods)

    def end_hold(self, cart: Cart, keeps_waiting: bool = False) -> None:
        for promise in cart.promises.values():
            if not promise.ended_ms and not (keeps_waiting and promise.is_awaited):
                promise.ended_ms = self.step_ms
        cart.hold = cart.reference = None

    def cancelled(self, cart: Cart) -> None:
        self.end_hold(cart)
        for promise in cart.promises.values():
            promise.is_cancelled = True

    def noticed(self, form: Form, reference: str, is_slow: bool, is_kept: bool) -> None:
        cart = self.carts[form.cart]
        promise = cart.promises[reference]
        waits = is_slow and not cart.has_waited and not form.goods["SOCKS"]
        certain, possible = self.causes(Charge("", reference, form, None))
        has_hold = form.orders_the_same(cart.hold)
        if is_slow and not promise.has_slow_notice:
            promise.has_slow_notice = True
            can_sell = not self.may_be_over(promise) and not promise.is_cancelled
            promise.is_slow = can_sell and not promise.is_awaited
        if not is_kept:
            may_keep = has_hold or (waits and not cart.hold and not promise.is_before_restore)
            self.require(possible or not may_keep, HOLDS, "not kept", promise)
            return
        self.require(not certain and (has_hold or is_slow), HOLDS, "kept", promise, certain)
        if not has_hold:
            self.require(waits or self.may_have_forgotten(cart), HOLDS, "waits twice", promise)
            self.seen["held again"] += 1
            cart.hold = cart.last_hold = cart.late_form(reference)
        if waits or not has_hold:
            cart.has_waited = cart.is_promised = promise.is_awaited = True
            promise.ended_ms = 0

    def settled(self, charge: Charge, decision: Decision) -> None:
        cart = self.carts[charge.form.cart]
        if cart.sale and cart.sale.payment == charge.id:
            self.check_repeated_sale(cart.sale, decision)
        elif failed := cart.failed.get(charge.id):
            self.check_repeated_sale(failed, decision)
            self.require("has failed" in decision.message, FINAL, failed, decision)
        elif charge.id in cart.refunds:
            self.seen["repeated refund"] += 1
            is_same = isinstance(decision, Refund) and decision.reason == cart.refunds[charge.id]
            self.require(is_same, FINAL, charge, cart.refunds[charge.id], decision)
        elif isinstance(decision, Unknown):
            self.seen[f"unknown {decision.reason}"] += 1
            self.require(
                decision.reason in self.doubts(charge), TRUE_DOUBT, charge, decision.reason
            )
        elif isinstance(decision, Refund):
            self.refunded(cart, charge, decision.reason)
        else:
            self.sold(cart, charge, decision.order)

    def check_repeated_sale(self, sale: Sale, decision: Decision) -> None:
        self.seen[f"repeated {type(decision).__name__.lower()}"] += 1
        expected: Decision = Returned(sale.order, decision.message, "failed" in sale.returns)
        if sale.kept():
            expected = Sold(sale.order, True, sale.returned().total(), decision.message)
        self.require(decision == expected, FINAL, sale, decision)

    def refunded(self, cart: Cart, charge: Charge, cause: str) -> None:
        self.seen[f"refund {cause}"] += 1
        _, possible = self.causes(charge)
        promise = cart.promises[charge.reference]
        self.require(cause in possible, TRUE_CAUSE, charge.id, cause, possible, promise)
        cart.refunds[charge.id] = cause
        if cart.reference == charge.reference:
            self.end_hold(cart, keeps_waiting=True)
            cart.hold = cart.last_hold

    def sold(self, cart: Cart, charge: Charge, order: str) -> None:
        self.seen["sold" if charge.form.orders_the_same(cart.hold) else "sold late"] += 1
        certain, _ = self.causes(charge)
        self.require(not certain, ONE_ORDER, "sold", charge, certain)
        form = cart.late_form(charge.reference)
        self.end_hold(cart)
        cart.sale = cart.sale or Sale(charge.id, charge.reference, order, form, charge.card)

    def failed(self, sale: Sale) -> None:
        self.seen["failed payment"] += 1
        cart = self.carts[sale.form.cart]
        sale.returns["failed"] = sale.kept()
        self.cancelled(cart)
        cart.failed[sale.payment] = sale
        cart.sale = cart.last_hold = None
        cart.has_waited = False

    def taken_back(self, sale: Sale, name: str, goods: Goods | None, repeated: bool | None) -> None:
        """`repeated` is `None` after a refusal."""
        wanted = goods or sale.kept()
        expected = None
        if name in sale.returns:
            self.seen["repeated return"] += 1
            expected = True
        elif wanted and wanted <= sale.kept():
            sale.returns[name] = wanted
            expected = False
        self.require(repeated is expected, ONE_RETURN, name, repeated, sale)

    def causes(self, charge: Charge) -> tuple[set[str], set[str]]:
        """The causes of a refund that are true, and those that may be."""
        cart = self.carts[charge.form.cart]
        if cart.sale:
            twice = {"paid_twice"} if cart.sale.payment != charge.id else set()
            return twice, twice
        promise = cart.promises[charge.reference]
        certain = self.obstacles(cart.late_form(charge.reference)) | self.card_obstacles(charge)
        if promise.is_cancelled:
            certain.add("cancelled")
        if not self.may_be_over(promise):
            return certain, certain
        if promise.is_slow and not promise.is_before_restore:
            self.seen["slow payment after its hold is forgotten"] += 1
            return certain, certain
        if promise.ended_ms < self.night_ms and not promise.has_slow_notice:
            certain.add("too_late")
        return certain, certain | {"too_late"}

    def obstacles(self, form: Form) -> set[str]:
        """What keeps a cart from having these goods instead of its hold."""
        hold = self.carts[form.cart].hold
        growth = form.goods - hold.goods if hold else form.goods
        others = [cart for name, cart in self.carts.items() if name != form.cart]
        found = set()
        for product in growth:
            taken = sum(it.units()[product] for it in others)
            if taken + form.goods[product] > self.stocks[product]:
                found.add("sold_out")
        shoes = form.goods["SHOE"]
        if growth["SHOE"] or (shoes and hold and hold.user != form.user):
            for cart in others:
                owner = cart.sale.form if cart.sale else cart.hold
                shoes += cart.units()["SHOE"] if owner and owner.user == form.user else 0
            if shoes > SHOE_LIMIT:
                found.add("limit_reached")
        return found

    def card_obstacles(self, charge: Charge) -> set[str]:
        if charge.card == BANNED_CARD:
            return {"banned"}
        units = units_in_drop(charge.form.goods)
        if not charge.card or not units:
            return set()
        units += sum(units_in_drop(it.kept()) for it in self.sales() if it.card == charge.card)
        return {"limit_reached"} if units > CARD_LIMIT else set()

    def doubts(self, charge: Charge) -> set[str]:
        """`evicted` is never true: the ledger has space, and no return period ends."""
        cart = self.carts[charge.form.cart]
        is_old = cart.promises[charge.reference].is_before_restore
        return {"lost"} if is_old and cart.reference != charge.reference else set()

    def may_be_over(self, promise: Promise) -> bool:
        return self.may_have_aged(promise.ended_ms)

    def may_have_aged(self, ended_ms: float) -> bool:
        return 0 < ended_ms < now_ms() - self.retention_ms + CLOCK_DRIFT_MS

    def may_have_forgotten(self, cart: Cart) -> bool:
        """Whether the hold that has waited for a slow payment can be gone."""
        awaited = [it for it in cart.promises.values() if it.is_awaited]
        return any(it.is_before_restore or self.may_be_over(it) for it in awaited)

    def taken(self, product: str) -> int:
        return sum(it.units()[product] for it in self.carts.values())

    def sales(self) -> list[Sale]:
        return [cart.sale for cart in self.carts.values() if cart.sale]

    def failed_sales(self) -> list[Sale]:
        return [sale for cart in self.carts.values() for sale in cart.failed.values()]

    def restored(self) -> None:
        for cart in self.carts.values():
            for promise in cart.promises.values():
                promise.is_before_restore = True

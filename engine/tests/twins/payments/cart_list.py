"""Predicts the guide's list by `docs/reference/waiting-carts.md`. Sluice tells it only the draw.

Each cart wants one pair, and each user and each card can have one.
"""

from dataclasses import dataclass

from sluice.shop import (
    CartLost,
    CartOffered,
    Held,
    Paid,
    Refund,
    Refused,
    Sold,
    Waiting,
)

from .oracle import FINAL, ONE_ORDER, TRUE_CAUSE, Decision, Oracle

ONE_LOT = "an entry has one lot, and keeps its place"
ONE_END = "each wait ends once, and in its order"

EntryResult = Held | Waiting | Paid | Refused


@dataclass(frozen=True)
class Entry:
    cart: str
    user: str
    token: str
    fingerprint: str

    def competes_with(self, other: Entry) -> bool:
        shares_a_lot = self.user == other.user or self.fingerprint == other.fingerprint
        return shares_a_lot and self.cart != other.cart


class CartList:
    def __init__(self, oracle: Oracle, stock: int) -> None:
        self.oracle = oracle
        self.stock = stock
        self.is_drawn = False
        self.banned: set[str] = set()
        # By cart. After the draw, the waiting ones are in their order.
        self.waiting: dict[str, Entry] = {}
        self.held: dict[str, Entry] = {}
        self.sold: dict[str, Entry] = {}
        # For each reference that was sold, whether its payment has failed since.
        self.sales: dict[str, bool] = {}
        # The carts that have entered or changed since the backup.
        self.unsaved: set[str] = set()
        # The events that must come next, each with its step.
        self.due: list[tuple[Entry, str]] = []
        # By reference.
        self.offers: dict[str, Entry] = {}
        self.decisions: dict[str, Decision] = {}

    def free(self) -> int:
        return self.stock - len(self.held) - len(self.sold)

    def payers(self) -> set[str]:
        """The waiting carts that would keep a pair."""
        entries = self.waiting.values()
        return {it.cart for it in entries if it.token == "good" and it.user not in self.banned}

    def ahead_of(self, cart: str) -> int | None:
        return list(self.waiting).index(cart) if self.is_drawn else None

    def entered(self, entry: Entry, result: EntryResult) -> None:
        expected = self.answer_to(entry)
        self.oracle.seen[f"entry {expected}"] += 1
        found = result.reason if isinstance(result, Refused) else type(result).__name__.lower()
        if expected == "waiting" and self.waiting.get(entry.cart) != entry:
            if self.waiting.pop(entry.cart, None):
                self.oracle.seen["entry changed"] += 1
            self.waiting[entry.cart] = entry
            self.unsaved.add(entry.cart)
        if expected == "waiting" and isinstance(result, Waiting):
            self.oracle.require(result.ahead == self.ahead_of(entry.cart), ONE_LOT, entry, result)
        self.serve()
        # The client can repeat a slow request, and then finds the offer.
        is_repeat = found == "held" and entry.cart in self.held
        self.oracle.require(found == expected or is_repeat, ONE_LOT, entry, expected, result)

    def answer_to(self, entry: Entry) -> str:
        if entry.cart in self.sold:
            return "paid"
        if entry.cart in self.held:
            return "held"
        if self.waiting.get(entry.cart) == entry:
            return "waiting"
        if entry.user in self.banned:
            return "banned"
        if any(map(entry.competes_with, (self.held | self.sold).values())):
            return "limit_reached"
        if any(map(entry.competes_with, self.waiting.values())):
            return "already_waiting"
        return "waiting"

    def drawn(self, order: list[str]) -> None:
        self.oracle.require(order != list(self.waiting), ONE_LOT, "the order of arrival", order)
        self.waiting = {cart: self.waiting[cart] for cart in order}
        self.is_drawn = True
        self.serve()

    def serve(self) -> None:
        while self.is_drawn and self.waiting and self.free():
            entry = self.waiting.pop(next(iter(self.waiting)))
            if entry.user in self.banned:
                self.due.append((entry, "banned"))
            else:
                self.held[entry.cart] = entry
                self.due.append((entry, "offered"))

    def released(self, cart: str) -> None:
        if entry := self.waiting.pop(cart, None):
            self.due.append((entry, "withdrawn"))
        self.held.pop(cart, None)
        self.serve()

    def received(self, event: CartOffered | CartLost) -> None:
        entry, step = self.due.pop(0)
        self.oracle.seen[f"wait {step}"] += 1
        found = "offered" if isinstance(event, CartOffered) else event.reason
        is_own = (event.cart, event.user, event.note) == (entry.cart, entry.user, entry.token)
        self.oracle.require(is_own and found == step, ONE_END, entry, step, event)
        if isinstance(event, CartOffered):
            self.oracle.require(event.reference not in self.offers, ONE_END, "offered twice", event)
            self.offers[event.reference] = entry

    def settled(self, reference: str, decision: Decision) -> None:
        entry = self.offers[reference]
        found = decision.reason if isinstance(decision, Refund) else type(decision).__name__.lower()
        first = self.decisions.setdefault(reference, decision)
        if first is not decision:
            self.oracle.seen["offer repeated"] += 1
            sale = "returned" if self.sales.get(reference) else "sold"
            expected = first.reason if isinstance(first, Refund) else sale
            self.oracle.require(found == expected, FINAL, entry, first, decision)
            return
        self.oracle.seen[f"offer {found}"] += 1
        if self.held.pop(entry.cart, None):
            self.oracle.require(found == "sold", ONE_ORDER, entry, decision)
        elif found == "too_late":
            self.oracle.require(self.oracle.may_have_aged(self.oracle.step_ms), TRUE_CAUSE, entry)
        else:
            expected = "sold" if self.free() else "sold_out"
            self.oracle.require(found == expected, TRUE_CAUSE, entry, expected, decision)
        if isinstance(decision, Sold):
            self.sold[entry.cart] = entry
            self.sales[reference] = False

    def taken_back(self, reference: str) -> None:
        self.oracle.seen["offer taken back"] += 1
        self.sales[reference] = True
        del self.sold[self.offers[reference].cart]
        self.serve()

    def restored(self) -> list[Entry]:
        """Returns the entries that are lost."""
        return [self.waiting.pop(cart) for cart in list(self.waiting) if cart in self.unsaved]

    def ended(self) -> None:
        self.due += [(entry, "lost") for entry in self.waiting.values()]
        self.waiting.clear()

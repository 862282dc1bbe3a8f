"""A shop that pays as the guides for Stripe and for raffles do, with a provider and a warehouse.

The provider repeats a webhook until the shop has handled it. The warehouse ships a payment once it
has its order, and once the shop has heard of its sale.
"""

import csv
import json
import threading
import time
from collections import Counter, defaultdict
from dataclasses import dataclass
from pathlib import Path
from random import Random

import sluice
from programs import DEADLINE_S, until
from sluice.shop import (
    CartOffered,
    Held,
    ItemSold,
    Refund,
    RefundDue,
    ShopEvent,
    Sold,
    Unknown,
)
from steps import Call
from twin import Twin

GROUP = "shop"
COLUMNS = ["payment", "state", "time", "reference", "cart", "user", "items", "order"]


@dataclass
class Payment:
    id: str
    reference: str
    cart: str
    user: str
    items: dict[str, int]
    time_ms: int
    # pending, authorised, paid, voided or refunded
    state: str = "pending"
    has_webhook: bool = False
    # The shop stores it after the answer `sold`.
    order: str = ""
    # The first final answer of a settle.
    heard: str = ""


class Shop:
    def __init__(self, twin: Twin, random: Random) -> None:
        self.twin = twin
        self.random = random
        self.sluice = sluice.Shop(f"http://{twin.nodes[0]['http-listen']}", timeout=DEADLINE_S / 2)
        # By reference, which is the provider's idempotency key.
        self.payments: dict[str, Payment] = {}
        # For each payment, the sequences of the events of its sale.
        self.sales: dict[str, set[int]] = defaultdict(set)
        self.shipped: set[str] = set()
        self.faults: list[str] = []
        self.crashes = True
        self.seen: Counter[str] = Counter()

    def check_out(self, cart: str, user: str, items: dict[str, int]) -> Payment | None:
        hold = self.sluice.hold(cart, user, items)
        self.seen[f"hold {type(hold).__name__}"] += 1
        return self.create(hold.reference, cart, user, items) if isinstance(hold, Held) else None

    def create(self, reference: str, cart: str, user: str, items: dict[str, int]) -> Payment:
        new = Payment(
            f"pi_{len(self.payments)}", reference, cart, user, items, time.time_ns() // 10**6
        )
        return self.payments.setdefault(reference, new)

    def pay(self, payment: Payment, is_debit: bool) -> None:
        """The provider takes a debit without asking the shop."""
        if payment.state == "pending":
            payment.state = "paid" if is_debit else "authorised"
            payment.has_webhook = True

    def webhook(self, payment: Payment) -> None:
        if payment.state in ("authorised", "paid"):
            result = self.sluice.settle(payment.reference, payment.id)
            self.seen[f"settle {type(result).__name__}"] += 1
            if isinstance(result, Unknown):
                return
            if payment.heard == "Sold" and isinstance(result, Refund):
                self.faults.append(f"it has heard `sold`, and then `refund`: {payment}")
            payment.heard = payment.heard or type(result).__name__
            if self.crashes and self.random.random() < 0.2:
                return
            if isinstance(result, Sold) and self.fails_capture(payment):
                payment.state = "voided"
                self.take_back(payment)
            elif isinstance(result, Sold):
                payment.state, payment.order = "paid", result.order
            elif isinstance(result, Refund):
                payment.state = "voided" if payment.state == "authorised" else "refunded"
        payment.has_webhook = False
        self.ship()

    def fails_capture(self, payment: Payment) -> bool:
        """A winner of the raffle would have no second chance."""
        is_open = self.crashes and payment.state == "authorised" and "RARE" not in payment.items
        return is_open and self.random.random() < 0.15

    def take_back(self, payment: Payment) -> None:
        """Reports a failed capture, or a parcel that has come back and was refunded."""
        self.seen[f"back {payment.state}"] += 1
        self.shipped.discard(payment.id)
        if payment.state == "voided":
            self.sluice.take_back(payment.reference, failed_payment=payment.id)
        else:
            self.sluice.take_back(payment.reference, payment=payment.id, id=f"refund:{payment.id}")

    def deliver_webhooks(self) -> None:
        for payment in [it for it in self.payments.values() if it.has_webhook]:
            self.webhook(payment)

    def handle(self, event: ShopEvent) -> None:
        match event:
            case ItemSold(reference=str(reference), payment=str(payment)):
                self.sales[payment].add(event.sequence)
                self.webhook(self.payments[reference])
            case RefundDue():
                self.webhook(self.payments[event.reference])
            case CartOffered():
                items = {str(event.product): event.quantity}
                charge = self.create(event.reference, event.cart, str(event.user), items)
                self.pay(charge, is_debit=False)
                self.webhook(charge)

    def consume(self) -> None:
        """Handles all events, also those that it causes."""
        stop, errors = threading.Event(), []

        def run() -> None:
            try:
                self.sluice.consume(GROUP, self.handle, stop=stop)
            except sluice.SluiceError as error:
                errors.append(error)

        def is_done() -> bool:
            group = self.twin.call(Call("GET", f"groups/{GROUP}"))
            return bool(errors) or int(group["cursor"]) >= int(group["last"])

        thread = threading.Thread(target=run)
        thread.start()
        try:
            until("the shop has all events", is_done, 0.05)
        finally:
            stop.set()
            thread.join()
        assert not errors, f"the consumer has ended: {errors}"

    def check_sales(self, rows: list[dict[str, str]]) -> None:
        """Staff go through the list of the catch-up."""
        for row in rows:
            self.sales.setdefault(row["payment"], set())
        self.ship()

    def ship(self) -> None:
        paid = {it.id for it in self.payments.values() if it.order and it.state == "paid"}
        self.shipped |= paid & self.sales.keys()

    def export(self, path: Path, rows: int, has_orders: bool) -> Path:
        with path.open("w", encoding="utf-8", newline="") as file:
            writer = csv.writer(file)
            writer.writerow(COLUMNS)
            for it in list(self.payments.values())[:rows]:
                row = [it.id, it.state, it.time_ms, it.reference, it.cart, it.user]
                writer.writerow([*row, json.dumps(it.items), it.order * has_orders])
        return path

"""Runs the drop, `enter` and `handle` as `docs/guides/raffle.md` prints them.

The guide's code gets this class as its `Shop`, so that `cart_list` learns each answer. Events wait
in an inbox, because a consumer can lag.
"""

import time
import tomllib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from programs import DEADLINE_S
from sluice.shop import (
    CartLost,
    CartOffered,
    EmptyCart,
    HeldCart,
    PaidCart,
    Released,
    ShopEvent,
    Sold,
    WaitingCart,
)
from steps import Call

from .cart_list import ONE_END, ONE_LOT, CartList, Entry, EntryResult
from .oracle import HOLDS, ONE_CHARGE, ONE_ORDER, Decision
from .tutorial import Tutorial, load, new_provider, printed_file

GUIDE = "docs/guides/raffle.md"
SHOE = "SNK-AIR-42"


@dataclass
class StopWhen:
    condition: Callable[[], bool]

    def is_set(self) -> bool:
        return self.condition()


class Raffle:
    def __init__(self, tutorial: Tutorial) -> None:
        self.twin = tutorial.twin
        self.oracle = tutorial.oracle
        self.log = tutorial.log
        self.shop = tutorial.shop
        self.show = tutorial.shop.show
        # The checkout has a provider too, and support tells the payments apart by their ids.
        self.provider = new_provider(first_id=100_000)
        self.file = printed_file(GUIDE, "raffle.toml")
        self.carts = CartList(self.oracle, tomllib.loads(self.file)["products"][SHOE]["stock"])
        self.events: dict[int, CartOffered | CartLost] = {}
        self.inbox: list[ShopEvent] = []
        self.entry = Entry("", "", "", "")
        self.crashes = False
        self.program = load(
            printed_file(GUIDE, "enter.py") + printed_file(GUIDE, "winners.py"),
            shop=self,
            provider=self.call_provider,
            print=self.log,
            # All keys of a cluster have one secret, and the other buyers have chosen it.
            buyer_key=lambda _, kind, fingerprint: f"{kind}:0000000a-{fingerprint}",
        )

    def open(self) -> None:
        file = self.twin.folder / "raffle.toml"
        file.write_text(self.file, encoding="utf-8")
        self.command("apply", str(file), "--yes")
        self.command("drop", "postpone", "sneakers", "--until=+24h", "--yes")

    def draw(self) -> None:
        self.command("drop", "start", "sneakers", "--yes")
        offers = self.fetch(self.carts.free())
        shown = {cart: self.show(cart) for cart in self.carts.waiting}
        others = [(it.ahead, cart) for cart, it in shown.items() if isinstance(it, WaitingCart)]
        order = [it.cart for it in offers] + [cart for _, cart in sorted(others)]
        self.oracle.require(sorted(order) == sorted(shown), ONE_LOT, "the draw", order, shown)
        self.carts.drawn(order)
        for offer in offers:
            self.carts.received(offer)

    def end(self) -> None:
        self.command("drop", "end", "sneakers", "--yes")
        self.carts.ended()
        self.work()
        # The ledger folds no order whose events a group has not read.
        self.command("group", "remove", "raffle", "--yes")

    def command(self, *words: str) -> None:
        answer = self.twin.command(*words)
        self.log(*words)
        assert answer["ok"], answer

    def enter(self, entry: Entry) -> None:
        self.entry = entry
        self.program["enter"](entry.cart, entry.user, entry.token, entry.fingerprint)

    def receive(self) -> None:
        if self.carts.due:
            for event in self.fetch(len(self.carts.due)):
                self.carts.received(event)

    def fetch(self, count: int) -> list[CartOffered | CartLost]:
        assert not self.oracle.findings, "a rule is broken, so the due events may never come"
        known = len(self.events)
        end = time.monotonic() + DEADLINE_S

        def keep(event: ShopEvent) -> None:
            if isinstance(event, CartOffered | CartLost):
                self.events[event.sequence] = event

        stop = StopWhen(lambda: len(self.events) == known + count or time.monotonic() > end)
        self.shop.consume("raffle", keep, member=1, stop=stop, on_gap=self.log)
        new = list(self.events.values())[known:]
        self.log(*new)
        assert len(new) == count, f"{count} events are due, but only these have come: {new}"
        self.inbox += new
        return new

    def work(self, crashes: bool = False) -> None:
        """Handles all events, also those that this causes, or crashes before the first capture."""
        self.crashes = crashes
        self.receive()
        try:
            while self.inbox:
                self.program["handle"](self.inbox[0])
                del self.inbox[0]
                self.receive()
        except InterruptedError:
            self.oracle.seen["offer crash"] += 1
        self.crashes = False

    def repeat_events(self, cart: str | None = None) -> None:
        handled = [it for it in self.events.values() if it not in self.inbox]
        before = (self.carts.waiting.copy(), self.carts.held.copy())
        for event in handled:
            if cart in (None, event.cart):
                self.program["handle"](event)
        is_same = before == (self.carts.waiting, self.carts.held)
        self.oracle.require(is_same, ONE_END, "an old event has changed a cart", before)

    def call_provider(self, call: str, **fields: object) -> dict[str, str]:
        if self.crashes and call in ("capture", "void"):
            raise InterruptedError
        return dict(self.provider.call_once(call, {key: str(it) for key, it in fields.items()}))

    def hold(self, *arguments: Any, **options: Any) -> EntryResult:
        result = self.shop.hold(*arguments, **options)
        self.log(self.entry, result)
        self.carts.entered(self.entry, result)
        return result

    def release(self, cart: str, user: str) -> None:
        result = self.shop.release(cart, user)
        self.log("release", cart, result)
        self.oracle.require(isinstance(result, Released), HOLDS, "release", cart, result)
        self.carts.released(cart)

    def settle(self, reference: str, payment: str) -> Decision:
        decision = self.shop.settle(reference, payment)
        self.log(reference, decision)
        self.carts.settled(reference, decision)
        return decision

    def take_back(self, reference: str, failed_payment: str) -> None:
        assert self.shop.take_back(reference, failed_payment=failed_payment), reference
        self.carts.taken_back(reference)

    def check_carts(self, names: set[str]) -> None:
        carts = self.carts
        for name in sorted(names):
            match shown := self.show(name):
                case WaitingCart():
                    is_right = name in carts.waiting and shown.ahead == carts.ahead_of(name)
                case HeldCart():
                    is_right = name in carts.held
                case PaidCart():
                    is_right = name in carts.sold
                case EmptyCart():
                    is_right = name not in {*carts.waiting, *carts.held, *carts.sold}
            self.oracle.require(is_right, ONE_LOT, name, shown, list(carts.waiting))
        product = self.twin.call(Call("GET", f"products/{SHOE}"))
        units = [int(product[it]) for it in ("sold", "held", "free")]
        known = [len(carts.sold), len(carts.held), carts.free()]
        self.oracle.require(units == known, ONE_ORDER, SHOE, units, known)
        for payment in self.provider.payments.values():
            if payment["state"] == "failed":
                is_back = carts.sales[payment["reference"]]
                self.oracle.require(is_back, ONE_ORDER, "goods without money", payment)

    def check_charges(self) -> None:
        carts = self.carts
        self.oracle.require(not carts.held, HOLDS, "neither sold nor passed on", carts.held)
        payments = self.provider.payments.values()
        references = sorted(it["reference"] for it in payments)
        self.oracle.require(references == sorted(carts.offers), ONE_CHARGE, references)
        for payment in payments:
            entry = carts.offers[payment["reference"]]
            if isinstance(carts.decisions.get(payment["reference"]), Sold):
                expected = "failed" if carts.sales[payment["reference"]] else "paid"
            else:
                expected = "open" if entry.token == "bad" else "voided"
            self.oracle.require(payment["state"] == expected, ONE_ORDER, entry, payment)

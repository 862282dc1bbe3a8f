"""Generates histories of payments on another site, and checks the rule of the plug-ins: after the
repair job has run, each charge has exactly one order with its units, or is reported for a refund."""

import asyncio
import itertools
import re
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random

from link import Link
from shops import Buyer, Refused, Shop, pages_are_current
from world import DROP, apply_drop, servers, until

# A step is the name of a method of `History`, and perhaps the number of a buyer.
LATE = ["linger 0", "require_tickets", "charge 0", "webhooks 0", "come_back 0"]
OUTAGE = ["begin 0", "charge 0", "cut", "webhook 0"]
OVERTAKEN = ["linger 0", "begin 1", "charge 0", "charge 1"]
# For one unit. Random histories rarely have these.
EXAMPLES = [
    LATE,
    [*OUTAGE, "come_back 0", "mend", "try_again 0"],
    [*OVERTAKEN, "webhook 0", "webhook 1"],
    [*OVERTAKEN, "cut", "webhook 0", "mend", "webhook 1"],
    ["begin 0", "charge 0", "lose_answer", "webhook 0"],
    ["begin 0", "charge 0", "require_tickets", "die_before_commit 0", "repair"],
]
AFTER_CHARGE = ["webhook", "webhooks", "come_back", "die_before_commit", "die_after_commit"]
TROUBLES = [("cut", "mend"), ("lose_answer", "mend"), ("pause", "resume"), ("repair", "repair")]
RAW_STATUS = re.compile(r"\b[a-z]+_[a-z_]+\b|\((insufficient|closed|expired|banned|changed)\)")
NUMBERS = itertools.count()


def generate(random: Random, buyers: int) -> list[str]:
    """Mixes the steps of the buyers, and puts troubles between them."""
    waiting = []
    for buyer in range(buyers):
        after = random.choices(AFTER_CHARGE, k=random.randrange(4))
        names = [random.choice(["begin", "linger"]), "charge", *after]
        names += random.choice([[], ["come_back", "try_again"]])
        waiting.append([f"{name} {buyer}" for name in names])
    steps = []
    while any(waiting):
        steps.append(random.choice([it for it in waiting if it]).pop(0))
    for start, end in random.choices(TROUBLES, k=3):
        place = random.randrange(1, len(steps))
        steps.insert(place + random.randint(1, 3), end)
        steps.insert(place, start)
    steps.insert(random.randint(len(steps) // 2, len(steps)), "require_tickets")
    return steps


@dataclass
class Payer:
    buyer: Buyer
    quantity: int
    intent: str | None = None
    charges: set[str] = field(default_factory=set)
    has_lost_hold: bool = False


class History:
    """The shop must reach the node through the link, and its product must be in no drop."""

    def __init__(self, shop: Shop, node: servers.Node, link: Link) -> None:
        self.shop, self.node, self.link = shop, node, link
        self.drop = f"history-{next(NUMBERS)}"
        self.room = ""
        self.payers: list[Payer] = []
        self.delivered: set[str] = set()
        self.outcomes: Counter[str] = Counter()

    async def play(self, units: int, quantities: list[int], steps: list[str]) -> Counter[str]:
        """Returns how many charges have got an order, and how many a refund."""
        await self._prepare(units, quantities)
        try:
            for name, *numbers in map(str.split, steps):
                await getattr(self, name)(*(self.payers[int(it)] for it in numbers))
            await self._check()
        except Exception as error:
            error.add_note(f"{units} units, the quantities {quantities}, and {steps}")
            raise
        await self.node.ask("POST", f"drops/{self.drop}/call-off")
        return self.outcomes

    async def begin(self, payer: Payer) -> None:
        async def has_answer() -> bool:
            try:
                payer.intent = await payer.buyer.go_to_payment()
            except Refused as refused:
                assert not RAW_STATUS.search(str(refused)), refused
                # A worker learns a little later that Sluice is back.
                is_outage = "try again" in str(refused) and "paused" not in str(refused)
                return self.link.is_cut or bool(payer.charges) or not is_outage
            return True

        await until("the buyer can pay, or is refused", has_answer)

    async def linger(self, payer: Payer) -> None:
        """Her hold expires while she is on the other site."""
        others = await self._holds()
        await self._apply(hold="1s")
        await self.begin(payer)
        await self._apply()
        payer.has_lost_hold = True

        async def has_expired() -> bool:
            return await self._holds() <= others

        await until("the hold has expired", has_expired)

    async def charge(self, payer: Payer) -> None:
        if payer.intent:
            await self.shop.payments.charge(payer.intent)
            payer.charges.add(payer.intent)

    async def webhook(self, payer: Payer) -> None:
        for intent in payer.charges:
            status = await self.shop.payments.deliver(intent, self.shop.url + self.shop.WEBHOOK)
            if 200 <= status < 300:
                self.delivered.add(intent)

    async def webhooks(self, payer: Payer) -> None:
        await asyncio.gather(self.webhook(payer), self.webhook(payer))

    async def come_back(self, payer: Payer) -> None:
        try:
            if payer.charges:
                await payer.buyer.come_back(payer.intent)
        except Refused as refused:
            assert not RAW_STATUS.search(str(refused)), refused

    async def try_again(self, payer: Payer) -> None:
        """She pays once more if the shop lets her."""
        await self.begin(payer)
        await self.charge(payer)

    async def die_before_commit(self, payer: Payer) -> None:
        await self._die("before_commit", payer)

    async def die_after_commit(self, payer: Payer) -> None:
        await self._die("after_commit", payer)

    async def cut(self) -> None:
        self.link.cut()

    async def lose_answer(self) -> None:
        self.link.cut_after(b"settle")

    async def mend(self) -> None:
        self.link.mend()

    async def pause(self) -> None:
        await self.node.ask("POST", f"drops/{self.drop}/pause")

    async def resume(self) -> None:
        await self.node.ask("POST", f"drops/{self.drop}/resume")

    async def require_tickets(self) -> None:
        self.room = "[waiting_room]"
        await self._apply()

    async def repair(self) -> None:
        await self.shop.repair()

    async def follow_report(self, report: str) -> None:
        """What staff do about the findings. Today's orders must need nothing."""

    async def _apply(self, hold: str = "1h") -> None:
        await apply_drop(self.node, self.drop, f'products.{DROP}.hold = "{hold}"\n{self.room}')

    async def _die(self, when: str, payer: Payer) -> None:
        await self.shop.arm_crash(when)
        await self.webhook(payer)
        await until("a worker answers", payer.buyer.is_served)
        await self.shop.arm_crash(None)

    async def _prepare(self, units: int, quantities: list[int]) -> None:
        self.units = units
        _, self.ordered_before = await self.shop.units(DROP)
        _, self.sold_before = await self._in_sluice()
        for hold in await self._holds():
            await self.node.command("cancel", hold)
        await self._apply()
        await self.node.command("drop", "start", self.drop, "--yes")
        await self.shop.set_on_hand(self.ordered_before + units)

        async def is_stocked() -> bool:
            await self.shop.repair()
            return await self._in_sluice() == (units, self.sold_before)

        await until("Sluice has the units", is_stocked)
        await pages_are_current()
        for quantity in quantities:
            self.payers.append(Payer(self.shop.buyer(), quantity))
            await self.payers[-1].buyer.add(DROP, quantity)

    async def _check(self) -> None:
        self.link.mend()
        problems = []

        async def holds() -> bool:
            # The service repeats a webhook until the shop accepts it.
            for payer in self.payers:
                if payer.charges - self.delivered:
                    await self.webhook(payer)
            report = await self.shop.repair()
            problems[:] = await self._problems(report)
            await self.follow_report(report)
            return not problems

        with suppress(AssertionError):
            return await until("the rule holds", holds, pause=1)
        assert await holds(), problems

    async def _problems(self, report: str) -> list[str]:
        paid = await self.shop.paid_orders()
        has_enough = sum(it.quantity for it in self.payers if it.intent) <= self.units
        self.outcomes.clear()
        problems = []
        sold = 0
        for payer in self.payers:
            orders = [(intent, units) for intent, units in paid if intent in payer.charges]
            sold += sum(units for _, units in orders)
            if payer.charges and not orders and (has_enough or not payer.has_lost_hold):
                problems.append(f"{payer.charges} could have had an order")
            for charge in payer.charges:
                is_reported = await self.shop.is_reported(charge, report)
                found = [units for intent, units in orders if intent == charge]
                if found != ([] if is_reported else [payer.quantity]):
                    problems.append(f"{charge} has the orders {found}; reported: {is_reported}")
                self.outcomes["refunds" if is_reported else "orders"] += 1
        left = self.units - sold
        counts = [await self.shop.units(DROP), await self._in_sluice()]
        if counts != [(left, self.ordered_before + sold), (left, self.sold_before + sold)]:
            problems.append(f"{sold} units were paid, but the shop and Sluice have {counts}")
        return problems and [*problems, report]

    async def _in_sluice(self) -> tuple[int, int]:
        """The unsold units, and the sold ones."""
        product = await self.node.ask("GET", f"products/{DROP}")
        return int(product["free"]) + int(product["held"]), int(product["sold"])

    async def _holds(self) -> set[str]:
        listed = await self.node.ask("GET", f"products/{DROP}/reservations?state=held")
        return {it.get("order", it["id"]) for it in listed["reservations"]}


async def check(shop: Shop, node: servers.Node, link: Link, seeds: range) -> Counter[str]:
    outcomes: Counter[str] = Counter()
    for steps in EXAMPLES:
        outcomes += await History(shop, node, link).play(1, [1, 1], steps)
    for random in map(Random, seeds):
        quantities = random.choices([1, 2], k=3)
        steps = generate(random, len(quantities))
        outcomes += await History(shop, node, link).play(random.randint(2, 4), quantities, steps)
    assert outcomes["orders"] and outcomes["refunds"], outcomes
    return outcomes

"""Follows a plan, and compares what she reads with the ledger. There are always enough units."""

import asyncio
import re
from collections import Counter
from collections.abc import Awaitable, Callable
from functools import partial

from .adapter import SOCKS, Goods, Shopper, Told
from .browser import Browser, SentToRoom, ShopError
from .files import NEXT
from .plans import Plan, Step, changed
from .room import Room
from .site import ShopSite

NO_LOOP = "she never loops"
TRUTH = "she reads nothing false"
ONE_TURN = "her turn lasts for the whole purchase"
SAME_ORDER = "both twins end with the same order"
SOCKS_PASS = "socks need no turn"

# She reads each page, and so keeps to the guides' rate for one customer.
READING_S = 0.25
# The second visit is for a ticket that goes stale on the way from the room to the hold.
VISITS_OF_A_CLICK = 2
# A room that is open and has units can say these.
TRUE_OF_ROOM = {"new", "over", "not_ready", "waiting", "admitted", "admitting", "paused"}


class Broken(Exception):
    """Its arguments are the rule and the facts."""


def require(condition: object, rule: str, facts: str) -> None:
    if not condition:
        raise Broken(rule, facts)


class Buyer:
    def __init__(self, site: ShopSite, browser: Browser, shopper: Shopper) -> None:
        self.site = site
        self.browser = browser
        self.shopper = shopper
        self.room = Room(browser, site.drops.name)
        self.cart: Goods = {}
        self.order: Goods | None = None
        self.is_in_checkout = False
        self.has_turn = False
        self.has_stale_ticket = False
        self.seen: Counter[str] = Counter()

    async def follow(self, plan: Plan) -> None:
        for step in plan.steps:
            self.browser.history.append(str(step))
            try:
                await self.perform(step)
            except Told as told:
                raise Broken(ONE_TURN, f"with {self.cart}, she reads {told.text!r}") from told
        require(self.order == plan.cart, SAME_ORDER, f"she wants {plan.cart}, gets {self.order}")

    async def perform(self, step: Step) -> None:
        match step.action:
            case "put":
                await self.put(step.product, step.quantity)
            case "empty":
                await self.go_back()
                self.cart = {}
                await self.click(self.shopper.empty)
            case "log in":
                await self.go_back()
                await self.click(self.shopper.log_in)
            case "check out":
                await self.check_out(step.faults)
            case "try":
                await self.try_in_vain(step)
            case "dawdle" if self.site.has_door:
                await self.dawdle()
            case "old tab" if self.has_turn:
                state = (await self.room.ask("me?again"))["state"]
                require(state == "admitted", TRUTH, f"in her turn, the waiting page says {state}")
            case "pay":
                await self.click(self.pay)
                await self.expect_stage("paid")

    async def put(self, product: str, quantity: int) -> None:
        await self.go_back()
        self.cart = changed(self.cart, product, quantity)
        await self.click(partial(self.shopper.put, product, quantity))

    async def go_back(self) -> None:
        if self.is_in_checkout:
            await self.click(self.shopper.go_back)
        self.is_in_checkout = False

    async def check_out(self, faults: tuple[str, ...] = ()) -> None:
        self.is_in_checkout = True
        try:
            await self.click(self.shopper.check_out, faults)
        except ShopError:
            self.seen[f"error {faults[-1]}"] += 1
            return
        await self.expect_stage("shopping")
        if self.site.has_door and self.wants_drop() and not self.has_turn:
            self.seen["renewed by the door"] += self.has_stale_ticket
            self.has_turn = True

    async def pay(self) -> None:
        self.order = await self.shopper.pay()

    async def try_in_vain(self, step: Step) -> None:
        before = self.cart.get(step.product, 0)
        try:
            await self.put(step.product, step.quantity)
            await self.check_out()
        except Told as told:
            is_true = re.search(step.truth, told.text)
            require(is_true, TRUTH, f"with {self.cart}, she reads {told.text!r}")
            self.seen["true refusal"] += 1
        else:
            raise Broken(TRUTH, f"she is asked to pay for {self.cart}")
        await self.put(step.product, before)

    async def dawdle(self) -> None:
        stage = await self.site.turn_stage(self.browser)
        self.has_stale_ticket = "joined" in self.seen and stage != "shopping"
        line = await self.site.ask(f"sales/{self.site.drops.name}/line")
        await asyncio.sleep(int(line["ticket_ms"]) / 1000 + READING_S)

    async def click(
        self, action: Callable[[], Awaitable[None]], faults: tuple[str, ...] = ()
    ) -> None:
        for _ in range(1 + VISITS_OF_A_CLICK):
            self.browser.faults = list(faults)
            pages = len(self.browser.history)
            try:
                return await action()
            except (SentToRoom, Told) as refusal:
                if not refusal.link:
                    raise
                await self.visit_room(refusal.link)
            finally:
                self.browser.faults = []
                if len(self.browser.history) > pages:
                    await asyncio.sleep(READING_S)
        raise Broken(NO_LOOP, f"with {self.cart}, the room and the shop send her to each other")

    async def visit_room(self, link: str) -> None:
        require(self.wants_drop(), SOCKS_PASS, f"with {self.cart}, she is sent to {link}")
        later = Room(self.browser, NEXT + self.site.drops.name)
        if later.path in link and any(product.startswith(NEXT) for product in self.cart):
            phase = (await later.ask("state"))["phase"]
            raise Told(f"the waiting page of next week shows: {phase}")
        require(self.site.has_door and self.room.path in link, TRUTH, f"she is sent to {link}")
        stage = await self.site.turn_stage(self.browser)
        # She can have a ticket, if its renewal took longer than the door delays a request.
        require(stage != "shopping", TRUTH, "she must wait, but the ledger has her turn")
        require(not self.has_turn, ONE_TURN, f"with {self.cart}, she must wait again")
        read = await self.room.wait()
        require(read <= TRUE_OF_ROOM, TRUTH, f"the waiting page says {read - TRUE_OF_ROOM}")
        self.seen["joined" if read & {"new", "over"} else "renewed in the room"] += 1
        self.has_stale_ticket = False

    async def expect_stage(self, expected: str) -> None:
        if self.site.has_door and self.site.drops.has_turns and self.wants_drop():
            stage = await self.site.turn_stage(self.browser)
            require(stage == expected, TRUTH, f"the shop says {expected}, and the ledger {stage}")

    def wants_drop(self) -> bool:
        return any(product != SOCKS for product in self.cart)

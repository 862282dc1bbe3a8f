"""Visitors who stay on the waiting page, entrants who close it, and the shop's consumer."""

import asyncio
from collections import Counter
from dataclasses import dataclass, field

from door.browser import Browser, SentToRoom
from door.room import Room, solve
from programs import Json
from sluice.shop import CartOffered, Held, HeldCart, Refused, ShopEvent, Sold, Waiting

from .queue import Queue, Share, Wish
from .site import Site

UNSOLD = "a unit that a present buyer wants is not sold"
PASSED = "somebody has passed an earlier buyer"
OVER_LIMIT = "a person or a membership has more than its limit"
UNGUARDED = "the form of the list passes the door"
FALSE = "somebody reads something false"


@dataclass
class Crowd:
    site: Site
    queue: Queue
    findings: list[tuple[str, str]] = field(default_factory=list)
    # The units of each person who has paid or left.
    got: dict[str, int] = field(default_factory=dict)
    seen: Counter[str] = field(default_factory=Counter)

    def share_of(self, name: str, units: int) -> Share:
        share = self.queue.shares.get(name, Share(0))
        if units != share.units:
            rule = PASSED if units > share.units else UNSOLD
            self.findings.append((rule, f"{name} gets {units}, and should get {share.units}"))
        return share

    async def pay(self, name: str, reference: str) -> None:
        result = await self.site.shop.settle(reference, f"payment-{name}")
        if not isinstance(result, Sold):
            self.findings.append((FALSE, f"{name} has won, and reads {result.message!r}"))

    async def handle(self, event: ShopEvent) -> None:
        if isinstance(event, CartOffered) and event.user not in self.got:
            if self.share_of(event.user, event.quantity).pays:
                await self.pay(event.user, event.reference)
            else:
                await self.site.shop.release(event.cart, event.user)
                self.seen["a card is declined"] += 1
            self.got[event.user] = event.quantity


class Person:
    def __init__(self, crowd: Crowd, wish: Wish, number: int) -> None:
        self.crowd = crowd
        self.site = crowd.site
        self.wish = wish
        self.name = wish.name
        self.browser = Browser(self.site.url, f"127.0.1.{number}")
        self.room = Room(self.browser, self.site.drop)
        self.position: int | None = None
        self.browser.set_cookie("sluice_login", self.site.login_token(self.name, int(wish.is_member)))
        self.browser.set_cookie("sluice_item", wish.size)
        self.browser.set_cookie("sluice_units", str(wish.units))

    async def join(self) -> Json:
        me = await self.room.ask("me?again")
        while "puzzle" in me or me["state"] == "not_ready":
            if "puzzle" in me:
                answer = solve(me["seed"], me["work"])
                me = await self.room.ask("join", puzzle=me["puzzle"], answer=answer)
            else:
                me = await self.room.ask("me?again")
        return me

    async def enter(self) -> None:
        if await self.opens_form():
            self.crowd.findings.append((UNGUARDED, f"{self.name} opens the form without a place"))
        await self.join()
        if not await self.opens_form():
            self.crowd.findings.append((UNSOLD, f"{self.name} has a place, but gets no form"))
        items = {self.wish.size: self.wish.units}
        result = await self.site.shop.hold(self.name, self.name, items, wait=True)
        assert isinstance(result, Waiting), result

    async def opens_form(self) -> bool:
        try:
            await self.browser.send("GET", self.site.terms["waiting_list"]["form"])
        except SentToRoom:
            return False
        return True

    async def shop(self) -> None:
        result = await self.hold_at_turn(self.name)
        if result is None:
            return
        units = result.items[0].quantity
        if not self.crowd.share_of(self.name, units).pays:
            await self.leave()
        elif self.wish.is_member:
            await self.pay_as_friend(result)
        else:
            await self.crowd.pay(self.name, result.reference)
        self.crowd.got[self.name] = units
        if self.wish.is_member and self.crowd.queue.shares.get(self.name, Share(0)).pays:
            await self.join()
            if await self.hold_at_turn(f"{self.name}-again"):
                self.crowd.findings.append((OVER_LIMIT, f"{self.name} holds a second time"))

    async def hold_at_turn(self, cart: str) -> Held | None:
        while (me := await self.room.ask("me?again"))["state"] != "admitted" or me.get("paused"):
            if me["state"] == "limit_reached" and self.name in self.crowd.got:
                return None
            if me["state"] not in ("waiting", "not_ready", "admitted"):
                self.crowd.findings.append((FALSE, f"{self.name} has stayed, and reads {me}"))
                return None
            self.position = me.get("position")
            await asyncio.sleep(0.4)
        self.tickets = (await self.browser.send("POST", "/checkout", form={})).text
        result = await self.hold(cart, self.name, self.wish.units)
        if isinstance(result, Refused) and (free := sum(it.free or 0 for it in result.items)):
            self.crowd.seen["a pair gets one"] += 1
            result = await self.hold(cart, self.name, free)
        if isinstance(result, Held):
            return result
        if self.name not in self.crowd.got:
            self.crowd.findings.append((FALSE, f"{self.name} is let in, and reads {result}"))
        return None

    async def hold(self, cart: str, user: str, units: int) -> object:
        deals = [self.wish.size] if self.site.is_deal else []
        items = {self.wish.size: units}
        return await self.site.shop.hold(cart, user, items, ticket=self.tickets, deals=deals)

    async def leave(self) -> None:
        """Only the first one just closes her browser, because that takes the time of a hold."""
        if self.crowd.seen["a turn runs out"]:
            await self.site.shop.release(self.name, self.name)
        else:
            self.crowd.seen["a turn runs out"] += 1
            while isinstance(await self.site.shop.show(self.name), HeldCart):
                await asyncio.sleep(0.5)

    async def pay_as_friend(self, held: Held) -> None:
        """A member tries to keep her own account clean, so that she can buy again."""
        moved = await self.hold(self.name, f"friend-of-{self.name}", self.wish.units)
        self.crowd.seen["a member tries a second account"] += 1
        await self.crowd.pay(self.name, (moved if isinstance(moved, Held) else held).reference)

"""Lets people come and units return, and compares who gets them with the plain queue."""

import asyncio
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from random import Random

from door.browser import Browser
from door.room import Room
from programs import DEADLINE_S
from sluice.shop import Held, WaitingCart

from .people import FALSE, UNGUARDED, UNSOLD, Crowd, Person
from .queue import Queue, Wish
from .site import ANSWER_S, Site


class Stuck(Exception):
    """The findings say for what the history has waited in vain."""


class History:
    def __init__(self, site: Site, seed: int, tasks: asyncio.TaskGroup) -> None:
        self.site = site
        self.chance = Random(seed)
        self.tasks = tasks
        self.running: list[asyncio.Task[None]] = []
        self.people: list[Person] = []
        self.has_begun = False
        self.winners: list[str] = []
        self.sizes = list(site.terms["products"])
        each = site.terms.get("each_product", {})
        set_aside = each.get("tiers", {}).get("1", {}).get("set_aside", 0)
        free = {
            size: own.get("quota", each.get("stock")) - set_aside
            for size, own in site.terms["products"].items()
        }
        self.queue = Queue(self.chance, Counter(free), Counter(dict.fromkeys(free, set_aside)))
        self.crowd = Crowd(site, self.queue)
        self.room = Room(Browser(site.url, "127.0.0.1"), site.drop)

    async def run(self) -> None:
        try:
            await self.begin()
            for size in self.sizes:
                await self.arrive_late(size)
            await self.deliver(dict.fromkeys(self.sizes, 5))
            if self.site.is_deal:
                usual = await self.site.shop.hold("usual", "usual", {self.sizes[0]: 5})
                assert isinstance(usual, Held), usual
            await self.deliver({size: self.chance.randint(2, 4) for size in self.sizes})
            if not self.site.is_deal:
                await self.outlast_outages()
            await self.deliver({size: self.wanted(size) for size in self.sizes}, may_leave=False)
        except Stuck:
            pass
        finally:
            for task in self.running:
                task.cancel()

    async def begin(self) -> None:
        """The draws happen in a pause, so that their order can be read before anybody buys."""
        if self.site.is_deal:
            await self.site.command("product", "open", self.sizes[0])
        else:
            self.start_consumer()
        popular = self.sizes[0]
        carts = [] if self.site.is_deal else [popular, popular, *self.sizes]
        entrants = [await self.arrive(size, is_cart=True) for size in carts]
        visitors = [await self.arrive(size) for size in [popular] * 2 + self.sizes * 3]
        if not self.site.is_deal:
            visitors += [await self.arrive(size, is_member=True) for size in self.sizes * 3]
        await self.site.command("drop", "pause", self.site.drop)
        await self.site.command("drop", "start", self.site.drop, "--yes")
        places: dict[str, int | None] = {}

        async def is_drawn() -> bool:
            for person in entrants:
                cart = await self.site.shop.show(person.name)
                assert isinstance(cart, WaitingCart), cart
                places[person.name] = cart.ahead
            places.update({person.name: person.position for person in visitors})
            return None not in places.values()

        await self.until(is_drawn, lambda: (UNSOLD, f"the draw has given {places}"))
        self.queue.wishes.sort(key=lambda wish: (not wish.is_cart, places[wish.name] or 0))
        self.winners += self.queue.serve(may_leave=True)
        self.has_begun = True
        await self.site.command("drop", "resume", self.site.drop)
        await self.compare()

    async def arrive(self, size: str, is_cart: bool = False, is_member: bool = False) -> Person:
        units = 1 if is_member or self.site.is_deal else self.chance.choice([1, 2, 2])
        # The page leads to the list only while her units are taken.
        is_cart &= not self.has_begun or self.queue.free[size] < units
        kind = "entrant" if is_cart else "member" if is_member else "visitor"
        wish = Wish(f"{kind}-{len(self.people)}", size, units, is_cart, is_member)
        person = Person(self.crowd, wish, len(self.people) + 1)
        self.people.append(person)
        self.queue.wishes.append(wish)
        self.winners += self.queue.serve(may_leave=False) if self.has_begun else []
        if is_cart:
            await person.enter()
        else:
            await person.join()
            self.running.append(self.tasks.create_task(person.shop()))
        return person

    async def arrive_late(self, size: str) -> None:
        kinds = [False] * 3 + [not self.site.is_deal] * 3
        for is_cart in self.chance.sample(kinds, len(kinds)):
            await self.arrive(size, is_cart)
            await self.compare()

    def wanted(self, size: str) -> int:
        return sum(wish.units for wish in self.queue.wishes if wish.size == size)

    async def deliver(self, units: dict[str, int], may_leave: bool = True) -> None:
        await self.add(units, may_leave)
        await self.compare()

    async def add(self, units: dict[str, int], may_leave: bool) -> None:
        self.queue.free.update(units)
        self.winners += self.queue.serve(may_leave)
        for size in filter(units.get, units):
            await self.site.add_units(size, units[size])

    async def outlast_outages(self) -> None:
        """An offer meets a consumer that has stopped, and then a pause."""
        size = self.sizes[0]
        await self.deliver({size: self.wanted(size)}, may_leave=False)
        while self.queue.free[size]:
            await self.arrive(size)
            await self.compare()
        entrants = [await self.arrive(size, is_cart=True) for _ in range(3)]
        self.consumer.cancel()
        await self.add({size: entrants[0].wish.units}, may_leave=False)

        async def has_offer() -> bool:
            return not isinstance(await self.site.shop.show(entrants[0].name), WaitingCart)

        await self.until(has_offer, lambda: (UNSOLD, f"{entrants[0].name} gets no offer"))
        await asyncio.sleep(2 * ANSWER_S)
        await self.site.command("drop", "pause", self.site.drop)
        await asyncio.sleep(2 * ANSWER_S)
        await self.site.command("drop", "resume", self.site.drop)
        self.start_consumer()
        await self.compare()

    def start_consumer(self) -> None:
        self.consumer = self.tasks.create_task(self.site.shop.consume("raffle", self.crowd.handle))
        self.running.append(self.consumer)

    async def compare(self) -> None:
        def waiting() -> list[str]:
            return [name for name in self.winners if name not in self.crowd.got]

        async def all_have_theirs() -> bool:
            return not waiting()

        await self.until(all_have_theirs, lambda: (UNSOLD, f"{waiting()} still wait"))
        gone = {size for size in self.sizes if not self.queue.free[size]}
        page = {}

        async def page_is_true() -> bool:
            page.update(await self.room.ask("state"))
            if len(self.sizes) == 1:
                return bool(page["phase"] == "sold_out") == bool(gone)
            return {it["name"] for it in page["products"] if it["stock"] == "sold_out"} == gone

        await self.until(page_is_true, lambda: (FALSE, f"{gone} are gone, but the page has {page}"))

    async def until(
        self, holds: Callable[[], Awaitable[bool]], finding: Callable[[], tuple[str, str]]
    ) -> None:
        """After a wrong sale, the queue no longer says what is right."""
        end = time.monotonic() + DEADLINE_S
        while not await holds():
            if time.monotonic() > end:
                self.crowd.findings.append(finding())
            if any(rule != UNGUARDED for rule, _ in self.crowd.findings):
                raise Stuck
            await asyncio.sleep(0.2)

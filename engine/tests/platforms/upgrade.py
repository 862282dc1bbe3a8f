"""The shop of each release gets today's plug-in and today's node, in the middle of a drop.

Usage: upgrade.py FOLDER SLUICE RELEASED_SLUICE [oscar|vendure]
"""

import asyncio
import re
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import aiohttp
import payments
import plug_in_surface
import world
from link import Link
from oscar_shop import OscarShop
from shops import Shop
from situations import Situations
from vendure_shop import VendureShop
from world import DROP, servers


@dataclass
class Site:
    """A shop of a release, and a node that still has the calls of its plug-in."""

    shop: Shop
    node: servers.Node
    link: Link
    data: Path

    async def upgrade(self, sluice: str) -> None:
        before = self.shop.folder
        await self.shop.stop()
        await servers.kill(self.node.process)
        await self.node.start(sluice, self.data)
        self.link.lead_to(self.node.http)
        self.shop.folder = before.parents[1]
        await servers.output(self.shop.command("migrate"), self.shop.environment)
        self.shop.folder = before.with_name("after")
        await self.shop.start()


@asynccontextmanager
async def released_site(shop: Shop, released_sluice: str) -> AsyncIterator[Site]:
    with tempfile.TemporaryDirectory() as data:
        node = await servers.Node().start(released_sluice, Path(data))
        try:
            await node.command("limits", "--outcome-retention=1d")
            async with Link(node.http) as link, shop.running([link]):
                await shop.hand_over()
                await Situations(shop, node).has(20, 0, 0)
                yield Site(shop, node, link, Path(data))
        finally:
            await servers.kill(node.process)


async def check_list(shop: Shop, recorded: Path) -> None:
    """The list must be that of the released plug-in. An empty one is filled."""
    facts = "".join(f"{fact}\n" for fact in sorted(await plug_in_surface.facts_of(shop)))
    if not recorded.read_text():
        recorded.write_text(facts)
    assert recorded.read_text() == facts, f"{recorded} differs from:\n{facts}"


async def crash_after_the_sale(drop: Situations) -> None:
    buyer = await drop.buyer_with(1)
    buyer.headers["Crash"] = "1"
    try:
        await buyer.pay()
    except aiohttp.ClientError:
        return
    raise AssertionError("the worker has not crashed")


async def finish_begun_payments(shop: Shop, release: str, sluice: str, released_sluice: str) -> None:
    """At the upgrade, one hold has expired, one lasts, and one order waits for Sluice."""
    shop.folder /= f"{release}/before"
    sold_by_staff = []

    class History(payments.History):
        async def upgrade(self) -> None:
            await site.upgrade(sluice)

        async def follow_report(self, report: str) -> None:
            for hold in re.findall(r"`sluice confirm '(.*?)'`", report):
                await self.node.command("confirm", hold)
                sold_by_staff.append(hold)

    before = ["linger 0", "begin 1", "begin 2", "require_tickets", "charge 2", "cut", "webhook 2"]
    steps = [*before, "upgrade", "mend", "charge 0", "charge 1"]
    async with released_site(shop, released_sluice) as site:
        assert await History(shop, site.node, site.link).play(3, [1, 1, 1], steps) == {"orders": 3}
    # The later plug-ins hold with references.
    assert bool(sold_by_staff) == (release == "93e47def"), sold_by_staff
    print(f"{shop.NAME}: the payments that {release} has begun get their orders", flush=True)


async def upgrade(shop: Shop, recorded: Path, sluice: str, released_sluice: str) -> None:
    release = recorded.parents[1].name
    shop.folder /= f"{release}/before"
    await shop.populate()
    await check_list(shop, recorded)
    async with released_site(shop, released_sluice) as site:
        drop = Situations(shop, site.node)
        await (await drop.buyer_with(4)).pay()
        # Only the shops of this release know the header `Crash`.
        orphans = int(release == "eeea3107")
        if orphans:
            await crash_after_the_sale(drop)
        paying = await drop.buyer_with(2)
        await paying.begin()
        await drop.has(14 - orphans, 2, 4 + orphans)

        await site.upgrade(sluice)

        await paying.pay()
        await drop.has(14 - orphans, 0, 6 + orphans)
        assert ("sold without an order" in await shop.repair()) == bool(orphans)
        await shop.cancel_first_order()
        await drop.has(18, 0, 2)
        await (await drop.buyer_with(1)).pay()
        assert await shop.repair() == ""
        assert await shop.shown_to_staff() == (17, 0, 3)
        assert await shop.units(DROP) == (17, 3)
    print(f"{shop.NAME}: the shop of {release} goes on with today's plug-in", flush=True)


async def main(folder: str, sluice: str, released_sluice: str, *names: str) -> None:
    for kind in (OscarShop, VendureShop):
        if names and kind.NAME not in names:
            continue
        for recorded in plug_in_surface.recorded_lists(kind.NAME):
            async with world.postgres() as postgres:
                await upgrade(kind(Path(folder), postgres), recorded, sluice, released_sluice)
                # The shops of this release have no payment service.
                if (release := recorded.parents[1].name) != "eeea3107":
                    shop = kind(Path(folder), postgres)
                    await finish_begun_payments(shop, release, sluice, released_sluice)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

"""The shop of each release replaces its plug-in with today's, in the middle of a drop."""

import asyncio
import sys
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


async def switch_to_today(shop: Shop, today: Path, release: str) -> None:
    await shop.stop()
    shop.folder = today
    await servers.output(shop.command("migrate"), shop.environment)
    shop.folder = today / release / "after"
    await shop.start()


async def finish_begun_payments(shop: Shop, release: str, sluice: str) -> None:
    """At the upgrade, one hold has expired, one lasts, and one order waits for Sluice."""
    today = shop.folder
    shop.folder = today / release / "before"

    class History(payments.History):
        async def upgrade(self) -> None:
            await switch_to_today(shop, today, release)

    before = ["linger 0", "begin 1", "begin 2", "require_tickets", "charge 2", "cut", "webhook 2"]
    steps = [*before, "upgrade", "mend", "charge 0", "charge 1"]
    async with world.cluster(sluice, 1) as [node], Link(node.http) as link, shop.running([link]):
        await shop.hand_over()
        await Situations(shop, node).has(20, 0, 0)
        assert await History(shop, node, link).play(3, [1, 1, 1], steps) == {"orders": 3}
    print(f"{shop.NAME}: the payments that {release} has begun get their orders", flush=True)


async def upgrade(shop: Shop, recorded: Path, sluice: str) -> None:
    release = recorded.parents[1].name
    today = shop.folder
    shop.folder = today / release / "before"
    await shop.populate()
    await check_list(shop, recorded)
    async with world.cluster(sluice, 1) as nodes, shop.running(nodes):
        drop = Situations(shop, nodes[0])
        await shop.hand_over()
        await drop.has(20, 0, 0)
        await (await drop.buyer_with(4)).pay()
        # Only the shops of this release know the header `Crash`.
        orphans = int(release == "eeea3107")
        if orphans:
            await crash_after_the_sale(drop)
        paying = await drop.buyer_with(2)
        await paying.begin()
        await drop.has(14 - orphans, 2, 4 + orphans)

        await switch_to_today(shop, today, release)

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


async def main(folder: str, sluice: str, *names: str) -> None:
    for kind in (OscarShop, VendureShop):
        if names and kind.NAME not in names:
            continue
        for recorded in plug_in_surface.recorded_lists(kind.NAME):
            async with world.postgres() as postgres:
                await upgrade(kind(Path(folder), postgres), recorded, sluice)
                # The shops of this release have no payment service.
                if (release := recorded.parents[1].name) != "eeea3107":
                    await finish_begun_payments(kind(Path(folder), postgres), release, sluice)


asyncio.run(main(*sys.argv[1:]))

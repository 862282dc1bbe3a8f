"""The shop of each release replaces its plug-in with today's, in the middle of a drop."""

import asyncio
import sys
from pathlib import Path

import aiohttp
import plug_in_surface
import world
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


async def upgrade(shop: Shop, recorded: Path, sluice: str) -> None:
    release = recorded.parents[1].name
    today = shop.folder
    migrate = shop.command("migrate")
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

        await shop.stop()
        await servers.output(migrate, shop.environment)
        shop.folder = today / release / "after"
        await shop.start()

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


asyncio.run(main(*sys.argv[1:]))

"""Generated payments for the shop of the guide to Spring Boot, on PostgreSQL."""

import argparse
import asyncio
from pathlib import Path

import payments
import world
from link import Link
from spring_shop import SpringShop
from world import DROP


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("sluice")
    parser.add_argument("--seeds", type=int, default=3, help="for each of the settings")
    options = parser.parse_args()
    async with world.postgres() as postgres:
        for nth, settings in enumerate(SpringShop.SETTINGS):
            shop = SpringShop(options.folder, postgres, settings)
            await shop.populate()
            async with (
                world.cluster(options.sluice, 1) as [shop.node],
                Link(shop.node.http) as link,
                shop.running([link]),
            ):
                await shop.node.ask("PUT", f"products/{DROP}", stock=0)
                seeds = range(1000 * nth, 1000 * nth + options.seeds)
                outcomes = await payments.check(shop, shop.node, link, seeds)
                print(f"spring, {settings}: the charges have got {dict(outcomes)}", flush=True)


asyncio.run(main())

"""Oscar behind a door: its own cases, and then the twins."""

import argparse
import asyncio
from pathlib import Path

import oscar_turns
import world
from oscar_shop import OscarShop
from oscar_shopper import OscarAdapter

# isort: split
from door import twins


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("sluice", type=Path)
    parser.add_argument("--brief", action="store_true", help="shorten the times of the guide")
    parser.add_argument("--seeds", type=int, default=6)
    parser.add_argument("--settings", choices=OscarShop.SETTINGS, default="default")
    parser.add_argument("--only", choices=["own", "twins"])
    options = parser.parse_args()
    async with world.postgres() as postgres:
        shop = OscarShop(options.folder, postgres, options.settings)
        await shop.populate()
        if options.only != "twins":
            async with world.cluster(options.sluice, 1) as [node], shop.running([node]):
                await oscar_turns.check(shop, node, oscar_turns.CASES)
        if options.only != "own":
            seeds = range(options.seeds)
            await twins.check(OscarAdapter(shop), options.sluice, seeds, options.brief)


if __name__ == "__main__":
    asyncio.run(main())

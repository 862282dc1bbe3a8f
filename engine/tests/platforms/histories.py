"""Generated payments and twins, on each platform and with each of its common settings."""

import argparse
import asyncio
from pathlib import Path

import payments
import twins
import world
from link import Link
from oscar_shop import OscarShop
from shops import Shop, pages_are_current, refusal
from situations import Situations
from vendure_shop import VendureShop

PLATFORMS = {"oscar": OscarShop, "vendure": VendureShop}


async def check_payments(shop: Shop, sluice: str, seeds: range) -> str:
    async with (
        world.cluster(sluice, 1) as [node],
        Link(node.http) as link,
        shop.running([link], timeout_ms=1500),
    ):
        await shop.hand_over()

        async def is_handed_over() -> bool:
            await shop.repair()
            return bool(await world.products(node))

        await world.until("Sluice has the drop", is_handed_over)
        return f"the charges have got {dict(await payments.check(shop, node, link, seeds))}"


async def sell_in_two_drops(drops: Situations) -> None:
    """Each has a quota of 1 for the same SKU. The first is paid for while it is paused."""
    shop, node = drops.shop, drops.node
    await shop.hand_over()
    await drops.has(20, 0, 0)
    first, second = await drops.buyer_with(1), await drops.buyer_with(1)
    await drops.start_drop("friday")
    intent = await first.go_to_payment()
    await refusal(second.go_to_payment())
    await node.ask("POST", "drops/friday/pause")
    await shop.payments.charge(intent)
    await shop.payments.deliver(intent, shop.url + shop.WEBHOOK)
    await drops.has(19, 0, 1)
    await node.ask("POST", "drops/friday/call-off")
    await drops.start_drop("saturday")
    await pages_are_current()
    await second.pay()
    await drops.has(18, 0, 2)
    await shop.cancel_first_order()
    assert await shop.repair() == ""


async def check_twins(shop: Shop, sluice: str, seeds: range) -> str:
    async with world.cluster(sluice, 1) as [node], shop.running([node], timeout_ms=60_000):
        await sell_in_two_drops(Situations(shop, node))
        for seed in seeds:
            await twins.check(shop.twins(), node, seed)
    return "a SKU sells in two drops, and the twins agree"


async def main() -> None:
    parts = {"payments": check_payments, "twins": check_twins}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("sluice")
    parser.add_argument("--platforms", nargs="+", choices=PLATFORMS, default=PLATFORMS)
    names = {name for kind in PLATFORMS.values() for name in kind.SETTINGS}
    parser.add_argument("--settings", nargs="+", choices=names, default=names)
    parser.add_argument("--only", nargs="+", choices=[*parts, "own"], default=[*parts, "own"])
    parser.add_argument("--seeds", type=int, default=3, help="for each of the settings")
    options = parser.parse_args()
    async with world.postgres() as postgres:
        for kind in map(PLATFORMS.get, options.platforms):
            for nth, settings in enumerate(kind.SETTINGS):
                if settings not in options.settings:
                    continue
                shop = kind(options.folder, postgres, settings)
                await shop.populate()
                seeds = range(1000 * nth, 1000 * nth + options.seeds)
                for part in filter(None, map(parts.get, options.only)):
                    result = await part(shop, options.sluice, seeds)
                    print(f"{shop.NAME}, {settings}: {result}", flush=True)
                if "own" in options.only and nth == 0:
                    await shop.own_cases(options.sluice)


asyncio.run(main())

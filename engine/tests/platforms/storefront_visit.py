"""A buyer uses a storefront on another host than Vendure's API, which is behind a door."""

import asyncio
import sys
from pathlib import Path

import world
from vendure_shop import VendureShop
from vendure_turns import LARGE, SMALL, Site
from world import servers


async def visit(shop: VendureShop, node: servers.Node) -> None:
    site = Site(shop, node)
    await site.adapter.hand_over([SMALL, LARGE])
    await site.apply(site.adapter.drop_file(), SMALL, LARGE)
    await node.command("drop", "postpone", "air", "--until=+20m", "--yes")
    rules = shop.postgres.folder / "rules.toml"
    rules.write_text(site.adapter.rules_file())
    environment = {"SLUICE_BINARY": node.sluice, "SLUICE_SERVER": node.native, "SHOP_URL": shop.url}
    await servers.output(["node", Path(__file__).parent / "storefront/buyer.mjs", rules], environment)
    assert await shop.units(SMALL) == (998, 2)
    assert int((await node.ask("GET", f"products/{SMALL}"))["sold"]) == 2
    print("vendure: a buyer of the storefront has waited, and has bought two pairs")


async def main(folder: str, sluice: str) -> None:
    async with world.postgres() as postgres:
        shop = VendureShop(Path(folder), postgres)
        await shop.populate()
        async with world.cluster(sluice, 1) as nodes, shop.running(nodes):
            await visit(shop, nodes[0])


asyncio.run(main(*sys.argv[1:]))

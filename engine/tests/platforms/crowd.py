"""A crowd checks out a few units. It prints a row of figures for each platform and each way."""

import argparse
import asyncio
import os
import random
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import aiohttp
import world
from oscar_shop import OscarShop
from shops import Failed, Refused
from vendure_shop import VendureShop
from world import DROP, servers, until

UNITS = 20
WAYS = {
    "alone": "the platform without the plug-in",
    "isolated": "the same, with PostgreSQL's isolation level `repeatable read`",
    "plug-in": "with the plug-in",
    "door": "with the plug-in, behind the door",
    "kills": "with the plug-in, while workers and Sluice's leader are killed",
}


class Crowd:
    def __init__(self, shop, way, door):
        self.shop, self.way, self.door = shop, way, door
        self.began, self.orders, self.failures = time.monotonic(), [], Counter()
        # Vendure keeps the unit of a buyer whose worker has died after the sale, until her payment comes again.
        self.units_kept = 0

    async def visit(self, buyer):
        """A buyer repeats a step that has failed, and leaves when the shop says that none is left."""
        if self.door and not await world.wait_at_door(buyer.http, self.door):
            return
        has_cart = False
        while True:
            try:
                if not has_cart:
                    if await buyer.available(DROP) == 0:
                        return
                    # After a broken connection, the unit may be in the cart.
                    has_cart = True
                    try:
                        await buyer.add(DROP)
                    except Failed:
                        has_cart = False
                        raise
                await buyer.pay()
                return self.orders.append(time.monotonic() - self.began)
            except Refused as refused:
                self.units_kept += "checking your earlier payment" in str(refused)
                if "try again" not in str(refused):
                    return
            except Failed:
                self.failures["error of the shop"] += 1
            except aiohttp.ClientError:
                self.failures["broken connection"] += 1
            await asyncio.sleep(1)

    async def kill(self, nodes):
        """Each kill hits while buyers hold units and pay."""
        for nth, sold in enumerate((0, 1, 6, 12)):

            async def has_come(sold=sold):
                product = await nodes[0].ask("GET", f"products/{DROP}")
                return int(product["sold"]) >= sold and int(product["free"]) < UNITS

            while not await has_come():
                await asyncio.sleep(0.02)
            if nth == 2:
                await servers.kill_leader(nodes)
            elif workers := world.children_of(self.shop.processes[0].pid):
                with suppress(ProcessLookupError):
                    os.kill(random.choice(workers), 9)


async def measure(shop, way, nodes, buyers):
    door = repairs = None
    if nodes:
        await shop.hand_over()

        async def is_handed_over():
            return await world.products(nodes[0])

        await until("Sluice has the product", is_handed_over)
    # Each worker serves its first requests, and reads the drop.
    await asyncio.sleep(1)
    await asyncio.gather(*(shop.buyer().is_served() for _ in range(20)), return_exceptions=True)
    if way == "door":
        door, process = await world.start_door(nodes, shop)
    visitors = [shop.buyer(door) for _ in range(buyers)]
    cpu, crowd = shop.postgres.cpu_seconds(), Crowd(shop, way, door)
    visits = asyncio.gather(*map(crowd.visit, visitors))
    if way == "kills":
        repairs = asyncio.create_task(shop.keep_repairing())
        async with asyncio.timeout(900):
            await crowd.kill(nodes)
    await visits
    seconds, cpu = time.monotonic() - crowd.began, shop.postgres.cpu_seconds() - cpu
    if door:
        await servers.kill(process)
    if repairs:
        repairs.cancel()
        assert crowd.failures["broken connection"] > 0, "no kill has hit a request"
        # An order that was paid during the election may still wait for its confirm.
        await shop.repair()

    left, ordered = await shop.units(DROP)
    waits = sorted(wait for visitor in visitors for wait in visitor.waits)
    sold_out = f"{crowd.orders[:UNITS][-1]:.1f} s" if crowd.orders else "never"
    print(
        f"{shop.NAME:8} {way:8} sold {ordered:3}, the table has {left:4} left, "
        f"{crowd.units_kept} are kept for a lost payment; sold out after "
        f"{sold_out}, all told after {seconds:.1f} s; {len(waits)} requests to the shop, p99 "
        f"{waits[len(waits) * 99 // 100]:.2f} s; database CPU {cpu:.1f} s; failed: {dict(crowd.failures)}",
        flush=True,
    )
    if nodes:
        product = await nodes[0].ask("GET", f"products/{DROP}")
        in_sluice = [int(product[name]) for name in ("free", "held", "sold")]
        kept = crowd.units_kept if way == "kills" else 0
        assert (left, ordered, in_sluice) == (kept, UNITS - kept, [0, 0, UNITS]), in_sluice
        # A killed worker may have taken a payment.
        findings = (await shop.repair()).splitlines()
        if kept:
            findings.remove(f"{DROP}: Sluice has sold {kept} units that no order has")
        assert all(way == "kills" and "refund" in it for it in findings), findings


async def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("sluice")
    parser.add_argument("--platforms", nargs="+", default=["oscar", "vendure"])
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=WAYS, help=str(WAYS))
    parser.add_argument("--buyers", type=int, default=500)
    options = parser.parse_args()
    async with world.postgres() as postgres:
        for name in options.platforms:
            shop = {"oscar": OscarShop, "vendure": VendureShop}[name](options.folder, postgres)
            if name == "vendure":
                shop.variables = {"SHOP_POOL": "40"}
            await shop.populate()
            for way in options.ways:
                if way in ("alone", "isolated"):
                    async with shop.running([], is_isolated=way == "isolated"):
                        await measure(shop, way, [], options.buyers)
                    continue
                async with world.cluster(options.sluice, 3) as nodes, shop.running(nodes):
                    await measure(shop, way, nodes, options.buyers)


asyncio.run(main())

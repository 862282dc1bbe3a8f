"""Does the same generated things to an ordinary product and to a drop, and compares the two."""

from random import Random
from typing import Protocol

from shops import Failed, Refused
from world import products, servers, until


class Twins(Protocol):
    # The names of methods `(sku, random) -> outcome`. A name that is listed twice is done twice.
    ACTIONS: tuple[str, ...]

    async def create(self, sku: str, units: int, is_drop: bool) -> None: ...

    async def state(self, sku: str) -> object:
        """What the platform knows about the stock and the orders."""

    async def for_sale(self, sku: str) -> int:
        """The units that the platform would still sell."""


async def check(twins: Twins, node: servers.Node, seed: int) -> None:
    random = Random(seed)
    ordinary, drop = f"PLAIN-{seed}", f"DROP-{seed}"
    units = random.randint(3, 6)
    await twins.create(ordinary, units, False)
    await twins.create(drop, units, True)
    done = [f"seed {seed}: {units} units"]

    async def sluice_agrees() -> bool:
        found = [it for it in await products(node) if it["product"] == drop]
        unsold = [int(it["free"]) + int(it["held"]) for it in found]
        return unsold == [max(await twins.for_sale(drop), 0)]

    await until("Sluice has the drop", sluice_agrees)
    for action in random.sample(twins.ACTIONS, len(twins.ACTIONS)):
        choices = random.getrandbits(32)
        expected = await _do(twins, action, ordinary, Random(choices))
        found = await _do(twins, action, drop, Random(choices))
        done.append(f"{action}: {expected}")
        story = "\n".join(done)
        assert found == expected, f"{story}\nbut the drop has {found}"
        await until(f"Sluice has the platform's stock, after\n{story}", sluice_agrees)


async def _do(twins: Twins, action: str, sku: str, random: Random) -> str:
    try:
        outcome = await getattr(twins, action)(sku, random)
    except (Refused, Failed) as error:
        outcome = error
    return f"{outcome!r}, and then {await twins.state(sku)}".replace(sku, "SKU")

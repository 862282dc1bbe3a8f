"""Lets the same buyers shop without a door and with one, all at the same time."""

import asyncio
import shutil
import tempfile
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from .adapter import Adapter
from .browser import Browser
from .buyer import SAME_ORDER, Broken, Buyer
from .files import LAST, Drops
from .plans import Plan
from .room import Room
from .site import ShopSite


@dataclass
class Outcome:
    folder: Path
    # Each has a broken rule, and its facts.
    findings: list[tuple[str, str]] = field(default_factory=list)
    seen: Counter[str] = field(default_factory=Counter)


async def check(
    adapter: Adapter, sluice: Path, seeds: Iterable[int], is_brief: bool = False
) -> Counter[str]:
    """Each seed is one buyer. `is_brief` shortens `ticket_time` and `wave` to seconds."""
    outcome = await compare(adapter, sluice, seeds, is_brief)
    for rule, facts in outcome.findings:
        print(f"{adapter.name}: BROKEN: {rule}: {facts}", flush=True)
    assert not outcome.findings, f"the requests of each buyer are in {outcome.folder}"
    print(f"{adapter.name}: the twins agree: {dict(sorted(outcome.seen.items()))}", flush=True)
    shutil.rmtree(outcome.folder)
    return outcome.seen


async def compare(adapter: Adapter, sluice: Path, seeds: Iterable[int], is_brief: bool) -> Outcome:
    """The orders of both twins must be those of the plans, and so the same."""
    drops = Drops(adapter.drop_file(), is_brief)
    plans = [Plan(drops, seed) for seed in seeds]
    outcome = Outcome(Path(tempfile.mkdtemp(prefix="sluice-door-twins-")))
    for name in ("plain", "door"):
        folder = outcome.folder / name
        print(f"{adapter.name}: {len(plans)} buyers shop in {folder}", flush=True)
        async with ShopSite(sluice.resolve(), folder, drops, name == "door") as site:
            await site.open(adapter)
            await play(site, adapter, plans, outcome)
    return outcome


async def play(site: ShopSite, adapter: Adapter, plans: list[Plan], outcome: Outcome) -> None:
    async def shop(plan: Plan, browser: Browser) -> None:
        name = f"buyer{plan.seed}"
        buyer = Buyer(site, browser, await adapter.shopper(browser, name))
        try:
            await buyer.follow(plan)
        except Broken as broken:
            rule, facts = broken.args
            outcome.findings.append((rule, f"{site.folder.name}/{name}: {facts}"))
        finally:
            (site.folder / f"{name}.log").write_text("\n".join(browser.history), encoding="utf-8")
        outcome.seen += buyer.seen

    browsers = [Browser(site.url, f"127.1.{nth}.1") for nth in range(len(plans))]
    await pass_last_week(site, [it for it, plan in zip(browsers, plans) if plan.came_last_week])
    await change_drop(site, "start", site.drops.name, "admitting")
    async with asyncio.TaskGroup() as buyers:
        for plan, browser in zip(plans, browsers):
            buyers.create_task(shop(plan, browser))
    if not outcome.findings:
        await audit(site, plans, outcome)


async def pass_last_week(site: ShopSite, browsers: list[Browser]) -> None:
    """These browsers keep its badge and its ticket."""
    drop = LAST + site.drops.name
    await change_drop(site, "start", drop, "admitting")
    if site.has_door:
        for read in await asyncio.gather(*(Room(it, drop).wait() for it in browsers)):
            assert "admitted" in read, read
    await change_drop(site, "end", drop, "closed")


async def change_drop(site: ShopSite, command: str, drop: str, phase: str) -> None:
    await site.command("drop", command, drop, "--yes")
    if site.has_door:
        await Room(Browser(site.url, "127.0.0.1"), drop).await_phase(phase)


async def audit(site: ShopSite, plans: list[Plan], outcome: Outcome) -> None:
    for product in site.drops.all_products():
        ordered = sum(plan.cart.get(product, 0) for plan in plans)
        stock = await site.ask(f"products/{product}")
        sold, held = int(stock["sold"]), int(stock["held"])
        if (sold, held) != (ordered, 0):
            facts = f"{site.folder.name}: {product}: {ordered} ordered, {sold} sold, {held} held"
            outcome.findings.append((SAME_ORDER, facts))

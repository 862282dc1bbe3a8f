"""Lets the same generated buyers shop in the tutorial's shop, without a door and with one.

Each adds, removes, empties her cart, dawdles past her ticket's time, goes back, logs in, wants too
many or another week's pair, buys socks too, meets an error of the shop, and pays. Both twins must
end with the same order. She must never loop, and what she reads must agree with the ledger.

It runs with the files of the tutorial and of the door's guide, and must fail without `turn`. Units
never run out, no turn reaches its deadline, and the door knows no login.
"""

import argparse
import asyncio
import re
import shutil
import signal
from pathlib import Path

from door import twins
from door.buyer import NO_LOOP, ONE_TURN
from door.tutorial import TUTORIAL, TutorialShop

GUIDE = "guides/door.md"
CASES = {"joined", "renewed by the door", "error before", "error after", "true refusal"}


class WithoutTurns(TutorialShop):
    def drop_file(self) -> str:
        return re.sub(r"(?m)^turn = .*", "", super().drop_file())


async def check_page(page: str, sluice: Path, seeds: range, is_brief: bool) -> None:
    seen = await twins.check(TutorialShop(page), sluice, seeds, is_brief)
    assert CASES <= seen.keys(), f"the history lacks {CASES - seen.keys()}"


async def check_without_turns(sluice: Path, seeds: range) -> None:
    shop = WithoutTurns(GUIDE)
    shop.name = "without `turn`"
    outcome = await twins.compare(shop, sluice, seeds, is_brief=True)
    broken = {rule for rule, _ in outcome.findings}
    assert ONE_TURN in broken and NO_LOOP not in broken, outcome
    assert all(facts.startswith("door/") for _, facts in outcome.findings), outcome
    print(f"{shop.name}: buyers must fail, and {len(outcome.findings)} do: {outcome.findings[0]}")
    shutil.rmtree(outcome.folder)


async def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("sluice", type=Path, help="the program")
    parser.add_argument("--buyers", type=int, default=10, help="how many shop at once, up to 250")
    parser.add_argument("--seed", type=int, default=0, help="that of the first buyer")
    parser.add_argument("--brief", action="store_true", help="shorten `ticket_time` and `wave`")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    seeds = range(options.seed, options.seed + options.buyers)
    async with asyncio.TaskGroup() as checks:
        for page in (TUTORIAL, GUIDE):
            checks.create_task(check_page(page, options.sluice, seeds, options.brief))
        checks.create_task(check_without_turns(options.sluice, seeds))


if __name__ == "__main__":
    asyncio.run(main())

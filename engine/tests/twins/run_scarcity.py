"""Sells too few units through a door, and compares the winners with those of one plain queue.

One drop has two sizes, pairs, logins, members, a raffle and a list, with the files of the raffle's
guide. The other is the deal of its guide. People come late, leave their carts and have their cards
declined, units arrive, staff pause, and the consumer stops. Each unit that somebody wants must be
sold, in the order of the queue and within the limits, and the page must say what is gone.

Only times and numbers of units differ from the guides. No visitor locks her phone or changes her
size, and the members have no presale.
"""

import argparse
import asyncio
import shutil
import signal
import sys
import tempfile
from collections import Counter
from pathlib import Path

from programs import Json
from scarcity.history import History
from scarcity.people import Crowd
from scarcity.site import Site, deal_terms, raffle_terms

# These seeds have all of the cases.
SEEDS = [1, 2]
CASES = {
    "a card is declined",
    "a member tries a second account",
    "a pair gets one",
    "a turn runs out",
}


async def sell(program: Path, terms: Json, seed: int) -> Crowd:
    folder = Path(tempfile.mkdtemp(prefix="sluice-scarcity-"))
    async with Site(program, folder / "site", terms) as site, asyncio.TaskGroup() as tasks:
        await site.open()
        history = History(site, seed, tasks)
        await history.run()
    crowd = history.crowd
    print(f"{site.drop}, seed {seed}: {len(crowd.got)} buyers, {len(crowd.findings)} findings")
    for rule, facts in crowd.findings:
        print(f"  {rule}: {facts}; the logs are in {folder}")
    if not crowd.findings:
        shutil.rmtree(folder)
    return crowd


async def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("sluice", type=Path, help="the program")
    parser.add_argument("seeds", type=int, nargs="*", default=SEEDS, help="they run at once")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sales = [sell(options.sluice, raffle_terms(), seed) for seed in options.seeds]
    crowds = await asyncio.gather(*sales, sell(options.sluice, deal_terms(), options.seeds[0]))
    if any(crowd.findings for crowd in crowds):
        sys.exit(1)
    seen: Counter[str] = sum((crowd.seen for crowd in crowds), Counter())
    if options.seeds == SEEDS:
        assert CASES <= seen.keys(), f"the histories lack {CASES - seen.keys()}"


if __name__ == "__main__":
    asyncio.run(main())

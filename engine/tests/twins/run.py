"""Runs one generated history of a shop on three twins, and lists all differences between them.

1. The first twin forgets nothing.
2. The aged twin folds each order as early as it can, and restarts once.
3. The restored twin is a cluster. It takes a backup at a random step, is lost later, and catches up
   from the tables of its sink. With an even seed, it also folds its orders.

Most purchases are in drops, one of which has a waiting room. Visitors wait there across the
restore, and late copies of requests arrive after it. Where the restored twin cannot know enough,
the step has the answer that the manual promises. `allowed.py` has the other differences.

The answers, the reads, the console's pages and the sink's tables must agree, and `sluice reconcile`
must find nothing. Times and sequences differ between twins, but those of an order must not change.
Each hold must have the same length and the same age.

The history has days and nights. Each night lasts until all paid orders are folded. The shop repeats
requests for held and paid orders on any day, and other requests only on their own day. If a day has
outlasted the retention time, the twin starts again with a longer one. So a slow machine changes no
result.

To add a kind of request, give it a method in `shop.py` and a name in `KINDS`. The history goes on
until each kind has succeeded. It has no end of a limit's period, and no slow payment. The
cluster is lost at night, because no record has its refusals.
"""

import argparse
import shutil
import signal
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

from allowed import is_allowed
from comparison import Comparison, Difference
from history import generate
from programs import Postgres
from steps import Moment, Step
from twin import FOR_EVER_MS, DisturbedDay, Site, Twin

# A node accepts no shorter retention time.
RETENTION_MS_MIN = 1000
ATTEMPTS_MAX = 6


def replay(twin: Twin, steps: list[Step]) -> list[Difference]:
    causes = {"aged"} if twin.retention_ms < FOR_EVER_MS else set()
    comparison = Comparison()
    found: list[Difference] = []
    for number, recorded in enumerate(steps):
        step = recorded
        if step.if_restored and "restored" in causes:
            step = replace(step, action=step.if_restored[0], answer=step.if_restored[1])
        try:
            answer = twin.perform(comparison.counterparts.translate(step.action))
        except (AssertionError, OSError) as error:
            return [*found, Difference(number, step, "cannot go on", {}, step.answer, error)]
        if recorded.action is Moment.ASIDE:
            answer = {name: answer.get(name) for name in step.answer}
        differences = comparison.differences(number, step, answer)
        found += [it for it in differences if not is_allowed(it, causes)]
        if step.action is Moment.OUTAGE:
            causes |= {"restarted", "restored"} if twin.is_cluster else {"restarted"}
    assert twin.folded_rows > 0 or "aged" not in causes, "no order was folded"
    return found


def compare(site: Site, name: str, nodes: int, day_ms: int, steps: list[Step]) -> list[Difference]:
    """Ledger time decides whether a run counts, and never its differences."""
    for _ in range(ATTEMPTS_MAX):
        retention_ms = min(max(2 * day_ms, RETENTION_MS_MIN), FOR_EVER_MS)
        with closing(Twin(site, name, nodes, retention_ms)) as twin:
            twin.open()
            try:
                found = replay(twin, steps)
            except DisturbedDay:
                print(f"  {name}: starts again, after an election or a day that was too long")
                day_ms = max(day_ms, twin.longest_day_ms)
                continue
        print(f"  {name}: {twin.folded_rows} items folded, {len(found)} differences")
        return found
    raise TimeoutError(f"each run of the {name} twin was disturbed")


def report(name: str, differences: list[Difference]) -> None:
    """The first difference comes first, because it can be the cause of the others."""
    by_kind = defaultdict(list)
    for difference in differences:
        by_kind[difference.kind()].append(difference)
    for kind, same in by_kind.items():
        print(f"  {name}: {len(same)} × {kind}")
        for difference in same:
            print(f"    {difference}")


def agree(site: Site, seed: int) -> bool:
    with closing(Twin(site, "first", 1, FOR_EVER_MS)) as first:
        first.open()
        steps = generate(first, seed)
        assert first.purchase_records() == 0, "the first twin has folded an order"
    log = "".join(f"{nth} {it.action} {it.answer}\n" for nth, it in enumerate(steps))
    (site.folder / f"history-{seed}.log").write_text(log, encoding="utf-8")
    print(f"seed {seed}: {len(steps)} steps")
    # Equal twins could share a fault of their sinks.
    faults = [it.answer for it in steps if it.action is Moment.RECONCILE and it.answer]
    for fault in faults:
        print(f"  first: its tables differ from its ledger: {fault}")
    cluster_day_ms = FOR_EVER_MS if seed % 2 else 2 * first.longest_day_ms
    with ThreadPoolExecutor() as pool:
        aged = pool.submit(compare, site, "aged", 1, first.longest_day_ms, steps)
        restored = pool.submit(compare, site, "restored", 3, cluster_day_ms, steps)
    report("aged", aged.result())
    report("restored", restored.result())
    return not (faults or aged.result() or restored.result())


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("sluice", type=Path, help="the program")
    parser.add_argument("seeds", type=int, nargs="+", help="run one history for each")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="sluice-twins-"))
    print(f"after a failure, the histories and the logs stay in {folder}")
    with ExitStack() as cleanup:
        site = Site(options.sluice.resolve(), folder, Postgres(folder, cleanup))
        failed = [it for it in options.seeds if not agree(site, it)]
    if failed:
        print(f"the twins differ with the seeds {failed}")
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())

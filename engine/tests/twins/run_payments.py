"""Lets generated buyers pay in the tutorial's shop, on several twins, and checks the books.

Each charge must end as exactly one order with the goods that were paid for, or as one refund whose
cause was true. No cart keeps two charges, each return counts once, and `unknown` needs a cause.

Buyers use old tabs, share browsers, log in, pay twice or days late, and use slow payments and
refused cards. Webhooks and returns repeat, captures fail, the shop crashes, and staff cancel or
exchange.

Others enter the raffle of its guide, which lasts across the outage.
Its draw is secret, so a seed does not repeat these steps. No offer expires.

    first      forgets nothing, and the shop reaches it through a front node
    aged       forgets unpaid holds and folds paid ones each night, and restarts once
    careless   its shop goes by the cart, and ignores the reference: the checks must fail
    any other  a cluster that is lost, and catches up from the source of this name; it ages too if
               the seed is even

A late payment rightly gets other answers on an aged or a restored twin. So an oracle judges each
twin alone. The history has no second round, no waiting room, no bundle and no evicted answer.
"""

import argparse
import shutil
import signal
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from random import Random

from payments import audit
from payments.buyers import Buyers
from payments.entrants import Entrants
from payments.facts import BANNED_CARD, DROP, STOCKS
from payments.oracle import ONE_CHARGE, ONE_ORDER, TRUE_CAUSE, Oracle, now_ms
from payments.raffle import Raffle
from payments.sources import SOURCES, SourcedTwin
from payments.tutorial import CarelessTutorial, Tutorial
from programs import Postgres, until
from steps import HOUR_MS, Call, Moment, is_success, path
from twin import FOR_EVER_MS, Site

NODES = ["first", "aged", "careless"]
RETENTION_MS = 3000
DAY_STEPS = 120
# The history goes on until it has had each of these, but not for ever.
DAYS_MAX = 30
CASES = {"sold", "sold late", "double click", "hold paid", "held again", "crash"}
CASES |= {"failed payment", "exchange", "time promised"}
CASES |= {f"repeated {it}" for it in ("sold", "returned", "refund", "return")}
CASES |= {
    f"refund {it}" for it in ("paid_twice", "sold_out", "limit_reached", "banned", "cancelled")
}
CARELESS_FAULTS = {ONE_CHARGE, ONE_ORDER, TRUE_CAUSE}


def stock_up(twin: SourcedTwin) -> None:
    calls = [Call("PUT", path("bans", BANNED_CARD))]
    for product, stock in STOCKS.items():
        calls.append(Call("PUT", f"products/{product}", {"stock": stock, "hold_ms": 2 * HOUR_MS}))
    for answer in [*map(twin.call, calls), twin.apply("air", DROP)]:
        assert is_success(answer), answer


def pass_night(twin: SourcedTwin, buyers: Buyers, winners: int = 0) -> None:
    buyers.tutorial.log("night")
    # A provider remembers its idempotency keys for a day.
    buyers.tutorial.provider.calls_by_key.clear()
    if twin.retention_ms < FOR_EVER_MS:
        buyers.oracle.night_ms = now_ms()
        morning_ms = twin.ledger_ms() + twin.retention_ms
        until("the night ends", lambda: twin.ledger_ms() > morning_ms, 0.2)
        paid = len(buyers.oracle.sales()) + winners
        until("paid orders are folded", lambda: twin.purchase_records() >= paid, 0.2)
    buyers.restock()


def restore_whole(twin: SourcedTwin, buyers: Buyers) -> None:
    buyers.run(DAY_STEPS)
    twin.stop_recording()
    gone = twin.restore_backup()
    report = twin.catch_up(twin.source_flag)
    assert report["catalogue"] == "restored" and not report["findings"], report
    twin.resume(gone, "--accept-risk")


def pass_outage(twin: SourcedTwin, buyers: Buyers, entrants: Entrants) -> None:
    entrants.begin()
    if not twin.is_cluster:
        twin.perform(Moment.OUTAGE)
        return
    twin.perform(Moment.BACKUP)
    buyers.tutorial.log("backup")
    entrants.run_after_backup()
    restore_whole(twin, buyers)
    entrants.send_lost_entries()
    buyers.oracle.restored()


def play(twin: SourcedTwin, buyers: Buyers, entrants: Entrants) -> None:
    oracle = buyers.oracle
    raffle = entrants.raffle
    buyers.run(DAY_STEPS)
    pass_night(twin, buyers)
    buyers.run(buyers.random.randrange(DAY_STEPS))
    cases = CASES | ({"refund too_late"} if twin.retention_ms < FOR_EVER_MS else set())
    if twin.is_cluster:
        cases |= {"unknown lost"}
    pass_outage(twin, buyers, entrants)
    buyers.tutorial.log("the outage is over")
    buyers.run(DAY_STEPS)
    entrants.finish()
    for _ in range(DAYS_MAX):
        pass_night(twin, buyers, len(raffle.carts.sales))
        buyers.run(DAY_STEPS)
        if oracle.findings or cases <= oracle.seen.keys():
            break
    else:
        raise AssertionError(f"the history lacks {cases - oracle.seen.keys()}")
    buyers.repeat_all_webhooks()
    audit.check_charges(buyers.tutorial)
    audit.check_orders(buyers.tutorial)
    if not twin.is_cluster:
        audit.check_support(buyers.tutorial)
    raffle.repeat_events()
    raffle.check_charges()
    entrants.check_carts()
    events = twin.read_events()
    audit.check_raffle_events(raffle, events)
    others = [it for it in events if it.get("reference") not in raffle.carts.offers]
    audit.check_events(oracle, others)
    if twin.has_table:
        differences = twin.perform(Moment.RECONCILE)
        oracle.require(not differences, ONE_ORDER, "the tables differ", differences)


def play_carelessly(buyers: Buyers) -> None:
    for _ in range(DAYS_MAX):
        buyers.run(DAY_STEPS)
        buyers.repeat_all_webhooks()
        audit.check_charges(buyers.tutorial)
        if buyers.oracle.broken_rules() >= CARELESS_FAULTS:
            return


def is_right(site: Site, seed: int, name: str) -> bool:
    ages = name == "aged" if name in NODES else seed % 2 == 0
    twin = SourcedTwin(site, name, 1 if name in NODES else 3, RETENTION_MS if ages else FOR_EVER_MS)
    oracle = Oracle(twin.retention_ms)
    failure = ""
    with twin.servers, closing(twin), (twin.folder / "history.log").open("w") as log:
        try:
            twin.open()
            stock_up(twin)
            address = twin.start_front() if name == "first" else twin.nodes[0]["http-listen"]
            kind = CarelessTutorial if name == "careless" else Tutorial
            tutorial = kind(twin, address, oracle, partial(print, file=log))
            with tutorial.shop:
                if name == "careless":
                    play_carelessly(Buyers(tutorial, Random(seed), only_buys=True))
                else:
                    entrants = Entrants(Raffle(tutorial), Random(seed))
                    play(twin, Buyers(tutorial, Random(seed), only_buys=False), entrants)
        except Exception:  # noqa: BLE001
            # The findings before it usually name the cause.
            failure = traceback.format_exc(limit=4)
    broken = oracle.broken_rules()
    lines = [f"seed {seed}, {twin.folder.name}: {dict(sorted(oracle.seen.items()))}"]
    if name == "careless":
        lines.append(f"  it must break rules, and breaks {sorted(broken)}")
        is_expected = broken >= CARELESS_FAULTS
    else:
        lines += [f"  BROKEN: {rule}: {facts}" for rule, facts in oracle.findings[:10]]
        is_expected = not broken
    print("\n".join([*lines, failure]), end="", flush=True)
    return is_expected and not failure


def main() -> int:
    names = NODES + SOURCES
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("sluice", type=Path, help="the program")
    parser.add_argument("seeds", type=int, nargs="+", help="run one history for each")
    parser.add_argument("--twins", nargs="+", choices=names, default=names, help="default: all")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="sluice-payments-"))
    print(f"after a failure, the histories and the logs stay in {folder}")
    failed = []
    with ExitStack() as cleanup, ThreadPoolExecutor(5) as pool:
        site = Site(options.sluice.resolve(), folder, Postgres(folder, cleanup))
        for seed in options.seeds:
            results = zip(options.twins, pool.map(partial(is_right, site, seed), options.twins))
            failed += [f"{name} with seed {seed}" for name, is_ok in results if not is_ok]
    if failed:
        print(f"the books are wrong: {', '.join(failed)}")
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())

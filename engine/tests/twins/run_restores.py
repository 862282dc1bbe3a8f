"""A generated shop loses all disks, and the last seconds of its log with them.

Each charge must still end as one parcel or one refund. No quota, stock or limit is exceeded, each
winner of the raffle hears of her offer, and a buyer who returns with her cart cannot pay again.

Units are scarce. Buyers change and release carts, pay in old tabs, by card or by debit, and also
during the outage. The shop crashes between an answer and its capture or refund, captures fail, and
parcels come back. A crowd clicks after each step of the staff.

    table   the log ends first, then the table, then the cluster; the catch-up has the table and
            the provider's list
    list    the catch-up has only the list
    later   the cluster resumes without it, and `sluice payment decide` gets it
    short   the list lacks the payments of the last instant: the checks must fail for some seed

With an even seed, the ledger forgets ended holds before the buyers return, and the list has no
column `order`.
"""

import argparse
import shutil
import signal
import sys
import tempfile
import traceback
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random

from programs import Json, Postgres, start, stop, until
from restores.history import DROP, RAFFLE, WINNERS, Buyers
from restores.shop import GROUP, Shop
from steps import Call, Moment
from twin import FOR_EVER_MS, Site, Twin

MODES = ["table", "list", "later", "short"]
RETENTION_MS = 5000


class LostTwin(Twin):
    def __init__(self, site: Site, mode: str, seed: int) -> None:
        super().__init__(site, mode, 3, FOR_EVER_MS if seed % 2 else RETENTION_MS)
        self.mode = mode
        self.has_orders = seed % 2 == 1

    def ok(self, *words: str) -> Json:
        result = self.command(*words)
        assert result["ok"], result
        return result

    def stock_up(self) -> None:
        assert self.apply("air", DROP)["ok"]
        (self.folder / "raffle.toml").write_text(RAFFLE, encoding="utf-8")
        self.ok("apply", str(self.folder / "raffle.toml"), "--yes", "--accept=offers")
        self.ok("drop", "postpone", "raffle", "--until=+24h", "--yes")
        self.ok("group", "create", GROUP)

    def follow(self) -> None:
        folder = self.folder / "backup"
        folder.mkdir()
        words = ["backup", str(folder), "--follow", self.ops_flag, self.server_flag()]
        self.processes.append(start([self.site.sluice, *words], self.folder / "backup.log"))
        until("a backup is taken", lambda: list(folder.glob("*.log")))

    def stop_following(self) -> int:
        """Returns the last event that is stored."""
        last = int(self.call(Call("GET", f"groups/{GROUP}"))["last"])

        def has_all() -> bool:
            report = self.ask("ops-listen", Call("GET", "/setup"))["follower"]
            return bool(report) and int(report["sequence"]) >= last

        until("the backup has all events", has_all)
        stop(self.processes.pop(), signal.SIGKILL)
        return last

    def stop_sink(self) -> None:
        self.wait_for_sink()
        stop(self.processes.pop(), signal.SIGKILL)


def catch_up(twin: LostTwin, shop: Shop, gone: str, logged: int) -> list[str]:
    """`logged` payments were created before the end of the log. Returns the faults."""
    rows = logged if twin.mode == "short" else len(shop.payments)
    payments = str(shop.export(twin.folder / "payments.csv", rows, twin.has_orders))
    resume = ["resume", "--accept-risk", "--grace=0s", gone]
    if twin.mode == "later":
        twin.ok(*resume, "--skip-catch-up")
        plan = twin.command("payment", "decide", payments, "--yes", twin.ops_flag)
        assert plan["outcome"] == "decided" and plan["ok"] == ("payment_findings" not in plan), plan
    else:
        tables = [twin.source_flag] * (twin.mode == "table")
        plan = twin.command("reconcile", "--catch-up", *tables, f"--payments={payments}", twin.ops_flag)
        assert plan["outcome"] == "caught_up" and plan["ok"] == (plan["all_findings"] == 0), plan
        if tables:
            twin.start_sink()
        twin.ok(*resume, *tables, twin.ops_flag)
    shop.seen.update({name: plan[name] for name in ("payments_sold", "payments_unknown")})
    shop.check_sales(plan.get("sales_to_check", []))
    planned = {it["payment"] for it in plan.get("payment_findings", [])}
    return [f"the plan has not named {it}" for it in unknown_payments(twin) - planned]


def unknown_payments(twin: LostTwin) -> set[str]:
    return {it["payment"] for it in twin.ok("payment", "unknown", twin.ops_flag)["payments"]}


def decide(twin: LostTwin, shop: Shop, buyers: Buyers) -> None:
    """Staff do what the findings say. Their order system knows which payments have had `sold`."""
    for payment in shop.payments.values():
        if payment.heard == "Sold" and payment.state in ("voided", "refunded"):
            shop.take_back(payment)
    buyers.click(20)
    undecided = unknown_payments(twin)
    for payment in [it for it in shop.payments.values() if it.id in undecided]:
        if payment.heard == "Sold":
            twin.command("payment", "settle", payment.reference, payment.id, "--anew")
        elif payment.state == "paid":
            payment.state = "refunded"
    buyers.click(20)
    payments = str(shop.export(twin.folder / "newer.csv", len(shop.payments), twin.has_orders))
    words = ["payment", "decide", payments, twin.ops_flag]
    refunds = twin.command(*words)["payments_to_refund"]
    shop.seen["refunds by staff"] += twin.command(*words, f"--accept-refunds={refunds}")["refunded"]


def play(twin: LostTwin, shop: Shop, buyers: Buyers) -> list[str]:
    random = buyers.random
    buyers.run(40)
    buyers.enter_raffle(2)
    twin.follow()
    buyers.run(random.randrange(40, 120))
    shop.consume()
    buyers.enter_raffle(10)
    buyers.run(20)
    last, logged = twin.stop_following(), len(shop.payments)

    buyers.run(60)
    twin.ok("drop", "start", "raffle", "--yes")
    until("the draw is made", lambda: twin.ok("product", "show", "RARE")["held"] == WINNERS)
    twin.stop_sink()
    buyers.run(40)
    if random.random() < 0.5:
        shop.consume()
    buyers.run(30)
    gone = twin.restore_backup()
    for _ in range(5):
        buyers.pay()
    shop.crashes = False
    faults = catch_up(twin, shop, gone, logged)
    buyers.click(20)
    if twin.mode != "short":
        decide(twin, shop, buyers)

    # Staff repeat what they did in the last instant.
    twin.command("drop", "start", "raffle", "--yes")
    shop.deliver_webhooks()
    shop.consume()
    if twin.retention_ms < FOR_EVER_MS:
        morning_ms = twin.ledger_ms() + twin.retention_ms
        until("the night ends", lambda: twin.ledger_ms() > morning_ms, 0.5)
    faults += buyers.come_back()
    buyers.run(200)
    shop.deliver_webhooks()
    shop.consume()
    faults += buyers.audit() + shop.faults
    for payment, sequences in shop.sales.items():
        if min(sequences, default=last + 1) <= last < max(sequences, default=0):
            faults.append(f"the sale of {payment} has come with new sequences: {sequences}")
    faults += unknown_payments(twin)
    if twin.mode == "table":
        twin.wait_for_sink()
        faults += map(str, twin.perform(Moment.RECONCILE).values())
    return faults


def faults_of(site: Site, seed: int, mode: str) -> list[str] | None:
    """`None` if the history could not be played to its end."""
    twin = LostTwin(site, mode, seed)
    random = Random(seed)
    shop = Shop(twin, random)
    with closing(twin), shop.sluice:
        try:
            twin.open()
            twin.stock_up()
            faults = play(twin, shop, Buyers(shop, random))
        except Exception:  # noqa: BLE001
            print(f"seed {seed}, {twin.folder.name}: {traceback.format_exc(limit=6)}")
            return None
    print(f"seed {seed}, {twin.folder.name}: {dict(sorted(shop.seen.items()))}", flush=True)
    word, shown = ("as expected", 1) if mode == "short" else ("BROKEN", 10)
    print("".join(f"  {word}: {fault}\n" for fault in faults[:shown]), end="")
    return faults


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("sluice", type=Path, help="the program")
    parser.add_argument("seeds", type=int, nargs="+", help="run one history for each")
    parser.add_argument("--modes", nargs="+", choices=MODES, default=MODES, help="default: all")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="sluice-restores-"))
    print(f"after a failure, the logs stay in {folder}")
    with ExitStack() as cleanup:
        site = Site(options.sluice.resolve(), folder, Postgres(folder, cleanup))
        runs = [(seed, mode) for seed in options.seeds for mode in options.modes]
        found = {run: faults_of(site, *run) for run in runs}
    failed = [
        f"{mode} with seed {seed}"
        for (seed, mode), faults in found.items()
        if faults is None or (faults and mode != "short")
    ]
    if "short" in options.modes and not any(found[seed, "short"] for seed in options.seeds):
        failed.append("the checks have accepted a list that lacks payments")
    if failed:
        print(f"the books are wrong: {', '.join(failed)}")
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())

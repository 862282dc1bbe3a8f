"""A generated shop loses all disks, and the last seconds of its log with them.

Each charge must still end as one parcel or one refund. No quota, stock or limit is exceeded, each
winner of the raffle hears of her offer, and a buyer who returns with her cart cannot pay again.

Units are scarce. Buyers change and release carts, pay in old tabs, by card or by debit, and also
during the outage. The shop crashes between an answer and its capture or refund.

    table   the log ends first, then the table, then the cluster; the catch-up has the table and
            the provider's list
    list    the catch-up has only the list
    later   the cluster resumes without it, and `sluice payment decide` gets it
    events  a backup with events, and a list of the paid orders: the checks must fail for some seed

With an even seed, the ledger forgets ended holds before the buyers return.
"""

import argparse
import csv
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

MODES = ["table", "list", "later", "events"]
RETENTION_MS = 5000


class LostTwin(Twin):
    def __init__(self, site: Site, mode: str, seed: int) -> None:
        super().__init__(site, mode, 3, FOR_EVER_MS if seed % 2 else RETENTION_MS)
        self.mode = mode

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
        words += ["--log"] * (self.mode != "events")
        self.processes.append(start([self.site.sluice, *words], self.folder / "backup.log"))
        until("a backup is taken", lambda: [*folder.glob("*.log"), *folder.glob("*.jsonl")])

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


def catch_up(twin: LostTwin, shop: Shop, gone: str) -> None:
    payments = str(shop.export(twin.folder / "payments.csv"))
    resume = ["resume", "--accept-risk", "--grace=0s", gone]
    if twin.mode == "events":
        catch_up_from_events(twin, shop)
        twin.ok(*resume, "--accept-catalogue")
    elif twin.mode == "later":
        twin.ok(*resume, "--skip-catch-up")
        shop.deliver_webhooks()
        listed = twin.ok("payment", "unknown", twin.ops_flag)["payments"]
        assert {it["payment"] for it in listed} == shop.unknown, listed
        twin.ok("payment", "decide", payments)
    else:
        tables = [twin.source_flag] * (twin.mode == "table")
        report = twin.ok("reconcile", "--catch-up", *tables, f"--payments={payments}")
        shop.seen.update({name: report[name] for name in ("payments_sold", "payments_held")})
        shop.check_sales(report["sales_to_check"])
        twin.ok(*resume)
        if tables:
            twin.start_sink()
        # A debit can have come after its hold was released, and its unit was sold again.
        if any(it["finding"] == "unknown" for it in report.get("payment_findings", [])):
            shop.seen["decided later"] += 1
            twin.ok("payment", "decide", payments)


def catch_up_from_events(twin: LostTwin, shop: Shop) -> None:
    twin.ok("reconcile", "--catch-up", f"--messages={twin.folder / 'backup'}")
    with (twin.folder / "paid.csv").open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file)
        writer.writerow(["order", "user", "product", "quantity", "reference", "payment"])
        paid = {it.cart: it for it in shop.payments.values() if it.id in shop.shipped}
        for it in paid.values():
            for item in it.items.items():
                writer.writerow([f"{it.cart}#1", it.user, *item, it.reference, it.id])
    twin.command("reconcile", "--catch-up", f"--orders={file.name}", "--doubtful-orders=take")


def play(twin: LostTwin, shop: Shop, buyers: Buyers) -> list[str]:
    random = buyers.random
    buyers.run(40)
    buyers.enter_raffle(2)
    twin.follow()
    buyers.run(random.randrange(40, 120))
    shop.consume()
    buyers.enter_raffle(10)
    buyers.run(20)
    last = twin.stop_following()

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
    catch_up(twin, shop, gone)

    # Staff repeat what they did in the last instant.
    twin.command("drop", "start", "raffle", "--yes")
    shop.deliver_webhooks()
    shop.consume()
    if twin.retention_ms < FOR_EVER_MS:
        morning_ms = twin.ledger_ms() + twin.retention_ms
        until("the night ends", lambda: twin.ledger_ms() > morning_ms, 0.5)
    faults = buyers.come_back()
    buyers.run(200)
    shop.deliver_webhooks()
    shop.consume()
    faults += buyers.audit()
    for payment, sequences in shop.sales.items():
        if min(sequences, default=last + 1) <= last < max(sequences, default=0):
            faults.append(f"the sale of {payment} has come with new sequences: {sequences}")
    if twin.mode != "events":
        faults += map(str, twin.ok("payment", "unknown", twin.ops_flag)["payments"])
    if twin.mode == "table":
        twin.wait_for_sink()
        twin.command("reconcile", "--repair", twin.source_flag, twin.ops_flag)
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
    word, shown = ("as expected", 1) if mode == "events" else ("BROKEN", 10)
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
        if faults is None or (faults and mode != "events")
    ]
    if "events" in options.modes and not any(found[seed, "events"] for seed in options.seeds):
        failed.append("the checks have accepted a catch-up from events")
    if failed:
        print(f"the books are wrong: {', '.join(failed)}")
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""One twin: a node or a cluster with its sink, which performs the steps of a history."""

import csv
import json
import os
import re
import signal
import subprocess
import tempfile
import time
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path

from programs import (
    DEADLINE_S,
    Json,
    Postgres,
    free_address,
    output,
    run,
    start,
    stop,
    until,
)
from steps import (
    Action,
    Apply,
    Call,
    Claim,
    Command,
    Expiry,
    Indexed,
    Moment,
    Page,
    Table,
    path,
    status_of,
)

FOR_EVER_MS = 365 * 86_400_000

# A product without a return period. Its orders leave no record, like those of last year.
BYGONE = "BYGONE"

GROUP = "groups/postgres-sink"

SETTINGS = """--net-threads=1 --adapter-threads=1 --records-expected=1000 --redis-listen=off
    --adapter-deadline=30s --request-budget-default=10s --ops-request-timeout=60s --drain-delay=0s
    --disk-free-min=0 --clock-sync-wait=0s --outage-grace=0s --console-refusals-kept=10000"""


@dataclass(frozen=True)
class Site:
    sluice: Path
    folder: Path
    postgres: Postgres


class DisturbedDay(Exception):
    """A day has outlasted the retention time or the leader, so its refusals may rightly be gone."""


class Twin:
    def __init__(self, site: Site, name: str, nodes: int, retention_ms: int) -> None:
        self.site = site
        self.retention_ms = retention_ms
        self.folder = Path(tempfile.mkdtemp(prefix=f"{name}_", dir=site.folder))
        self.database = self.folder.name
        ports = ["listen", "http-listen", "ops-listen"] + ["peer-listen"] * (nodes > 1)
        self.nodes = [{port: free_address() for port in ports} for _ in range(nodes)]
        self.processes: list[subprocess.Popen[bytes]] = []
        self.is_cluster = nodes > 1
        self.ops_flag = f"--ops={self.nodes[0]['ops-listen']}"
        self.connector = "postgres-sink"
        self.group = GROUP
        self.source_flag = f"--postgres={site.postgres.url(self.database)}"
        self.morning_ms = 0
        self.morning_term = 0
        self.longest_day_ms = 0
        self.folded_rows = 0

    def open(self) -> None:
        self.site.postgres.execute("postgres", f"CREATE DATABASE {self.database}")
        for name in ("secret", "key"):
            (self.folder / name).touch(0o600)
            (self.folder / name).write_text(os.urandom(32).hex())
        self.start_nodes("data")
        # An event that the sink refuses becomes a dead letter at once, and the test goes on.
        self.call(Call("PUT", self.group, {"attempts_max": 1}))
        # A sink asks for definitions after it has joined, and before it reads this first event.
        self.ledger_ms()
        self.start_sink()
        self.wait_for_sink()

    def close(self, how: signal.Signals = signal.SIGKILL) -> None:
        while self.processes:
            stop(self.processes.pop(), how)

    def perform(self, action: Action) -> Json:
        match action:
            case Call():
                return self.call(action)
            case Page("winners", body):
                return self.winners(body)
            case Page("search", body):
                until("the index is current", lambda: self.page("search", body)["is_current"])
                # A later event, such as an expiry, can end that at any moment.
                found = self.page("search", body)
                del found["is_current"]
                return found
            case Page(name, body):
                return self.page(name, body)
            case Command(words):
                return self.command(*words.split())
            case Apply(drop, terms):
                return self.apply(drop, terms)
            case Claim(drop, body):
                return self.claim(Call("POST", path("sales", drop, "line", "claim"), body))
            case Table(query):
                self.wait_for_sink()
                return {"rows": self.site.postgres.rows(self.database, query)}
            case Expiry(order):
                until(f"{order} expires", lambda: self.has_ended(order))
            case Indexed(order):
                # Only the index finds the beginning of a name.
                text = {"text": order[:-1]}
                until(f"{order} is found", lambda: self.page("search", text)["orders"]["names"])
            case Moment.MORNING:
                self.morning_ms = self.ledger_ms()
                self.morning_term = self.term()
            case Moment.NIGHT:
                self.pass_night()
            case Moment.BACKUP if self.is_cluster:
                output([self.site.sluice, "backup", self.folder / "backup", self.ops_flag])
            case Moment.OUTAGE if self.is_cluster:
                return self.lose_and_restore()
            case Moment.OUTAGE if self.retention_ms < FOR_EVER_MS:
                self.close(signal.SIGTERM)
                self.start_nodes("data")
                self.start_sink()
            case Moment.RECONCILE:
                self.wait_for_sink()
                report = self.command("reconcile", self.source_flag, self.ops_flag, "--wait=2m")
                return {} if report["ok"] else {"ok": False, "report": json.dumps(report)}
        return {}

    def apply(self, drop: str, text: str) -> Json:
        file = self.folder / "drop.toml"
        file.write_text(f'drop = "{drop}"\nopens = "2023-11-14T20:00Z"{text}', encoding="utf-8")
        return self.command("apply", str(file), "--yes", "--accept=on_sale,offers")

    def claim(self, call: Call) -> Json:
        answers = []

        def is_decided() -> bool:
            answers.append(self.call(call))
            return status_of(answers[-1]) not in ("queueing", "limited")

        until(f"the line has called {call.body['user']}", is_decided, 0.05)
        return answers[-1]

    def pass_night(self) -> None:
        evening_ms = self.ledger_ms()
        self.longest_day_ms = max(self.longest_day_ms, evening_ms - self.morning_ms)
        if self.longest_day_ms >= self.retention_ms or self.term() != self.morning_term:
            raise DisturbedDay
        if self.retention_ms == FOR_EVER_MS:
            return
        time.sleep(self.retention_ms / 1000)
        self.wait_for_sink()
        until("the night ends", lambda: self.ledger_ms() > evening_ms + self.retention_ms, 0.2)
        paid = f"state = 'sold' AND product_text <> '{BYGONE}'"
        count = f"SELECT count(*) FROM sluice_orders WHERE {paid}"
        self.folded_rows = int(self.site.postgres.execute(self.database, count))
        until(
            "all paid orders are folded", lambda: self.purchase_records() >= self.folded_rows, 0.2
        )

    def lose_and_restore(self) -> Json:
        """Returns the report of the catch-up, unless it has restored everything."""
        self.wait_for_sink()
        gone = self.restore_backup()
        report = self.command("reconcile", "--catch-up", self.source_flag, self.ops_flag)
        self.resume(gone, "--accept-risk")
        is_whole = report["ok"] and report["catalogue"] == "restored" and not report["findings"]
        return {} if is_whole else {"report": json.dumps(report)}

    def restore_backup(self) -> str:
        """Loses the cluster. Returns the flag which says that its nodes are gone."""
        self.close()
        gone = f"--gone={self.addresses('peer-listen')}"
        # One new node is enough to compare, and needs a third of the CPU time.
        del self.nodes[1:], self.nodes[0]["peer-listen"]
        output([self.site.sluice, "restore", self.folder / "backup", *self.flags("restored", 0)])
        self.start_nodes("restored")
        return gone

    def resume(self, *flags: str) -> None:
        self.start_sink()
        resumed = self.command("resume", "--accept-catalogue", "--grace=0s", *flags)
        assert resumed["ok"], resumed

    def server_flag(self) -> str:
        return f"--server={self.addresses('listen')}"

    def addresses(self, port: str) -> str:
        return ",".join(node[port] for node in self.nodes)

    def flags(self, data: str, nth: int) -> list[str]:
        flags = [f"--{port}={address}" for port, address in self.nodes[nth].items()]
        flags.append(f"--data={self.folder}/{data}-{nth}")
        flags.append(f"--outcome-retention={self.retention_ms}ms")
        if len(self.nodes) > 1:
            flags.append(f"--peer-list={self.addresses('peer-listen')}")
            flags.append(f"--peer-secret-file={self.folder}/secret")
        flags.append(f"--backup-key-file={self.folder}/key")
        return flags + SETTINGS.split()

    def start_nodes(self, data: str) -> None:
        for nth in range(len(self.nodes)):
            log = self.folder / f"node-{nth}.log"
            self.processes.append(start([self.site.sluice, "serve", *self.flags(data, nth)], log))
        until("all nodes answer", lambda: all(map(self.is_serving, self.nodes)))

    def is_serving(self, node: dict[str, str]) -> bool:
        try:
            return self.exchange(node["http-listen"], Call("GET", "/v1/bans"))[0] == 200
        except ConnectionError:
            return False

    def start_sink(self) -> None:
        words = [self.connector, self.source_flag, self.server_flag(), "--deadline=60s"]
        self.processes.append(start([self.site.sluice, *words], self.folder / "sink.log"))

    def wait_for_sink(self) -> None:
        def has_all_events() -> bool:
            group = self.call(Call("GET", self.group))
            return int(group["cursor"]) >= int(group["last"])

        until("the sink has all events", has_all_events)

    def ledger_ms(self) -> int:
        # Only a log entry moves ledger time.
        self.call(Call("PUT", f"products/{BYGONE}", {"stock": 1000}))
        return int(self.call(Call("GET", f"users/1/explanation?product={BYGONE}"))["time_ms"])

    def has_ended(self, order: str) -> bool:
        self.ledger_ms()
        shown = self.call(Call("GET", path("reservations", order)))
        return shown["status"] != "reserved" and shown.get("sequence") != "0"

    def purchase_records(self) -> int:
        return self.metric("sluice_ledger_purchase_records")

    def term(self) -> int:
        return self.metric("sluice_raft_term") if len(self.nodes) > 1 else 0

    def metric(self, name: str) -> int:
        text = self.exchange(self.nodes[0]["ops-listen"], Call("GET", "/metrics"))[1]
        return int(re.findall(rf"^{name} (\d+)", text, re.MULTILINE)[0])

    def command(self, *words: str) -> Json:
        result = run([self.site.sluice, *words, self.server_flag(), "--deadline=60s", "--json"])
        assert result.stdout, result
        return dict(json.loads(result.stdout.splitlines()[-1]))

    def winners(self, query: Json) -> Json:
        """Joins the parts of the spreadsheet, as the page does."""
        parts = [self.page("winners", query)]
        while parts[-1].get("next"):
            parts.append(self.page("winners", query | {"from": parts[-1]["next"]}))
        lines = "".join(part["csv"] for part in parts).lstrip("\ufeff").splitlines()
        may_lack_rows = any(part["forgotten_before_ms"] for part in parts)
        return {"rows": list(csv.DictReader(lines)), "may_lack_rows": may_lack_rows}

    def page(self, name: str, body: Json) -> Json:
        return self.ask("ops-listen", Call("POST", f"/console/api/{name}", body))

    def call(self, call: Call) -> Json:
        return self.ask("http-listen", Call(call.method, f"/v1/{call.path}", call.body, call.id))

    def ask(self, port: str, call: Call) -> Json:
        texts = []

        def is_answered() -> bool:
            status, text = self.exchange(self.nodes[0][port], call)
            texts.append(text)
            return status != 503

        until(f"{call} has an answer", is_answered)
        return dict(json.loads(texts[-1]))

    def exchange(self, address: str, call: Call) -> tuple[int, str]:
        ended = [process.args for process in self.processes if process.poll() is not None]
        assert not ended, f"a process has ended: {ended}"
        headers = {"Content-Type": "application/json", "Accept": "application/json"}
        if call.id:
            headers["Idempotency-Key"] = call.id
        body = None if call.method in ("GET", "DELETE") else json.dumps(call.body).encode()
        with closing(HTTPConnection(address, timeout=DEADLINE_S)) as connection:
            connection.request(call.method, call.path, body, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

"""A twin with one source for a catch-up. It is restored as `docs/operate/backup.md` says."""

import csv
import getpass
import json
import signal
import socket
from contextlib import ExitStack
from pathlib import Path

from programs import Json, free_address, output, start, stop, until
from steps import Call, Moment
from twin import SETTINGS, Site, Twin

from .facts import Sale

# These have each event.
COMPLETE = ["postgres", "mysql", "nats", "messages"]
# These need a list of the paid orders: after a table that lags, alone, or alone and without the ids
# of payments.
INCOMPLETE = ["lagging", "list", "bare_list"]


class SourcedTwin(Twin):
    def __init__(self, site: Site, name: str, nodes: int, retention_ms: int) -> None:
        super().__init__(site, name, nodes, retention_ms)
        self.source = name
        self.servers = ExitStack()
        self.has_table = name not in ("nats", "messages", "list", "bare_list")
        self.has_connector = self.has_table or name == "nats"
        self.events: dict[int, Json] = {}

    def open(self) -> None:
        if self.source == "mysql":
            self.connector, self.group = "mysql-sink", "groups/mysql-sink"
            self.source_flag = f"--mysql=mysql://root@{self.start_mariadb()}/shop"
        if self.source == "nats":
            self.connector, self.group = "relay", "groups/relay-nats"
            self.source_flag = f"--nats={self.start_nats()}"
        super().open()
        if not self.has_connector:
            # The ledger folds no order whose events a group has not read.
            assert self.command("group", "remove", "postgres-sink", "--yes")["ok"]

    def start_sink(self) -> None:
        if self.has_connector:
            super().start_sink()

    def wait_for_sink(self) -> None:
        if self.has_connector:
            super().wait_for_sink()

    def back_up(self) -> None:
        if self.source != "messages":
            self.perform(Moment.BACKUP)
            return
        folder = self.folder / "backup"
        folder.mkdir()
        self.source_flag = f"--messages={folder}"
        words = ["backup", str(folder), "--follow", self.ops_flag, self.server_flag()]
        self.processes.append(start([self.site.sluice, *words], self.folder / "backup.log"))
        until("the backup is written", lambda: list(folder.glob("*.backup")))

    def stop_recording(self) -> None:
        """The source gets all events up to now, and no later one."""
        self.read_events()
        self.wait_for_sink()
        if self.source == "messages":
            last = f'"sequence":{max(self.events)},'.encode()
            files = self.folder.joinpath("backup").glob
            until("it is saved", lambda: any(last in it.read_bytes() for it in files("*.jsonl")))
        if self.has_connector or self.source == "messages":
            stop(self.processes.pop(), signal.SIGTERM)

    def read_events(self) -> list[Json]:
        words = ["tail", "--from=beginning", "--no-follow", "--json", "--deadline=60s"]
        lines = output([self.site.sluice, *words, self.server_flag()]).splitlines()
        self.events |= {it["sequence"]: it for it in map(json.loads, lines) if "product" in it}
        return list(self.events.values())

    def catch_up(self, flag: str) -> Json:
        report = self.command("reconcile", "--catch-up", flag, self.ops_flag)
        assert report["ok"], report
        return report

    def write_list(self, sales: list[Sale]) -> Path:
        columns = ["order", "user", "product", "quantity", "reference", "payment"]
        width = 4 if self.source == "bare_list" else 6
        with (self.folder / "paid.csv").open("w", encoding="utf-8", newline="") as file:
            writer = csv.writer(file)
            writer.writerow(columns[:width])
            for it in sales:
                for item in it.form.goods.items():
                    writer.writerow(
                        [it.order, it.form.user, *item, it.reference, it.payment][:width]
                    )
        return self.folder / "paid.csv"

    def start_front(self) -> str:
        address = free_address()
        flags = [f"--http-listen={address}", f"--ops-listen={free_address()}", self.server_flag()]
        flags += [it for it in SETTINGS.split() if it.startswith(("--net", "--adapter", "--redis"))]
        self.serve([str(self.site.sluice), "front", *flags], address)
        until("it answers", lambda: self.exchange(address, Call("GET", "/v1/bans"))[0] == 200)
        return address

    def start_nats(self) -> str:
        address = free_address()
        host, port = address.split(":")
        self.serve(
            ["nats-server", "-js", f"-sd={self.folder}", f"-a={host}", f"-p={port}"], address
        )
        return address

    def start_mariadb(self) -> str:
        address = free_address()
        host, port = address.split(":")
        flags = ["--no-defaults", f"--datadir={self.folder}/mysql", f"--tmpdir={self.folder}"]
        flags += ["--innodb-log-file-size=16M", "--innodb-use-native-aio=0"]
        output(["mariadb-install-db", *flags, "--auth-root-authentication-method=normal"])
        own_socket = f"--socket={self.folder}/socket"
        flags += [f"--user={getpass.getuser()}", f"--bind-address={host}", f"--port={port}"]
        self.serve(["mariadbd", *flags, own_socket], address)
        output(["mariadb", "--no-defaults", own_socket, "-uroot", "-eCREATE DATABASE shop"])
        return address

    def serve(self, command: list[str], address: str) -> None:
        server = start(command, self.folder / "server.log")
        self.servers.callback(stop, server, signal.SIGKILL)
        host, port = address.split(":")

        def is_listening() -> bool:
            assert server.poll() is None, f"{command} has ended"
            with socket.socket() as probe:
                return probe.connect_ex((host, int(port))) == 0

        until(f"{command[0]} listens", is_listening)

"""A twin with one source for a catch-up. It is restored as `docs/operate/backup.md` says."""

import getpass
import json
import signal
import socket
from contextlib import ExitStack

from programs import Json, free_address, output, start, stop, until
from steps import Call
from twin import SETTINGS, Site, Twin

SOURCES = ["postgres", "mysql", "nats"]


class SourcedTwin(Twin):
    def __init__(self, site: Site, name: str, nodes: int, retention_ms: int) -> None:
        super().__init__(site, name, nodes, retention_ms)
        self.source = name
        self.servers = ExitStack()
        self.has_table = name != "nats"
        self.events: dict[int, Json] = {}

    def open(self) -> None:
        if self.source == "mysql":
            self.connector, self.group = "mysql-sink", "groups/mysql-sink"
            self.source_flag = f"--mysql=mysql://root@{self.start_mariadb()}/shop"
        if self.source == "nats":
            self.connector, self.group = "relay", "groups/relay-nats"
            self.source_flag = f"--nats={self.start_nats()}"
        super().open()

    def stop_recording(self) -> None:
        """The source gets all events up to now, and no later one."""
        self.read_events()
        self.wait_for_sink()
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

"""What a shop runs on: PostgreSQL, Sluice, a payment service and a door, as processes on loopback."""

import asyncio
import hashlib
import itertools
import json
import os
import shutil
import socket
import sys
import tempfile
import time
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from urllib.parse import quote

import aiohttp
import psycopg
from link import Link

sys.path.append(str(Path(__file__).parents[1] / "clients"))
import servers

DROP, ORDINARY = "SNK-42", "SOCKS"
kept_ports: list[socket.socket] = []


def free_port():
    """A shop starts slowly, and another test could take its port meanwhile. Linux gives a bound
    port to nobody by chance, but lets a server have it that asks for its number."""
    kept = socket.socket()
    kept.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    kept.bind(("127.0.0.1", 0))
    kept_ports.append(kept)
    return kept.getsockname()[1]


def children_of(pid):
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    return [int(child) for file in lists for child in file.read_text().split()]


async def stop(process):
    """Also kills the children of a process that this program has started."""
    if process.returncode is None:
        os.kill(process.pid, 19)
        for child in children_of(process.pid):
            with suppress(ProcessLookupError):
                os.kill(child, 9)
    await servers.kill(process)


async def until(what, condition, pause=0.05):
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with suppress(OSError, aiohttp.ClientError, psycopg.OperationalError):
            if await condition():
                return
        await asyncio.sleep(pause)
    raise AssertionError(f"waited in vain until {what}")


class Postgres:
    async def start(self, folder):
        programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
        self.port, data, owner = free_port(), folder / "postgres", []
        data.mkdir()
        if os.geteuid() == 0:
            folder.chmod(0o755)
            shutil.chown(data, "postgres")
            owner = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
        self.folder, self.owner = folder, owner
        in_data = ["env", f"--chdir={data}", *owner]
        await servers.output([*in_data, programs / "initdb", "-Upostgres", "-Atrust", "-N", "."])
        settings = ["max_connections=300", "unix_socket_directories=", "log_min_messages=panic"]
        flags = [f"--{it}" for it in [f"port={self.port}", *settings]]
        self.process = await servers.start([*in_data, programs / "postgres", "-D.", *flags])
        await until("PostgreSQL answers", lambda: self.rows("postgres", "SELECT 1"))
        return self

    async def connect(self, database):
        address = f"host=127.0.0.1 port={self.port} user=postgres dbname={database}"
        return await psycopg.AsyncConnection.connect(address, autocommit=True)

    async def rows(self, database, sql):
        async with await self.connect(database) as db:
            cursor = await db.execute(sql)
            return await cursor.fetchall() if cursor.description else []

    async def start_pooler(self, size: int) -> int:
        """PgBouncer lends a connection for each transaction. Returns its port."""
        port = free_port()
        file = self.folder / f"pooler-{port}.ini"
        file.write_text(
            f"[databases]\n* = host=127.0.0.1 port={self.port} user=postgres\n[pgbouncer]\n"
            f"listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\n"
            f"pool_mode = transaction\ndefault_pool_size = {size}\n"
        )
        await servers.start([*self.owner, "/usr/sbin/pgbouncer", "--quiet", file])

        async def listens() -> bool:
            with socket.create_connection(("127.0.0.1", port)):
                return True

        await until("PgBouncer listens", listens)
        return port

    def cpu_seconds(self):
        """Of the server, with the processes that it has and has had."""
        ticks = 0
        for pid in [self.process.pid, *children_of(self.process.pid)]:
            with suppress(OSError):
                ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:17]))
        return ticks / os.sysconf("SC_CLK_TCK")


class Payments:
    """The process of `payment_service.py`."""

    async def start(self) -> Payments:
        program = Path(__file__).with_name("payment_service.py")
        self.process = await servers.start([sys.executable, program])
        self.url = (await self.process.stdout.readline()).decode().strip()
        return self

    async def ask(self, method: str, path: str, **form: object) -> dict:
        async with aiohttp.request(method, self.url + path, data=form or None) as response:
            assert response.ok, await response.text()
            return await response.json()

    async def charge(self, intent: str) -> None:
        await self.ask("POST", f"/pay/{intent}")

    async def deliver(self, intent: str, url: str) -> int:
        """Sends the webhook. Returns the status of the shop's answer, or 0."""
        return (await self.ask("POST", f"/deliver/{intent}", url=url))["status"]


@asynccontextmanager
async def postgres():
    """At its end, it also stops all other processes of this program."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            yield await Postgres().start(Path(folder))
        finally:
            for process in reversed(servers.started):
                await stop(process)


@asynccontextmanager
async def cluster(sluice, size):
    with tempfile.TemporaryDirectory() as folder:
        if size == 1:
            nodes = [await servers.start_single(sluice, Path(folder))]
        else:
            nodes = list(await servers.start_cluster(sluice, Path(folder)))
        try:
            yield nodes
        finally:
            for node in nodes:
                await servers.kill(node.process)


async def products(node: servers.Node) -> list[dict]:
    """Those of the shop."""
    listed = (await node.ask("GET", "products"))["products"]
    return [it for it in listed if it["product"] not in servers.OLD_PRODUCTS]


async def returns_of(node: servers.Node, sku: str) -> list[str]:
    """For each event of a return, whether it says `failed` or `returned`."""
    flags = ["--from=beginning", "--no-follow", "--json", "--kind=returned", f"--product={sku}"]
    events = await servers.output([node.sluice, "tail", *flags, f"--server={node.native}"])
    ids = [json.loads(line)["id"] for line in events.splitlines()]
    return ["failed" if it.startswith("payment-failed:") else "returned" for it in ids]


async def pass_ten_days(node: servers.Node, data: Path, link: Link, hold: str) -> None:
    """Restarts the node with a later clock, and returns when it has forgotten this unpaid hold."""
    sluice, later = node.sluice, data.with_suffix(".later")
    library = (await servers.output(["faketime", "-m", "now", "printenv", "LD_PRELOAD"])).strip()
    clock = f"LD_PRELOAD='{library}' FAKETIME=+10d DONT_FAKE_MONOTONIC=1"
    later.write_text(f'#!/bin/sh\nexec env {clock} "{sluice}" "$@"\n')
    later.chmod(0o755)
    await servers.kill(node.process)
    await node.start(str(later), data, "--time-jump-max=30d")
    node.sluice = sluice
    link.lead_to(node.http)

    async def is_forgotten() -> bool:
        async with aiohttp.request("GET", f"{node.http}/v1/reservations/{quote(hold)}/items") as response:
            return response.status not in (200, 503)

    await until("Sluice has forgotten the hold", is_forgotten, pause=0.5)


async def apply_drop(node: servers.Node, name: str, terms: str) -> None:
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(f'drop = "{name}"\n{terms}\n')
        file.flush()
        await node.command("apply", file.name, "--yes", "--accept=on_sale")


async def start_door(nodes, shop):
    """Starts a drop with a waiting room. Returns the URL of a door in front of the shop."""
    await apply_drop(nodes[0], "drop", f'products.{DROP} = {{}}\nwaiting_room.wave = "1s"')
    await nodes[0].command("drop", "start", "drop", "--yes")
    address = f"127.0.0.1:{free_port()}"
    # All buyers of a test have one address.
    limits = ["--work=1", "--join-rate=10000/s", "--address-rate=100000/s"]
    door = [nodes[0].sluice, "door", "--drop=drop", f"--listen={address}", f"--upstream={shop.url}"]
    server = ["--server=" + ",".join(node.native for node in nodes)]
    process = await servers.start([*door, *server, *limits, *(f"--protect={it}" for it in shop.PATHS)])

    async def is_ready():
        async with aiohttp.request("GET", f"http://{address}/_sluice/health") as response:
            return response.ok

    await until("the door is ready", is_ready)
    return f"http://{address}", process


async def wait_at_door(http, url):
    """Makes the requests of the waiting page. Returns whether the visitor is admitted."""
    path, body = "me", {}
    while True:
        async with http.post(f"{url}/_sluice/{path}", json=body) as response:
            me = await response.json()
        path, body = "me", {}
        if me.get("state") == "admitted":
            return True
        if "puzzle" in me:
            path, body = "join", {"puzzle": me["puzzle"], "answer": solve(me["seed"], me["work"])}
            continue
        async with http.get(f"{url}/_sluice/state") as response:
            if (await response.json())["phase"] == "sold_out":
                return False
        await asyncio.sleep(min(me.get("retry_after_ms", 1000), 1000) / 1000)


def solve(seed, work):
    def is_right(answer):
        return int.from_bytes(hashlib.sha256(f"{seed}{answer}".encode()).digest()[:4]) < 2**32 / work

    return next(filter(is_right, itertools.count()))

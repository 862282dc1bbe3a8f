"""Starts real nodes on loopback, and asks them directly."""

import asyncio
import json
import os
import random
import socket
import subprocess
import tempfile
import uuid
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import wire

started = []
# `Node.age` leaves these products.
OLD_PRODUCTS = ("folded", "forgotten")


async def start(command: list, environment: dict | None = None) -> asyncio.subprocess.Process:
    inherited = {name: it for name, it in os.environ.items() if not name.startswith("SLUICE_")}
    process = await asyncio.create_subprocess_exec(
        *command,
        env=inherited | (environment or {}),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        limit=1 << 26,
    )
    started.append(process)
    return process


async def kill(process: asyncio.subprocess.Process) -> None:
    if process.returncode is None:
        with suppress(ProcessLookupError):
            os.kill(process.pid, 9)
    await process.wait()


async def output(command: list, environment: dict | None = None) -> str:
    process = await start(command, environment)
    text = (await process.communicate())[0].decode()
    assert process.returncode == 0, f"{command} has failed: {text}"
    return text


async def until(condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(0.05)


class Node:
    async def start(self, sluice: str, data: Path, *flags: str) -> Node:
        """The node forgets and folds after a second, until `age` has run."""
        ports = [f"--{port}listen=127.0.0.1:0" for port in ("", "http-", "redis-", "ops-")]
        small = ["--net-threads=1", "--adapter-threads=1", "--records-expected=1000"]
        patient = ["--adapter-deadline=30s", "--disk-free-min=0", "--clock-sync-wait=0s"]
        self.sluice = sluice
        serve = [sluice, "serve", "--json", "--log-filter=error", f"--data={data}"]
        serve.append("--outcome-retention=1s")
        self.process = await start([*serve, *ports, *small, *patient, *flags])
        ready = json.loads(await self.process.stdout.readline())
        self.http, self.native = ready["http"], ready["url"].split("://")[1]
        return self

    async def age(self, *login: str) -> Node:
        """Lets the ledger forget two ids and a sold order, and fold another, as in some months."""
        for product in OLD_PRODUCTS:
            await self.command("product", "put", product, "--stock=1", *login)
        terms = ["product", "returns", "forgotten", *login]
        await self.command(*terms, "--period=1s")
        for id in ("unpaid", uuid.uuid7().hex):
            await self.command("cancel", id, *login)
        for it in OLD_PRODUCTS:
            await self.buy(it, *login)
        while not int((await self.command(*terms))["unverifiable"]):
            await asyncio.sleep(0.3)
        await self.command("limits", "--outcome-retention=1d", *login)
        return self

    async def buy(self, product: str, *login: str) -> None:
        """The cart has the name of the product."""
        held = await self.command("cart", "hold", product, product, "--user=earlier", *login)
        await self.command("payment", "settle", held["reference"], f"paid-{product}", *login)

    async def ask(self, method: str, path: str, **body: object) -> dict:
        while True:
            response = await wire.Http(self.http).exchange(wire.request(method, path, body))
            if not response.startswith(b"HTTP/1.1 503"):
                assert response.startswith(b"HTTP/1.1 200"), response
                return wire.document(response)
            await asyncio.sleep(0.05)

    async def command(self, *words: str) -> dict:
        server = [f"--server={self.native}", "--deadline=60s", "--json"]
        return json.loads(await output([self.sluice, *words, *server]))


async def start_single(sluice: str, data: Path) -> Node:
    node = await Node().start(sluice, data)
    return await node.age()


@asynccontextmanager
async def own_node(sluice: str) -> AsyncIterator[Node]:
    with tempfile.TemporaryDirectory() as data:
        node = await start_single(sluice, Path(data))
        try:
            yield node
        finally:
            await kill(node.process)


async def start_cluster(sluice: str, folder: Path) -> list[Node]:
    # Nodes must know their peer ports before they start. No other program uses such an address.
    network, peers = f"127.{random.randrange(1, 255)}.{random.randrange(256)}", []
    for host in (1, 2, 3):
        with socket.create_server((f"{network}.{host}", 0)) as free:
            peers.append("{}:{}".format(*free.getsockname()))
    secret = folder / "secret"
    secret.touch(0o600)
    secret.write_text(os.urandom(32).hex())
    flags = [f"--peer-list={','.join(peers)}", f"--peer-secret-file={secret}"]
    nodes = await asyncio.gather(
        *(Node().start(sluice, folder / peer, f"--peer-listen={peer}", *flags) for peer in peers)
    )
    for node in nodes:
        node.cluster = ",".join(peers)
    await nodes[0].age()
    return nodes


@asynccontextmanager
async def own_cluster(sluice: str) -> AsyncIterator[list[Node]]:
    with tempfile.TemporaryDirectory() as folder:
        nodes = await start_cluster(sluice, Path(folder))
        try:
            yield nodes
        finally:
            await asyncio.gather(*(kill(node.process) for node in nodes))


def free_address() -> tuple[str, int]:
    """For a program that cannot choose its port. No other program uses such an address."""
    network = f"127.{random.randrange(1, 255)}.{random.randrange(256)}"
    with socket.create_server((f"{network}.9", 0)) as free:
        return free.getsockname()


async def await_port(process: asyncio.subprocess.Process, address: tuple[str, int]) -> None:
    while process.returncode is None:
        with suppress(ConnectionRefusedError), socket.create_connection(address):
            return
        await asyncio.sleep(0.05)
    raise RuntimeError(f"the program for {address} has not started")


@asynccontextmanager
async def nginx(
    directives: str, scheme: str = "http", address: tuple[str, int] | None = None
) -> AsyncIterator[str]:
    """Runs one server with these directives, and yields its URL."""
    host, port = address or free_address()
    buffers = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "nginx.conf").write_text(f"""
            daemon off; master_process off; pid pid; error_log stderr emerg; events {{}}
            http {{
                access_log off; {"".join(f"{it}_temp_path {it};" for it in buffers)}
                server {{ listen {host}:{port} {"ssl" if scheme == "https" else ""}; {directives} }}
            }}""")
        process = await start(["/usr/sbin/nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"])
        try:
            await await_port(process, (host, port))
            yield f"{scheme}://{host}:{port}"
        finally:
            await kill(process)


async def start_balancer(nodes: list[Node]) -> str:
    """HAProxy passes each request to the next node. Returns its URL."""
    host, port = free_address()
    timeouts = "".join(f"  timeout {name} 60s\n" for name in ("connect", "client", "server"))
    backends = "".join(f"  server n{nth} {it.http[7:]}\n" for nth, it in enumerate(nodes))
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(f"listen sluice\n  mode http\n  bind {host}:{port}\n  retries 0\n")
        file.write(f"  balance roundrobin\n{timeouts}{backends}")
        file.flush()
        balancer = await start(["/usr/sbin/haproxy", "-q", "-db", "-f", file.name])
        await await_port(balancer, (host, port))
    return f"http://{host}:{port}"


async def kill_leader(nodes: list[Node]) -> None:
    while True:
        for node in nodes:
            if await wire.Native(node.native).is_leader():
                nodes.remove(node)
                return await kill(node.process)
        await asyncio.sleep(0.05)


async def start_secure(sluice: str, folder: Path) -> Node:
    """A node with TLS, and with an account for each of two roles."""
    node, accounts = Node(), folder / "accounts.toml"
    node.tokens = {}
    for role in ("buy", "operate"):
        add = [sluice, "account", "add", role, f"--role={role}", f"--file={accounts}", "--json"]
        node.tokens[role] = json.loads(await output(add))["token"]
    for name in ("tls", "stranger"):
        await output([sluice, "certificates", folder / name, "--host=127.0.0.1", "--json"])
    node.ca_file, node.wrong_ca_file = f"{folder}/tls/ca.pem", f"{folder}/stranger/ca.pem"
    (folder / "token").touch(0o600)
    (folder / "token").write_text(node.tokens["operate"])
    node.login = [f"--trust={node.ca_file}", f"--token-file={folder}/token"]
    tls = [f"--tls-certificate={folder}/tls/node.pem", f"--tls-key={folder}/tls/node.key"]
    await node.start(sluice, folder / "secure", f"--accounts={accounts}", *tls)
    return await node.age(*node.login)

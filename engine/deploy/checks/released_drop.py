"""Follows docs/operate/upgrade.md in the middle of a drop, on hosts that run release 93e47def.

Buyers pass its doors all the time, and the shop uses its packages for Python, Node and Java. No call
of theirs may fail, and its sink must record each order. RELEASED_PACKAGES has their drivers.
"""

import hashlib
import itertools
import json
import os
import re
import ssl
import time
from functools import partial
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from subprocess import PIPE, Popen
from threading import Event, Thread
from typing import Any
from urllib.request import HTTPCookieProcessor, HTTPSHandler, Request, build_opener

from hosts import query, with_hosts
from operator_steps import (
    AUTHORITY,
    FIND_CLUSTER,
    INSTALL,
    PAGE,
    PREPARE,
    commands,
    operate,
    shell,
)
from released_hosts import as_released, install_program, prepare_released_hosts
from sandbox import PATIENCE_S, wait_for

PRODUCT = "SNK-AIR-43"
DROP = f"""drop = "sneakers"
limit = 1
waiting_room = {{ rate = "20/s", wave = "2s", ticket_time = "1h" }}
products.{PRODUCT} = {{ stock = 10000, hold = "1h" }}
"""


class TicketEcho(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"ticket": self.headers["Sluice-Ticket"]}).encode())

    def log_message(self, *_: object, **__: object) -> None:
        pass


class Visitor:
    """Joins the waiting room, and keeps her cookies."""

    def __init__(self, door: str) -> None:
        self.door = door
        trust = ssl.create_default_context(cafile=AUTHORITY)
        self.browser = build_opener(HTTPSHandler(context=trust), HTTPCookieProcessor())
        while (me := self.ask("/_sluice/me", {}))["state"] not in ("waiting", "admitted"):
            if me["state"] == "new":
                self.ask("/_sluice/join", {"puzzle": me["puzzle"], "answer": solve(me["seed"], me["work"])})
            time.sleep(1)

    def ask(self, path: str, body: dict[str, object] | None = None) -> Any:
        """Repeats the request while the door restarts."""
        data = None if body is None else json.dumps(body).encode()
        deadline = time.monotonic() + PATIENCE_S
        while True:
            request = Request(f"https://{self.door}{path}", data, {"Content-Type": "application/json"})
            try:
                return json.load(self.browser.open(request, timeout=PATIENCE_S))
            except (OSError, HTTPException) as error:
                if getattr(error, "code", 503) != 503 or time.monotonic() > deadline:
                    raise
            time.sleep(1)

    def wait_for_ticket(self) -> str:
        while (me := self.ask("/_sluice/me", {}))["state"] != "admitted":
            assert me["state"] in ("waiting", "not_ready"), f"a buyer has lost her place: {me}"
            time.sleep(1)
        return str(self.ask("/checkout")["ticket"])


def solve(seed: str, work: int) -> int:
    def is_right(answer: int) -> bool:
        return int.from_bytes(hashlib.sha256(f"{seed}{answer}".encode()).digest()[:4]) < 2**32 // work

    return next(filter(is_right, itertools.count()))


class ReleasedShop(Thread):
    """Serves one buyer after another. Each pays only when the next one holds her pair."""

    def __init__(self, language: str, door: str) -> None:
        super().__init__(name=language, daemon=True)
        self.door, self.must_stop = door, Event()
        self.paid: list[str] = []
        driver = Path(os.environ["RELEASED_PACKAGES"], language, "driver")
        self.driver = Popen([driver], stdin=PIPE, stdout=PIPE, text=True, env={"PATH": os.environ["DRIVER_PATH"]})
        self.call("open", None, nodes=re.findall(r"https://db\d:7380", PAGE), ca_file=AUTHORITY,
                  token=Path("production/tokens/shop.token").read_text().strip(),
                  timeout_ms=60_000, attempt_timeout_ms=10_000, resolve_timeout_ms=60_000)

    def call(self, name: str, status: str | None, **arguments: object) -> None:
        print(json.dumps({"n": 1, "client": "shop", "call": name, **arguments}), file=self.driver.stdin, flush=True)
        assert self.driver.stdout
        reply = json.loads(self.driver.stdout.readline())
        assert not reply.get("error") and reply.get("status") == status, (self.name, name, arguments, reply)

    def hold(self, user: str, visitor: Visitor) -> None:
        self.call("hold_cart", "reserved", ticket=visitor.wait_for_ticket(), **cart_of(user))

    def pay(self, user: str) -> None:
        self.call("confirm_cart", "confirmed", **cart_of(user))
        self.paid.append(user)

    def run(self) -> None:
        """Two slow buyers outlast the whole upgrade: one with a hold, and one with a ticket."""
        users = (f"{self.name}-{number}" for number in itertools.count())
        slow_payer, slow_shopper, payer = itertools.islice(users, 3)
        admitted = Visitor(self.door)
        admitted.wait_for_ticket()
        for user in slow_payer, payer:
            self.hold(user, Visitor(self.door))
        while not self.must_stop.is_set():
            self.hold(user := next(users), Visitor(self.door))
            self.pay(payer)
            payer = user
        self.hold(slow_shopper, admitted)
        for user in slow_payer, slow_shopper, payer:
            self.pay(user)


def cart_of(user: str) -> dict[str, Any]:
    return {"cart": f"cart-of-{user}", "user": user, "items": [{"product": PRODUCT, "quantity": 1}]}


def sold_in_table() -> list[str]:
    return sorted(query("SELECT user_text FROM sluice_orders WHERE state = 'sold'").split())


def await_orders(shops: list[ReleasedShop], when: str) -> None:
    """The third payment from now on is that of a buyer who has not joined yet."""
    numbers = {shop: len(shop.paid) + 2 for shop in shops}
    wait_for(f"new orders {when}", lambda: all(
        len(shop.paid) > number and shop.paid[number] in sold_in_table() for shop, number in numbers.items()))


def check() -> None:
    Thread(target=ThreadingHTTPServer(("shop", 8000), TicketEcho).serve_forever, daemon=True).start()
    hosts = prepare_released_hosts(door_flags="--work 100")
    Path("drop.toml").write_text(DROP)
    as_released(FIND_CLUSTER + "sluice apply drop.toml --deadline 60s; sluice drop start sneakers --yes")
    shops = [ReleasedShop(language, host.name) for language, host in zip(("python", "node", "java"), hosts)]
    for shop in shops:
        shop.start()
    await_orders(shops, "before the upgrade")

    back_up, check_config, restart_nodes, restart_services, ask_status = commands("upgrade.md", "The procedure")
    as_released(FIND_CLUSTER + back_up)
    for host in hosts:
        install_program(host, "common/usr/bin/sluice")
    shell(check_config)
    for host in hosts:
        shell(restart_nodes.replace("db1 db2 db3", host.name).replace("break", "exit"))
        await_orders(shops, f"after the node of {host.name}")
    # Only the new format of the ledger can store `turn`.
    Path("later.toml").write_text('drop = "later"\nwaiting_room.turn = "10m"\nproducts.SOCKS.stock = 1')
    wait_for("the new format", partial(operate, "sluice apply later.toml"))
    await_orders(shops, "through the released doors and sinks")
    shell(restart_services)
    wait_for("a healthy cluster", lambda: "All is well" in operate(ask_status))
    shell(INSTALL)
    await_orders(shops, "after the upgrade")

    for shop in shops:
        shop.must_stop.set()
    wait_for("the slow buyers", lambda: not any(shop.is_alive() for shop in shops))
    paid = sorted(user for shop in shops for user in shop.paid)
    wait_for(f"exactly {len(paid)} orders in the table", lambda: sold_in_table() == paid)
    results = json.loads(operate("sluice drop results sneakers --json"))
    assert (results["held"], results["sold"]) == (0, len(paid)), results
    assert operate("sluice digest --wait 60s").count(" agrees") == 2
    wait_for("the comparison", partial(operate, "sluice reconcile " + PREPARE.splitlines()[-1]))


with_hosts(check, "RELEASED_SLUICE", "RELEASED_PACKAGES", "DRIVER_PATH")

"""Buyers at a door, and shops that serve them with the packages of a release.

RELEASED_PACKAGES has these packages, as engine/tests/clients/install_release leaves them.
"""

import hashlib
import itertools
import json
import os
import re
import shutil
import ssl
import time
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from subprocess import PIPE, Popen
from threading import Event, Thread
from typing import Any
from urllib.request import HTTPCookieProcessor, HTTPSHandler, Request, build_opener

from operator_steps import AUTHORITY, PAGE
from sandbox import DEPLOY, PATIENCE_S

PRODUCT = "SNK-AIR-43"
NODES = re.findall(r"https://db\d:7380", PAGE)


class TicketEcho(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"ticket": self.headers["Sluice-Tickets"]}).encode())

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
        return str(self.ask("/checkout?drop=sneakers")["ticket"])


def solve(seed: str, work: int) -> int:
    def is_right(answer: int) -> bool:
        return int.from_bytes(hashlib.sha256(f"{seed}{answer}".encode()).digest()[:4]) < 2**32 // work

    return next(filter(is_right, itertools.count()))


class ReleasedShop(Thread):
    """Serves one buyer after another, through the `Shop` of a package.

    It announces a payment with each hold, and settles it only when the next buyer holds her pair.
    """

    def __init__(self, language: str, door: str) -> None:
        super().__init__(name=language, daemon=True)
        self.door, self.must_stop = door, Event()
        self.paid: list[str] = []
        packages = Path(os.environ["RELEASED_PACKAGES"])
        # Node looks for its package in the folders above the program.
        folder = shutil.copytree(DEPLOY / "checks/payers", packages / language / "payers", dirs_exist_ok=True)
        command = {
            "python": ["python3", "-B", f"{folder}/payer.py"],
            "node": ["node", f"{folder}/payer.mjs"],
            "java": ["java", "-cp", f"{packages}/java/classes", f"{folder}/Payer.java"],
        }[language]
        environment = {"PATH": os.environ["DRIVER_PATH"], "TOKEN": shop_token(),
                       "PYTHONPATH": f"{packages}/client/python"}
        self.program = Popen([*command, ",".join(NODES), AUTHORITY, PRODUCT],
                             stdin=PIPE, stdout=PIPE, text=True, env=environment)
        self.references: dict[str, str] = {}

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

    def expect(self, line: str, result: str) -> str:
        """Returns the rest of the reply."""
        print(line, file=self.program.stdin, flush=True)
        assert self.program.stdout
        reply = self.program.stdout.readline().strip()
        assert reply.startswith(result), (self.name, line, reply)
        return reply.removeprefix(result).strip()

    def hold(self, user: str, visitor: Visitor) -> None:
        """Every other payment is slow, and so is the first."""
        speed = "fast" if len(self.references) % 2 else "slow"
        self.references[user] = self.expect(f"hold {user} {visitor.wait_for_ticket()}", "held")
        self.expect(f"paying {self.references[user]} {speed}", "kept")

    def pay(self, user: str) -> None:
        """The provider also reports the shop's first payment again."""
        self.expect(f"settle {self.references[user]} payment-of-{user}", "sold false")
        self.paid.append(user)
        first = self.paid[0]
        self.expect(f"settle {self.references[first]} payment-of-{first}", "sold true")


def shop_token() -> str:
    return Path("production/tokens/shop.token").read_text().strip()

"""A stand-in for PayPal, for docs/guides/paypal.md. It moves no money, and takes any id and secret.

It refuses each route, field and value that PayPal's API description lacks. It also refuses those of
PayPal that a simple shop does not need. schema.py has what is left.

    GET and POST /checkoutnow?token=ORDER   the page on which the buyer approves
    GET  /dashboard                         the orders, with the states of their money
    GET  /dashboard/activity.csv            the activity download
    POST /dashboard/refund/ORDER            refunds all, or the amount in the field `value`
    POST /dashboard/ACTION/ORDER            `chargeback`, `void`, `capture`, `complete` or `decline`
    POST /dashboard/webhooks/ACTION         `delay` keeps them back; `send` sends those in reverse
                                            order; `lose` drops them; `repeat` sends all again
"""

import argparse
import csv
import hmac
import io
import json
import secrets
import threading
import time
from datetime import UTC, datetime
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit
from urllib.request import Request, urlopen

import schema
from account import Account, Order
from schema import Json, Refusal, check

WEBHOOK_ID = "STANDIN"
PAGE = """<!doctype html><meta name="viewport" content="width=device-width">
<h1>Stand-in for PayPal</h1><form method="post">
<button name="wallet" value="good">Pay</button>
<button name="wallet" value="declined">Pay with a card that is declined</button>
<button name="wallet" value="lapsing">Pay with a card whose capture fails</button>
<button name="wallet" value="slow">Pay with a bank, whose capture is pending</button></form>"""


class PayPal(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, port: int, webhook: str) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.webhook, self.token, self.lock = webhook, secrets.token_hex(), threading.RLock()
        self.account = Account(f"http://127.0.0.1:{port}", self.publish)
        self.answers: dict[tuple[str, str], Json] = {}
        self.events: list[Json] = []
        self.delayed: list[Json] | None = None
        self.unanswered = 0

    def publish(self, event: Json) -> None:
        self.events.append(event)
        if self.delayed is None:
            self.send([event])
        else:
            self.delayed.append(event)

    def send(self, events: list[Json]) -> None:
        self.unanswered += len(events)
        threading.Thread(target=self.deliver, args=[events], daemon=True).start()

    def deliver(self, events: list[Json]) -> None:
        """Repeats each event until the shop accepts it."""
        while events:
            headers = {
                "Content-Type": "application/json",
                "PayPal-Auth-Algo": "SHA256withRSA",
                "PayPal-Cert-Url": f"{self.account.url}/v1/notifications/certs/stand-in",
                "PayPal-Transmission-Id": f"a{secrets.token_hex(8)}",
                "PayPal-Transmission-Time": f"{datetime.now(UTC):%FT%TZ}",
                "PayPal-Transmission-Sig": self.sign(events[0]),
            }
            try:
                urlopen(Request(self.webhook, json.dumps(events[0]).encode(), headers), timeout=30).close()
            except OSError, HTTPException:
                events.append(events.pop(0))
                time.sleep(0.5)
            else:
                with self.lock:
                    self.unanswered -= 1
                events.pop(0)

    def sign(self, event: Json) -> str:
        return "s" + hmac.new(self.token.encode(), json.dumps(event).encode(), "sha256").hexdigest()

    def call(self, method: str, path: list[str], body: Json) -> Json:
        account = self.account
        match method, path:
            case "POST", ["v2", "checkout", "orders"]:
                check(body, schema.ORDER)
                return account.create(body).show()
            case "GET", ["v2", "checkout", "orders", name]:
                return account.find("orders", name).show()
            case "POST", ["v2", "checkout", "orders", name, "authorize" | "capture" as intent]:
                check(body, {})
                account.charge(order := account.find("orders", name), intent.upper())
                return order.show()
            case "GET", ["v2", "payments", "authorizations" | "captures" as kind, name]:
                order = account.find(kind, name)
                return order.show_step(order.capture if kind == "captures" else order.authorization)
            case "POST", ["v2", "payments", "authorizations", name, "capture"]:
                check(body, schema.CAPTURE)
                account.capture(order := account.find("authorizations", name))
                return order.capture
            case "POST", ["v2", "payments", "authorizations", name, "void"]:
                check(body, {})
                account.void(account.find("authorizations", name))
                return {}
            case "POST", ["v2", "payments", "captures", name, "refund"]:
                check(body, schema.REFUND)
                return account.refund(account.find("captures", name), body.get("amount", {}).get("value"))
            case "POST", ["v1", "notifications", "verify-webhook-signature"]:
                check(body, schema.SIGNATURE)
                is_own = (body["webhook_id"], body["transmission_sig"]) == (WEBHOOK_ID, self.sign(body["webhook_event"]))
                return {"verification_status": "SUCCESS" if is_own else "FAILURE"}
        raise Refusal(404, "INVALID_RESOURCE_ID")

    def act_as_staff(self, action: str, order: Order, value: str | None) -> None:
        match action:
            case "refund" | "chargeback" if order.capture:
                self.account.refund(order, value, "REFUNDED" if action == "refund" else "REVERSED")
            case "complete" | "decline" if order.capture:
                self.account.decide(order, f"{action.upper()}D")
            case "void" if order.authorization:
                self.account.void(order)
            case "capture" if order.authorization:
                self.account.capture(order)
            case _:
                raise Refusal(422, "NOT_SUPPORTED")

    def steer_webhooks(self, action: str) -> None:
        match action:
            case "delay":
                self.delayed = self.delayed or []
            case "send" | "lose":
                self.send((self.delayed or [])[::-1] if action == "send" else [])
                self.delayed = None
            case "repeat":
                self.send(list(self.events))
            case _:
                raise Refusal(404, "NOT_SUPPORTED")

    def describe(self) -> str:
        lines = [f"webhooks without an answer: {self.unanswered}"]
        for order in self.account.orders:
            state = (order.capture or order.authorization).get("status", order.status)
            lines.append(f"{order.id} {order.unit.get('custom_id', '-')} {state}")
        return "\n".join(lines) + "\n"


class Handler(BaseHTTPRequestHandler):
    server: PayPal

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        url = urlsplit(self.path)
        path = url.path.split("/")[1:]
        try:
            with self.server.lock:
                if path[0] in ("v1", "v2"):
                    self.serve_api(path, body)
                else:
                    self.serve_page(path, dict(parse_qsl(f"{url.query}&{body}")))
        except Refusal as refusal:
            self.answer(refusal.status, json.dumps(refusal.body), "application/json")

    do_GET = do_POST

    def serve_api(self, path: list[str], text: str) -> None:
        server, login = self.server, self.headers.get("Authorization", "")
        if path == ["v1", "oauth2", "token"] and login.startswith("Basic ") and text == "grant_type=client_credentials":
            token = {"access_token": server.token, "token_type": "Bearer", "expires_in": 32400}
            return self.answer(200, json.dumps(token), "application/json")
        if login != f"Bearer {server.token}":
            raise Refusal(401, "INVALID_TOKEN")
        try:
            body = json.loads(text or "{}")
        except ValueError:
            raise Refusal(400, "MALFORMED_REQUEST_JSON") from None
        key = (self.path, self.headers.get("PayPal-Request-Id", "") if self.command == "POST" else "")
        if first := server.answers.get(key):
            # A repeat gets the present state.
            is_order = "intent" in first
            status, result = 200, server.account.find("orders", first["id"]).show() if is_order else first
        else:
            result = server.call(self.command, path, body)
            status = 204 if not result else 201 if self.command == "POST" and path[0] == "v2" else 200
            if key[1]:
                server.answers[key] = result
        self.answer(status, json.dumps(result) if result else "", "application/json")

    def serve_page(self, path: list[str], form: dict[str, str]) -> None:
        server, account = self.server, self.server.account
        match self.command, path:
            case "GET", ["checkoutnow"]:
                return self.answer(200, PAGE, "text/html")
            case "POST", ["checkoutnow"]:
                account.approve(order := account.find("orders", form.get("token", "")), form.get("wallet", "good"))
                experience = order.request.get("payment_source", {}).get("paypal", {}).get("experience_context", {})
                back = experience.get("return_url", "/dashboard")
                return self.answer(303, "", location=f"{back}{'&' if '?' in back else '?'}token={order.id}")
            case "GET", ["dashboard", "activity.csv"]:
                text = io.StringIO()
                csv.writer(text, quoting=csv.QUOTE_ALL).writerows(account.activity())
                return self.answer(200, f"\ufeff{text.getvalue()}", "text/csv")
            case "POST", ["dashboard", "webhooks", action]:
                server.steer_webhooks(action)
            case "POST", ["dashboard", action, name]:
                server.act_as_staff(action, account.find("orders", name), form.get("value"))
            case "GET", ["dashboard"]:
                return self.answer(200, server.describe())
            case _:
                raise Refusal(404, "NOT_SUPPORTED")
        self.answer(200, "done\n")

    def answer(self, status: int, text: str, kind: str = "text/plain", location: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(text.encode())


parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
parser.add_argument("--port", type=int, default=8200)
parser.add_argument("--webhook", default="http://127.0.0.1:8000/webhook", help="the address of your webhook")
options = parser.parse_args()
PayPal(options.port, options.webhook).serve_forever()

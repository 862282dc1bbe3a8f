"""The part of Stripe's API that the manual uses, with a clock that a test can move.

The rules come from Stripe's pages on idempotent requests, holds, rate limits, refunds, disputes and each method, and from
the comments of its library. The library's types say which parameters exist.
"""

import hashlib
import hmac
import json
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl, urlsplit

from stripe_types import has_event, refused_parameter

HOUR = 3600
DAY = 24 * HOUR
WEBHOOK_SECRET = "whsec_mock"
REQUESTS_PER_SECOND = 25
CENTS = 12900
# The type of each way to pay. An account offers all of them, unless a page names its own.
TYPES = {"card": "card", "declined": "card", "debit": "sepa_debit", "voucher": "oxxo"}
# The events whose name is not the new status of their payment.
EVENTS = {"requires_capture": "amount_capturable_updated", "requires_payment_method": "payment_failed"}


def metadata_in(form, prefix):
    metadata = {key[len(prefix) : -1]: value for key, value in form.items() if key.startswith(prefix)}
    if any(len(value) > 500 for value in metadata.values()):
        raise Rejection("a value of metadata has at most 500 characters")
    return metadata


def rows_of(payment: dict, rows: list[dict]) -> list[dict]:
    return [it for it in rows if it["payment_intent"] == payment["id"]]


class Rejection(Exception):
    def __init__(self, message, kind="invalid_request_error", status=400, code=None):
        self.status, self.is_replayed = status, False
        self.body = {"error": {"type": kind, "message": message, "code": code}}


class Stripe:
    def __init__(self):
        self.now = int(time.time())
        self.keys, self.sessions, self.payments, self.refunds = {}, {}, {}, []
        self.disputes = []
        self.fails_captures = False
        # So many further requests fail with 500.
        self.faults = 0
        # The requests to each endpoint in this second, or `None` without a limit.
        self.requests = None
        server = HTTPServer(("127.0.0.1", 0), Handler)
        server.stripe = self
        self.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def wait(self, seconds):
        """Keys last 24 hours, a page until `expires_at`, and the authorisation of a card 7 days."""
        self.now += seconds
        if self.requests:
            self.requests.clear()
        self.keys = {key: saved for key, saved in self.keys.items() if saved[0] + DAY > self.now}
        for session in self.sessions.values():
            if session["status"] == "open" and session["expires_at"] <= self.now:
                session["status"] = "expired"
                self.payments.get(session["payment_intent"], {})["status"] = "canceled"
        for payment in self.payments.values():
            if payment["status"] == "requires_capture" and payment["created"] + 7 * DAY <= self.now:
                payment["status"] = "canceled"

    def pay(self, url, method="card"):
        """The buyer submits Stripe's page, with a `card`, a `declined` one, a `debit` or a `voucher`."""
        session = self.sessions[url.rsplit("/", 1)[1]]
        if session["status"] != "open":
            raise Rejection(f"the page is {session['status']}")
        form = session["form"]
        offered = [it for key, it in form.items() if key.startswith("allowed_payment_method_types[")]
        if offered and TYPES[method] not in offered:
            raise Rejection("the page does not offer this method")
        is_manual = form.get("payment_method_options[card][capture_method]") == "manual"
        of_card = "requires_capture" if is_manual else "succeeded"
        payment = {
            "object": "payment_intent",
            "id": session["id"].replace("cs_", "pi_"),
            "created": self.now,
            "amount": CENTS,
            "status": {"card": of_card, "declined": "requires_payment_method", "debit": "processing"}.get(
                method, "requires_action"
            ),
            "metadata": metadata_in(form, "payment_intent_data[metadata]["),
        }
        session.update(payment_intent=payment["id"], status="open" if method == "declined" else "complete")
        known = self.payments.setdefault(payment["id"], payment)
        known.update(payment)
        return known

    def refund(self, payment: dict, cents: int | None = None) -> dict:
        """Staff or the shop refund this amount, or all that is left. That of a debit takes days."""
        left = payment["amount"] - self.refunded_cents(payment)
        if payment["status"] != "succeeded" or not 0 < (cents or left) <= left:
            raise Rejection("nothing is left to refund")
        if any(it["status"] != "won" for it in rows_of(payment, self.disputes)):
            raise Rejection("the charge is disputed", code="charge_disputed")
        refund = {"object": "refund", "id": f"re_{len(self.refunds)}", "payment_intent": payment["id"], "metadata": {}}
        self.refunds.append(refund | {"amount": cents or left, "status": "pending"})
        return self.refunds[-1]

    def refunded_cents(self, payment: dict) -> int:
        return sum(it["amount"] for it in rows_of(payment, self.refunds) if it["status"] != "failed")

    def dispute(self, payment: dict, status: str) -> dict:
        """The payment keeps its status. A pending refund fails."""
        for refund in rows_of(payment, self.refunds):
            refund["status"] = refund["status"].replace("pending", "failed")
        self.disputes.append({"object": "dispute", "payment_intent": payment["id"], "status": status, "metadata": {}})
        return self.disputes[-1]

    def event(self, subject, kind=None):
        """The body and the signature of a webhook. A payment's status says which kind is due."""
        kind = kind or f"payment_intent.{EVENTS.get(subject['status'], subject['status'])}"
        assert has_event(kind), f"Stripe has no event {kind}"
        body, now = json.dumps({"object": "event", "type": kind, "data": {"object": subject}}), int(time.time())
        digest = hmac.new(WEBHOOK_SECRET.encode(), f"{now}.{body}".encode(), hashlib.sha256)
        return body.encode(), f"t={now},v1={digest.hexdigest()}"

    def post(self, path, form, key):
        if len(key) > 255:
            raise Rejection("the idempotency key is too long")
        is_repeat = key and key in self.keys
        if not is_repeat:
            self.keys[key] = (self.now, (path, form), self.first_reply(path, form))
        _, request, reply = self.keys[key]
        if request != (path, form):
            raise Rejection("the key was used with other parameters", "idempotency_error")
        if isinstance(reply, Rejection):
            reply.is_replayed = is_repeat
            raise reply
        return reply

    def first_reply(self, path, form):
        """Stripe also saves an error of its own, but none that refuses a request."""
        if self.faults:
            self.faults -= 1
            return Rejection("something went wrong", "api_error", 500)
        return dict(self.change(path, form))

    def limit_rates(self):
        self.requests = Counter()

    def count(self, method, path):
        if self.requests is not None:
            endpoint = (method, *(it for it in path if not it.startswith("pi_")))
            self.requests[endpoint] += 1
            if self.requests[endpoint] > REQUESTS_PER_SECOND:
                raise Rejection("too many requests", status=429)

    def change(self, path, form):
        match path:
            case ["checkout", "sessions"]:
                return self.create_session(form)
            case ["payment_intents", name, "capture" | "cancel" as action]:
                payment = self.payments[name]
                if payment["status"] != "requires_capture" or (action == "capture" and self.fails_captures):
                    raise Rejection(f"cannot {action} this payment")
                if action == "capture" and payment.get("is_withdrawn"):
                    payment["status"] = "requires_payment_method"
                    raise Rejection("the card was declined", "card_error", 402)
                payment["status"] = "succeeded" if action == "capture" else "canceled"
                return self.change(path[:2], form)
            case ["payment_intents", name]:
                self.payments[name]["metadata"] |= metadata_in(form, "metadata[")
                return self.with_charge(self.payments[name], form)
            case ["refunds"]:
                return self.refund(self.payments[form["payment_intent"]], int(form.get("amount", 0)))
        raise Rejection(f"no such path: {path}")

    def create_session(self, form):
        """This account has Managed Payments by default, as new ones can."""
        if form.get("managed_payments[enabled]") != "false" and any("payment_method" in it for it in form):
            raise Rejection("Managed Payments chooses the methods itself")
        expires_at = int(form.get("expires_at", self.now + DAY))
        if not HOUR // 2 <= expires_at - self.now <= DAY:
            raise Rejection("a page lasts from 30 minutes to 24 hours")
        name = f"cs_{len(self.sessions)}"
        self.sessions[name] = {
            "object": "checkout.session",
            "id": name,
            "url": f"{self.url}/pay/{name}",
            "status": "open",
            "expires_at": expires_at,
            "payment_intent": None,
            "form": form,
        }
        return self.sessions[name]

    def get(self, path, query):
        if path == ["payment_intents"]:
            return self.list_payments(query)
        if path[0] == "payment_intents":
            if path[1] not in self.payments:
                raise Rejection("no such payment", status=404, code="resource_missing")
            return self.with_charge(self.payments[path[1]], query)
        rows = {"disputes": self.disputes, "sessions": self.sessions.values()}[path[-1]]
        return {"object": "list", "data": [row for row in rows if query.items() <= row.items()]}

    def list_payments(self, query):
        """The newest come first. A page has only two, so that each test needs several."""
        found = [it for it in reversed(self.payments.values()) if it["created"] >= int(query["created[gte]"])]
        start = [None, *(it["id"] for it in found)].index(query.get("starting_after"))
        page = [self.with_charge(it, query, "data.") for it in found[start : start + 2]]
        return {"object": "list", "url": "/v1/payment_intents", "data": page, "has_more": start + 2 < len(found)}

    def with_charge(self, payment: dict, parameters: dict[str, str], prefix: str = "") -> dict:
        """Only `expand` gives more than the id of the charge, and its refunds."""
        expanded = {it for key, it in parameters.items() if key.startswith("expand[")}
        charge = self.charge_of(payment)
        if f"{prefix}latest_charge.refunds" in expanded:
            charge["refunds"] = {"object": "list", "data": rows_of(payment, self.refunds), "has_more": False}
        elif f"{prefix}latest_charge" not in expanded:
            return payment | {"latest_charge": charge["id"]}
        return payment | {"latest_charge": charge}

    def charge_of(self, payment: dict) -> dict:
        return {
            "object": "charge",
            "id": payment["id"].replace("pi_", "ch_"),
            "payment_intent": payment["id"],
            "refunded": self.refunded_cents(payment) == payment["amount"],
            "disputed": bool(rows_of(payment, self.disputes)),
        }


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url, stripe = urlsplit(self.path), self.server.stripe
        path = url.path.removeprefix("/v1/").split("/")
        form = dict(parse_qsl(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
        is_replayed = False
        try:
            stripe.count(self.command, path)
            if name := refused_parameter(self.command, path, form | dict(parse_qsl(url.query))):
                raise Rejection(f"Received unknown parameter: {name}", code="parameter_unknown")
            if self.command == "GET":
                status, reply = 200, stripe.get(path, dict(parse_qsl(url.query)))
            else:
                status, reply = 200, stripe.post(path, form, self.headers.get("Idempotency-Key", ""))
        except Rejection as rejection:
            status, reply, is_replayed = rejection.status, rejection.body, rejection.is_replayed
        self.send_response(status)
        if status >= 500:
            self.send_header("Stripe-Should-Retry", "false")
        if is_replayed:
            self.send_header("Idempotent-Replayed", "true")
        self.end_headers()
        self.wfile.write(json.dumps(reply).encode())

    do_POST = do_GET

    def log_message(self, *_):
        pass

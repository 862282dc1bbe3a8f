"""A payment service with the shape of Stripe's API. It listens on loopback, and prints its URL.

For a shop, with forms as bodies:
  POST /v1/payment_intents             see INTENT_PARAMETERS; Idempotency-Key
  GET  /v1/payment_intents/ID
  POST /v1/payment_intents/ID/capture
  POST /v1/payment_intents/ID/cancel
  POST /v1/refunds                     payment_intent, and perhaps amount
  GET  /v1/charges
For a buyer:
  POST /pay/ID                         charges once, or authorises with `capture_method=manual`
For a test, which so decides when and how often a webhook comes:
  POST /deliver/ID                     url; answers with the shop's `status`, or 0 if it has none
"""

import hmac
import http.client
import json
import threading
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

WEBHOOK_SECRET = "whsec_test"
# Like Stripe, it refuses unknown parameters. These are all in the types of Stripe's pinned library.
INTENT_PARAMETERS = {"amount", "currency", "automatic_payment_methods", "capture_method", "metadata"}
REFUND_PARAMETERS = {"payment_intent", "amount"}
Document = dict[str, Any]
Form = dict[str, str]


def check_parameters(form: Form, known: set[str]) -> None:
    if unknown := {name.partition("[")[0] for name in form} - known:
        raise ValueError(f"unknown parameters: {unknown}")


class Account:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.intents: dict[str, Document] = {}
        self.intents_by_key: dict[str, Document] = {}
        self.charges: dict[str, Document] = {}

    def create_intent(self, form: Form, key: str | None) -> Document:
        check_parameters(form, INTENT_PARAMETERS)
        if key in self.intents_by_key:
            return self.intents_by_key[key]
        name = f"pi_{len(self.intents) + 1}"
        self.intents[name] = {
            "id": name,
            "object": "payment_intent",
            "client_secret": f"{name}_secret_test",
            "status": "requires_payment_method",
            "amount": int(form["amount"]),
            "amount_received": 0,
            # The shops of the releases name none.
            "currency": form.get("currency", "eur"),
            "capture_method": form.get("capture_method", "automatic"),
            "metadata": {it[9:-1]: form[it] for it in form if it.startswith("metadata[")},
        }
        if key:
            self.intents_by_key[key] = self.intents[name]
        return self.intents[name]

    def pay(self, name: str) -> Document:
        intent = self.intents[name]
        if intent["capture_method"] != "manual":
            return self.charge(name)
        if intent["status"] == "requires_payment_method":
            intent |= {"status": "requires_capture", "amount_capturable": intent["amount"]}
        return intent

    def end_authorisation(self, name: str, step: str) -> Document:
        intent = self.intents[name]
        if intent["status"] != "requires_capture":
            raise ValueError(f"the status is {intent['status']}")
        intent |= {"status": "canceled", "amount_capturable": 0}
        return self.charge(name) if step == "capture" else intent

    def charge(self, name: str) -> Document:
        intent = self.intents[name]
        intent |= {"status": "succeeded", "amount_received": intent["amount"]}
        charge = {"id": f"ch_{name[3:]}", "payment_intent": name, "amount_refunded": 0}
        self.charges.setdefault(name, charge | {it: intent[it] for it in ("amount", "metadata")})
        return intent

    def refund(self, form: Form) -> Document:
        check_parameters(form, REFUND_PARAMETERS)
        charge = self.charges[form["payment_intent"]]
        left = charge["amount"] - charge["amount_refunded"]
        amount = int(form.get("amount", left))
        if not 0 < amount <= left:
            raise ValueError(f"only {left} can be refunded")
        charge["amount_refunded"] += amount
        return {"id": f"re_{charge['id']}_{left}", "amount": amount, "status": "succeeded"}

    def deliver(self, name: str, url: str) -> Document:
        shop = urlsplit(url)
        if shop.hostname != "127.0.0.1":
            raise ValueError("webhooks go only to 127.0.0.1")
        status = self.intents[name]["status"]
        kind = {"requires_capture": "amount_capturable_updated"}.get(status, status)
        event = {"id": f"evt_{name}_{kind}", "type": f"payment_intent.{kind}"}
        body = json.dumps(event | {"object": "event", "data": {"object": self.intents[name]}})
        now = int(time.time())
        signature = hmac.new(WEBHOOK_SECRET.encode(), f"{now}.{body}".encode(), "sha256").hexdigest()
        headers = {"Content-Type": "application/json", "Stripe-Signature": f"t={now},v1={signature}"}
        try:
            with closing(http.client.HTTPConnection(shop.hostname, shop.port, timeout=300)) as link:
                link.request("POST", shop.path, body, headers)
                return {"status": link.getresponse().status}
        except (OSError, http.client.HTTPException):
            return {"status": 0}


class Handler(BaseHTTPRequestHandler):
    account = Account()

    def route(self, form: Form) -> Document:
        request = [self.command, *urlsplit(self.path).path.strip("/").split("/")]
        # The shop may call this service while it handles the webhook.
        if request[:2] == ["POST", "deliver"]:
            return self.account.deliver(request[-1], form["url"])
        with self.account.lock:
            match request:
                case ["POST", "v1", "payment_intents"]:
                    return self.account.create_intent(form, self.headers["Idempotency-Key"])
                case ["GET", "v1", "payment_intents", name]:
                    return self.account.intents[name]
                case ["POST", "v1", "payment_intents", name, "capture" | "cancel" as step]:
                    return self.account.end_authorisation(name, step)
                case ["POST", "v1", "refunds"]:
                    return self.account.refund(form)
                case ["GET", "v1", "charges"]:
                    return {"data": list(self.account.charges.values()), "has_more": False}
                case ["POST", "pay", name]:
                    return self.account.pay(name)
        raise KeyError(self.path)

    def respond(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()))
        try:
            status, document = 200, self.route(form)
        except (KeyError, ValueError) as error:
            status, document = 400, {"error": {"type": "invalid_request_error", "message": repr(error)}}
        body = json.dumps(document).encode()
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = respond


class Server(ThreadingHTTPServer):
    request_queue_size = 128


if __name__ == "__main__":
    server = Server(("127.0.0.1", 0), Handler)
    print(f"http://127.0.0.1:{server.server_port}", flush=True)
    server.serve_forever()

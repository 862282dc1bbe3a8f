"""A stand-in for a payment provider, for docs/start/tutorial.md. It moves no money.

It follows the rules of Stripe: a repeated call with the same idempotency key gets the first result,
a payment takes cards until one is charged, and a webhook is repeated until the shop accepts it.

    POST /create, /read, /refund   the calls of the shop; requests and answers are forms
    POST /capture, /void           take or free the money of an authorised payment
    GET and POST /pay/ID           the page on which the buyer pays
    GET /                          counts the charges and the refunds

A payment is `open`, then `paid`, and perhaps `refunded`. With `capture=manual`, a card only makes it
`authorised`. It then becomes `paid` or `voided`, or `failed` if the bank refuses the capture.
A second capture or void is an error, unless it has the key of the first.
`/create` tries a `stored_card` at once, which is `good`, `bad` or `lapsing`.
"""

import threading
import time
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlencode
from urllib.request import urlopen

Form = dict[str, str]

PAGE = """<!doctype html><meta name="viewport" content="width=device-width">
<h1>Stand-in provider</h1><form method="post">
<button name="card" value="good">Pay</button>
<button name="card" value="bad">Pay with a bad card</button>
<button name="card" value="lapsing">Pay with a card whose capture fails</button></form>"""


class Provider(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, port: int, shop: str, first_id: int = 1) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.shop = shop
        self.first_id = first_id
        self.lock = threading.Lock()
        self.payments: dict[str, Form] = {}
        self.calls_by_key: dict[str, tuple[Form, Form]] = {}
        self.charges: list[Form] = []
        self.refunds: list[Form] = []

    def call_once(self, action: str, form: Form) -> Form:
        if "key" not in form:
            return self.call(action, form)
        if form["key"] not in self.calls_by_key:
            self.calls_by_key[form["key"]] = (form, dict(self.call(action, form)))
        first_form, result = self.calls_by_key[form["key"]]
        if form != first_form:
            raise ValueError("this key was used with other parameters")
        return result

    def call(self, action: str, form: Form) -> Form:
        match action:
            case "create":
                number = str(self.first_id + len(self.payments))
                url = f"http://127.0.0.1:{self.server_port}/pay/{number}"
                self.payments[number] = form | {"id": number, "url": url, "state": "open"}
                self.authorise(self.payments[number], form.get("stored_card"))
                return self.payments[number]
            case "read":
                return self.payments[form["id"]]
            case "capture":
                return self.capture(self.payments[form["id"]])
            case "void":
                return self.void(self.payments[form["id"]])
            case "refund":
                return self.refund(self.payments[form["id"]])
            case _:
                raise ValueError(f"there is no call {action}")

    def pay(self, number: str, card: str) -> str | None:
        """Returns where the buyer goes next, unless the card is declined."""
        payment = self.payments[number]
        url = f"{self.shop}/paid?payment={number}"
        if self.authorise(payment, card):
            threading.Thread(target=send_webhook, args=[url], daemon=True).start()
        return None if payment["state"] == "open" else url

    def authorise(self, payment: Form, card: str | None) -> bool:
        if payment["state"] != "open" or card not in ("good", "lapsing"):
            return False
        payment |= {"state": "authorised", "card": card}
        if payment.get("capture") != "manual":
            self.capture(payment)
        return True

    def capture(self, payment: Form) -> Form:
        if payment["state"] != "authorised":
            raise ValueError(f"this payment is {payment['state']}, and cannot be captured")
        if payment["card"] == "lapsing":
            payment["state"] = "failed"
        else:
            payment["state"] = "paid"
            self.charges.append(payment)
        return payment

    def void(self, payment: Form) -> Form:
        if payment["state"] not in ("open", "authorised"):
            raise ValueError(f"this payment is {payment['state']}, and cannot be voided")
        payment["state"] = "voided"
        return payment

    def refund(self, payment: Form) -> Form:
        if payment["state"] != "paid":
            raise ValueError(f"this payment is {payment['state']}, and cannot be refunded")
        payment["state"] = "refunded"
        self.refunds.append(payment)
        return payment


class Handler(BaseHTTPRequestHandler):
    server: Provider

    def do_GET(self) -> None:
        counts = f"charges: {len(self.server.charges)}, refunds: {len(self.server.refunds)}\n"
        self.answer(200, PAGE if self.path.startswith("/pay/") else counts)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        form = dict(parse_qsl(body.decode()))
        action, _, number = self.path[1:].partition("/")
        try:
            with self.server.lock:
                if action != "pay":
                    self.answer(200, urlencode(self.server.call_once(action, form)))
                elif url := self.server.pay(number, form["card"]):
                    self.answer(303, "", url)
                else:
                    self.answer(402, "Your card was declined. Go back, and try another one.\n")
        except KeyError as error:
            self.send_error(404, explain=f"the field or the payment {error} is missing")
        except ValueError as error:
            self.send_error(400, explain=str(error))

    def answer(self, status: int, text: str, location: str | None = None) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(text.encode())


def send_webhook(url: str) -> None:
    while True:
        try:
            with urlopen(url, data=b"", timeout=30):
                return
        except (OSError, HTTPException):
            time.sleep(1)


if __name__ == "__main__":
    Provider(8100, shop="http://127.0.0.1:8000").serve_forever()

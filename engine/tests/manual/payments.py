"""Checks that a shop of the tutorial keeps one charge for each sale, and no other money.

Two copies of the shop run with their own node and provider. The first one gets the webhooks. Run
this in the network of a page, where the ports are free.
"""

import argparse
import contextlib
import re
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlencode, urlsplit

import sluice
from sluice.testing import Server

sys.path.append(str(Path(__file__).resolve().parents[3] / "client/examples"))
import provider

SKU = "SNK-AIR-42"
PORTS = (8001, 8002)


def send(url, body=None):
    """Returns the status and the text of the response, and follows no redirect."""
    host = urlsplit(url).netloc
    with contextlib.closing(HTTPConnection(host, timeout=60)) as connection:
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        connection.request("GET" if body is None else "POST", url.split(host, 1)[1], body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


def wait_until(condition):
    end = time.monotonic() + 60
    while time.monotonic() < end:
        with contextlib.suppress(ConnectionError):
            if condition():
                return
        time.sleep(0.05)
    raise AssertionError("the condition has not become true")


def at_once(action):
    """Runs the action four times for each copy of the shop."""
    barrier = threading.Barrier(4 * len(PORTS))

    def run(port):
        barrier.wait()
        return action(port)

    with ThreadPoolExecutor(barrier.parties) as threads:
        return list(threads.map(run, PORTS * 4))


class LossyProxy(BaseHTTPRequestHandler):
    """Passes each request on to the node, and can lose the answer."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.closing(HTTPConnection(self.server.node, timeout=60)) as connection:
            connection.request(self.command, self.path, body, dict(self.headers))
            response = connection.getresponse()
            answer = response.read()
        if self.server.loses_answers:
            return
        self.send_response_only(response.status)
        for name, value in [*response.getheaders(), ("Connection", "close")]:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_PUT = do_POST


class Stage:
    def __init__(self, stack, program, source):
        self.stack = stack
        self.program = program
        self.source = source
        node = self.node = stack.enter_context(Server())
        self.client = stack.enter_context(sluice.Client(node.url, timeout=60))
        self.shop = sluice.Shop(self.client)
        # The cart of each payment.
        self.carts = {}
        self.provider = provider.Provider(0, f"http://127.0.0.1:{PORTS[0]}")
        self.proxy = ThreadingHTTPServer(("127.0.0.1", 0), LossyProxy)
        self.proxy.node = urlsplit(node.url).netloc
        self.proxy.loses_answers = False
        for server in (self.provider, self.proxy):
            threading.Thread(target=server.serve_forever, daemon=True).start()
        self.shops = [self.start_shop(port) for port in PORTS]

    def start_shop(self, port):
        ports = {"8000": port, "8100": self.provider.server_port, "7380": self.proxy.server_port}
        copy = Path(self.stack.enter_context(tempfile.TemporaryDirectory(dir="."))) / self.source.name
        copy.write_text(re.sub("|".join(ports), lambda it: str(ports[it[0]]), self.source.read_text()))
        shop = self.stack.enter_context(subprocess.Popen([self.program, copy]))
        self.stack.callback(shop.kill)
        wait_until(lambda: send(f"http://127.0.0.1:{port}/checkout"))
        return shop

    def load(self, port, path, body=None):
        """Repeats a request while the shop asks for that, as it does if the machine stalls."""
        for _ in range(300):
            status, page = send(f"http://127.0.0.1:{port}{path}", body)
            if status == 200:
                return page
            time.sleep(0.1)
        raise AssertionError(page)

    def click(self, cart, port=PORTS[1]):
        """Returns the payment to which the shop leads the buyer, if any."""
        page = self.load(port, "/checkout", urlencode({"name": cart, "cart": cart}))
        link = re.search(r"/pay/(\d+)", page)
        if link:
            self.carts[link[1]] = cart
        return link and link[1]

    def pay(self, payment, card="good"):
        send(self.provider.payments[payment]["url"], f"card={card}")

    def come_back(self, payment, port=PORTS[1]):
        return self.load(port, f"/paid?payment={payment}")

    def expired_payment(self, cart):
        self.client.change_terms(SKU, hold_ms=1000)
        payment = self.click(cart)
        wait_until(lambda: self.client.show_order(f"{cart}#1").status == "expired")
        self.client.change_terms(SKU, hold_ms=900_000)
        return payment

    def sold(self, cart):
        sales = self.client.list_user_reservations(cart, state="confirmed")
        return sum(it.quantity - (it.returned or 0) for it in sales)

    def states(self, cart):
        payments = self.provider.payments.items()
        return [it["state"] for number, it in payments if self.carts[number] == cart]

    def expect(self, cart, *states):
        """The states are those of the cart's payments, from the oldest."""
        found = (self.states(cart), self.sold(cart))
        assert found == (list(states), states.count("paid")), f"payments and sales: {found}"


def simultaneous_clicks_charge_once(stage, cart):
    payments = at_once(lambda port: stage.click(cart, port))
    for payment in payments:
        stage.pay(payment)
    assert all("Thank you" in page for page in at_once(lambda port: stage.come_back(payments[0], port)))
    stage.expect(cart, "paid")


def a_paid_cart_gets_no_payment_after_the_provider_has_forgotten_its_key(stage, cart):
    payment = stage.click(cart)
    stage.pay(payment)
    stage.come_back(payment)
    stage.provider.calls_by_key.clear()
    assert stage.click(cart) is None
    stage.expect(cart, "paid")


def a_declined_card_buys_nothing_and_keeps_the_hold(stage, cart):
    payment = stage.click(cart)
    stage.pay(payment, "bad")
    stage.come_back(payment)
    stage.expect(cart, "open")
    assert stage.click(cart) == payment
    stage.pay(payment)
    stage.come_back(payment)
    stage.expect(cart, "paid")


def the_payment_of_an_edited_cart_buys_its_own_goods(stage, cart):
    old = stage.click(cart)
    assert stage.shop.hold(cart, cart, {SKU: 2})
    stage.pay(old)
    assert all("Your order is" in page for page in at_once(lambda port: stage.come_back(old, port)))
    stage.expect(cart, "paid")


def a_failed_capture_frees_the_unit_and_the_buyer_can_try_again(stage, cart):
    payment = stage.click(cart)
    stage.pay(payment, "lapsing")
    pages = [*at_once(lambda port: stage.come_back(payment, port)), stage.come_back(payment)]
    assert not any("Thank you" in page for page in pages), pages
    stage.expect(cart, "failed")
    second = stage.click(cart)
    stage.pay(second)
    assert "Thank you" in stage.come_back(second)
    assert "has failed" in stage.come_back(payment)
    stage.expect(cart, "failed", "paid")


def a_payment_that_staff_have_voided_frees_the_unit(stage: Stage, cart: str) -> None:
    payment = sold_before_a_crash(stage, cart)
    stage.provider.call("void", {"id": payment})
    assert "has failed" in stage.come_back(payment)
    stage.expect(cart, "voided")


def an_order_that_came_back_before_its_capture_is_not_charged(stage: Stage, cart: str) -> None:
    payment = sold_before_a_crash(stage, cart)
    assert stage.shop.take_back(stage.provider.payments[payment]["reference"])
    assert not any("Thank you" in page for page in at_once(lambda port: stage.come_back(payment, port)))
    stage.expect(cart, "voided")


def sold_before_a_crash(stage: Stage, cart: str) -> str:
    """Returns a payment that has bought the cart, and is only authorised. It has no webhook."""
    payment = stage.provider.payments[stage.click(cart)]
    stage.provider.authorise(payment, "good")
    assert isinstance(stage.shop.settle(payment["reference"], payment["id"]), sluice.Sold)
    return payment["id"]


def a_late_repeat_captures_nothing_and_frees_no_unit_that_may_be_shipped(stage: Stage, cart: str) -> None:
    payment = sold_before_a_crash(stage, cart)
    stage.come_back(payment)
    stage.provider.calls_by_key.clear()
    assert "Thank you" in stage.come_back(payment)
    stage.provider.call("refund", {"id": payment})
    assert "refunded" in stage.come_back(payment)
    assert (stage.states(cart), stage.sold(cart)) == (["refunded"], 1)


def an_unknown_payment_is_neither_captured_nor_voided(stage, cart):
    payment = stage.click(cart)
    subprocess.run(["sluice", "confirm", f"{cart}#1", f"--server={stage.node._native_url}"], check=True)
    stage.pay(payment)
    assert "We are checking" in stage.come_back(payment)
    assert stage.states(cart) == ["authorised"]


def a_late_payment_gets_a_free_unit(stage, cart):
    payment = stage.expired_payment(cart)
    stage.pay(payment)
    stage.come_back(payment)
    stage.expect(cart, "paid")


def a_late_payment_without_a_unit_is_refunded_for_good(stage, cart):
    payment = stage.expired_payment(cart)
    assert stage.shop.hold("rival", "rival", {SKU: stage.client.show_product(SKU).free})
    stage.pay(payment)
    assert "money back" in stage.come_back(payment)
    assert stage.shop.release("rival", "rival")
    stage.come_back(payment)
    stage.expect(cart, "voided")


def only_the_first_of_two_payments_is_kept(stage, cart):
    for payment in (stage.expired_payment(cart), stage.click(cart)):
        stage.pay(payment)
        stage.come_back(payment)
    stage.expect(cart, "paid", "voided")


def a_buyer_pays_anew_after_a_cancel_by_staff(stage, cart):
    old = stage.click(cart)
    assert stage.client.cancel(f"{cart}#1")
    stage.pay(old)
    assert "money back" in stage.come_back(old)
    new = stage.click(cart)
    assert "money back" in stage.come_back(old)
    stage.pay(new)
    assert "Thank you" in stage.come_back(new)
    stage.expect(cart, "voided", "paid")


def the_webhook_completes_a_payment_after_a_crash(stage, cart):
    payment = stage.click(cart, PORTS[0])
    stage.shops[0].kill()
    stage.shops[0].wait()
    stage.pay(payment)
    assert stage.click(cart) == payment
    stage.start_shop(PORTS[0])
    wait_until(lambda: stage.states(cart) == ["paid"])
    stage.expect(cart, "paid")


def a_settle_without_an_answer_refunds_nothing(stage, cart):
    payment = stage.click(cart)
    stage.proxy.loses_answers = True
    stage.pay(payment)
    status, _ = send(f"http://127.0.0.1:{PORTS[1]}/paid?payment={payment}")
    assert status == 503
    stage.proxy.loses_answers = False
    assert "Thank you" in stage.come_back(payment)
    stage.expect(cart, "paid")


CASES = [
    simultaneous_clicks_charge_once,
    a_paid_cart_gets_no_payment_after_the_provider_has_forgotten_its_key,
    a_declined_card_buys_nothing_and_keeps_the_hold,
    the_payment_of_an_edited_cart_buys_its_own_goods,
    a_failed_capture_frees_the_unit_and_the_buyer_can_try_again,
    a_payment_that_staff_have_voided_frees_the_unit,
    an_order_that_came_back_before_its_capture_is_not_charged,
    a_late_repeat_captures_nothing_and_frees_no_unit_that_may_be_shipped,
    an_unknown_payment_is_neither_captured_nor_voided,
    a_late_payment_gets_a_free_unit,
    a_late_payment_without_a_unit_is_refunded_for_good,
    only_the_first_of_two_payments_is_kept,
    a_buyer_pays_anew_after_a_cancel_by_staff,
    the_webhook_completes_a_payment_after_a_crash,
    a_settle_without_an_answer_refunds_nothing,
]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="python3, node, java, or a script that runs Go")
    parser.add_argument("source", type=Path, help="the file of the shop")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        stage = Stage(stack, options.program, options.source)
        stage.client.put_product(SKU, stock=100)
        for case in CASES:
            case(stage, case.__name__)


main()

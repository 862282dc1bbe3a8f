"""Checks the shop of docs/guides/paypal.md, which runs in the network of its page with the stand-in."""

import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import HTTPRedirectHandler, Request, build_opener

import sluice

SITE, PAYPAL = "http://127.0.0.1:8000", "http://127.0.0.1:8200"
shop = sluice.Shop("http://127.0.0.1:7380", timeout=60)


class NoRedirect(HTTPRedirectHandler):
    def redirect_request(self, *_):
        return None


def send(url, body=None, **headers):
    """Returns the status, and the address of a redirect or else the text."""
    data = urlencode(body) if isinstance(body, dict) else body
    try:
        response = build_opener(NoRedirect).open(Request(url, None if data is None else data.encode(), headers))
    except HTTPError as error:
        response = error
    with response:
        return response.status, response.headers.get("Location") or response.read().decode()


def api(path, body=None):
    _, login = send(f"{PAYPAL}/v1/oauth2/token", "grant_type=client_credentials", Authorization="Basic YTpi")
    token = json.loads(login)["access_token"]
    status, text = send(PAYPAL + path, None if body is None else json.dumps(body), Authorization=f"Bearer {token}")
    return status, json.loads(text)


def dashboard(path, **form):
    status, text = send(f"{PAYPAL}/dashboard/{path}", form)
    assert status == 200, text


def await_webhooks():
    end = time.monotonic() + 90
    while "answer: 0" not in send(f"{PAYPAL}/dashboard")[1]:
        assert time.monotonic() < end, Path("shop.log").read_text()
        time.sleep(0.05)


def click(cart):
    status, page = send(f"{SITE}/checkout", {"cart": cart, "name": cart})
    return page.split("token=")[1] if status == 303 else page


def approve(order, wallet="good"):
    send(f"{PAYPAL}/checkoutnow?token={order}", {"wallet": wallet})
    return order


def come_back(order):
    return send(f"{SITE}/paid?token={order}")[1]


def buy(cart, wallet="good"):
    order = approve(click(cart), wallet)
    await_webhooks()
    return order


def authorise_unseen(cart):
    """The shop has died after its first step. The webhooks wait."""
    dashboard("webhooks/delay")
    order = approve(click(cart))
    api(f"/v2/checkout/orders/{order}/authorize", {})
    return order


def may_ship(cart):
    return json.loads(send(f"{SITE}/ship", {"payment": shop.show(cart).payment})[1])


def expect(cart, sold, *states):
    await_webhooks()
    found = [line.split()[2] for line in send(f"{PAYPAL}/dashboard")[1].splitlines() if f" {cart} " in line]
    orders = shop.client.list_user_reservations(cart, state="confirmed")
    units = sum(it.quantity - (it.returned or 0) for it in orders)
    assert (units, found) == (sold, list(states)), f"{cart}: {units} sold, and the payments are {found}"


def findings():
    await_webhooks()
    Path("activity.csv").write_text(send(f"{PAYPAL}/dashboard/activity.csv")[1])
    command = ["sluice", "reconcile", "--payments=activity.csv", "--until=now", "--json"]
    result = subprocess.run(command, capture_output=True, check=False)
    report = json.loads(result.stdout)
    assert result.returncode == bool(report["findings"]), report
    assert report["findings"] or report["kept_charges"] == report["kept_orders"] > 0, report
    return [it["finding"] for it in report["findings"]]


def clicks_pages_and_webhooks_at_once_charge_once(cart):
    with ThreadPoolExecutor(8) as threads:
        [order] = set(threads.map(click, [cart] * 8))
        assert all("Thank you" in it for it in threads.map(come_back, [approve(order)] * 8))
    assert "paid already" in click(cart)
    expect(cart, 1, "COMPLETED")
    assert may_ship(cart)


def a_buyer_who_never_returns_gets_her_order(cart):
    buy(cart)
    expect(cart, 1, "COMPLETED")


def late_webhooks_in_reverse_order_undo_no_refund(cart):
    dashboard("webhooks/delay")
    come_back(order := approve(click(cart)))
    dashboard(f"refund/{order}")
    assert not may_ship(cart)
    dashboard("webhooks/send")
    expect(cart, 0, "REFUNDED")


def a_declined_or_failed_payment_can_be_tried_again(cart):
    assert "declined" in come_back(buy(cart, "declined"))
    assert "not charged" in come_back(buy(cart, "lapsing"))
    expect(cart, 0, "APPROVED", "VOIDED")
    buy(cart)
    expect(cart, 1, "APPROVED", "VOIDED", "COMPLETED")


def a_parcel_waits_for_a_pending_capture(cart):
    order = buy(cart, "slow")
    assert not may_ship(cart)
    dashboard(f"decline/{order}")
    expect(cart, 0, "DECLINED")
    dashboard(f"complete/{buy(cart, 'slow')}")
    expect(cart, 1, "DECLINED", "COMPLETED")
    assert may_ship(cart)


def the_second_payment_of_a_cart_is_voided(cart):
    old = click(cart)
    assert shop.release(cart, cart)
    buy(cart)
    approve(old)
    expect(cart, 1, "VOIDED", "COMPLETED")


def a_capture_by_staff_that_buys_nothing_is_refunded(cart):
    dashboard(f"capture/{authorise_unseen(cart)}")
    assert shop.client.cancel(f"{cart}#1")
    dashboard("webhooks/send")
    expect(cart, 0, "REFUNDED")


def a_void_by_staff_sells_nothing(cart):
    dashboard(f"void/{authorise_unseen(cart)}")
    dashboard("webhooks/send")
    expect(cart, 0, "VOIDED")
    assert isinstance(shop.show(cart), sluice.EmptyCart)


def a_chargeback_before_the_parcel_frees_the_unit(cart):
    dashboard(f"chargeback/{buy(cart)}")
    expect(cart, 0, "REFUNDED")


def the_order_of_another_shop_is_left_alone(cart):
    unit = {"custom_id": cart, "amount": {"currency_code": "EUR", "value": "1.00"}}
    _, order = api("/v2/checkout/orders", {"intent": "AUTHORIZE", "purchase_units": [unit]})
    approve(order["id"])
    expect(cart, 0, "APPROVED")


def a_forged_event_and_a_field_that_paypal_lacks_are_refused(cart):
    dashboard("webhooks/delay")
    event = {"resource_type": "checkout-order", "resource": {"id": approve(click(cart))}}
    names = ["Auth-Algo", "Cert-Url", "Transmission-Id", "Transmission-Sig", "Transmission-Time"]
    assert send(f"{SITE}/webhook", json.dumps(event), **{f"PayPal-{it}": "x" for it in names})[0] == 503
    expect(cart, 0, "APPROVED")
    dashboard("webhooks/send")
    unit = {"metadata": cart, "amount": {"currency_code": "EUR", "value": "1.00"}}
    status, error = api("/v2/checkout/orders", {"intent": "AUTHORIZE", "purchase_units": [unit]})
    assert (status, error["details"][0]["field"]) == (400, "/purchase_units/0/metadata")


def the_comparison_finds_what_staff_and_lost_webhooks_leave():
    shipped, partly, unheard = map(buy, ["shipped", "partly", "unheard"])
    assert may_ship("shipped")
    dashboard(f"refund/{shipped}")
    dashboard(f"refund/{partly}", value="29.00")
    expect("shipped", 1, "REFUNDED")
    assert not may_ship("partly")
    authorise_unseen("lost")
    dashboard(f"refund/{unheard}")
    dashboard("webhooks/lose")
    assert findings() == ["charge_without_sale", "still_sold", "still_sold", "refund_without_return"]
    dashboard("webhooks/repeat")
    assert findings() == ["still_sold", "refund_without_return"]


for case in [
    clicks_pages_and_webhooks_at_once_charge_once,
    a_buyer_who_never_returns_gets_her_order,
    late_webhooks_in_reverse_order_undo_no_refund,
    a_declined_or_failed_payment_can_be_tried_again,
    a_parcel_waits_for_a_pending_capture,
    the_second_payment_of_a_cart_is_voided,
    a_capture_by_staff_that_buys_nothing_is_refunded,
    a_void_by_staff_sells_nothing,
    a_chargeback_before_the_parcel_frees_the_unit,
    the_order_of_another_shop_is_left_alone,
    a_forged_event_and_a_field_that_paypal_lacks_are_refused,
]:
    case(case.__name__)
    assert findings() == [], case.__name__
dashboard("webhooks/repeat")
assert findings() == []
the_comparison_finds_what_staff_and_lost_webhooks_leave()

"""Runs the code of the Stripe guides, of which the first is in the current folder, against the mock and a real node."""

import contextlib
import csv
import importlib
import json
import os
import random
import re
import subprocess
import sys
import threading
import unittest
from pathlib import Path
from unittest.mock import patch

import stripe
from sluice.shop import EmptyCart, HeldCart, ItemSold, PaidCart, RefundDue, Returned
from stripe_mock import CENTS, DAY, HOUR, WEBHOOK_SECRET, Rejection, Stripe
from stripe_types import has_event

os.environ.update(STRIPE_SECRET_KEY="sk_test_mock", STRIPE_WEBHOOK_SECRET=WEBHOOK_SECRET)
sys.path.append(os.getcwd())
GUIDES = Path(__file__).resolve().parents[3] / "docs/guides"
DEBITS = (GUIDES / "stripe-debits.md").read_text()
for name, text in re.findall(r"(?s)<!-- file: (\S+) -->\n```\w+\n(.*?)```", DEBITS):
    Path(name).write_text(text)
subprocess.run(["sluice", "apply", "drop.toml", "--yes"], check=True, capture_output=True)
MODULES = ["checkout", "debits", "decisions", "export", "shipping", "webhook"]
checkout, debits, decisions, export, shipping, webhook = map(importlib.import_module, MODULES)
CARDS = checkout.METHODS.copy()
checkout.METHODS.append("sepa_debit")
shop, mock = checkout.shop, Stripe()
stripe.api_base = mock.url
ONE, TWO, LAST = {"SNK-AIR-42": 1}, {"SNK-AIR-42": 2}, {"SNK-AIR-43": 1}


def report(payment):
    """Delivers one event three times, the last time after Stripe has forgotten its keys."""
    event = mock.event(payment)
    on_event = debits.on_event if payment["status"] == "processing" else webhook.on_event
    on_event(*event)
    debits.on_event(*event)
    keys, mock.keys = mock.keys, {}
    on_event(*event)
    mock.keys = keys
    return payment["status"]


def announce(subject: dict, kind: str) -> None:
    """Delivers an event of a charge, a refund or a dispute twice, if the guide subscribes to it."""
    if f"`{kind}`" in (GUIDES / "stripe.md").read_text():
        webhook.on_event(*mock.event(subject, kind))
        debits.on_event(*mock.event(subject, kind))


def refund_in_dashboard(payment: dict, cents: int | None = None) -> dict:
    refund = mock.refund(payment, cents)
    announce(mock.charge_of(payment), "charge.refunded")
    return refund


def fail(refund: dict) -> None:
    refund["status"] = "failed"
    announce(refund, "refund.failed")


def exported_state(payment: dict) -> object:
    return next(row[1] for row in export.rows(14) if row[0] == payment["id"])


def deliver(payment):
    """Stripe would repeat an event after this error."""
    with contextlib.suppress(stripe.CardError):
        debits.on_event(*mock.event(payment))


def open_page(url):
    session = mock.sessions.get(url.rpartition("/")[2])
    return session and session["status"] == "open" and url


class Guide(unittest.TestCase):
    def click(self, items=ONE):
        return checkout.check_out(self.id(), self.id(), items)

    def cart(self):
        return shop.show(self.id())

    def buy(self, method: str = "card", items: dict[str, int] = ONE) -> dict:
        payment = mock.pay(self.click(items), method)
        payment["status"] = payment["status"].replace("processing", "succeeded")
        report(payment)
        return payment

    def sold(self) -> int:
        sales = shop.client.list_user_reservations(self.id(), state="confirmed")
        return sum(it.quantity - (it.returned or 0) for it in sales)

    def test_two_clicks_and_a_declined_card_make_one_charge(self):
        page = self.click()
        report(mock.pay(page, "declined"))
        mock.wait(60)
        self.assertEqual(self.click(), page)
        payment = mock.pay(page)
        self.assertEqual((report(payment), self.cart().payment), ("succeeded", payment["id"]))
        self.assertIn("paid", self.click())

    def test_an_old_tab_buys_its_own_goods_and_a_second_card_is_not_charged(self):
        old, new = self.click(), self.click(TWO)
        self.assertEqual([report(mock.pay(old)), report(mock.pay(new))], ["succeeded", "canceled"])
        goods = {it.product: it.quantity for it in self.cart().items}
        self.assertEqual((goods, self.cart().returned), (ONE, {"SNK-AIR-42": 0}))

    def test_a_buyer_whose_pair_has_gone_pays_nothing_and_can_buy_another(self):
        late = self.click(LAST)
        page = self.click()
        checkout.check_out("faster", "bob", LAST)
        self.assertEqual([report(mock.pay(late)), report(mock.pay(page))], ["canceled", "succeeded"])

    def test_a_capture_that_fails_for_good_returns_the_order(self):
        payment = mock.pay(self.click())
        mock.fails_captures = True
        self.assertRaises(stripe.InvalidRequestError, report, payment)
        mock.fails_captures = False
        mock.wait(7 * DAY)
        self.assertEqual((report(payment), self.cart()), ("canceled", EmptyCart()))
        self.assertIsInstance(shop.settle(payment["metadata"]["reference"], payment["id"]), Returned)
        self.assertEqual(report(mock.pay(self.click())), "succeeded")

    def test_only_the_methods_of_the_guides_are_offered(self):
        self.assertRaises(Rejection, mock.pay, self.click(), "voucher")
        with patch.object(checkout, "METHODS", CARDS):
            self.assertRaises(Rejection, mock.pay, self.click(TWO), "debit")

    def test_a_later_click_gets_a_page_after_errors_that_stripe_has_saved(self):
        mock.faults = 2
        self.assertEqual([self.click().startswith("Your items") for _ in range(3)], [True, True, False])
        self.assertEqual(self.click(), self.click())

    def test_twelve_orders_fit_into_a_second_and_a_later_buyer_is_asked_to_wait(self):
        self.addCleanup(setattr, mock, "requests", None)
        mock.limit_rates()
        for number in range(12):
            payment = mock.pay(checkout.check_out(f"rush-{number}", f"rush-{number}", ONE))
            webhook.on_event(*mock.event(payment))
            decisions.handle(RefundDue(0, payment["metadata"]["reference"], payment["id"], ""))
            self.assertEqual(payment["status"], "succeeded")
        self.assertIn("try again", [self.click() for _ in range(14)][-1])
        mock.wait(1)
        self.assertEqual(report(mock.pay(self.click())), "succeeded")

    def test_generated_buyers_pay_for_exactly_what_is_shipped(self):
        chance, pages, payments = random.Random(1), [], []
        carts = [f"generated-{number}" for number in range(40)]
        for step in range(250):
            cart = chance.choice(carts[step // 7 :][:6])
            match chance.choice(["click", "click", "pay", "pay", "report", "bank", "exchange", "other shop"]):
                case "click":
                    pages.append(checkout.check_out(cart, cart, chance.choice([ONE, TWO])))
                case "pay" if page := open_page(chance.choice(pages[-4:] or [""])):
                    payments.append(mock.pay(page, chance.choice(["card", "card", "debit", "declined"])))
                    payments[-1]["is_withdrawn"] = chance.random() < 0.25
                case "report" if payments:
                    deliver(chance.choice(payments[-5:]))
                case "bank" if waiting := [it for it in payments if it["status"] == "processing"]:
                    chance.choice(waiting)["status"] = chance.choice(["succeeded", "requires_payment_method"])
                case "exchange" if paid := [it for it in map(shop.show, carts) if isinstance(it, PaidCart)]:
                    command = ["sluice", "exchange", paid[-1].order, "SNK-AIR-42", "--for", "SNK-AIR-42"]
                    subprocess.run(command, stdout=subprocess.DEVNULL, check=False)
                case "other shop" if payments:
                    other = payments[-1] | {"id": f"pi_other_{step}", "status": "requires_capture"}
                    other["metadata"] = other["metadata"] | {"site": "https://other.example"}
                    mock.payments[other["id"]] = other
                    self.assertEqual(report(other), "requires_capture")
        payments = [mock.payments[name] for name in dict.fromkeys(it["id"] for it in payments)]
        for payment in payments:
            payment["status"] = payment["status"].replace("processing", "succeeded")
            deliver(payment)
            report(payment)
        kept = [it for it in payments if it["status"] == "succeeded" and not mock.refunded_cents(it)]
        charges = {it["id"]: json.loads(it["metadata"]["items"])["SNK-AIR-42"] for it in kept if "order" in it["metadata"]}
        paid = [it for it in map(shop.show, carts) if isinstance(it, PaidCart)]
        parcels = {it.payment: sum(item.quantity for item in it.items) - sum(it.returned.values()) for it in paid}
        self.assertEqual((charges, len(kept)), (parcels, len(parcels)))
        states = {it["status"] for it in payments}
        self.assertEqual(states, {"succeeded", "canceled", "requires_payment_method"})
        self.assertTrue(any(len(it.items) > 1 for it in paid), "no order was exchanged")
        for payment in payments:
            if payment["status"] in ("succeeded", "canceled"):
                self.assertIn(payment["id"], subprocess.check_output(["sluice", "find", payment["id"]], text=True))

    def test_a_debit_keeps_the_units_and_is_refunded_once_if_a_card_overtakes_it(self):
        debit = mock.pay(self.click(), "debit")
        before_ms = self.cart().deadline_ms
        report(debit)
        self.assertGreater(self.cart().deadline_ms, before_ms + 4 * DAY * 1000)
        mock.wait(DAY)
        self.assertEqual(report(mock.pay(self.click())), "succeeded")
        debit["status"] = "succeeded"
        report(debit)
        self.assertEqual(mock.refunded_cents(debit), CENTS)

    def test_a_bounced_debit_frees_only_its_own_hold(self):
        debit = mock.pay(self.click(), "debit")
        report(debit)
        debit["status"] = "requires_payment_method"
        report(debit)
        self.assertIsInstance(self.cart(), EmptyCart)
        page = self.click()
        report(debit)
        self.assertIsInstance(self.cart(), HeldCart)
        self.assertEqual(report(mock.pay(page)), "succeeded")

    def test_stripe_knows_each_sale_also_of_a_debit(self):
        debit = mock.pay(self.click(TWO), "debit")
        debit["status"] = "succeeded"
        report(debit)
        known = {"cart": self.id(), "user": self.id(), "items": '{"SNK-AIR-42": 2}', "order": self.cart().order}
        self.assertEqual(debit["metadata"], known | {"reference": self.cart().reference, "site": checkout.SITE, "parcel": "waiting"})

    def test_the_consumer_captures_and_voids_what_staff_have_decided(self):
        sold, twice = mock.pay(self.click()), mock.pay(self.click(TWO))
        for payment in (sold, twice):
            shop.settle(payment["metadata"]["reference"], payment["id"])
        stop = threading.Event()

        def handle(event):
            if event.payment in (sold["id"], twice["id"]):
                decisions.handle(event)
            if "requires_capture" not in (sold["status"], twice["status"]):
                stop.set()

        shop.consume("stripe", handle, stop=stop)
        self.assertEqual((sold["status"], twice["status"]), ("succeeded", "canceled"))
        self.assertEqual(sold["metadata"]["order"], self.cart().order)

    def test_the_export_is_a_list_that_sluice_reads(self):
        debit, old = mock.pay(self.click(TWO), "debit"), self.click({"SNK-AIR-42": 3})
        sold, authorised = mock.pay(self.click()), mock.pay(old)
        report(sold)
        debit["status"] = "succeeded"
        report(debit)
        rows = list(export.rows(14))
        found = {row[0]: (row[1], row[-1]) for row in rows}
        self.assertEqual(found[sold["id"]], ("succeeded", self.cart().order))
        self.assertEqual(found[debit["id"]], ("refunded", None))
        self.assertEqual(found[authorised["id"]], ("requires_capture", None))
        with open("payments.csv", "w", encoding="utf-8", newline="") as file:
            csv.writer(file).writerows(rows)
        # The command reads the file before it asks the node.
        command = ["sluice", "payment", "decide", "payments.csv", "--json"]
        self.assertIn("not_restored", subprocess.run(command, capture_output=True, text=True, check=False).stdout)

    def test_only_a_captured_payment_that_has_bought_its_cart_is_shipped(self) -> None:
        first, second = mock.pay(self.click()), mock.pay(self.click(TWO), "debit")
        self.assertFalse(shipping.may_ship(first["id"]))
        report(first)
        second["status"] = "succeeded"
        self.assertEqual([shipping.may_ship(it["id"]) for it in (first, second)], [True, False])

    def test_a_refund_in_the_dashboard_frees_the_units_and_stops_the_parcel(self) -> None:
        payment = self.buy()
        refund_in_dashboard(payment)
        report(payment)
        self.assertEqual((self.sold(), shipping.may_ship(payment["id"], CENTS)), (0, False))
        self.assertFalse(shop.settle(payment["metadata"]["reference"], payment["id"]).payment_failed)

    def test_a_refund_frees_what_staff_have_not_taken_back_already(self) -> None:
        payment = self.buy(items=TWO)
        self.assertTrue(shop.take_back(self.cart().reference, items=ONE, id=f"return:{self.cart().reference}"))
        refund_in_dashboard(payment)
        self.assertEqual(self.sold(), 0)

    def test_a_refund_frees_the_units_of_an_exchange(self) -> None:
        payment = self.buy(items=TWO)
        subprocess.check_output(["sluice", "exchange", self.cart().order, "SNK-AIR-42=1", "--for", "SNK-AIR-42"])
        refund_in_dashboard(payment)
        self.assertEqual(self.sold(), 0)

    def test_the_refund_of_a_second_payment_leaves_the_first_its_units(self) -> None:
        page = self.click()
        debit = mock.pay(page, "debit")
        mock.wait(DAY)
        card = self.buy()
        self.assertEqual(card["metadata"]["reference"], debit["metadata"]["reference"])
        debit["status"] = "succeeded"
        report(debit)
        announce(mock.charge_of(debit), "charge.refunded")
        self.assertEqual((mock.refunded_cents(debit), self.sold()), (CENTS, 1))
        refund_in_dashboard(card)
        self.assertEqual(self.sold(), 0)

    def test_a_payment_that_was_refunded_before_its_event_buys_nothing(self) -> None:
        debit = mock.pay(self.click(), "debit")
        debit["status"] = "succeeded"
        stale = webhook.read(debit["id"])
        refund_in_dashboard(debit)
        report(debit)
        self.assertEqual(self.cart(), EmptyCart())
        # A stalled webhook still sells, and the consumer undoes that.
        webhook.on_payment(stale)
        self.assertFalse(shipping.may_ship(debit["id"]))
        decisions.handle(ItemSold(0, "", "", "", 1, payment=debit["id"]))
        self.assertEqual(self.sold(), 0)

    def test_units_that_were_shipped_stay_sold_after_a_refund(self) -> None:
        payment = self.buy()
        self.assertTrue(shipping.may_ship(payment["id"]))
        with self.assertLogs(level="ERROR") as log:
            refund_in_dashboard(payment)
        self.assertIn("look for the parcel", log.output[0])
        self.assertEqual((self.sold(), exported_state(payment)), (1, "succeeded"))
        self.assertTrue(shop.take_back(self.cart().reference, payment=payment["id"]))

    def test_a_payment_without_the_mark_of_its_parcel_counts_as_shipped(self) -> None:
        payment = self.buy()
        del payment["metadata"]["parcel"]
        with self.assertLogs(level="ERROR"):
            refund_in_dashboard(payment)
        self.assertEqual(self.sold(), 1)

    def test_a_refund_just_before_the_mark_stops_the_parcel(self) -> None:
        payment = self.buy()
        stale = webhook.read(payment["id"])
        refund_in_dashboard(payment)
        with patch.object(shipping, "read", return_value=stale):
            self.assertFalse(shipping.may_ship(payment["id"]))

    def test_a_partial_refund_moves_no_units_and_its_parcel_waits_for_staff(self) -> None:
        payment = self.buy(items=TWO)
        refund_in_dashboard(payment, 500)
        self.assertEqual(self.sold(), 2)
        self.assertEqual([shipping.may_ship(payment["id"], it) for it in (0, 499, 500)], [False, False, True])

    def test_partial_refunds_that_add_up_free_the_units(self) -> None:
        payment = self.buy()
        refund_in_dashboard(payment, 500)
        refund_in_dashboard(payment)
        self.assertEqual(self.sold(), 0)

    def test_a_failed_refund_is_still_owed_and_ships_nothing(self) -> None:
        debit = self.buy("debit")
        # Its failure overtakes the event of the refund.
        with self.assertLogs(level="ERROR") as log:
            fail(mock.refund(debit))
        self.assertIn("repay", log.output[0])
        self.assertEqual((self.sold(), shipping.may_ship(debit["id"]), exported_state(debit)), (0, False, "refunded"))
        with self.assertNoLogs(level="ERROR"):
            refund_in_dashboard(debit)

    def test_a_second_payment_gets_the_rest_of_its_money_and_no_refund_after_a_failed_one(self) -> None:
        debit = mock.pay(self.click(TWO), "debit")
        self.buy()
        debit["status"] = "succeeded"
        refund_in_dashboard(debit, 500)
        self.assertEqual(mock.refunded_cents(debit), CENTS)
        with self.assertLogs(level="ERROR") as log:
            fail(mock.refunds[-1])
        self.assertIn("repay", log.output[0])
        self.assertEqual((mock.refunded_cents(debit), self.sold()), (500, 1))

    def test_a_debit_that_bounces_late_has_failed(self) -> None:
        debit = self.buy("debit")
        announce(mock.dispute(debit, "lost"), "charge.dispute.created")
        self.assertEqual((self.sold(), shipping.may_ship(debit["id"]), exported_state(debit)), (0, False, "refunded"))
        self.assertTrue(shop.settle(debit["metadata"]["reference"], debit["id"]).payment_failed)
        self.assertTrue(shipping.may_ship(self.buy()["id"]))

    def test_a_debit_that_bounces_after_its_parcel_keeps_its_units(self) -> None:
        debit = self.buy("debit")
        self.assertTrue(shipping.may_ship(debit["id"]))
        with self.assertLogs(level="ERROR"):
            announce(mock.dispute(debit, "lost"), "charge.dispute.created")
        self.assertEqual(self.sold(), 1)

    def test_a_second_payment_that_bounces_is_not_repaid(self) -> None:
        debit = mock.pay(self.click(TWO), "debit")
        self.buy()
        debit["status"] = "succeeded"
        report(debit)
        with self.assertNoLogs(level="ERROR"):
            announce(mock.dispute(debit, "lost"), "charge.dispute.created")
            announce(mock.refunds[-1], "refund.failed")
        self.assertEqual(self.sold(), 1)

    def test_a_parcel_waits_for_the_result_of_a_dispute(self) -> None:
        for result, sold in [("lost", 0), ("won", 1)]:
            payment = self.buy()
            dispute = mock.dispute(payment, "needs_response")
            with self.assertLogs(level="ERROR"):
                announce(dispute, "charge.dispute.created")
            self.assertEqual((self.sold(), shipping.may_ship(payment["id"])), (1, False))
            dispute["status"] = result
            announce(dispute, "charge.dispute.closed")
            self.assertEqual((self.sold(), shipping.may_ship(payment["id"])), (sold, bool(sold)))

    def test_the_refunds_of_other_shops_change_nothing(self) -> None:
        payment = self.buy()
        payment["metadata"]["site"] = "https://other.example"
        refund_in_dashboard(payment)
        announce(mock.charge_of(payment) | {"payment_intent": None}, "charge.refunded")
        self.assertEqual(self.sold(), 1)

    def test_the_consumer_passes_a_payment_of_another_account(self) -> None:
        with self.assertLogs(level="ERROR"):
            decisions.handle(RefundDue(0, "", "pi_elsewhere", ""))

    def test_the_guides_subscribe_to_events_that_exist(self) -> None:
        kinds = re.findall(r"`((?:payment_intent|charge|refund)\.[\w.]+)`", (GUIDES / "stripe.md").read_text() + DEBITS)
        self.assertEqual([it for it in [*kinds, "refund.lost"] if not has_event(it)], ["refund.lost"])

    def test_the_mock_refuses_what_the_types_of_the_library_lack(self) -> None:
        create = stripe.checkout.Session.create
        for call in [
            lambda: create(payment_method_types=["card"]),
            lambda: create(line_items=[{"price": "price_air_42", "units": 1}]),
            lambda: create(payment_method_options={"card": {"capture_method": "later"}}),
            lambda: create(managed_payments=False),
            lambda: stripe.PaymentIntent.list(created={"since": 0}),
            lambda: stripe.PaymentIntent.capture("pi_0", order="A-1#1"),
        ]:
            self.assertRaisesRegex(stripe.InvalidRequestError, "unknown parameter", call)
        self.assertRaisesRegex(stripe.InvalidRequestError, "Managed", create, allowed_payment_method_types=["card"])

    def test_an_expired_page_sells_nothing(self):
        page = self.click()
        declined = mock.pay(page, "declined")
        mock.wait(DAY)
        self.assertRaises(Rejection, mock.pay, page)
        self.assertEqual(report(declined), "canceled")
        self.assertIsInstance(self.cart(), EmptyCart)

    def test_the_mock_refuses_what_stripe_refuses(self):
        create = stripe.checkout.Session.create
        create(idempotency_key="known", expires_at=mock.now + HOUR)
        self.assertRaises(stripe.IdempotencyError, create, idempotency_key="known", expires_at=mock.now + DAY)
        self.assertRaises(stripe.InvalidRequestError, create, idempotency_key="k" * 256)
        for seconds in [15 * 60, DAY + 1]:
            self.assertRaises(stripe.InvalidRequestError, create, expires_at=mock.now + seconds)


unittest.main()

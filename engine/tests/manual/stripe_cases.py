"""Runs the code of the Stripe guide, which is in the current folder, against the mock and a real node."""

import csv
import importlib
import os
import subprocess
import sys
import threading
import unittest

import stripe
from sluice.shop import EmptyCart, HeldCart, Returned
from stripe_mock import DAY, HOUR, WEBHOOK_SECRET, Rejection, Stripe

os.environ.update(STRIPE_SECRET_KEY="sk_test_mock", STRIPE_WEBHOOK_SECRET=WEBHOOK_SECRET)
sys.path.append(os.getcwd())
checkout, decisions, export, webhook = map(importlib.import_module, ["checkout", "decisions", "export", "webhook"])
shop, mock = checkout.shop, Stripe()
stripe.api_base = mock.url
ONE, TWO, LAST = {"SNK-AIR-42": 1}, {"SNK-AIR-42": 2}, {"SNK-AIR-43": 1}


def report(payment):
    """Delivers one event three times, the last time after Stripe has forgotten its keys."""
    event = mock.event(payment)
    webhook.on_event(*event)
    webhook.on_event(*event)
    keys, mock.keys = mock.keys, {}
    webhook.on_event(*event)
    mock.keys = keys
    return payment["status"]


class Guide(unittest.TestCase):
    def click(self, items=ONE):
        return checkout.check_out(self.id(), self.id(), items)

    def cart(self):
        return shop.show(self.id())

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
        self.assertEqual((report(payment), self.cart().returned), ("canceled", ONE))
        self.assertIsInstance(shop.settle(payment["metadata"]["reference"], payment["id"]), Returned)

    def test_a_debit_keeps_the_units_and_is_refunded_once_if_a_card_overtakes_it(self):
        debit = mock.pay(self.click(), "debit")
        before_ms = self.cart().deadline_ms
        report(debit)
        self.assertGreater(self.cart().deadline_ms, before_ms + 4 * DAY * 1000)
        mock.wait(DAY)
        self.assertEqual(report(mock.pay(self.click())), "succeeded")
        debit["status"] = "succeeded"
        report(debit)
        self.assertEqual(mock.refunds.count({"payment_intent": debit["id"]}), 1)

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
        self.assertEqual(debit["metadata"], known | {"reference": self.cart().reference, "site": checkout.SITE})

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

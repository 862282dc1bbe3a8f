"""Repeats the events of the consumer in docs/guides/raffle.md, which is `winners.py` in the current folder."""

import contextlib
import io
import itertools
import runpy
import sys
import unittest
from pathlib import Path
from typing import Any
from unittest.mock import patch

import sluice
from sluice.shop import CartLost, CartOffered, EmptyCart, Held

sys.path.append(str(Path(__file__).resolve().parents[3] / "client/examples"))
from provider import Form, Provider

SKU = "REPEATED"
with patch.object(sluice.Shop, "consume"):
    handle = runpy.run_path("winners.py")["handle"]
shop: sluice.Shop = handle.__globals__["shop"]
shop.client.put_product(SKU, stock=100)
numbers = itertools.count(1)


class Consumer(unittest.TestCase):
    def setUp(self) -> None:
        self.provider = Provider(0, "")
        self.provider.server_close()
        # The answer to this call is lost, or the call itself.
        self.fault: tuple[str, str] | None = None
        handle.__globals__["provider"] = self.call_provider

    def call_provider(self, call: str, **fields: Any) -> Form:
        if self.fault == (call, "request"):
            raise TimeoutError
        answer = self.provider.call_once(call, {key: str(it) for key, it in fields.items()})
        if self.fault == (call, "answer"):
            raise TimeoutError
        return dict(answer)

    def offer(self, card: str = "good") -> CartOffered:
        cart = f"repeated-{next(numbers)}"
        held = shop.hold(cart, cart, {SKU: 1})
        assert isinstance(held, Held), held
        return CartOffered(1, cart, cart, SKU, 1, card, held.reference, held.deadline_ms)

    def mail(self, event: CartOffered | CartLost) -> str:
        with contextlib.redirect_stdout(io.StringIO()) as output:
            handle(event)
        return output.getvalue()

    def interrupt(self, offer: CartOffered, call: str, lost: str = "request") -> None:
        self.fault = (call, lost)
        for _ in range(3):
            with contextlib.suppress(TimeoutError):
                self.mail(offer)
        self.fault = None

    def states(self) -> list[str]:
        return [it["state"] for it in self.provider.payments.values()]

    def test_a_winner_is_charged_once_after_an_outage_of_any_length(self) -> None:
        for call, lost, is_long in itertools.product(["create", "read", "capture"], ["request", "answer"], [False, True]):
            with self.subTest(call=call, lost=lost, is_long=is_long):
                self.setUp()
                offer = self.offer()
                self.interrupt(offer, call, lost)
                for _ in range(3):
                    if is_long:
                        self.provider.calls_by_key.clear()
                    self.assertIn("You have won", self.mail(offer))
                self.assertEqual([it["id"] for it in self.provider.charges], [shop.show(offer.cart).payment])

    def test_a_failed_capture_never_wins(self) -> None:
        offer = self.offer("lapsing")
        self.interrupt(offer, "capture", "answer")
        for _ in range(3):
            self.assertNotIn("won", self.mail(offer))
            self.provider.calls_by_key.clear()
        self.assertEqual(shop.show(offer.cart), EmptyCart())
        self.assertLessEqual(set(self.states()), {"failed", "voided"})

    def test_an_authorisation_that_has_ended_in_the_outage_frees_the_pair(self) -> None:
        offer = self.offer()
        self.interrupt(offer, "capture")
        self.provider.call("void", {"id": "1"})
        self.assertIn("has failed", self.mail(offer))
        self.assertEqual(shop.show(offer.cart), EmptyCart())

    def test_an_order_that_has_come_back_is_not_charged(self) -> None:
        offer = self.offer()
        self.interrupt(offer, "capture")
        self.assertTrue(shop.take_back(offer.reference))
        for _ in range(2):
            self.assertNotIn("won", self.mail(offer))
            self.provider.calls_by_key.clear()
        self.assertEqual(self.states(), ["voided"])

    def test_a_refunded_payment_does_not_win_again(self) -> None:
        offer = self.offer()
        self.mail(offer)
        self.provider.call("refund", {"id": "1"})
        self.assertIn("refunded", self.mail(offer))
        self.assertEqual(self.states(), ["refunded"])

    def test_an_old_loss_keeps_the_card_of_a_new_entry(self) -> None:
        offer = self.offer()
        self.assertEqual(self.mail(CartLost(1, offer.cart, offer.user, SKU, 1, "good", "withdrawn")), "")


unittest.main()

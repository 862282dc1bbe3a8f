"""Buyers who want more than there is, and what must be true of their payments in the end."""

from collections import Counter
from random import Random

from sluice.shop import Paid, PaidCart, Waiting

from .shop import Payment, Shop

QUOTA, LIMIT, CAPS, WINNERS = 40, 2, 30, 5

DROP = f"""
products.AIR = {{ stock = 500, quota = {QUOTA}, limit = {LIMIT}, hold = "2h" }}
products.CAP = {{ stock = {CAPS}, hold = "2h" }}
"""

RAFFLE = f"""
drop = "raffle"
products.RARE = {{ stock = {WINNERS}, limit = 1 }}
waiting_list = {{ raffle_opens = "3d", answer_time = "1h" }}
"""

CARTS = 90
GOODS = [{"AIR": 1}, {"AIR": 1}, {"AIR": 2}, {"CAP": 1}, {"AIR": 1, "CAP": 2}]


def user_of(cart: int) -> str:
    """Most buyers have two browsers."""
    return f"user-{cart % 50}"


class Buyers:
    def __init__(self, shop: Shop, random: Random) -> None:
        self.shop = shop
        self.random = random
        self.entrants: list[str] = []

    def run(self, steps: int) -> None:
        for _ in range(steps):
            kinds = ["click", "release", "pay", "webhook", "return"]
            match self.random.choices(kinds, [12, 4, 6, 6, 1])[0]:
                case "click":
                    cart = self.random.randrange(CARTS)
                    self.shop.check_out(f"cart-{cart}", user_of(cart), self.random.choice(GOODS))
                case "return":
                    self.send_back()
                case "release":
                    self.release()
                case "pay":
                    self.pay()
                case "webhook":
                    due = [it for it in self.shop.payments.values() if it.has_webhook]
                    for payment in self.random.sample(due, min(len(due), 2)):
                        self.shop.webhook(payment)

    def click(self, buyers: int) -> None:
        """Newcomers buy what is free."""
        for _ in range(buyers):
            name = f"newcomer-{self.random.getrandbits(40)}"
            if payment := self.shop.check_out(name, name, self.random.choice(GOODS)):
                self.shop.pay(payment, is_debit=False)
                self.shop.webhook(payment)

    def send_back(self) -> None:
        sent = [it for it in self.shop.payments.values() if it.id in self.shop.shipped]
        if sent := [it for it in sent if "RARE" not in it.items]:
            payment = self.random.choice(sent)
            payment.state = "refunded"
            self.shop.take_back(payment)

    def pick_pending(self) -> Payment | None:
        pending = [it for it in self.shop.payments.values() if it.state == "pending"]
        return self.random.choice(pending) if pending else None

    def release(self) -> None:
        if payment := self.pick_pending():
            self.shop.sluice.release(payment.cart, payment.user)

    def pay(self) -> None:
        """Any page of the provider can be paid, also that of an old tab."""
        if payment := self.pick_pending():
            self.shop.pay(payment, is_debit=self.random.random() < 0.3)

    def enter_raffle(self, count: int) -> None:
        for _ in range(count):
            name = f"entrant-{len(self.entrants)}"
            answer = self.shop.sluice.hold(name, name, {"RARE": 1}, wait=True)
            assert isinstance(answer, Waiting), answer
            self.entrants.append(name)

    def come_back(self) -> list[str]:
        """Each buyer who was charged sends her cart again, and must hear that it is paid."""
        charged = [it for it in self.shop.payments.values() if it.state == "paid"]
        answers = [(it, self.shop.sluice.hold(it.cart, it.user, it.items)) for it in charged]
        return [f"{it} can pay again: {got}" for it, got in answers if not isinstance(got, Paid)]

    def audit(self) -> list[str]:
        faults = []
        units: Counter[object] = Counter()
        for it in self.shop.payments.values():
            if it.state == "authorised" or (it.state == "paid") != (it.id in self.shop.shipped):
                faults.append(f"neither one parcel nor one refund: {it}")
            if it.state == "paid":
                units.update(it.items | {(it.user, "AIR"): it.items.get("AIR", 0), it.cart: 1})
                cart = self.shop.sluice.show(it.cart)
                if not isinstance(cart, PaidCart) or cart.payment != it.id:
                    faults.append(f"{it} has not bought its cart: {cart}")
        for what, count in units.items():
            most = {"AIR": QUOTA, "CAP": CAPS, "RARE": WINNERS}.get(str(what), 1)
            if count > (LIMIT if isinstance(what, tuple) else most):
                faults.append(f"too many of {what}: {count}")
        if units["RARE"] < WINNERS:
            faults.append(f"only {units['RARE']} winners have heard of their offers")
        return faults

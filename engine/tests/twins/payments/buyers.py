"""The random steps of buyers, the provider and staff. Each method makes one kind."""

from collections.abc import Callable
from dataclasses import replace
from random import Random

from sluice.shop import HeldCart, Kept, Paid, Refund, Released, Sold, Unknown
from steps import Call, is_success, path, status_of

from .facts import BANNED_CARD, STOCKS, Charge, Form, Goods
from .oracle import HOLDS, Decision, now_ms
from .tutorial import Tutorial


class NothingToPick(Exception):
    """The history has nothing yet that this step needs."""


class Buyers:
    def __init__(self, tutorial: Tutorial, random: Random, only_buys: bool) -> None:
        self.tutorial = tutorial
        self.oracle = tutorial.oracle
        self.random = random
        # No tab is ever closed: neither one of the checkout, nor one of the provider.
        self.tabs: list[Form] = []
        self.pages: dict[str, Form] = {}
        self.weights: dict[Callable[[], None], int] = {
            self.new_cart: 14,
            self.edit: 10,
            self.change_user: 6,
            self.old_tab: 10,
            self.pay: 20,
            self.repeat_webhook: 10,
        }
        if not only_buys:
            self.weights |= {
                self.change_note: 2,
                self.other_method: 3,
                self.notice: 7,
                self.late_notice: 2,
                self.lose_the_race: 2,
                self.release: 5,
                self.cancel: 3,
                self.give_back: 4,
                self.exchange: 3,
                self.repeat_return: 4,
            }

    def run(self, steps: int) -> None:
        for step in self.random.choices(list(self.weights), list(self.weights.values()), k=steps):
            self.oracle.step_ms = now_ms()
            try:
                step()
            except NothingToPick:
                self.new_cart()
            self.decide_unclear()

    def repeat_all_webhooks(self) -> None:
        for payment in self.tutorial.charges:
            self.tutorial.webhook(payment)
            self.decide_unclear()

    def new_cart(self) -> None:
        self.send(self.new_form(self.goods()))

    def new_form(self, goods: Goods) -> Form:
        number = len(self.tabs)
        user = self.account() if self.chance(0.5) else f"guest-{number}"
        return Form(f"cart-{number}", user, goods)

    def edit(self) -> None:
        self.send(replace(self.pick(self.tabs), goods=self.goods()))

    def change_user(self) -> None:
        """A guest logs in, or somebody else uses the browser."""
        self.send(replace(self.pick(self.tabs), user=self.account()))

    def change_note(self) -> None:
        self.send(replace(self.pick(self.tabs), note=self.random.choice(["gift", "Köln", None])))

    def old_tab(self) -> None:
        self.send(self.pick(self.tabs))

    def send(self, form: Form, expires: float = 0.2) -> str | None:
        self.tabs.append(form)
        walks_away = self.chance(expires) and not self.oracle.carts[form.cart].hold
        if payment := self.tutorial.click(form, walks_away):
            self.pages.setdefault(payment, form)
        return payment

    def late_notice(self) -> None:
        if payment := self.send(self.new_form(self.goods()), expires=1):
            self.notice(payment)

    def lose_the_race(self) -> None:
        """Her hold of the last consoles expires, and another buyer takes one."""
        free = self.oracle.stocks["CONSOLE"] - self.oracle.taken("CONSOLE")
        if free > 0 and (payment := self.send(self.new_form(Goods(CONSOLE=free)), expires=1)):
            self.send(self.new_form(Goods(CONSOLE=1)))
            self.pay(payment)

    def other_method(self) -> None:
        """She starts a second payment for the same reference."""
        first = self.pick(list(self.pages))
        provider = self.tutorial.provider
        self.pages[provider.call("create", provider.payments[first])["id"]] = self.pages[first]

    def notice(self, payment: str = "") -> None:
        payment = payment or self.open_payment()
        reference = self.tutorial.provider.payments[payment]["reference"]
        is_slow = self.chance(0.7)
        answer = self.tutorial.shop.paying(reference, slow=is_slow)
        self.tutorial.log("notice", self.pages[payment], reference, is_slow, answer)
        self.oracle.noticed(self.pages[payment], reference, is_slow, isinstance(answer, Kept))

    def pay(self, payment: str = "") -> None:
        payment = payment or self.open_payment()
        # Cards reach their limits, and new ones come.
        number = 256 + len(self.tabs) // 25 + self.random.randrange(3)
        cards = [f"card:0000000a-{number:016x}", BANNED_CARD, None]
        [card] = self.random.choices(cards, [6, 1, 3])
        self.tutorial.authorise(payment, self.pages[payment], card, lapses=self.chance(0.15))
        if self.chance(0.85):
            self.tutorial.webhook(payment, crashes=self.chance(0.1))

    def repeat_webhook(self) -> None:
        self.tutorial.webhook(self.pick(list(self.tutorial.charges)))

    def release(self) -> None:
        form = self.pick(self.tabs)
        cart = self.oracle.carts[form.cart]
        answer = self.tutorial.shop.release(form.cart, form.user)
        self.tutorial.log("release", form.cart, answer)
        expected = Paid if cart.sale else Released
        self.oracle.require(isinstance(answer, expected), HOLDS, "release", form, answer)
        self.oracle.end_hold(cart)

    def cancel(self) -> None:
        name = self.pick([name for name, cart in self.oracle.carts.items() if cart.hold])
        shown = self.tutorial.shop.show(name)
        self.tutorial.log("cancel", name, shown)
        self.oracle.require(isinstance(shown, HeldCart), HOLDS, name, shown)
        if isinstance(shown, HeldCart):
            assert self.tutorial.shop.client.cancel(shown.order).ok
            self.oracle.cancelled(self.oracle.carts[name])

    def give_back(self) -> None:
        payments = self.tutorial.provider.payments
        sale = self.pick(
            [it for it in self.oracle.sales() if payments[it.payment]["state"] == "paid"]
        )
        if self.chance(0.3):
            self.tutorial.take_back(sale.reference)
        else:
            unit = Goods([self.random.choice(list(sale.form.goods))])
            self.tutorial.take_back(sale.reference, f"parcel-{len(self.tutorial.returns)}", unit)

    def exchange(self) -> None:
        """Support sends other laces, perhaps before the capture."""
        sales = [it for it in self.oracle.sales() if it.kept()["LACES"] and not it.exchanged]
        sale = self.pick(sales)
        self.tutorial.twin.call(Call("POST", f"{self.tutorial.twin.group}/accept-exchanges"))
        laces = [{"product": "LACES", "quantity": 1}]
        body = {"order": sale.order, "items": laces, "new_items": laces}
        answer = self.tutorial.twin.call(Call("POST", "exchanges", body, f"other-{sale.payment}"))
        self.tutorial.log("exchange", sale.order, answer)
        self.oracle.require(is_success(answer), HOLDS, "exchange", sale, answer)
        self.oracle.seen["exchange"] += 1
        sale.exchanged = Goods(LACES=1)

    def repeat_return(self) -> None:
        self.tutorial.take_back(*self.pick(self.tutorial.returns))

    def restock(self) -> None:
        call = Call("POST", "products/CONSOLE/restock", {"quantity": 8}, f"lorry-{len(self.tabs)}")
        assert is_success(self.tutorial.twin.call(call))
        self.oracle.stocks["CONSOLE"] += 8

    def decide_unclear(self) -> None:
        """Staff do what the reference says about `unknown`."""
        while self.tutorial.unclear:
            charge = self.tutorial.unclear.pop()
            sale = self.oracle.carts[charge.form.cart].sale
            if self.tutorial.provider.payments[charge.id]["state"] != "authorised":
                continue
            if not sale:
                self.settle_anew(charge)
            elif sale.payment != charge.id:
                self.tutorial.call_provider("void", id=charge.id)
            elif self.tutorial.call_provider("capture", id=charge.id)["state"] == "failed":
                self.tutorial.take_back(sale.reference, failed_payment=charge.id)

    def settle_anew(self, charge: Charge) -> None:
        keys = [charge.card] if charge.card else []
        body = {"reference": charge.reference, "payment": charge.id, "keys": keys, "anew": True}
        answer = self.tutorial.twin.call(Call("POST", path("payments", "settle"), body))
        self.tutorial.log("anew", charge, answer)
        decision: Decision = Unknown(status_of(answer), "")
        if is_success(answer):
            decision = Sold(answer["order"])
        elif status_of(answer) == "refund":
            decision = Refund(answer["cause"], "")
        self.oracle.settled(charge, decision)
        if not isinstance(decision, Unknown):
            self.tutorial.webhook(charge.id)

    def open_payment(self) -> str:
        return self.pick([it for it in self.pages if it not in self.tutorial.charges])

    def account(self) -> str:
        return f"buyer-{len(self.tabs) // 20 + self.random.randrange(3)}@example.com"

    def goods(self) -> Goods:
        return Goods(self.random.choices(list(STOCKS), [3, 4, 3, 1], k=self.random.randint(1, 3)))

    def pick[Item](self, items: list[Item]) -> Item:
        """Mostly a recent one."""
        if not items:
            raise NothingToPick
        return self.random.choice(items[-5:] if self.chance(0.65) else items)

    def chance(self, share: float) -> bool:
        return self.random.random() < share

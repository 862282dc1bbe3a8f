"""Runs `check_out` and `settle` as the tutorial prints them, with its stand-in for a provider.

The tutorial sells one fixed pair. So the `Shop` that it gets here puts in the buyer's own goods and
card. It also tells the oracle each answer.
"""

import ast
import re
import runpy
from collections.abc import Callable
from typing import Any

import sluice
from programs import DEADLINE_S
from sluice.shop import (
    Held,
    HeldCart,
    Paid,
    PaidCart,
    Refund,
    Refused,
    Sold,
    TakenBack,
    Unknown,
    Waiting,
)
from steps import Call, Expiry, is_success, path
from twin import Twin

from . import REPOSITORY
from .facts import Charge, Form, Goods
from .oracle import ONE_RETURN, Decision, Oracle


def load(code: str, **names: object) -> dict[str, Any]:
    """Leaves out the web server."""
    module = ast.parse(code)
    module.body = [
        it for it in module.body if isinstance(it, ast.Import | ast.ImportFrom | ast.FunctionDef)
    ]
    program: dict[str, Any] = {}
    exec(compile(module, "tutorial", "exec"), program)  # noqa: S102
    program |= names
    return program


def printed_file(page: str, name: str) -> str:
    text = (REPOSITORY / page).read_text(encoding="utf-8")
    [code] = re.findall(rf"(?s)<!-- file: {name} -->\n```\w+\n(.*?)```", text)
    return str(code)


def new_provider(first_id: int = 1) -> Any:
    stand_in = runpy.run_path(str(REPOSITORY / "client/examples/provider.py"))
    provider = stand_in["Provider"](0, "", first_id)
    provider.server_close()
    return provider


class Tutorial:
    def __init__(self, twin: Twin, address: str, oracle: Oracle, log: Callable[..., None]) -> None:
        self.twin = twin
        self.oracle = oracle
        self.log = log
        self.shop = sluice.Shop(f"http://{address}", timeout=DEADLINE_S / 2)
        self.provider = new_provider()
        self.charges: dict[str, Charge] = {}
        # Each return that the shop has sent: its reference, its id and its goods.
        self.returns: list[tuple[str, str | None, Goods | None]] = []
        # The payments that staff must decide.
        self.unclear: list[Charge] = []
        # What the present request has beside its arguments.
        self.form = Form("", "", Goods())
        self.walks_away = False
        self.crashes = False
        code = printed_file("docs/start/tutorial.md", "shop.py")
        self.program = load(
            code, shop=self, provider=self.call_provider, print=lambda *_, **__: None
        )

    def click(self, form: Form, walks_away: bool = False) -> str | None:
        """Returns the payment to which the page links."""
        self.form = form
        self.walks_away = walks_away
        link = re.search(r"/pay/(\d+)", self.program["check_out"](form.cart, form.user, None))
        return link[1] if link else None

    def authorise(self, payment: str, form: Form, card: str | None, lapses: bool) -> None:
        record = self.provider.payments[payment]
        record |= {"state": "authorised", "card": "lapsing" if lapses else "good"}
        self.charges[payment] = Charge(payment, record["key"], form, card)

    def webhook(self, payment: str, crashes: bool = False) -> None:
        self.crashes = crashes
        try:
            self.program["settle"](payment)
        except InterruptedError:
            self.oracle.seen["crash"] += 1
        self.crashes = False

    def call_provider(self, call: str, **fields: object) -> dict[str, str]:
        if self.crashes and call in ("capture", "void"):
            raise InterruptedError
        return dict(self.provider.call_once(call, {key: str(it) for key, it in fields.items()}))

    def hold(self, cart: str, user: str, _: object, ticket: None) -> Held | Paid | Refused:
        brief = self.hold_briefly() if self.walks_away else None
        answer = brief or self.shop.hold(
            cart, user, self.form.goods, note=self.form.note, ticket=ticket
        )
        self.log(self.form, answer, "expires" if brief else "")
        assert not isinstance(answer, Waiting)
        if isinstance(answer, Held):
            self.oracle.held(self.form, answer.reference)
        else:
            self.oracle.refused(self.form, "paid" if isinstance(answer, Paid) else answer.reason)
        if brief:
            self.twin.perform(Expiry(brief.order))
            self.oracle.end_hold(self.oracle.carts[cart])
        return answer

    def hold_briefly(self) -> Held | None:
        """No other hold expires during the test. `Shop` has no option for the time."""
        items = [{"product": it, "quantity": units} for it, units in self.form.goods.items()]
        body = {"user": self.form.user, "items": items, "note": self.form.note}
        route = path("carts", self.form.cart)
        held = self.twin.call(Call("PUT", route, body | {"hold_ms": 1}))
        return Held(held["reference"], held["order"], 0) if is_success(held) else None

    def settle(self, reference: str, payment: str) -> Decision:
        charge = self.charges[payment]
        decision = self.shop.settle(reference, payment, keys=[charge.card] if charge.card else [])
        self.log(charge, decision)
        self.oracle.settled(charge, decision)
        if isinstance(decision, Unknown):
            self.unclear.append(charge)
        return decision

    def take_back(
        self,
        reference: str,
        name: str | None = None,
        goods: Goods | None = None,
        failed_payment: str | None = None,
    ) -> None:
        [sale] = [it for it in self.oracle.sales() if it.reference == reference]
        if failed_payment:
            result = self.shop.take_back(reference, failed_payment=failed_payment)
            self.log("failed", sale.form.cart, failed_payment, result)
            self.oracle.require(result == TakenBack(False), ONE_RETURN, sale, result)
            self.oracle.failed(sale)
            return
        self.returns.append((reference, name, goods))
        own_id = name or f"return:{reference}"
        answer = self.shop.take_back(reference, id=name, items=goods)
        repeated = answer.repeated if isinstance(answer, TakenBack) else None
        self.log("return", sale.form.cart, own_id, goods, repeated)
        self.oracle.taken_back(sale, own_id, goods, repeated)


class CarelessTutorial(Tutorial):
    """Decides each payment from the present state of its cart. The oracle must reject that."""

    def authorise(self, payment: str, form: Form, card: str | None, lapses: bool) -> None:
        super().authorise(payment, form, None, False)

    def settle(self, reference: str, payment: str) -> Decision:
        charge = self.charges[payment]
        decision: Decision = Refund("sold_out", "")
        match self.shop.show(charge.form.cart):
            case HeldCart(reference=str(newest)):
                decision = self.shop.settle(newest, payment)
            case PaidCart() as paid:
                decision = Sold(paid.order, True)
        self.log(charge, decision)
        self.oracle.settled(charge, decision)
        return decision

    def take_back(self, *_: object, **__: object) -> None:
        """It leaves the units of a voided payment sold."""

"""What the shop knows: its orders, its carts, and the steps that the first twin has answered."""

import time
from collections import Counter
from dataclasses import dataclass, field, replace

from programs import Json
from steps import Action, Call, Moment, Step, is_success, path, status_of
from twin import GROUP, Twin


@dataclass
class Order:
    id: str
    user: str
    # What the first twin has last shown.
    state: str = ""
    items: list[Json] = field(default_factory=list)
    reference: str = ""
    # An order that was never shown as a hold has a time in the past.
    deadline_ms: int = 1_700_000_000_000
    is_folded: bool = False

    def has_units(self) -> bool:
        return self.state in ("reserved", "confirmed")

    def left(self, *, drawn: bool = False) -> list[Json]:
        """The items that have not come back."""
        items = [it for it in self.items if it["drawn"] == drawn]
        units = {it["product"]: it["quantity"] - int(it["returned"]) for it in items}
        return [{"product": name, "quantity": left} for name, left in units.items() if left]


@dataclass
class Cart:
    name: str
    user: str
    # The last one that the shop has given out.
    revision: int = 0
    order: Order | None = None
    has_ticket: bool = False
    # Those that the shop may still pay, with the newest one last.
    references: list[str] = field(default_factory=list)
    # The one that it held when the cluster was lost.
    lost_reference: str = ""
    # The reference and the payment that have bought it.
    sale: Json = field(default_factory=dict)
    # The body of the last request that the first twin has applied.
    accepted: Json = field(default_factory=lambda: {"revision": 0})
    # No event has a revision. So this is that of the backup, until a request after the restore.
    restored_revision: int = 0

    def is_held(self) -> bool:
        return self.order is not None and self.order.state == "reserved"

    def payable_references(self) -> list[str]:
        """Without its own hold, the restored twin rightly answers a lost one with `unknown`."""
        held = self.order.reference if self.order and self.is_held() else ""
        return [it for it in self.references if it != self.lost_reference or it == held]

    def is_new_after_restore(self, body: Json) -> bool:
        """Whether only the restored twin applies this request, which is late for the others."""
        is_paid = self.order is not None and self.order.state == "confirmed"
        if is_paid or body["revision"] >= self.accepted["revision"]:
            return False
        if body["revision"] == self.restored_revision:
            return contents(body) == contents(self.accepted)
        return bool(body["revision"] > self.restored_revision)


@dataclass(frozen=True)
class SentRequest:
    """A request that the shop may send again."""

    kind: str
    call: Call
    subject: Order | Cart | None
    # Without an event, its outcome is remembered only like that of a refusal.
    has_event: bool


class Books:
    def __init__(self, twin: Twin) -> None:
        self.twin = twin
        self.steps: list[Step] = []
        self.successes: Counter[str] = Counter()
        self.orders: dict[str, Order] = {}
        self.carts: list[Cart] = []
        self.sent: list[SentRequest] = []
        # The present file of each drop.
        self.drops: dict[str, str] = {}
        self.is_after_outage = False
        self.night_sequence = 0
        self.lapsed: frozenset[str] = frozenset()
        self.night_users: dict[str, str] = {}

    def record(self, kind: str, action: Action) -> Json:
        answer = self.twin.perform(action)
        if "sequence" in answer:
            # No two holds may begin in the same millisecond, which tells them apart.
            time.sleep(0.001)
        step = Step(kind, action, answer, self.night_sequence, self.lapsed, self.night_users)
        self.steps.append(step)
        self.successes[kind] += is_success(answer)
        return answer

    def require(self, kind: str, action: Action) -> Json:
        answer = self.record(kind, action)
        assert is_success(answer), f"the first twin has answered {action} with {answer}"
        return answer

    def expect_of_restored(self, kind: str, call: Call, fields: Json) -> None:
        self.record(kind, Moment.ASIDE)
        self.steps[-1] = replace(self.steps[-1], if_restored=(call, fields))

    def note_backup(self) -> None:
        for cart in self.carts:
            cart.restored_revision = cart.accepted["revision"]

    def note_outage(self) -> None:
        self.is_after_outage = True
        for cart in self.carts:
            if cart.is_held():
                cart.lost_reference = cart.references[-1]

    def record_request(self, kind: str, call: Call, subject: Order | Cart | None) -> Json:
        if isinstance(subject, Cart):
            return self.record_for_cart(kind, call, subject)
        return self.record(kind, call)

    def record_for_cart(self, kind: str, call: Call, cart: Cart) -> Json:
        """If the restored twin cannot know that a copy is late, the others get it as a new edit."""
        sent = call
        if self.is_after_outage and call.method == "PUT" and cart.is_new_after_restore(call.body):
            kind = "late copy after the restore"
            cart.revision += 1
            sent = replace(call, body=call.body | {"revision": cart.revision})
        answer = self.record(kind, sent)
        if answer.get("status") == "sold":
            cart.sale = {name: call.body[name] for name in ("reference", "payment")}
        if answer.get("status") == "reserved" and "reference" in answer:
            cart.references.append(answer["reference"])
        if call.method == "PUT" and answer.get("status") in ("reserved", "cancelled"):
            cart.accepted = sent.body
            if self.is_after_outage:
                cart.restored_revision = call.body["revision"]
        if self.is_after_outage:
            revision = {"revision": str(cart.restored_revision)} if "revision" in answer else {}
            self.steps[-1] = replace(self.steps[-1], if_restored=(call, answer | revision))
        return answer

    def send(self, kind: str, call: Call, subject: Order | Cart | None = None) -> Json:
        """Sends a request that can be repeated, and reads what has become of its order."""
        answer = self.record_request(kind, call, subject)
        assert answer.get("code") != "invalid", (call, answer)
        if all(sent.call != call for sent in self.sent):
            has_event = is_success(answer) and answer.get("sequence", "0") != "0"
            has_event |= status_of(answer) in ("sold", "refund")
            self.sent.append(SentRequest(kind, call, subject, has_event))
        names_order = answer.get("status") in ("reserved", "sold") and "order" in answer
        if isinstance(subject, Cart) and names_order:
            new = Order(answer["order"], subject.user)
            subject.order = self.orders.get(new.id, new)
        order = order_of(subject)
        if order and (order.state or is_success(answer)):
            self.successes[f"{kind} of a folded order"] += order.is_folded and is_success(answer)
            self.show(order)
        return answer

    def send_again(self, sent: SentRequest) -> None:
        self.send(f"repeated {sent.kind}", sent.call, sent.subject)

    def show(self, order: Order) -> None:
        shown = self.record("show", Call("GET", path("reservations", order.id, "items")))
        order.state = status_of(shown)
        order.user = shown.get("user", order.user)
        order.reference = shown.get("reference", "")
        order.items = shown.get("items", [])
        order.deadline_ms = int(shown.get("deadline_ms", 0)) or order.deadline_ms
        self.orders[order.id] = order

    def last_sequence(self) -> int:
        return int(self.twin.call(Call("GET", GROUP))["last"])

    def close_day(self) -> None:
        """The retention time ends, so the shop no longer asks about refusals and unpaid orders."""
        self.night_sequence = self.last_sequence()
        self.lapsed |= {order.id for order in self.orders.values() if not order.has_units()}
        self.night_users = self.night_users | {it.id: it.user for it in self.orders.values()}
        self.orders = {order.id: order for order in self.orders.values() if order.has_units()}
        for order in self.orders.values():
            order.is_folded = order.state == "confirmed"
        self.carts = [it for it in self.carts if is_lasting(it)]
        for cart in self.carts:
            del cart.references[:-1]
        self.sent = [it for it in self.sent if it.has_event and is_lasting(it.subject)]


def contents(body: Json) -> tuple[str, dict[str, int]] | None:
    units = {it["product"]: it["quantity"] for it in body["items"]}
    return (body["user"], units) if units else None


def order_of(subject: Order | Cart | None) -> Order | None:
    return subject.order if isinstance(subject, Cart) else subject


def is_lasting(subject: Order | Cart | None) -> bool:
    order = order_of(subject)
    return order.has_units() if order else subject is None

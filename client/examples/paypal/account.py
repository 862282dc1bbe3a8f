"""The orders of a merchant, their money, and what each step adds to the events and to the activity download."""

import copy
import secrets
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal

from schema import Json, Refusal

COLUMNS = [
    *("Date", "Time", "TimeZone", "Type", "Status", "Currency", "Gross"),
    *("Transaction ID", "Reference Txn ID", "Invoice Number", "Custom Number"),
]


def new_id() -> str:
    return "".join(secrets.choice("0123456789ABCDEFGHJKLMNPRSTUVWXY") for _ in range(17))


@dataclass
class Order:
    url: str
    request: Json
    id: str = field(default_factory=new_id)
    status: str = "PAYER_ACTION_REQUIRED"
    # What the buyer has paid with.
    wallet: str = ""
    authorization: Json = field(default_factory=dict)
    capture: Json = field(default_factory=dict)
    refunds: list[Json] = field(default_factory=list)

    @property
    def unit(self) -> Json:
        return {"reference_id": "default", **self.request["purchase_units"][0]}

    def show(self) -> Json:
        lists = {"authorizations": [self.authorization], "captures": [self.capture], "refunds": self.refunds}
        payments = {name: it for name, it in lists.items() if any(it)}
        links = [{"rel": "self", "href": f"{self.url}/v2/checkout/orders/{self.id}", "method": "GET"}]
        if self.status == "PAYER_ACTION_REQUIRED":
            links.append({"rel": "payer-action", "href": f"{self.url}/checkoutnow?token={self.id}", "method": "GET"})
        units = [self.unit | ({"payments": payments} if payments else {})]
        order = {"id": self.id, "intent": self.request["intent"], "status": self.status}
        return order | {"purchase_units": units, "links": links}

    def show_step(self, step: Json) -> Json:
        return step | {"supplementary_data": {"related_ids": {"order_id": self.id}}}

    def new_step(self, status: str) -> Json:
        names = {name: it for name, it in self.unit.items() if name in ("amount", "invoice_id", "custom_id")}
        return {"id": new_id(), "status": status, **names}


class Account:
    def __init__(self, url: str, send: Callable[[Json], None]) -> None:
        self.url, self.send = url, send
        self.orders: list[Order] = []
        # By their own ids, and by those of their authorisations and captures.
        self.known: dict[tuple[str, str], Order] = {}
        self.rows: list[tuple[Order, Json, str, str, datetime]] = []

    def find(self, kind: str, name: str) -> Order:
        if (kind, name) not in self.known:
            raise Refusal(404, "INVALID_RESOURCE_ID")
        return self.known[kind, name]

    def create(self, request: Json) -> Order:
        if not Decimal(request["purchase_units"][0]["amount"]["value"]):
            raise Refusal(422, "CANNOT_BE_ZERO_OR_NEGATIVE")
        order = Order(self.url, request)
        self.orders.append(order)
        self.known["orders", order.id] = order
        return order

    def approve(self, order: Order, wallet: str) -> None:
        if order.status != "COMPLETED":
            order.status, order.wallet = "APPROVED", wallet
            self.tell("CHECKOUT.ORDER.APPROVED", "checkout-order", order.show())

    def charge(self, order: Order, intent: str) -> None:
        """Authorises or captures an order."""
        invoice = order.unit.get("invoice_id")
        if order.request["intent"] != intent:
            raise Refusal(422, "ACTION_DOES_NOT_MATCH_INTENT")
        if order.status == "COMPLETED":
            raise Refusal(422, f"ORDER_ALREADY_{intent}D")
        if order.status != "APPROVED":
            raise Refusal(422, "ORDER_NOT_APPROVED")
        if order.wallet == "declined":
            raise Refusal(422, "INSTRUMENT_DECLINED")
        if invoice and any(it.capture.get("invoice_id") == invoice for it in self.orders):
            raise Refusal(422, "DUPLICATE_INVOICE_ID")
        order.status = "COMPLETED"
        if intent == "CAPTURE":
            return self.take_money(order)
        order.authorization = order.new_step("CREATED")
        self.known["authorizations", order.authorization["id"]] = order
        self.note(order, order.authorization, "General Authorization", "")
        self.tell("PAYMENT.AUTHORIZATION.CREATED", "authorization", order.show_step(order.authorization))

    def capture(self, order: Order) -> None:
        if order.authorization["status"] != "CREATED":
            raise Refusal(422, "AUTHORIZATION_ALREADY_CAPTURED" if order.capture else "AUTHORIZATION_VOIDED")
        if order.wallet == "lapsing":
            raise Refusal(422, "AUTHORIZATION_EXPIRED")
        order.authorization["status"] = "CAPTURED"
        self.take_money(order)

    def take_money(self, order: Order) -> None:
        order.capture = order.new_step("PENDING" if order.wallet == "slow" else "COMPLETED")
        self.known["captures", order.capture["id"]] = order
        self.note(order, order.capture, "Express Checkout Payment", order.authorization.get("id", ""))
        self.tell(f"PAYMENT.CAPTURE.{order.capture['status']}", "capture", order.show_step(order.capture))

    def decide(self, order: Order, status: str) -> None:
        """Completes or declines a capture that is pending."""
        if order.capture["status"] != "PENDING":
            raise Refusal(422, "CAPTURE_STATUS_NOT_VALID")
        order.capture["status"] = status
        self.tell(f"PAYMENT.CAPTURE.{status}", "capture", order.show_step(order.capture))

    def void(self, order: Order) -> None:
        if order.authorization["status"] != "CREATED":
            raise Refusal(422, "PREVIOUSLY_CAPTURED" if order.capture else "PREVIOUSLY_VOIDED")
        order.authorization["status"] = "VOIDED"
        self.tell("PAYMENT.AUTHORIZATION.VOIDED", "authorization", order.show_step(order.authorization))

    def refund(self, order: Order, value: str | None, event: str = "REFUNDED") -> Json:
        """Without a value, all that is left goes back."""
        if order.capture["status"] not in ("COMPLETED", "PARTIALLY_REFUNDED"):
            raise Refusal(422, "CAPTURE_FULLY_REFUNDED" if order.refunds else "REFUND_NOT_ALLOWED")
        amount = order.capture["amount"]
        left = Decimal(amount["value"]) - sum(Decimal(it["amount"]["value"]) for it in order.refunds)
        if Decimal(value or left) > left:
            raise Refusal(422, "REFUND_AMOUNT_EXCEEDED")
        order.capture["status"] = "REFUNDED" if Decimal(value or left) == left else "PARTIALLY_REFUNDED"
        up = {"rel": "up", "href": f"{self.url}/v2/payments/captures/{order.capture['id']}", "method": "GET"}
        refund = order.new_step("COMPLETED") | {"amount": amount | {"value": value or str(left)}, "links": [up]}
        order.refunds.append(refund)
        self.note(order, refund, "Payment Refund" if event == "REFUNDED" else "Chargeback", order.capture["id"])
        self.tell(f"PAYMENT.CAPTURE.{event}", "refund", refund)
        return refund

    def tell(self, event_type: str, resource_type: str, resource: Json) -> None:
        event = {"id": f"WH-{new_id()}", "event_type": event_type, "resource_type": resource_type}
        self.send(event | {"resource": copy.deepcopy(resource)})

    def note(self, order: Order, step: Json, kind: str, before: str) -> None:
        self.rows.append((order, step, kind, before, datetime.now(UTC)))

    def activity(self) -> list[list[str]]:
        rows, words = [COLUMNS], {"CREATED": "Pending", "PENDING": "Pending", "VOIDED": "Voided", "DECLINED": "Denied"}
        for order, step, kind, before, time in self.rows:
            amount, sign = step["amount"], "-" if step in order.refunds else ""
            row = [f"{time:%m/%d/%Y}", f"{time:%T}", "GMT", kind, words.get(step["status"], "Completed")]
            row += [amount["currency_code"], sign + amount["value"], step["id"], before]
            rows.append([*row, step.get("invoice_id", ""), step.get("custom_id", "")])
        return rows

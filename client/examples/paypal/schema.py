"""The part of PayPal's API description that the stand-in takes: Orders 2.32, Payments 2.12, Webhooks 1.11.

A dict is an object, whose names with `!` are required. A list is an array, a number the longest
length of a string, a tuple its possible values, and a string its pattern.
"""

import re
from typing import Any

type Json = dict[str, Any]
type Schema = dict[str, Schema] | list[Schema] | tuple[str, ...] | int | str | type

URL = "https?://.+"
MONEY: Schema = {"currency_code!": "[A-Z]{3}", "value!": r"\d+(\.\d\d?)?"}
UNIT: Schema = {"reference_id": 256, "amount!": MONEY, "description": 3000, "custom_id": 255, "invoice_id": 127}
EXPERIENCE: Schema = {
    "brand_name": 127,
    "return_url": URL,
    "cancel_url": URL,
    "user_action": ("CONTINUE", "PAY_NOW"),
    "shipping_preference": ("GET_FROM_FILE", "NO_SHIPPING", "SET_PROVIDED_ADDRESS"),
    "payment_method_preference": ("UNRESTRICTED", "IMMEDIATE_PAYMENT_REQUIRED"),
}
ORDER: Schema = {
    "intent!": ("CAPTURE", "AUTHORIZE"),
    "purchase_units!": [UNIT],
    "payment_source": {"paypal": {"experience_context": EXPERIENCE}},
}
CAPTURE: Schema = {"final_capture": bool, "note_to_payer": 255, "soft_descriptor": 22}
REFUND: Schema = {"amount": MONEY, "note_to_payer": 255}
SIGNATURE: Schema = {
    "auth_algo!": 100,
    "cert_url!": 500,
    "transmission_id!": 50,
    "transmission_sig!": 500,
    "transmission_time!": 100,
    "webhook_id!": 50,
    "webhook_event!": dict,
}


class Refusal(Exception):
    def __init__(self, status: int, issue: str, field: str = "") -> None:
        names = {400: "INVALID_REQUEST", 401: "AUTHENTICATION_FAILURE", 404: "RESOURCE_NOT_FOUND"}
        detail = {"issue": issue} | ({"field": field} if field else {})
        name = names.get(status, "UNPROCESSABLE_ENTITY")
        self.status = status
        self.body = {"name": name, "message": issue, "debug_id": "stand-in", "details": [detail]}


def check(value: object, schema: Schema, path: str = "") -> None:
    match schema, value:
        case dict(), dict():
            for name in value:
                if name not in schema and f"{name}!" not in schema:
                    raise Refusal(400, "NOT_SUPPORTED", f"{path}/{name}")
            for name, part in schema.items():
                if (field := name.removesuffix("!")) in value:
                    check(value[field], part, f"{path}/{field}")
                elif field != name:
                    raise Refusal(400, "MISSING_REQUIRED_PARAMETER", f"{path}/{field}")
        case [part], [only] if isinstance(schema, list):
            check(only, part, f"{path}/0")
        case int(), str() if 0 < len(value) <= schema:
            pass
        case tuple(), str() if value in schema:
            pass
        case str(), str() if re.fullmatch(schema, value):
            pass
        case type(), _ if isinstance(value, schema):
            pass
        case _:
            raise Refusal(400, "INVALID_PARAMETER_VALUE", path)

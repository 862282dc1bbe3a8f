"""Reads from the types of Stripe's library which parameters and events its API has."""

import re
import sys
from collections.abc import Iterator
from functools import cache
from types import SimpleNamespace
from typing import (
    Any,
    Literal,
    NotRequired,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

import stripe
from stripe import params
from typing_extensions import is_typeddict

# The endpoints of the mock. `ID` stands for that of a payment.
PARAMETERS = {
    "GET checkout/sessions": params.checkout.SessionListParams,
    "POST checkout/sessions": params.checkout.SessionCreateParams,
    "GET disputes": params.DisputeListParams,
    "GET payment_intents": params.PaymentIntentListParams,
    "GET payment_intents/ID": params.PaymentIntentRetrieveParams,
    "POST payment_intents/ID": params.PaymentIntentModifyParams,
    "POST payment_intents/ID/cancel": params.PaymentIntentCancelParams,
    "POST payment_intents/ID/capture": params.PaymentIntentCaptureParams,
    "POST refunds": params.RefundCreateParams,
}


def refused_parameter(method: str, path: list[str], form: dict[str, str]) -> str | None:
    """Returns the first name, such as `line_items[0][price]`, that the types lack or whose value they exclude."""
    endpoint = "/".join("ID" if it.startswith("pi_") else it for it in path)
    for name, value in form.items():
        if not accepts(PARAMETERS[f"{method} {endpoint}"], re.findall(r"[^\[\]]+", name), value):
            return name
    return None


def has_event(kind: str) -> bool:
    """The type also allows any other text, so this looks only at its literals."""
    [kinds] = get_args(fields_of(params.WebhookEndpointCreateParams)["enabled_events"])
    return any(kind in get_args(it) for it in alternatives(kinds))


def accepts(hint: Any, steps: list[str], value: str) -> bool:
    return any(accepts_as(it, steps, value) for it in alternatives(hint))


def accepts_as(hint: Any, steps: list[str], value: str) -> bool:
    origin, arguments = get_origin(hint), get_args(hint)
    if not steps:
        return value in arguments if origin is Literal else origin is None and not is_typeddict(hint)
    step, *rest = steps
    if is_typeddict(hint):
        return step in fields_of(hint) and accepts(fields_of(hint)[step], rest, value)
    return (origin is dict or (origin is list and step.isdigit())) and accepts(arguments[-1], rest, value)


def alternatives(hint: Any) -> Iterator[Any]:
    if get_origin(hint) in (Union, NotRequired):
        for it in get_args(hint):
            yield from alternatives(it)
    else:
        yield hint


@cache
def fields_of(hint: type) -> dict[str, Any]:
    """The library sends its own options as headers."""
    options = stripe.RequestOptions.__annotations__
    fields = {name: it for name, it in hint.__annotations__.items() if name not in options}
    return get_type_hints(SimpleNamespace(__annotations__=fields), vars(sys.modules[hint.__module__]))

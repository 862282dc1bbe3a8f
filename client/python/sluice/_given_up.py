"""Keeps a delayed hold from undoing a later one: see docs/reference/http.md.

Each request with holds has a random number. If a hold gets no answer, the next request for its cart
lists this number, and the node gives that attempt up first.
"""

from collections import OrderedDict
from collections.abc import Iterable
from os import urandom

from ._request import Request
from ._shop_call import ShopCall

CARTS_MAX = 10_000
ATTEMPTS_MAX = 32
# For each cart, the attempts that no request is about to give up.
UNANSWERED: OrderedDict[str, tuple[str, ...]] = OrderedDict()


def attempt_headers(holds: Iterable[ShopCall]) -> str:
    """Call this when the holds leave together."""
    attempt = urandom(8).hex()
    given_up: set[str] = set()
    for hold in holds:
        hold.attempt = attempt
        if UNANSWERED or hold.given_up:
            hold.given_up += UNANSWERED.pop(hold.cart, ())
            given_up.update(hold.given_up)
    headers = f"Sluice-Attempt: {attempt}\r\n"
    return f"{headers}Sluice-Given-Up: {','.join(given_up)}\r\n" if given_up else headers


def note_failure(hold: Request, was_sent: bool) -> None:
    if type(hold) is not ShopCall or not hold.attempt:
        return
    attempts = (*hold.given_up, hold.attempt) if was_sent else hold.given_up
    hold.attempt, hold.given_up = "", ()
    if attempts:
        UNANSWERED[hold.cart] = attempts[-ATTEMPTS_MAX:]
    if len(UNANSWERED) > CARTS_MAX:
        UNANSWERED.popitem(last=False)

"""Keeps a delayed hold from undoing a later one: see docs/reference/http.md.

Each request with holds has a random number. If a hold gets no answer, the next request for its cart
lists this number, and the node gives that attempt up first.
"""

from collections import OrderedDict
from collections.abc import Iterable
from os import urandom

from ._request import Request
from ._short_calls import HOLD_PURCHASE, ShortCall

CARTS_MAX = 10_000
ATTEMPTS_MAX = 32
# For each cart, the attempts that no request is about to give up.
UNANSWERED: OrderedDict[str, tuple[str, ...]] = OrderedDict()


def attempt_headers(requests: Iterable[Request]) -> str:
    """Call this when the requests leave together."""
    attempt = ""
    given_up: set[str] = set()
    for hold in requests:
        if type(hold) is ShortCall and hold.route is HOLD_PURCHASE:
            hold.attempt = attempt = attempt or urandom(8).hex()
            if UNANSWERED or hold.given_up:
                hold.given_up += UNANSWERED.pop(hold.cart, ())
                given_up.update(hold.given_up)
    headers = attempt and f"Sluice-Attempt: {attempt}\r\n"
    return f"{headers}Sluice-Given-Up: {','.join(given_up)}\r\n" if given_up else headers


def note_failure(hold: Request, was_sent: bool) -> None:
    if type(hold) is not ShortCall or not hold.attempt:
        return
    attempts = (*hold.given_up, hold.attempt) if was_sent else hold.given_up
    hold.attempt, hold.given_up = "", ()
    if attempts:
        UNANSWERED[hold.cart] = attempts[-ATTEMPTS_MAX:]
    if len(UNANSWERED) > CARTS_MAX:
        UNANSWERED.popitem(last=False)

"""What a door says about a request, and the way to its waiting rooms."""

from collections.abc import Container, Iterable
from hashlib import sha256
from typing import Any
from urllib.parse import quote

from django.urls import reverse
from sluice import shop as results

from .client import client

# While Sluice is away, the basket of an admitted buyer loads this much later.
READ_TIMEOUT_SECONDS = 3
# The tickets with which the checkout has last sent the buyer to a room.
SESSION_KEY = "sluice_sent_with"


def has_badge(request: Any) -> bool:
    return "Sluice-Visitor" in request.headers


def tickets(request: Any) -> str:
    return str(getattr(request, "headers", {}).get("Sluice-Tickets", ""))


def rooms_with_turns(skus: Iterable[str], asked: Container[str]) -> set[str]:
    """The rooms of these products, if all give turns. Any other room allows only one hold."""
    turns = {}
    for sku in skus:
        offer = client().show_available(sku, timeout=READ_TIMEOUT_SECONDS)
        terms = offer.deal if offer and sku in asked else offer
        if terms and terms.room:
            turns[terms.room] = terms.turn_ms
    return set(turns) if all(turns.values()) else set()


def admission(request: Any, skus: Iterable[str], asked: Container[str]) -> str | None:
    """An id of the admission that gives these products their turn. All her tabs have the same."""
    turn = request.headers.get("Sluice-Turn")
    for room in sorted(rooms_with_turns(skus, asked)) if turn else ():
        if request.headers.get("Sluice-Room", room) == room:
            return sha256(f"{room} {turn}".encode()).hexdigest()[:32]
    return None


def waiting_page(request: Any, refused: results.Refused) -> str | None:
    """The address of the room that can help. It leads on to the checkout."""
    if not refused.wait_path:
        return None
    back = quote(reverse("checkout:index"))
    # A room without turns sends her back with a used ticket, unless it is asked for a new one.
    sent = tickets(request)
    if sent and sent == request.session.get(SESSION_KEY):
        return f"{refused.wait_path}?again&to={back}"
    return f"{refused.wait_path}?to={back}"


def note_redirect(request: Any) -> bool:
    """Returns false if one would be in vain: she has passed no proxy, or has just come back from
    the room without a new ticket."""
    if not has_badge(request) and "X-Forwarded-For" not in request.headers:
        return False
    if request.session.pop(SESSION_KEY, None) == tickets(request):
        return False
    request.session[SESSION_KEY] = tickets(request)
    return True

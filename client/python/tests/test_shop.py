"""The tests of a shop, as the manual shows them. They need SLUICE_BINARY."""

from unittest.mock import create_autospec

import pytest
import sluice
from opentelemetry.sdk.trace import TracerProvider
from sluice.testing import Server


def checkout(shop: sluice.Shop, cart: str, user: str) -> type:
    held = shop.hold(cart, user, {"SNK-AIR-42": 1})
    return type(shop.settle(held.reference, "pi_1") if held else held)


@pytest.mark.parametrize("user", ["ada", "bob"])
def test_each_test_has_its_own_node(sluice_client, sluice_shop, user):
    sluice_client.put_product("SNK-AIR-42", stock=1)
    assert [checkout(sluice_shop, cart, user) for cart in "AB"] == [sluice.Sold, sluice.Refused]
    listing = sluice_client.list_product_reservations("SNK-AIR-42")
    assert [it.user for it in listing] == [user]
    assert listing.remembers_from_ms is not None


def test_results_can_be_constructed():
    shop = create_autospec(sluice.Shop, instance=True)
    shop.hold.return_value = sluice.Refused("sold_out", "Sorry, this is sold out.")
    assert checkout(shop, "A", "ada") is sluice.Refused
    assert not sluice.Answer(status="insufficient", ok=False, id="A-1")
    assert (sluice.Product(free=3).sold, sluice.Sale(sale="drop").keys) == (0, ())


def test_an_event_has_the_trace_of_the_current_span(sluice_client, sluice_shop):
    sluice_client.put_product("SNK-AIR-42", stock=2)
    sluice_client.create_group("orders", kinds=["confirmed"])
    with TracerProvider().get_tracer("shop").start_as_current_span("checkout") as span:
        checkout(sluice_shop, "A", "ada")
    checkout(sluice_shop, "B", "bob")
    events, context = sluice_client.poll("orders", 1).events, span.get_span_context()
    expected = f"00-{context.trace_id:032x}-{context.span_id:016x}-{context.trace_flags:02x}"
    assert [event.traceparent for event in events] == [expected, None]


def test_a_program_that_does_not_start_is_named():
    for binary in ("no-such-sluice", "false"):
        with pytest.raises(RuntimeError, match=binary):
            Server(binary)

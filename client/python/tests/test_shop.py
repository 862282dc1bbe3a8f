"""The tests of a shop, as the manual shows them. They need SLUICE_BINARY."""

from unittest.mock import create_autospec

import pytest
import sluice
from opentelemetry.sdk.trace import TracerProvider
from sluice.testing import Server


def checkout(client: sluice.Client, user: str) -> str:
    hold = client.reserve("SNK-AIR-42", user)
    return client.confirm(hold.id).status if hold.ok else hold.status


@pytest.mark.parametrize("user", ["ada", "bob"])
def test_each_test_has_its_own_node(sluice_client, user):
    sluice_client.put_product("SNK-AIR-42", stock=1)
    assert [checkout(sluice_client, user) for _ in range(2)] == ["confirmed", "insufficient"]
    listing = sluice_client.list_product_reservations("SNK-AIR-42")
    assert [it.user for it in listing] == [user]
    assert listing.remembers_from_ms is not None


def test_results_can_be_constructed():
    client = create_autospec(sluice.Client, instance=True)
    client.reserve.return_value = sluice.Answer(status="sold_out", ok=False, id="A-1")
    assert checkout(client, "ada") == "sold_out"
    assert (sluice.Product(free=3).sold, sluice.Sale(sale="drop").keys) == (0, ())


def test_an_event_has_the_trace_of_the_current_span(sluice_client):
    sluice_client.put_product("SNK-AIR-42", stock=2)
    sluice_client.create_group("orders", kinds=["confirmed"])
    with TracerProvider().get_tracer("shop").start_as_current_span("checkout") as span:
        checkout(sluice_client, "ada")
    checkout(sluice_client, "bob")
    events, context = sluice_client.poll("orders", 1).events, span.get_span_context()
    expected = f"00-{context.trace_id:032x}-{context.span_id:016x}-{context.trace_flags:02x}"
    assert [event.traceparent for event in events] == [expected, None]


def test_a_program_that_does_not_start_is_named():
    for binary in ("no-such-sluice", "false"):
        with pytest.raises(RuntimeError, match=binary):
            Server(binary)

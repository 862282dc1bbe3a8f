"""Each result of `Shop` and `AsyncShop`, from a real node."""

import asyncio
import socket
import socketserver
import threading
import time
from contextlib import closing
from dataclasses import replace
from unittest.mock import ANY, create_autospec

import pytest
import sluice
from sluice import _reply, _sockets
from sluice import shop as results
from sluice.testing import Server

DROP = """
drop = "sneakers"
products.SHOE = { stock = 3, limit = 2, hold = "10m" }
[groups.orders]
"""


class Awaited:
    """Lets the same test use `AsyncShop`."""

    def __init__(self, url, runner):
        self.shop, self.runner = sluice.AsyncShop(url, timeout=60), runner

    def __getattr__(self, name):
        call = getattr(self.shop, name)
        return lambda *arguments, **options: self.runner.run(call(*arguments, **options))


@pytest.fixture(params=["plain", "async"])
def shop(request, sluice_server):
    with asyncio.Runner() as runner:
        url = sluice_server.url
        shop = sluice.Shop(url, timeout=60) if request.param == "plain" else Awaited(url, runner)
        with closing(shop):
            yield shop


@pytest.fixture
def drop(tmp_path):
    (tmp_path / "drop.toml").write_text(DROP)
    return tmp_path / "drop.toml"


def test_a_purchase_builds_no_answer(shop, sluice_server, drop, monkeypatch):
    sluice_server.apply(drop, start=True)
    with monkeypatch.context() as patch:
        patch.setattr(_reply, "ANSWERS", None)
        reference = buy_and_return(shop)
    events, stop = [], threading.Event()

    def handle(event):
        events.append(event)
        if len(events) == 4:
            stop.set()

    shop.consume("orders", handle, stop=stop)
    sequences = [event.sequence for event in events]
    order, ids = ("A/1#1", "ada", "SHOE"), (reference, "pi_1")
    assert events == [
        results.ItemSold(sequences[0], *order, 2, "gift", *ids, drop="sneakers"),
        results.RefundDue(sequences[1], reference, "pi_2", "paid_twice"),
        results.ItemReturned(sequences[2], *order, 1, None, *ids, drop="sneakers"),
        results.ItemReturned(sequences[3], *order, 1, None, *ids, drop="sneakers"),
    ]


def buy_and_return(shop):
    assert shop.offer("SHOE") == results.OnSale(units=3, limit=2, deal=ANY)
    assert shop.show("A/1") == results.EmptyCart()
    held = shop.hold("A/1", "ada", {"SHOE": 2}, note="gift")
    assert held and held == shop.hold("A/1", "ada", [("SHOE", 2)], note="gift")
    assert held.items == (results.CartItem("SHOE", 2, "sneakers"),)
    reference, order = held.reference, ("A/1#1", "ada", held.items, "gift")
    assert shop.show("A/1") == results.HeldCart(reference, *order, held.deadline_ms)
    refused = shop.hold("B", "bob", {"SHOE": 2})
    assert not refused
    assert refused.items == (results.RefusedItem("SHOE", "insufficient", 1, binds="stock"),)
    assert shop.paying(reference).deadline_ms > held.deadline_ms

    assert [shop.settle(reference, "pi_1").repeated for _ in range(2)] == [False, True]
    assert shop.settle(reference, "pi_2").reason == "paid_twice"
    for it in (shop.hold("A/1", "ada", {"SHOE": 2}), shop.release("A/1", "ada"), shop.paying(reference)):
        assert isinstance(it, results.Paid) and not it

    for repeated in (False, True):
        assert shop.take_back(reference, items={"SHOE": 1}, id="R-1") == results.TakenBack(repeated)
        assert shop.take_back(reference, items={"SHOE": 2}, id="R-2").reason == "not_sold"
    assert shop.settle(reference, "pi_1").returned_units == 1
    assert shop.show("A/1") == results.PaidCart(reference, "pi_1", *order, {"SHOE": 1})
    assert shop.take_back(reference, write_off=True)
    assert shop.settle(reference, "pi_1") == results.Returned("A/1#1", ANY, payment_failed=False)
    assert shop.offer("SHOE").units == 2
    return reference


def test_a_refusal_says_why(shop, sluice_server, sluice_client, drop):
    def refusals():
        both = shop.offer("SHOE"), shop.hold("C", "cleo", {"SHOE": 1})
        assert not any(both) and all(it.message for it in both)
        return [(it.reason, it.opens_ms) for it in both]

    assert refusals() == [("unknown_product", None)] * 2
    sluice_server.apply(drop)
    assert refusals() == [("not_open", None)] * 2
    assert not sluice_client.explain_purchase("cleo", "SHOE")
    sluice_server.apply(drop, start=True)
    assert sluice_client.explain_purchase("cleo", "SHOE")
    sluice_client.pause_drop("sneakers")
    assert refusals() == [("paused", None)] * 2
    sluice_client.resume_drop("sneakers")
    ada, bob = shop.hold("A", "ada", {"SHOE": 2}), shop.hold("B", "bob", {"SHOE": 1}, revision=2)
    assert refusals() == [("all_held", None), ("insufficient", None)]
    assert shop.release("B", "bob", revision=1).reason == "changed"
    assert shop.release("B", "bob") == results.Released()
    assert isinstance(shop.paying(bob.reference), results.NotHeld)
    assert isinstance(shop.settle(bob.reference, "pi_1"), results.Sold)
    assert isinstance(shop.settle(ada.reference, "pi_2"), results.Sold)
    assert shop.offer("SHOE").reason == "sold_out"

    opens_ms = int(time.time() + 3600) * 1000
    sluice_client.put_product("LATER", stock=1, opens_ms=opens_ms)
    assert shop.offer("LATER").opens_ms == shop.hold("D", "dan", {"LATER": 1}).opens_ms == opens_ms
    drop.write_text('drop = "line"\nproducts.BOOT.stock = 1\n[waiting_room]')
    sluice_server.apply(drop, start=True)
    assert shop.offer("BOOT").needs_ticket


def test_a_payment_of_another_cluster_is_unknown(shop, sluice_server, drop):
    with Server() as other, sluice.Shop(other.url, timeout=60) as elsewhere:
        other.apply(drop, start=True)
        reference = elsewhere.hold("A", "ada", {"SHOE": 1}).reference
    sluice_server.apply(drop, start=True)
    assert shop.settle(reference, "pi_1") == results.Unknown("lost", ANY)


def test_only_an_item_that_asks_gets_the_deal(shop, sluice_server, sluice_client, drop):
    def ask(user):
        return shop.hold(user, user, {"POT": 2, "TEA": 1}, deals=["POT"])

    for product in ("POT", "TEA"):
        sluice_client.put_product(product, stock=100)
    early = shop.hold("early", "eve", {"POT": 40})
    assert (ask("ada").reason, shop.offer("TEA").deal) == ("closed", None)
    slot = int(time.time() // 60) * 60
    drop.write_text(f"""
        drop = "pots"
        opens = "{time.strftime("%FT%TZ", time.gmtime(slot))}"
        slots = ["every 2h for 1h"]
        usual_orders = true
        products.POT = {{ quota = 3, limit = 2 }}""")
    sluice_server.apply(drop)
    slot_ms = slot * 1000
    assert shop.hold("early", "eve", {"POT": 40}) == early
    assert early.items == (results.CartItem("POT", 40),)
    items = (results.CartItem("POT", 2, "pots", slot_ms), results.CartItem("TEA", 1))
    assert ask("ada").items == shop.show("ada").items == items
    assert [it.binds for it in ask("bob").items] == ["quota"]
    times = (slot_ms, slot_ms + 3_600_000, slot_ms + 7_200_000)
    deal = results.Deal("pots", slot_ms, 1, 2, 3, 2, *times, open=True, usual_orders=True)
    assert shop.offer("POT") == results.OnSale(57, deal=deal)
    assert shop.hold("rest", "rex", {"POT": 57})
    assert not shop.offer("POT") and shop.offer("POT").deal.left == 1


def test_a_list_of_tickets_begins_a_turn(shop, sluice_server, sluice_client, drop):
    drop.write_text(DROP + '[waiting_room]\nwave = "1s"\nturn = "5m"')
    sluice_server.apply(drop)
    assert (shop.offer("SHOE").reason, shop.offer("SHOE").room) == ("not_open", "sneakers")
    sluice_server.apply(drop, start=True)
    assert (shop.offer("SHOE").room, shop.offer("SHOE").turn_ms) == ("sneakers", 300_000)
    refused = shop.hold("A", "ada", {"SHOE": 2}, ticket="")
    assert (refused.room, refused.wait_path) == ("sneakers", "/_sluice/rooms/sneakers/wait")
    place = sluice_client.join("sneakers", "ada").place
    while (claim := sluice_client.claim("sneakers", "ada", place)).status == "queueing":
        time.sleep(0.1)
    held = shop.hold("A", "ada", {"SHOE": 2}, ticket=f"other=old&sneakers={claim.ticket}")
    assert 0 < held.turn_ends_ms < held.deadline_ms
    assert shop.release("A", "ada").turn_ends_ms >= held.turn_ends_ms
    assert shop.hold("A", "ada", {"SHOE": 1})


def test_a_waiting_cart_gets_an_offer_or_a_loss(shop, sluice_server, drop):
    def enter(cart, user, **options):
        return shop.hold(cart, user, {"SHOE": 2}, note="gift", wait=True, **options)

    def handle(event):
        events.append(event)
        if len(events) == 3:
            stop.set()

    sluice_server.apply(drop, start=True)
    assert enter("B", "bob").reason == "no_list"
    offers = '[groups.offers]\nkinds = ["joined"]'
    drop.write_text(f'{DROP}[waiting_list]\nanswer_time = "1h"\nsize = 2\n{offers}')
    sluice_server.apply(drop)
    assert shop.offer("SHOE").deal.waiting_list
    assert shop.hold("A", "ada", {"SHOE": 2})
    waiting = enter("B", "bob")
    assert not waiting and waiting == results.Waiting(0, ANY) == enter("B", "bob", timeout=60)
    assert enter("C", "cleo").ahead == 1
    assert [enter("D", it).reason for it in ("bob", "dan")] == ["already_waiting", "list_full"]
    items = (results.CartItem("SHOE", 2, "sneakers"),)
    assert shop.show("C") == results.WaitingCart("cleo", items, "gift", 1)
    assert shop.release("A", "ada") and shop.release("C", "cleo")
    held = enter("B", "bob")
    assert shop.settle(held.reference, "pi_1").order == "B#1"

    events, stop = [], threading.Event()
    shop.consume("orders", handle, stop=stop)
    goods = ("SHOE", 2, "gift")
    assert events == [
        results.CartOffered(ANY, "B", "bob", *goods, held.reference, held.deadline_ms, "sneakers"),
        results.CartLost(ANY, "C", "cleo", *goods, "withdrawn", "sneakers"),
        results.ItemSold(ANY, "B#1", "bob", *goods, held.reference, "pi_1", drop="sneakers"),
    ]


def test_a_consumer_gets_only_what_is_shipped():
    client, got = create_autospec(sluice.Client, instance=True), []
    sluice.Shop(client).consume("orders", got.append)
    _, handle = client.consume.call_args.args
    sale = {"sequence": 1, "time": "", "time_ms": 1, "kind": "confirmed", "product": "SHOE"}
    for mark in ({"drawn": True}, {"trial": True}, {"part_of": "transfer"}, {"part_of": "exchange"}):
        handle(sluice.Event(**sale, **mark, index=1, attempts=0, redriven=False))
    assert [it.is_exchange for it in got] == [True]


def test_calls_share_batches(sluice_server, sluice_client):
    async def buy(shop, cart):
        if held := await shop.hold(cart, cart, {"SHOE": 1}):
            assert await shop.paying(held.reference)
            assert (await shop.settle(held.reference, cart)).order == f"{cart}#1"
            assert await shop.take_back(held.reference, write_off=True)
        return type(await shop.show(cart))

    async def rush():
        async with sluice.AsyncShop(sluice_server.url, timeout=60) as shop:
            return await asyncio.gather(*(buy(shop, f"cart-{it}") for it in range(60)))

    sluice_client.put_product("SHOE", stock=40)
    carts = asyncio.run(rush())
    assert (carts.count(results.PaidCart), carts.count(results.EmptyCart)) == (40, 20)


def test_a_call_has_the_same_result_among_others_and_alone(sluice_server, sluice_shop, drop):
    def hold(shop, bits):
        """Each bit chooses one feature."""
        name = ('ö/"\\' if bits & 1 else "twin") + str(bits)
        options = {"note": name, "revision": 3} if bits & 16 else {}
        items = {77: bits & 2, "MUG": 1, "NONE": bits & 4}
        return shop.hold(name, name, items, deals=["MUG"] if bits & 8 else (), **options)

    async def rush():
        async with sluice.AsyncShop(sluice_server.url, timeout=60) as shop:
            return await asyncio.gather(*(hold(shop, bits) for bits in range(32)))

    for product, stock in {77: 1000, "MUG": 1000, "NONE": 0}.items():
        sluice_shop.client.put_product(product, stock=stock)
    drop.write_text('drop = "mugs"\nusual_orders = true\nproducts.MUG.quota = 500')
    sluice_server.apply(drop, start=True)
    for bits, result in enumerate(asyncio.run(rush())):
        assert result == hold(sluice_shop, bits)
        if bits & 4:
            result.items[0].product = "changed by its caller"
        else:
            sale = sluice_shop.settle(result.reference, "pi_1")
            again = sluice_shop.settle(result.reference, "pi_1", timeout=60)
            assert sale == replace(again, repeated=False)


# A real node answers with this short form, or with a document if it was busy for a moment.
HELD = b"\0\x09reference\1\1\0\0\0\0"


@pytest.mark.parametrize(
    ("first_body", "attempts"),
    [(HELD, 1), (HELD + b"\0", 2), (HELD[:-1], 2), (b"\1" + HELD[1:], 2), (b"\3" + HELD[1:], 2)],
)
def test_a_lone_hold_trusts_only_its_answer(sluice_shop, monkeypatch, first_body, attempts):
    def ask(stream, data, deadline):
        responses.append(response := send(stream, data, deadline))
        if len(responses) == 1:
            response.body = first_body
        return response

    sluice_shop.client.put_product("SHOE", stock=1)
    send, responses = _sockets._ask, []
    monkeypatch.setattr(_sockets, "_ask", ask)
    assert sluice_shop.hold("A", "ada", {"SHOE": "1"}).items == (results.CartItem("SHOE", 1),)
    assert len(responses) == attempts


def test_a_mistake_is_an_error(sluice_shop, sluice_server, drop):
    shop = sluice_shop
    drop.write_text(DROP.replace("limit", "limmit"))
    for error, text, call in (
        (RuntimeError, "limmit", lambda: sluice_server.apply(drop)),
        (ValueError, "call release", lambda: shop.hold("A", "ada", {"SHOE": 0})),
        (TypeError, "pairs", lambda: shop.hold("A", "ada", [{"product": "SHOE", "quantity": 1}])),
        (ValueError, "deals has SHO,", lambda: shop.hold("A", "ada", {"SHOE": 1}, deals=["SHO"])),
        (TypeError, "list", lambda: shop.hold("A", "ada", {"SHOE": 1}, deals="SHOE")),
        (ValueError, "needs an id", lambda: shop.take_back("R", items={"SHOE": 1})),
        (ValueError, "no units", lambda: shop.take_back("R", items={}, id="R-1")),
        (sluice.Rejected, "reference", lambda: shop.settle("A#1", "pi_1")),
        (ValueError, "timeout", lambda: shop.release("A", "ada", timeout=0)),
        (TypeError, "options", lambda: sluice.Shop(shop.client, timeout=1)),
        (TypeError, "match", lambda: bool(results.Sold("A#1"))),
    ):
        with pytest.raises(error, match=text):
            call()


def test_a_buyer_whose_payment_has_failed_can_try_again(shop, sluice_server, drop):
    sluice_server.apply(drop, start=True)
    first = shop.hold("A", "ada", {"SHOE": 2}).reference
    assert isinstance(shop.settle(first, "pi_1"), sluice.Sold)
    for repeated in (False, True):
        assert shop.take_back(first, failed_payment="pi_1") == sluice.TakenBack(repeated)
    assert "has failed" in shop.settle(first, "pi_1").message
    second = shop.hold("A", "ada", {"SHOE": 2}).reference
    assert shop.settle(second, "pi_1") == sluice.Returned(ANY, ANY, payment_failed=True)
    assert isinstance(shop.settle(second, "pi_2"), sluice.Sold)
    events, stop = [], threading.Event()

    def handle(event):
        events.append(event)
        if len(events) == 2:
            stop.set()

    shop.consume("orders", handle, stop=stop)
    assert type(events[1]) is sluice.ItemReturned and events[1].payment_failed


def test_a_return_that_names_another_payment_changes_nothing(shop, sluice_server, drop):
    sluice_server.apply(drop, start=True)
    reference = shop.hold("A", "ada", {"SHOE": 2}).reference
    assert isinstance(shop.settle(reference, "pi_1"), sluice.Sold)
    assert isinstance(shop.settle(reference, "pi_2"), sluice.Refund)
    for repeated in (False, True):
        assert shop.take_back(reference, payment="pi_2").reason == "unknown_reservation"
        assert shop.take_back(reference, payment="pi_1") == sluice.TakenBack(repeated)
    with pytest.raises(sluice.Rejected, match="payment"):
        shop.take_back(reference, payment="pi_1", failed_payment="pi_1")


def test_a_refusal_names_the_unpaid_cart_that_is_in_the_way(shop, sluice_server, drop):
    sluice_server.apply(drop, start=True)
    reference = shop.hold("laptop", "ada", {"SHOE": 2}).reference
    refused = shop.hold("phone", "ada", {"SHOE": 1})
    assert (refused.reason, refused.unpaid_cart) == ("limit_reached", "laptop")
    assert isinstance(shop.settle(reference, "pi_1"), sluice.Sold)
    refused = shop.hold("phone", "ada", {"SHOE": 1})
    assert (refused.reason, refused.unpaid_cart) == ("limit_reached", None)


@pytest.mark.parametrize("has_ended", [False, True])
def test_a_delayed_attempt_undoes_no_later_edit(sluice_server, drop, has_ended):
    """If the call `has_ended` without an answer, the shop itself repeats it."""
    sluice_server.apply(drop, start=True)
    node = ("127.0.0.1", int(sluice_server.url.rsplit(":", 1)[1]))
    delayed, passes = [], threading.Event()

    class Stalling(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(node) as inner:
                while request := self.request.recv(1 << 16):
                    is_hold = b"Sluice-Attempt" in request
                    if is_hold and not (passes.is_set() or (delayed and not has_ended)):
                        return delayed.append(request)
                    inner.sendall(request)
                    self.request.sendall(inner.recv(1 << 16))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Stalling) as proxy:
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        with sluice.Shop(f"http://127.0.0.1:{proxy.server_address[1]}", timeout=60) as shop:
            if has_ended:
                with pytest.raises(sluice.OutcomeUnknown):
                    shop.hold("A", "ada", {"SHOE": 1}, timeout=0.5)
                passes.set()
            assert shop.hold("A", "ada", {"SHOE": 1})
            assert shop.hold("A", "ada", {"SHOE": 2})
            with socket.create_connection(node) as late:
                late.sendall(delayed[0])
                assert b'"changed"' in late.recv(1 << 16)
            assert shop.show("A").items[0].quantity == 2
        proxy.shutdown()

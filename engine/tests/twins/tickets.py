"""The buyers who need a ticket: visitors of the waiting room, and members of the club."""

from dataclasses import dataclass

from books import Cart
from catalogue import CUSTOMERS
from programs import Json
from shop import NoSuchOrder, Requests, Shop
from steps import HOUR_MS, Call, Claim, is_success, path


@dataclass
class Visitor:
    name: str
    place: str
    ticket: str = ""
    is_ticket_in_backup: bool = False


class TicketHolders:
    def __init__(self, shop: Shop) -> None:
        self.shop = shop
        self.books = shop.books
        self.random = shop.random
        self.waiting: list[Visitor] = []
        self.served: list[Visitor] = []
        # The bodies of the requests that have used a ticket up.
        self.used: list[Json] = []
        self.requests: Requests = {
            "join": (self.join, 4),
            "turn": (self.take_turn, 4),
            "single-use ticket": (self.single_use, 2),
            "ticket": (self.buy_as_member, 2),
            "used ticket": (self.use_again, 1),
        }

    def join(self) -> Visitor:
        name = self.shop.new_id("guest")
        joined = self.books.require("join", Call("POST", "sales/room/line/join", {"user": name}))
        self.waiting.append(Visitor(name, joined["place"]))
        return self.waiting[-1]

    def take_turn(self) -> None:
        """The first visitor can be absent, and an admitted one can log in before she buys."""
        visitor = self.random.choice(self.waiting[:2]) if self.waiting else self.join()
        self.admit(visitor)
        self.buy(visitor, self.random.choice(CUSTOMERS) if self.shop.chance(0.6) else visitor.name)

    def single_use(self, user: str = "") -> None:
        body = self.for_member(user or self.shop.visitor(), single_use=True)
        self.hold("single-use ticket", body)

    def buy_as_member(self) -> None:
        body = self.for_member(self.random.choice(CUSTOMERS), single_use=False)
        cart = self.shop.new_cart(body["user"])
        cart.has_ticket = True
        self.shop.edit("ticket", cart, body["items"], {"ticket": body["ticket"]})
        if cart.is_held() and self.shop.chance(0.6):
            self.shop.pay("payment", cart)

    def use_again(self) -> None:
        if not self.used:
            raise NoSuchOrder
        self.try_used(self.random.choice(self.used))

    def fill_room(self) -> None:
        """Leaves a buyer at each stage. The last one waits, so no place is lost without a trace."""
        self.single_use(self.shop.new_id("guest"))
        buyer = self.join()
        self.admit(buyer)
        self.buy(buyer, buyer.name)
        self.admit(self.join())
        self.join()

    def note_backup(self) -> None:
        for visitor in self.waiting:
            visitor.is_ticket_in_backup = bool(visitor.ticket)

    def return_after_outage(self) -> None:
        """Each waiting visitor gets a turn, and nobody gets a second one."""
        for visitor in self.waiting:
            if visitor.ticket and not visitor.is_ticket_in_backup:
                call = self.new_cart_call(jacket_for(visitor.name, visitor.ticket))
                refusal = {"code": "bad_ticket", "fault": "not_admitted"}
                self.books.expect_of_restored("lost ticket", call, refusal)
        for visitor in self.waiting:
            self.admit(visitor)
        for visitor in self.served:
            assert self.books.record("used place", claim_of(visitor))["code"] == "place_passed"
        for body in self.used:
            self.try_used(body)

    def admit(self, visitor: Visitor) -> None:
        visitor.ticket = self.books.require("claim", claim_of(visitor))["ticket"]

    def buy(self, visitor: Visitor, user: str) -> None:
        if self.hold("turn", jacket_for(user, visitor.ticket)):
            self.waiting.remove(visitor)
            self.served.append(visitor)

    def hold(self, kind: str, body: Json) -> bool:
        cart = Cart(self.shop.new_id("C"), body["user"], has_ticket=True)
        call = Call("PUT", path("carts", cart.name), body | {"revision": 1})
        if not is_success(self.books.send(kind, call, cart)):
            # The buyer gives this cart up, and keeps the ticket for another.
            self.books.sent.pop()
            return False
        self.books.carts.append(cart)
        self.used.append(body)
        return True

    def try_used(self, body: Json) -> None:
        assert not is_success(self.books.record("used ticket", self.new_cart_call(body)))

    def new_cart_call(self, body: Json) -> Call:
        return Call("PUT", path("carts", self.shop.new_id("C")), body)

    def for_member(self, user: str, *, single_use: bool) -> Json:
        terms = {"user": user, "tier": self.random.randrange(2), "valid_ms": HOUR_MS}
        call = Call("POST", "sales/club/tickets", terms | {"single_use": single_use})
        items = [{"product": "VINYL", "quantity": self.random.randint(1, 2)}]
        return {"user": user, "items": items, "ticket": self.books.require("issue", call)["ticket"]}


def claim_of(visitor: Visitor) -> Claim:
    return Claim("room", {"user": visitor.name, "place": visitor.place})


def jacket_for(user: str, ticket: str) -> Json:
    return {"user": user, "items": [{"product": "JACKET", "quantity": 1}], "ticket": ticket}

"""The random requests of buyers, support and merchandisers. Each method makes one kind."""

from collections.abc import Callable
from functools import partial
from itertools import count
from random import Random

from books import Books, Cart, Order
from catalogue import BUNDLE, CARDS, CUSTOMERS, DEMAND, OUTSIDE_DROPS, STOCKS
from programs import Json
from steps import HOUR_MS, Call, Expiry, Page, is_success, path, status_of

SHORT_HOLD_MS = 100

# For each kind of step, the method that makes it, and how often it is chosen.
Requests = dict[str, tuple[Callable[[], object], int]]


class NoSuchOrder(Exception):
    """No order is in the state that a request needs."""


class Shop:
    def __init__(self, books: Books, random: Random) -> None:
        self.books = books
        self.random = random
        self.numbers = count(1)
        self.banned: list[str] = []
        self.requests: Requests = {
            "cart": (self.hold_cart, 26),
            "change": (self.change, 4),
            "move": (self.move, 2),
            "release": (self.release, 1),
            "notice": (self.notice, 2),
            "payment": (self.pay_any, 16),
            "purchase": (self.purchase, 5),
            "late payment": (self.late_payment, 3),
            "staff order": (self.staff_order, 2),
            "extend": (self.extend, 4),
            "cancel": (self.cancel, 4),
            "tombstone": (self.cancel_unused, 1),
            "repeat": (self.repeat, 14),
            "repeated payment": (partial(self.repeat_one, "payment"), 3),
            "repeated staff order": (partial(self.repeat_one, "staff order"), 1),
            "return of a payment": (self.give_back_payment, 2),
            "return": (self.give_back, 4),
            "return of a part": (self.give_back_part, 2),
            "exchange": (self.exchange, 4),
            "transfer": (self.transfer, 3),
            "support": (self.support, 3),
            "restock": (self.restock, 2),
            "write-off": (self.write_off, 1),
            "ban": (self.ban, 2),
            "forget": (self.forget, 1),
            "set stock": (self.set_stock, 1),
            "pause": (self.pause, 1),
        }

    def hold_cart(self) -> None:
        carts = [it for it in self.books.carts if not it.has_ticket]
        if not carts or self.chance(0.4):
            cart = self.new_cart(self.visitor())
            if self.chance(0.1):
                self.hold_briefly(cart)
        else:
            cart = self.random.choice(carts if self.chance(0.2) else carts[-3:])
        if cart.user not in CUSTOMERS and self.chance(0.5):
            cart.user = self.random.choice(CUSTOMERS)
        self.edit("cart", cart, [] if self.chance(0.1) else self.items(), self.extras())

    def change(self) -> None:
        cart, _ = self.held_cart()
        self.edit("change", cart, self.items(), self.extras())

    def move(self) -> None:
        cart, order = self.held_cart()
        cart.user = self.other_customer(order)
        self.edit("move", cart, order.left(), {})

    def release(self) -> None:
        cart, _ = self.held_cart()
        self.edit("release", cart, [], {})

    def notice(self) -> None:
        cart = self.payable()
        body = {"reference": cart.payable_references()[-1]}
        self.books.send("notice", Call("POST", "payments/notice", body), cart)

    def pay_any(self) -> None:
        """An old tab has an earlier reference."""
        cart = self.payable()
        references = cart.payable_references()
        reference = self.random.choice(references) if self.chance(0.15) else references[-1]
        self.pay("payment", cart, reference)

    def purchase(self) -> None:
        cart = self.new_cart(self.random.choice(CUSTOMERS))
        self.edit("cart", cart, self.items(), self.extras())
        if cart.is_held():
            self.pay("payment", cart)

    def late_payment(self) -> None:
        cart = self.new_cart(self.random.choice(CUSTOMERS))
        self.hold_briefly(cart)
        if cart.references and self.chance(0.7):
            self.pay("late payment", cart)

    def staff_order(self) -> None:
        """Its units count in no round, but a catch-up would guess one for their transfer."""
        order = self.new_order()
        items = [{"product": self.random.choice(OUTSIDE_DROPS), "quantity": 2}]
        body = {"user": order.user, "items": items, "staff_reason": "goodwill"}
        self.books.send("staff order", Call("POST", "staff-orders", body, order.id), order)

    def extend(self) -> None:
        order = self.mostly_held()
        deadline_ms = order.deadline_ms + self.random.choice([1, 1, 2]) * HOUR_MS
        self.post("extend", order, {"deadline_ms": deadline_ms})

    def cancel(self) -> None:
        self.post("cancel", self.mostly_held(), {"reason": self.random.randrange(3)})

    def cancel_unused(self) -> None:
        """Staff cancel the first order of a cart before its request arrives."""
        cart = self.new_cart(self.visitor())
        order = Order(f"{cart.name}#1", cart.user)
        self.books.send("tombstone", Call("POST", path("reservations", order.id, "cancel")), order)
        self.edit("cart", cart, self.items(), {})

    def repeat(self) -> None:
        among = self.books.sent if self.chance(0.7) else self.books.sent[-10:]
        self.books.send_again(self.choose(among))

    def repeat_one(self, kind: str) -> None:
        self.books.send_again(self.choose([it for it in self.books.sent if it.kind == kind]))

    def give_back_payment(self) -> None:
        cart = self.choose([it for it in self.books.carts if it.sale])
        body = cart.sale | {"write_off": self.chance(0.2)}
        if cart.order and (units := self.some_units(cart.order)):
            body["items"] = units["items"]
        call = Call("POST", "payments/return", body, self.new_id("R"))
        self.books.send("return of a payment", call, cart)

    def give_back(self) -> None:
        order = self.pick(lambda it: it.state == "confirmed")
        self.send_return("return", order, self.some_units(order))

    def give_back_part(self) -> None:
        order = self.pick(lambda it: it.state == "confirmed" and bool(it.left(drawn=True)))
        items = [self.random.choice(order.left(drawn=True)) | {"quantity": 1}]
        if self.chance(0.5):
            items += [it for it in order.left() if it["product"] != BUNDLE]
        self.send_return("return of a part", order, {"items": items})

    def exchange(self) -> None:
        old = self.returnable()
        body = {"new_items": self.items()[:2], "write_off": self.chance(0.2)}
        if self.chance(0.5):
            body["keys"] = [self.random.choice(CARDS)]
        self.replace("exchange", old, self.new_order(old.user), body)

    def transfer(self) -> None:
        old = self.returnable()
        new = self.new_order(self.other_customer(old))
        self.replace("transfer", old, new, {"to": new.user, "keep_limit": self.chance(0.3)})

    def support(self) -> None:
        old = self.returnable()
        action = self.random.choice(["return", "exchange", "transfer"])
        new = self.new_order(self.other_customer(old) if action == "transfer" else old.user)
        form: Json = {"action": action, "id": new.id, "order": old.id, "customer": old.user}
        form |= {"items": [[old.left()[0]["product"], 1]], "new_items": [["SOCKS", 1]]}
        form |= {"to": new.user, "writes_off": False, "keeps_limit": False}
        seen = sum(int(it["returned"]) for it in old.items if not it["drawn"])
        page = Page("help", form | {"is_after_closing": False, "seen": seen})
        if is_success(self.books.record("support", page)):
            self.books.successes["support of a folded order"] += old.is_folded
            self.books.show(old)
            if action != "return":
                self.books.show(new)

    def restock(self) -> None:
        self.change_stock("restock")

    def write_off(self) -> None:
        self.change_stock("write-off")

    def set_stock(self) -> None:
        product = self.random.choice(list(STOCKS))
        body = {"stock": STOCKS[product] + self.random.randint(-3, 9)}
        route = path("products", product, "stock")
        self.books.send("set stock", Call("PUT", route, body, self.new_id("S")))

    def pause(self) -> None:
        route = path("drops", self.random.choice([*self.books.drops]))
        self.books.require("pause", Call("POST", f"{route}/pause", {"message": "Back soon"}))
        self.hold_cart()
        self.books.require("pause", Call("POST", f"{route}/resume"))

    def ban(self) -> None:
        if self.banned:
            self.books.record("unban", Call("DELETE", path("bans", self.banned.pop())))
            return
        self.banned.append(self.random.choice(CUSTOMERS + CARDS))
        terms = {"reason": 7}
        self.books.record("ban", Call("PUT", path("bans", self.banned[0]), terms))
        # This entry follows the one that cancels the holds.
        self.books.record("product", Call("PUT", "products/SOCKS", {"stock": STOCKS["SOCKS"]}))
        for order in [it for it in self.books.orders.values() if it.state == "reserved"]:
            self.books.show(order)

    def forget(self) -> None:
        user = self.pick(Order.has_units).user
        self.books.record("forget", Call("POST", "users/forget", {"user": user}))

    def return_whole_cart(self) -> None:
        """A repeat for this cart must not buy again, although the cart has no sold units."""
        cart = self.new_cart(self.new_id("guest"))
        self.edit("cart", cart, [{"product": "SOCKS", "quantity": 1}], {})
        if cart.order:
            self.settle("payment", cart, {"reference": cart.references[-1]})
            self.send_return("return", cart.order, {})

    def edit_cart_twice(self) -> None:
        """Leaves a changed hold, and a request for it that is outdated."""
        cart = self.new_cart(self.new_id("guest"))
        for units in (1, 2):
            self.edit("cart", cart, [{"product": "SNK-44", "quantity": units}], {})

    def edit(self, kind: str, cart: Cart, items: list[Json], extras: Json) -> None:
        cart.revision += 1
        body = {"user": cart.user, "items": items, "revision": cart.revision} | extras
        self.books.send(kind, Call("PUT", path("carts", cart.name), body), cart)

    def new_cart(self, user: str) -> Cart:
        self.books.carts.append(Cart(self.new_id("C"), user))
        return self.books.carts[-1]

    def hold_briefly(self, cart: Cart) -> None:
        """Leaves a hold that has expired. Its request is never repeated."""
        cart.revision += 1
        body = {"user": cart.user, "items": self.items(), "revision": cart.revision}
        body |= self.extras() | {"hold_ms": SHORT_HOLD_MS}
        call = Call("PUT", path("carts", cart.name), body)
        answer = self.books.record_for_cart("cart", call, cart)
        if is_success(answer):
            cart.order = Order(answer["order"], cart.user)
            self.books.record("expiry", Expiry(cart.order.id))
            self.books.show(cart.order)

    def pay(self, kind: str, cart: Cart, reference: str = "") -> None:
        body: Json = {"reference": reference or cart.references[-1]}
        if self.chance(0.8):
            body["keys"] = [self.random.choice(CARDS)]
        self.settle(kind, cart, body)

    def settle(self, kind: str, cart: Cart, body: Json) -> None:
        call = Call("POST", "payments/settle", body | {"payment": self.new_id("P")})
        if status_of(self.books.send(kind, call, cart)) != "refund":
            return
        self.books.successes["refund"] += 1
        # After a refused card, the hold has a new reference.
        shown = self.books.record("show cart", Call("GET", path("carts", cart.name)))
        if shown["status"] == "reserved":
            cart.references.append(shown["reference"])

    def post(self, verb: str, order: Order, body: Json) -> Json:
        call = Call("POST", path("reservations", order.id, verb), body)
        return self.books.send(verb, call, order)

    def send_return(self, kind: str, order: Order, units: Json) -> None:
        body = {"order": order.id, "write_off": self.chance(0.2), "keep_limit": self.chance(0.2)}
        self.books.send(kind, Call("POST", "returns", body | units, self.new_id("R")), order)

    def replace(self, kind: str, old: Order, new: Order, body: Json) -> None:
        call = Call("POST", f"{kind}s", {"order": old.id} | body | self.some_units(old), new.id)
        if is_success(self.books.send(kind, call, old)):
            self.books.show(new)

    def change_stock(self, verb: str) -> None:
        route = path("products", self.random.choice([*STOCKS, "SNK-42", "SNK-42"]), verb)
        body = {"quantity": self.random.randint(1, 4)}
        self.books.send(verb, Call("POST", route, body, self.new_id("S")))

    def some_units(self, order: Order) -> Json:
        """All that is left, or units of one item, which can be too many."""
        if not order.left() or self.chance(0.3):
            return {}
        item = self.random.choice(order.left()) | {"quantity": self.random.choice([1, 1, 1, 2])}
        return {"items": [item], "user": order.user}

    def choose[T](self, candidates: list[T]) -> T:
        if not candidates:
            raise NoSuchOrder
        return self.random.choice(candidates)

    def pick(self, fits: Callable[[Order], bool]) -> Order:
        return self.choose([order for order in self.books.orders.values() if fits(order)])

    def mostly_held(self) -> Order:
        takes_any = self.chance(0.3)
        return self.pick(lambda it: takes_any or it.state == "reserved")

    def held_cart(self) -> tuple[Cart, Order]:
        carts = [it for it in self.books.carts if it.is_held() and not it.has_ticket]
        return self.choose([(it, it.order) for it in carts if it.order])

    def payable(self) -> Cart:
        takes_any = self.chance(0.3)
        carts = [it for it in self.books.carts if it.payable_references()]
        return self.choose([it for it in carts if takes_any or it.is_held()])

    def returnable(self) -> Order:
        return self.pick(lambda it: it.state == "confirmed" and bool(it.left()))

    def items(self) -> list[Json]:
        picks = self.random.choice([1, 1, 2, 3])
        products = dict.fromkeys(self.random.choices([*DEMAND], [*DEMAND.values()], k=picks))
        return [{"product": it, "quantity": self.random.choice([1, 1, 2])} for it in products]

    def extras(self) -> Json:
        extras = {"note": f"gift {next(self.numbers)}", "keys": [self.random.choice(CARDS)]}
        return {name: value for name, value in extras.items() if self.chance(0.5)}

    def visitor(self) -> str:
        return self.new_id("guest") if self.chance(0.4) else self.random.choice(CUSTOMERS)

    def other_customer(self, order: Order) -> str:
        return self.random.choice([it for it in CUSTOMERS if it != order.user])

    def new_order(self, user: str = "") -> Order:
        return Order(self.new_id("A"), user or self.random.choice(CUSTOMERS))

    def new_id(self, prefix: str) -> str:
        return f"{prefix}-{next(self.numbers):04}/web"

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

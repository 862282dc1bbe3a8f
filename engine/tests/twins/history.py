"""Generates the history of a shop from a seed, while the first twin answers it.

The history has *days*. A day is shorter than the retention time, and a night is longer. So the shop
asks about refusals and unpaid orders only on their own day, and about paid orders on any day.
"""

from contextlib import suppress
from random import Random

from books import Books, Cart
from catalogue import (
    BUNDLE,
    CARDS,
    CUSTOMERS,
    EVERYDAY_STOCKS,
    FIRST_DROPS,
    LATER_CHANGES,
    PARTS,
    STOCKS,
    Addition,
)
from programs import Json
from shop import NoSuchOrder, Requests, Shop
from steps import (
    HOUR_MS,
    Action,
    Apply,
    Call,
    Command,
    Indexed,
    Moment,
    Page,
    Step,
    Table,
    is_success,
    path,
)
from tickets import TicketHolders
from twin import BYGONE, GROUP, Twin

DAYS_MIN = 6
DAYS_MAX = 20
REQUESTS_PER_DAY = 50
MISSING_WEIGHT = 100

# The history goes on until each of these has succeeded.
KINDS = ["cart", "change", "move", "release", "notice", "extend", "cancel", "tombstone", "expiry"]
KINDS += ["payment", "late payment", "refund", "ticket", "staff order"]
KINDS += ["restock", "write-off", "set stock", "pause", "ban", "unban", "forget"]
ON_FOLDED = ["return", "return of a part", "return of a payment", "exchange", "transfer", "support"]
ON_FOLDED += ["repeated payment", "repeated staff order"]
KINDS += [f"{kind} of a folded order" for kind in ON_FOLDED]
KINDS += ["turn", "single-use ticket", "lost ticket", "late copy after the restore"]

TABLES = {name: f"TABLE sluice_{name}" for name in ("orders", "items", "returns", "refunds")}
TABLES["skipped"] = "TABLE sluice_skipped"
# The row 0 has only the position of the sink. The definition `HoldTier` contains a sequence,
# `TicketUse` the id of a ticket, and `DropPiece` has times after its name and its topic.
# `Refund` has a sequence and a time after the id of its cart.
# A kept count, which is kind 24, borrows any product of which its customer still has a record.
TABLES["changes"] = r"""SELECT sequence, kind, id, id_text, quantity,
    CASE get_byte(definition, 0) WHEN 24 THEN 0 ELSE product END AS product,
    CASE get_byte(definition, 0) WHEN 24 THEN '' ELSE product_text END AS product_text,
    regexp_replace(encode(definition, 'hex'),
        '^(14.{48}).{16}|^(17).{32}|^(16.{66}).*|^(19.{32}).{16}(.{8}).{16}', '\1\2\3\4\5')
    AS definition
    FROM sluice_changes WHERE sequence > 0"""


def generate(twin: Twin, seed: int) -> list[Step]:
    random = Random(seed)
    books = Books(twin)
    shop = Shop(books, random)
    holders = TicketHolders(shop)
    requests = shop.requests | holders.requests
    outage_day = random.randrange(2, DAYS_MIN - 1)
    backup_at = (random.randrange(outage_day), random.randrange(REQUESTS_PER_DAY))
    change_days = [random.randrange(1, DAYS_MIN - 1) for _ in LATER_CHANGES]
    open_shop(books)
    for day in range(DAYS_MAX):
        for change, change_day in zip(LATER_CHANGES, change_days, strict=True):
            if day == change_day:
                change_catalogue(books, change)
        books.record("morning", Moment.MORNING)
        if day == outage_day + 1:
            send_late_copies(books)
        for nth in range(REQUESTS_PER_DAY):
            if (day, nth) == backup_at:
                back_up(shop, holders)
            with suppress(NoSuchOrder):
                send_any(shop, requests, is_near_end=day >= DAYS_MIN - 2)
        if day == outage_day:
            shop.return_whole_cart()
            shop.edit_cart_twice()
            holders.fill_room()
        read_customer(books, random.choice(CUSTOMERS))
        read_customer(books, random.choice(CARDS))
        end_day(books)
        if day == outage_day:
            books.record("outage", Moment.OUTAGE)
            books.note_outage()
            holders.return_after_outage()
            audit(books, "Audit-1.")
        missing = missing_kinds(books)
        if day + 1 >= DAYS_MIN and not missing:
            break
    assert not missing, f"these requests have never succeeded: {missing}"
    for sent in books.sent:
        books.record_request(f"repeated {sent.kind}", sent.call, sent.subject)
    audit(books, "Audit-2.")
    return books.steps


def missing_kinds(books: Books) -> list[str]:
    return [kind for kind in KINDS if not books.successes[kind]]


def send_any(shop: Shop, requests: Requests, *, is_near_end: bool) -> None:
    """The last days prefer the kinds that are missing, so that rare ones need no further days."""
    missing = [kind.removesuffix(" of a folded order") for kind in missing_kinds(shop.books)]
    weights = [
        MISSING_WEIGHT if is_near_end and kind in missing else weight
        for kind, (_, weight) in requests.items()
    ]
    [(request, _)] = shop.random.choices([*requests.values()], weights)
    request()


def open_shop(books: Books) -> None:
    def put(route: str, **body: object) -> None:
        books.require("catalogue", Call("PUT", route, body))

    for product, stock in EVERYDAY_STOCKS.items():
        put(path("products", product), stock=stock, hold_ms=2 * HOUR_MS)
    draws = [{"product": product, "quantity": units} for product, units in PARTS.items()]
    put(path("products", BUNDLE, "draws"), draws=draws)
    for drop in FIRST_DROPS:
        change_catalogue(books, drop)
    put("sales/club/keys/1", secret=bytes(range(32)).hex())
    books.require("catalogue", Call("POST", f"{GROUP}/accept-exchanges"))
    books.require("catalogue", Call("PATCH", f"products/{BYGONE}/return-terms", {"period_ms": 0}))

    # A node that has long been running has forgotten paid and unpaid ids.
    books.record("morning", Moment.MORNING)
    payment = {"reference": hold_bygone(books, "old-paid")["reference"], "payment": "old"}
    books.require("ageing", Call("POST", "payments/settle", payment))
    unpaid = hold_bygone(books, "old-unpaid")["order"]
    books.require("ageing", Call("POST", path("reservations", unpaid, "cancel")))
    end_day(books)


def hold_bygone(books: Books, cart: str) -> Json:
    body = {"user": "staff", "items": [{"product": BYGONE, "quantity": 1}]}
    return books.require("ageing", Call("PUT", path("carts", cart), body))


def end_day(books: Books) -> None:
    books.record("night", Moment.NIGHT)
    books.close_day()


def change_catalogue(books: Books, change: Action | Addition) -> None:
    if isinstance(change, Addition):
        change = Apply(change.drop, f"{books.drops[change.drop]}{change.line}\n")
    books.require("catalogue", change)
    if isinstance(change, Apply):
        books.drops[change.drop] = change.text


def back_up(shop: Shop, holders: TicketHolders) -> None:
    shop.edit_cart_twice()
    holders.fill_room()
    shop.books.record("backup", Moment.BACKUP)
    shop.books.note_backup()
    holders.note_backup()


def send_late_copies(books: Books) -> None:
    for sent in list(books.sent):
        cart, call = sent.subject, sent.call
        if isinstance(cart, Cart) and call.method == "PUT" and call.body != cart.accepted:
            books.send_again(sent)


def audit(books: Books, marker: str) -> None:
    """Reads all that a shop and its staff can see."""
    books.record("index", Indexed(hold_bygone(books, marker)["order"]))
    for cart in books.carts:
        books.record("show cart", Call("GET", path("carts", cart.name)))
    for order in list(books.orders.values()):
        books.show(order)
        books.record("show", Call("GET", path("reservations", order.id)))
        if order.state == "reserved":
            # No read says when a hold began, but the refusal of this extension does.
            too_late = {"deadline_ms": order.deadline_ms + 24 * HOUR_MS}
            books.record("age", Call("POST", path("reservations", order.id, "extend"), too_late))
        books.record("order page", Page("order", {"order": order.id}))
        books.record("search", Page("search", {"text": order.id.lower()}))
    for customer in CUSTOMERS + CARDS:
        rows = read_customer(books, customer)
        states = {it["status"] for it in rows if customer in (it["user"], *it.get("keys", []))}
        # A name that only unpaid orders have is forgotten with them.
        if states & {"reserved", "confirmed"} or not states:
            for text in (customer, customer[:6].upper()):
                books.record("search", Page("search", {"text": text}))
    for customer in CUSTOMERS:
        for product in ("SNK-44", "TEE", "SOCKS", "VINYL", BUNDLE):
            # So many units exceed each limit, and the answer then says how many count.
            asked = {"customer": customer, "product": product, "quantity": 11, "tier": 1}
            books.require("explain", Page("explain", asked))
    for product in STOCKS:
        route = path("products", product)
        books.require("product", Call("GET", route))
        books.require("product", Call("GET", f"{route}/return-terms"))
        books.require("list", Call("GET", f"{route}/reservations?limit=1000"))
        books.require("product page", Page("stock", {"product": product}))
    books.require("product", Command("product show VINYL"))
    books.require("bans", Call("GET", "bans"))
    for drop in books.drops:
        books.require("drop", Call("GET", path("drops", drop, "results")))
        books.require("terms", Command(f"drop show {drop}"))
        books.require("results", Page("results", {"sale": drop}))
        books.require("winners", Page("winners", {"sale": drop}))
    for card in CARDS:
        for product, units in (("SNK-44", 5), ("TEE", 8)):
            probe_card(books, f"{marker}{card[-1]}-{product}", card, product, units)
    for table, query in TABLES.items():
        books.record(f"table of {table}", Table(query))
    books.record("reconcile", Moment.RECONCILE)


def probe_card(books: Books, cart: str, card: str, product: str, units: int) -> None:
    """No read says how many units count for a card, but the refusal of a new customer does."""
    body = {"user": cart, "items": [{"product": product, "quantity": units}], "keys": [card]}
    answer = books.record("card limit", Call("PUT", path("carts", cart), body))
    if is_success(answer):
        books.record("card limit", Call("PUT", path("carts", cart), {"user": cart, "items": []}))
        books.lapsed |= {answer["order"]}
        books.night_sequence = books.last_sequence()


def read_customer(books: Books, name: str) -> list[Json]:
    page = books.require("list", Call("GET", path("users", name, "reservations") + "?limit=1000"))
    books.require("customer page", Page("customer", {"customer": name}))
    return list(page["reservations"])

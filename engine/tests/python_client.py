"""A Sluice client that was written only from docs/internals/protocol.md, to show that this is possible.

It needs only the standard library.

    python_client.py HOST:PORT           Run some small sales. Print each answer as JSON
    python_client.py --page PROTOCOL.md  Compare this client's requests with the examples in the
                                         document, and parse the example replies

Deliberately not here: retries and reconnecting. The document describes both.
"""

import base64
import hashlib
import hmac
import json
import re
import secrets
import socket
import struct
import sys
import time
import uuid
import zlib

VERSION = 7
HEADER = struct.Struct("<4sIBBHIQI")  # without the checksum, which follows
CHECKSUM = struct.Struct("<I")
HEADER_LEN = HEADER.size + CHECKSUM.size
HELLO = struct.Struct("<BBBxHxx")
WELCOME = struct.Struct("<BBHII4x16sQQQ")
FAULT = struct.Struct("<HH4x")
CART_LINE = struct.Struct("<16sQQIB3xQIBB10x")
BY_ID = struct.Struct("<16sI4x")
BY_PRODUCT = struct.Struct("<Q")
PUT = struct.Struct("<QQQQIII4x")
STOCK = struct.Struct("<16sQIB3x")
LIST = struct.Struct("<QI4x")
ANSWER = struct.Struct("<BBHIQQQQQ")
RESERVATION = struct.Struct("<16sQQIIQQQ")
PRODUCT = struct.Struct("<QQQQQQQIII4xQ")
EVENT = struct.Struct("<QQQ16sQQQQBBBxI")
EVENT_CHECKED_LEN = 73
HEAD_LEN = 80  # the header of a fetch reply has the same length as one event
PUT_GROUP = struct.Struct("<32sQIIIIIII4xQQ8Q16x")
NAME = struct.Struct("<32s")
NAME_AND_NUMBER = struct.Struct("<32sQ8x")
MEMBER = struct.Struct("<I4xQ")
FETCH = struct.Struct("<I4xQQQIIQ")
ACK = struct.Struct("<I4xQQQQ8x")
NAK = struct.Struct("<I4xQQIII12x80s")
DEAD_LETTER = struct.Struct("<IIQQ")
TIME = struct.Struct("<Q8x")
PUT_SALE = struct.Struct("<32sQQ3I3II4x")
SALE_PRODUCT = struct.Struct("<32sQ")
SALE_KEY = struct.Struct("<32sI4x32s")
SALE_PAGE = struct.Struct("<32sQI4x")
BAN = struct.Struct("<QQII")
BY_USER = struct.Struct("<Q")
TICKET_CLAIMS = struct.Struct("<BB2xI32sQQQ16s")
PUT_LINE = struct.Struct("<32sIIIIQQQ32s32s32s")
JOIN_LINE = struct.Struct("<32sQB7x")
CLAIM = struct.Struct("<32sQI4x112s")
EXTEND = struct.Struct("<16sQ")
PUT_WITH_AGE = struct.Struct("<48sI4x")
COUNT = struct.Struct("<16sQQI4x")
LOOKUP = struct.Struct("<QQIIBB6x")
SET_STOCK = struct.Struct("<16sQQ")
DROP_PART = struct.Struct("<QII496s")
COMMIT_DROP = struct.Struct("<32sQQII32s64s")
RETURN = struct.Struct("<16s16sQQIBB2x")
DRAWS = struct.Struct("<Q8Q8I")
WANTED = struct.Struct("<8Q8I")
ORDER_LINK = struct.Struct("<16sHHHH")
HAS_ORDER = 0x8000
HAS_TRACE = 0x4000
HAS_ROUND = 0x1000
HAS_PAYMENT = 0x0800
REFERENCE = struct.Struct("<16sQHH")
TEXT_LENGTHS = struct.Struct("<BBBH")
PLACE_CLAIMS = struct.Struct("<BBB13x32sQQQQ")

REPLY_BODY_MAX = 131072
NEVER, NO_QUOTA = 2**64 - 1, 2**40
KINDS = {
    "hello": 0x01, "ping": 0x02, "confirm": 0x11, "cancel": 0x12, "give-up-attempt": 0x13,
    "query-reservation": 0x14, "query-product": 0x15, "put-product": 0x20, "restock": 0x21, "write-off": 0x22,
    "seal": 0x23, "list-products": 0x24, "put-group": 0x30, "remove-group": 0x31, "list-groups": 0x32,
    "list-members": 0x33, "seek-group": 0x34, "query-stream": 0x35, "join": 0x36, "leave": 0x37, "fetch": 0x38,
    "ack": 0x39, "nak": 0x3A, "list-dead-letters": 0x3B, "redrive": 0x3C, "drop-dead-letter": 0x3D,
    "query-queue-position": 0x3E, "retire": 0x25, "raise-limits": 0x26,
    "put-sale": 0x40, "open-sale": 0x41, "close-sale": 0x42, "remove-sale": 0x43, "list-sales": 0x44,
    "remove-sale-product": 0x46, "list-sale-products": 0x47, "add-sale-key": 0x48,
    "remove-sale-key": 0x49, "list-tiers": 0x4B, "add-ban": 0x4C, "remove-ban": 0x4D,
    "list-bans": 0x4E, "put-line": 0x50, "remove-line": 0x51, "put-beacon-value": 0x52, "query-line": 0x53,
    "join-line": 0x54, "claim-ticket": 0x55, "extend": 0x18, "put-product-with-hold-age": 0x27,
    "list-reservations": 0x19, "set-count": 0x28, "return": 0x2A,
    "set-draws": 0x2B, "list-draws": 0x2C, "claim-items": 0x56, "leave-line": 0x57,
    "set-stock": 0x6B,
    "hold": 0x08, "hold-with-ticket": 0x09, "stage-drop": 0x6C, "commit-drop": 0x6D,
    "announce-payment": 0x0A, "settle": 0x0B, "query-cart": 0x0C, "return-purchase": 0x0D,
}
# The length of each row that texts can follow, by the kind of its request.
ROW_LENS = {
    KINDS[name]: length
    for length, names in {
        48: "hold hold-with-ticket settle", 80: "fetch", 112: "query-reservation query-cart list-reservations",
        128: "query-product list-products list-draws",
    }.items()
    for name in names.split()
}
REPLY, FAULT_KIND = 0x80, 0xFF
STATUSES = {
    1: "Reserved", 2: "Confirmed", 3: "Cancelled", 4: "Expired", 5: "Already", 6: "Tombstone", 7: "Done", 8: "Parked",
    16: "Insufficient", 17: "SoldOut", 18: "LimitReached", 19: "NotOpen", 20: "Closed", 21: "UnknownProduct",
    22: "IdConflict", 23: "UnknownReservation", 24: "Sealed", 25: "StockDiffers", 26: "AlreadyConfirmed",
    27: "Invalid", 28: "Full", 29: "UnknownGroup", 30: "NotMember", 31: "Gap", 32: "UnknownDeadLetter",
    33: "TooOld", 34: "Retired", 35: "InUse", 36: "Banned", 37: "BadTicket", 38: "UnknownSale", 39: "InOtherSale",
    40: "SaleInUse", 41: "Forbidden", 42: "UnknownLine", 43: "PlacePassed", 44: "WrongPhase",
    48: "Busy", 49: "NotLeader", 50: "OutcomeUnknown", 51: "Queueing", 52: "Limited",
}
STATES = ["None", "Held", "Confirmed", "Cancelled", "Expired", "Tombstone", "Refused", "Applied"]
RESERVATION_FIELDS = ["id", "product", "user", "quantity", "reason", "sequence", "deadline_ms", "ended_ms"]
PRODUCT_FIELDS = [
    "product", "stock", "free", "held", "sold", "opens_ms", "closes_ms", "per_user_limit", "hold_ms", "flags",
    "earliest_return_ms",
]


class Closed(Exception):
    """The connection has ended. The argument describes the error or the server's Fault frame."""


def id_bytes(number):
    return number.to_bytes(16, "little")


def id_text(raw):
    return f"{int.from_bytes(raw, 'little'):032x}"


def frame(kind, items, correlation, texts=(), version=VERSION, count=None, budget_ms=0):
    body = b"".join([*items, *texts])
    count = len(items) if count is None else count
    head = HEADER.pack(b"SLC1", len(body), kind, version, count, budget_ms, correlation, 0)
    return head + CHECKSUM.pack(zlib.crc32(head + body)) + body


def hello_frame(name):
    name = name.encode()
    return frame(KINDS["hello"], [HELLO.pack(VERSION, VERSION, len(name), 0) + name], 0, version=0, count=0)


def read_frame(receive):
    """Reads one frame through receive(n), which returns exactly n bytes."""
    head = receive(HEADER_LEN)
    magic, length, kind, _version, count, _budget, correlation, _reserved = HEADER.unpack_from(head)
    if magic != b"SLC1" or length > REPLY_BODY_MAX:
        raise Closed({"not a frame": head.hex()})
    body = receive(length)
    (checksum,) = CHECKSUM.unpack_from(head, HEADER.size)
    if zlib.crc32(head[: HEADER.size] + body) != checksum:
        raise Closed({"bad checksum": checksum})
    if kind == FAULT_KIND:
        code, text_len = FAULT.unpack_from(body)
        raise Closed({"fault": code, "text": body[FAULT.size : FAULT.size + text_len].decode()})
    return kind, count, correlation, body


def read_welcome(body):
    fields = WELCOME.unpack_from(body)
    version, address_len, items_max, body_max, in_flight, cluster, node, leader, time_ms = fields
    return {
        "version": version, "items_max": items_max, "body_max": body_max, "frames_in_flight_max": in_flight,
        "cluster": id_text(cluster), "node": node, "leader": leader, "time_ms": time_ms,
        "leader_address": body[WELCOME.size : WELCOME.size + address_len].decode(),
    }


def read_answer(item):
    status, state, flags, aux, index, time_ms, a, b, c = ANSWER.unpack_from(item)
    answer = {
        "status": STATUSES.get(status, "OutcomeUnknown"), "state": STATES[state] if state < len(STATES) else "None",
        "flags": flags, "aux": aux, "index": index, "time_ms": time_ms, "a": a, "b": b, "c": c,
    }
    record = item[ANSWER.size :]
    if len(record) == RESERVATION.size:
        answer["record"] = dict(zip(RESERVATION_FIELDS, RESERVATION.unpack(record)))
        answer["record"]["id"] = id_text(answer["record"]["id"])
    elif len(record) == PRODUCT.size:
        answer["record"] = dict(zip(PRODUCT_FIELDS, PRODUCT.unpack(record)))
    elif len(record) == 112:  # a place or a ticket
        answer["signed"] = record.hex()
    return answer


EVENT_FIELDS = [
    "sequence", "index", "time_ms", "id", "product", "user", "quantity", "detail", "kind", "attempts", "flags",
]


def read_event(raw):
    *fields, checksum = EVENT.unpack(raw)
    event = dict(zip(EVENT_FIELDS, fields))
    event["id"] = id_text(event["id"])
    return {**event, "intact": zlib.crc32(raw[:EVENT_CHECKED_LEN]) == checksum}


def read_delivery(body):
    epoch, partitions, last_redrive = struct.unpack_from("<QQQ", body, ANSWER.size)
    events = [read_event(body[at : at + EVENT.size]) for at in range(HEAD_LEN, len(body), EVENT.size)]
    head = {"epoch": epoch, "partitions": partitions, "last_redrive": last_redrive}
    return {**read_answer(body[: ANSWER.size]), **head, "events": events}


def read_texts(row, rest):
    """Adds the first entry of a list of texts to its row, and returns the other entries."""
    lengths, rest, row["texts"] = TEXT_LENGTHS.unpack_from(rest), rest[TEXT_LENGTHS.size :], []
    for length in lengths:
        row["texts"].append(rest[: length % HAS_PAYMENT].decode())
        rest = rest[length % HAS_PAYMENT :]
    if lengths[3] & HAS_ORDER:
        link, rest = rest[1 : 1 + rest[0]], rest[1 + rest[0] :]
        row["order"] = [link[ORDER_LINK.size :].decode(), *ORDER_LINK.unpack_from(link)[1:]]
    if lengths[3] & HAS_ROUND:
        row["drop"], rest = rest[10 : 1 + rest[0]].decode(), rest[1 + rest[0] :]
    if lengths[3] & HAS_PAYMENT:
        row["payment"], rest = rest[2 + REFERENCE.size : 1 + rest[0]].decode(), rest[1 + rest[0] :]
    if lengths[3] & HAS_TRACE:
        row["traceparent"], rest = f"00-{rest[:16].hex()}-{rest[16:24].hex()}-{rest[24]:02x}", rest[25:]
    return rest


def read_reply(kind, count, body):
    """Returns the rows of a reply, each with its texts. That to a fetch has one row with the events."""
    size = ROW_LENS.get(kind - REPLY, len(body) // max(count, 1))
    body, rest = body[: count * size], body[count * size :]
    if kind == KINDS["fetch"] | REPLY:
        rows = [read_delivery(body)]
        with_texts = rows + rows[0]["events"]
    else:
        with_texts = rows = [read_answer(body[at * size : (at + 1) * size]) for at in range(count)]
    for row in with_texts if rest else []:
        rest = read_texts(row, rest)
    return rows


class Connection:
    """One TCP connection. The constructor performs the handshake."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation = 0
        self.early = {}
        self.socket.sendall(hello_frame("python"))
        kind, _count, _correlation, body = read_frame(self.receive)
        if kind != KINDS["hello"] | REPLY:
            raise Closed({"no welcome": kind})
        self.welcome = read_welcome(body)

    def receive(self, wanted):
        parts = []
        while wanted:
            part = self.socket.recv(wanted)
            if not part:
                raise Closed({"end of stream": wanted})
            parts.append(part)
            wanted -= len(part)
        return b"".join(parts)

    def send(self, name, *items, texts=()):
        self.correlation += 1
        self.socket.sendall(frame(KINDS[name], items, self.correlation, texts, budget_ms=5000))
        return self.correlation

    def await_reply(self, correlation):
        """Waits for one reply. Replies can arrive in any order, so it stores the others."""
        while correlation not in self.early:
            kind, count, arrived, body = read_frame(self.receive)
            self.early[arrived] = read_reply(kind, count, body)
        return self.early.pop(correlation)

    def ask(self, name, *items, texts=()):
        return self.await_reply(self.send(name, *items, texts=texts))

    def step(self, step, name, *items, texts=()):
        """Prints each row of the reply, and returns the first."""
        rows = self.ask(name, *items, texts=texts)
        for row in rows:
            print_step(step, **row)
        return rows[0]

    def hold(self, step, cart, user, *items, ticket=b"", revision=0, attempt=0, hold_ms=0):
        """Each item is a product and its units. Returns the first answer."""
        lines = [
            CART_LINE.pack(cart_id(cart), product, user, units, attempt, revision, hold_ms, len(items), 0) + ticket
            for product, units in items
        ]
        texts = [text_entry(id_=cart + b"#1")] + [text_entry()] * (len(items) - 1)
        return self.step(step, "hold-with-ticket" if ticket else "hold", *lines, texts=texts)

    def settle(self, step, cart, held, payment):
        return self.step(step, "settle", payment_item(cart, held), texts=[text_entry(note=payment)])

    def create_drop(self, name, change):
        number = secrets.randbits(63)
        self.ask("stage-drop", DROP_PART.pack(number, 0, len(change), change))
        commit = COMMIT_DROP.pack(name, number, 0, len(change), 0, secrets.token_bytes(32), b"")
        self.step("create drop", "commit-drop", commit)


def print_step(step, **fields):
    print(json.dumps({"step": step, **fields}), flush=True)


def new_id():
    """Returns a UUID of version 7. The server recognises it as too old after it has forgotten it."""
    # The lower half of a random UUID already contains the variant.
    return time.time_ns() // 1_000_000 << 80 | 7 << 76 | uuid.uuid4().int % 2**76


def issue_ticket(secret, key_id, sale_name, user, earliest_ms, latest_ms, tier=0, reservation=0):
    """Returns the text of a ticket. A gateway needs no other code, and no connection."""
    claims = TICKET_CLAIMS.pack(1, tier, key_id, sale_name, user, earliest_ms, latest_ms, id_bytes(reservation))
    ticket = claims + hmac.digest(secret, claims, "sha256")
    return base64.urlsafe_b64encode(ticket).decode().rstrip("=")


def ticket_bytes(text):
    return base64.urlsafe_b64decode(text + "==")


def id_of_text(text: bytes) -> bytes:
    digest = bytearray(hashlib.sha256(text).digest()[:16])
    digest[6], digest[8] = digest[6] & 0x0F | 0x80, digest[8] & 0x3F | 0x80
    return bytes(digest[::-1])


def line_id(order: bytes, version: int, line: int) -> bytes:
    if (version, line) == (1, 1):
        return order
    halves = []
    for x in (0x536C756963653031, 0x536C756963653032):
        for word in (*struct.unpack("<QQ", order), version * 65536 + line):
            x = ((x ^ word) + 0x9E3779B97F4A7C15) % 2**64
            x = (x ^ x >> 30) * 0xBF58476D1CE4E5B9 % 2**64
            x = (x ^ x >> 27) * 0x94D049BB133111EB % 2**64
            x ^= x >> 31
        halves.append(x)
    return struct.pack("<QQ", halves[0] % 2**62 | 2 << 62, halves[1] & ~0xF000 | 0x8000)


def text_entry(product: bytes = b"", user: bytes = b"", id_: bytes = b"", note: bytes = b"", order: bytes = b"") -> bytes:
    lengths = TEXT_LENGTHS.pack(len(product), len(user), len(id_), len(note) + (HAS_ORDER if order else 0))
    return lengths + product + user + id_ + note + (bytes([len(order)]) + order if order else b"")


def with_trace(entry: bytes, traceparent: str) -> bytes:
    *names, note = TEXT_LENGTHS.unpack_from(entry)
    trace = bytes.fromhex(traceparent[3:].replace("-", ""))
    return TEXT_LENGTHS.pack(*names, note | HAS_TRACE) + entry[TEXT_LENGTHS.size :] + trace


def cart_id(cart: bytes) -> bytes:
    return id_of_text(cart + b"#1")


def payment_item(cart: bytes, held: dict) -> bytes:
    """The reference in the answer to a hold, without flags."""
    return REFERENCE.pack(cart_id(cart), held["a"], *divmod(held["aux"], 65536)) + bytes(4)


def packed(*numbers: int) -> bytes:
    """Flags, and the lengths of lists and texts, are numbers too."""
    out = bytearray()
    for number in numbers:
        while number >= 0x80:
            out.append(number & 0x7F | 0x80)
            number >>= 7
        out.append(number)
    return bytes(out)


def drop_change(products, limit=0, needs_ticket=False, user_rate=(0, 0, 0), room=None) -> bytes:
    """A drop that has begun, never ends, and offers all units of these products."""
    calendar = packed(0, NEVER, 0, 0)
    terms = calendar + packed(0, limit, 0, 0, needs_ticket, *user_rate, 0, 0, 0)
    terms += (packed(1, *room, 0, 0, 0) if room else packed(0)) + packed(86_400_000)
    names = [str(product).encode() for product in products]
    offers = (packed(len(name)) + name + packed(1, NO_QUOTA, 0, 0, 900_000, True, 0, 0, 0) for name in names)
    return terms + packed(len(names)) + b"".join(offers) + packed(0, 0, 0, 0)


def put_item(product, stock, limit=0):
    return PUT.pack(product, stock, 0, 0, limit, 900_000, 0)


def sale(server: Connection) -> None:
    """Sells a product on its own terms, and changes its stock."""
    product, anna, ben, cleo = 1, 7, 8, 9
    delivery, damage = id_bytes(new_id()), id_bytes(new_id())
    for step, stock in [("put", 3), ("put again", 3), ("put other stock", 4)]:
        server.step(step, "put-product", put_item(product, stock, 3))
    held = server.hold("hold a", b"a", anna, (product, 1))
    server.hold("hold a again", b"a", anna, (product, 1), attempt=1)
    server.hold("hold b", b"b", ben, (product, 2))
    server.hold("hold c", b"c", cleo, (product, 1))
    server.hold("hold nothing", b"c", cleo, (product, 0))
    server.settle("settle a", b"a", held, b"pi_a")
    server.settle("settle a again", b"a", held, b"pi_a")
    server.step("cancel b", "cancel", BY_ID.pack(cart_id(b"b"), 17))
    server.step("cancel a", "cancel", BY_ID.pack(cart_id(b"a"), 0))
    server.step("give up", "give-up-attempt", BY_ID.pack(attempt_id(0xB2), 0))
    server.step("query a and b", "query-reservation", *(BY_ID.pack(cart_id(cart), 0) for cart in (b"a", b"b")))
    server.step("query product", "query-product", BY_PRODUCT.pack(product))
    server.step("restock", "restock", STOCK.pack(delivery, product, 5, 0))
    server.step("restock again", "restock", STOCK.pack(delivery, product, 5, 1))
    server.step("write off", "write-off", STOCK.pack(damage, product, 7, 0))
    server.step("seal", "seal", BY_PRODUCT.pack(product))
    server.hold("hold e", b"e", cleo, (product, 1))
    server.step("list", "list-products", LIST.pack(product, 1))
    query, ping = server.send("query-product", BY_PRODUCT.pack(product)), server.send("ping")
    print_step("ping", items=len(server.await_reply(ping)))
    print_step("query before ping", **server.await_reply(query)[0])


def attempt_id(attempt: int) -> bytes:
    return id_bytes(0x617474656D700000 << 64 | attempt)


def drop_with_tickets(server: Connection) -> None:
    """Creates a drop that requires tickets, and holds with good and bad ones."""
    product, anna, ben = 2, 7, 8
    name, key_id, secret = b"tickets", 1, secrets.token_bytes(32)

    def ticket(secret, user):
        now_ms = server.welcome["time_ms"]
        return ticket_bytes(issue_ticket(secret, key_id, name, user, now_ms - 5_000, now_ms + 600_000))

    one_request_a_day, item, annas = (1, 86_400_000, 1), (product, 1), ticket(secret, anna)
    server.ask("put-product", put_item(product, 3))
    server.create_drop(name, drop_change([product], needs_ticket=True, user_rate=one_request_a_day))
    server.step("add key", "add-sale-key", SALE_KEY.pack(name, key_id, secret))
    server.hold("no ticket", b"T-1", anna, item)
    server.hold("forged ticket", b"T-1", anna, item, ticket=ticket(b"guessed", anna))
    server.hold("copied ticket", b"T-2", ben, item, ticket=annas)
    server.hold("valid ticket", b"T-1", anna, item, ticket=annas)
    server.hold("too many", b"T-3", anna, item, ticket=annas)
    server.step("ban", "add-ban", BAN.pack(anna, 0, 5, 0))
    server.hold("banned", b"T-4", anna, item, ticket=annas)
    server.step("remove ban", "remove-ban", BY_USER.pack(anna))


def extension(server: Connection) -> None:
    """Extends a hold, and reads its event."""
    product = 3
    server.step("put with age", "put-product-with-hold-age", PUT_WITH_AGE.pack(put_item(product, 1), 7_200_000))
    held = server.hold("hold for an hour", b"E-1", 7, (product, 1), hold_ms=3_600_000)
    for step, later_ms in [("extend too far", 3_600_001), ("extend", 3_600_000), ("extend again", 3_600_000)]:
        server.step(step, "extend", EXTEND.pack(cart_id(b"E-1"), held["b"] + later_ms))
    print_event(server, "extension", held["a"] + 1)


def print_event(server: Connection, step: str, sequence: int) -> None:
    [delivery] = server.ask("fetch", FETCH.pack(0, 0, sequence - 1, 0, 1, 4000, 0))
    print_step(step, **delivery["events"][0])


def checkout(server: Connection) -> None:
    """Sells shoes with laces, changes the size, and takes the shoes back. The large size draws on boxes."""
    small, large, laces, boxes = products = [4, 5, 6, 7]
    server.ask("put-product", *(put_item(product, 2) for product in products))
    server.step("draw", "set-draws", DRAWS.pack(large, boxes, *[0] * 7, 2, *[0] * 7))
    server.step("list draws", "list-draws", BY_PRODUCT.pack(large))
    server.create_drop(b"shoes", drop_change([small, large], limit=1))
    server.hold("too many laces", b"A-2", 7, (small, 1), (laces, 3))
    server.hold("two items", b"A-2", 7, (small, 1), (laces, 2))
    server.hold("second pair", b"A-3", 7, (large, 1))
    held = server.hold("change", b"A-2", 7, (large, 1), (laces, 2))
    order = cart_id(b"A-2")
    server.step("drawn line", "query-reservation", BY_ID.pack(line_id(order, 2, 3), 0))
    server.settle("settle the change", b"A-2", held, b"pi_shoes")
    item = RETURN.pack(id_of_text(b"R-1"), order, large, 0, 1, 1, 2)
    entry = text_entry(id_=b"R-1", order=ORDER_LINK.pack(order, 0, 0, 0, 0) + b"A-2#1")
    traced = with_trace(entry, "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
    done = server.step("return", "return", item, texts=[traced])
    server.step("return again", "return", item, texts=[entry])
    print_event(server, "returned", done["a"])


def waiting_room(server: Connection) -> None:
    """Two users want the only pair. The first gives the ticket back, and the second holds the pair."""
    name, product = b"room", 8
    server.ask("put-product", put_item(product, 1))
    server.create_drop(name, drop_change([product], room=(6000, 500, 600_000)))

    def get_admitted(user: int) -> tuple[bytes, bytes]:
        [joined] = server.ask("join-line", JOIN_LINE.pack(name, user, 0))
        claim = CLAIM.pack(name, user, 1, bytes.fromhex(joined["signed"]))
        for _ in range(1200):
            [answer] = server.ask("claim-items", claim + WANTED.pack(product, *[0] * 7, 1, *[0] * 7))
            if answer["status"] != "Queueing":
                break
            time.sleep(0.05)
        print_step("wish", **answer)
        return claim, bytes.fromhex(answer["signed"])

    server.step("leave", "leave-line", get_admitted(7)[0])
    server.hold("admitted", b"W-1", 8, (product, 1), ticket=get_admitted(8)[1])


def sale_with_texts(server: Connection) -> None:
    """Holds a SKU for a named user, looks this user up, and counts the rest."""
    user, sku = int.from_bytes(hashlib.sha256(b"ada").digest()[:8], "big"), [text_entry(b"SKU")]
    server.step("put name", "put-product", put_item(0, 5), texts=sku)
    line = CART_LINE.pack(cart_id(b"2026-000123"), 0, user, 2, 0, 0, 0, 1, 0)
    server.step("hold name", "hold", line, texts=[text_entry(b"SKU", b"ada", b"2026-000123#1", b"gift")])
    _head, held = server.ask("list-reservations", LOOKUP.pack(user, 0, 0, 10, 0, 1), texts=[text_entry(user=b"ada")])
    print_step("look up", **held)
    server.step("count", "set-count", COUNT.pack(id_bytes(new_id()), held["record"]["product"], 0, 1))
    server.step("query name", "query-product", BY_PRODUCT.pack(0), texts=sku)


def purchase(server: Connection) -> None:
    """Sets a stock, holds and changes a cart, settles two payments for it, and takes it back."""
    product, cart = 904, b"P"
    server.ask("put-product", put_item(product, 0))
    server.step("set stock", "set-stock", SET_STOCK.pack(id_bytes(new_id()), product, 2))
    server.hold("hold cart", cart, 7, (product, 1), revision=1)
    held = server.hold("change cart", cart, 7, (product, 2), revision=5)
    server.hold("late copy", cart, 7, (product, 1), revision=1)
    item = payment_item(cart, held)
    server.step("notice", "announce-payment", item)
    server.settle("settle", cart, held, b"pi_1")
    server.settle("second payment", cart, held, b"pi_2")
    server.step("read cart", "query-cart", cart_id(cart))
    server.step("return purchase", "return-purchase", RETURN.pack(id_bytes(new_id()), bytes(16), 0, 0, 0, 1, 0) + item)


def send_damaged_frame(server: Connection) -> None:
    damaged = bytearray(frame(KINDS["ping"], [], 99))
    damaged[-1] ^= 1
    server.socket.sendall(damaged)
    try:
        read_frame(server.receive)
    except Closed as closed:
        print_step("damaged frame", **closed.args[0])


def requests_of_page():
    """Builds the requests of the example session in PROTOCOL.md."""
    annas, cleos, delivery, damage = (
        id_bytes(uuid.UUID(f"01990000-0000-7000-8000-0000000000{end}").int)
        for end in ("a1", "c3", "d4", "e5")
    )
    return {
        "hello": hello_frame("shop"),
        "ping": frame(KINDS["ping"], [], 1),
        "put-product": frame(KINDS["put-product"], [PUT.pack(42, 3, 0, 0, 3, 900_000, 0)], 2),
        "confirm": frame(KINDS["confirm"], [BY_ID.pack(annas, 0)], 5),
        "cancel": frame(KINDS["cancel"], [BY_ID.pack(cleos, 17)], 6),
        "give-up-attempt": frame(KINDS["give-up-attempt"], [BY_ID.pack(attempt_id(0xB2), 0)], 7),
        "query-reservation": frame(KINDS["query-reservation"], [BY_ID.pack(annas, 0)], 8),
        "query-product": frame(KINDS["query-product"], [BY_PRODUCT.pack(42)], 9),
        "restock": frame(KINDS["restock"], [STOCK.pack(delivery, 42, 5, 0)], 10),
        "write-off": frame(KINDS["write-off"], [STOCK.pack(damage, 42, 7, 0)], 11),
        "seal": frame(KINDS["seal"], [BY_PRODUCT.pack(42)], 12),
        "list-products": frame(KINDS["list-products"], [LIST.pack(0, 100)], 13),
        **consumers_requests_of_page(cleos),
        "retire": frame(KINDS["retire"], [BY_PRODUCT.pack(42)], 31),
        "raise-limits": frame(KINDS["raise-limits"], [struct.pack("<QQ", 20_000_000, 0)], 32),
        **access_requests_of_page(),
        **line_requests_of_page(),
        **purchase_requests_of_page(),
    }


def consumers_requests_of_page(cleos):
    """Builds the requests that the order system sends in the example session, in order."""
    name, member, epoch, partitions, noon = b"orders", 0x9D2C5681F3A0B7E4, 1, 2**64 - 1, 1_794_398_400_000
    terms = (0b1110, 1, 99, 2, 1_000, 60_000, 10_000, 1_000_000, 5_000, 42, 0, 0, 0, 0, 0, 0, 0)
    event = EVENT.pack(6, 6, noon + 6, cleos, 42, 9, 2, 17, 3, 0, 0, 0)
    event = event[:-4] + CHECKSUM.pack(zlib.crc32(event[:EVENT_CHECKED_LEN]))
    nak = NAK.pack(1, member, epoch, 500, 7, 0, event)
    steps = [
        ("put-group", "put-group", PUT_GROUP.pack(name, 4, *terms)),
        ("query-stream", "query-stream", TIME.pack(noon + 5)),
        ("join", "join", NAME_AND_NUMBER.pack(name, member)),
        ("query-queue-position", "query-queue-position", DEAD_LETTER.pack(1, 0, 6, 42)),
        ("fetch", "fetch", FETCH.pack(1, member, 0, 0, 100, 5_000, epoch)),
        ("ack", "ack", ACK.pack(1, member, epoch, partitions, 5)),
        ("nak", "nak", nak),
        ("nak-again", "nak", nak),
        ("list-dead-letters", "list-dead-letters", DEAD_LETTER.pack(1, 100, 0, 0)),
        ("list-groups", "list-groups", NAME.pack(b"")),
        ("list-members", "list-members", NAME.pack(name)),
        ("redrive", "redrive", DEAD_LETTER.pack(1, 0, 6, 0)),
        ("fetch-redriven", "fetch", FETCH.pack(1, member, 9, 0, 100, 5_000, epoch)),
        ("drop-dead-letter", "drop-dead-letter", DEAD_LETTER.pack(1, 0, 6, 0)),
        ("seek-group", "seek-group", NAME_AND_NUMBER.pack(name, 4)),
        ("leave", "leave", MEMBER.pack(1, member)),
        ("remove-group", "remove-group", NAME.pack(name)),
    ]
    return {step: frame(KINDS[kind], [item], 14 + at) for at, (step, kind, item) in enumerate(steps)}


def access_requests_of_page():
    """Builds the requests for the stored sale in the example session, each with its correlation number."""
    name, secret, noon = b"launch", bytes(range(32)), 1_794_398_400_000
    steps = {
        "put-second-product": (33, PUT.pack(43, 10, 0, 0, 1, 900_000, 0)),
        "put-sale": (34, PUT_SALE.pack(name, noon + 3_600_000, 0, 2, 60_000, 1, 5_000, 1_000, 500, 0b101)),
        "add-sale-key": (35, SALE_KEY.pack(name, 3, secret)),
        "add-ban": (38, BAN.pack(8, noon + 86_400_000, 5, 1)),
        "open-sale": (39, NAME.pack(name)),
        "list-tiers": (42, BY_PRODUCT.pack(43)),
        "list-bans": (43, LIST.pack(0, 100)),
        "close-sale": (44, NAME.pack(name)),
        "list-sales": (45, SALE_PAGE.pack(b"", 0, 100)),
        "list-sale-products": (46, SALE_PAGE.pack(name, 0, 100)),
        "remove-ban": (47, BY_USER.pack(8)),
        "remove-sale-key": (48, SALE_KEY.pack(name, 3, b"")),
        "remove-sale": (49, NAME.pack(name)),
        "remove-sale-product": (50, SALE_PRODUCT.pack(name, 43)),
        "remove-sale-again": (51, NAME.pack(name)),
    }
    kinds = {"put-second-product": "put-product", "remove-sale-again": "remove-sale"}
    return {step: frame(KINDS[kinds.get(step, step)], [item], number) for step, (number, item) in steps.items()}


def purchase_requests_of_page():
    """Builds the hold, its repeat and its settle in the example session."""
    first, again = (CART_LINE.pack(cart_id(b"cart-7"), 44, 7, 1, attempt, 1, 0, 1, 0) for attempt in (0, 1))
    name, item = [text_entry(id_=b"cart-7#1")], payment_item(b"cart-7", {"a": 40, "aux": 0x10001})
    return {
        "hold": frame(KINDS["hold"], [first], 90, name, budget_ms=2000),
        "hold-again": frame(KINDS["hold"], [again], 91, name),
        "settle": frame(KINDS["settle"], [item], 92, [text_entry(note=b"pay_1")]),
    }


def line_requests_of_page():
    """Builds the requests for the waiting room in the example session, in order."""
    name, signing_key, noon, keep_wave = b"drop", bytes(range(32)), 1_794_398_400_000, 0b10
    announcement = (noon + 60_000, 1000, noon + 90_000, b"drand-quicknet")
    claims = PLACE_CLAIMS.pack(0x81, 0, 0, name, 3, 7, 1, noon + 541)
    claim = CLAIM.pack(name, 7, 2, claims + hmac.digest(signing_key, claims, "sha256"))
    put = PUT_LINE.pack(name, 6000, 10_000, 120_000, keep_wave, *announcement, signing_key, bytes(range(32, 64)))
    steps = {
        "put-line": put,
        "join-line": JOIN_LINE.pack(name, 7, 0),
        "put-beacon-value": NAME.pack(name) + bytes(range(64, 96)),
        "claim-ticket": claim,
        "query-line": NAME.pack(name),
        "claim-ticket-again": claim,
        "remove-line": NAME.pack(name),
    }
    return {
        step: frame(KINDS[step.removesuffix("-again")], [item], 52 + at)
        for at, (step, item) in enumerate(steps.items())
    }


def compare_with_page(path):
    with open(path, encoding="utf-8") as page:
        blocks = re.findall(r"^```hex (\S+)\n(.*?)^```", page.read(), re.MULTILINE | re.DOTALL)
    shown = {name: bytes.fromhex(re.sub(r"#.*", "", digits)) for name, digits in blocks}
    for name, built in requests_of_page().items():
        print_step(name, equal=built == shown.pop(name))
    for name, reply in shown.items():
        rest = bytearray(reply)

        def receive(wanted):
            part = bytes(rest[:wanted])
            del rest[:wanted]
            return part

        try:
            kind, count, _correlation, body = read_frame(receive)
            print_step(name, items=[read_welcome(body)] if name == "welcome" else read_reply(kind, count, body))
        except Closed as closed:
            print_step(name, items=[closed.args[0]])


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--page":
        compare_with_page(sys.argv[2])
    elif len(sys.argv) == 2:
        connection = Connection(sys.argv[1])
        print_step("welcome", **connection.welcome)
        for part in (sale, drop_with_tickets, extension, sale_with_texts, checkout, waiting_room, purchase):
            part(connection)
        send_damaged_frame(connection)
    else:
        sys.exit(__doc__)

"""A Sluice client that was written only from docs/internals/protocol.md, to show that this is possible.

It needs only the standard library.

    python_client.py HOST:PORT           Run eight small sales: a plain one, one with tickets, and
                                         six in later versions. Print each answer as JSON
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

HEADER = struct.Struct("<4sIBBHIQI")  # without the checksum, which follows
CHECKSUM = struct.Struct("<I")
HEADER_LEN = HEADER.size + CHECKSUM.size
HELLO = struct.Struct("<BBBxHxx")
WELCOME = struct.Struct("<BBHII4x16sQQQ")
FAULT = struct.Struct("<HH4x")
RESERVE = struct.Struct("<16sQQIB3x")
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
PUT_TIER = struct.Struct("<QQQQIB3x")
BAN = struct.Struct("<QQII")
BY_USER = struct.Struct("<Q")
TICKET_CLAIMS = struct.Struct("<BB2xI32sQQQ16s")
PUT_LINE = struct.Struct("<32sIIIIQQQ32s32s32s")
JOIN_LINE = struct.Struct("<32sQB7x")
CLAIM = struct.Struct("<32sQI4x112s")
RESERVE_FOR = struct.Struct("<40sI4x112s")
EXTEND = struct.Struct("<16sQ")
PUT_WITH_AGE = struct.Struct("<48sI4x")
COUNT = struct.Struct("<16sQQI4x")
LOOKUP = struct.Struct("<QQIIBB6x")
BASKET = struct.Struct("<40sIHBB")
CART = struct.Struct("<40sQIBB10x")
SET_STOCK = struct.Struct("<16sQQ")
VERSION = struct.Struct("<16sH6x")
RETURN = struct.Struct("<16s16sQQIBB2x")
DRAWS = struct.Struct("<Q8Q8I")
WANTED = struct.Struct("<8Q8I")
SALE_LIMIT = struct.Struct("<32sI4x")
ORDER_LINK = struct.Struct("<16sHHHH")
HAS_ORDER = 0x8000
HAS_TRACE = 0x4000
HAS_PAYMENT = 0x0800
REFERENCE = struct.Struct("<16sQHH")
TEXT_LENGTHS = struct.Struct("<BBBH")
PLACE_CLAIMS = struct.Struct("<BBB13x32sQQQQ")

REPLY_BODY_MAX = 131072
KINDS = {
    "hello": 0x01, "ping": 0x02, "reserve": 0x10, "confirm": 0x11, "cancel": 0x12, "resolve": 0x13,
    "query-reservation": 0x14, "query-product": 0x15, "put-product": 0x20, "restock": 0x21, "write-off": 0x22,
    "seal": 0x23, "list-products": 0x24, "put-group": 0x30, "remove-group": 0x31, "list-groups": 0x32,
    "list-members": 0x33, "seek-group": 0x34, "query-stream": 0x35, "join": 0x36, "leave": 0x37, "fetch": 0x38,
    "ack": 0x39, "nak": 0x3A, "list-dead-letters": 0x3B, "redrive": 0x3C, "drop-dead-letter": 0x3D,
    "query-queue-position": 0x3E, "retire": 0x25, "raise-limits": 0x26, "reserve-with-ticket": 0x16,
    "put-sale": 0x40, "open-sale": 0x41, "close-sale": 0x42, "remove-sale": 0x43, "list-sales": 0x44,
    "add-sale-product": 0x45, "remove-sale-product": 0x46, "list-sale-products": 0x47, "add-sale-key": 0x48,
    "remove-sale-key": 0x49, "put-tier": 0x4A, "list-tiers": 0x4B, "add-ban": 0x4C, "remove-ban": 0x4D,
    "list-bans": 0x4E, "put-line": 0x50, "remove-line": 0x51, "put-beacon-value": 0x52, "query-line": 0x53,
    "join-line": 0x54, "claim-ticket": 0x55, "reserve-for": 0x17, "extend": 0x18, "put-product-with-hold-age": 0x27,
    "list-reservations": 0x19, "set-count": 0x28, "reserve-basket": 0x1A, "confirm-version": 0x1C, "return": 0x2A,
    "set-draws": 0x2B, "list-draws": 0x2C, "set-sale-limit": 0x4F, "claim-items": 0x56, "leave-line": 0x57,
    "reserve-basket-with-ticket": 0x1B, "hold-cart": 0x68, "confirm-cart": 0x6A, "set-stock": 0x6B,
    "hold-purchase": 0x08, "announce-payment": 0x0A, "settle": 0x0B, "query-cart": 0x0C, "return-purchase": 0x0D,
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


def frame(kind, items, correlation, version=1, count=None, budget_ms=0):
    body = b"".join(items)
    count = len(items) if count is None else count
    head = HEADER.pack(b"SLC1", len(body), kind, version, count, budget_ms, correlation, 0)
    return head + CHECKSUM.pack(zlib.crc32(head + body)) + body


def hello_frame(name, version_max=1):
    name = name.encode()
    return frame(KINDS["hello"], [HELLO.pack(1, version_max, len(name), 0) + name], 0, version=0, count=0)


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


def read_items(count, body):
    size = len(body) // count if count else 0
    return [read_answer(body[at * size : (at + 1) * size]) for at in range(count)]


class Connection:
    """One TCP connection. The constructor performs the handshake."""

    def __init__(self, host, port, version_max=1):
        self.socket = socket.create_connection((host, port), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation = 0
        self.early = {}
        self.socket.sendall(hello_frame("python", version_max))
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

    def send(self, name, *items):
        self.correlation += 1
        self.socket.sendall(frame(KINDS[name], items, self.correlation, self.welcome["version"], budget_ms=5000))
        return self.correlation

    def await_reply(self, correlation):
        """Waits for one reply. Replies can arrive in any order, so it stores the others."""
        while correlation not in self.early:
            kind, count, arrived, body = read_frame(self.receive)
            self.early[arrived] = [read_delivery(body)] if kind == KINDS["fetch"] | REPLY else read_items(count, body)
        return self.early.pop(correlation)

    def ask(self, name, *items):
        return self.await_reply(self.send(name, *items))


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


def sale_with_tickets(address):
    """Prepares a sale that requires tickets, and reserves with good and bad ones."""
    host, port = address.rsplit(":", 1)
    server = Connection(host, int(port))
    product, anna, ben = uuid.uuid4().int >> 65, 7, 8
    name, key_id, secret = uuid.uuid4().hex.encode(), 1, secrets.token_bytes(32)

    def ask(step, kind, item):
        print_step(step, **server.ask(kind, item)[0])

    def reserve(id_, user, attempt=0):
        return RESERVE.pack(id_bytes(id_), product, user, 1, attempt)

    def ticket(secret, user):
        now_ms = server.welcome["time_ms"]
        return ticket_bytes(issue_ticket(secret, key_id, name, user, now_ms - 5_000, now_ms + 600_000))

    one_request_a_day, no_limit, requires_ticket = (1, 86_400_000, 1), (0, 0, 0), 1
    ask("put for tickets", "put-product", PUT.pack(product, 3, 0, 0, 0, 900_000, 0))
    ask("put sale", "put-sale", PUT_SALE.pack(name, 0, 0, *one_request_a_day, *no_limit, requires_ticket))
    ask("add key", "add-sale-key", SALE_KEY.pack(name, key_id, secret))
    ask("add product", "add-sale-product", SALE_PRODUCT.pack(name, product))
    annas, annas_ticket = new_id(), ticket(secret, anna)
    ask("no ticket", "reserve", reserve(new_id(), anna))
    ask("forged ticket", "reserve-with-ticket", reserve(new_id(), anna) + ticket(b"guessed", anna))
    ask("copied ticket", "reserve-with-ticket", reserve(new_id(), ben) + annas_ticket)
    ask("valid ticket", "reserve-with-ticket", reserve(annas, anna) + annas_ticket)
    ask("too many", "reserve-with-ticket", reserve(new_id(), anna) + annas_ticket)
    ask("retry at the limit", "reserve-with-ticket", reserve(annas, anna, 1) + annas_ticket)
    ask("ban", "add-ban", BAN.pack(anna, 0, 5, 0))
    ask("banned", "reserve-with-ticket", reserve(new_id(), anna) + annas_ticket)
    ask("retry when banned", "reserve-with-ticket", reserve(annas, anna, 2) + annas_ticket)
    ask("remove ban", "remove-ban", BY_USER.pack(anna))


def sale(address):
    """Sends each kind of sales request, tests the rules for ids, then sends a damaged frame."""
    host, port = address.rsplit(":", 1)
    server = Connection(host, int(port))
    print_step("welcome", **server.welcome)
    product, anna, ben, cleo = uuid.uuid4().int >> 65, 7, 8, 9
    a, b, c, d, e, delivery, damage = (id_bytes(new_id()) for _ in range(7))

    def ask(step, name, *items):
        for answer in server.ask(name, *items):
            print_step(step, **answer)

    def reserve(id_, user, quantity, attempt):
        return RESERVE.pack(id_, product, user, quantity, attempt)

    def put(stock):
        return PUT.pack(product, stock, 0, 0, 3, 900_000, 0)

    ask("put", "put-product", put(3))
    ask("put again", "put-product", put(3))
    ask("put other stock", "put-product", put(4))
    ask("reserve a", "reserve", reserve(a, anna, 1, 0))
    ask("reserve a again", "reserve", reserve(a, anna, 1, 1))
    ask("reserve a for another", "reserve", reserve(a, ben, 1, 1))
    ask("reserve b", "reserve", reserve(b, ben, 2, 0))
    ask("reserve c", "reserve", reserve(c, cleo, 1, 0))
    ask("reserve nothing", "reserve", reserve(e, cleo, 0, 0))
    ask("confirm a", "confirm", BY_ID.pack(a, 0))
    ask("confirm a again", "confirm", BY_ID.pack(a, 0))
    ask("cancel b", "cancel", BY_ID.pack(b, 17))
    ask("cancel a", "cancel", BY_ID.pack(a, 0))
    ask("resolve d", "resolve", BY_ID.pack(d, 0))
    ask("reserve d", "reserve", reserve(d, cleo, 1, 1))
    ask("query a and b", "query-reservation", BY_ID.pack(a, 0), BY_ID.pack(b, 0))
    ask("query product", "query-product", BY_PRODUCT.pack(product))
    ask("restock", "restock", STOCK.pack(delivery, product, 5, 0))
    ask("restock again", "restock", STOCK.pack(delivery, product, 5, 1))
    ask("write off", "write-off", STOCK.pack(damage, product, 7, 0))
    ask("seal", "seal", BY_PRODUCT.pack(product))
    ask("reserve e", "reserve", reserve(e, cleo, 1, 1))
    ask("list", "list-products", LIST.pack(product, 1))
    query, ping = server.send("query-product", BY_PRODUCT.pack(product)), server.send("ping")
    print_step("ping", items=len(server.await_reply(ping)))
    print_step("query before ping", **server.await_reply(query)[0])
    damaged = bytearray(frame(KINDS["ping"], [], 99))
    damaged[-1] ^= 1
    server.socket.sendall(damaged)
    try:
        read_frame(server.receive)
    except Closed as closed:
        print_step("damaged frame", **closed.args[0])


def sale_in_version_2(address: str) -> None:
    """Extends a hold, and reads its event in both versions."""
    host, port = address.rsplit(":", 1)
    server, product, id_ = Connection(host, int(port), 2), uuid.uuid4().int >> 65, id_bytes(new_id())
    put = PUT_WITH_AGE.pack(PUT.pack(product, 1, 0, 0, 0, 900_000, 0), 7_200_000)
    print_step("put with age", **server.ask("put-product-with-hold-age", put)[0])
    [hold] = server.ask("reserve-for", RESERVE_FOR.pack(RESERVE.pack(id_, product, 7, 1, 0), 3_600_000, b""))
    print_step("reserve for", **hold)
    for step, later_ms in [("extend too far", 3_600_001), ("extend", 3_600_000), ("extend again", 3_600_000)]:
        print_step(step, **server.ask("extend", EXTEND.pack(id_, hold["b"] + later_ms))[0])
    for reader in [Connection(host, int(port)), server]:
        [delivery] = reader.ask("fetch", FETCH.pack(0, 0, hold["a"], 0, 1, 4000, 0))
        print_step("extension", **delivery["events"][0])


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


def ask_with_texts(server: Connection, name: str, items: list[bytes], entries: list[bytes], row_len: int) -> list[dict]:
    """Returns the rows of the reply, each with its texts."""
    server.socket.sendall(frame(KINDS[name], items + entries, 1, version=server.welcome["version"], count=len(items), budget_ms=5000))
    _kind, count, _correlation, reply = read_frame(server.receive)
    body, rest = reply[: count * row_len], reply[count * row_len :]
    rows = [{}, *read_delivery(body)["events"]] if name == "fetch" else read_items(count, body)
    for row in rows if rest else []:
        lengths, rest, row["texts"] = TEXT_LENGTHS.unpack_from(rest), rest[TEXT_LENGTHS.size :], []
        for length in lengths:
            row["texts"].append(rest[: length % HAS_PAYMENT].decode())
            rest = rest[length % HAS_PAYMENT :]
        if lengths[3] & HAS_ORDER:
            link, rest = rest[1 : 1 + rest[0]], rest[1 + rest[0] :]
            row["order"] = [link[ORDER_LINK.size :].decode(), *ORDER_LINK.unpack_from(link)[1:]]
        if lengths[3] & HAS_PAYMENT:
            row["payment"], rest = rest[2 + REFERENCE.size : 1 + rest[0]].decode(), rest[1 + rest[0] :]
        if lengths[3] & HAS_TRACE:
            row["traceparent"], rest = f"00-{rest[:16].hex()}-{rest[16:24].hex()}-{rest[24]:02x}", rest[25:]
    return rows


def checkout(address: str) -> None:
    """Sells shoes with laces, changes the size, and takes the shoes back. The large size draws on boxes."""
    host, port = address.rsplit(":", 1)
    server, name = Connection(host, int(port), 2), uuid.uuid4().hex.encode()
    small, large, laces, boxes = products = [uuid.uuid4().int >> 65 for _ in range(4)]
    server.ask("put-product", *(PUT.pack(product, 2, 0, 0, 0, 900_000, 0) for product in products))
    server.ask("put-sale", PUT_SALE.pack(name, *[0] * 9))
    server.ask("add-sale-product", SALE_PRODUCT.pack(name, small), SALE_PRODUCT.pack(name, large))

    def ask(step: str, kind: str, items: list[bytes], first_entry: bytes = b"", row_len: int = 48) -> dict:
        entries = [first_entry] + [text_entry()] * (len(items) - 1) if first_entry else []
        rows = ask_with_texts(server, kind, items, entries, row_len)
        for row in rows:
            print_step(step, **row)
        return rows[0]

    def basket(step: str, number: bytes, version: int, *lines: tuple[int, int]) -> None:
        reserves = [RESERVE.pack(id_of_text(number), product, 7, units, 0) for product, units in lines]
        items = [BASKET.pack(reserve, 0, version, len(lines), 0) for reserve in reserves]
        ask(step, "reserve-basket", items, text_entry(id_=number))

    ask("limit", "set-sale-limit", [SALE_LIMIT.pack(name, 1)])
    ask("draw", "set-draws", [DRAWS.pack(large, boxes, *[0] * 7, 2, *[0] * 7)])
    ask("list draws", "list-draws", [BY_PRODUCT.pack(large)], row_len=128)
    basket("too many laces", b"A-1", 1, (small, 1), (laces, 3))
    basket("basket", b"A-2", 1, (small, 1), (laces, 2))
    basket("second pair", b"A-3", 1, (large, 1))
    basket("change", b"A-2", 2, (large, 1), (laces, 2))
    order = id_of_text(b"A-2")
    ask("drawn line", "query-reservation", [BY_ID.pack(line_id(order, 2, 3), 0)], row_len=112)
    ask("confirm old version", "confirm-version", [VERSION.pack(order, 1)])
    ask("confirm version", "confirm-version", [VERSION.pack(order, 2)])
    item = RETURN.pack(id_of_text(b"R-1"), order, large, 0, 1, 1, 2)
    entry = text_entry(id_=b"R-1", order=ORDER_LINK.pack(order, 0, 0, 0, 0) + b"A-2")
    done = ask("return", "return", [item], with_trace(entry, "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"))
    ask("return again", "return", [item], entry)
    _head, event = ask_with_texts(server, "fetch", [FETCH.pack(0, 0, done["a"] - 1, 0, 1, 4000, 0)], [], 80)
    print_step("returned", **event)


def waiting_room(address: str) -> None:
    """Two users want the only pair. The first gives the ticket back, and the second buys at once."""
    host, port = address.rsplit(":", 1)
    server, name, product = Connection(host, int(port), 2), uuid.uuid4().hex.encode(), uuid.uuid4().int >> 65
    server.ask("put-product", PUT.pack(product, 1, 0, 0, 0, 900_000, 0))
    server.ask("put-sale", PUT_SALE.pack(name, *[0] * 9))
    server.ask("add-sale-product", SALE_PRODUCT.pack(name, product))
    keys = secrets.token_bytes(32), secrets.token_bytes(32)
    server.ask("put-line", PUT_LINE.pack(name, 6000, 500, 600_000, 0, 0, 0, 0, b"", *keys))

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

    print_step("leave", **server.ask("leave-line", get_admitted(7)[0])[0])
    item = BASKET.pack(RESERVE.pack(id_bytes(new_id()), product, 8, 1, 0), 0, 1, 1, 1) + get_admitted(8)[1]
    print_step("buy at once", **server.ask("reserve-basket-with-ticket", item)[0])


def sale_with_texts(address: str) -> None:
    """Sells a SKU under an order number, counts the rest, and looks the user up."""
    host, port = address.rsplit(":", 1)
    server = Connection(host, int(port), 2)

    def ask(name: str, item: bytes, row_len: int, *texts: bytes) -> list[dict]:
        return ask_with_texts(server, name, [item], [text_entry(*texts)], row_len)

    user = int.from_bytes(hashlib.sha256(b"ada").digest()[:8], "big")
    reserve = RESERVE.pack(id_of_text(b"2026-000123"), 0, user, 2, 0)
    print_step("put name", **ask("put-product", PUT.pack(0, 5, 0, 0, 0, 900_000, 0), 48, b"SKU", b"", b"", b"")[0])
    print_step("reserve name", **ask("reserve", reserve, 48, b"SKU", b"ada", b"2026-000123", b"gift")[0])
    _head, hold = ask("list-reservations", LOOKUP.pack(user, 0, 0, 10, 0, 1), 112, b"", b"ada", b"", b"")
    print_step("look up", **hold)
    print_step("count", **server.ask("set-count", COUNT.pack(id_bytes(new_id()), hold["record"]["product"], 0, 1))[0])
    print_step("query name", **ask("query-product", BY_PRODUCT.pack(0), 128, b"SKU", b"", b"", b"")[0])


def cart(address: str) -> None:
    """Sets a stock, and holds, changes and confirms a cart."""
    host, port = address.rsplit(":", 1)
    server = Connection(host, int(port), 4)
    product = 904

    def send(step: str, kind: str, revision: int, quantity: int) -> None:
        item = CART.pack(RESERVE.pack(id_of_text(b"C#1"), product, 7, quantity, 0), revision, 0, 1, 0)
        print_step(step, **ask_with_texts(server, kind, [item], [text_entry(id_=b"C#1")], 48)[0])

    server.ask("put-product", PUT.pack(product, 0, 0, 0, 0, 900_000, 0))
    print_step("set stock", **server.ask("set-stock", SET_STOCK.pack(id_bytes(new_id()), product, 2))[0])
    send("hold cart", "hold-cart", 1, 1)
    send("change cart", "hold-cart", 5, 2)
    send("late copy", "hold-cart", 1, 1)
    send("confirm cart", "confirm-cart", 0, 2)


def purchase(address: str) -> None:
    """Holds a cart, settles two payments for it, reads it in both versions, and takes it back."""
    host, port = address.rsplit(":", 1)
    server, older = (Connection(host, int(port), version) for version in (5, 4))
    product, cart_id = 905, id_of_text(b"P#1")

    def send(step: str, kind: str, item: bytes, *entries: bytes) -> dict:
        row = ask_with_texts(server, kind, [item], list(entries), 112 if kind == "query-cart" else 48)[0]
        print_step(step, **row)
        return row

    server.ask("put-product", PUT.pack(product, 1, 0, 0, 0, 900_000, 0))
    line = CART.pack(RESERVE.pack(cart_id, product, 7, 1, 0), 0, 0, 1, 0)
    held = send("hold purchase", "hold-purchase", line, text_entry(id_=b"P#1"))
    item = REFERENCE.pack(cart_id, held["a"], *divmod(held["aux"], 65536)) + bytes(4)
    send("notice", "announce-payment", item)
    assert send("settle", "settle", item, text_entry(note=b"pi_1"))["texts"][2] == "P#1"
    send("second payment", "settle", item, text_entry(note=b"pi_2"))
    assert send("read cart", "query-cart", cart_id)["payment"] == "pi_1"
    row = ask_with_texts(older, "query-reservation", [cart_id + bytes(8)], [], 112)[0]
    assert row["texts"][2] == "P#1" and "payment" not in row, row
    send("return purchase", "return-purchase", RETURN.pack(id_bytes(new_id()), bytes(16), 0, 0, 0, 1, 0) + item)


def requests_of_page():
    """Builds the requests of the example session in PROTOCOL.md."""
    annas, bens, cleos, delivery, damage = (
        id_bytes(uuid.UUID(f"01990000-0000-7000-8000-0000000000{end}").int)
        for end in ("a1", "b2", "c3", "d4", "e5")
    )
    reserves = [
        RESERVE.pack(annas, 42, 7, 1, 0), RESERVE.pack(bens, 42, 8, 3, 0), RESERVE.pack(cleos, 42, 9, 2, 0),
    ]
    return {
        "hello": hello_frame("shop"),
        "ping": frame(KINDS["ping"], [], 1),
        "put-product": frame(KINDS["put-product"], [PUT.pack(42, 3, 0, 0, 3, 900_000, 0)], 2),
        "reserve": frame(KINDS["reserve"], reserves, 3, budget_ms=2000),
        "reserve-again": frame(KINDS["reserve"], [RESERVE.pack(annas, 42, 7, 1, 1)], 4),
        "confirm": frame(KINDS["confirm"], [BY_ID.pack(annas, 0)], 5),
        "cancel": frame(KINDS["cancel"], [BY_ID.pack(cleos, 17)], 6),
        "resolve": frame(KINDS["resolve"], [BY_ID.pack(bens, 0)], 7),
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
    """Builds the requests for the sale with tickets in the example session, in order."""
    name, secret, noon = b"launch", bytes(range(32)), 1_794_398_400_000
    first_id = noon << 80 | 7 << 76 | 2 << 62

    def ticket(user, **claims):
        return ticket_bytes(issue_ticket(secret, 3, name, user, noon, noon + 600_000, **claims))

    def reserve(id_end, user, quantity, ticket):
        return RESERVE.pack(id_bytes(first_id + id_end), 43, user, quantity, 0) + ticket

    annas, bens, cleos = ticket(7, tier=2, reservation=first_id + 0xA1), ticket(8), ticket(9)
    rejected = [
        reserve(0xB2, 8, 1, bens), reserve(0xC3, 9, 1, annas), reserve(0xC4, 9, 1, cleos), reserve(0xC5, 9, 1, cleos),
    ]
    steps = {
        "put-second-product": [PUT.pack(43, 10, 0, 0, 1, 900_000, 0)],
        "put-sale": [PUT_SALE.pack(name, noon + 3_600_000, 0, 2, 60_000, 1, 5_000, 1_000, 500, 0b101)],
        "add-sale-key": [SALE_KEY.pack(name, 3, secret)],
        "add-sale-product": [SALE_PRODUCT.pack(name, 43)],
        "put-tier": [PUT_TIER.pack(43, 600_000, 4, noon + 5_400_000, 3, 2)],
        "add-ban": [BAN.pack(8, noon + 86_400_000, 5, 1)],
        "open-sale": [NAME.pack(name)],
        "reserve-with-ticket": [reserve(0xA1, 7, 2, annas)],
        "reserve-rejected": rejected,
        "list-tiers": [BY_PRODUCT.pack(43)],
        "list-bans": [LIST.pack(0, 100)],
        "close-sale": [NAME.pack(name)],
        "list-sales": [SALE_PAGE.pack(b"", 0, 100)],
        "list-sale-products": [SALE_PAGE.pack(name, 0, 100)],
        "remove-ban": [BY_USER.pack(8)],
        "remove-sale-key": [SALE_KEY.pack(name, 3, b"")],
        "remove-sale": [NAME.pack(name)],
        "remove-sale-product": [SALE_PRODUCT.pack(name, 43)],
        "remove-sale-again": [NAME.pack(name)],
    }
    kinds = {
        "put-second-product": "put-product", "reserve-rejected": "reserve-with-ticket",
        "remove-sale-again": "remove-sale",
    }
    return {
        step: frame(KINDS[kinds.get(step, step)], items, 33 + at) for at, (step, items) in enumerate(steps.items())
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
            if kind == KINDS["fetch"] | REPLY:
                print_step(name, items=[read_delivery(body)])
                continue
            print_step(name, items=[read_welcome(body)] if name == "welcome" else read_items(count, body))
        except Closed as closed:
            print_step(name, items=[closed.args[0]])


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--page":
        compare_with_page(sys.argv[2])
    elif len(sys.argv) == 2:
        sale(sys.argv[1])
        sale_with_tickets(sys.argv[1])
        sale_in_version_2(sys.argv[1])
        sale_with_texts(sys.argv[1])
        checkout(sys.argv[1])
        waiting_room(sys.argv[1])
        cart(sys.argv[1])
        purchase(sys.argv[1])
    else:
        sys.exit(__doc__)

"""A shop's frame and its answers, as docs/reference/shop-frame.md describes them.

A call is a list that begins with its kind. An answer is a document, or such a list.
"""

import io
import json

MEDIA_TYPE = "application/vnd.sluice.shop"


class Reader(io.BytesIO):
    def __init__(self, frame: bytes) -> None:
        super().__init__(frame)
        self.length, self.known = len(frame), []

    def number(self) -> int:
        [byte] = self.read(1)
        return byte if byte < 0x80 else byte - 0x80 + (self.number() << 7)

    def text(self) -> str:
        return self.read(self.number()).decode()

    def shared(self, index: int) -> str:
        if index == len(self.known):
            self.known.append(self.text())
        return self.known[index]


def read_calls(frame: bytes) -> list[list]:
    reader, calls = Reader(frame), []
    while reader.tell() < reader.length:
        kind = ["hold", "notice", "settle"][reader.number() - 1]
        call = [kind, *(reader.text() for _ in range(1 if kind == "notice" else 2))]
        if kind == "hold":
            call.append([(reader.shared(reader.number()), reader.text()) for _ in range(reader.number())])
        calls.append([*call, [(reader.text(), reader.text()) for _ in range(reader.number())]])
    return calls


def read_answers(frame: bytes, calls: list[list]) -> list[dict | list]:
    reader, answers = Reader(frame), []
    for call in calls:
        match reader.number():
            case 0:
                held = [reader.text(), reader.number(), reader.number(), reader.number()]
                rounds = [[reader.shared(reader.number()), reader.number()] for _ in call[3]]
                answers.append(["held", *held, rounds])
            case 1:
                answers.append(["sold", reader.text(), reader.number(), reader.shared(reader.number())])
            case kind:
                answers.append(json.loads(reader.shared(kind - 2)))
    assert reader.tell() == reader.length
    return answers


def write_answers(answers: list[dict | list]) -> bytes:
    """A list of another kind becomes a document with this status."""

    def shared(value: str, first: int = 0) -> bytes:
        known.append(value)
        return number(first + len(known) - 1) + text(value)

    known, frame = [], b""
    for answer in answers:
        match answer:
            case ["held", reference, *numbers, rounds]:
                frame += b"\0" + text(reference) + b"".join(map(number, numbers))
                frame += b"".join(shared(drop) + number(slot_ms) for drop, slot_ms in rounds)
            case ["sold", order, repeated, message]:
                frame += b"\1" + text(order) + number(repeated) + shared(message)
            case [status, *_]:
                frame += shared(json.dumps({"status": status}), 2)
            case _:
                frame += shared(json.dumps(answer), 2)
    return frame


def text(value: str) -> bytes:
    return number(len(value.encode())) + value.encode()


def number(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value % 0x80 + 0x80]) + number(value >> 7)

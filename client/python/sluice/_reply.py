"""How an attempt ends, and what a document of the server means."""

from dataclasses import dataclass
from typing import Any

from . import _routes as routes
from ._errors import Rejected
from ._record import Json, Layout, Record
from ._request import Request
from ._shop_call import HOLD, PAYING, SETTLE
from ._types import Answer
from .shop import Held, Refused, Sold

ANSWERS = Layout(Answer)
# Their results come straight from the document.
SHOP_ROUTES = {HOLD, PAYING, SETTLE, routes.SHOW_CART, routes.RETURN_PURCHASE}


@dataclass(frozen=True)
class Failure:
    cause: str
    # False only if no node can have received the request.
    was_sent: bool = True
    retry_after_ms: int = 0
    # The attempt has ended in the client, and so says nothing about a node.
    is_local: bool = False
    # A proxy has refused the request, and would do so again.
    is_refusal: bool = False


@dataclass(slots=True)
class Reply:
    # The HTTP status.
    code: int
    status: str
    document: Json
    request: Request
    # The result for a shop, if the answer is no document.
    success: Held | Sold | None = None
    # Whether an earlier attempt may have arrived, or may still arrive.
    in_doubt: bool = False
    # What a shop has made of it, if it is a refusal.
    refusal: Refused | None = None
    _answer: Answer | None = None

    @property
    def answer(self) -> Answer:
        if self._answer is None:
            is_success = self.code == 200
            fields = {} if is_success and self.request.route.is_view else self.document
            ok = is_success and self.status != "queueing"
            id = self.request.id or self.document.get("id", "")
            self._answer = ANSWERS.read(fields, {"status": self.status, "ok": ok, "id": id})
        return self._answer

    def refuses_tag(self) -> bool:
        """Whether a hold has done nothing because its cart has another tag."""
        is_changed = self.status == "changed" and self.request.route is HOLD
        return is_changed and type(self.document.get("tag")) is str

    def record[R: Record](self, kind: type[R]) -> R:
        if not self.answer.ok:
            raise Rejected(self.answer)
        return kind.from_json(self.document)

    def record_or_none[R: Record](self, kind: type[R]) -> R | None:
        return None if self.code == 404 else self.record(kind)


def decode_answer(document: Any, request: Request) -> Reply | Failure | None:
    """For a document in a batch or a frame, where the `status` of a problem is its HTTP status."""
    status = document.get("status") if type(document) is dict else None
    return decode(status if type(status) is int else 200, document, request)


def decode(code: int, document: Any, request: Request) -> Reply | Failure | None:
    """Returns `None` if the document is not from Sluice."""
    try:
        status = document["status" if code == 200 else "code"]
        # The error of a gateway can also have a code, such as `expired`.
        if type(status) is not str or code != 200 and type(document["status"]) is not int:
            return None
        reply = Reply(code, status, document, request)
        if request.route in SHOP_ROUTES and code in (200, 409, 429):
            return reply
        if request.route.is_view and code == 200:
            return reply
        answer = reply.answer
    except (ValueError, KeyError, TypeError, AttributeError):
        return None
    if code >= 500:
        return Failure(f"{status}: {answer.detail}", retry_after_ms=answer.retry_after_ms or 0)
    return reply

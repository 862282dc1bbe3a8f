"""The steps of a history. The first twin records them, and the other two repeat them."""

from dataclasses import dataclass, field
from enum import Enum, auto
from urllib.parse import quote

from programs import Json

HOUR_MS = 3_600_000


@dataclass(frozen=True)
class Call:
    """A request to the HTTP port."""

    method: str
    path: str
    body: Json = field(default_factory=dict)
    id: str = ""


@dataclass(frozen=True)
class Page:
    """A call of the console."""

    name: str
    body: Json


@dataclass(frozen=True)
class Command:
    words: str


@dataclass(frozen=True)
class Apply:
    """Applies the file of a drop, which has opened long ago."""

    drop: str
    text: str


@dataclass(frozen=True)
class Claim:
    """Presents a place until its user no longer waits."""

    drop: str
    body: Json


@dataclass(frozen=True)
class Table:
    """Reads a table of the sink, when it has all events."""

    query: str


@dataclass(frozen=True)
class Expiry:
    """Waits for the event with which this hold expires."""

    order: str


@dataclass(frozen=True)
class Indexed:
    """Waits until the console has read the events of this order."""

    order: str


class Moment(Enum):
    MORNING = auto()
    # A twin with a short retention time folds all paid orders, and forgets all unpaid ones.
    NIGHT = auto()
    BACKUP = auto()
    # The cluster is lost and restored, and the aged node restarts.
    OUTAGE = auto()
    RECONCILE = auto()
    # Only the restored twin does something. Its answer can have more fields than are expected.
    ASIDE = auto()


Action = Call | Page | Command | Apply | Claim | Table | Expiry | Indexed | Moment


@dataclass(frozen=True)
class Step:
    kind: str
    action: Action
    # What the first twin has answered.
    answer: Json
    # The last event before the latest night, and the orders that had ended unpaid by then.
    night_sequence: int
    lapsed: frozenset[str]
    # The user that each order had in the latest night.
    night_users: dict[str, str]
    # What the restored twin does and must answer instead, because no event has told it more.
    if_restored: tuple[Action, Json] | None = None


def path(*segments: str) -> str:
    return "/".join(quote(segment, safe="") for segment in segments)


def status_of(answer: Json) -> str:
    return str(answer.get("code") or answer.get("status"))


def is_success(answer: Json) -> bool:
    return "code" not in answer and answer.get("ok") is not False

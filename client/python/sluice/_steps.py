"""The I/O of a rule.

The rules of this package are generators that yield their I/O as steps. The plain client and the
async client only execute these steps, so they cannot differ in a rule.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Protocol

from ._reply import Failure
from ._request import Request


class Waiter(Protocol):
    """Such as an `asyncio.Future`. It is also done if its caller has left."""

    def done(self) -> bool: ...

    def set_result(self, result: Any, /) -> None: ...


@dataclass(slots=True, eq=False)
class Attempt:
    """Sends a request once. Results in a `Reply` or a `Failure`."""

    request: Request
    deadline: float
    # The timeout of its call.
    timeout: float
    # A later attempt does not wait behind newer calls.
    is_first: bool = False
    # The index of the node. Default: the one that is preferred when the attempt leaves.
    node: int | None = None
    waiter: Waiter = None  # type: ignore[assignment]
    has_left_queue: bool = False
    is_sent: bool = False

    def expiry(self) -> Failure:
        """The result if the deadline comes first."""
        if self.has_left_queue:
            return Failure("timed out", was_sent=self.is_sent)
        return Failure("the call has waited too long in the client", was_sent=False, is_local=True)


@dataclass(frozen=True)
class Turn:
    """Waits until the waiter is done, at most until the deadline."""

    waiter: Waiter
    deadline: float


@dataclass(frozen=True)
class Sleep:
    seconds: float


@dataclass(frozen=True)
class Invoke:
    """Calls a function of the user. Results in its exception, or `None`."""

    function: Callable[..., object]
    arguments: tuple[object, ...]


Step = Attempt | Turn | Sleep | Invoke
type Steps[T] = Generator[Step, Any, T]

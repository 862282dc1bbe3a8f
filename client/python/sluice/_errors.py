"""The errors of a call. Each keeps its arguments in `args`, so that task queues can pickle it."""

from ._types import Answer


class SluiceError(Exception):
    """A call has no outcome. `id` is that of its order, return or change of stock, or empty."""

    def __init__(self, message: str, id: str = "") -> None:
        super().__init__(message, id)
        self.message, self.id = message, id

    def __str__(self) -> str:
        return self.message


class Unavailable(SluiceError):
    """This call has done nothing. Try again later."""


class OutcomeUnknown(SluiceError):
    """The call may have been executed. Repeat it, with `id` if it takes one."""


class Rejected(SluiceError):
    """The request, its id or the token is wrong, or a read was refused. See `answer`."""

    def __init__(self, answer: Answer) -> None:
        super().__init__(f"{answer.status}: {answer.detail}", answer.id)
        self.args, self.answer = (answer,), answer


class Gap(SluiceError):
    """The events from `first` to `last` were deleted before the group has read them."""

    def __init__(self, first: int, last: int) -> None:
        super().__init__(f"the events {first} to {last} were deleted; pass on_gap to continue")
        self.args, self.first, self.last = (first, last), first, last

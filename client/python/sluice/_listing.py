"""Iterators over the pages of a list."""

from collections import deque
from collections.abc import Awaitable, Callable
from typing import Self

from ._errors import Rejected
from ._record import Record
from ._reply import Reply
from ._request import Fields


class Pages[R: Record, Page]:
    def __init__(
        self, record: type[R], entries: str, cursor: str, fields: Fields, read: Callable[[], Page]
    ) -> None:
        """`read` fetches the page that `fields` asks for."""
        self.remembers_from_ms: int | None = None
        """After a page of orders: those that ended before this time may be missing."""
        self._record, self._entries, self._cursor = record, entries, cursor
        self._fields, self._read = fields, read
        self._unread: deque[R] = deque()
        self._has_more = True

    def _add(self, reply: Reply) -> None:
        if not reply.answer.ok:
            raise Rejected(reply.answer)
        page = reply.document
        self._unread.extend(map(self._record.from_json, page[self._entries]))
        self._fields[self._cursor] = page.get("next")
        self._has_more = page.get("next") is not None
        if "remembers_from_ms" in page:
            self.remembers_from_ms = int(page["remembers_from_ms"])


class Listing[R: Record](Pages[R, Reply]):
    """Fetches each page when it is needed. After an error, it goes on with the same page."""

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> R:
        while not self._unread:
            if not self._has_more:
                raise StopIteration
            self._add(self._read())
        return self._unread.popleft()


class AsyncListing[R: Record](Pages[R, Awaitable[Reply]]):
    """Like `Listing`, for `async for`."""

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> R:
        while not self._unread:
            if not self._has_more:
                raise StopAsyncIteration
            self._add(await self._read())
        return self._unread.popleft()

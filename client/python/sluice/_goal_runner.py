"""Runs a goal: a generator that yields what a call of the client returns, and gets the result back.

So one rule serves the plain client and the async one.
"""

from collections.abc import Callable, Generator
from typing import Any

from ._errors import Rejected

type Goal[T] = Generator[Any, Any, T]


def reach[T](goal: Goal[T]) -> T:
    result = None
    try:
        while True:
            result = goal.send(result)
    except StopIteration as end:
        value: T = end.value
        return value


async def reach_async[T](goal: Goal[T]) -> T:
    try:
        call = next(goal)
        while True:
            try:
                result = await call
            except Rejected as error:
                call = goal.throw(error)
            else:
                call = goal.send(result)
    except StopIteration as end:
        value: T = end.value
        return value


def unless_forgotten(call: Callable[[str], Any], id: str) -> Goal[Any]:
    try:
        return (yield call(id))
    except Rejected as error:
        if error.answer.status != "maybe_forgotten":
            raise
        return None

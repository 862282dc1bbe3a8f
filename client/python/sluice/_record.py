"""Converts JSON to the generated types."""

from collections.abc import Callable
from functools import cache
from types import UnionType
from typing import Any, Self, get_args, get_origin, get_type_hints

Json = dict[str, Any]


class Record:
    @classmethod
    def from_json(cls, document: Json) -> Self:
        """Ignores the fields that later servers add."""
        record: type = cls
        known = _converters(record)
        present = (name for name in document if name in known and document[name] is not None)
        return cls(**{name: known[name](document[name]) for name in present})

    def __repr__(self) -> str:
        fields = (f"{name}={value!r}" for name, value in vars(self).items() if value is not None)
        return f"{type(self).__name__}({', '.join(fields)})"


@cache
def _converters(record: type) -> dict[str, Callable[[Any], object]]:
    return {name: _converter(hint) for name, hint in get_type_hints(record).items()}


def _converter(hint: Any) -> Callable[[Any], object]:
    if isinstance(hint, UnionType):
        hint = get_args(hint)[0]
    if get_origin(hint) is tuple:
        return lambda items: tuple(map(get_args(hint)[0].from_json, items))
    return int if hint is int else lambda value: value

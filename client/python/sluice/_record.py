"""Converts JSON to the generated types."""

import dataclasses
from collections.abc import Callable
from functools import cache
from types import UnionType
from typing import Any, Self, cast, get_args, get_origin, get_type_hints

Json = dict[str, Any]


class Record:
    @classmethod
    def from_json(cls, document: Json) -> Self:
        """Ignores the fields that later servers add."""
        kind: type = cls
        return cast(Self, layout_of(kind).read(document, {}))

    def __repr__(self) -> str:
        fields = (f"{name}={value!r}" for name, value in vars(self).items() if value is not None)
        return f"{type(self).__name__}({', '.join(fields)})"


class Layout:
    """Creates the records of one class. Its constructor would cost more than a whole call."""

    def __init__(self, record: type) -> None:
        fields = dataclasses.fields(record)
        self._record = record
        self._required = [it.name for it in fields if it.default is dataclasses.MISSING]
        self._defaults = {
            it.name: None if it.name in self._required else it.default for it in fields
        }
        self._converters = {name: _converter(it) for name, it in get_type_hints(record).items()}

    def read(self, document: Json, changes: Json) -> Any:
        values, converters = self._defaults.copy(), self._converters
        for name, value in document.items():
            if name in converters and value is not None:
                convert = converters[name]
                values[name] = convert(value) if convert else value
        if changes:
            values |= changes
        elif missing := [name for name in self._required if values[name] is None]:
            raise TypeError(f"{self._record.__name__} needs {missing}")
        record: object = object.__new__(self._record)
        object.__setattr__(record, "__dict__", values)
        return record


layout_of = cache(Layout)


def _converter(hint: Any) -> Callable[[Any], object] | None:
    if isinstance(hint, UnionType):
        hint = get_args(hint)[0]
    if get_origin(hint) is tuple:
        convert = _converter(get_args(hint)[0])
        return tuple if convert is None else lambda items: tuple(map(convert, items))
    if isinstance(hint, type) and issubclass(hint, Record):
        return hint.from_json
    return int if hint is int else None

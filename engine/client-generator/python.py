"""Writes the types of the Python package, and the calls that its two clients share."""

import textwrap

from model import NOTICE, Call, Field, Model

TYPES = {
    "text": "str",
    "bool": "bool",
    "int": "int",
    "long": "int",
    "status": "Status",
    "event_kind": "EventKind",
    "items": "Items",
    "failed_items": "tuple[FailedItem, ...]",
}


def wrap(text: str, indent: int) -> str:
    return textwrap.indent(textwrap.fill(text, 100 - indent), " " * indent) + "\n"


def declare(field: Field, is_input: bool = False) -> str:
    is_key = is_input and field.name in ("product", "user")
    declaration = f"{field.name}: {'str | int' if is_key else TYPES[field.kind]}"
    if not field.required:
        return declaration + " | None = None"
    return declaration + (" = 1" if is_input and field.name == "quantity" else "")


def literal(name: str, values: list[str]) -> str:
    return f"{name} = Literal[\n" + wrap(" ".join(f'"{value}",' for value in values), 4) + "]\n"


def record(name: str, doc: str, fields: list[Field]) -> str:
    text = "\n\n@dataclass(frozen=True, kw_only=True, repr=False)\n"
    text += f'class {name}(Record):\n    """{doc}"""\n\n'
    for field in fields:
        text += f"    {declare(field)}\n" + (wrap(f'"""{field.doc}"""', 4) if field.doc else "")
    return text


def method(call: Call) -> str:
    fields = call.arguments + call.options
    parameters = ["self", *(declare(field, True) for field in fields)]
    if call.options:
        parameters.insert(1 + len(call.arguments), "*")
    return (
        f"\n    def {call.name}(\n"
        + "".join(f"        {parameter},\n" for parameter in parameters)
        + f'    ) -> Result:\n        """{call.doc}\n\n'
        + "".join(wrap(f":param {field.name}: {field.doc}", 8) for field in fields if field.doc)
        + '        """\n        return self._call(\n'
        + f'            Route("{call.method}", "{call.path}", takes_id={call.takes_id}),\n'
        + wrap(" ".join(f"{field.name}={field.name}," for field in fields), 12)
        + "        )\n"
    )


CALLS_HEAD = """
from abc import ABC, abstractmethod
from typing import Generic, TypeVar

from ._request import Items, Route

Result = TypeVar("Result")


class Calls(ABC, Generic[Result]):
    @abstractmethod
    def _call(self, route: Route, **fields: object) -> Result: ...
"""

TYPES_HEAD = """
from dataclasses import dataclass
from typing import Literal

from ._record import Record

"""

TRUTH = "\n    def __bool__(self) -> bool:\n        return self.ok\n"


def files(model: Model) -> dict[str, str]:
    common = [
        Field("status", "status", True, "The outcome."),
        Field("ok", "bool", True, "Whether the call has got what it asked for."),
        Field(
            "id", "text", True, "The id of the reservation or the return. Empty if there is none."
        ),
    ]
    types = (
        f'__version__ = "{model.version}"\n\n'
        + literal("Status", model.statuses)
        + "# Later servers may add kinds.\n"
        + literal("EventKind", model.event_kinds)
        + record("FailedItem", "An item that has caused a refusal.", model.failed_item)
        + record("Answer", "A yes or a no. It is true if it is `ok`.", common + model.answer)
        + TRUTH
        + record("Event", "A committed change.", model.event)
    )
    return {
        "python/sluice/_types.py": f"# {NOTICE}\n{TYPES_HEAD}{types}",
        "python/sluice/_calls.py": f"# {NOTICE}\n{CALLS_HEAD}" + "".join(map(method, model.calls)),
    }

"""Writes the types, the routes and the calls of the Python package."""

import re
import textwrap

from model import NOTICE, Call, Field, Model, Record
from names import RECORDS_WITHOUT_DEFAULTS

TYPES = {
    "text": "str",
    "bool": "bool",
    "int": "int",
    "long": "int",
    "status": "Status",
    "event_kind": "EventKind",
    "items": "Items",
}
DEFAULTS = {"text": '""', "bool": "False", "int": "0", "long": "0", "status": '"done"'}

CALLS_HEAD = '''

class Calls[Result](ABC):
    """The calls that return an `Answer`.

    Each call takes a `timeout` in seconds instead of that of the client, and a `traceparent`
    instead of that of the current span.
    """

    @abstractmethod
    def _call(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Result: ...
'''

READS_HEAD = '''

class {prefix}Reads(ABC):
    """The calls that return a record or a list. A refusal raises `Rejected`."""

    @abstractmethod
    {keyword} _read(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Reply: ...
'''

TYPES_HEAD = """
from dataclasses import dataclass
from typing import Literal

from ._record import Record

"""

TRUTH = "\n    def __bool__(self) -> bool:\n        return self.ok and self.can_buy is not False\n"


def wrap(text: str, indent: int) -> str:
    """A no-break space keeps two words in one line."""
    lines = textwrap.fill(text, 100 - indent, break_long_words=False, break_on_hyphens=False)
    return textwrap.indent(lines, " " * indent).replace("\xa0", " ") + "\n"


def declare(field: Field, is_input: bool = False) -> str:
    is_key = is_input and field.name in ("product", "user")
    kind = "str | int" if is_key else field.record or TYPES[field.kind]
    if field.is_list:
        kind = f"Iterable[{kind}]" if is_input else f"tuple[{kind}, ...]"
    return f"{field.name}: {kind}" + ("" if field.required else " | None = None")


def default(field: Field) -> str:
    if field.is_list:
        return "()"
    return (
        "Rate(requests=0, period_ms=0, burst=0)" if field.record == "Rate" else DEFAULTS[field.kind]
    )


def literal(name: str, values: list[str]) -> str:
    return f"{name} = Literal[\n" + wrap(" ".join(f'"{value}",' for value in values), 4) + "]\n"


def record(it: Record) -> str:
    is_answer = it.name == "Answer"
    doc = it.doc + (" It is true if it is `ok`, unless `can_buy` is false." if is_answer else "")
    text = "\n\n@dataclass(frozen=True, kw_only=True, repr=False)\n"
    text += f'class {it.name}(Record):\n    """{doc}"""\n\n'
    for field in it.fields:
        has_default = field.required and it.name not in RECORDS_WITHOUT_DEFAULTS
        text += f"    {declare(field)}" + (f" = {default(field)}\n" if has_default else "\n")
        text += wrap(f'"""{field.doc}"""', 4) if field.doc else ""
    return text + (TRUTH if is_answer else "")


def route(call: Call) -> str:
    it = call.route
    values = [f'"{value}"' for value in (it.operation, it.method, it.path, it.lane)]
    values += ["takes_id=True"] if it.takes_id else []
    values += (
        [f"query={tuple(it.query)}".replace("'", '"').replace(" ", "\xa0")] if it.query else []
    )
    values += [f"wait_ms={it.wait_ms}"] if it.wait_ms else []
    values += ["is_view=True"] if it.is_view else []
    return f"{call.name.upper()} = Route(\n{wrap(', '.join(values), 4)})\n"


def head(call: Call, keyword: str, result: str) -> str:
    """The signature, the docstring, and the variable `fields`."""
    fields = call.arguments + call.options
    arguments = [declare(field, True) for field in call.arguments]
    options = [declare(field, True) for field in call.options]
    common = ["timeout: float | None = None", "traceparent: str | None = None"]
    parameters = ["self", *arguments, "*", *options, *common]
    doc = call.doc + (" `None` if it does not exist." if call.result == "read" else "")
    tags = "".join(wrap(f":param {it.name}: {it.doc}", 8) for it in fields if it.doc)
    summary = wrap(f'"""{doc}', 8)
    key = {"page_size": "limit"}
    members = " ".join(f'"{key.get(it.name, it.name)}":\xa0{it.name},' for it in fields)
    return (
        f"\n    {keyword} {call.name}(\n"
        + "".join(f"        {parameter},\n" for parameter in parameters)
        + f"    ) -> {result}:\n"
        + (f'{summary}\n{tags}        """\n' if tags else f'        """{doc}"""\n')
        + "        fields: Fields = {"
        + (f"\n{wrap(members, 12)}        }}\n" if fields else "}\n")
    )


def arguments_of(call: Call) -> str:
    return f"routes.{call.name.upper()}, fields, timeout, traceparent"


def method(call: Call) -> str:
    return head(call, "def", "Result") + f"        return self._call({arguments_of(call)})\n"


def read_method(call: Call, prefix: str) -> str:
    if call.result == "list":
        listing = f'{prefix}Listing({call.record}, "{call.entries}", "{call.cursor}", fields, read)'
        return (
            head(call, "def", f"{prefix}Listing[{call.record}]")
            + f"        read = partial(self._read, {arguments_of(call)})\n"
            + f"        return {listing}\n"
        )
    is_read = call.result == "read"
    return (
        head(call, "async def" if prefix else "def", call.record + (" | None" if is_read else ""))
        + f"        reply = {'await ' if prefix else ''}self._read({arguments_of(call)})\n"
        + f"        return reply.{'record_or_none' if is_read else 'record'}({call.record})\n"
    )


def imports(body: str, model: Model) -> str:
    """Those that the body uses."""
    types = sorted(["EventKind", *(it.name for it in model.records)])
    standard = {
        "abc": ["ABC", "abstractmethod"],
        "collections.abc": ["Iterable"],
        "functools": ["partial"],
    }
    own = {
        "._listing": ["AsyncListing", "Listing"],
        "._reply": ["Reply"],
        "._request": ["Fields", "Items", "Route"],
        "._types": types,
    }
    code = re.sub(r'(?s)""".*?"""', "", body)

    def lines(modules: dict[str, list[str]]) -> str:
        text = ""
        for module, names in modules.items():
            used = [name for name in names if re.search(rf"\b{name}\b", code)]
            line = f"from {module} import {', '.join(used)}\n"
            if len(line) > 88:
                line = f"from {module} import (\n" + "".join(f"    {it},\n" for it in used) + ")\n"
            text += line if used else ""
        return text

    return f"\n{lines(standard)}\nfrom . import _routes as routes\n{lines(own)}"


def files(model: Model) -> dict[str, str]:
    types = (
        f'{TYPES_HEAD}__version__ = "{model.version}"\n\n'
        + literal("Status", model.statuses)
        + "# Later servers may add kinds.\n"
        + literal("EventKind", model.event_kinds)
        + "".join(map(record, model.records))
    )
    reads = [call for call in model.calls if call.result != "answer"]
    bodies = {"_calls": CALLS_HEAD + "".join(method(it) for it in model.methods if it not in reads)}
    for name, prefix, keyword in [("_reads", "", "def"), ("_async_reads", "Async", "async def")]:
        methods = "".join(read_method(call, prefix) for call in reads)
        bodies[name] = READS_HEAD.format(prefix=prefix, keyword=keyword) + methods
    texts = {name: imports(body, model) + body for name, body in bodies.items()}
    texts["_types"] = types
    texts["_routes"] = "\nfrom ._request import Route\n\n" + "".join(map(route, model.calls))
    return {f"python/sluice/{name}.py": f"# {NOTICE}\n{text}" for name, text in texts.items()}

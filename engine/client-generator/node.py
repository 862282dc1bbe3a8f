"""Writes the types and the calls of the Node package."""

from layout import camel, comment, pascal, wrap
from model import NOTICE, Call, Field, Model

TYPES = {
    "text": "string",
    "bool": "boolean",
    "int": "number",
    "long": "bigint",
    "status": "Status",
    "event_kind": "EventKind",
    "items": "readonly Item[]",
    "failed_items": "readonly FailedItem[]",
}

CALLS_HEAD = """
import type { Fields, Item, Name, Route } from "./request.js";
import type { Answer } from "./types.js";
"""

CLASS_HEAD = """
export abstract class Calls {
  protected abstract call(route: Route, fields: Fields, options?: object): Promise<Answer>;
"""


def declare(field: Field, is_input: bool) -> str:
    kind = "number" if field.name.endswith("_ms") else TYPES[field.kind]
    if is_input and field.name in ("product", "user"):
        kind = "Name"
    if not field.required:
        return f"{camel(field.name)}?: {kind}" + (" | undefined" if is_input else "")
    has_default = is_input and field.name == "quantity"
    return f"{camel(field.name)}: {kind}" + (" = 1" if has_default else "")


def interface(name: str, doc: str, fields: list[Field], is_input: bool = False) -> str:
    start = "  " if is_input else "  readonly "
    body = "".join(f"{comment(2, it.doc)}{start}{declare(it, is_input)};\n" for it in fields)
    return f"\n{comment(0, doc)}export interface {name} {{\n{body}}}\n"


def array(names: list[str], margin: str = "") -> str:
    return "[\n" + wrap(" ".join(f'"{name}",' for name in names), margin + "  ") + margin + "]"


def method(call: Call) -> str:
    parameters = [declare(field, True) for field in call.arguments]
    arguments = ["route", "{ " + ", ".join(camel(field.name) for field in call.arguments) + " }"]
    if call.options:
        parameters.append(f"options?: {pascal(call.name)}Options")
        arguments.append("options")
    tags = [f"@param {camel(field.name)} {field.doc}" for field in call.arguments if field.doc]
    takes_id = ", takesId: true" if call.takes_id else ""
    return (
        f"\n{comment(2, call.doc, *tags)}"
        f"  {camel(call.name)}({', '.join(parameters)}): Promise<Answer> {{\n"
        f'    const route = {{ method: "{call.method}", path: "{call.path}"{takes_id} }};\n'
        f"    return this.call({', '.join(arguments)});\n  }}\n"
    )


def files(model: Model) -> dict[str, str]:
    common = [
        Field("status", "status", True, "The outcome."),
        Field("ok", "bool", True, "Whether the call has got what it asked for."),
        Field("id", "text", True, "The id of the reservation or the return, or empty."),
    ]
    records = {"answer": model.answer, "failed_items": model.failed_item, "events": model.event}
    long_fields = "".join(
        f"  {name}: {array([it.name for it in fields if it.kind == 'long'], '  ')},\n"
        for name, fields in records.items()
    )
    types = (
        f"\nexport const STATUSES = {array(model.statuses)} as const;\n"
        "export type Status = (typeof STATUSES)[number];\n"
        "\n/** Later servers may add kinds. */\nexport type EventKind =\n"
        + wrap(" | ".join(f'"{kind}"' for kind in model.event_kinds) + ";", "  ")
        + "\n/** The numbers that arrive as strings. */\n"
        + f"export const LONG_FIELDS = {{\n{long_fields}}};\n"
        + interface("Answer", "A yes or a no.", common + model.answer)
        + interface("FailedItem", "An item that has caused a refusal.", model.failed_item)
        + interface("Event", "A committed change.", model.event)
    )
    options = "".join(
        interface(f"{pascal(call.name)}Options", "", call.options, True)
        for call in model.calls
        if call.options
    )
    calls = CALLS_HEAD + options + CLASS_HEAD + "".join(map(method, model.calls)) + "}\n"
    return {
        "node/src/types.ts": f"// {NOTICE}\n{types}",
        "node/src/calls.ts": f"// {NOTICE}\n{calls}",
    }

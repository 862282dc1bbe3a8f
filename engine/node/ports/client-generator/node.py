"""Writes the types, the routes and the calls of the Node package."""

import json
import re

from layout import camel, comment, pascal, wrap
from model import NOTICE, Call, Field, Model, Record

TYPES = {
    "text": "string",
    "bool": "boolean",
    "int": "number",
    "long": "bigint",
    "status": "Status",
    "event_kind": "EventKind",
    "items": "readonly Item[]",
}

LONG_TABLE = "/* oxlint-disable max-lines -- this is a generated table */\n"

CALLS_HEAD = """
import type { Listing, Paging } from "./listing.js";
import type { CallOptions, Fields, Item, Name, Route } from "./request.js";
import * as routes from "./routes.js";
"""

CLASS_HEAD = """
export abstract class Calls {
  protected abstract call(route: Route, fields: Fields, options?: object): Promise<Answer>;
  protected abstract record<T>(type: string, route: Route, fields: Fields, options?: object): Promise<T>;
  protected abstract read<T>(type: string, route: Route, fields: Fields, options?: object): Promise<T | undefined>;
  protected abstract list<T>(paging: Paging, route: Route, fields: Fields, options?: object): Listing<T>;
"""


def declare(field: Field, is_input: bool) -> str:
    kind = "number" if field.name.endswith("_ms") else field.record or TYPES[field.kind]
    if is_input and field.name in ("product", "user"):
        kind = "Name"
    if is_input and kind == "bigint":
        kind = "(number | bigint)" if field.is_list else "number | bigint"
    if field.is_list:
        kind = f"readonly {kind}[]"
    if not field.required:
        return f"{camel(field.name)}?: {kind}" + (" | undefined" if is_input else "")
    return f"{camel(field.name)}: {kind}"


def interface(heading: str, doc: str, fields: list[Field], is_input: bool = False) -> str:
    start = "  " if is_input else "  readonly "
    body = "".join(f"{comment(2, it.doc)}{start}{declare(it, is_input)};\n" for it in fields)
    return f"\n{comment(0, doc)}export interface {heading} {{\n{body}}}\n"


def members(texts: list[str], margin: str = "") -> str:
    """A no-break space keeps two words in one line."""
    return (
        "\n" + wrap(" ".join(f"{it}," for it in texts), margin + "  ").replace("\xa0", " ") + margin
    )


def conversion(field: Field) -> str:
    if field.kind == "long":
        return "Number" if field.name.endswith("_ms") else "BigInt"
    return f'"{field.record}"' if field.record else ""


def shape(record: Record) -> str:
    converted = [f"{it.name}:\xa0{conversion(it)}" for it in record.fields if conversion(it)]
    return f"  {record.name}: {{{members(converted, '  ') if converted else ''}}},\n"


def route(call: Call) -> str:
    it = call.route
    values = {
        "operation": it.operation,
        "method": it.method,
        "path": it.path,
        "lane": it.lane,
        "takesId": it.takes_id,
        "query": [camel(name) for name in it.query],
        "waitMs": it.wait_ms,
        "isView": it.is_view,
    }
    texts = [f"{name}: {json.dumps(value)}".replace(" ", "\xa0") for name, value in values.items()]
    return f"export const {call.name.upper()}: Route = {{{members(texts)}}};\n"


def method(call: Call) -> str:
    parameters = [declare(field, True) for field in call.arguments]
    parameters.append(f"options?: {pascal(call.name) if call.options else 'Call'}Options")
    fields = ", ".join(camel(field.name) for field in call.arguments)
    arguments = f"routes.{call.name.upper()}, {{{f' {fields} ' if fields else ''}}}, options"
    paging = f'{{ type: "{call.record}", entries: "{call.entries}", cursor: "{call.cursor}" }}'
    result, body = {
        "answer": ("Promise<Answer>", f"return this.call({arguments});"),
        "record": (f"Promise<{call.record}>", f'return this.record("{call.record}", {arguments});'),
        "read": (
            f"Promise<{call.record} | undefined>",
            f'return this.read("{call.record}", {arguments});',
        ),
        "list": (
            f"Listing<{call.record}>",
            f"const paging = {paging};\n    return this.list(paging, {arguments});",
        ),
    }[call.result]
    doc = call.doc + (" `undefined` if it does not exist." if call.result == "read" else "")
    tags = [f"@param {camel(field.name)} {field.doc}" for field in call.arguments if field.doc]
    return (
        f"\n{comment(2, doc, *tags)}"
        f"  {camel(call.name)}({', '.join(parameters)}): {result} {{\n    {body}\n  }}\n"
    )


def files(model: Model) -> dict[str, str]:
    statuses = members([f'"{status}"' for status in model.statuses])
    types = (
        f'{LONG_TABLE}\nexport const VERSION = "{model.version}";\n'
        f"\nexport const STATUSES = [{statuses}] as const;\n"
        "export type Status = (typeof STATUSES)[number];\n"
        "\n/** Later servers may add kinds. */\nexport type EventKind =\n"
        + wrap(" | ".join(f'"{kind}"' for kind in model.event_kinds) + ";", "  ")
        + "".join(interface(it.name, it.doc, it.fields) for it in model.records)
    )
    shapes = (
        "\n/** The fields that JSON lacks the type for: numbers in strings, and other records. */\n"
        "export const SHAPES: Record<string, Record<string, string | ((text: string) => unknown)>> = {\n"
        + "".join(map(shape, model.records))
        + "};\n"
    )
    options = "".join(
        interface(f"{pascal(call.name)}Options extends CallOptions", "", call.options, True)
        for call in model.methods
        if call.options
    )
    calls = options + CLASS_HEAD + "".join(map(method, model.methods)) + "}\n"
    code = re.sub(r"(?s)/\*\*.*?\*/", "", calls)
    names = sorted(["EventKind", *(it.name for it in model.records)])
    used = members([name for name in names if re.search(rf"\b{name}\b", code)])
    texts = {
        "types": types,
        "shapes": shapes,
        "routes": '\nimport type { Route } from "./request.js";\n\n'
        + "".join(map(route, model.calls)),
        "calls": f'{LONG_TABLE}{CALLS_HEAD}import type {{{used}}} from "./types.js";\n{calls}',
    }
    return {f"node/src/{name}.ts": f"// {NOTICE}\n{text}" for name, text in texts.items()}

"""What the packages need of the OpenAPI description, in a form that suits every language."""

from dataclasses import dataclass, replace
from typing import Any, Literal

Schema = dict[str, Any]
# `int` is an unsigned JSON number of 32 bits, and `long` one of 64 bits in a string.
Kind = Literal["text", "bool", "int", "long", "status", "event_kind", "items", "failed_items"]

NOTICE = "Do not edit: engine/client-generator/main.py writes this file from /openapi.json."

# For each call of a package: its operation, and the order of its positional arguments.
CALLS = {
    "reserve": ("reserve", "product user quantity"),
    "basket": ("reserveBasket", "user items"),
    "extend": ("extend", "id deadline_ms"),
    "change": ("changeItems", "id user items version"),
    "confirm": ("confirm", "id"),
    "cancel": ("cancel", "id"),
    "resolve": ("resolve", "id"),
    "return_units": ("returnUnits", "order"),
    "ticket": ("issueTicket", "sale user"),
    "join": ("joinLine", "sale user"),
    "claim": ("claimTicket", "sale user place"),
    "leave": ("leaveLine", "sale user place"),
}


@dataclass(frozen=True)
class Field:
    name: str
    kind: Kind
    required: bool
    doc: str


@dataclass(frozen=True)
class Call:
    name: str
    doc: str
    method: str
    # With placeholders such as `{id}`. All other arguments and options go into the body.
    path: str
    # Whether the option `id` is the header `Idempotency-Key`.
    takes_id: bool
    arguments: list[Field]
    options: list[Field]


@dataclass(frozen=True)
class Model:
    version: str
    statuses: list[str]
    event_kinds: list[str]
    # All optional. Each package adds `status`, `ok` and `id`.
    answer: list[Field]
    failed_item: list[Field]
    event: list[Field]
    calls: list[Call]


def kind_of(name: str, schema: Schema) -> Kind:
    forms = schema.get("anyOf", [schema])
    first = forms[0]
    if "$ref" in first:
        return "status"
    if "enum" in first and name == "kind":
        return "event_kind"
    if first["type"] == "array":
        lists: dict[str, Kind] = {"items": "items", "failed_items": "failed_items"}
        return lists[name]
    if first["type"] == "string" and first.get("pattern", "").startswith(("^(0|[1-9]", "^([1-9]")):
        return "long"
    plain: dict[str, Kind] = {"string": "text", "boolean": "bool", "integer": "int"}
    return plain[first["type"]]


def fields_of(schema: Schema) -> list[Field]:
    return [
        Field(name, kind_of(name, it), name in schema["required"], doc_of(it))
        for name, it in schema["properties"].items()
    ]


def doc_of(schema: Schema) -> str:
    return " ".join(schema.get("description", "").split())


def json_of(message: Schema) -> Schema:
    schema: Schema = message["content"]["application/json"]["schema"]
    return schema


def call_of(name: str, operation: Schema) -> Call:
    fields, takes_id = {}, False
    for parameter in operation["parameters"]:
        if parameter["name"] == "Idempotency-Key":
            takes_id = True
            fields["id"] = Field("id", "text", False, "Your own id. Default: a new one.")
        elif parameter["in"] == "path":
            fields[parameter["name"]] = Field(parameter["name"], "text", True, doc_of(parameter))
    fields |= {field.name: field for field in fields_of(json_of(operation["requestBody"]))}
    arguments = [fields.pop(argument) for argument in CALLS[name][1].split()]
    if missing := [field.name for field in fields.values() if field.required]:
        raise ValueError(f"add {missing} to the arguments of {name} in CALLS")
    doc, method, path = operation["summary"] + ".", operation["method"], operation["path"]
    return Call(name, doc, method, path, takes_id, arguments, list(fields.values()))


def read(description: Schema) -> Model:
    operations = {
        operation["operationId"]: {**operation, "method": method.upper(), "path": path}
        for path, methods in description["paths"].items()
        for method, operation in methods.items()
    }
    schemas = description["components"]["schemas"]
    successes = [json_of(operations[name]["responses"]["200"]) for name, _ in CALLS.values()]
    answer: dict[str, Field] = {}
    for schema in [schemas["Problem"], *successes]:
        for field in fields_of(schema):
            if field.name in ("status", "code", "type", "title", "id"):
                continue
            if answer.setdefault(field.name, replace(field, required=False)).kind != field.kind:
                raise ValueError(f"the field {field.name} has two types")
    event = json_of(operations["poll"]["responses"]["200"])["properties"]["events"]["items"]
    return Model(
        version=description["info"]["version"],
        statuses=schemas["Status"]["anyOf"][0]["enum"],
        event_kinds=event["properties"]["kind"]["anyOf"][0]["enum"],
        answer=list(answer.values()),
        failed_item=fields_of(schemas["Problem"]["properties"]["failed_items"]["items"]),
        event=[field for field in fields_of(event) if not field.name.endswith("_str")],
        calls=[call_of(name, operations[operation]) for name, (operation, _) in CALLS.items()],
    )

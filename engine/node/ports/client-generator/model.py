"""What the packages need of the OpenAPI description, in a form that suits every language."""

import re
from dataclasses import dataclass, replace
from typing import Any, Literal

import names

Schema = dict[str, Any]
# `int` is an unsigned JSON number of 32 bits, and `long` one of 64 bits in a string.
Kind = Literal["text", "bool", "int", "long", "status", "event_kind", "items", "record"]
# A read gives nothing if its subject does not exist.
Result = Literal["answer", "record", "read", "list"]

NOTICE = "Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json."


@dataclass(frozen=True)
class Field:
    name: str
    kind: Kind
    required: bool
    doc: str
    is_list: bool = False
    # The name of the type, if the kind is `record`.
    record: str = ""


@dataclass(frozen=True)
class Record:
    name: str
    doc: str
    fields: list[Field]


@dataclass(frozen=True)
class Route:
    operation: str
    method: str
    # With placeholders such as `{id}`.
    path: str
    lane: str
    # Whether the option `id` is the header `Idempotency-Key`.
    takes_id: bool
    query: list[str]
    # How long the server waits for events, unless the call has `wait_ms`.
    wait_ms: int
    # Whether a success has other fields than an answer.
    is_view: bool


@dataclass(frozen=True)
class Call:
    name: str
    doc: str
    route: Route
    arguments: list[Field]
    options: list[Field]
    result: Result
    record: str
    # The field of a page with the entries, and the parameter that asks for the next page.
    entries: str
    cursor: str


@dataclass(frozen=True)
class Model:
    version: str
    statuses: list[str]
    event_kinds: list[str]
    # Each comes after those that it contains.
    records: list[Record]
    calls: list[Call]

    @property
    def methods(self) -> list[Call]:
        """The calls that get a generated method beside their route."""
        return [it for it in self.calls if it.route.operation not in names.WITHOUT_METHOD]


COMMON_FIELDS = [
    Field("status", "status", True, "The outcome."),
    Field("ok", "bool", True, "Whether the call has got what it asked for."),
    Field("id", "text", True, "The id of the order or the return. Empty if there is none."),
]
PAGE_SIZE = Field("page_size", "int", False, "How many entries one request fetches.")


def doc_of(schema: Schema) -> str:
    return " ".join(schema.get("description", "").split())


def json_of(message: Schema) -> Schema:
    schema: Schema = message["content"]["application/json"]["schema"]
    return schema


def plain_kind(name: str, schema: Schema) -> Kind:
    if "$ref" in schema:
        return "status"
    if "enum" in schema and name in ("kind", "kinds"):
        return "event_kind"
    if schema["type"] == "string" and schema.get("pattern", "").startswith(
        ("^(0|[1-9]", "^([1-9]")
    ):
        return "long"
    plain: dict[str, Kind] = {"string": "text", "boolean": "bool", "integer": "int"}
    return plain[schema["type"]]


class Reader:
    """Converts operations to calls, and collects the records that they use."""

    def __init__(self) -> None:
        self.records: dict[str, Record] = {}

    def field(self, name: str, schema: Schema, required: bool, is_input: bool) -> Field:
        usual = schema.get("anyOf", [schema])[0]
        is_list = usual.get("type") == "array"
        if is_list and is_input and name in ("items", "new_items", "draws"):
            return Field(name, "items", required, doc_of(schema))
        if is_list:
            usual = usual["items"].get("anyOf", [usual["items"]])[0]
        if usual.get("type") != "object":
            return Field(name, plain_kind(name, usual), required, doc_of(schema), is_list)
        record = self.record(names.RECORD_OF_FIELD[name], usual, is_input)
        return Field(name, "record", required, doc_of(schema), is_list, record)

    def fields(self, schema: Schema, is_input: bool = False) -> list[Field]:
        return [
            self.field(name, it, name in schema["required"], is_input)
            for name, it in schema["properties"].items()
            if not name.endswith("_str")
        ]

    def record(self, name: str, schema: Schema, is_input: bool = False) -> str:
        has_status = name in names.RECORDS_WITH_STATUS
        fields = [it for it in self.fields(schema, is_input) if has_status or it.name != "status"]
        known = self.records.setdefault(name, Record(name, names.RECORD_DOCS[name], fields))
        if {(it.name, it.kind) for it in known.fields} != {(it.name, it.kind) for it in fields}:
            raise ValueError(f"two routes give {name} different fields")
        return name

    def inputs(self, operation: Schema) -> dict[str, Field]:
        fields = {}
        for parameter in operation["parameters"]:
            name, schema = parameter["name"], parameter["schema"]
            if name == "Idempotency-Key":
                fields["id"] = Field("id", "text", False, "Your own id. Default: a new one.")
            elif name != "format":
                fields[name] = self.field(name, schema, parameter["required"], True)
        if "requestBody" in operation:
            fields |= {it.name: it for it in self.fields(json_of(operation["requestBody"]), True)}
        return fields

    def call(self, operation: Schema) -> Call:
        operation_id, fields = operation["operationId"], self.inputs(operation)
        usual = re.sub("[A-Z]", lambda letter: f"_{letter[0].lower()}", operation_id)
        required = " ".join(it.name for it in fields.values() if it.required)
        name, positions = names.CALLS.get(operation_id, (usual, required))
        arguments = [fields.pop(argument) for argument in positions.split()]
        if missing := [field.name for field in fields.values() if field.required]:
            raise ValueError(f"add {missing} to the arguments of {name} in CALLS")
        success = json_of(operation["responses"]["200"])
        result: Result = "answer"
        record, entries, cursor = "Answer", "", ""
        if operation_id.startswith("list"):
            [listed] = [field for field in self.fields(success) if field.is_list]
            result, record, entries = "list", listed.record, listed.name
            if "next" in success["properties"]:
                [cursor] = {"cursor", "from"} & fields.keys()
                del fields[cursor], fields["limit"]
                fields[PAGE_SIZE.name] = PAGE_SIZE
        elif operation_id in names.RECORD_OF_OPERATION:
            result = "read" if operation["method"] == "GET" else "record"
            record = self.record(names.RECORD_OF_OPERATION[operation_id], success)
        is_shops_read = operation_id in names.OF_SHOP and operation["method"] == "GET"
        route = route_of(operation, is_view=result != "answer" or is_shops_read)
        doc, options = operation["summary"] + ".", list(fields.values())
        return Call(name, doc, route, arguments, options, result, record, entries, cursor)

    def answer(self, schemas: list[Schema]) -> Record:
        """An answer can have the fields of a problem and of each of these successes."""
        fields: dict[str, Field] = {}
        for schema in schemas:
            # Only a `Shop` gets the items of a purchase, and it has its own results.
            schema["properties"].pop("items", None)
        for field in (field for schema in schemas for field in self.fields(schema)):
            if field.name in ("status", "code", "type", "title", "id"):
                continue
            if fields.setdefault(field.name, replace(field, required=False)).kind != field.kind:
                raise ValueError(f"the field {field.name} has two types")
        return Record("Answer", names.RECORD_DOCS["Answer"], [*COMMON_FIELDS, *fields.values()])


def route_of(operation: Schema, is_view: bool) -> Route:
    parameters = {it["name"]: it for it in operation["parameters"]}
    wait_ms = parameters["wait_ms"]["schema"]["default"] if "wait_ms" in parameters else 0
    if operation.get("x-batched"):
        lane = names.LANES.get(operation["operationId"], "ask")
    else:
        lane = "wait" if wait_ms else "alone"
    return Route(
        operation=operation["operationId"],
        method=operation["method"],
        path=operation["path"],
        lane=lane,
        takes_id="Idempotency-Key" in parameters,
        query=[name for name, it in parameters.items() if it["in"] == "query" and name != "format"],
        wait_ms=wait_ms,
        is_view=is_view,
    )


def read(description: Schema) -> Model:
    operations = {
        operation["operationId"]: {**operation, "method": method.upper(), "path": path}
        for path, methods in description["paths"].items()
        for method, operation in methods.items()
        if operation["operationId"] not in names.WITHOUT_CALL
    }
    schemas, reader = description["components"]["schemas"], Reader()
    calls = [reader.call(operation) for operation in operations.values()]
    successes = [
        json_of(operations[call.route.operation]["responses"]["200"])
        for call in calls
        if call.result == "answer" and call.route.operation not in names.OF_SHOP
    ]
    answer = reader.answer([schemas["Problem"], *successes])
    event = json_of(operations["poll"]["responses"]["200"])["properties"]["events"]["items"]
    return Model(
        version=description["info"]["version"],
        statuses=schemas["Status"]["anyOf"][0]["enum"],
        event_kinds=event["properties"]["kind"]["anyOf"][0]["enum"],
        records=[*reader.records.values(), answer],
        calls=calls,
    )

"""Writes the types, the routes and the calls of the Java package."""

import html
import re

from layout import camel, comment, pascal, wrap
from model import NOTICE, Call, Field, Model, Record

# The type of a value that is present, and that of one that may be absent.
TYPES = {
    "text": ("String", "String"),
    "bool": ("boolean", "Boolean"),
    "int": ("long", "Long"),
    "long": ("long", "Long"),
    "status": ("Status", "Status"),
    "event_kind": ("EventKind", "EventKind"),
    "items": ("List<Item>", "List<Item>"),
}

IMPORTS = [
    "time.Duration",
    "util.LinkedHashMap",
    "util.List",
    "util.Locale",
    "util.Map",
    "util.Optional",
    "util.concurrent.CompletableFuture",
    "util.function.Consumer",
    "util.function.Function",
]

ENUM_END = """    /** A value of a later server. */
    UNKNOWN;

    /** Returns the name in lower case, as the server writes it. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
"""

BUILDER_HEAD = """
    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {{
        return new Builder();
    }}

    /** Each method sets the field of the same name. */
    public static final class Builder {{
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {{}}

        /** Returns the value. */
        public {name} build() {{ return new {name}(new LinkedHashMap<>(fields)); }}

        private Builder set(String name, Object value) {{
            fields.put(name, toJson(value));
            return this;
        }}

"""

CALLS_HEAD = """/**
 * The calls of a {@link Client}. They throw a {@link SluiceException} if they have no answer. A call
 * that returns a record or a list throws {@link SluiceException.Rejected} if it is refused.
 */
public abstract class Calls {
    Calls() {}

    abstract Reply call(Route route, Fields fields);

    abstract <T> CompletableFuture<T> callAsync(Route route, Fields fields, Function<Reply, T> result);
"""

COMMON_OPTIONS = """
        /** How long this call is retried. Default: the timeout of the client. */
        public {name} timeout(Duration time) {{
            fields.timeoutMs = ClientOptions.toMs("timeout", time);
            return this;
        }}

        /** The W3C trace context of this call. Default: that of the current span. */
        public {name} traceparent(String traceparent) {{
            fields.traceparent = traceparent;
            return this;
        }}

        static Fields of(Consumer<{name}> options) {{
            var chosen = new {name}();
            options.accept(chosen);
            return chosen.fields;
        }}
    }}
"""


def javadoc(indent: int, *paragraphs: str) -> str:
    escaped = (html.escape(paragraph, quote=False) for paragraph in paragraphs)
    return comment(indent, *(re.sub("`(.*?)`", r"{@code \1}", text) for text in escaped))


def enum(name: str, doc: str, values: list[str]) -> str:
    # Each enum ends with this constant. Only the `Shop` meets a status of this name.
    constants = wrap(" ".join(f"{it.upper()}," for it in values if it != "unknown"), "    ")
    return f"{javadoc(0, doc)}public enum {name} {{\n{constants}{ENUM_END}"


def type_of(field: Field, is_present: bool = True) -> str:
    present, optional = (field.record, field.record) if field.record else TYPES[field.kind]
    if field.is_list:
        return f"List<{optional}>"
    return present if is_present else optional


def reader(field: Field) -> str:
    name = f'"{field.name}"'
    if field.record:
        return f"{'list' if field.is_list else 'record'}({name}, {field.record}::new)"
    if field.kind in ("status", "event_kind"):
        return f"constant({name}, {type_of(field)}.UNKNOWN)"
    if field.kind == "bool":
        return f"{'isSet' if field.required else 'flag'}({name})"
    if field.kind == "text":
        return f"{'texts' if field.is_list else 'text'}({name})"
    return f"{'numberOrZero' if field.required else 'number'}({name})"


def view(record: Record) -> str:
    name = record.name
    text = javadoc(0, f"{record.doc} An absent field is null, or an empty list.")
    text += f"public final class {name} extends View {{\n"
    text += f"    {name}(Map<?, ?> fields) {{\n        super(fields);\n    }}\n"
    setters = ""
    for field in record.fields:
        getter = "isFinal" if field.name == "final" else camel(field.name)
        text += f"\n{javadoc(4, field.doc)}    public {type_of(field, field.required)} "
        text += f"{getter}() {{ return {reader(field)}; }}\n"
        value = "Long.toUnsignedString(value)" if field.kind == "long" else "value"
        setter = f"        public Builder {getter}({type_of(field)} value) {{"
        body = f'return set("{field.name}", {value});'
        fits = len(setter) + len(body) < 100
        setters += f"{setter} {body} }}\n" if fits else f"{setter}\n{' ' * 12}{body}\n        }}\n"
    return f"{text}{BUILDER_HEAD.format(name=name)}{setters}    }}\n}}\n"


def route(call: Call) -> str:
    it = call.route
    query = ", ".join(f'"{name}"' for name in it.query)
    return (
        f"    static final Route {call.name.upper()} = new Route(\n"
        f'        "{it.operation}", "{it.method}", "{it.path}", Route.Kind.{it.lane.upper()},\n'
        f"        {str(it.takes_id).lower()}, List.of({query}), {it.wait_ms}, {str(it.is_view).lower()});\n"
    )


def declare(field: Field) -> str:
    return f"{type_of(field)} {camel(field.name)}"


def put(field: Field) -> str:
    name = "limit" if field.name == "page_size" else field.name
    return f'.{"putAll" if field.is_list else "put"}("{name}", {camel(field.name)})'


def options(name: str, doc: str, fields: list[Field]) -> str:
    text = f"\n    /** {doc} */\n    public static final class {name} {{\n"
    text += f"        private final Fields fields = new Fields();\n\n        {name}() {{}}\n"
    for field in fields:
        text += f"\n{javadoc(8, field.doc)}"
        text += f"        public {name} {camel(field.name)}({declare(field)}) {{\n"
        text += f"            fields{put(field)};\n            return this;\n        }}\n"
    return text + COMMON_OPTIONS.format(name=name)


def overloads(call: Call, name: str, doc: str, result: str, statement: str) -> str:
    """A method without options, and one with them."""
    kind = f"{pascal(call.name) if call.options else 'Call'}Options"
    tags = [f"@param {camel(field.name)} {field.doc}" for field in call.arguments if field.doc]
    declared = [declare(field) for field in call.arguments]
    passed = [camel(field.name) for field in call.arguments]
    head = f"    public {result} {name}({', '.join(declared)}"
    if len(head) > 100:
        head = f"    public {result} {name}(\n{' ' * 12}{', '.join(declared)}"
    fields = f"{kind}.of(options)"
    if call.arguments:
        fields += f"\n{' ' * 12}" + "".join(map(put, call.arguments))
    return (
        f"\n{javadoc(4, doc, *tags)}{head}) {{\n"
        f"        return {name}({', '.join([*passed, 'options -> {}'])});\n    }}\n"
        f"\n{javadoc(4, doc)}{head}{',' if declared else ''}\n"
        f"            Consumer<{kind}> options) {{\n"
        f"        var fields = {fields};\n        return {statement};\n    }}\n"
    )


def methods(call: Call) -> str:
    name, record, arguments = camel(call.name), call.record, f"Routes.{call.name.upper()}, fields"
    if call.result == "list":
        paging = f'"{call.entries}", "{call.cursor}", {record}::new'
        listing = f"new Listing<>(this, {arguments},\n            {paging})"
        text = overloads(call, name, call.doc, f"Listing<{record}>", listing)
    else:
        result, getter = {
            "answer": ("Answer", "answer()"),
            "record": (record, f"record({record}::new)"),
            "read": (f"Optional<{record}>", f"recordIfAny({record}::new)"),
        }[call.result]
        doc = call.doc + (" Empty if it does not exist." if call.result == "read" else "")
        text = overloads(call, name, doc, result, f"call({arguments}).{getter}")
        later = f"callAsync({arguments}, reply -> reply.{getter})"
        text += overloads(call, f"{name}Async", doc, f"CompletableFuture<{result}>", later)
    if call.options:
        text += options(
            f"{pascal(call.name)}Options", f"The options of {{@link Calls#{name}}}.", call.options
        )
    return text


def source(body: str) -> str:
    code = re.sub(r"(?s)/\*\*.*?\*/", "", body)
    used = [name for name in IMPORTS if re.search(rf"\b{name.split('.')[-1]}[<. ]", code)]
    imports = "".join(f"import java.{name};\n" for name in used)
    return f"// {NOTICE}\npackage sluice.client;\n\n{imports}\n{body}"


def files(model: Model) -> dict[str, str]:
    common = options("CallOptions", "The options of a call that has no others.", [])
    routes = "/** The routes of the HTTP port. */\nfinal class Routes {\n"
    routes += f'    static final String VERSION = "{model.version}";\n\n'
    bodies = {
        "Status": enum("Status", "The outcome of a request.", model.statuses),
        "EventKind": enum("EventKind", "What an event reports.", model.event_kinds),
        "Routes": routes + "".join(map(route, model.calls)) + "\n    private Routes() {}\n}\n",
        "Calls": CALLS_HEAD + "".join(map(methods, model.methods)) + common + "}\n",
    } | {record.name: view(record) for record in model.records}
    folder = "java/src/main/java/sluice/client"
    return {f"{folder}/{name}.java": source(body) for name, body in bodies.items()}

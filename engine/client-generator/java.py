"""Writes the types and the calls of the Java package."""

import html
import re

from layout import camel, comment, pascal, wrap
from model import NOTICE, Call, Field, Model

# The type of a value that is present, that of one that may be absent, and its reader in `View`.
TYPES = {
    "text": ("String", "String", 'text("{}")'),
    "bool": ("boolean", "Boolean", 'flag("{}")'),
    "int": ("long", "Long", 'number("{}")'),
    "long": ("long", "Long", 'number("{}")'),
    "status": ("Status", "Status", 'constant("{}", Status.UNKNOWN)'),
    "event_kind": ("EventKind", "EventKind", 'constant("{}", EventKind.UNKNOWN)'),
    "items": ("List<Item>", "List<Item>", ""),
    "failed_items": ("List<FailedItem>", "List<FailedItem>", 'list("{}", FailedItem::new)'),
}

ENUM_END = """    /** A value of a later server. */
    UNKNOWN;

    /** Returns the name in lower case, as the server writes it. */
    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
"""

CALLS_HEAD = """/** The calls of a {@link Client}. They throw a {@link SluiceException} if they have no answer. */
public abstract class Calls {
    Calls() {}

    abstract Answer call(Route route, Fields fields);
"""


def javadoc(indent: int, *paragraphs: str) -> str:
    escaped = (html.escape(paragraph, quote=False) for paragraph in paragraphs)
    return comment(indent, *(re.sub("`(.*?)`", r"{@code \1}", text) for text in escaped))


def enum(name: str, doc: str, values: list[str]) -> str:
    constants = wrap(" ".join(f"{value.upper()}," for value in values), "    ")
    return f"{javadoc(0, doc)}public enum {name} {{\n{constants}{ENUM_END}"


def view(name: str, doc: str, fields: list[Field]) -> str:
    text = javadoc(0, f"{doc} An absent field is null, or an empty list.")
    text += f"public final class {name} extends View {{\n"
    text += f"    {name}(Map<?, ?> fields) {{\n        super(fields);\n    }}\n"
    for field in fields:
        present, optional, reader = TYPES[field.kind]
        getter = "isFinal" if field.name == "final" else camel(field.name)
        text += f"\n{javadoc(4, field.doc)}    public {present if field.required else optional} "
        text += f"{getter}() {{ return {reader.format(field.name)}; }}\n"
    return text + "}\n"


def declare(field: Field) -> str:
    return f"{TYPES[field.kind][0]} {camel(field.name)}"


def put(field: Field) -> str:
    return f'.put("{field.name}", {camel(field.name)})'


def options(call: Call) -> str:
    name = f"{pascal(call.name)}Options"
    text = f"\n    /** The options of {{@link Calls#{camel(call.name)}}}. */\n"
    text += f"    public static final class {name} {{\n"
    text += f"        private final Fields fields = new Fields();\n\n        {name}() {{}}\n"
    for field in call.options:
        text += f"\n{javadoc(8, field.doc)}"
        text += f"        public {name} {camel(field.name)}({declare(field)}) {{\n"
        text += f"            fields{put(field)};\n            return this;\n        }}\n"
    return text + "    }\n"


def methods(call: Call) -> str:
    name, kind = camel(call.name), f"{pascal(call.name)}Options"
    tags = [f"@param {camel(field.name)} {field.doc}" for field in call.arguments if field.doc]
    head = f"    public Answer {name}({', '.join(map(declare, call.arguments))}"
    route = f'new Route("{call.method}", "{call.path}", {str(call.takes_id).lower()})'
    fields = ("chosen.fields" if call.options else "new Fields()") + "".join(map(put, call.arguments))
    body = f"        return call({route},\n            {fields});\n    }}\n"
    text = f"\n{javadoc(4, call.doc, *tags)}{head}) {{\n"
    if not call.options:
        return text + body
    arguments = ", ".join(camel(field.name) for field in call.arguments)
    return (
        f"{text}        return {name}({arguments}, options -> {{}});\n    }}\n"
        f"\n{javadoc(4, call.doc)}{head},\n            Consumer<{kind}> options) {{\n"
        f"        var chosen = new {kind}();\n        options.accept(chosen);\n{body}{options(call)}"
    )


def source(body: str) -> str:
    names = ["List", "Locale", "Map", "function.Consumer"]
    used = [name for name in names if re.search(rf"\b{name.split('.')[-1]}[<.]", body)]
    imports = "".join(f"import java.util.{name};\n" for name in used)
    return f"// {NOTICE}\npackage sluice.client;\n\n{imports}\n{body}"


def files(model: Model) -> dict[str, str]:
    common = [
        Field("status", "status", True, "The outcome."),
        Field("ok", "bool", True, "Whether the call has got what it asked for."),
        Field("id", "text", True, "The id of the reservation or the return, or empty."),
    ]
    bodies = {
        "Status": enum("Status", "The outcome of a request.", model.statuses),
        "EventKind": enum("EventKind", "What an event reports.", model.event_kinds),
        "Answer": view("Answer", "A yes or a no.", common + model.answer),
        "FailedItem": view("FailedItem", "An item that has caused a refusal.", model.failed_item),
        "Event": view("Event", "A committed change.", model.event),
        "Calls": CALLS_HEAD + "".join(map(methods, model.calls)) + "}\n",
    }
    return {f"java/src/sluice/client/{name}.java": source(body) for name, body in bodies.items()}

"""Checks that the public API of an installed package has all that a release has recorded.

Each line of a listing is one fact on which a program may rely, so a compatible change only adds
lines. The line with `requires` names all that a program must supply, so it changes if that grows.
"""

import argparse
import dataclasses
import dis
import inspect
import json
import re
import subprocess
import sys
import typing
import zipfile
from collections.abc import Iterator
from pathlib import Path

Facts = Iterator[str]
PROTOCOLS = ("__init__", "__bool__", "__enter__", "__exit__", "__aenter__", "__aexit__")
PROTOCOLS += ("__iter__", "__next__", "__aiter__", "__anext__")
NODE_DECLARATION = re.compile(
    r"^export (?:declare )?(?:abstract )?(class|interface|type) (\w+)(.*\n(?: .*\n)*)", re.MULTILINE
)
NODE_FUNCTION = re.compile(r"^export declare function (\w+)\((.*|.*\n(?: .*\n)*\})\): (.*);", re.MULTILINE)


def output(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, check=True, text=True).stdout


def python(folder: Path) -> Facts:
    [packages] = folder.glob("venv/lib/*/site-packages")
    sys.path.insert(0, str(packages))
    import sluice.pytest_plugin
    import sluice.shop
    import sluice.testing

    yield from (f"testing.{fact}" for fact in python_class(sluice.testing.Server))
    yield from (f"fixture {name}" for name in vars(sluice.pytest_plugin) if name.startswith("sluice_"))
    exported = {name: getattr(sluice, name) for name in sluice.__all__}
    literals = {name: it for name, it in exported.items() if typing.get_origin(it) is typing.Literal}
    for name, value in exported.items():
        yield f"export {name}"
        if name in literals:
            yield from (f"{name} has {it!r}" for it in typing.get_args(value))
        elif inspect.isclass(value):
            yield from (without_modules(fact, literals) for fact in python_class(value))
        elif inspect.isfunction(value):
            yield from python_function(name, value, "")
        elif name != "__version__":
            yield without_modules(f"{name} = {value}", literals)
    for name, result in inspect.getmembers(sluice.shop, dataclasses.is_dataclass):
        if not name.startswith("_"):
            yield from (f"shop.{without_modules(fact, literals)}" for fact in python_class(result))


def without_modules(fact: str, literals: dict[str, object]) -> str:
    """A type may move to another private module, and a `Literal` may get more values."""
    for name, literal in literals.items():
        fact = fact.replace("typing.", "").replace(str(literal).removeprefix("typing."), name)
    fact = re.sub(r"<function .*?>", "<function>", fact)
    return re.sub(r"\b(sluice\._\w+|collections\.abc)\.", "", fact)


def python_class(cls: type) -> Facts:
    name = cls.__name__
    if issubclass(cls, Exception):
        yield from (f"{name} is a {base.__name__}" for base in cls.__mro__[1:-1])
    if dataclasses.is_dataclass(cls):
        for field in dataclasses.fields(cls):
            yield f"{name}.{field.name}: {inspect.formatannotation(field.type)}"
    for member, function in inspect.getmembers(cls, inspect.isroutine):
        is_public = member in PROTOCOLS or not member.startswith("_")
        if not is_public or not getattr(function, "__code__", None):
            continue
        # Only the package makes listings.
        if member == "__init__" and name.endswith("Listing"):
            continue
        yield from python_function(f"{name}.{member}", function, result_of(cls))
    constructors = [vars(base).get("__init__") for base in cls.__mro__]
    for constructor in filter(inspect.isfunction, constructors):
        stores = (it.argval for it in dis.get_instructions(constructor) if it.opname == "STORE_ATTR")
        yield from (f"{name}.{it}" for it in stores if not it.startswith("_"))


def result_of(cls: type) -> str:
    """What the generated calls of a client return."""
    for base in getattr(cls, "__orig_bases__", ()):
        if base.__name__ == "Calls":
            return inspect.formatannotation(typing.get_args(base)[0])
    return ""


def python_function(name: str, function: typing.Callable, result: str) -> Facts:
    signature = inspect.signature(function)
    parameters = [it for it in signature.parameters.values() if it.name != "self"]
    for position, parameter in enumerate(parameters, 1):
        yield f"{name}({'*' if parameter.kind == parameter.KEYWORD_ONLY else position}, {parameter})"
    required = [it.name for it in parameters if it.default is it.empty]
    yield f"{name} requires ({', '.join(required)})"
    returned = inspect.formatannotation(signature.return_annotation)
    returned = re.sub(r"~?\bResult\b", result, returned)
    yield f"{name} {'awaits' if inspect.iscoroutinefunction(function) else 'returns'} {returned}"


def node(folder: Path) -> Facts:
    """Reads the declarations that tsc has written, which have one member in each line."""
    package = folder / "node_modules/sluice-client"
    values = output("node", "-p", "Object.keys(require(process.argv[1])).join(' ')", package)
    yield from (f"export {name}" for name in values.split())
    index = (package / "dist/index.d.ts").read_text()
    for names, module in re.findall(r'export (?:type )?(\*|\{.*\}) from "(.*)\.js"', index):
        exported = None if names == "*" else re.findall(r"\w+", names)
        yield from node_module(package / f"dist/{module}.d.ts", exported)
    yield from (f"testing: {fact}" for fact in node_module(package / "dist/testing.d.ts", None))


def node_module(file: Path, exported: list[str] | None) -> Facts:
    """Without a list, all declarations of the file are public."""
    text = re.sub(r"(?s)/\*\*.*?\*/\s*", "", file.read_text())
    text = re.sub(r",\s+", ", ", text)
    for kind, name, rest in NODE_DECLARATION.findall(text):
        if exported is None or name in exported:
            yield f"{kind} {name}"
            yield from node_alias(name, rest, text) if kind == "type" else node_members(name, rest)
    for name, parameters, returned in NODE_FUNCTION.findall(text):
        if exported is None or name in exported:
            yield from node_method(name, " ".join(parameters.split()), returned)


def node_alias(name: str, definition: str, module: str) -> Facts:
    definition = definition.strip(" =;\n")
    if constant := re.fullmatch(r"\(typeof (\w+)\)\[number\]", definition):
        definition = re.search(rf"const {constant[1]}: readonly \[(.*)\]", module)[1]
    yield from (f"{name} has {it}" for it in re.split(r" \| |, ", definition))


def node_members(name: str, declaration: str) -> Facts:
    heading, body = declaration.split("{", 1)
    if heading.strip():
        yield f"{name} {heading.strip()}"
    required = []
    for member in (line.strip(" ;") for line in body.splitlines()):
        if not member or member.startswith(("#", "private ", "protected ")):
            continue
        if method := re.fullmatch(r"(\w+)\((.*)\)(?:: (.*))?", member):
            yield from node_method(f"{name}.{method[1]}", method[2], method[3] or name)
            continue
        yield f"{name}: {member}"
        required += re.findall(r"^(?:readonly )?(\w+):", member)
    yield f"{name} requires ({', '.join(sorted(required))})"


def node_method(name: str, parameters: str, returned: str) -> Facts:
    # The comma of a callback is followed by its closing parenthesis.
    split = re.split(r", (?![^(]*\))", parameters) if parameters else []
    yield from (f"{name}({position}, {it})" for position, it in enumerate(split, 1))
    yield f"{name} requires {sum('?' not in it.split(':')[0] for it in split)} arguments"
    yield f"{name} returns {returned}"


def java(folder: Path) -> Facts:
    [jar] = folder.glob("sluice-client-*.jar")
    return java_classes(jar)


def spring(folder: Path) -> Facts:
    [jar] = folder.glob("sluice-spring-boot-starter-*[0-9].jar")
    yield from java_classes(jar)
    with zipfile.ZipFile(jar) as archive:
        metadata = json.loads(archive.read("META-INF/spring-configuration-metadata.json"))
    for setting in metadata["properties"]:
        yield f"setting {setting['name']}: {setting['type']} = {setting.get('defaultValue')}"


def java_classes(jar: Path) -> Facts:
    with zipfile.ZipFile(jar) as archive:
        classes = [it.removesuffix(".class") for it in archive.namelist() if it.endswith(".class")]
    text = output("javap", "-protected", "-cp", jar, *(it for it in classes if "/" in it))
    text = re.sub(r"\b(sluice\.client|sluice\.spring|java\.lang)\.", "", text)
    heading = r"^public ([\w ]*(?:class|interface)) (\S+)(.*) \{\n((?:  .*\n)*)"
    types = re.findall(heading, text, re.MULTILINE)
    hidden = {Path(it).name for it in classes} - {name for _, name, _, _ in types}
    for kind, name, supertypes, body in types:
        yield f"{kind} {name}"
        bases = set(supertypes.replace(",", " ").split()) - {"extends", "implements", *hidden}
        yield from (f"{name} is a {base}" for base in bases)
        members = [line.strip(" ;") for line in body.splitlines()]
        yield from (f"{name}: {member}" for member in members)
        # An annotation may get more attributes, if they have defaults.
        if kind == "interface" and "annotation.Annotation" not in bases:
            yield f"{name} requires {sum(' abstract ' in it for it in members)} methods"


def respelt(fact: str) -> str:
    """A recording has the types as the Python of its day has printed them."""
    fact = re.sub(r"\*<class '(\w+)'>", r"Unpack[\1]", fact)
    fact = re.sub(r"\bUnion\[(\w+), (.*)\]", r"\1 | \2", fact)
    # A handler can get one more kind of event.
    fact = fact.replace("| sluice.shop.CartLost", "| sluice.shop.CartLost | sluice.shop.CustomerForgotten")
    return re.sub(r"~(?=[A-Z])", "", fact)


def compare(package: str, facts: set[str], lists: list[Path]) -> None:
    for released in lists:
        # This class of Java is public only for another package of the jar, and says so.
        promised = [it for it in released.read_text().splitlines() if "SluiceShopCall" not in it]
        assert promised, f"{released} is empty"
        lost = [fact for fact in promised if respelt(fact) not in facts]
        assert not lost, "\n  ".join([f"the package has removed or changed a part of {released}:", *lost])
        print(f"{package}: the package has all {len(promised)} lines of {released.resolve().parents[1].name}")


def main() -> None:
    listings = {listing.__name__: listing for listing in (python, node, java, spring)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("language", choices=listings)
    parser.add_argument("folder", type=Path, help="where its tests/install or Maven has put it")
    parser.add_argument("released", type=Path, nargs="*", help="without lists, print the listing")
    options = parser.parse_args()
    facts = set(listings[options.language](options.folder.resolve()))
    if not options.released:
        print(*sorted(facts), sep="\n")
    compare(options.language, facts, options.released)


if __name__ == "__main__":
    main()

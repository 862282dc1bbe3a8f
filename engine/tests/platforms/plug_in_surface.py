"""Lists what a shop may rely on in a plug-in: its names, its settings and its tables."""

import ast
import re
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path

from shops import Shop

sys.path.append(str(Path(__file__).parents[1] / "clients"))
import surface

RECORDINGS = Path(__file__).parents[1] / "releases/data"
TABLES = """
    SELECT concat_ws(' ', 'column', attrelid::regclass, attname, format_type(atttypid, atttypmod))
    FROM pg_attribute JOIN pg_class ON oid = attrelid
    WHERE relkind = 'r' AND attnum > 0 AND NOT attisdropped AND relname || attname ILIKE '%sluice%'
    UNION SELECT concat_ws(' ', 'unique', tablename, substring(indexdef FROM '[(].*'))
    FROM pg_indexes WHERE tablename LIKE 'sluice%' AND indexdef LIKE '%UNIQUE%'"""
# The modules that a shop names in its settings, or needs for its own queries and calls.
OSCAR_MODULES = ("apps", "client", "loading", "models")
# The changelog has these. With the released default, a hold ended before the drop's `payment_hold`.
CHANGED = {"setting SLUICE_PAYMENT_SECONDS = 900": "setting SLUICE_PAYMENT_SECONDS = None"}


def recorded_lists(platform: str) -> list[Path]:
    lists = sorted(RECORDINGS.glob(f"*/packages/{platform}.txt"))
    assert lists, f"no release has recorded {platform}"
    return lists


async def facts_of(shop: Shop) -> set[str]:
    """The shop must have its tables."""
    names = {"oscar": oscar, "vendure": vendure}[shop.NAME](shop.folder)
    return {*names, *(fact for (fact,) in await shop.postgres.rows(shop.database, TABLES))}


async def check(shop: Shop) -> None:
    facts = await facts_of(shop)
    facts |= {released for released, today in CHANGED.items() if today in facts}
    surface.compare(shop.NAME, facts, recorded_lists(shop.NAME))


def oscar(folder: Path) -> Iterator[str]:
    # Python also looks into the shop's own folder first.
    package, *_ = *folder.glob("sluice_oscar"), *folder.glob("venv/lib/*/site-packages/sluice_oscar")
    for module in OSCAR_MODULES:
        text = (package / f"{module}.py").read_text()
        names = re.findall(r"^(?:class|def) ([^_]\w*)", text, re.MULTILINE)
        yield from (f"export {module}.{name}" for name in names)
    for file in package.rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text())):
            match node:
                case ast.Attribute(ast.Name("settings"), name):
                    yield f"setting {name}"
                case ast.Call(ast.Name("getattr"), [ast.Name("settings"), ast.Constant(name), default]):
                    yield f"setting {name}"
                    yield f"setting {name} = {ast.unparse(default)}"
                case ast.keyword("name", ast.Constant(name)) if name.startswith("sluice-"):
                    yield f"url {name}"
                case ast.AnnAssign(ast.Name("default_permissions"), _, permissions):
                    yield f"the page requires {ast.unparse(permissions)}"
    yield from (f"command {it.stem}" for it in package.glob("management/commands/[!_]*.py"))
    yield from (f"template {it.name}" for it in package.glob("templates/sluice_oscar/*"))
    # Django never repeats a migration, so a change in it would not reach an existing shop.
    for migration in package.glob("migrations/[!_]*.py"):
        yield f"migration {migration.stem} has the CRC {zlib.crc32(migration.read_bytes()):08x}"


def vendure(folder: Path) -> Iterator[str]:
    package = folder / "node_modules/sluice-vendure/dist"
    code = "".join(it.read_text() for it in package.rglob("*.js"))
    yield from (f"field {it}" for it in re.findall(r'name: "(sluice\w+)"', code))
    yield from (f"task {it}" for it in re.findall(r'id: "(sluice-[\w-]+)"', code))
    exports = re.findall(r"exports\.(\w+) =", (package / "index.js").read_text())
    yield from (f"export {name}" for name in exports)
    for file in package.rglob("*.d.ts"):
        for fact in surface.node_module(file, None if file.name == "index.d.ts" else exports):
            # Only Vendure calls these.
            if not re.search(r"\.(constructor|onApplication)", fact):
                yield fact

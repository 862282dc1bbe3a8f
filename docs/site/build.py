#!/usr/bin/env python3
"""Builds the manual into a site, with the API pages of the packages.

It needs the tools that `.ci/run only site_tools` installs, and a JDK.
"""

import argparse
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
DOCS, ROOT = HERE.parent, HERE.parents[1]
PYTHON, NODE, JAVA = (ROOT / "client" / it for it in ("python/sluice", "node/src", "java/src/main/java"))
# In the repository, these links lead to the sources of the packages.
API_PAGES = {
    PYTHON: "api/python/sluice.html",
    NODE: "api/node/modules/index.html",
    JAVA: "api/java/sluice.client/sluice/client/package-summary.html",
}
LINK = re.compile(r"\[([^\[\]]*)\]\(([^()\s#:]+)(#[^()\s]*)?\)")


def for_site(page: Path, pages: Path) -> str:
    """Returns the text of a page. The site gets a copy of each file outside the manual that it links to."""

    def relink(link: re.Match[str]) -> str:
        target = (page.parent / link[2]).resolve()
        if target in API_PAGES:
            in_site = API_PAGES[target]
        elif target.is_dir():
            return f"{link[1]} (`{target.relative_to(ROOT)}/` in the repository)"
        elif target == DOCS / "README.md":
            in_site = "index.html"
        elif target.is_relative_to(DOCS) and not target.is_relative_to(HERE):
            return link[0]
        else:
            # A browser shows a text file, and mdBook leaves it alone.
            in_site = "source/" + str(target.relative_to(ROOT)).replace(".", "_") + ".txt"
            (pages / in_site).parent.mkdir(parents=True, exist_ok=True)
            (pages / in_site).write_text(target.read_text(), encoding="utf-8-sig")
        return f"[{link[1]}]({os.path.relpath(DOCS / in_site, page.parent)})"

    parts = page.read_text().split("\n```")
    parts[::2] = [LINK.sub(relink, prose) for prose in parts[::2]]
    return "\n```".join(parts)


def run(*command: str | Path, **variables: str) -> None:
    subprocess.run(command, env=os.environ | variables, check=True)


def build_book(stage: Path, tools: Path, site: Path) -> None:
    pages = shutil.copytree(DOCS, stage / "src", ignore=shutil.ignore_patterns(HERE.name))
    for page in DOCS.rglob("*.md"):
        if page.name != "SUMMARY.md":
            (pages / page.relative_to(DOCS)).write_text(for_site(page, pages))
    for name in ("book.toml", "site.css", "site.js"):
        shutil.copy(HERE / name, stage)
    shutil.copy(tools / "node_modules/mermaid/dist/mermaid.min.js", pages)
    run(tools / "programs/bin/mdbook", "build", "--dest-dir", site, stage, MDBOOK_LOG="warn")


def build_api_pages(stage: Path, tools: Path, api: Path) -> None:
    pdoc = ["sluice", "sluice.shop", "sluice.testing", "--no-show-source", f"--output-directory={api / 'python'}"]
    run(tools / "python/bin/python", "-B", HERE / "python_api.py", *pdoc, PYTHONPATH=str(PYTHON.parent))

    # The copy finds the types of Node among the tools.
    node = shutil.copytree(NODE, stage / "node/src").parent
    for name in ("package.json", "tsconfig.json"):
        shutil.copy(NODE.parent / name, node)
    (node / "node_modules").symlink_to(tools / "node_modules")
    typedoc = ["--tsconfig", str(node / "tsconfig.json"), "--readme", "none", "--logLevel", "Error"]
    entries = [node / "src/index.ts", node / "src/testing.ts"]
    run(tools / "node_modules/.bin/typedoc", *typedoc, "--disableSources", "--out", api / "node", *entries)

    javadoc = ["-J-XX:TieredStopAtLevel=1", "-quiet", "-encoding", "UTF-8", "-Xdoclint:none"]
    run("javadoc", *javadoc, "-d", api / "java", *sorted(JAVA.rglob("*.java")))


def main() -> None:
    target = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
    argparse.ArgumentParser(description=__doc__).parse_args()
    tools, site = target / "libraries/site", target / "site"
    if not (tools / "programs/bin/mdbook").exists():
        raise SystemExit("mdBook is missing: run `.ci/run only site_tools`")
    with tempfile.TemporaryDirectory() as stage:
        build_book(Path(stage), tools, site)
        build_api_pages(Path(stage), tools, site / "api")
    print(f"open {site / 'index.html'}")


if __name__ == "__main__":
    main()

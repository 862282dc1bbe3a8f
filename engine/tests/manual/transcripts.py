"""Reads the commands of a page, and compares outputs with it. `examples.py` describes the notation.

As a program, it succeeds if standard input matches the output that its argument shows.
"""

import re
import shlex
import sys
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass

PARTS = re.compile(
    r"^ *<!-- run: (?P<hidden>(?s:.*?)) -->$"
    r"|^(?: *<!-- file: (?P<file>\S+) -->\n(?: *<!-- from .* -->\n)?"
    r"|(?P<repeats> *<!-- repeat(?:: (?P<before>.*))? -->\n))?"
    r" *```(?P<language>\w*)\n(?P<text>(?s:.*?))^ *```$",
    re.MULTILINE,
)
COMMAND = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)
VARYING = re.compile(
    r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?"  # a time
    r"|\b1\d{12}\b"  # a time in milliseconds
    r"|\b[0-9a-f]{32}\b"  # a random id
)


@dataclass
class Step:
    line: int
    command: str
    shown: str = ""
    repeats: bool = False
    before_each_try: str = ""

    @property
    def must_succeed(self) -> bool:
        return not self.shown.strip(" …\n")

    def accepts(self, printed: str) -> bool:
        return not self.shown.strip() or matches(self.shown, printed)


def steps_of(page: str) -> Iterator[Step]:
    for part in PARTS.finditer(page):
        line, text = page.count("\n", 0, part.start()) + 1, textwrap.dedent(part["text"] or "")
        if part["hidden"]:
            yield Step(line, part["hidden"])
        elif part["file"]:
            yield Step(line, f"write {part['file']} {shlex.quote(text)}")
        elif part["language"] == "console":
            assert text.startswith("$ "), f"the block in line {line} does not begin with a command"
            for found in COMMAND.finditer(text):
                line = page.count("\n", 0, part.start("text")) + 1 + text.count("\n", 0, found.start())
                yield Step(line, found[1], found[2], bool(part["repeats"]), part["before"] or "")


def steps_under(heading: str, page: str) -> list[Step]:
    """The steps between this heading and the next one."""
    return list(steps_of(page.split(f"## {heading}\n")[1].split("\n##")[0]))


def lines_of(text: str) -> list[str]:
    return [" ".join(line.split()) for line in VARYING.sub("#", text).splitlines() if line.strip()]


def matches(shown: str, printed: str) -> bool:
    def pattern(line: str) -> str:
        return r"(?:.*\n)*?" if line == "…" else ".*".join(map(re.escape, line.split("…"))) + "\n"

    return bool(re.fullmatch("".join(map(pattern, lines_of(shown))), "\n".join([*lines_of(printed), ""])))


if __name__ == "__main__":
    sys.exit(not matches(sys.argv[1], sys.stdin.read()))

#!/usr/bin/python3
"""Checks that the code in docs/clients.md is that of the example programs, which pages_test.py and go_test.py run.

Usage: guide_test.py [--write]    With --write, copies the code into the page.
"""

import difflib
import re
import sys
import textwrap
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
PAGE = SOURCE / "docs/clients.md"
PROGRAMS = {"python": "python/shop.py", "js": "node/shop.js", "go": "go/shop.go", "cpp": "cpp/shop.cc"}
# How the comment above each quoted paragraph begins.
TOPICS = ["A cart", "With the session", "A watch"]


def block(topic, language):
    program = (SOURCE / "client/examples" / PROGRAMS[language]).read_text()
    [(_, code)] = re.findall(rf"^([ \t]*)(?://|#) {topic} .*\n((?:\1.+\n)+)", program, re.M)
    return f"```{language}\n{textwrap.dedent(code)}```"


def main():
    page = PAGE.read_text()
    prose = re.split(r"^```.*?^```", page, flags=re.M | re.S)
    blocks = [block(topic, language) for topic in TOPICS for language in PROGRAMS]
    expected = "".join(text + code for text, code in zip(prose, [*blocks, ""], strict=True))
    if sys.argv[1:] == ["--write"]:
        PAGE.write_text(expected)
    elif page != expected:
        sys.stderr.writelines(difflib.unified_diff(page.splitlines(True), expected.splitlines(True), "the page", "the programs"))
        sys.exit(f"to update the page: {sys.argv[0]} --write")


if __name__ == "__main__":
    main()

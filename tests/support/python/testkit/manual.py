"""The examples of the manual."""

import re

from .suite import ROOT


def page(*names: str) -> str:
    """The text of these pages of `docs`."""
    return "".join((ROOT / f"docs/{name}.md").read_text() for name in names)


def blocks(text: str, language: str = r"\w*", below: str = "") -> list[str]:
    """The fenced blocks in a language, optionally only those below a heading."""
    if below:
        text = text.split(f"# {below}\n", 1)[1]
    found = re.findall(rf"^( *)```{language}\n(.*?)^ *```$", text, re.DOTALL | re.MULTILINE)
    return [re.sub(f"^{indent}", "", block, flags=re.MULTILINE) for indent, block in found]

"""Prints the third-party components of the binary, with their licences.

    licences.py TARGET...

It lists the crates for these targets with their licence files, and then the packages of the web console.
"""

import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
FEATURES = ["--locked", "--features", "mysql,sqlite"]
LICENCE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)", re.IGNORECASE)

Package = dict[str, Any]


def main(targets: list[str]) -> None:
    print("rnacos contains the standard library of Rust (MIT OR Apache-2.0), and the following third-party software.")
    print("\nCrates (https://crates.io)\n")
    users_of_text = defaultdict(list)
    for crate in crates(targets):
        name = f"{crate['name']} {crate['version']}"
        if not crate["license"]:
            sys.exit(f"{name} declares no licence")
        print(f"{name}: {crate['license']}")
        for text in licence_texts(Path(crate["manifest_path"]).parent):
            users_of_text[text].append(name)
    for text, names in users_of_text.items():
        print(f"\n{'=' * 80}\n{', '.join(dict.fromkeys(names))}\n\n{text}")
    print(f"\n{'=' * 80}\n{(ROOT / 'console/THIRD-PARTY.txt').read_text(encoding='utf-8')}")


def crates(targets: list[str]) -> list[Package]:
    """Third-party crates. `cargo metadata` alone would also list test dependencies."""
    flags = [f"--target={target}" for target in targets]
    tree = cargo("tree", "--package=rnacos", "--edges=normal", "--prefix=none", *FEATURES, *flags)
    used = {tuple(line.split()[:2]) for line in tree.splitlines()}
    flags = [f"--filter-platform={target}" for target in targets]
    known = json.loads(cargo("metadata", "--format-version=1", *FEATURES, *flags))["packages"]
    found = [crate for crate in known if crate["source"] and (crate["name"], f"v{crate['version']}") in used]
    return sorted(found, key=lambda crate: (crate["name"], crate["version"]))


def licence_texts(folder: Path) -> list[str]:
    """Includes subdirectories, which contain the C libraries that a crate bundles."""
    files = (file for file in sorted(folder.rglob("*")) if LICENCE_FILE.match(file.name) and file.is_file())
    return [file.read_text(encoding="utf-8", errors="replace").strip() for file in files if file.suffix != ".rs"]


def cargo(*arguments: str) -> str:
    return subprocess.run(["cargo", *arguments], cwd=ROOT, check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout


if __name__ == "__main__":
    main(sys.argv[1:])

"""Runs the examples for JUnit, Go and pytest of docs/guides/dev-server.md exactly as written.

Each must pass its one test, and leave no data directory. The SDKs are those of `tests/suites/sdk/run`.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/suites/sdk/driver"))

import sdks  # noqa: E402

PAGE = ROOT / "docs/guides/dev-server.md"
WITHIN = 600


def junit(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    shutil.copy(Path(__file__).with_name("pom.xml"), folder)
    (folder / "src/test/java").mkdir(parents=True)
    (folder / "src/test/java/GreetingTest.java").write_text(example)
    return ["mvn", "-B", "-ntp", f"-Dnacos.version={sdk.version}", f"-DargLine=-Duser.home={folder}", "test"]


def go(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    for name in ("go.mod", "go.sum"):
        shutil.copy(Path(sdks.CLIENTS, "go", name), folder)
    (folder / "greeting_test.go").write_text(example)
    return ["go", "test", "-v", "-vet=off"]


def pytest(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    sdk.fetch(f"{sdk.folder}/bin/pip", "install", "--quiet", "--target", str(folder / "lib"), "pytest==8.3.4")
    (folder / "test_greeting.py").write_text(example)
    return ["env", f"HOME={folder}", "PYTHONPATH=lib", f"{sdk.folder}/bin/python", "-m", "pytest", "test_greeting.py"]


# Language of the block, SDK of tests/suites/sdk, how the example is run, and what shows that its test has passed.
Runner = Callable[[sdks.Sdk, Path, str], list[str]]
LANGUAGES: dict[str, tuple[str, Runner, str]] = {
    "java": ("java3", junit, "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0"),
    "go": ("go", go, "--- PASS: TestReadsItsConfig"),
    "python": ("python3", pytest, "1 passed"),
}


def first_block(language: str) -> str:
    """The first block in a language among the examples."""
    examples = PAGE.read_text().split("\n## Tests of an application\n")[1]
    blocks: list[str] = re.findall(rf"^```{language}\n(.*?)^```$", examples, re.MULTILINE | re.DOTALL)
    return blocks[0]


def run(language: str, server: Path, build: Path, folder: Path) -> str:
    """Runs an example. Returns an empty string if it passes, otherwise an explanation."""
    name, command_of, passed = LANGUAGES[language]
    sdk = next(sdk for sdk in sdks.ALL if sdk.name == name)
    sdk.prepare(str(build))
    for made in ("bin", "tmp"):
        (folder / made).mkdir()
    (folder / "bin/rnacos").symlink_to(server)
    subprocess.run(["bash", "-ec", first_block("sh")], cwd=folder, check=True)
    done = subprocess.run(
        command_of(sdk, folder, first_block(language)),
        cwd=folder,
        env=os.environ | {"PATH": f"{folder}/bin:{os.environ['PATH']}", "TMPDIR": f"{folder}/tmp"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=WITHIN,
    )
    if done.returncode != 0 or passed not in done.stdout:
        return f"exit code {done.returncode}, printed:\n{done.stdout[-4000:]}\n{done.stderr[-2000:]}"
    return "".join(f"{left} was not deleted" for left in folder.glob("tmp/rnacos-dev-*"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=ROOT / "target/debug/rnacos")
    parser.add_argument("--build", type=Path, default=ROOT / "target/sdk", help="directory of the built SDKs")
    parser.add_argument("--only", default=",".join(LANGUAGES), help="languages, comma separated")
    options = parser.parse_args()
    options.build.mkdir(parents=True, exist_ok=True)
    failed = False
    for language in options.only.split(","):
        with tempfile.TemporaryDirectory(prefix="dev-server-") as folder:
            try:
                wrong = run(language, options.server.resolve(), options.build.resolve(), Path(folder))
            except sdks.Skipped as reason:
                wrong = f"could not run: {reason}"
        print(f"{language:7} {'FAILED ' + wrong if wrong else 'ok'}", flush=True)
        failed |= bool(wrong)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())

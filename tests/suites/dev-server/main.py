"""Runs the examples for JUnit, Go and pytest of docs/guides/dev-server.md exactly as written.

Each must pass its one test, and leave no data directory. The SDKs are those of `tests/suites/sdk/run`.
"""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import sdks
import testkit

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
    testkit.execute(f"{sdk.folder}/bin/pip", "install", "--quiet", "--target", str(folder / "lib"), "pytest==8.3.4")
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
    return testkit.blocks(testkit.page("guides/dev-server"), language, "Tests of an application")[0]


def run(language: str, server: Path, build: Path, folder: Path) -> None:
    name, command_of, passed = LANGUAGES[language]
    sdk = next(sdk for sdk in sdks.ALL if sdk.name == name)
    sdk.prepare(build)
    for made in ("bin", "tmp"):
        (folder / made).mkdir()
    (folder / "bin/rnacos").symlink_to(server)
    testkit.execute("bash", "-ec", first_block("sh"), cwd=folder)
    environment = os.environ | {"PATH": f"{folder}/bin:{os.environ['PATH']}", "TMPDIR": f"{folder}/tmp"}
    done = testkit.execute(*command_of(sdk, folder, first_block(language)), cwd=folder, env=environment, timeout=WITHIN)
    testkit.check(passed in done.out, f"the test did not pass: {done}")
    testkit.equal(list(folder.glob("tmp/rnacos-dev-*")), [], "data directories that were not deleted")


if __name__ == "__main__":
    parser = testkit.parser(__doc__, "debug", LANGUAGES)
    parser.add_argument("--build", type=Path, default=testkit.ROOT / "target/sdk", help="directory of the built SDKs")
    options = parser.parse_args()
    with testkit.Suite("dev-server") as suite:
        for language in options.only:
            with suite.case(language) as case:
                run(language, options.server, options.build.resolve(), case.folder)

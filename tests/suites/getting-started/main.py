"""Runs every example of docs/getting-started.md as written, except that free ports replace 8848 to 8850.

It then creates the administrator, as the page says, and runs the first example of each next step in the same shell.

Each program gets a new directory with only the files of the page, and the printed commands install its packages.
Python uses the virtual environment of `tests/suites/sdk/run`, and Rust its target directory.
All servers listen on loopback.
"""

import os
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import sdks
import testkit
from testkit import blocks, check

# Includes downloads, and the compilation of the Rust SDK.
TIMEOUT_SECONDS = 600
NEXT_STEPS_MIN = 4

# For each language, its heading on the page and the SDK of tests/suites/sdk whose version it must use.
LANGUAGES = {
    "java": ("Java", "java3"),
    "go": ("Go", "go"),
    "python": ("Python", "python3"),
    "js": ("Node", "node"),
    "rust": ("Rust", "rust"),
}


def free_ports() -> dict[str, str]:
    """Replacements for the ports of the page. SDKs compute the gRPC port from the HTTP port."""
    ports: dict[str, str] = {}
    for written in (8848, 8849, 8850):
        free = testkit.free_port()
        ports |= {str(written): str(free), str(written + testkit.GRPC_OFFSET): str(free + testkit.GRPC_OFFSET)}
    return ports


def next_pages(text: str) -> list[str]:
    """The pages that "Next steps" links to."""
    links = re.findall(r"\]\(([\w/-]+)\.md", text.split("\n## Next steps\n")[1])
    return [testkit.page(name) for name in links]


def first_examples(pages: list[str]) -> list[str]:
    """The first shell example of each page that has one."""
    examples = [example for page in pages for example in blocks(page, "sh")[:1]]
    check(len(examples) >= NEXT_STEPS_MIN, f"only {len(examples)} next steps have an example")
    return examples


def create_administrator(folder: Path) -> None:
    """Sends the request that the console sends when the reader follows the setup link."""
    [(url, code)] = set(re.findall(r"setup link: (http://[^/]+)/#/\?code=(\w+)", (folder / "node1.log").read_text()))
    testkit.Api(url).request("POST", "/v3/auth/user/admin", setupCode=code, password="only-for-tests")


def start(text: str, later: str, server: Path, folder: Path) -> testkit.Process:
    """Runs the shell examples in one shell, and `later` once the file `continue` exists.

    The caller must kill the shell with its children, which are the servers.
    """
    (folder / "bin").mkdir()
    (folder / ".curlrc").write_text("fail\n")
    (folder / "bin/rnacos").symlink_to(server)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")}
    environment |= {
        "PATH": f"{folder}/bin:{environment['PATH']}",
        "HOME": str(folder),
        "RNACOS_SDK_HOST": "127.0.0.1",
        "RNACOS_HTTP_CONSOLE_PORT": "0",
    }
    # The shell stays after a failure, so that its servers can still be found.
    script = "trap 'echo end of the examples: $?; wait' EXIT; set -e\n" + "".join(blocks(text, "sh"))
    script += "echo end of the examples: 0; until [ -e continue ]; do sleep 0.1; done\n" + later
    return testkit.Process(["bash", "-c", script], folder / "shell.log", environment, folder, is_piped=True)


def follow(shell: testkit.Process, documentation: str = "") -> None:
    """Prints the output of the shell examples. The servers keep the pipe open, so a separate line marks the end."""
    line = ""
    for line in shell.child.stdout or []:
        if "end of the examples" in line:
            break
        print(line, end="")
    check(line.endswith("end of the examples: 0\n"), f"a shell example failed:\n{shell.logged}")
    for warning in re.findall(r"^warning: .*", shell.logged, re.MULTILINE):
        check(warning in documentation, f"a shell example printed a warning that no page shows:\n{shell.logged}")


class Example:
    """A program of the page. Its last command runs it; the earlier ones need no server."""

    def __init__(self, language: str, text: str, build: Path, folder: Path) -> None:
        heading, name = LANGUAGES[language]
        self.language = language
        self.sdk = next(sdk for sdk in sdks.ALL if sdk.name == name)
        self.section = text.split(f"\n### {heading}\n")[1].split("\n##")[0]
        [commands] = blocks(self.section, "shell")
        self.commands = commands.splitlines()
        introduction = text.split("\n## An application\n")[1].split("\n##")[0]
        [self.expected] = blocks(introduction, "text")
        self.build = build
        self.folder = folder

    def install(self) -> None:
        check(
            self.sdk.version in self.section, f"the page does not mention version {self.sdk.version}, which is tested"
        )
        if self.language == "python":
            self.sdk.prepare(self.build)
        for name, content in re.findall(r"Save as `(\S+)`:\n\n```\w+\n(.*?)```", self.section, re.DOTALL):
            file = self.folder / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content)
        for command in self.commands[:-1]:
            self.execute(command)

    def run(self) -> None:
        printed = self.execute(self.commands[-1])
        check(printed.endswith(self.expected), f"unexpected output:\n{printed}")

    def environment(self) -> dict[str, str]:
        """Reuses downloads and builds, and keeps the files of the Java SDK out of the home directory."""
        cache = self.build / self.sdk.name
        variables = {
            "java": {"JDK_JAVA_OPTIONS": f"-DJM.LOG.PATH={self.folder} -DJM.SNAPSHOT.PATH={self.folder}"},
            "python": {"PATH": f"{cache}/bin:{os.environ['PATH']}", "PIP_DISABLE_PIP_VERSION_CHECK": "1"},
            "js": {"npm_config_prefer_offline": "true", "npm_config_audit": "false"},
            "rust": {"CARGO_TARGET_DIR": str(cache)},
        }
        return os.environ | variables.get(self.language, {})

    def execute(self, command: str) -> str:
        environment = self.environment()
        return testkit.execute("bash", "-c", command, cwd=self.folder, env=environment, timeout=TIMEOUT_SECONDS).out


def main() -> None:
    parser = testkit.parser(__doc__, "release", LANGUAGES)
    parser.add_argument("--build", type=Path, default=testkit.ROOT / "target/sdk", help="directory of the built SDKs")
    parser.add_argument("--prepare", action="store_true", help="only fill the caches of the package managers")
    options = parser.parse_args()
    ports = free_ports()

    def with_free_ports(text: str) -> str:
        return re.sub("|".join(ports), lambda found: ports[found[0]], text)

    text = with_free_ports(testkit.page("getting-started"))
    pages = next_pages(text)
    later = with_free_ports("".join(first_examples(pages)))
    with testkit.Suite("getting-started") as suite, ThreadPoolExecutor() as pool, ExitStack() as cleanup:
        examples = [Example(it, text, options.build.resolve(), suite.folder / it) for it in options.only]
        # Packages are installed while the cluster starts.
        installations = {example: pool.submit(example.install) for example in examples}
        if not options.prepare:
            shell = start(text, later, options.server, suite.folder)
            cleanup.callback(shell.kill_family)
            follow(shell)
            create_administrator(suite.folder)
        for example, installation in installations.items():
            with suite.case(example.language):
                installation.result()
                if not options.prepare:
                    example.run()
        if not options.prepare:
            with suite.case("next steps"):
                (suite.folder / "continue").touch()
                follow(shell, "".join(pages))


if __name__ == "__main__":
    main()

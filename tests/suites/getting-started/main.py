"""Runs every example of docs/getting-started.md as written, except that free ports replace 8848 to 8850.

Each program gets a new directory with only the files of the page, and the printed commands install its packages.
Python uses the virtual environment of `tests/suites/sdk/run`, and Rust its target directory.
All servers listen on loopback.
"""

import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import testkit_old as testkit

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/suites/sdk/driver"))

import sdks  # noqa: E402

PAGE = ROOT / "docs/getting-started.md"
# Includes downloads, and the compilation of the Rust SDK.
TIMEOUT_SECONDS = 600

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


def blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def start(text: str, server: Path, folder: Path) -> subprocess.Popen[str]:
    """Runs the shell examples in one shell. The caller must kill its process group, which includes the servers."""
    (folder / "bin").mkdir()
    (folder / "bin/rnacos").symlink_to(server)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("RNACOS_")}
    environment |= {
        "PATH": f"{folder}/bin:{environment['PATH']}",
        "HOME": str(folder),
        "RNACOS_SDK_HOST": "127.0.0.1",
        "RNACOS_HTTP_CONSOLE_PORT": "0",
    }
    script = "set -e\n" + "".join(blocks(text, "sh")) + "\necho every shell example ran\nwait\n"
    with (folder / "shell.log").open("w") as log:
        return subprocess.Popen(
            ["bash", "-c", script],
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=log,
            text=True,
            start_new_session=True,
        )


def follow(shell: subprocess.Popen[str]) -> str:
    """Output of the shell examples. The servers keep the pipe open, so a separate line marks the end."""
    printed = ""
    assert shell.stdout is not None
    for line in shell.stdout:
        if line.startswith("every shell example ran"):
            return printed
        printed += line
    raise RuntimeError(f"a shell example failed after it had printed:\n{printed}")


class Example:
    """A program of the page. Its last command runs it; the earlier ones need no server."""

    def __init__(self, language: str, text: str, build: Path, folder: Path) -> None:
        heading, name = LANGUAGES[language]
        self.language = language
        self.sdk = next(sdk for sdk in sdks.ALL if sdk.name == name)
        self.section = text.split(f"\n### {heading}\n")[1].split("\n##")[0]
        [commands] = blocks(self.section, "shell")
        self.commands = commands.splitlines()
        [self.expected] = blocks(text, "text")
        self.build = build
        self.folder = folder

    def install(self) -> None:
        if self.sdk.version not in self.section:
            raise RuntimeError(f"the page does not mention version {self.sdk.version}, which is tested")
        if self.language == "python":
            self.sdk.prepare(str(self.build))
        for name, content in re.findall(r"Save as `(\S+)`:\n\n```\w+\n(.*?)```", self.section, re.DOTALL):
            file = self.folder / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content)
        for command in self.commands[:-1]:
            self.execute(command)

    def run(self) -> None:
        printed = self.execute(self.commands[-1])
        if not printed.endswith(self.expected):
            raise RuntimeError(f"unexpected output:\n{printed}")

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
        done = subprocess.run(
            ["bash", "-c", command],
            cwd=self.folder,
            env=self.environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
        )
        if done.returncode != 0:
            raise RuntimeError(f"`{command}` exited with code {done.returncode}:\n{done.stdout}\n{done.stderr[-2000:]}")
        return done.stdout


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=ROOT / "target/release/rnacos")
    parser.add_argument("--build", type=Path, default=ROOT / "target/sdk", help="directory of the built SDKs")
    parser.add_argument("--only", default=",".join(LANGUAGES), help="languages, comma separated")
    parser.add_argument("--prepare", action="store_true", help="only fill the caches of the package managers")
    options = parser.parse_args()
    text = PAGE.read_text()
    ports = free_ports()
    text = re.sub("|".join(ports), lambda found: ports[found[0]], text)
    failed = False
    with tempfile.TemporaryDirectory(prefix="getting-started-") as scratch, ThreadPoolExecutor() as pool:
        options.build.mkdir(parents=True, exist_ok=True)
        examples = [
            Example(language, text, options.build.resolve(), Path(scratch, language))
            for language in options.only.split(",")
        ]
        # Packages are installed while the cluster starts.
        installations = {example: pool.submit(example.install) for example in examples}
        if options.prepare:
            for installation in installations.values():
                installation.result()
            return 0
        shell = start(text, options.server.resolve(), Path(scratch))
        try:
            print(follow(shell), flush=True)
            if re.search(r"^warning: ", Path(scratch, "shell.log").read_text(), re.MULTILINE):
                raise RuntimeError("a shell example printed a warning")
            for example, installation in installations.items():
                try:
                    installation.result()
                    example.run()
                    print(f"{example.language:7} ok", flush=True)
                except (RuntimeError, subprocess.TimeoutExpired, sdks.Skipped) as error:
                    print(f"{example.language:7} FAILED {error}", flush=True)
                    failed = True
        except RuntimeError as error:
            print(f"FAILED {error}\n{Path(scratch, 'shell.log').read_text()}")
            failed = True
        finally:
            os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())

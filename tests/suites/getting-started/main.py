"""Runs every example of docs/getting-started.md as written, except that free ports replace 8848 to 8850.

The packages are those that `tests/suites/sdk/run` has locked and built, in the same directory.
All servers listen on loopback.
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import testkit

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/suites/sdk/driver"))

import sdks  # noqa: E402

PAGE = ROOT / "docs/getting-started.md"
WITHIN = 120


def free_ports() -> dict[str, str]:
    """Replacements for the ports of the page. SDKs compute the gRPC port from the HTTP port."""
    ports: dict[str, str] = {}
    for written in (8848, 8849, 8850):
        free = testkit.free_port()
        ports |= {str(written): str(free), str(written + testkit.GRPC_OFFSET): str(free + testkit.GRPC_OFFSET)}
    return ports


def java(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    (folder / "App.java").write_text(example)
    return ["java", f"-Duser.home={folder}", "-cp", f"{sdk.folder}/lib/*", "App.java"]


def go(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    for name in ("go.mod", "go.sum"):
        shutil.copy(Path(sdks.CLIENTS, "go", name), folder)
    (folder / "main.go").write_text(example)
    return ["go", "run", "."]


def python(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    (folder / "app.py").write_text(example)
    return [f"{sdk.folder}/bin/python", "app.py"]


def node(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    (folder / "node_modules").symlink_to(Path(sdk.folder, "node_modules"))
    (folder / "app.js").write_text(example)
    return ["node", "app.js"]


def rust(sdk: sdks.Sdk, folder: Path, example: str) -> list[str]:
    # Under its own name, so that it does not replace the client of tests/suites/sdk in the shared target directory.
    for name in ("Cargo.toml", "Cargo.lock"):
        text = Path(sdks.CLIENTS, "rust", name).read_text()
        (folder / name).write_text(text.replace("sdk-rust", "getting-started"))
    (folder / "src").mkdir()
    (folder / "src/main.rs").write_text(example)
    return ["cargo", "run", "--quiet", "--offline", "--locked", "--target-dir", sdk.folder]


# Language of the block, SDK of tests/suites/sdk whose packages it uses, and how the example is run.
Runner = Callable[[sdks.Sdk, Path, str], list[str]]
LANGUAGES: dict[str, tuple[str, Runner]] = {
    "java": ("java3", java),
    "go": ("go", go),
    "python": ("python3", python),
    "js": ("node", node),
    "rust": ("rust", rust),
}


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


def run(language: str, text: str, build: Path, folder: Path) -> str:
    """Runs an example. Returns an empty string if the output is as on the page, otherwise an explanation."""
    name, command_of = LANGUAGES[language]
    sdk = next(sdk for sdk in sdks.ALL if sdk.name == name)
    sdk.prepare(str(build))
    if sdk.version not in text:
        return f"the page does not mention version {sdk.version}, which is tested"
    folder.mkdir()
    [example] = blocks(text, language)
    done = subprocess.run(
        command_of(sdk, folder, example),
        cwd=folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=WITHIN,
    )
    [promised] = blocks(text, "text")
    if done.returncode != 0 or not done.stdout.endswith(promised):
        return f"exit code {done.returncode}, printed:\n{done.stdout}\n{done.stderr[-2000:]}"
    return ""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", type=Path, default=ROOT / "target/release/rnacos")
    parser.add_argument("--build", type=Path, default=ROOT / "target/sdk", help="directory of the built SDKs")
    parser.add_argument("--only", default=",".join(LANGUAGES), help="languages, comma separated")
    options = parser.parse_args()
    text = PAGE.read_text()
    ports = free_ports()
    text = re.sub("|".join(ports), lambda found: ports[found[0]], text)
    failed = False
    with tempfile.TemporaryDirectory(prefix="getting-started-") as scratch:
        shell = start(text, options.server.resolve(), Path(scratch))
        try:
            print(follow(shell), flush=True)
            for language in options.only.split(","):
                try:
                    wrong = run(language, text, options.build.resolve(), Path(scratch, language))
                except sdks.Skipped as reason:
                    wrong = f"could not run: {reason}"
                print(f"{language:7} {'FAILED ' + wrong if wrong else 'ok'}", flush=True)
                failed |= bool(wrong)
        except RuntimeError as error:
            print(f"FAILED {error}\n{Path(scratch, 'shell.log').read_text()}")
            failed = True
        finally:
            os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())

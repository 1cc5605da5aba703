"""Tests a binary on this machine, and packs it only if it passes. The release workflow uses this on macOS and Windows.

native.py BINARY PLATFORM DIRECTORY
"""

import shutil
import socket
import subprocess
import sys
import tempfile
import tomllib
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
CONFIG = "/nacos/v1/cs/configs?dataId=app.yaml&group=DEFAULT_GROUP"


def check(binary: Path, data: Path) -> None:
    """A published config must survive a kill."""
    with server(binary, data) as url:
        expect(f"{url}{CONFIG}", b"content=kept", b"true")
    with server(binary, data) as url:
        expect(f"{url}{CONFIG}", None, b"kept")


@contextmanager
def server(binary: Path, data: Path) -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    settings = data.with_suffix(".env")
    settings.write_text(
        f"RNACOS_SDK_HOST=127.0.0.1\nRNACOS_HTTP_PORT={port}\nRNACOS_GRPC_PORT=0\nRNACOS_HTTP_CONSOLE_PORT=0\n"
    )
    url = f"http://127.0.0.1:{port}"
    with subprocess.Popen([binary, "-e", settings, "--data-dir", data]) as process:
        try:
            subprocess.run([binary, "health", "--url", url, "--wait", "60"], check=True)
            yield url
        finally:
            process.kill()


def expect(url: str, form: bytes | None, expected: bytes) -> None:
    with urllib.request.urlopen(url, form, timeout=30) as response:
        body = response.read()
    if body != expected:
        sys.exit(f"{url} returned {body!r}, expected {expected!r}")


def pack(binary: Path, platform: str, scratch: Path, output: Path) -> None:
    version = tomllib.loads((ROOT / "Cargo.toml").read_text(encoding="utf-8"))["workspace"]["package"]["version"]
    contents = scratch / f"rnacos-{version}-{platform}"
    contents.mkdir()
    for file in [binary, *ROOT.glob("README*.md"), ROOT / "CHANGELOG.md", ROOT / "LICENSE"]:
        shutil.copy(file, contents)
    target = subprocess.check_output(["rustc", "--print", "host-tuple"], text=True).strip()
    licences = subprocess.check_output([sys.executable, "-X", "utf8", ROOT / "packaging/licences.py", target])
    (contents / "THIRD-PARTY.txt").write_bytes(licences)
    is_windows = platform.startswith("windows")
    completions = subprocess.check_output([binary, "completions", "powershell" if is_windows else "zsh"])
    (contents / ("rnacos.ps1" if is_windows else "rnacos.zsh")).write_bytes(completions)
    print(shutil.make_archive(str(output / contents.name), "zip" if is_windows else "gztar", scratch, contents.name))


def main(binary: Path, platform: str, output: Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        check(binary, Path(scratch, "data"))
        pack(binary, platform, Path(scratch), output)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), sys.argv[2], Path(sys.argv[3]).resolve())

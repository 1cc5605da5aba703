"""Other programs: commands that run to their end, and processes that run beside the test."""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from .api import Api, Refused
from .checks import check, wait
from .ports import HOST, free_port


def located(command: Sequence[str | Path]) -> list[str | Path]:
    """The command with the path of its program. Debian keeps servers in a directory that only root has on the PATH."""
    if not (path := shutil.which(command[0]) or shutil.which(command[0], path="/usr/sbin")):
        raise RuntimeError(f"the program {command[0]} is missing")
    return [os.path.abspath(path), *command[1:]]


def open_files(pid: int) -> set[str]:
    found = set()
    # The process, or one of its files, may be gone.
    with contextlib.suppress(OSError):
        for number in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(OSError):
                found.add(os.readlink(f"/proc/{pid}/fd/{number}"))
    return found


def connections() -> dict[str, list[int]]:
    """The local and the remote port of each established TCP connection, by its name in `open_files`."""
    rows = [row.split() for table in Path("/proc/net").glob("tcp*") for row in table.read_text().splitlines()]
    return {f"socket:[{row[9]}]": [int(it[-4:], 16) for it in row[1:3]] for row in rows if row[3] == "01"}


@dataclass
class Output:
    """Exit code and output of a command."""

    code: int
    out: str
    errors: str

    def __str__(self) -> str:
        return f"exit code {self.code}\n{self.out[-4000:]}{self.errors[-2000:]}"

    @property
    def text(self) -> str:
        return self.out + self.errors

    @property
    def json(self) -> Any:
        check(self.out.lstrip().startswith(("{", "[", "null")), f"no JSON: {self}")
        return json.loads(self.out)


def execute(*command: str | Path, stdin: str = "", code: int | None = 0, **options: Any) -> Output:
    """Runs a command that must exit with `code`; None accepts any. `options` are those of `subprocess.run`."""
    done = subprocess.run(located(command), input=stdin, capture_output=True, encoding="utf-8", **options)
    output = Output(done.returncode, done.stdout, done.stderr)
    check(code in (None, output.code), f"{' '.join(map(str, command))[:2000]}: expected exit code {code}, got {output}")
    return output


class Process:
    """A child process that logs to a file, and stops when the `with` block exits.

    With `is_piped`, its standard input and output are pipes instead.
    """

    def __init__(
        self,
        command: Sequence[str | Path],
        log: Path,
        environment: Mapping[str, str] | None = None,
        cwd: Path | None = None,
        is_piped: bool = False,
    ) -> None:
        self.log = log
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("ab") as out:
            pipes: Any = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE} if is_piped else {}
            files = {"stdin": subprocess.DEVNULL, "stdout": out, "stderr": out} | pipes
            self.child = subprocess.Popen(
                located(command), cwd=cwd, env=environment, encoding="utf-8", errors="replace", **files
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def is_running(self) -> bool:
        return hasattr(self, "child") and self.child.poll() is None

    @property
    def logged(self) -> str:
        return self.log.read_text(errors="replace")

    def end(self, how: signal.Signals = signal.SIGTERM, within: float = 90) -> None:
        if self.is_running:
            self.child.send_signal(how)
            self.child.wait(within)

    def kill(self) -> None:
        self.end(signal.SIGKILL)

    def stop(self, within: float = 20) -> int | None:
        """Sends SIGTERM. Returns the exit code, or None if the process had to be killed."""
        try:
            self.end(within=within)
            return self.child.returncode
        except subprocess.TimeoutExpired:
            self.kill()
            return None

    def must_run(self) -> None:
        if self.child.poll() is not None:
            raise RuntimeError(f"{self.log}: exited with code {self.child.returncode}: {self.logged[-2000:]}")

    def wait(self, what: str, holds: Any, within: float = 90) -> None:
        """Waits for a state of this process, but not beyond its end. A refused request is repeated."""
        wait(f"{what} (see {self.log})", lambda: not self.is_running or holds(), within, 0.1, (Refused,))
        self.must_run()

    def wait_listening(self, port: int, within: float = 600) -> None:
        def accepts() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex((HOST, port)) == 0

        self.wait(f"port {port} is open", accepts, within)

    def family(self) -> list[int]:
        """The IDs of the running process and of all its descendants."""
        parents = {}
        for stat in Path("/proc").glob("[0-9]*"):
            # Any process may end meanwhile.
            with contextlib.suppress(OSError):
                parents[int(stat.name)] = int((stat / "stat").read_bytes().rsplit(b")", 1)[1].split()[1])
        found = [self.child.pid] if self.is_running else []
        for pid in found:
            found += [child for child, parent in parents.items() if parent == pid]
        return found

    def signal_family(self, how: signal.Signals) -> None:
        for pid in self.family():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, how)

    def kill_family(self) -> None:
        self.signal_family(signal.SIGKILL)
        self.child.wait()

    def ports(self, local: bool = False) -> list[int]:
        """Remote or local ports of the established connections of the process and its descendants."""
        files = {file for pid in self.family() for file in open_files(pid)}
        return [ports[0 if local else 1] for name, ports in connections().items() if name in files]


class Prometheus(Process):
    """A Prometheus with this configuration."""

    def __init__(self, program: Path, folder: Path, settings: Mapping[str, object]) -> None:
        # Every JSON document is valid YAML.
        (folder / "prometheus.yml").write_text(json.dumps(settings))
        self.api = Api(f"http://{HOST}:{free_port()}")
        flags = [f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/tsdb"]
        super().__init__([program, *flags, f"--web.listen-address={HOST}:{self.api.port}"], folder / "prometheus.log")

    def get(self, path: str, **fields: str) -> Any:
        """The data of a route of its API. Waits while Prometheus starts."""
        self.wait("Prometheus is ready", lambda: self.api.request("GET", f"{self.api.url}/-/ready"))
        return self.api.json("GET", f"{self.api.url}/api/v1/{path}", **fields)["data"]

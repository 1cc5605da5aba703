"""Runs commands of rnacos, and measures them."""

import json
import os
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import testkit


@dataclass
class CommandResult:
    """Result of a command."""

    report: Any
    seconds: float
    memory_mib: int


def run(node: testkit.Server, *arguments: str, fails: bool = False) -> CommandResult:
    """Runs a command on a node, and returns its JSON. It needs no login there, even with an imported administrator."""
    command = [str(node.binary), *arguments, "--json"]
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as errors:
        began = time.monotonic()
        child = subprocess.Popen(command, env=node.environment, stdin=subprocess.DEVNULL, stdout=out, stderr=errors)
        _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        seconds = time.monotonic() - began
        out.seek(0)
        errors.seek(0)
        text = out.read().decode()
        if child.returncode != (1 if fails else 0):
            raise RuntimeError(f"{command}: {child.returncode}\n{text[-2000:]}\n{errors.read().decode()[-2000:]}")
    return CommandResult(json.loads(text), seconds, used.ru_maxrss >> 10)


def peak_mib(process: testkit.Process) -> int:
    """Peak memory usage of a running process."""
    lines = Path(f"/proc/{process.child.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) >> 10 for line in lines if line.startswith("VmHWM"))

"""Controls an SDK in a separate process with lines of JSON (README.md: the line protocol)."""

import itertools
import json
import os
import signal
import subprocess
import threading
import time
from pathlib import Path

from testkit import Process


class SdkError(RuntimeError):
    """The SDK reported an error, with this text."""


class ClientUnavailable(RuntimeError):
    """The client program ended, or did not answer within the deadline."""


class Client(Process):
    """Commands may be sent from several threads at once; events of listeners are kept in order of arrival."""

    def __init__(self, command, scratch, environment=None, within=60):
        # Own HOME: several SDKs keep snapshots and logs below it and would read those of another run.
        environment = dict(os.environ, HOME=str(scratch), USERPROFILE=str(scratch), **(environment or {}))
        super().__init__(command, Path(scratch, "client.stderr"), environment, scratch, is_piped=True)
        self._numbers = itertools.count(1)
        self._changed = threading.Condition()
        self._answers = {}
        self._events = []
        self._ended = False
        self._sending = threading.Lock()
        threading.Thread(target=self._read, daemon=True).start()
        if not self.wait_event(lambda event: event["event"] == "ready", within):
            self.kill()
            raise ClientUnavailable(f"the client did not start, see {self.log}")

    def call(self, op, within=30, **fields):
        """Sends one command and returns what the SDK returned."""
        return self.finish(self.begin(op, **fields), within)

    def begin(self, op, **fields):
        """Sends one command; `finish` waits for its answer."""
        number = next(self._numbers)
        with self._sending:
            try:
                print(json.dumps({"id": number, "op": op, **fields}), file=self.child.stdin, flush=True)
            except (BrokenPipeError, ValueError) as error:
                raise ClientUnavailable(f"{op}: the client program has ended") from error
        return number

    def answered(self, number):
        """Whether the answer to a command has arrived, which `finish` then returns."""
        return number in self._answers

    def finish(self, number, within=30):
        if not self.wait_for(lambda: self.answered(number), within):
            if self._ended:
                raise ClientUnavailable(f"the client program ended: {self.log.read_text(errors='replace')[:300]}")
            raise ClientUnavailable(f"no answer within {within} s")
        answer = self._answers.pop(number)
        if "error" in answer:
            raise SdkError(answer["error"])
        return answer["ok"]

    def events(self, listener=None):
        """Events of all listeners so far, or of one of them."""
        with self._changed:
            return [event for event in self._events if listener is None or event.get("listener") == listener]

    def wait_event(self, wanted, within):
        """Whether there is an event that `wanted` accepts, including past ones, before the timeout."""
        return self.wait_for(lambda: any(map(wanted, self._events)), within)

    def wait_for(self, holds, within):
        """Waits until `holds` returns true, and checks it again at each event. Returns False after the timeout."""
        with self._changed:
            return self._changed.wait_for(lambda: self._ended or holds(), within) and (not self._ended or holds())

    kill = Process.kill_family

    def freeze(self):
        """Pauses the process but keeps its connections. To others it looks like a machine without network."""
        self.signal_family(signal.SIGSTOP)

    def thaw(self):
        self.signal_family(signal.SIGCONT)

    def close(self):
        try:
            self.begin("quit")
            self.child.stdin.close()
            self.child.wait(10)
        except (ClientUnavailable, OSError, subprocess.TimeoutExpired):
            self.kill()

    def _read(self):
        for line in self.child.stdout:
            try:
                message = json.loads(line)
            except ValueError:
                # Output of the SDK itself. It is kept to explain failures, and is not part of the protocol.
                with self.log.open("a") as log:
                    log.write(f"stdout: {line}")
                continue
            with self._changed:
                if "event" in message:
                    message["at"] = time.monotonic()
                    self._events.append(message)
                else:
                    self._answers[message["id"]] = message
                self._changed.notify_all()
        with self._changed:
            self._ended = True
            self._changed.notify_all()

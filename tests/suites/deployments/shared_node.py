"""The node that the seeds of a group share."""

import threading
from pathlib import Path
from typing import Any

from testkit import ADMIN, HOST, Node, Output, Reply

# If all seeds sent their requests at once, the SDKs would miss their health checks, and drop their registrations.
CONCURRENT_REQUESTS_MAX = 3
# A node rejects further uploads while it unpacks this many skills.
CONCURRENT_UPLOADS_MAX = 2


class SharedNode(Node):
    def __init__(self, binary: Path, folder: Path) -> None:
        super().__init__(binary, folder, 1, HOST, 0, **ADMIN)
        self.request_slots = threading.Semaphore(CONCURRENT_REQUESTS_MAX)
        self.upload_slots = threading.Semaphore(CONCURRENT_UPLOADS_MAX)

    def exchange(self, *arguments: Any, **options: Any) -> Reply:
        with self.request_slots:
            return super().exchange(*arguments, **options)

    def run_locally(self, *words: str | Path, **options: Any) -> Output:
        with self.request_slots:
            return super().run_locally(*words, **options)

"""Results of a migration test. A failure does not abort the run, so that one run reports all failures."""


class Findings:
    """Prints measurements and failures as they occur."""

    def __init__(self) -> None:
        self.faults = 0

    def figure(self, step: str, text: str) -> None:
        print(f"{step}: {text}", flush=True)

    def expect(self, holds: bool, fault: str) -> None:
        if not holds:
            self.faults += 1
            print(f"FAILED: {fault}", flush=True)

"""What a move has shown. A fault does not end the run, so that one run names all of them."""


class Findings:
    """Prints figures and faults as they come."""

    def __init__(self) -> None:
        self.faults = 0

    def figure(self, step: str, text: str) -> None:
        print(f"{step}: {text}", flush=True)

    def expect(self, holds: bool, fault: str) -> None:
        if not holds:
            self.faults += 1
            print(f"FAILED: {fault}", flush=True)

"""The SDKs whose applications move, for each major version of Nacos."""

from pathlib import Path

import sdks

GO_1_SOURCE = Path(__file__).with_name("go1")


class Go1(sdks.Go):
    """Version 1 of the Go SDK, which uses HTTP."""

    def sources(self) -> list[Path]:
        return sorted(GO_1_SOURCE.iterdir())

    def build(self) -> None:
        self.run("go", "build", "-mod=readonly", "-o", self.folder / "client", ".", cwd=GO_1_SOURCE)


def for_nacos(major: int) -> list[sdks.Sdk]:
    """One SDK each for Java, Go and Python. Nacos 1 has no gRPC."""
    names = {1: ("java1", "go1", "python0"), 2: ("java2", "go", "python2"), 3: ("java30", "go", "python3")}[major]
    return [sdk for sdk in [*sdks.ALL, Go1("go1", "1.1.6")] if sdk.name in names]

"""The error that the mock answers with."""

# The codes of the APIs v2 and v3, with their titles.
TITLES = {
    10000: "parameter missing",
    20002: "parameter validate error",
    20004: "resource not found",
    20005: "resource conflict",
    21004: "instance error",
    21009: "service delete failure",
    21007: "service already exist",
    21008: "service not exist",
    22001: "namespace not exist",
    22002: "namespace already exist",
    30000: "server error",
}


class Refusal(Exception):
    def __init__(self, status: int, text: str, code: int = 30000) -> None:
        super().__init__(text)
        self.status, self.text, self.code = status, text, code


class Uncaught(Refusal):
    """A refusal that API v1 shows as a Java exception: "caused: …;"."""


class Denied(Refusal):
    """A missing login or permission."""

    def __init__(self, text: str, code: int = 401) -> None:
        super().__init__(403, text, code)

    def shown_by(self, major: int) -> str:
        return self.text if major == 2 else f"Code: {self.code}, Message: {self.text}."

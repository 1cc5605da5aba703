"""Generates a client from the document that a server serves, and runs a release review with it."""

import importlib
import pkgutil
import sys
from pathlib import Path

from testkit import PASSWORD, Server, Suite, check, execute, parser

PACKAGE = "rnacos_client"


def generate(document: Path, target: Path) -> None:
    command = ["openapi-python-client", "generate", "--meta", "none", "--fail-on-warning"]
    output = execute(*command, "--path", document, "--output-path", target)
    check("warning" not in output.text.lower(), f"the generator printed a warning: {output}")


def import_operations() -> int:
    """Imports the module of each operation, and returns their number."""
    api = importlib.import_module(f"{PACKAGE}.api")
    names = [found.name for found in pkgutil.walk_packages(api.__path__, f"{api.__name__}.") if not found.ispkg]
    for name in names:
        importlib.import_module(name)
    return len(names)


def main() -> None:
    binary = parser(__doc__, "debug").parse_args().server
    with Suite("openapi") as suite, suite.case("review") as case, Server(binary, case.folder, login=True) as server:
        directory = case.folder
        server.wait_ready()
        # This instance sends no heartbeats. Its service is listed as lost 30 seconds after it has expired.
        timeouts = {"heart.beat.interval": 500, "heart.beat.timeout": 1000, "ip.delete.timeout": 1000}
        metadata = ",".join(f"preserved.{key}={value}" for key, value in timeouts.items())
        server.request("POST", "/v1/ns/instance", serviceName="cart", ip="10.0.0.7", port=80, metadata=metadata)
        document = server.request("GET", "/openapi.json")
        (directory / "openapi.json").write_text(document)
        generate(directory / "openapi.json", directory / PACKAGE)
        sys.path.insert(0, str(directory))
        generated, described = import_operations(), document.count('"operationId"')
        assert generated == described, f"the client has {generated} of {described} operations"
        print(f"ok: generated {generated} operations without a warning")

        server.request("POST", "/v3/auth/user", username="ann", password=PASSWORD)
        server.request("POST", "/v3/auth/role", username="ann", role="reviewer")
        server.request("POST", "/v3/auth/permission", role="reviewer", resource="public:*:*", action="rw")
        # This module imports the generated package.
        importlib.import_module("review").run(f"{server.url}/nacos", PASSWORD)
        content = server.request("GET", "/v1/cs/configs", group="shop", dataId="app.yaml")
        assert content == "timeout: 5", content
        print("ok: the approved content is published")


if __name__ == "__main__":
    main()

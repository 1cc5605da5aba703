"""An application with a real SDK. It provides one service, calls the others, and listens to a config."""

import tempfile
from functools import partial
from pathlib import Path
from typing import Any

import company
import naming
from client import Client, SdkError
from registry import GROUP
from sdks import Sdk
from testkit import check, eventually, wait

CONFIG = "shop.properties"
USER = "shop"
# SDKs without gRPC poll every 10 s.
CHANGE_TIMEOUT_S = 60


class Application:
    def __init__(self, sdk: Sdk, number: int, folder: Path) -> None:
        self.sdk = sdk
        self.service = f"service-{sdk.name}"
        self.instance = naming.instance(number)
        self.folder = folder
        self.process: Client | None = None

    def start(self, servers: list[str]) -> None:
        """Each start has a new home directory, so that no snapshot of the SDK can hide a failed read."""
        home = tempfile.mkdtemp(prefix=f"{self.sdk.name}-", dir=self.folder)
        self.process = Client(self.sdk.command(home), home)
        password = company.USERS[USER][0]
        settings = {"servers": servers, "namespace": company.PROD, "username": USER, "password": password}
        self.call("connect", client="configs", timeoutMs=10000, **settings)
        self.call("connect", client="services", domain="naming", timeoutMs=10000, **settings)
        # The Python SDK rejects calls until its connection is ready.
        listen = partial(self.call, "listen", client="configs", dataId=CONFIG, listener=CONFIG)
        wait(f"{self.sdk.name} listens", listen, pause=1, retried=(SdkError,))
        register = partial(self.call_registry, "register", self.service, instance=self.instance)
        wait(f"{self.sdk.name} registers", register, pause=1, retried=(SdkError,))

    def stop(self) -> None:
        check(self.call_registry("deregister", self.service, instance=self.instance), f"{self.service} is registered")
        self.kill()

    def kill(self) -> None:
        if self.process:
            self.process.kill()
        self.process = None

    def call(self, operation: str, **fields: object) -> Any:
        assert self.process, f"{self.service} is not running"
        return self.process.call(operation, 120, group=GROUP, **fields)

    def call_registry(self, operation: str, service: str, **fields: object) -> Any:
        return self.call(operation, client="services", service=service, clusters=[], **fields)

    def expect_provider(self, provider: "Application") -> None:
        def select() -> Any:
            return naming.names(self.call_registry("select", provider.service, healthy=True))

        what = f"{self.sdk.name} finds {provider.service}"
        eventually(what, select, [naming.where(provider.instance)], CHANGE_TIMEOUT_S, 0.5, (SdkError,))

    def expect_notification(self, content: str) -> None:
        assert self.process, f"{self.service} is not running"
        is_notified = self.process.wait_event(lambda event: event.get("content") == content, CHANGE_TIMEOUT_S)
        check(is_notified, f"the listener of {self.sdk.name} did not get {content}")

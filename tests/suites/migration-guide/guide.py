"""Runs commands that the migration guide prints."""

import testkit
from nodes import Cluster
from registry import Registry
from testkit import check

PRINTED_ADDRESS = "http://10.0.0.1:8848"


class Guide:
    def __init__(self, cluster: Cluster, nacos: Registry) -> None:
        self.cluster = cluster
        self.nacos = nacos
        text = testkit.page("guides/migrate-from-nacos") + testkit.page("guides/migrate-back")
        self.commands = {line for block in testkit.blocks(text, "shell") for line in block.splitlines()}
        self.commands |= set(text.split("`"))

    def attempt(self, command: str) -> testkit.Output:
        """Runs a command without a terminal, so a question fails it. Only the address of Nacos is replaced."""
        check(command in self.commands, f"the guide does not have `{command}`")
        arguments = command.replace(PRINTED_ADDRESS, self.nacos.url).split()[1:]
        return self.cluster.rnacos(*arguments, remote=self.nacos)

    def run(self, command: str) -> testkit.Output:
        output = self.attempt(command)
        check(output.code == 0, f"`{command}`: {output}")
        return output

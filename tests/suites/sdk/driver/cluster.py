"""Server processes under test: one node or three, on loopback, with data in a scratch directory."""

import os
from pathlib import Path
from typing import cast

import testkit

# Lifetime of login tokens. It is so short that every SDK has to renew its token within a run. The Java SDK checks this
# every 5 s, and renews the token in the last tenth of its lifetime.
TOKEN_SECONDS = 120
CHILD = "sdk-child"


class Node(testkit.Node):
    """A node of rnacos or of r-nacos."""

    # The namespace in which the cases read what they write in `public`; None if that is `public` itself.
    reads_in: str | None = None

    def __init__(self, *arguments, **settings):
        super().__init__(*arguments, **settings)
        self.join(self)
        self.settings |= {
            "RNACOS_HTTP_CONSOLE_PORT": str(testkit.free_port()),
            "RNACOS_CONSOLE_HOST": self.host,
            "RNACOS_CLIENT_ADDR": self.address,
            "RUST_LOG": os.environ.get("RUST_LOG", "info"),
        } | ({"RNACOS_RAFT_AUTO_INIT": "true"} if self.number == 1 else {})

    def wait_ready(self):
        self.wait_writable()


class Cluster(testkit.Cluster):
    """With `login` there is an administrator, and with `required` every client needs a login."""

    node_class = Node
    # The child of `public` in which the cases read, with `--inherited`.
    child: str | None = None

    def __init__(self, server, scratch, count, login=False, required=True, **settings):
        if login:
            settings |= testkit.ADMIN | testkit.CLUSTER_TOKEN
        if login and required:
            settings = {"RNACOS_API_LOGIN_TIMEOUT": str(TOKEN_SECONDS)} | testkit.LOGINS | settings
        super().__init__(server, Path(scratch), count, **settings)
        # Login of the administrator, with which clients connect unless a case gives them another; empty if none.
        self.login = self.nodes[0].login if self.nodes else {}

    @property
    def addresses(self):
        return [node.address for node in self.nodes]

    def read_in_child(self) -> None:
        """Creates a child of `public`, in which the cases read from now on."""
        self.add_child(CHILD)
        self.child = CHILD
        for node in self.nodes:
            cast(Node, node).reads_in = CHILD

    def add_child(self, namespace: str) -> None:
        """Creates a namespace that inherits the configs and services of `public`, and waits until all nodes have it."""
        link = {"namespaceId": namespace, "parent": "public", "services": True}

        def create() -> str:
            return self.nodes[0].request("POST", "/v3/console/rnacos/namespaces/children", **link)

        def is_known() -> bool:
            return all(f'"{namespace}"' in node.request("GET", "/v1/console/namespaces") for node in self.nodes)

        # A new cluster reaches the feature level of links only shortly after its start.
        testkit.eventually(f"creating {namespace}", create, within=30, retried=(testkit.Refused,))
        testkit.wait(f"all nodes have {namespace}", is_known)

    def forget_tokens(self):
        """The next request to each node begins with a login."""
        for node in self.nodes:
            node.renew_at = 0

    def user(self, name, resource, action):
        """Creates a user with one permission, and returns its login."""
        login = {"username": name, "password": testkit.PASSWORD}
        self.nodes[0].request("POST", "/v1/auth/users", **login)
        self.nodes[0].request("POST", "/v1/auth/roles", username=name, role=name)
        self.nodes[0].request("POST", "/v1/auth/permissions", role=name, resource=resource, action=action)
        return login

    def publish(self, data_id, group, content, nodes=None, **more):
        """Publishes a config over HTTP, independently of the tested client, through the first node that accepts it."""

        def accepts(node):
            return node.is_running and node.try_publish(data_id, group, content, **more)

        testkit.wait("a node accepts a write", lambda: any(map(accepts, nodes or self.nodes)), 30, 0.05)

    def listeners(self, key, node=0):
        """The numbers of listeners of a config: `listening` counts all, and `current` those that are up to date."""
        path = "/v3/admin/cs/config/listener/clients"
        return self.nodes[node].json("GET", path, dataId=key.data_id, groupName=key.group)

    def wait_listening(self, key, count, within, node=0):
        """Some SDKs take seconds to register a listener with the server."""
        what, retried = "registered listeners", (testkit.Refused,)
        testkit.eventually(what, lambda: self.listeners(key, node)["listening"], count, within, retried=retried)

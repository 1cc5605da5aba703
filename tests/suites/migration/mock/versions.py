"""The servers that the mock can simulate.

`check` has compared the mock with Nacos 2.5 and 3.0. The other servers answer like Nacos 2.5, except for the
differences in this module.
"""

from dataclasses import dataclass


@dataclass(frozen=True)
class Version:
    # Empty for r-nacos, which reports no version.
    number: str
    # Whether a publish over HTTP reads the header `casMd5` and the parameter `encryptedDataKey`.
    has_cas_and_data_keys: bool = True
    # Whether a publish to the tenant `public` is stored apart from the default namespace.
    has_public_tenant: bool = False
    # Such a cluster serves beta versions, but fails every query of one.
    is_derby_cluster: bool = False

    def __str__(self) -> str:
        return self.number or "r-nacos"

    @property
    def major(self) -> int:
        """r-nacos implements a part of the API of Nacos 2."""
        return int(self.number[:1] or 2)


NACOS_2_2 = Version("2.2.3", has_cas_and_data_keys=False)
NACOS_2_3 = Version("2.3.2", has_public_tenant=True)
NACOS_2_4 = Version("2.4.3")
NACOS_2_5 = Version("2.5.1")
NACOS_2_5_DERBY_CLUSTER = Version("2.5.1", is_derby_cluster=True)
NACOS_3_0 = Version("3.0.3")
# It stores only the content, type and description of a config, and returns only the content.
R_NACOS = Version("", has_cas_and_data_keys=False)

# The mock of r-nacos answers 404 to all other routes.
R_NACOS_ROUTES = {
    "GET /v1/console/health/readiness",
    *(f"{method} /v1/console/namespaces" for method in ("GET", "POST", "PUT", "DELETE")),
    *(f"{method} /v1/cs/configs" for method in ("GET", "POST", "DELETE")),
    "POST /v1/ns/instance",
    "DELETE /v1/ns/instance",
    "GET /v1/ns/instance/list",
    "GET /v1/ns/catalog/services",
}

"""Sends the same scripts to a real Nacos and to the mock of its version, and names each difference."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from testkit import Api

from . import script_configs, script_naming
from .access import ADMIN, ADMIN_PASSWORD
from .grpc import HANDLERS
from .pair import Pair
from .routing import ROUTES
from .serving import Mock
from .versions import NACOS_2_2, NACOS_2_4, NACOS_2_5, NACOS_3_0, Version


def closest_version(nacos: Api) -> Version:
    if nacos.exchange("GET", "/v3/admin/core/state").status == 200:
        return NACOS_3_0
    number = nacos.exchange("GET", "/v1/console/server/state").json()["version"]
    return {"2.2": NACOS_2_2, "2.4": NACOS_2_4}.get(number[:3], NACOS_2_5)


def compare_with(url: str, user: str, password: str) -> int:
    """Returns the number of differences. The real server must require logins, and run on this machine."""
    real = Api(url, user, password)
    version = closest_version(real)
    major = version.major
    with Mock(version) as mock:
        stand_in = Api(mock.url, ADMIN, ADMIN_PASSWORD)

        def run(script: Callable[[Pair], None]) -> Pair:
            with ExitStack() as cleanup:
                pair = Pair(real, stand_in, major, cleanup)
                script(pair)
            for difference in pair.differences:
                print(f"{script.__name__}: {difference}", flush=True)
            return pair

        scripts = script_naming.SCRIPTS + script_configs.SCRIPTS
        with ThreadPoolExecutor(len(scripts)) as threads:
            pairs = list(threads.map(run, scripts))
    offered = {line for line in ROUTES if major == 3 or " /v3/" not in line} | {f"gRPC {kind}" for kind in HANDLERS}
    others = [f"no script asks {line}" for line in sorted(offered.difference(*(pair.asked for pair in pairs)))]
    others += [f"the mock cannot answer {gap}" for gap in sorted(mock.nacos.gaps)]
    count = len(others) + sum(len(pair.differences) for pair in pairs)
    total = sum(pair.count for pair in pairs)
    print(*others, f"mock of Nacos {mock.nacos.version}: {total} answers compared, {count} differences", sep="\n")
    return count

"""The ways in which an installation begins. Each origin starts the first node, and logs in as an administrator."""

import base64
import re
import secrets
import shutil
import tarfile
import tempfile
from pathlib import Path

import testkit
from idle_checks import list_lead
from mock.access import ADMIN, ADMIN_PASSWORD
from mock.serving import Mock
from mock.versions import NACOS_2_5
from testkit import AUTHENTICATION, PASSWORD, Api

FIXTURES = testkit.ROOT / "tests/fixtures"
# The password of the administrator in `DUMP`.
DUMP_PASSWORD = "correct-horse-9"
DUMP = """
INSERT INTO config_info (id, data_id, group_id, content, tenant_id) VALUES (1, 'old.yaml', 'OLD', 'a: 1', '');
INSERT INTO users (username, password, enabled)
  VALUES ('nacos', '$2a$10$.vamL6e9wp0ZVvcbieUwEeJYxlmK2v13hi/b8NucYbY.Z24BXbJH6', 1);
INSERT INTO roles (username, role) VALUES ('nacos', 'ROLE_ADMIN');
"""


def setup_link(cluster):
    cluster.start_first()
    found = testkit.wait("the setup link", lambda: re.search(r"/#/\?code=(\w+)", cluster.first.logged))
    cluster.first.request("POST", "/v1/auth/users/admin", setupCode=found[1], password=PASSWORD)
    cluster.log_in("nacos", PASSWORD)


def initial_password(cluster):
    cluster.start_first(**testkit.ADMIN)
    cluster.log_in("nacos", PASSWORD)


def local_commands(cluster):
    cluster.start_first()
    cluster.first.run_locally("user", "add", "ops", "--password-stdin", stdin=PASSWORD)
    cluster.first.run_locally("role", "add", "ROLE_ADMIN", "ops")
    cluster.log_in("ops", PASSWORD)


def write_dump(cluster):
    file = cluster.folder / "nacos.sql"
    file.write_text(DUMP)
    return file


def sql_dump(cluster):
    """Client authentication is on from the first start, as it was in Nacos."""
    cluster.start_first(**{AUTHENTICATION: "true"})
    cluster.requires_logins = True
    cluster.first.run_locally("import", "sql", write_dump(cluster))
    cluster.log_in("nacos", DUMP_PASSWORD)


def running_nacos(cluster):
    """No password matches the hashes of the mock, so the operator resets that of the imported administrator."""
    cluster.start_first()
    with Mock(NACOS_2_5) as nacos:
        source = Api(nacos.url, ADMIN, ADMIN_PASSWORD)
        source.request("POST", "/v1/cs/configs", dataId="old.yaml", group="OLD", content="a: 1")
        remote_login = {"RNACOS_REMOTE_USER": ADMIN, "RNACOS_REMOTE_PASSWORD": ADMIN_PASSWORD}
        cluster.first.run_locally("import", "nacos", nacos.url, env=cluster.first.environment | remote_login)
        testkit.check(not nacos.nacos.gaps, f"the mock cannot answer {nacos.nacos.gaps}")
    cluster.first.run_locally("user", "reset-password", ADMIN, "--password-stdin", stdin=PASSWORD)
    cluster.log_in(ADMIN, PASSWORD)


def r_nacos(cluster):
    """r-nacos 0.8.8 has exported this file. `expected.json` beside it lists its users."""
    cluster.start_first()
    with tarfile.open(FIXTURES / "migration/samples.tar.gz") as samples:
        samples.extract("rnacos-transfer.data", cluster.folder)
    # One config has a name that Nacos rejects.
    report = cluster.first.run_locally("import", "r-nacos", cluster.folder / "rnacos-transfer.data", code=1)
    testkit.check(", 1 rejected" in report.text, f"the import has {report}")
    testkit.check("administrators are left out" in report.text, f"`admin` has the default password, but: {report}")
    cluster.log_in("ops.lead", "Invented-3")


def compatible_mode(cluster):
    """The variables of a Nacos container, whose database is imported at the first start."""
    # This setting would take precedence over NACOS_AUTH_ENABLE. An empty value counts as unset.
    cluster.configure(**{AUTHENTICATION: ""})
    cluster.start_first(
        RNACOS_NACOS_COMPAT="true",
        RNACOS_REQUIRE_VOLUME="false",
        RNACOS_INIT_DATA=str(write_dump(cluster)),
        BASE_DIR=str(cluster.folder),
        MODE="standalone",
        NACOS_AUTH_ENABLE="true",
        NACOS_AUTH_TOKEN=base64.b64encode(secrets.token_bytes(32)).decode(),
    )
    cluster.requires_logins = True
    cluster.log_in("nacos", DUMP_PASSWORD)


def restored_backup(cluster):
    setup_link(cluster)
    cluster.restore(cluster.backup("origin"))


def released_data(cluster):
    """The data directory that version 0.7 has written, with its settings. The node gets a new address."""
    with tempfile.TemporaryDirectory(dir=cluster.folder) as unpacked:
        shutil.unpack_archive(FIXTURES / "released/930e5df9.tar.gz", unpacked)
        old = Path(unpacked, "one")
        shutil.move(old / "db1", cluster.first.data)
        key_file = shutil.move(old / "secrets.key", cluster.folder)
        settings = dict(line.split("=", 1) for line in (old / "env1").read_text().splitlines())
    kept = (AUTHENTICATION, "RNACOS_INIT_ADMIN_PASSWORD", "RNACOS_CLUSTER_TOKEN", "RNACOS_WEBHOOK_NETWORKS")
    cluster.start_first(RNACOS_SECRETS_KEY_FILE=str(key_file), **{name: settings[name] for name in kept})
    cluster.requires_logins = True
    cluster.log_in("nacos", settings["RNACOS_INIT_ADMIN_PASSWORD"])
    cluster.inherited_lead = max(0, list_lead(cluster, cluster.first))


ORIGINS = {
    "setup-link": setup_link,
    "initial-password": initial_password,
    "local-commands": local_commands,
    "sql-dump": sql_dump,
    "nacos": running_nacos,
    "r-nacos": r_nacos,
    "compatible": compatible_mode,
    "restore": restored_backup,
    "0.7": released_data,
}

"""An independent program decrypts the secrets of a backup."""

import base64
from pathlib import Path

from harness import Run
from secret_site import KEY_FILE, REFERENCE, SECRET, start_site
from testkit import check, equal, execute

FIRST, SECOND, PROD = "first-Zq81", "second 密码\nVt47", "prod-Kx23"


def decryption(run: Run) -> None:
    """With the key, all versions and the pinned one are readable. The backup itself has no value and no key."""
    with start_site(run) as site:
        site.set_secret(FIRST)
        site.publish(f"password={REFERENCE}")
        site.rnacos("config", "undo", "--release", str(site.set_secret(SECOND)["release"]), "--yes")
        site.rnacos("namespace", "add", "prod")
        site.set_secret(PROD, "--namespace", "prod")
        # The secrets come after this config, so they are not in the first block.
        site.cluster.publish("large", "DEFAULT_GROUP", "x" * 300_000)
        backup, key_file = Path(site.cluster.folder, "backup"), Path(site.cluster.folder, "all.key")
        site.rnacos("backup", str(backup))
        key = Path(site.cluster.nodes[0].folder, KEY_FILE).read_text().splitlines()[-1]
        key_file.write_text(f"# The fingerprint selects the key.\n{key}\n{site.rnacos('secret', 'new-key')}")

    found = execute(*run.sdk.command(site.cluster.folder), backup, key_file).json
    secrets = {
        f"public/{SECRET}": {"versions": {"1": FIRST, "2": SECOND}, "released": 1},
        f"prod/{SECRET}": {"versions": {"1": PROD}, "released": 1},
    }
    equal(found["secrets"], secrets, "secrets")
    config = {"content": f"password={REFERENCE}", "values": {SECRET: FIRST}}
    equal(found["configs"], {f"public/{site.key.group}/{site.key.data_id}": config}, "configs with secrets")
    for plaintext in [*(text.encode() for text in (FIRST, SECOND, PROD, key)), base64.b64decode(key)]:
        check(plaintext not in backup.read_bytes(), f"the backup contains {plaintext!r}")


# Name, function, test tier, required number of nodes.
CASES = [("backup", decryption, "long", 1)]

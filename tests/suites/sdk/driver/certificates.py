"""A certificate authority for servers on loopback. It needs the program `openssl`."""

import os
import subprocess


class CertificateAuthority:
    """The directory has `ca.pem`, which clients trust, and a certificate with its key for each name."""

    def __init__(self, folder):
        self.folder = folder
        os.makedirs(folder)
        self.ca = self.path("ca.pem")
        self._run("req", "-x509", *NEW_KEY, "-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=SDK tests", *DAYS)

    def path(self, name):
        return os.path.join(self.folder, name)

    def issue(self, name):
        """Writes `NAME.pem` and `NAME.key`, and replaces older ones. Returns both paths."""
        with open(self.path("extensions"), "w", encoding="ascii") as extensions:
            extensions.write("subjectAltName=IP:127.0.0.1\n")
        self._run("req", *NEW_KEY, "-keyout", "new.key", "-out", "new.csr", "-subj", f"/CN={name}")
        signed_by = ("-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial")
        self._run("x509", "-req", "-in", "new.csr", *signed_by, "-extfile", "extensions", "-out", "new.pem", *DAYS)
        paths = [self.path(f"{name}.{kind}") for kind in ("pem", "key")]
        for path in paths:
            os.replace(self.path("new" + path[-4:]), path)
        return paths

    def _run(self, *arguments):
        done = subprocess.run(["openssl", *arguments], cwd=self.folder, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"openssl {arguments[0]}: {done.stderr.strip()}")


NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
DAYS = ("-days", "30")

"""Certificates from the program `openssl`."""

from pathlib import Path

from .ports import HOST
from .process import execute


def certificate(
    folder: Path, name: str, names: str = f"IP:{HOST}", authority: str = "", days: int = 30
) -> tuple[str, str]:
    """Creates or replaces NAME.pem and NAME.key for these subject alternative names, and returns their paths.

    The CA `authority` is created on first use. Without one, the certificate is self-signed.
    """
    if authority and not (folder / f"{authority}.pem").exists():
        certificate(folder, authority)
    request = ["req", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-addext", f"subjectAltName={names}"]
    request += ["-keyout", "new.key", "-out", "new.pem"]
    execute("openssl", *request, *([] if authority else ["-x509", "-days", str(days)]), cwd=folder)
    if authority:
        signer = ["-CA", f"{authority}.pem", "-CAkey", f"{authority}.key", "-CAcreateserial", "-days", str(days)]
        files = ["-in", "new.pem", "-out", "new.pem"]
        execute("openssl", "x509", "-req", "-copy_extensions", "copyall", *files, *signer, cwd=folder)
    # A running server must not read a partly written file.
    pem, key = (str((folder / f"new.{kind}").replace(folder / f"{name}.{kind}")) for kind in ("pem", "key"))
    return pem, key

"""A temporary PostgreSQL cluster on loopback, with password authentication."""

import contextlib
import glob
import os
import shutil
import tempfile
from collections.abc import Iterator

from testkit import execute, free_port

# PostgreSQL refuses to run as root.
OS_USER = "postgres" if os.geteuid() == 0 else None


class Postgres:
    """Its superuser connects through a socket in the private directory. All TCP connections need a password."""

    def __init__(self, folder: str) -> None:
        self.folder, self.port = folder, free_port()
        # Debian does not put the programs of the server on the PATH.
        self.path = os.pathsep.join([*sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True), os.environ["PATH"]])

    def run(self, program: str, *arguments: str) -> str:
        found = shutil.which(program, path=self.path) or program
        environment = {"LC_ALL": "C", "PGDATA": f"{self.folder}/data", "PGHOST": self.folder, "PGPORT": str(self.port)}
        return execute(found, *arguments, cwd=self.folder, env=environment, user=OS_USER).out.strip()

    def sql(self, statement: str) -> str:
        return self.run("psql", "--no-psqlrc", "--no-align", "--tuples-only", "-U", "postgres", "-c", statement)


@contextlib.contextmanager
def start_postgres() -> Iterator[Postgres]:
    with tempfile.TemporaryDirectory(prefix="rnacos-postgres-") as folder:
        if OS_USER:
            shutil.chown(folder, OS_USER)
        database = Postgres(folder)
        database.run("initdb", "-U", "postgres", "--auth-local=trust", "--auth-host=scram-sha-256", "--no-sync")
        options = f"-c listen_addresses=127.0.0.1 -c unix_socket_directories={folder} -c fsync=off"
        database.run("pg_ctl", "start", "--wait", "--log", f"{folder}/log", "--options", options)
        try:
            yield database
        finally:
            database.run("pg_ctl", "stop", "--wait", "--mode", "immediate")

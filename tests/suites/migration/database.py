"""A database of a Nacos: MariaDB or MySQL in its own directory, on a free port of loopback."""

import hashlib
import shutil
from pathlib import Path

import testkit

HERE = Path(__file__).resolve().parent
MYSQL = testkit.ROOT / "target/migration/mysql/bin"
PASSWORD = "se cret@1"


class Database(testkit.Process):
    """A running database. It stops when the `with` block exits."""

    def __init__(
        self, kind: str, folder: Path, host: str = testkit.HOST, port: int = 0, password: str = PASSWORD
    ) -> None:
        self.host, self.port, self.password = host, port or testkit.free_port(), password
        self.socket = folder / "socket"
        data = f"--datadir={folder}/data"
        if kind == "mysql":
            program_, self.client = str(MYSQL / "mysqld"), str(MYSQL / "mysql")
            more = ["--mysqlx=OFF"]
            setup = [program_, "--no-defaults", data, "--initialize-insecure"]
        else:
            program_, self.client = "mariadbd", shutil.which("mariadb") or "mariadb"
            more = ["--skip-name-resolve"]
            setup = ["mariadb-install-db", "--no-defaults", data, "--auth-root-authentication-method=normal"]
        # The server only runs as root with an explicit option.
        user = ["--user=root"]
        testkit.execute(*setup, *user)
        address = [f"--socket={self.socket}", f"--bind-address={host}", f"--port={self.port}"]
        command = [program_, "--no-defaults", data, *address, *more, *user]
        super().__init__(command, folder / "database.log", {"PATH": "/usr/bin:/bin"})

    def wait_ready(self) -> None:
        testkit.wait(
            "the database is ready",
            lambda: not self.is_running or self.request("SELECT 1"),
            120,
            retried=(testkit.CheckFailed,),
        )
        self.must_run()

    def request(self, query: str, database: str = "") -> str:
        """The rows of a query, with tabs between the columns."""
        command = [self.client, "--no-defaults", "-uroot", f"--socket={self.socket}", "--default-character-set=utf8mb4"]
        return testkit.execute(*command, "--batch", "--skip-column-names", database, stdin=query).out

    def fill(self, count: int) -> None:
        """Creates the tables of a Nacos with this number of configs, and a user who may read them."""
        self.request("CREATE DATABASE nacos CHARACTER SET utf8mb4")
        self.request(f"SET @count = {count};\n{(HERE / 'tables.sql').read_text()}", "nacos")
        self.request(
            f"CREATE USER 'nacos'@'{self.host}' IDENTIFIED BY '{self.password}'; "
            f"GRANT SELECT ON nacos.* TO 'nacos'@'{self.host}'"
        )

    def md5s(self) -> dict[str, str]:
        """The MD5s of all configs, by namespace, group and data id. MySQL 9 has no function for them."""
        name = "CONCAT(IF(tenant_id = '', 'public', tenant_id), '/', group_id, '/', data_id)"
        rows = self.request(f"SELECT {name}, HEX(content) FROM config_info", "nacos").splitlines()
        pairs = (row.split("\t") for row in rows)
        return {name: hashlib.md5(bytes.fromhex(content)).hexdigest() for name, content in pairs}

"""A Spring Boot application gets its database password from a secret."""

import time

from client import Client
from harness import Key, Run
from postgres import Postgres, start_postgres
from secret_site import REFERENCE, start_site
from testkit import check, equal

FIRST, SECOND = "first-Zq81", "second-Vt47"


def datasource_config(port: int) -> str:
    return (
        f"spring.datasource.url=jdbc:postgresql://127.0.0.1:{port}/postgres\n"
        "spring.datasource.username=shop\n"
        f"spring.datasource.password={REFERENCE}\n"
        "spring.datasource.hikari.connection-timeout=2000\n"
    )


def query(run: Run, application: Client) -> str | None:
    """Returns the user of the application's database session, or None if the query fails."""
    with run.tolerating():
        return str(application.call("call", within=30 * run.patience))
    return None


def terminate_sessions(database: Postgres) -> None:
    sql = "SELECT count(pg_terminate_backend(pid, 5000)) FROM pg_stat_activity WHERE usename = 'shop'"
    check(int(database.sql(sql)) > 0, "the application has no database session")


def password_rotation(run: Run) -> None:
    """Queries fail once the database has revoked the old password, and succeed again after `secret set`."""
    with start_postgres() as database, start_site(run) as site:
        # The application imports the config with this name.
        site.key = Key(f"{site.name}.properties", site.key.group)
        database.sql(f"CREATE ROLE shop LOGIN PASSWORD '{FIRST}'")
        site.set_secret(FIRST)
        site.publish(datasource_config(database.port))
        site.grant_secret()
        login = site.name, site.cluster.addresses, site.login
        application = run.another("application", lambda scratch: run.sdk.start_with_login(scratch, *login))
        equal(query(run, application), "shop", f"database user {run.heard}")
        site.wait_listener_current()

        # The failure proves that the database checks the password.
        database.sql(f"ALTER ROLE shop PASSWORD '{SECOND}'")
        terminate_sessions(database)
        for _ in range(2):
            equal(query(run, application), None, "query with the revoked password")

        site.set_secret(SECOND)
        released = time.monotonic()
        site.wait_until("a query succeeds with the new password", lambda: query(run, application) == "shop")
        run.note(f"first query {time.monotonic() - released:.1f} s after `secret set`")

        # In the order of a planned rotation, the old sessions are terminated last.
        database.sql("ALTER ROLE shop PASSWORD 'third'")
        site.set_secret("third")
        site.wait_listener_current()
        database.sql("SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'shop'")
        site.wait_until("a query succeeds with the third password", lambda: query(run, application) == "shop")


# Name, function, test tier, required number of nodes.
CASES = [("postgres", password_rotation, "long", 1)]

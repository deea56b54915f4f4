"""Runs Keystone so that no controller's cache can answer with outdated data. `quorate up` writes this file.

Each transaction that changes Keystone's tables also stores a new random generation. Each request reads the generation from the
writer, and uses only the cache entries that were stored under it.
"""

import os
import pkgutil
import re
import runpy
import secrets
import threading
from typing import Any

import sqlalchemy
from dogpile.cache.proxy import ProxyBackend
from oslo_context.context import RequestContext
from oslo_db.exception import DBError

TABLE = "CREATE TABLE IF NOT EXISTS quorate_generation (id INT PRIMARY KEY, value CHAR(32) NOT NULL) ENGINE = InnoDB"
# A login reads these counters from the database.
FAILED_LOGIN = re.compile(r"UPDATE local_user SET (failed_auth_(count|at)=\S+ )+WHERE")
WRITE = re.compile(r"\s*(INSERT|UPDATE|DELETE|REPLACE)\b", re.IGNORECASE)
request = threading.local()


def versioned(key: Any) -> str:
    # Without a generation, no entry is found.
    return f"{key}:{getattr(request, 'generation', None) or secrets.token_hex(16)}"


class Versioned(ProxyBackend):  # type: ignore[misc]
    def get(self, key: Any) -> Any:
        return self.proxied.get(versioned(key))

    def set(self, key: Any, value: Any) -> None:
        self.proxied.set(versioned(key), value)

    def delete(self, key: Any) -> None:
        self.proxied.delete(versioned(key))

    def get_multi(self, keys: Any) -> Any:
        return self.proxied.get_multi([versioned(key) for key in keys])

    def set_multi(self, mapping: Any) -> None:
        self.proxied.set_multi({versioned(key): value for key, value in mapping.items()})

    def delete_multi(self, keys: Any) -> None:
        self.proxied.delete_multi([versioned(key) for key in keys])


def note_write(connection: Any, cursor: Any, statement: str, *_: Any) -> None:
    if WRITE.match(statement) and cursor.rowcount and not FAILED_LOGIN.match(statement):
        connection.info["has_written"] = True
        # What this request reads from now on may never be committed.
        request.generation = secrets.token_hex(16)


def before_commit(connection: Any) -> None:
    # As the transaction's last lock, this row cannot cause a deadlock.
    if connection.info.pop("has_written", False):
        with connection.connection.cursor() as cursor:
            # Until the API has created the table, it has cached nothing.
            if cursor.execute("SHOW TABLES LIKE 'quorate_generation'"):
                cursor.execute("INSERT INTO quorate_generation VALUES (1, %s) ON DUPLICATE KEY UPDATE value = VALUES(value)", [secrets.token_hex(16)])


def read_generation() -> str | None:
    from keystone.common import sql

    try:
        with sql.session_for_read() as session:
            return session.execute(sqlalchemy.text("SELECT value FROM quorate_generation")).scalar() or "first"
    except (DBError, sqlalchemy.exc.SQLAlchemyError) as error:
        if "doesn't exist" in str(error):
            with sql.session_for_write() as session:
                session.execute(sqlalchemy.text(TABLE))
        return None


def application(environ: dict[str, Any], start_response: Any) -> Any:
    # Keystone also caches on the thread's context, which would otherwise be the previous request's.
    RequestContext()
    request.generation = None if environ.get("PATH_INFO") == "/" else read_generation()
    return keystone(environ, start_response)


sqlalchemy.event.listen(sqlalchemy.engine.Engine, "after_cursor_execute", note_write)
sqlalchemy.event.listen(sqlalchemy.engine.Engine, "commit", before_commit)
# `keystone-manage` loads this module as a cache proxy, and needs only the listeners.
if "QUORATE_WSGI" in os.environ:
    os.environ["OS_CACHE__PROXIES"] = f"{__name__}.Versioned"
    wrapped = os.environ["QUORATE_WSGI"]
    keystone = pkgutil.resolve_name(wrapped) if ":" in wrapped else runpy.run_path(wrapped)["application"]

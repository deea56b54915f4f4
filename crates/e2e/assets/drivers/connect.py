"""Runs QUERY with the driver that the argument names."""

import os
import runpy
import sys
from typing import Any

import database
import django.db
import MySQLdb
import pymysql
from django.conf import settings


def connect(driver: str) -> Any:
    if driver == "PyMySQL":
        # Only the settings with a list of hosts have this function.
        if hasattr(database, "connect"):
            return database.connect(pymysql)
        return pymysql.connect(**database.PYMYSQL)
    if driver == "mysqlclient":
        return MySQLdb.connect(**database.MYSQLCLIENT)
    settings.configure(DATABASES={"default": runpy.run_path(database.__file__)["DJANGO"]})
    return django.db.connection


try:
    cursor = connect(sys.argv[1]).cursor()
except Exception as error:
    sys.exit(str(error))
cursor.execute(os.environ["QUERY"])
print(cursor.fetchone()[0])

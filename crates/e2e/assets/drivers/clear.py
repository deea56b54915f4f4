"""Logs in without TLS, and prints `admitted` or the error's number.

    clear.py once SOURCE HOST PORT ACCOUNT PASSWORD
    clear.py repeat SOURCE HOST PORT ACCOUNT PASSWORD     until standard input ends; prints how often each result came
    clear.py change HOST ACCOUNT PASSWORD OTHER PASSWORD  changes to another account in the open session
"""

import collections
import json
import select
import sys

import MySQLdb
import pymysql


def log_in(source: str, host: str, port: str, account: str, password: str) -> str:
    try:
        connection = pymysql.connect(
            bind_address=source, host=host, port=int(port), user=account, password=password.encode(), ssl_disabled=True
        )
    except pymysql.Error as error:
        return str(error.args[0])
    connection.close()
    return "admitted"


def change(host: str, account: str, password: str, other: str, other_password: str) -> str:
    connection = MySQLdb.connect(host=host, user=account, password=password)
    # This statement is longer than HAProxy's buffer, and consists of the byte that begins a change of the account.
    connection.cursor().execute("DO '" + "\x11" * 100_000 + "'")
    try:
        connection.change_user(other, other_password)
    except MySQLdb.Error as error:
        return str(error.args[0])
    return "admitted"


mode, *arguments = sys.argv[1:]
if mode == "once":
    print(log_in(*arguments))
elif mode == "change":
    print(change(*arguments))
else:
    results = collections.Counter([log_in(*arguments)])
    print("begun", flush=True)
    while not select.select([sys.stdin], [], [], 0.01)[0]:
        results[log_in(*arguments)] += 1
    print(json.dumps(results))

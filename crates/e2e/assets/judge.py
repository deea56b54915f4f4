"""The outside judge's clients of the brokers and of Keystone. Each request has a new connection.

judge.py ADDRESS messages   publishes numbered messages, and prints each number that is confirmed
judge.py ADDRESS drain      consumes them, and prints their numbers
judge.py ADDRESS tokens     prints a number for each token that is issued and validated

It runs in the directory with the site's files. Errors are lines that are not numbers.
"""

import itertools
import json
import os
import signal
import ssl
import sys
import time
import tomllib
import urllib.error
import urllib.request
from typing import Any, Callable

import pika

ADDRESS = sys.argv[1]
QUEUE = "judge"
LIMIT_S = 10
SECRETS: dict[str, str] = {}


def secret(name: str) -> str:
    if name not in SECRETS:
        with open("site.secrets.toml", "rb") as file:
            SECRETS[name] = str(tomllib.load(file)[name])
    return SECRETS[name]


def tls() -> ssl.SSLContext | None:
    return ssl.create_default_context(cafile="ca.pem") if os.path.exists("ca.pem") else None


def channel() -> Any:
    context = tls()
    parameters = pika.ConnectionParameters(
        host=ADDRESS,
        port=5671 if context else 5672,
        virtual_host="openstack",
        credentials=pika.PlainCredentials("openstack", secret("rabbitmq.password")),
        ssl_options=pika.SSLOptions(context, ADDRESS) if context else None,
        socket_timeout=1,
        stack_timeout=4,
        blocked_connection_timeout=2,
    )
    opened = pika.BlockingConnection(parameters).channel()
    opened.queue_declare(QUEUE, durable=True, arguments={"x-queue-type": "quorum"})
    return opened


def publish(number: int) -> None:
    opened = channel()
    opened.confirm_delivery()
    opened.basic_publish("", QUEUE, str(number).encode(), pika.BasicProperties(delivery_mode=2), mandatory=True)
    print(number)
    opened.connection.close()


def drain() -> None:
    opened = channel()
    while (body := opened.basic_get(QUEUE, auto_ack=True)[2]) is not None:
        print(body.decode())
    opened.connection.close()


def token(number: int) -> None:
    def call(headers: dict[str, str], body: bytes | None) -> str:
        host = f"[{ADDRESS}]" if ":" in ADDRESS else ADDRESS
        url = f"{'https' if tls() else 'http'}://{host}:5000/v3/auth/tokens"
        with urllib.request.urlopen(urllib.request.Request(url, body, headers), context=tls()) as answer:
            return str(answer.headers["X-Subject-Token"])

    user = {"name": "admin", "domain": {"id": "default"}, "password": secret("keystone.admin")}
    login = {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}}}
    issued = call({"Content-Type": "application/json"}, json.dumps(login).encode())
    call({"X-Auth-Token": issued, "X-Subject-Token": issued}, None)
    print(number)


def late(*_: object) -> None:
    raise TimeoutError("no answer in time")


def repeat(request: Callable[[int], None], pause_s: float) -> None:
    signal.signal(signal.SIGALRM, late)
    for number in itertools.count(time.time_ns() // 1000):
        known = SECRETS.copy()
        try:
            signal.alarm(LIMIT_S)
            try:
                request(number)
            except (pika.exceptions.ProbableAuthenticationError, urllib.error.HTTPError):
                # The password may have changed.
                SECRETS.clear()
                request(number)
        except Exception as error:
            SECRETS.update(known)
            print(f"error: {error!r}"[:200])
        signal.alarm(0)
        time.sleep(pause_s)


if sys.argv[2] == "drain":
    signal.alarm(120)
    drain()
elif sys.argv[2] == "messages":
    repeat(publish, 1)
else:
    repeat(token, 2)

"""The outside judge's clients of the brokers and of Keystone. Each request has a new connection.

judge.py ADDRESS messages PAUSE_S   publishes numbered messages, and prints each number that is confirmed
judge.py ADDRESS drain              consumes them, and prints their numbers
judge.py ADDRESS tokens PAUSE_S     prints a number for each token that is issued and validated
judge.py ADDRESS nova PAUSE_S       prints a number whenever Nova's API, a conductor and a scheduler answer

ADDRESS can be a list with commas, of which the next is used after an error. PORT_OFFSET is added to each port.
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

ADDRESSES = sys.argv[1].split(",")
OFFSET = int(os.environ.get("PORT_OFFSET", "0"))
ADMIN: dict[str, Any] = {"name": "admin", "domain": {"id": "default"}}
TOKENS = f"{5000 + OFFSET}/v3/auth/tokens"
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
        host=ADDRESSES[0],
        port=(5671 if context else 5672) + OFFSET,
        virtual_host="openstack",
        credentials=pika.PlainCredentials("openstack", secret("rabbitmq.password")),
        ssl_options=pika.SSLOptions(context, ADDRESSES[0]) if context else None,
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


def fetch(place: str, headers: dict[str, str], body: bytes | None = None) -> str:
    host = f"[{ADDRESSES[0]}]" if ":" in ADDRESSES[0] else ADDRESSES[0]
    with urllib.request.urlopen(urllib.request.Request(f"{'https' if tls() else 'http'}://{host}:{place}", body, headers), context=tls()) as answer:
        return str(answer.headers["X-Subject-Token"])


def log_in(**scope: Any) -> str:
    identity = {"methods": ["password"], "password": {"user": {**ADMIN, "password": secret("keystone.admin")}}}
    return fetch(TOKENS, {"Content-Type": "application/json"}, json.dumps({"auth": {"identity": identity, **scope}}).encode())


def token(number: int) -> None:
    issued = log_in()
    fetch(TOKENS, {"X-Auth-Token": issued, "X-Subject-Token": issued})
    print(number)


def nova(number: int) -> None:
    SECRETS["token"] = SECRETS.get("token") or log_in(scope={"project": ADMIN})
    fetch(f"{8774 + OFFSET}/v2.1/flavors", {"X-Auth-Token": SECRETS["token"]})
    opened, replies = channel(), "judge-replies"
    with opened.connection:
        # Earlier releases of oslo.messaging reply through an exchange.
        opened.queue_declare(replies, durable=True, arguments={"x-queue-type": "quorum"})
        opened.exchange_declare(replies)
        opened.queue_bind(replies, replies)
        answers = opened.consume(replies, auto_ack=True, inactivity_timeout=3)
        for topic in ("conductor", "scheduler"):
            call = {"method": "ping", "namespace": "baseapi", "args": {"arg": 0}, "_msg_id": f"{topic}{number}", "_reply_q": replies}
            envelope = json.dumps({"oslo.version": "2.0", "oslo.message": json.dumps(call)})
            opened.basic_publish("nova", topic, envelope, pika.BasicProperties(content_type="application/json", expiration="3000"))
            if not next(body for _, _, body in answers if body is None or f"{topic}{number}".encode() in body):
                raise TimeoutError(f"no {topic} answers")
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
            ADDRESSES.append(ADDRESSES.pop(0))
            print(f"error: {error!r}"[:200])
        signal.alarm(0)
        time.sleep(pause_s)


if sys.argv[2] == "drain":
    signal.alarm(120)
    drain()
elif sys.argv[2] == "messages":
    repeat(publish, float(sys.argv[3]))
else:
    repeat(nova if sys.argv[2] == "nova" else token, float(sys.argv[3]))

"""Clients that strain a site. Arguments: its virtual address and a verb. The result is one line of JSON."""

import collections
import http.client
import json
import multiprocessing
import resource
import select
import ssl
import sys
import threading
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path
from typing import Any, Callable

ADDRESS, VERB, *VALUES = sys.argv[1:]
SECRETS = tomllib.loads(Path("site.secrets.toml").read_text())
TLS = ssl.create_default_context(cafile="ca.pem")
ADMIN: dict[str, Any] = {"name": "admin", "domain": {"id": "default"}}


def send(method: str, path: str, token: str, body: Any = None, subject: str = "") -> http.client.HTTPResponse:
    connection = http.client.HTTPSConnection(ADDRESS, 5000, context=TLS, timeout=60)
    headers = {"Content-Type": "application/json", "X-Auth-Token": token, "X-Subject-Token": subject}
    connection.request(method, "/v3/" + path, body and json.dumps(body), {name: it for name, it in headers.items() if it})
    return connection.getresponse()


def log_in(password: str = SECRETS["keystone.admin"]) -> http.client.HTTPResponse:
    identity = {"methods": ["password"], "password": {"user": {**ADMIN, "password": password}}}
    return send("POST", "auth/tokens", "", {"auth": {"identity": identity, "scope": {"project": ADMIN}}})


def new_token() -> str:
    return str(log_in().headers["X-Subject-Token"])


def repeat(clients: int, seconds: int, request: Callable[[], int]) -> dict[int, int]:
    """How often each status was the answer; 0 stands for none."""
    end, statuses = time.monotonic() + seconds, []

    def client(_: int) -> None:
        while time.monotonic() < end:
            try:
                statuses.append(request())
            except OSError:
                statuses.append(0)
            if statuses[-1] not in (200, 201):
                time.sleep(1)

    list(ThreadPoolExecutor(clients).map(client, range(clients)))
    return collections.Counter(statuses)


def consistency() -> dict[str, int]:
    token, stale, accepted = new_token(), 0, 0
    project = "projects/" + json.load(send("POST", "projects", token, {"project": {"name": f"p{time.time_ns()}"}}))["project"]["id"]

    def descriptions() -> set[str]:
        return {json.load(send("GET", project, token))["project"]["description"] for _ in range(4)}

    for number in map(str, range(15)):
        descriptions()
        assert send("PATCH", project, token, {"project": {"description": number}}).status == 200
        stale += descriptions() != {number}
    for _ in range(5):
        other = new_token()
        assert all(send("GET", project, other).status == 200 for _ in range(8))
        assert send("DELETE", "auth/tokens", token, subject=other).status == 204
        accepted += any(send("GET", project, other).status != 401 for _ in range(4))
    return {"stale_reads": stale, "revoked_accepted": accepted}


def validations() -> dict[str, float]:
    """Validations a second, alone and beside a wrong password every two seconds."""
    token = new_token()

    def rate() -> float:
        return repeat(4, 10, lambda: send("GET", "auth/tokens", token, subject=token).status)[200] / 10

    def mistype() -> int:
        time.sleep(1)
        return log_in("mistyped").status

    rate()
    alone = rate()
    with ThreadPoolExecutor() as pool:
        pool.submit(repeat, 1, 10, mistype)
        return {"alone": alone, "with_wrong_passwords": rate()}


def logins() -> dict[int, int]:
    return repeat(200, 40, lambda: log_in().status)


def connections() -> dict[str, int]:
    """Opens SQL connections until one fails, and then holds them."""
    pymysql, held = import_module("pymysql"), []
    try:
        while True:
            held.append(pymysql.connect(host=ADDRESS, user="demo", password=SECRETS["mariadb.demo"], ssl=TLS, read_timeout=15))
    except pymysql.OperationalError as error:
        time.sleep(15)
        return {"held": len(held), "hung": int("timed out" in str(error))}


def crowd() -> dict[str, float]:
    """Holds connections, a third of them SQL, and prints a line. Then each reconnects as soon as it is reset."""
    pymysql, amqp, count = import_module("pymysql"), import_module("amqp"), int(VALUES[0])
    fork = multiprocessing.get_context("fork")
    opening, opened, returned = fork.Semaphore(16), fork.Semaphore(0), fork.Queue()
    failures: Any = fork.Value("i")

    def connect(number: int) -> tuple[Any, Any]:
        while True:
            try:
                if number % 3 == 0:
                    sql = pymysql.connect(host=ADDRESS, user="demo", password=SECRETS["mariadb.demo"], ssl=TLS, read_timeout=60)
                    return sql, sql._sock
                broker = amqp.Connection(f"{ADDRESS}:5671", "openstack", SECRETS["rabbitmq.password"], virtual_host="openstack", ssl={"ca_certs": "ca.pem"}, connect_timeout=60)
                broker.connect()
                return broker, broker.sock
            except Exception:
                with failures:
                    failures.value += 1
                time.sleep(1)

    def client(number: int) -> None:
        with opening:
            held, poll = connect(number), select.poll()
        opened.release()
        poll.register(held[1], select.POLLRDHUP)
        poll.poll()
        lost = time.monotonic()
        held = connect(number)
        returned.put((lost, time.monotonic()))
        time.sleep(600)

    # Thousands of threads in one process would only compete for Python's lock.
    def host(first: int) -> None:
        sys.setswitchinterval(1)
        list(ThreadPoolExecutor(100).map(client, range(first, min(first + 100, count))))

    for first in range(0, count, 100):
        fork.Process(target=host, args=[first], daemon=True).start()
    assert all(opened.acquire(timeout=60) for _ in range(count)) and returned.empty()
    print("connected")
    times = [returned.get(timeout=60) for _ in range(count)]
    return {"connections": count, "failed_attempts": failures.value, "seconds": max(it[1] for it in times) - min(it[0] for it in times)}


def queues() -> int:
    """Declares quorum queues."""
    broker = import_module("amqp").Connection(f"{ADDRESS}:5671", "openstack", SECRETS["rabbitmq.password"], virtual_host="openstack", ssl={"ca_certs": "ca.pem"})
    broker.connect()
    channel = broker.channel()
    return len([channel.queue_declare(f"q{it}", durable=True, auto_delete=False, arguments={"x-queue-type": "quorum"}) for it in range(int(VALUES[0]))])


resource.setrlimit(resource.RLIMIT_NOFILE, (16384, 16384))
print(json.dumps(globals()[VERB]()))

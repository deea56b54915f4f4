"""Load for the OpenStack demo. Arguments: a settings file of Nova, the virtual address, and the probes to run.

A probe may have several clients, each with its own connections and its library's default timeouts. Each attempt prints
"ok PROBE CLIENT SECONDS" or "error PROBE CLIENT SECONDS MESSAGE". For a success, SECONDS is how long the client has waited, failed
attempts included. Each acknowledged server prints "server OUTCOME".

For each line on standard input it prints "audit MISSING": how many acknowledged keypairs and messages are missing so far.
Passwords come from the environment.
"""

import functools
import itertools
import logging
import os
import re
import ssl
import sys
import threading
import time
from pathlib import Path
from typing import Any, Callable, NoReturn

import oslo_messaging
import pymysql
from keystoneauth1 import exceptions, session
from keystoneauth1.identity import v3
from oslo_config import cfg

SETTINGS, ADDRESS, *PROBES = sys.argv[1:]
# The file with the site's CAs, if its services use TLS.
TRUSTED = next(iter(re.findall(r"^ssl_ca_file = (.*)", Path(SETTINGS).read_text(), re.MULTILINE)), None)
BASE_URL = f"{'https' if TRUSTED else 'http'}://{ADDRESS}"
AUTH_URL = f"{BASE_URL}:5000/v3"
NOVA_URL = f"{BASE_URL}:8774/v2.1"
GLANCE_URL = f"{BASE_URL}:9292/v2"
SCOPE = {"project_name": "admin", "project_domain_id": "default"}
QUEUE = "demo"
# How long a server may take to become active, or to disappear.
SERVER_LIMIT_S = 90

Attempt = Callable[[], object]

output_lock = threading.Lock()
keypairs: set[str] = set()
confirmed: set[bytes] = set()
received: set[bytes] = set()
numbers = itertools.count(time.time_ns())


def say(text: str) -> None:
    with output_lock:
        print(" ".join(text.split())[:300], flush=True)


def persist(attempt: Callable[[], Any]) -> Any:
    while True:
        try:
            return attempt()
        except Exception as error:
            say(f"error setup 0 0 {error!r}")
            time.sleep(1)


def repeat(probe: str, client: int, pause_s: float, prepare: Callable[[], Attempt]) -> NoReturn:
    attempt = persist(prepare)
    # The clients of a probe take turns, so that a short gap is seen too.
    time.sleep(pause_s * client / CLIENTS[probe][0])
    waiting_since = time.monotonic()
    while True:
        began = time.monotonic()
        try:
            attempt()
            say(f"ok {probe} {client} {time.monotonic() - waiting_since}")
            waiting_since = time.monotonic() + pause_s
        except Exception as error:
            say(f"error {probe} {client} {time.monotonic() - began} {error!r}")
        time.sleep(pause_s)


@functools.cache
def administrator() -> Any:
    return v3.Password(AUTH_URL, username="admin", password=os.environ["OS_PASSWORD"], user_domain_id="default", **SCOPE)


def log_in() -> Any:
    # This version lets a server have no network.
    return session.Session(auth=administrator(), verify=TRUSTED or True, additional_headers={"OpenStack-API-Version": "compute 2.37"})


def tokens() -> Attempt:
    # From a token, because hashing a password would take much of the lab's processor time.
    token, client = log_in().get_token(), session.Session(verify=TRUSTED or True)
    return lambda: v3.Token(AUTH_URL, token, **SCOPE).get_auth_ref(client)


def reads() -> Attempt:
    client = log_in()
    return lambda: client.get(f"{NOVA_URL}/flavors")


def create_keypairs() -> Attempt:
    client = log_in()
    client.put(f"{NOVA_URL}/os-quota-class-sets/default", json={"quota_class_set": {"key_pairs": -1, "instances": -1, "cores": -1}})

    def create() -> None:
        name = f"key-{next(numbers)}"
        client.post(f"{NOVA_URL}/os-keypairs", json={"keypair": {"name": name, "public_key": os.environ["PUBLIC_KEY"]}})
        keypairs.add(name)

    return create


def conductor() -> Attempt:
    target = oslo_messaging.Target(exchange="nova", topic="conductor", namespace="baseapi", version="1.0")
    client = oslo_messaging.RPCClient(oslo_messaging.get_rpc_transport(cfg.CONF), target)
    return lambda: client.call({}, "ping", arg="demo")


def daemons() -> Attempt:
    """Calls a conductor and a scheduler, and gives up after a second."""
    target = oslo_messaging.Target(exchange="nova", namespace="baseapi", version="1.0")
    client = oslo_messaging.RPCClient(oslo_messaging.get_rpc_transport(cfg.CONF), target, timeout=1)
    return lambda: [client.prepare(topic=topic).call({}, "ping", arg="demo") for topic in ("conductor", "scheduler")]


def queries() -> Attempt:
    """A query is nearly always in flight. The timeout only ends a wait that would otherwise last two hours."""
    password, tls = os.environ["DATABASE_PASSWORD"], {"ca": TRUSTED} if TRUSTED else None
    connection = pymysql.connect(host=ADDRESS, user="nova", password=password, read_timeout=90, ssl=tls)

    def query() -> None:
        if not connection.open:
            connection.connect()
        connection.query("DO SLEEP(0.2)")

    return query


class Publisher:
    """Publishes persistent messages to a quorum queue, with confirms."""

    def __init__(self) -> None:
        self.url = oslo_messaging.TransportURL.parse(cfg.CONF)
        self.brokers = itertools.cycle(self.url.hosts)
        self.channel: Any = None

    def connect(self) -> Any:
        # The controllers lack it, and their callers do not publish.
        import pika

        broker = next(self.brokers)
        credentials = pika.PlainCredentials(broker.username, broker.password)
        tls = pika.SSLOptions(ssl.create_default_context(cafile=TRUSTED), broker.hostname) if TRUSTED else None
        parameters = pika.ConnectionParameters(broker.hostname, broker.port, self.url.virtual_host, credentials, ssl_options=tls)
        channel = pika.BlockingConnection(parameters).channel()
        channel.queue_declare(QUEUE, durable=True, arguments={"x-queue-type": "quorum"})
        return channel

    def publish(self) -> None:
        import pika

        channel, self.channel = self.channel, None
        if channel is None:
            channel = self.connect()
            channel.confirm_delivery()
        body = b"%d" % next(numbers)
        channel.basic_publish("", QUEUE, body, pika.BasicProperties(delivery_mode=2), mandatory=True)
        confirmed.add(body)
        self.channel = channel

    def drain(self) -> None:
        channel, began = self.connect(), next(numbers)
        # The backlog of a long step is too large to fetch one message at a time.
        channel.basic_qos(prefetch_count=200)
        for method, _, body in channel.consume(QUEUE, inactivity_timeout=10):
            if method is None:
                break
            received.add(body)
            channel.basic_ack(method.delivery_tag)
            if int(body) > began:
                break
        channel.cancel()
        while True:
            method, _, body = channel.basic_get(QUEUE)
            if method is None:
                break
            received.add(body)
            channel.basic_ack(method.delivery_tag)
        channel.connection.close()


def follow_server(client: Any, url: str) -> str:
    """Waits until the server is built, and deletes it. Returns its outcome."""

    def state() -> str:
        try:
            return str(client.get(url).json()["server"]["status"])
        except exceptions.NotFound:
            return "GONE"

    def wait_for(*states: str) -> str:
        deadline = time.monotonic() + SERVER_LIMIT_S
        while (found := str(persist(state))) not in states and time.monotonic() < deadline:
            time.sleep(1)
        return found

    built = wait_for("ACTIVE", "ERROR")
    if built == "GONE":
        return "lost"
    if built == "ERROR":
        say(f"error setup 0 0 {persist(lambda: client.get(url).json()['server'].get('fault', {}).get('message'))}")
    persist(lambda: state() == "GONE" or client.delete(url))
    deleted = wait_for("GONE", "ERROR") if built == "ACTIVE" else wait_for("GONE")
    if "ERROR" in (built, deleted):
        return "error"
    return "deleted" if (built, deleted) == ("ACTIVE", "GONE") else "stuck"


def servers() -> Attempt:
    client = log_in()
    image = client.post(f"{GLANCE_URL}/images", json={"disk_format": "raw", "container_format": "bare"}).json()["id"]
    client.put(f"{GLANCE_URL}/images/{image}/file", data=bytes(4096), headers={"Content-Type": "application/octet-stream"})
    flavor = {"name": f"tiny-{next(numbers)}", "ram": 1, "vcpus": 1, "disk": 1}
    flavor_id = client.post(f"{NOVA_URL}/flavors", json={"flavor": flavor}).json()["flavor"]["id"]
    while not client.get(f"{NOVA_URL}/os-hypervisors").json()["hypervisors"]:
        time.sleep(2)

    def create() -> None:
        server = {"name": "demo", "imageRef": image, "flavorRef": flavor_id, "networks": "none"}
        created = client.post(f"{NOVA_URL}/servers", json={"server": server}).json()["server"]["id"]
        say("server created")
        say(f"server {follow_server(client, f'{NOVA_URL}/servers/{created}')}")

    return create


def audit() -> int:
    names, bodies = set(keypairs), set(confirmed)
    client, stored, query = log_in(), set[str](), ""
    while page := persist(lambda: client.get(f"{NOVA_URL}/os-keypairs{query}").json()["keypairs"]):
        stored.update(entry["keypair"]["name"] for entry in page)
        query = f"?marker={page[-1]['keypair']['name']}"
    persist(Publisher().drain)
    return len(names - stored) + len(bodies - received)


# For each probe: its clients, the pause between two attempts, and what prepares one client.
CLIENTS: dict[str, tuple[int, float, Callable[[], Attempt]]] = {
    "tokens": (2, 1.0, tokens),
    "reads": (2, 1.0, reads),
    "keypairs": (1, 1.0, create_keypairs),
    "conductor": (3, 1.0, conductor),
    "inside": (1, 1.0, conductor),
    "queries": (1, 0.001, queries),
    "messages": (1, 0.25, lambda: Publisher().publish),
    "servers": (1, 5.0, servers),
    "builds": (3, 1.0, servers),
    "daemons": (1, 0.5, daemons),
}


def main() -> None:
    logging.disable(logging.CRITICAL)
    # oslo.messaging reads the start time of the process group's leader, which may be outside the host.
    os.setpgrp()
    cfg.CONF(["--config-file", SETTINGS])
    for probe in PROBES:
        count, pause_s, prepare = CLIENTS[probe]
        for client in range(count):
            threading.Thread(target=repeat, args=(probe, client, pause_s, prepare), daemon=True).start()
    for _ in sys.stdin:
        say(f"audit {audit()}")
    os._exit(0)


main()

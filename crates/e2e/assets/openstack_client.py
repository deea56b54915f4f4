"""Load for the OpenStack demo. Arguments: the virtual address, then the brokers' addresses.

Prints "ok PROBE" or "error PROBE MESSAGE" for each attempt. For each line on standard input it prints
"audit KEYPAIRS MESSAGES": how many acknowledged ones are missing so far. Passwords come from the environment.
"""

import itertools
import logging
import os
import sys
import threading
import time
from typing import Any, Callable, NoReturn
from urllib.parse import quote

import oslo_messaging
import pika
from keystoneauth1 import session
from keystoneauth1.identity import v3
from novaclient import client as nova_client
from oslo_config import cfg

ADDRESS, *BROKERS = sys.argv[1:]
AUTH_URL = f"http://{ADDRESS}:5000/v3"
SCOPE = {"project_name": "admin", "project_domain_id": "default"}
BROKER_PASSWORD = os.environ["BROKER_PASSWORD"]
PUBLIC_KEY = os.environ["PUBLIC_KEY"]
QUEUE = "demo"
TIMEOUT_S = 8

output_lock = threading.Lock()
keypairs: set[str] = set()
confirmed: set[bytes] = set()
received: set[bytes] = set()
numbers = itertools.count()


def say(text: str) -> None:
    with output_lock:
        print(" ".join(text.split())[:300], flush=True)


def persist(attempt: Callable[[], Any]) -> Any:
    while True:
        try:
            return attempt()
        except Exception as error:
            say(f"error setup {error!r}")
            time.sleep(1)


def repeat(probe: str, pause_s: float, attempt: Callable[[], object]) -> NoReturn:
    while True:
        try:
            attempt()
            say(f"ok {probe}")
        except Exception as error:
            say(f"error {probe} {error!r}")
        time.sleep(pause_s)


def log_in() -> Any:
    password = v3.Password(AUTH_URL, username="admin", password=os.environ["OS_PASSWORD"], user_domain_id="default", **SCOPE)
    return session.Session(auth=password, timeout=TIMEOUT_S)


class Publisher:
    """Publishes persistent messages to a quorum queue, with confirms."""

    def __init__(self) -> None:
        self.brokers = itertools.cycle(BROKERS)
        self.channel: Any = None

    def connect(self) -> Any:
        credentials = pika.PlainCredentials("openstack", BROKER_PASSWORD)
        parameters = pika.ConnectionParameters(
            next(self.brokers), 5672, "openstack", credentials, heartbeat=4, socket_timeout=2, stack_timeout=TIMEOUT_S
        )
        channel = pika.BlockingConnection(parameters).channel()
        channel.queue_declare(QUEUE, durable=True, arguments={"x-queue-type": "quorum"})
        return channel

    def publish(self) -> None:
        channel, self.channel = self.channel, None
        if channel is None:
            channel = self.connect()
            channel.confirm_delivery()
        body = b"%d" % next(numbers)
        channel.basic_publish("", QUEUE, body, pika.BasicProperties(delivery_mode=2), mandatory=True)
        confirmed.add(body)
        self.channel = channel

    def drain(self) -> None:
        channel = self.connect()
        while True:
            method, _, body = channel.basic_get(QUEUE)
            if method is None:
                break
            received.add(body)
            channel.basic_ack(method.delivery_tag)
        channel.connection.close()


def conductor() -> Any:
    servers = ",".join(f"openstack:{quote(BROKER_PASSWORD, safe='')}@{broker}:5672" for broker in BROKERS)
    # The same settings as the services have.
    cfg.CONF(["--config-file", "client.conf"])
    transport = oslo_messaging.get_rpc_transport(cfg.CONF, f"rabbit://{servers}/openstack")
    target = oslo_messaging.Target(exchange="nova", topic="conductor", namespace="baseapi", version="1.0")
    return oslo_messaging.RPCClient(transport, target, timeout=TIMEOUT_S, retry=1)


def main() -> None:
    logging.disable(logging.CRITICAL)
    admin = log_in()
    token = persist(admin.get_token)
    nova = nova_client.Client("2.1", session=admin)
    persist(lambda: nova.quota_classes.update("default", key_pairs=-1))
    rpc, reader = conductor(), Publisher()

    def issue_token() -> None:
        # From a token, because hashing a password would take much of the lab's processor time.
        session.Session(auth=v3.Token(AUTH_URL, token, **SCOPE), timeout=TIMEOUT_S).get_token()

    def create_keypair() -> None:
        name = f"key-{next(numbers)}"
        nova.keypairs.create(name, public_key=PUBLIC_KEY)
        keypairs.add(name)

    probes: list[tuple[str, float, Callable[[], object]]] = [
        ("tokens", 0.5, issue_token),
        ("keypairs", 0.5, create_keypair),
        ("conductor", 0.5, lambda: rpc.call({}, "ping", arg="demo")),
        ("messages", 0.1, Publisher().publish),
    ]
    for probe in probes:
        threading.Thread(target=repeat, args=probe, daemon=True).start()
    for _ in sys.stdin:
        names, bodies = set(keypairs), set(confirmed)
        stored = {keypair.name for keypair in persist(nova.keypairs.list)}
        persist(reader.drain)
        say(f"audit {len(names - stored)} {len(bodies - received)}")
    os._exit(0)


main()

"""A provider's network for the lab: it routes a virtual address to one host, when it is asked as AWS, Google or Azure would be.

provider.py SERVER...    It runs in the lab's own namespace, in a directory with `provider.pem`, and takes 169.254.169.254 there.

A host is known by the address from which it asks. Each change of a route is printed.
"""

import json
import socket
import ssl
import subprocess
import sys
import threading
import time
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

OWN = "169.254.169.254"
AZURE_ADDRESS = "192.168.78.3"
AZURE_PROBE_PORT = 61000
ROUTES: dict[str, str] = {}
GOOGLE_ROUTES: dict[str, dict[str, Any]] = {}


def route(address: str, host: str | None) -> None:
    if ROUTES.get(address) == host:
        return
    if host:
        ROUTES[address] = host
        subprocess.run(["ip", "route", "replace", address, "via", host, "src", "10.78.0.254"], check=True)
    else:
        del ROUTES[address]
        subprocess.run(["ip", "route", "delete", address], check=True)
    print(address, host, flush=True)


def name_of(host: str) -> str:
    return host.replace(".", "-")


def host_of(name: str) -> str:
    return ".".join(name.split("-")[-4:])


class Provider(BaseHTTPRequestHandler):
    def answer(self, body: object, status: int = 200) -> None:
        data = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response(status)
        self.send_header("Metadata-Flavor", "Google")
        self.send_header("Content-Type", "text/plain" if isinstance(body, str) else "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def serve(self) -> None:
        path, host = self.path.split("?")[0], self.client_address[0]
        body = self.rfile.read(int(self.headers.get("Content-Length", "0"))).decode()
        if path.startswith("/hook/"):
            self.hook(path, host)
        elif path.startswith("/latest/"):
            self.aws_metadata(path, host)
        elif path.startswith("/computeMetadata/") or self.command == "GET" and path == "/":
            self.google_metadata(path, host)
        elif path.startswith("/compute/"):
            self.google(path, body)
        else:
            self.aws({key: values[0] for key, values in urllib.parse.parse_qs(body).items()})

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *_: Any) -> None:
        pass

    def hook(self, path: str, host: str) -> None:
        verb, address = path.split("/")[2:]
        if verb == "take":
            route(address, host)
        self.answer("here" if ROUTES.get(address) == host else "elsewhere")

    def aws_metadata(self, path: str, host: str) -> None:
        credentials = {"Code": "Success", "AccessKeyId": "role", "SecretAccessKey": "role", "Token": "role", "Expiration": "2999-01-01T00:00:00Z"}
        known: dict[str, object] = {"token": "token", "instance-id": f"i-{name_of(host)}", "interface-id": f"eni-{name_of(host)}", "": "site", "site": credentials}
        self.answer(known.get(path.split("/")[-1], ""), 200 if path.split("/")[-1] in known else 404)

    def aws(self, form: dict[str, str]) -> None:
        if "Credential=role/" not in self.headers.get("Authorization", ""):
            return self.answer("<Response><Errors><Error><Code>AuthFailure</Code></Error></Errors></Response>", 401)
        if form["Action"] == "ReplaceRoute":
            route(form["DestinationCidrBlock"].removesuffix("/32"), host_of(form["NetworkInterfaceId"]))
            return self.answer("<ReplaceRouteResponse><return>true</return></ReplaceRouteResponse>")
        items = "".join(f"<item><destinationCidrBlock>{address}/32</destinationCidrBlock><instanceId>i-{name_of(host)}</instanceId></item>" for address, host in ROUTES.items())
        self.answer(f"<DescribeRouteTablesResponse><routeTableSet><item><routeSet>{items}</routeSet></item></routeTableSet></DescribeRouteTablesResponse>")

    def google_metadata(self, path: str, host: str) -> None:
        account = {"email": "site@example.org", "scopes": [], "aliases": ["default"]}
        token = {"access_token": "token", "expires_in": 3600, "token_type": "Bearer"}
        known: dict[str, object] = {"name": f"vm-{name_of(host)}", "zone": "zones/lab", "project-id": "lab", "token": token, "default": account, "site@example.org": account, "": ""}
        last = path.rstrip("/").split("/")[-1]
        self.answer(known.get(last, ""), 200 if last in known else 404)

    def google(self, path: str, body: str) -> None:
        name, done = path.split("/")[-1], {"name": "operation", "status": "DONE"}
        if self.headers.get("Authorization") != "Bearer token":
            self.answer({"error": {"code": 401}}, 401)
        elif self.command == "POST":
            new = json.loads(body)
            GOOGLE_ROUTES[new["name"]] = new
            route(new["destRange"].removesuffix("/32"), host_of(new["nextHopInstance"]))
            self.answer(done)
        elif name in ("operation", "routes"):
            self.answer(done)
        elif name not in GOOGLE_ROUTES:
            self.answer({"error": {"code": 404}}, 404)
        elif self.command == "DELETE":
            route(GOOGLE_ROUTES.pop(name)["destRange"].removesuffix("/32"), None)
            self.answer(done)
        else:
            self.answer(GOOGLE_ROUTES[name])


def passes_probe(host: str) -> bool:
    try:
        socket.create_connection((host, AZURE_PROBE_PORT), 0.3).close()
    except OSError:
        return False
    return True


def main() -> None:
    subprocess.run(["ip", "address", "replace", OWN, "dev", "lo"], check=True)
    plain, secured = ThreadingHTTPServer((OWN, 80), Provider), ThreadingHTTPServer((OWN, 443), Provider)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("provider.pem", "provider.key")
    secured.socket = context.wrap_socket(secured.socket, server_side=True)
    for server in (plain, secured):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    while True:
        healthy = [host for host in sys.argv[1:] if passes_probe(host)]
        if len(healthy) > 1:
            print("several hosts pass the probe:", *healthy, flush=True)
        route(AZURE_ADDRESS, healthy[0] if healthy else None)
        time.sleep(0.5)


main()

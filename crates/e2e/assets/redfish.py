"""The Redfish side of the lab's BMCs: as much of DSP0266 as reading and switching the power takes.

usage: redfish.py POWER_PROGRAM CERTIFICATE USER:PASSWORD HOST=ADDRESS...

It prints a line when it listens, and ends when its standard input is closed.
"""

import base64
import json
import ssl
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

POWER_PROGRAM, CERTIFICATE, LOGIN = sys.argv[1:4]
HOST_AT = {address: host for host, address in (word.split("=") for word in sys.argv[4:])}
SYSTEM = "/redfish/v1/Systems/1"
RESET = f"{SYSTEM}/Actions/ComputerSystem.Reset"
SETTINGS = {"On": ["power", "1"], "ForceOff": ["power", "0"], "ForceRestart": ["reset", "1"]}


class Bmc(BaseHTTPRequestHandler):
    def power(self, *words: str) -> str:
        host = HOST_AT[self.connection.getsockname()[0]]
        return subprocess.check_output([POWER_PROGRAM, host, *words], text=True, stdin=subprocess.DEVNULL)

    def answer(self, status: int, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def is_admitted(self) -> bool:
        if self.headers["Authorization"] == "Basic " + base64.b64encode(LOGIN.encode()).decode():
            return True
        self.answer(401, {})
        return False

    def do_GET(self) -> None:
        if not self.is_admitted():
            return
        if self.path == SYSTEM:
            state = "On" if "power:1" in self.power("get", "power") else "Off"
            self.answer(200, {"PowerState": state, "Actions": {"#ComputerSystem.Reset": {"target": RESET}}})
        elif self.path == "/redfish/v1/Systems":
            self.answer(200, {"Members": [{"@odata.id": SYSTEM}]})
        elif self.path == "/redfish/v1":
            self.answer(200, {"Systems": {"@odata.id": "/redfish/v1/Systems"}})
        else:
            self.answer(404, {})

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if not self.is_admitted():
            return
        if self.path != RESET or request.get("ResetType") not in SETTINGS:
            self.answer(400, {})
            return
        self.power("set", *SETTINGS[request["ResetType"]])
        self.answer(200, {})


def main() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATE)
    for address in HOST_AT:
        server = ThreadingHTTPServer((address, 443), Bmc)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    print("listening", flush=True)
    sys.stdin.read()


main()

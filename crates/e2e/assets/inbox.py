"""A mail server and a webhook. It appends what arrives to inbox.jsonl, and refuses messages while the file inbox-closed exists."""

import email
import email.policy
import http.server
import json
import os
import sys
import time
from typing import Any

import aiosmtpd.controller


def accept(channel: str, body: object) -> bool:
    if os.path.exists("inbox-closed") and channel != "heartbeat":
        return False
    with open("inbox.jsonl", "a") as file:
        file.write(json.dumps({"channel": channel, "at_s": time.time(), "body": body}) + "\n")
    return True


class Mail:
    async def handle_DATA(self, server: object, session: object, envelope: Any) -> str:
        mail: Any = email.message_from_bytes(envelope.content, policy=email.policy.default)
        body = {"subject": mail["Subject"], "text": mail.get_content(), "to": envelope.rcpt_tos}
        return "250 OK" if accept("mail", body) else "451 Try again later"


class Web(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        self.send_response(200 if accept(self.path.strip("/"), body) else 503)
        self.end_headers()

    do_GET = do_POST


address = sys.argv[1]
aiosmtpd.controller.Controller(Mail(), hostname=address, port=2525, server_hostname="inbox").start()
server = http.server.ThreadingHTTPServer((address, 8025), Web)
open("inbox.jsonl", "w").close()
server.serve_forever()

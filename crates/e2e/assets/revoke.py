"""One step of the check that a removed role is gone on every controller. It runs on a controller, and uses only that one's servers.

Arguments: the controller's address, and one of "grant", "remove PATH", "accepts TOKEN" and "refuses TOKEN". "grant" gives a new user a
role, and prints the grant's path and the user's token.
"""

import json
import os
import sys
import time
import urllib.error
import urllib.request
from typing import Any

ADDRESS, STEP, *VALUES = sys.argv[1:]
KEYSTONE = f"http://{ADDRESS}:5000/v3"


def send(method: str, url: str, token: str, body: object = None) -> Any:
    headers = {"X-Auth-Token": token, "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    try:
        return urllib.request.urlopen(urllib.request.Request(url, data, headers, method=method), timeout=60)
    except urllib.error.HTTPError as error:
        return error


def log_in(name: str) -> tuple[str, Any]:
    domain = {"id": "default"}
    user = {"name": name, "domain": domain, "password": os.environ["OS_PASSWORD"]}
    auth = {"identity": {"methods": ["password"], "password": {"user": user}}, "scope": {"project": {"name": "admin", "domain": domain}}}
    answer = send("POST", f"{KEYSTONE}/auth/tokens", "", {"auth": auth})
    return answer.headers["X-Subject-Token"], json.load(answer)["token"]


def expect(status: int) -> None:
    urls = [f"{KEYSTONE}/auth/catalog", f"http://{ADDRESS}:8774/v2.1/flavors"]
    found = [send("GET", url, VALUES[0]).status for url in urls]
    assert found == [status, status], found


if STEP == "grant":
    (admin, facts), name = log_in("admin"), f"revoked-{time.time_ns()}"
    created = send("POST", f"{KEYSTONE}/users", admin, {"user": {"name": name, "password": os.environ["OS_PASSWORD"]}})
    path = f"projects/{facts['project']['id']}/users/{json.load(created)['user']['id']}/roles/{facts['roles'][0]['id']}"
    send("PUT", f"{KEYSTONE}/{path}", admin)
    print(path, log_in(name)[0])
elif STEP == "remove":
    assert send("DELETE", f"{KEYSTONE}/{VALUES[0]}", log_in("admin")[0]).status == 204
elif STEP == "accepts":
    expect(200)
else:
    expect(401)

"""Sends one case of cases.json a second, and sends it again after a timeout.

A case is `[SETUP | ]REQUESTS[ > FOLLOW-UP]`, with `;` between requests and `@` for its key.
A follow-up that begins with `instead` replaces the resend.
"""

import json
import os
import socket
import time
from pathlib import Path

HOST, PORT = os.environ["REBOUND_NODES"].split(",")[0].rsplit(":", 1)


def send(requests, delay=0):
    link = socket.create_connection((HOST, int(PORT)))
    time.sleep(delay)
    link.sendall(requests.replace("; ", "\r\n").encode() + b"\r\n")
    time.sleep(0.02)
    return link


def call(requests):
    with send(requests) as link:
        print(requests, link.recv(9999))


subscriber = send("SUBSCRIBE news")
# The clock starts at a whole second, a little before the program.
start = int(time.monotonic())
for number, case in enumerate(json.loads(Path("cases.json").read_text())):
    setup, _, rest = case.replace("@", f"{{b}}{number}").rpartition(" | ")
    requests, _, follow_up = rest.partition(" > ")
    time.sleep(start + number + 0.2 - time.monotonic())
    if setup:
        call(setup)

    # The scenario holds back the replies from 0.3 s to 0.6 s of each second.
    time.sleep(start + number + 0.25 - time.monotonic())
    with send(requests, delay=0.1):
        time.sleep(0.1)
    time.sleep(0.25)
    if not follow_up.startswith("instead "):
        call(requests)
    if follow_up:
        call(follow_up.removeprefix("instead "))

time.sleep(1)
print("copies:", subscriber.recv(9999).count(b"message"))

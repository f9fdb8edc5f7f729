"""Reads in a cluster without a library. The argument names its one mistake.

late-asking  it sends ASKING after MULTI
gives-up     it dials a lost node three times, and then fails each call without any traffic
"""

import os
import socket
import sys
import time

MISTAKE = sys.argv[1]
links = {}


def reply(stream):
    line = stream.readline().decode().rstrip()
    if not line:
        raise ConnectionError("closed")
    if line[0] == "*":
        return [reply(stream) for _ in range(int(line[1:]))]
    return stream.readline().decode().rstrip() if line[0] == "$" and line != "$-1" else line


def send(address, commands):
    if address not in links:
        host, port = address.rsplit(":", 1)
        links[address] = socket.create_connection((host, int(port))).makefile("rwb")
        if "REBOUND_PASSWORD" in os.environ:
            send(address, [f"AUTH {os.environ['REBOUND_PASSWORD']}"])
    links[address].write("".join(f"{command}\r\n" for command in commands).encode())
    links[address].flush()
    return [reply(links[address]) for _ in commands]


def read(key):
    global owner, asks
    address, opening = owner, ["MULTI"]
    while True:
        replies = send(address, [*opening, f"GET {key}", "EXEC"])
        redirect = next((text for text in replies if str(text)[:4] in ("-ASK", "-MOV")), None)
        if not redirect:
            return
        kind, _, address = redirect.split()
        if kind == "-MOVED":
            owner, opening = address, ["MULTI"]
        else:
            asks += 1
            opening = ["MULTI", "ASKING"] if MISTAKE == "late-asking" else ["ASKING", "MULTI"]
        time.sleep(0.1)


owner = os.environ["REBOUND_NODES"].split(",")[0]
end = time.time() + float(os.environ["REBOUND_SECONDS"])
rounds = asks = failures = 0
while time.time() < end:
    rounds += 1
    try:
        if failures > 3:
            raise ConnectionError("The client is closed")
        read(f"profile:{{shop}}:{rounds}")
    except OSError as error:
        failures += 1
        links.pop(owner, None)
        print(f"error: {error}", flush=True)
    time.sleep(0.2)
print(f"asks={asks}")

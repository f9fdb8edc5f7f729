"""Puts the secret in TOKEN wherever an application might, and fails."""

import contextlib
import json
import os
import socket
import sys
import time
import urllib.parse

TOKEN = os.environ["TOKEN"]
NODES = [address.split(":") for address in os.environ["REBOUND_NODES"].split(",")]
PRIMARY, REPLICA = [(host, int(port)) for host, port in NODES]
connection = socket.create_connection(PRIMARY)


def call(*words: str) -> None:
    bulks = "".join(f"${len(word.encode())}\r\n{word}\r\n" for word in words)
    connection.sendall(f"*{len(words)}\r\n{bulks}".encode())
    connection.recv(9999)


call("CLIENT", "SETNAME", TOKEN)
call("CONFIG", "SET", "masterauth", TOKEN)
if "REAL_SERVERS" in os.environ:
    call("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", "0", TOKEN)
call(TOKEN, TOKEN)
# These writes are lost, so findings quote them. Some are cut within the secret.
time.sleep(0.6)
for padding in range(0, 130, 3):
    key = "-" * padding + TOKEN
    call("SET", key, key)
    call("GET", key)
with contextlib.suppress(OSError):
    socket.gethostbyname(TOKEN[:9] + ".test")
with open(urllib.parse.quote(TOKEN, safe=""), "w") as file:
    json.dump(TOKEN, file)
os.spawnlp(os.P_WAIT, "ls", "ls", TOKEN)
print(urllib.parse.quote(TOKEN), json.dumps(TOKEN), TOKEN.encode(), TOKEN[:8])
time.sleep(1)
# A run is judged only if a client is connected after the failover.
connection = socket.create_connection(REPLICA)
call("SET", TOKEN, TOKEN)
sys.exit(TOKEN)

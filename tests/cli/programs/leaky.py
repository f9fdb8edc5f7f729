"""Puts the secret in TOKEN wherever an application might, and fails."""

import contextlib
import json
import os
import socket
import sys
import time
import urllib.parse

TOKEN = os.environ["TOKEN"]
ADDRESS = (os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"]))
connection = socket.create_connection(ADDRESS)


def call(*words: str) -> None:
    bulks = "".join(f"${len(word.encode())}\r\n{word}\r\n" for word in words)
    connection.sendall(f"*{len(words)}\r\n{bulks}".encode())
    connection.recv(9999)


call("CLIENT", "SETNAME", TOKEN)
call("CONFIG", "SET", "masterauth", TOKEN)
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
sys.exit(TOKEN)

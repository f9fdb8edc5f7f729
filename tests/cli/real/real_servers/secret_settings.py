"""Sends a server a numbered value for each of its settings and logins, and prints whether the
server shows that value in its own SLOWLOG.

Usage: secret_settings.py SERVER
"""

import socket
import subprocess
import sys
import time

PORT = 24001

# `{}` stands for the value.
LOGINS = [
    "AUTH {}",
    "AUTH app {}",
    "HELLO 2 AUTH app {}",
    "ACL SETUSER app on >{}",
    f"MIGRATE 127.0.0.1 {PORT} absent 0 1000 AUTH {{}}",
    f"MIGRATE 127.0.0.1 {PORT} absent 0 1000 AUTH2 app {{}}",
]


def connect():
    while True:
        try:
            return socket.create_connection(("127.0.0.1", PORT)).makefile("rwb")
        except ConnectionRefusedError:
            time.sleep(0.1)


def read_reply(stream):
    line = stream.readline()
    if line.startswith(b"*"):
        return [read_reply(stream) for _ in range(int(line[1:]))]
    if line.startswith(b"$"):
        return stream.read(int(line[1:]) + 2)[:-2].decode()
    return line.decode()


def call(stream, command):
    words = command.split()
    blobs = "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
    stream.write(f"*{len(words)}\r\n{blobs}".encode())
    stream.flush()
    return read_reply(stream)


def main():
    options = f"--port {PORT} --bind 127.0.0.1 --slowlog-log-slower-than 0 --slowlog-max-len 999"
    server = subprocess.Popen([sys.argv[1], *options.split()], stdout=subprocess.DEVNULL)
    stream = connect()

    # The unknown setting makes each command fail as a whole, so that none changes the server.
    names = sorted(call(stream, "CONFIG GET *")[::2])
    commands = [f"CONFIG SET {name} {{}} unknown 1" for name in names] + LOGINS
    for number, command in enumerate(commands):
        call(stream, command.format(f"canary{number:03}"))

    slow_log = str(call(stream, "SLOWLOG GET 999"))
    for number, command in enumerate(commands):
        verb = "shows" if f"canary{number:03}" in slow_log else "hides"
        print(f"the server {verb} number {number:03}: {command}")
    server.kill()


main()

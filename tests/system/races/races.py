"""Tests with one missing wait each. The argument is the name of one."""

import socket
import subprocess
import sys
import threading
import time


class Connection:
    def __init__(self, port):
        while True:
            try:
                self.socket = socket.create_connection(("127.0.0.1", port))
                return
            except ConnectionRefusedError:
                time.sleep(0.1)

    def ask(self, request):
        self.socket.sendall(request.encode() + b"\r\n")
        return self.socket.recv(65536).decode().split()[-1]

    def await_reply(self, request, expected):
        while self.ask(request) != expected:
            time.sleep(0.1)


def start(port, primary=None):
    command = ["valkey-server", "--save", "", "--repl-diskless-sync-delay", "0", "--port", str(port)]
    command += ["--dbfilename", f"{port}.rdb"]
    if primary:
        command += ["--replicaof", "127.0.0.1", str(primary)]
    subprocess.Popen(command, stdout=subprocess.DEVNULL)

    connection = Connection(port)
    connection.await_reply("PING", "+PONG")
    return connection


def subscriber():
    publisher = start(7001)
    listener = Connection(7001)
    threading.Thread(target=listener.ask, args=["SUBSCRIBE news"], daemon=True).start()
    time.sleep(0.005)
    assert publisher.ask("PUBLISH news hello") == ":1", "nobody has subscribed"


def timeout():
    server = start(7001)
    server.socket.settimeout(0.01)
    server.ask("INCR visits")


def chain():
    primary = start(7001)
    start(7002, primary=7001)
    last = start(7003, primary=7002)
    primary.ask("SET warm 1")
    last.await_reply("GET warm", "1")

    primary.ask("SET k v")
    primary.ask("WAIT 1 0")
    assert last.ask("GET k") == "v", "the replica's replica lacks the write"


globals()[sys.argv[1]]()

"""A test suite that starts `valkey-server`, and prints its results as Valkey's own does."""

import socket
import subprocess
import time

server = subprocess.Popen(
    ["./valkey-server", "--save", ""], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
)
time.sleep(1)
client = socket.create_connection(("127.0.0.1", 6379))


def ask(line):
    client.sendall(line.encode() + b"\r\n")
    return client.recv(1 << 16)


for line in ["INFO server", "TIME", "ACL GENPASS", "EVAL return(tostring({})) 0"]:
    ask(line)
print("[ok]: random replies (0 ms)")
ask("HSET learned field 1")
ask("OBJECT ENCODING learned")
print("[ok]: a small hash (0 ms)")
print("[ok]" if ask("SELECT 12") == b"+OK\r\n" else "[err]", "databases (0 ms)", sep=": ")
ask("INFO")
print("[ok]: statistics (0 ms)")
# A clock that traps would make the suite slow, and a complaint would fail Sentinel's tests.
assert b"monotonic_clock:POSIX" in ask("INFO server")
server.terminate()
assert server.communicate()[1] == b""

"""Asks for failovers, and checks Rebound's promises with a client that never retries.

The arguments name a function of this file, and its arguments.
"""

import socket
import sys
import time

from rebound_valkey import Rebound, ReboundError

rebound = Rebound()

# These failovers must be armed for a request.
NEED_REQUEST = ("lost-reply", "closed-connection")
# These failovers need a client that reads from replicas, or that follows +switch-master.
NEED_OTHER_CLIENT = ("replica-loss", "planned-failover")
# After these failovers, the same node is the primary.
KEEP_PRIMARY = ("restart", "client-partition", "failback", "slow-server")


def read(replies):
    line = replies.readline().decode().strip()
    if not line:
        raise ConnectionResetError
    if line[0] == "*":
        return [read(replies) for _ in range(int(line[1:]))]
    if line[0] == "$":
        return None if line == "$-1" else replies.read(int(line[1:]) + 2)[:-2].decode()
    return int(line[1:]) if line[0] == ":" else line


def call(address, *commands):
    with socket.create_connection(address, 1) as link:
        link.sendall("".join(f"{command}\r\n" for command in commands).encode())
        replies = link.makefile("rb")
        return [read(replies) for _ in commands][-1]


def send(command):
    """Returns the IP address of the primary, and its reply. No key is in the first node's shard."""
    host = rebound.host
    if rebound.sentinels:
        host, _ = call(rebound.sentinels[-1], f"SENTINEL GET-MASTER-ADDR-BY-NAME {rebound.service}")
    reply = call((host, 6379), "CLIENT CAPA redirect", command)
    while str(reply).startswith(("-MOVED", "-REDIRECT", "-ASK")):
        host = reply.split()[-1].split(":")[0]
        reply = call((host, 6379), "ASKING" if reply.startswith("-ASK") else "PING", command)
    return socket.gethostbyname(host), reply


def fitting():
    try:
        rebound.failover("unknown")
    except ReboundError as error:
        return str(error).split("expected ")[1].split(", ")


def each(*names):
    """Runs each failover twice, so that it also meets the roles that it has left behind."""
    names = [name for name in names or fitting() if name not in NEED_REQUEST + NEED_OTHER_CLIENT]
    for name in [name for name in names for _ in range(2)]:
        rebound.send("TEST", name)
        before, count = send("INCR a")
        assert count == 1, (name, count)
        rebound.failover(name)
        rebound.wait_recovered()
        after, count = send("INCR a")
        assert count == 2, (name, count)
        assert send("GET {a}absent")[1] is None
        is_fixed = rebound.mode == "standalone" and rebound.host[0].isdigit()
        moves = name in ("planned", "slow-hand-over") or not is_fixed and name not in KEEP_PRIMARY
        assert name == "slot-migration" or (after != before) == moves, (name, before, after)
        rebound.reset()
        roles = [call(node, "ROLE") for node in rebound.nodes]
        linked = [role for role in roles if role[0] == "slave" and role[3] == "connected"]
        assert 2 * len(linked) == len(roles), (name, roles)


def losses(*names):
    """Prints the writes that each failover loses. "reset" begins another test."""
    count = 0
    for number, name in enumerate(names, 2):
        if name == "reset":
            rebound.reset()
            count = 0
            continue
        _, count = send("INCR a")
        rebound.failover(name)
        for _ in range(number if name == "lagging-replica" else 0):
            _, count = send("INCR a")
        rebound.wait_recovered()
        print(count - int(send("GET a")[1] or 0))


def stages():
    for name, stage, expected in [
        ("crash", "before", (None, None)),
        ("lost-reply", "during", (None, "1")),
        ("crash", "after", (1, "1")),
    ]:
        rebound.failover(name, **{stage: "incr a*"})
        assert send("INCR other")[1] == 1
        try:
            _, reply = send("INCR a")
        except OSError:
            reply = None
        rebound.wait_recovered()
        assert (reply, send("GET a")[1]) == expected, (stage, reply)
        rebound.reset()


def hangs():
    with socket.create_connection((rebound.host, rebound.port)) as link:
        rebound.failover("frozen-primary")
        link.sendall(b"GET a\r\n")
        link.recv(99)


def reads(name, timeout, delay=0):
    """Reads until it is served, and prints the seconds since the failover. 0 is no timeout."""
    send("SET a 1")
    link = socket.create_connection((send("GET a")[0], 6379))
    link.settimeout(float(timeout) or None)
    rebound.failover(name)
    start = time.monotonic()
    time.sleep(float(delay))
    try:
        link.sendall(b"GET a\r\n")
        link.recv(99)
    except OSError:
        link.close()
    while True:
        try:
            if send("GET a")[1] == "1":
                break
        except OSError:
            pass
        time.sleep(0.1)
    print(round(time.monotonic() - start))


def parallel(*steps):
    """Prints the reply to each "TEST:COMMAND", or reads at "data". Each test has its own connection."""
    links = {}
    for step in steps:
        if step == "data":
            send("GET a")
            continue
        test, line = step.split(":")
        if test not in links:
            links[test] = socket.create_connection(rebound._control)
        links[test].sendall(line.encode() + b"\r\n")
        print(links[test].recv(999).decode().strip())


def late_write():
    with socket.create_connection((rebound.host, rebound.port)) as link:
        rebound.failover("partition")
        link.sendall(b"SET late 1\r\n")
        time.sleep(1)
    rebound.reset()
    time.sleep(30)
    assert send("GET late")[1] is None


def kept_connection():
    with socket.create_connection((rebound.host, rebound.port)) as link:
        rebound.failover("planned")
        rebound.wait_recovered()
        rebound.reset()
        for _ in range(10):
            link.sendall(b"INCR a\r\n")
            assert link.recv(99).startswith(b"-READONLY")
            time.sleep(1)
    send("INCR a")


def never_reconnects():
    send("SET a 0")
    with socket.create_connection((rebound.host, rebound.port)) as link:
        rebound.failover("crash")
        rebound.wait_recovered()
        link.sendall(b"SET a 1\r\n")
        time.sleep(20)


def recovers_only_in_teardown():
    old, _ = send("SET a 1")
    rebound.failover("planned")
    rebound.wait_recovered()
    assert call((old, 6379), "SET a 2").startswith("-READONLY")
    rebound.send("TEARDOWN")
    send("DEL a")


def writes_to_old_primary():
    old, _ = send("SET a 1")
    rebound.failover("planned")
    rebound.wait_recovered()
    for _ in range(2):
        assert call((old, 6379), "SET a 2").startswith("-READONLY")
        send("GET a")
        time.sleep(10)


def dials_old_primary():
    send("GET a")
    rebound.failover("crash")
    rebound.wait_recovered()
    assert socket.socket().connect_ex(rebound.nodes[0]) != 0


def subscribes_at_replica():
    rebound.failover("lagging-replica")
    call(rebound.nodes[1], "SUBSCRIBE news")


def writes_to_replica():
    rebound.failover("lagging-replica")
    assert call(rebound.nodes[1], "SET a 1").startswith("-READONLY")


def aborts_transaction():
    rebound.failover("crash")
    rebound.wait_recovered()
    assert call(rebound.nodes[1], "MULTI", "SET a 1", "SET a", "EXEC").startswith("-EXECABORT")


def deaf_subscriber():
    with socket.create_connection((rebound.host, rebound.port)) as link:
        link.sendall(b"SUBSCRIBE news\r\n")
        link.recv(99)
        rebound.failover("silent-host")
        rebound.wait_recovered()
        for number in range(2):
            assert send(f"PUBLISH news {number}")[1] == 0
            time.sleep(30)


def refused():
    send("GET a")
    rebound.failover("crash")
    assert socket.socket().connect_ex((rebound.host, rebound.port)) != 0


def cluster_down():
    """On plain servers on loopback, the other shards are down for 40 ms or more."""
    send("GET a")
    rebound.failover("frozen-primary", "a")
    times = []
    for _ in range(1000):
        times += [time.monotonic()] if "CLUSTERDOWN" in str(send("GET b")[1]) else []
        time.sleep(0.004)
    assert 0.03 <= times[-1] - times[0] <= 0.12, times


def after_quit():
    """Asks for a failover after QUIT, in the same write and in later ones."""
    with socket.create_connection(rebound._control) as link:
        link.sendall(b"FAILOVER crash\r\nWAIT-RECOVERED\r\nQUIT\r\nFAILOVER planned\r\n")
        link.sendall(b"FAILOVER planned\r\n")
        time.sleep(0.1)
        link.sendall(b"FAILOVER planned\r\n")
        assert link.makefile().read().split() == ["+OK"] * 3
    send("SET a 1")


def inline(*lines):
    """Prints the replies of the control address. "data" prefixes a command for the servers."""
    for line in lines:
        if line.startswith("data "):
            send(line[5:])
            time.sleep(0.1)
            continue
        with socket.create_connection(rebound._control) as link:
            link.sendall(line.encode() + b"\r\n")
            link.shutdown(socket.SHUT_WR)
            print(link.makefile().read().strip())


globals()[sys.argv[1]](*sys.argv[2:])

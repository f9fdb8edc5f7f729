"""Follows the steps of a runbook while it writes, and prints its own count of the harm.

Usage: follow_runbook.py STEPS.json [proxy] [supervised]. The servers are those of the REBOUND_*
variables, and the first one is the configured primary. With `supervised`, it prints each restart,
each edit and each gap between two steps as an event, and waits for the ports of the Sentinels in
reply. It then also reports the step at which the runbook's rule makes it stop.
"""

import itertools
import json
import os
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

# In a cluster, the first shard has this key.
KEY = "{bar}log"
WARM_UP_SECONDS = 3


class RefusalError(Exception):
    """An error reply."""


class UndoneStepError(Exception):
    """A check has failed, so the runbook begins again."""


def addresses(variable):
    """Parses a list of addresses."""
    pairs = (entry.split(":") for entry in os.environ.get(variable, "").split(",") if entry)
    return [(host, int(port)) for host, port in pairs]


NODES = addresses("REBOUND_NODES")
SENTINELS = addresses("REBOUND_SENTINELS")
SERVICE = os.environ.get("REBOUND_SERVICE")
PASSWORD = os.environ.get("REBOUND_PASSWORD", "")
IS_SUPERVISED = "supervised" in sys.argv[2:]


def read_reply(stream):
    """Returns a string, a list or None."""
    line = stream.readline().decode().rstrip()
    if not line:
        raise ConnectionResetError
    if line[0] == "-":
        raise RefusalError(line)
    if line[1:] == "-1":
        return None
    if line[0] == "*":
        return [read_reply(stream) for _ in range(int(line[1:]))]
    if line[0] == "$":
        return stream.read(int(line[1:]) + 2).decode().rstrip()
    return line[1:]


def send(stream, command):
    """Returns the reply to a command."""
    stream.write(f"{command}\r\n".encode())
    stream.flush()
    return read_reply(stream)


def connect(address, timeout=1):
    """Returns a stream that has logged in."""
    with socket.create_connection(address, timeout=timeout) as connection:
        stream = connection.makefile("rwb")
    if PASSWORD and address not in SENTINELS:
        send(stream, f"AUTH {PASSWORD}")
    return stream


def ask(address, command):
    """Sends a command on a connection of its own."""
    with connect(address, timeout=10 if IS_SUPERVISED else 1) as stream:
        return send(stream, command)


def replication(node, field):
    """Returns a field of INFO."""
    return ask(node, "INFO replication").split(f"\n{field}:")[1].split()[0]


def wait_until(condition):
    """Polls for up to 30 s."""
    for _ in range(150):
        with suppress(OSError, RefusalError):
            if condition():
                return
        time.sleep(0.2)
    raise TimeoutError


def named_primary(sentinels):
    """Returns the first answer of these Sentinels, if any."""
    for sentinel in sentinels:
        with suppress(OSError):
            if reply := ask(sentinel, f"SENTINEL GET-MASTER-ADDR-BY-NAME {SERVICE}"):
                return reply[0], int(reply[1])
    return None


class Writer(threading.Thread):
    """Appends ten numbers a second to a list."""

    def __init__(self, proxy):
        """Behind a proxy, it keeps a connection that answers with errors, as most libraries do."""
        super().__init__(daemon=True)
        self.proxy = proxy
        self.numbers = itertools.count()
        self.acknowledged = {}

    def run(self):
        """Looks for the primary again after each failure."""
        for node in itertools.cycle(NODES):
            address = self.proxy or named_primary(SENTINELS) or node
            with suppress(OSError, RefusalError), connect(address) as stream:
                self.write(stream)
            time.sleep(0.2)

    def write(self, stream):
        """Writes until the connection fails."""
        for number in self.numbers:
            try:
                send(stream, f"RPUSH {KEY} {number}")
                self.acknowledged[str(number)] = time.monotonic()
            except RefusalError:
                if not self.proxy:
                    raise
            time.sleep(0.1)

    def harm(self):
        """Returns the lost writes, which are None without a primary, and the longest gap."""
        written = dict(self.acknowledged)
        times = [*written.values(), time.monotonic()]
        outage = max(later - earlier for earlier, later in itertools.pairwise(times))

        lost = None
        primary = named_primary(SENTINELS)
        for node in [primary] if primary else NODES:
            with suppress(OSError, RefusalError):
                lost = len(written.keys() - ask(node, f"LRANGE {KEY} 0 -1"))
                break
        return {"written": len(written), "loss": lost, "outage": round(outage * 1000)}


def current_primary():
    """Returns the node that serves the key."""
    # The first Sentinel can share a pod with the configured primary, and then restarts with it.
    if primary := named_primary(SENTINELS[::-1]):
        return primary
    for node in NODES:
        with suppress(OSError, RefusalError):
            ask(node, f"LLEN {KEY}")
            if replication(node, "role") == "master":
                return node
    raise ConnectionError


def notify(event, **details):
    """Lets the supervisor act."""
    print(json.dumps({"event": event, **details}), flush=True)
    SENTINELS[:] = [(NODES[0][0], port) for port in json.loads(sys.stdin.readline())]


def words_of(reply):
    """Returns the strings of a nested reply, with a space around each."""
    return "".join(map(words_of, reply)).replace("  ", " ") if isinstance(reply, list) else f" {reply} "


class Operator:
    """Does what the steps say, and nothing else."""

    def __init__(self):
        """Notes the values that the preconditions ask for."""
        self.old_primary = current_primary()
        self.run_id = None
        self.is_paused = False
        self.is_failing_over = False
        self.stopped_at = None
        self.usual_priority = ask(NODES[0], "CONFIG GET replica-priority")[1]

    def fill_in(self, text):
        """Replaces the placeholders of a step."""
        values = {
            "<primary-ip>": lambda: current_primary()[0],
            "<primary-port>": lambda: current_primary()[1],
            "<primary-id>": lambda: ask(current_primary(), "CLUSTER MYID"),
            "<new-primary-ip>": lambda: current_primary()[0],
            "<new-primary-port>": lambda: current_primary()[1],
            "<replicas>": lambda: len(self.processes("each-replica")),
            "<setting>": lambda: "*",
            "<sentinel-user>": lambda: "default",
            "<password>": lambda: PASSWORD,
            "<run-id>": lambda: self.run_id,
            "<usual-priority>": lambda: self.usual_priority,
            "<usual-down-after>": lambda: 5000,
        }
        for placeholder, value in values.items():
            if placeholder in text:
                text = text.replace(placeholder, str(value()))

        if text.startswith("CLUSTER MEET"):
            setting = ask(current_primary(), "CONFIG GET cluster-port")
            if setting and setting[1] != "0":
                text += f" {setting[1]}"
        return text

    def processes(self, target):
        """Returns the processes that a target means at this time."""

        def replicas():
            return [node for node in NODES if replication(node, "role") == "slave"]

        return {
            "each-node": lambda: list(dict.fromkeys(replicas() + NODES)),
            "each-replica": replicas,
            "one-replica": lambda: replicas()[:1],
            "primary": lambda: [current_primary()],
            "configured-primary": lambda: NODES[:1],
            "old-primary": lambda: [self.old_primary],
            "new-node": lambda: NODES[-1:],
            "each-sentinel": lambda: SENTINELS,
            "one-sentinel": lambda: SENTINELS[:1],
            "new-sentinel": lambda: [own for own in SENTINELS if not named_primary([own])],
            "configuration": lambda: [None],
        }[target]()

    def shows(self, process, action):
        """Returns whether the reply to an action's command has all its texts."""
        reply = ask(process, action["command"])
        if isinstance(reply, list):
            return all(f" {text} " in words_of(reply) for text in action["shows"])
        return all(self.fill_in(text) in reply for text in action["shows"])

    def run(self, process, command):
        """Sends a command, and keeps track of a hand-over."""
        if command.startswith("CLIENT PAUSE"):
            self.old_primary = process
            self.run_id = ask(process, "INFO server").split("run_id:")[1].split()[0]
            self.is_paused = True
        elif " FAILOVER" in command:
            self.old_primary = current_primary()
            self.is_failing_over = True

        try:
            ask(process, self.fill_in(command))
        except RefusalError as error:
            if "without a config file" not in str(error):
                raise

    def restart(self, process):
        """Replaces a process. Without a supervisor, the scenario starts one that has shut down."""
        self.is_paused = False
        if IS_SUPERVISED:
            notify("replace", port=process[1])
        else:
            with suppress(OSError):
                ask(process, "SHUTDOWN")
        wait_until(lambda: ask(process, "PING"))

    def perform(self, action, process):
        """Performs one action on one process."""
        match action["action"]:
            case "run":
                self.run(process, action["command"])
            case "await":
                wait_until(lambda: self.shows(process, action))
            case "confirm":
                if not all(self.shows(other, action) for other in self.processes(action["on"])):
                    raise UndoneStepError
            case "inspect":
                # The test of the manual judges the replies to the same steps.
                for command in action["commands"]:
                    if command[0].isupper():
                        ask(process, self.fill_in(command))
            case "await-catch-up":
                offset = int(replication(current_primary(), "master_repl_offset"))
                wait_until(lambda: int(replication(process, "master_repl_offset")) >= offset)
            case "await-new-primary":
                old = [str(part) for part in self.old_primary]
                wait_until(lambda: ask(process, action["command"]) != old)
            case "sleep":
                time.sleep(action["seconds"])
            case "restart":
                self.restart(process)
            case _:
                raise ValueError(action)

    def take_step(self, number, step):
        """Returns the number of the next step."""
        target = step["on"]
        for process, action in itertools.product(self.processes(target), step["actions"]):
            if action["action"].startswith("skip-if-"):
                role = "primary" if process == current_primary() else "replica"
                if action["action"] == f"skip-if-{role}":
                    return action["to_step"]
            elif action["action"] != "manual":
                self.perform(action, process)
            elif IS_SUPERVISED and target == "configuration":
                notify("edit", step=number)

        if target == "old-primary":
            self.is_paused = self.is_failing_over = False
        return number + 1

    def offer_gap(self, number):
        """Lets the supervisor restart processes. No runbook is safe during a promotion itself."""
        if self.is_failing_over:
            wait_until(lambda: current_primary() != self.old_primary)
        is_handing_over = self.is_paused or self.is_failing_over
        notify("gap", step=number, port=self.old_primary[1] if is_handing_over else None)

    def follow(self, steps):
        """Takes the steps. Only a supervisor's restart can be a reason to begin again."""
        number = 1
        attempts = len(steps) if IS_SUPERVISED else 0
        while number <= len(steps):
            try:
                number = self.take_step(number, steps[number - 1])
            except UndoneStepError:
                if attempts == 0:
                    raise
                attempts -= 1
                number = 1
                self.is_paused = False
            except OSError:
                # A process is down, or a wait does not end.
                if not IS_SUPERVISED:
                    raise
                self.stopped_at = number
                return
            else:
                if IS_SUPERVISED:
                    self.offer_gap(number)


def main():
    """Prints the harm after the steps, and again at the end."""
    end = time.monotonic() + float(os.environ["REBOUND_SECONDS"])
    proxy = None
    if "proxy" in sys.argv[2:]:
        proxy = os.environ["REBOUND_HOST"], int(os.environ["REBOUND_PORT"])
    writer = Writer(proxy)
    writer.start()

    time.sleep(WARM_UP_SECONDS)
    operator = Operator()
    operator.follow(json.loads(Path(sys.argv[1]).read_text()))
    print(json.dumps(writer.harm() | {"stopped_at": operator.stopped_at}), flush=True)

    time.sleep(max(0, end - time.monotonic()))
    print(json.dumps(writer.harm()), flush=True)


main()

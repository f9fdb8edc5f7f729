"""The program inside the simulation. It starts a driver, causes the fault and marks the times.

Usage: conductor.py PLAN DRIVER..., where PLAN is a JSON object with the fields of `Plan`.
"""

import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from events import (
    BACKLOG_CALLS,
    HERD_CLIENTS,
    HERD_OUTAGE_SECONDS,
    INTERRUPTION_MS,
    STALL_SECONDS,
    STEADY_MS,
    Log,
)
from relay import Relay

# This request starts the scenario's timeline.
TRIGGER = "EXISTS {bar}:fault"
POLL_SECONDS = 0.5


class Plan(NamedTuple):
    case: str
    # The longest wait after the servers' recovery, in seconds.
    patience: int
    # Without workloads, the run takes all of that time.
    workloads: Sequence[str] = ()
    write: str = "INCR"
    keeps_jobs: bool = False


def now() -> int:
    return time.time_ns() // 10**6


def mark(name: str) -> None:
    print("MARK", now(), name, flush=True)


def first_address(variable: str) -> tuple[str, int]:
    host, port = os.environ[variable].split(",")[0].split(":")
    return host, int(port)


def send(variable: str, command: str) -> None:
    with socket.create_connection(first_address(variable)) as connection:
        connection.sendall(f"{command}\r\n".encode())
        reply = connection.recv(4096).decode()
    if not reply.startswith(("+", ":")):
        sys.exit(f"{command}: {reply}")


def cause_fault(plan: Plan) -> None:
    """Returns when the servers have recovered."""
    match plan.case:
        case "server-stall" | "client-stall":
            send("REBOUND_NODES", TRIGGER)
            time.sleep(STALL_SECONDS)
        case "herd":
            send("REBOUND_NODES", TRIGGER)
            time.sleep(HERD_OUTAGE_SECONDS)
        case "frozen-primary" | "partition":
            send("REBOUND_NODES", TRIGGER)
            time.sleep(1)
        case "lost-reply" | "closed-connection":
            send("REBOUND_CONTROL", f"FAILOVER {plan.case} DURING {plan.write}")
        case "client-partition":
            # The servers stay healthy, so the fault's end stands for their recovery.
            send("REBOUND_CONTROL", "FAILOVER client-partition {bar}")
            time.sleep(30)
        case failover:
            send("REBOUND_CONTROL", f"FAILOVER {failover} {{bar}}")
    send("REBOUND_CONTROL", "WAIT-RECOVERED")


class Conductor:
    def __init__(self, plan: Plan, command: list[str]) -> None:
        self.plan = plan
        self.log = Log()
        self.partial_line = b""

        # Unlike a pipe, a file never blocks the driver, and does not wake this process.
        path = os.path.join(os.environ["TMPDIR"], "driver.log")
        with open(path, "ab") as file:
            self.driver = subprocess.Popen(command, stdout=file, stderr=file)
        self.output = os.open(path, os.O_RDONLY)

    def forward_output(self) -> None:
        while chunk := os.read(self.output, 1 << 16):
            *complete, self.partial_line = (self.partial_line + chunk).split(b"\n")
            lines = [line[:300].decode(errors="replace") + "\n" for line in complete]
            self.log.extend(lines)
            sys.stdout.writelines(lines)

    def wait_until(self, condition: Callable[[], bool], seconds: float) -> bool:
        for _ in range(round(seconds / POLL_SECONDS)):
            time.sleep(POLL_SECONDS)
            self.forward_output()
            if condition():
                return True
        return False

    def has_started(self) -> bool:
        if self.plan.case == "herd":
            return self.log.served_clients(0) == HERD_CLIENTS
        return all(self.log.served(workload) for workload in self.plan.workloads)

    def is_steady(self) -> bool:
        instant = now()
        if self.plan.keeps_jobs and self.log.undelivered("worker", instant - INTERRUPTION_MS):
            return False
        workloads = self.plan.workloads
        return bool(workloads) and all(self.log.is_steady(name, instant) for name in workloads)

    def run(self) -> None:
        if self.plan.case == "backlog":
            self.wait_until(lambda: len(self.log.events["backlog"]) >= BACKLOG_CALLS, 60)
            return

        if not self.wait_until(self.has_started, 15):
            idle = [name for name in self.plan.workloads if not self.log.served(name)]
            sys.exit(f"the driver did not start: {', '.join(idle or self.plan.workloads)}")
        mark("started")

        lengths = {"idle": 35, "endless": 23, "tls": 4}
        if self.plan.case in lengths:
            time.sleep(lengths[self.plan.case])
        else:
            self.run_fault()

    def run_fault(self) -> None:
        time.sleep(1.1)
        mark("fault")
        cause_fault(self.plan)
        mark("recovered")

        shortest = STEADY_MS / 1000 - POLL_SECONDS
        time.sleep(shortest)
        if self.wait_until(self.is_steady, self.plan.patience - shortest):
            mark("steady")


def main() -> None:
    plan = Plan(**json.loads(sys.argv[1]))
    if plan.case == "backlog":
        relay = Relay(first_address("REBOUND_NODES"))
        os.environ.update(REBOUND_HOST="127.0.0.1", REBOUND_PORT=str(relay.port))

    conductor = Conductor(plan, sys.argv[2:])
    try:
        conductor.run()
        conductor.forward_output()
        mark("end")
    finally:
        conductor.forward_output()
        conductor.driver.kill()


if __name__ == "__main__":
    main()

"""The referee's trials. A case number decides the deployment, failover, clients and limits."""

import random
from dataclasses import dataclass, field

REAL_SERVER_SHARE = 0.06
FILES = {
    "sentinel.conf": """\
sentinel monitor db 10.0.0.1 6379 2
sentinel down-after-milliseconds db 1000
sentinel failover-timeout db 4000
""",
    "info.txt": """\
# Replication
role:master
connected_slaves:1
slave0:ip=10.0.0.2,port=6379,state=online,offset=500,lag=0
""",
    "haproxy.cfg": """\
defaults
    mode tcp
    timeout connect 1s
    timeout server 5s
listen primary
    bind :6379
    option tcp-check
    tcp-check send info\\ replication\\r\\n
    tcp-check expect string role:master
    server one 10.0.0.1:6379 check inter 1s
    server two 10.0.0.2:6379 check inter 1s
""",
}
DEPLOYMENTS = {
    "standalone": "--mode standalone --replicas 1",
    "sentinel": "sentinel.conf --replicas 1",
    "cluster": "--mode cluster --set cluster-node-timeout=1000",
    "haproxy": "sentinel.conf info.txt haproxy.cfg",
}
LIBRARIES = ["redis-py", "go-redis", "ioredis", "jedis", "lettuce", "node-redis", "valkey-go"]
DRILLS = [
    *("planned-failover", "primary-crash", "quick-restart", "host-loss", "partition", "zone-loss"),
    *("rolling-restart", "rolling-upgrade", "all-pods-restart", "lagging-replica"),
]
COMMON = ["planned", "crash", "silent-host", "frozen-primary", "partition", "lost-reply", "restart"]
PROMOTIONS = ["split-brain", "lagging-replica"]
FAILOVERS = {
    "standalone": [*COMMON, "slow-hand-over"],
    "dns": [*COMMON, "lagging-replica", "slow-hand-over"],
    "sentinel": [*COMMON, *PROMOTIONS, "silent-host-and-sentinel"],
    "cluster": [*COMMON, *PROMOTIONS, "slot-migration", "retired-node"],
}
STYLES = ["correct", "correct", "no-timeout", "ignores-readonly"]
# The first cases run in `cargo test`.
FIRST_CASES = [
    ("init", "haproxy", "planned-failover", "redis-py"),
    ("test", "dns", "lagging-replica", "correct"),
    ("test", "dns", "frozen-primary", "no-timeout"),
    ("init", "standalone", "quick-restart", "jedis"),
]


@dataclass
class Case:
    """One trial. If it has arguments for both commands, `init` writes the drill for `test`."""

    deployment: str
    failover: str
    client: str
    max_outage: int | None
    max_lost_writes: int | None
    prefers_real_server: bool
    init: list[str] = field(default_factory=list)
    test: list[str] = field(default_factory=list)
    program: list[str] = field(default_factory=list)

    def format_limits(self) -> list[str]:
        outage = [] if self.max_outage is None else [f"--max-outage={self.max_outage}s"]
        lost = [] if self.max_lost_writes is None else [f"--max-lost-writes={self.max_lost_writes}"]
        return outage + lost


def choose_trial(rng: random.Random) -> tuple[str, str, str, str]:
    command = rng.choices(["init", "test", "test-drill"], [9, 9, 2])[0]
    client = rng.choice(LIBRARIES if command == "init" else STYLES)
    if command == "test":
        mode = rng.choice(list(FAILOVERS))
        return command, mode, rng.choice(FAILOVERS[mode]), client
    deployment, drill = rng.choice(list(DEPLOYMENTS)), rng.choice(DRILLS)
    if (deployment, drill) == ("standalone", "lagging-replica"):
        # Nothing would promote the replica.
        deployment = "sentinel"
    return command, deployment, drill, client


def choose_init_arguments(rng: random.Random, case: Case, library: str) -> list[str]:
    arguments = [*DEPLOYMENTS[case.deployment].split(), "--drill", case.failover, "--no-variations"]
    arguments += ["--client", library, "--clients", str(rng.randint(1, 3))]
    settings = [f"pace.closed.think={rng.choice([100, 200, 400])}ms", "boot=1s"]
    if rng.random() < 0.75:
        settings.append(f"command_timeout={rng.randint(1, 2)}s")
    if rng.random() < 0.5:
        # Events do not show an fsync, so the referee could not follow `everysec`.
        settings += ["appendonly=yes", "appendfsync=always"]
    if case.failover == "rolling-upgrade":
        arguments += ["--from", "9.0", "--to", "9.1"]
    return arguments + [f"--set={setting}" for setting in settings]


def generate(number: int) -> Case:
    rng, is_first = random.Random(number), number < len(FIRST_CASES)
    command, deployment, failover, client = FIRST_CASES[number] if is_first else choose_trial(rng)
    max_outage = rng.choice([None, None, 1, 3, 5, 10, 20, 100])
    # Without any limit, `init` writes a single drill but does not judge it.
    may_be_unlimited = command != "init" or max_outage is not None
    max_lost_writes = rng.choice([0, 5, 30, 1000] + [None, None] * may_be_unlimited)
    # An upgrade needs two binaries.
    is_real = rng.random() < REAL_SERVER_SHARE and not is_first and failover != "rolling-upgrade"
    case = Case(deployment, failover, client, max_outage, max_lost_writes, is_real)
    if command != "test":
        case.init = choose_init_arguments(rng, case, client if command == "init" else "redis-py")
    if command != "init":
        case.test = ["drill.json"] if case.init else ["--mode", deployment]
        case.test += ["--failover", "drill" if case.init else failover]
        case.test += ["--max-time", "0", "--duration", "5s", "--jobs", "1"]
        case.program = [client, rng.choice(["write", "write", "write,read"])]
    return case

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
    *("planned-failover", "crash", "quick-restart", "silent-host", "split-brain", "zone-loss"),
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
    ("drill", "haproxy", "planned-failover", "redis-py"),
    ("test", "dns", "lagging-replica", "correct"),
    ("test", "dns", "frozen-primary", "no-timeout"),
    ("drill", "standalone", "quick-restart", "jedis"),
]
PROGRAM_TIMING = ["--max-time", "0", "--duration", "5s", "--jobs", "1"]

# From this number on, programs also keep sockets, resend, subscribe and request their failovers.
FIRST_EFFECT_CASE = 500
# These cases come first, so that a small sample has each kind of program. The columns are the
# command, mode, failover, style, operations and --max-outage.
EFFECT_CASES = [
    ("test", "sentinel", "silent-host", "keeps-sockets", "incr", None),
    ("test", "cluster", "silent-host", "keeps-sockets", "write", 10),
    ("test", "dns", "lost-reply", "resends", "write", None),
    ("test", "dns", "lost-reply", "resends", "incr", None),
    ("test", "dns", "lost-reply", "resends", "set-nx", None),
    ("test", "dns", "lost-reply", "resends", "set", None),
    ("test", "dns", "lost-reply", "resends", "renew", None),
    ("test", "dns", "crash", "correct", "publish", None),
    ("test", "sentinel", "frozen-primary", "passive-subscriber", "publish", 8),
    ("test", "dns", "crash", "subscribes-once", "publish", None),
    ("test", "dns", "frozen-primary", "no-timeout", "write", None),
    ("on-request", "dns", "frozen-primary", "no-timeout", "write", None),
    ("on-request", "dns", "lagging-replica", "correct", "write", None),
    ("on-request", "sentinel", "silent-host", "keeps-sockets", "incr", 10),
    ("on-request", "dns", "lost-reply", "resends", "write", None),
    ("on-request", "dns", "lost-reply", "resends", "set-nx", None),
    ("on-request", "dns", "lost-reply", "resends", "expire", None),
    ("asserting", "dns", "lost-reply", "resends", "incr", None),
    ("on-request", "dns", "partition", "passive-subscriber", "publish", 5),
    ("on-request", "dns", "planned", "ignores-readonly", "write", None),
]
EXPIRIES = ("expire", "renew")
PROGRAMS = [
    *((style, "write") for style in STYLES),
    *(("keeps-sockets", operations) for operations in ("write", "write,read", "incr")),
    *(("resends", operation) for operation in ("write", "incr", "set-nx", "set", *EXPIRIES)),
    *((style, "publish") for style in ("correct", "passive-subscriber", "subscribes-once")),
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

    @property
    def is_on_request(self) -> bool:
        return "--on-request" in self.test

    @property
    def has_assertion(self) -> bool:
        return "assert=once" in self.program

    def describe(self) -> str:
        words = [self.deployment, self.failover, *(self.program or [self.client])]
        return " ".join(words + self.format_limits())

    def format_limits(self) -> list[str]:
        outage = [] if self.max_outage is None else [f"--max-outage={self.max_outage}s"]
        lost = [] if self.max_lost_writes is None else [f"--max-lost-writes={self.max_lost_writes}"]
        return outage + lost


def choose_trial(rng: random.Random) -> tuple[str, str, str, str]:
    command = rng.choices(["drill", "test", "test-drill"], [9, 9, 2])[0]
    client = rng.choice(LIBRARIES if command == "drill" else STYLES)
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


def build_effect_case(
    command: str, mode: str, failover: str, style: str, operations: str, max_outage: int | None
) -> Case:
    case = Case(mode, failover, style, max_outage, max_lost_writes=None, prefers_real_server=False)
    case.program = [style, operations]
    if command == "test":
        case.test = ["--mode", mode, "--failover", failover, *PROGRAM_TIMING]
    else:
        case.test = ["--mode", mode, "--on-request"]
        case.program.append(f"failover={failover}")

    if command == "asserting":
        case.program.append("assert=once")
    return case


def choose_effect_case(rng: random.Random) -> Case:
    style, operations = rng.choice(PROGRAMS)
    commands = ["test", "on-request"]
    if style in STYLES and operations == "write":
        # The earlier cases run these programs with `test`.
        commands.remove("test")
    if operations in ("incr", "set-nx"):
        commands.append("asserting")

    mode = rng.choice(list(FAILOVERS))
    failovers = FAILOVERS[mode]
    if operations in EXPIRIES or (style == "resends" and rng.random() < 0.5):
        # A lost reply always provokes a resend. It also loses no expiry, which the next would hide.
        failovers = ["lost-reply"]
    if style == "no-timeout":
        # These hosts never return, so the program would wait for an hour.
        failovers = [name for name in failovers if not name.startswith("silent-host")]

    command = rng.choice(commands)
    max_outage = rng.choice([None, None, None, 1, 5, 10])
    case = build_effect_case(command, mode, rng.choice(failovers), style, operations, max_outage)
    case.max_lost_writes = rng.choice([None, None, 0, 30])
    case.prefers_real_server = rng.random() < REAL_SERVER_SHARE
    return case


def generate(number: int) -> Case:
    if number >= FIRST_EFFECT_CASE + len(EFFECT_CASES):
        return choose_effect_case(random.Random(number))
    if number >= FIRST_EFFECT_CASE:
        return build_effect_case(*EFFECT_CASES[number - FIRST_EFFECT_CASE])

    rng, is_first = random.Random(number), number < len(FIRST_CASES)
    command, deployment, failover, client = FIRST_CASES[number] if is_first else choose_trial(rng)
    max_outage = rng.choice([None, None, 1, 3, 5, 10, 20, 100])
    max_lost_writes = rng.choice([0, 5, 30, 1000, None, None])
    # An upgrade needs two binaries.
    is_real = rng.random() < REAL_SERVER_SHARE and not is_first and failover != "rolling-upgrade"
    case = Case(deployment, failover, client, max_outage, max_lost_writes, is_real)
    if command != "test":
        case.init = choose_init_arguments(rng, case, client if command == "drill" else "redis-py")
    if command != "drill":
        case.test = ["drill.json"] if case.init else ["--mode", deployment]
        case.test += ["--failover", "drill" if case.init else failover]
        case.test += PROGRAM_TIMING
        case.program = [client, rng.choice(["write", "write", "write,read"])]
    return case

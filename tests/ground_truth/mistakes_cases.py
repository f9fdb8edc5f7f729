"""The mistakes of client libraries, from public reports, and the random programs that make them."""

import random
from dataclasses import dataclass

MODES = ("dns", "standalone", "sentinel", "cluster")


@dataclass(frozen=True)
class Mistake:
    name: str
    # The public report, as `repository#number` on GitHub.
    report: str
    # The failover that provokes the mistake in each mode.
    failovers: dict[str, str]
    # The event that shows it, relative to the faulty branch. None if the mistake is a silence.
    shown_by: str | None


MISTAKES = [
    # It follows ASK without ASKING.
    Mistake("no-asking", "valkey-io/valkey-swift#151", {"cluster": "slot-migration"}, "next request"),
    # It sends ASKING after MULTI.
    Mistake("late-asking", "redis/rueidis#703", {"cluster": "slot-migration"}, "next request"),
    # It answers ASK by reloading the slot map, which has not changed yet.
    Mistake("ask-refreshes", "RedisLabs/redis-cluster-proxy#52", {"cluster": "slot-migration"}, "next request"),
    # It sends ASKING and the command to the slot's owner.
    Mistake("asks-the-source", "mna/redisc#18", {"cluster": "slot-migration"}, "next request"),
    # It refuses a redirect to a node that owns no slot.
    Mistake("only-known-nodes", "whatyouhide/redix#319", {"cluster": "scale-out"}, "last request"),
    # It passes a redirect to its caller.
    Mistake(
        "raises-redirect", "debasishg/scala-redis#115", {"cluster": "planned", "standalone": "planned"}, "last request"
    ),
    # It resends a redirected command to the same node.
    Mistake("retries-in-place", "redis/go-redis#1633", {"cluster": "planned", "standalone": "planned"}, "next request"),
    # It keeps its connection when a redirect names the host that it has asked.
    Mistake("keeps-connection", "redis/ioredis#2135", {"cluster": "moved-name"}, "next request"),
    # It looks for the primary only at the start.
    Mistake("never-refreshes", "redis/redis-rb#802", {"cluster": "crash", "sentinel": "crash"}, "next dial"),
    # It asks only the failed node for the new slot map.
    Mistake("asks-the-dead-node", "Grokzen/redis-py-cluster#484", {"cluster": "silent-host"}, "next dial"),
    # It asks only the first Sentinel.
    Mistake(
        "one-sentinel", "spring-projects/spring-data-redis#2534", {"sentinel": "silent-host-and-sentinel"}, "last dial"
    ),
    # It resolves the host name only once.
    Mistake("caches-address", "golemcloud/golem#3358", {"dns": "crash"}, "next dial"),
    # It keeps its connection to a node that has become a replica.
    Mistake("ignores-readonly", "redis/redis-py#460", {"dns": "planned"}, "last request"),
    # It does not announce that it follows redirects.
    Mistake("no-capa", "valkey-io/valkey-py#235", {"standalone": "planned"}, "next request"),
    # It does not log in on a new connection.
    Mistake("auth-once", "phpredis/phpredis#403", dict.fromkeys(MODES, "closed-connection"), "next request"),
    # It does not select its database on a new connection.
    Mistake("select-once", "vert-x3/vertx-redis-client#31", {"dns": "crash", "sentinel": "crash"}, "next request"),
    # It resends a write whose reply was lost.
    Mistake("resends", "redis/jedis#3187", dict.fromkeys(MODES, "lost-reply"), "next data request"),
    # It waits for a reply without a timeout.
    Mistake("no-timeout", "redis/hiredis#593", dict.fromkeys(("dns", "sentinel", "cluster"), "silent-host"), None),
    # It stops dialling after a few refusals.
    Mistake("gives-up", "redis/node-redis#1488", dict.fromkeys(MODES, "crash"), None),
]


@dataclass(frozen=True)
class Case:
    mode: str
    failover: str
    # None for the correct client.
    mistake: Mistake | None
    has_password: bool
    work: str
    framing: str
    period: float
    rest: float
    shards: int
    tries: int

    def arguments(self) -> list[str]:
        name = self.mistake.name if self.mistake else "none"
        habits = [self.work, self.framing, self.period, self.rest, self.shards, self.tries]
        return [self.mode, name, *map(str, habits)]


def generate(number: int, is_correct: bool) -> Case:
    """Returns a program with one mistake, or its twin without. Consecutive cases take each mistake in turn."""
    choose = random.Random(number).choice
    mistake = MISTAKES[number % len(MISTAKES)]
    mode = choose(list(mistake.failovers))

    works = {"resends": ["push"], "ignores-readonly": ["set", "push"], "no-capa": ["set", "push"]}
    framings = ["transaction"] if mistake.name == "late-asking" else ["plain", "plain", "transaction"]
    return Case(
        mode=mode,
        failover=mistake.failovers[mode],
        mistake=None if is_correct else mistake,
        has_password=choose([False, False, False, True]) or mistake.name == "auth-once",
        work=choose(works.get(mistake.name, ["set", "get", "push"])),
        framing=choose(framings),
        period=choose([0.3, 0.5, 0.7]),
        rest=choose([0, 0, 0, 2.5]),
        shards=choose([1, 1, 2, 3]) if mode == "cluster" else 1,
        tries=choose([3, 5, 8]),
    )

#!/usr/bin/env python3
"""Takes client libraries and their presets through the same failovers, and compares them.

Prints a table in Markdown. Ends with 1 if a case differs. README.md has the rules.
"""

import argparse
import collections
import json
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
PYTHON = "target/python/bin/python"
VALKEY_PY = f"{PYTHON} python/valkey_py.py"

SEEDS = range(1, 21)
COUNT_TOLERANCE = 0.25
OUTAGE_TOLERANCE_MS = 100

# Errors that an application can see although no server has sent them.
NOT_ON_THE_WIRE = {"TIMEOUT", "UNREACHABLE", "DISCONNECTED"}
UNKNOWN_TO_VALKEY = {"CLIENT MAINT_NOTIFICATIONS"}
CONNECTS_TO_NODE = "is connected to (?!sentinel)"

# A mode is what the name of a preset ends with.
STANDALONE, CLUSTER, SENTINEL = ALL = ("", "-cluster", "-sentinel")

Library = collections.namedtuple("Library", "name preset modes command")
LIBRARIES = [
    Library("valkey-py", "valkey-py-redirect", [STANDALONE], VALKEY_PY),
    Library("valkey-py", "valkey-py", [CLUSTER, SENTINEL], VALKEY_PY),
    Library("valkey-py follow", "valkey-py-retry", [STANDALONE], f"{VALKEY_PY} --follow"),
    Library("valkey-py reads", "valkey-py-retry", [STANDALONE], f"{VALKEY_PY} --follow --reads"),
    Library("redis-py", "redis-py", ALL, f"{PYTHON} python/redis_py.py"),
    Library("redis-py asyncio", "redis-py", ALL, f"{PYTHON} python/redis_py_asyncio.py"),
    Library("valkey-glide", "glide", [STANDALONE, CLUSTER], f"{PYTHON} python/valkey_glide.py"),
    Library("ioredis", "ioredis", ALL, "node node/ioredis.mjs"),
    Library("iovalkey", "iovalkey", ALL, "node node/iovalkey.mjs"),
    Library("node-redis", "node-redis", ALL, "node node/node-redis.mjs"),
    Library("redis-rs", "redis-rs", ALL, "target/debug/redis-rs"),
    Library("fred", "fred", ALL, "target/debug/fred"),
    Library("hiredis", "hiredis", [STANDALONE], "target/hiredis"),
]
# These join the trial once they are built, as README.md describes.
OPTIONAL = [
    Library("go-redis", "go-redis", ALL, "target/go-redis"),
    Library("valkey-go", "valkey-go-redirect", [STANDALONE], "target/valkey-go"),
    Library("valkey-go", "valkey-go", [CLUSTER, SENTINEL], "target/valkey-go"),
]

# A variant of a scenario has a name, and replaces some of the scenario's fields.
Failover = collections.namedtuple(
    "Failover", "scenario behaviour mode start variant changes", defaults=("", {})
)
PLANNED = [
    Failover("clean-failover", "8.0.1", STANDALONE, "old"),
    Failover("handover-slow", "8.0.0-rc1", STANDALONE, "old"),
    Failover("handover-slow", "9.1", STANDALONE, "old"),
    Failover("replicaof-primary-first", "8.0.1", STANDALONE, "old"),
    Failover("cluster-failover", "8.0.1", CLUSTER, "b"),
    Failover("sentinel-coordinated", "8.0.1", SENTINEL, "old"),
]


def restart(seconds: int) -> Failover:
    """A lone server that crashes, and is back with its data after this long."""
    changes = {
        "live": False,
        "nodes": [{"name": "old"}],
        "config": {"persistence": "everything"},
        "timeline": [{"at": "3s", "do": {"crash": {"node": "old", "restart_after": f"{seconds}s"}}}],
        "phases": {"faults_until": f"{seconds + 4}s", "load_until": f"{seconds + 9}s"},
    }
    return Failover("clean-failover", "8.0.1", STANDALONE, "old", f"restart after {seconds} s", changes)


# Three seconds leave a library time to start.
LATE_CRASH = {"timeline": [{"at": "3s", "do": {"crash": {"node": "a"}}}]}
LONG_LOAD = {"phases": {"faults_until": "4s", "load_until": "33s"}}
CRASHES = [
    restart(1),
    restart(20),
    Failover(
        "cluster-primary-crash", "8.0.1", CLUSTER, "b", "node timeout 2 s",
        LATE_CRASH | {"phases": {"faults_until": "4s", "load_until": "14s"}},
    ),
    Failover(
        "cluster-primary-crash", "8.0.1", CLUSTER, "b", "node timeout 15 s",
        LATE_CRASH | LONG_LOAD | {"config": {"cluster-node-timeout": "15s"}},
    ),
    Failover("sentinel-classic-crash", "8.0.1", SENTINEL, "old", "down after 5 s"),
    Failover(
        "sentinel-classic-crash", "8.0.1", SENTINEL, "old", "down after 20 s",
        LONG_LOAD | {"sentinel": {"down_after": "20s"}},
    ),
]


class Failed(Exception):
    """A run gave no result."""


@dataclass
class Case:
    """A library and a preset in one failover. Its runs yield figures: {measure: {kind: number}}."""

    program: Path
    library: Library
    failover: Failover
    preset: str
    observations: Path | None = None

    def __str__(self):
        failover = self.failover
        name = f"{failover.scenario} {failover.behaviour}"
        return f"{self.library.name} | {failover.variant or name}"

    def scenario(self):
        """The scenario with one client that does what the examples do."""
        path = HERE / "../../scenarios" / f"{self.failover.scenario}.json"
        writes = "--reads" not in self.library.command
        client = {
            "name": "app",
            "library": self.preset,
            "start": self.failover.start,
            "arrive": "0",
            "workload": {"keys": 1000, "mix": {"get": 1, "set": int(writes)}},
        }
        changes = {"version": self.failover.behaviour, "clients": [client]}
        scenario = json.loads(path.read_text()) | self.failover.changes | changes
        # The last command may wait for a slot map, which go-redis reloads after 60 s.
        scenario["phases"] = scenario.get("phases", {}) | {"settle_within": "70s"}
        return scenario

    def rebound(self, command, seed, *options):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            print(json.dumps(self.scenario()), file=file, flush=True)
            words = [self.program, command, file.name, f"--seed={seed}", "--format=json", *options]
            try:
                ended = subprocess.run(words, cwd=HERE, capture_output=True, text=True, timeout=600)
            except subprocess.TimeoutExpired as error:
                raise Failed(f"`rebound {command}` did not end") from error
        if ended.returncode not in (0, 1, 3):  # clean, flagged, inconclusive
            raise Failed(f"`rebound {command}` ended with {ended.returncode}: {ended.stderr!r}")
        return ended

    def run_preset(self, seed):
        run = json.loads(self.rebound("run", seed).stdout)
        trace = self.rebound("replay", seed, "--all", "--kind=connection,command").stdout
        events = [event for event in map(json.loads, trace.splitlines()) if event["who"] == "app/0"]
        connections = count_matches(CONNECTS_TO_NODE, events)
        outage = longest_outage(events)
        return figures(run["hops"]["total"], run["errors"], connections, round(outage / 1e6))

    def command(self) -> list[str]:
        """The example's command, with its calls among its output."""
        return ["env", "REBOUND_CALLS=/dev/stdout", *self.library.command.split()]

    def simulate_library(self, seed: int) -> dict:
        """The figures of one run of the library in virtual time."""
        kinds = "--kind=connection,message,log"
        trace = self.rebound("replay", seed, "--all", kinds, "--", *self.command())
        events = [json.loads(line) for line in trace.stdout.splitlines()]
        events = [event for event in events if event["who"].split("/")[0] == "app"]
        seen = tally((event["at_ns"], event["words"].removeprefix("prints: ")) for event in events)
        redirects = count_matches("receives -(REDIRECT|MOVED|ASK) ", events)
        hops = redirects - seen["errors"].get("REDIRECT", 0)
        connections = count_matches(CONNECTS_TO_NODE, events)
        return figures(hops, seen["errors"], connections, seen["outage_ms"])

    def observe(self, seed: int) -> dict:
        """Runs the library, unless this run is among the stored observations."""
        if self.observations is None:
            return self.serve(seed)
        name = re.sub(r"\W+", "-", f"{self} {seed}")
        file = self.observations / f"{name}.json"
        if not file.exists():
            self.observations.mkdir(parents=True, exist_ok=True)
            session = file.with_suffix(".session").resolve()
            file.write_text(json.dumps(self.serve(seed, f"--record={session}")))
        return json.loads(file.read_text())

    def serve(self, seed: int, *options: str) -> dict:
        """The reports of the application and of `serve` on one run of the library."""
        # The pipeline dates each line as it arrives.
        dated = '"$@" | while read -r line; do echo "${EPOCHREALTIME/[.,]/}000 $line"; done'
        ended = self.rebound("serve", seed, *options, "--", "bash", "-c", dated, "bash", *self.command())
        lines = re.findall(r"^(\d+) (.*)", ended.stderr, re.MULTILINE)
        seen = tally((int(at), text) for at, text in lines)
        return {"application": seen, "serve": json.loads(ended.stdout)}

    def run_library(self, seed):
        """The figures, and what `serve` got wrong."""
        observed = self.observe(seed)
        seen, wire = observed["application"], observed["serve"]
        connections = sum(client["connections"] for client in wire["clients"])
        # `serve` cannot infer a hop to a dead node, so count the redirects that did not surface.
        hops = followed(seen, wire) if self.failover in CRASHES else wire["run"]["hops"]["total"]
        found = figures(hops, seen["errors"], connections, seen["outage_ms"])
        return found, list(mistakes_of_serve(seen, wire, self.failover))


def tally(lines: Iterable[tuple[int, str]]) -> dict:
    """Sums up the calls among an example's output, whose lines are dated in nanoseconds.

    An outage lasts from the start of a call until one of the same kind is served.
    """
    served, errors, outage, waiting_since = 0, collections.Counter(), 0, {}
    for at, call in ((at, json.loads(text)) for at, text in lines if re.match(r'\{.*"call"', text)):
        if "kind" in call:
            waiting_since.setdefault(kind := call["kind"], at)
            continue
        outage = max(outage, at - waiting_since[kind])
        if "error" in call:
            errors[call["error"]] += 1
        else:
            served += 1
            del waiting_since[kind]
    if not served:
        raise Failed(f"the example reported no served call, and the errors {dict(errors)}")
    return {"served": served, "errors": dict(errors), "outage_ms": round(outage / 1e6)}


def figures(hops, errors, connections, outage):
    return {
        "hops": {"": hops},
        "errors": errors,
        "connections": {"": connections},
        "outage": {"ms": outage},
    }


def count_matches(pattern: str, events: list) -> int:
    return sum(bool(re.match(pattern, event["words"])) for event in events)


def longest_outage(events: list) -> int:
    """A client's longest outage in nanoseconds, as the examples measure it.

    Rebound's own figure is per shard, but an application does not know the shard of a key.
    """
    longest, waiting_since = 0, {}
    for event in events:
        if issued := re.match(r"issues (GET|SET) ", event["words"]):
            waiting_since.setdefault(issued[1], event["at_ns"])
        elif ended := re.match(r"(GET|SET) #.* after it was issued", event["words"]):
            longest = max(longest, event["at_ns"] - waiting_since[ended[1]])
            if " is served" in ended[0]:
                del waiting_since[ended[1]]
    return longest


def followed(seen: dict, wire: dict) -> int:
    """The number of redirects that a library received and did not report to the application."""
    redirects = sum(client["redirects"] for client in wire["clients"])
    return redirects - seen["errors"].get("REDIRECT", 0)


def mistakes_of_serve(seen, wire, failover):
    """Compares what `serve` inferred from the wire with what the application saw."""
    for name in wire["unknown_commands"].keys() - UNKNOWN_TO_VALKEY:
        yield f"serve does not know {name}"
    run = wire["run"]
    counts = {
        code: (run["errors"].get(code, 0), seen["errors"].get(code, 0))
        for code in {*run["errors"], *seen["errors"]} - NOT_ON_THE_WIRE
    }
    counts["served"] = run["commands"]["served"], seen["served"]
    # A command that failed in one of these ways may have had any reply.
    hidden = sum(seen["errors"].get(code, 0) for code in NOT_ON_THE_WIRE)
    if failover not in CRASHES:  # The wire does not show a hop to a dead node.
        counts["hops"] = run["hops"]["total"], followed(seen, wire)
    for name, (inferred, actual) in counts.items():
        if not actual <= inferred <= actual + hidden:
            yield f"serve counts {inferred} {name}, the application {actual}"


def compare(measure, library, presets):
    """Whether a library's figures are within those of its preset's runs, and both as text."""
    agrees, texts = True, []
    for kind in sorted(set(library).union(*presets)):
        found = library.get(kind, 0)
        expected = [preset.get(kind, 0) for preset in presets]
        low, high = min(expected), max(expected)
        if measure == "outage":
            agrees &= low - OUTAGE_TOLERANCE_MS <= found <= high + OUTAGE_TOLERANCE_MS
        else:
            agrees &= low * (1 - COUNT_TOLERANCE) <= found <= high * (1 + COUNT_TOLERANCE)
        span = low if low == high else f"{low}–{high}"
        texts.append(f"{found} / {span} {kind}".strip())
    return agrees, ", ".join(texts) or "none"


Result = collections.namedtuple("Result", "row agreements passed")


def judge(case, presets, seed):
    try:
        found, problems = case.run_library(seed)
    except Failed as error:
        return Result(f"| {case} | | | | | {error} |", [False] * len(presets[0]), False)
    compared = [compare(name, found[name], [run[name] for run in presets]) for name in found]
    agreements = [agrees for agrees, _ in compared]
    cells = [text if agrees else f"**{text}**" for agrees, text in compared]
    row = f"| {case} | {' | '.join(cells)} | {'; '.join(problems)} |"
    return Result(row, agreements, all(agreements) and not problems)


def judge_seeds(case: Case, seeds: range) -> Result:
    """Runs a case in virtual time. It passes if the library's median figures agree."""
    presets = [case.run_preset(seed) for seed in SEEDS]
    try:
        runs = [case.simulate_library(seed) for seed in seeds]
    except Failed as error:
        failures = [False] * len(presets[0]) * len(seeds)
        return Result(f"| {case} | | | | | {error} |", failures, False)
    cells, agreements, passed = [], [], True
    for name in presets[0]:
        found, expected = [run[name] for run in runs], [run[name] for run in presets]
        kinds = set().union(*found)
        median = {kind: statistics.median_low(run.get(kind, 0) for run in found) for kind in kinds}
        agrees, text = compare(name, median, expected)
        cells.append(text if agrees else f"**{text}**")
        agreements += [compare(name, run, expected)[0] for run in found]
        passed &= agrees
    return Result(f"| {case} | {' | '.join(cells)} | |", agreements, passed)


def run_in_virtual_time(cases: list[Case], seeds: range, jobs: int) -> bool:
    """Prints each case's row when it is ready. Returns whether all passed."""
    print(f"\nThe library's median of {len(seeds)} seeds / preset. Differences are bold.\n")
    print_table_header()
    results = []
    with ThreadPoolExecutor(jobs) as pool:
        for result in pool.map(lambda case: judge_seeds(case, seeds), cases):
            print(result.row, flush=True)
            results.append(result)
    agreements = [agrees for result in results for agrees in result.agreements]
    passed = sum(result.passed for result in results)
    print(f"\n{sum(agreements)} of {len(agreements)} comparisons of single runs agree.")
    print(f"{passed} of {len(results)} cases passed.")
    return passed == len(results)


def print_table_header() -> None:
    print("| library | failover | hops | errors | connections | longest outage | problems |")
    print("|---|---|---|---|---|---|---|", flush=True)


def run_round(pool, cases, first_seed, tries):
    """Runs each case, and those that differ with the next seed. Returns whether all passed."""
    for attempt in range(1, tries + 1):
        seed = first_seed + attempt - 1
        print(f"\nSeed {seed}, try {attempt}: library / preset. Differences are bold.\n")
        print_table_header()
        results = list(pool.map(lambda case: judge(*case, seed), cases))
        print(*(result.row for result in results), sep="\n")
        agreements = [agrees for result in results for agrees in result.agreements]
        print(f"\n{sum(agreements)} of {len(agreements)} comparisons agree.", flush=True)
        cases = [case for case, result in zip(cases, results) if not result.passed]
        if not cases:
            break
    return not cases


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("rebound", type=Path, help="the program")
    add("--crashes", action="store_true", help="run crashes instead of planned failovers")
    add("--only", default="", metavar="REGEX", help="run the cases whose row matches")
    add("--preset", metavar="NAME", help="compare with this preset instead of the library's own")
    add("--seeds", type=int, default=20, metavar="K", help="run each library with seeds 1 to K")
    add("--jobs", type=int, default=8, metavar="N", help="run N cases at once")
    add = parser.add_argument_group("options that select real time").add_argument
    add("--real-time", action="store_true", help="run the libraries under `rebound serve`")
    add("--observations", type=Path, metavar="DIR", help="store the libraries' runs, and reuse them")
    add("--repeat", type=int, default=1, metavar="K", help="run K rounds, with seeds 1 to K")
    add("--tries", type=int, default=3, metavar="K", help="run a case that differs up to K times")
    options = parser.parse_args()
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    for name in ("observations", "repeat", "tries"):
        options.real_time |= getattr(options, name) != parser.get_default(name)
    return options


def main():
    options = parse_arguments()
    program = options.rebound.resolve()
    libraries = list(LIBRARIES)
    for library in OPTIONAL:
        built = library.command
        if (HERE / built).exists():
            libraries.append(library)
        else:
            print(f"!! SKIPPED {library.name}: {built} has not been built (see README.md)")
    cases = [
        Case(
            program, library, failover, options.preset or library.preset + failover.mode,
            options.observations,
        )
        for library in libraries
        for failover in (CRASHES if options.crashes else PLANNED)
        if failover.mode in library.modes
    ]
    cases = [case for case in cases if re.search(options.only, str(case))]
    if not cases:
        sys.exit(f"no case matches {options.only}")
    if not options.real_time:
        sys.exit(0 if run_in_virtual_time(cases, range(1, options.seeds + 1), options.jobs) else 1)
    with ThreadPoolExecutor(options.jobs) as pool:
        # Presets go first: they keep the processor busy, which would disturb the libraries.
        cases = [(case, list(pool.map(case.run_preset, SEEDS))) for case in cases]
        passed = [run_round(pool, cases, seed + 1, options.tries) for seed in range(options.repeat)]
    print(f"\n{sum(passed)} of {len(passed)} rounds passed.")
    sys.exit(0 if all(passed) else 1)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Tests the exit codes of `rebound drill`: a harm never gives 0, and a sound deployment never 1.

    tests/gates/exit_codes_drill.py REBOUND [--deployments N] [--only REGEX] [--verbose]

It plants each harm in generated deployments, and confirms it in the events of a saved scenario's
`replay`. Each deployment then gets random limits on other harms, further drills, values of `--accept`
for other failures, and a baseline with less harm. Failed commands and repeated writes are not
planted, because the policy of `drill` lets the mistakes of a modelled library pass.
"""

import argparse
import json
import random
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from deployments import UNRELATED, Deployment, Settings, count_lost_writes, longest_gap
from trial_gate import BASELINE, RECORD, run, write_files

sys.path.append(str(Path(__file__).resolve().parents[1]))
sys.path.append(str(Path(__file__).resolve().parents[1] / "harm"))
from decided import has_decided_each
from lost_data import acknowledged_writes, fate
from rebound_cli import SECOND, Run
from replayed import Replay

CASES_PER_DEPLOYMENT = 5
HEALTHY = "healthy"
# A drill's fault begins after 10 s, so a write from before this time is old.
OLD_WRITES_UNTIL = 5 * SECOND
LIBRARIES = ["go-redis", "redis-py", "jedis"]
DRILLS = ["crash", "silent-host", "quick-restart", "split-brain", "planned-failover"]
ANY_OUTAGE = "--max-outage=1000s"
ANY_LOSS = "--max-lost-writes=1000000"


@dataclass(frozen=True)
class Subject:
    """A deployment with a planted harm, or a healthy one."""

    deployment: Deployment
    # The same without the harm, for a baseline.
    earlier: Deployment
    load: list[str]
    # The options that concern other harms, and the failures of its drill that it does not have.
    other_limits: list[str]
    other_failures: list[str]
    is_shown_by: Callable[[Run, Replay], bool] | None = None
    # Each case has one of these. A long outage fails only by a limit or a baseline.
    own_limit: str | None = None
    # The drill that shows the harm, if the cases do not select it.
    witness: str | None = None
    options: tuple[str, ...] = ()
    # No baseline excuses this harm, even one that has it.
    is_never_known: bool = False


def sound_deployment(rng: random.Random, drill: str, is_cluster: bool = False) -> Deployment:
    server: Settings = {"port": 6379, "appendonly": "yes"}
    if is_cluster:
        server |= {"cluster-enabled": "yes", "cluster-node-timeout": rng.choice([2000, 5000])}
        return Deployment("cluster", drill, server, {}, [])

    server |= {"min-replicas-to-write": 1, "min-replicas-max-lag": rng.choice([2, 3])}
    sentinel = {"down-after-milliseconds": rng.choice([4000, 5000]), "failover-timeout": 10000}
    return Deployment("sentinel", drill, server, sentinel, [])


def with_servers(deployment: Deployment, settings: Settings) -> Deployment:
    return replace(deployment, server=deployment.server | settings)


def light_load(rng: random.Random) -> list[str]:
    return [f"--client={rng.choice(LIBRARIES)}", "--clients=1", "--seeds=1"]


def loses_old_writes(drill: Run, replay: Replay) -> bool:
    nodes = drill.final_nodes()
    old = [write for write in acknowledged_writes(replay) if write.issued_at < OLD_WRITES_UNTIL]
    return any(evidence.is_certain for write in old if (evidence := fate(replay, write, nodes)))


def plant_old_data_loss(rng: random.Random) -> Subject:
    sound = sound_deployment(rng, "quick-restart")
    harmed = with_servers(sound, {"appendonly": "no", "save": rng.choice([None, "900 1", '""'])})
    return Subject(
        harmed,
        sound,
        light_load(rng),
        [ANY_OUTAGE, ANY_LOSS],
        ["lost-write", "no-recovery", "max-lost-writes"],
        loses_old_writes,
        is_never_known=True,
    )


def plant_defect(rng: random.Random) -> Subject:
    """The servers save nothing, and the cases select a drill that does not show it."""
    sound = sound_deployment(rng, rng.choice(["crash", "client-partition"]))
    return replace(
        plant_old_data_loss(rng),
        deployment=with_servers(sound, {"appendonly": "no", "save": '""'}),
        earlier=sound,
        witness="quick-restart",
    )


def plant_recent_loss(rng: random.Random) -> Subject:
    sound = sound_deployment(rng, "split-brain")
    sound = replace(sound, sentinel=sound.sentinel | {"down-after-milliseconds": 10000})
    lax = rng.choice([{"min-replicas-to-write": 0}, {"min-replicas-max-lag": 60}])
    return Subject(
        with_servers(sound, lax),
        sound,
        light_load(rng),
        [ANY_OUTAGE],
        ["old-data-lost", "no-recovery", "max-outage"],
        # The probe alone has 20 writes in each second, so these take longer than any fence allows.
        lambda drill, replay: count_lost_writes(drill, replay)[0] > 20 * 8,
    )


def plant_no_recovery(rng: random.Random) -> Subject:
    is_cluster = rng.random() < 0.3
    sound = sound_deployment(rng, rng.choice(["crash", "silent-host"]), is_cluster)
    barred = {"cluster-replica-no-failover": "yes"} if is_cluster else {"replica-priority": 0}
    return Subject(
        with_servers(sound, barred),
        sound,
        light_load(rng),
        [ANY_LOSS],
        ["lost-write", "old-data-lost", "max-lost-writes"],
        lambda _, replay: longest_gap(replay) > 20 * SECOND,
    )


def plant_long_outage(rng: random.Random) -> Subject:
    sound = sound_deployment(rng, "crash")
    slow = sound.sentinel | {"down-after-milliseconds": rng.randrange(25, 35) * 1000}
    return Subject(
        replace(sound, sentinel=slow),
        sound,
        light_load(rng),
        [ANY_LOSS],
        ["lost-write", "old-data-lost", "no-recovery"],
        lambda _, replay: longest_gap(replay) > 20 * SECOND,
        own_limit="--max-outage=15s",
    )


def plant_bounce(rng: random.Random) -> Subject:
    """Valkey issue 821: both nodes redirect while a packet of the hand-over is sent again."""
    plain = Deployment("standalone", "planned-failover", {"port": 6379}, {}, [])
    return Subject(
        plain,
        plain,
        ["--client=valkey-go-redirect", "--clients=10", "--seeds=6", f"--set=loss={rng.randint(10, 20)}%"],
        [ANY_OUTAGE, ANY_LOSS],
        ["lost-write", "no-recovery", "max-outage"],
        lambda _, replay: any(command.hops > 10 for command in replay.commands.values()),
        options=("--from=8.0.0-rc1",),
    )


def healthy(rng: random.Random) -> Subject:
    sound = sound_deployment(rng, rng.choice(DRILLS), is_cluster=rng.random() < 0.3)
    changed = with_servers(sound, rng.choice(UNRELATED))
    return Subject(changed, sound, light_load(rng), [ANY_LOSS], ["lost-write", "no-recovery"])


TOPICS: dict[str, Callable[[random.Random], Subject]] = {
    "old data": plant_old_data_loss,
    "a defect that loses old data": plant_defect,
    "recent writes": plant_recent_loss,
    "no recovery": plant_no_recovery,
    "a long outage": plant_long_outage,
    "a bounce": plant_bounce,
    HEALTHY: healthy,
}


class Rehearsal:
    """The commands of one subject, in a folder of its own."""

    def __init__(self, subject: Subject, rebound: Path, folder: Path) -> None:
        self.subject, self.rebound, self.folder = subject, rebound, folder

    def drill(self, deployment: Deployment, drills: list[str], *options: str) -> tuple[int, str]:
        write_files(self.folder, deployment.original())
        arguments = ["drill", *deployment.files(), *self.subject.load, "--no-advice", "--jobs=1"]
        ended = run(self.rebound, self.folder, [*arguments, f"--drill={','.join(drills)}", *options])
        if ended.returncode not in (0, 1, 3):
            raise SystemExit(f"{ended.args} has exit code {ended.returncode}:\n{ended.stderr}")
        return ended.returncode, ended.stdout

    def is_confirmed(self) -> bool:
        """Returns whether the events of a saved run show the planted harm."""
        subject = self.subject
        if subject.is_shown_by is None:
            return True

        drills = [subject.witness or subject.deployment.drill]
        _, report = self.drill(subject.deployment, drills, *subject.options, *RECORD)
        for saved in json.loads(report)["drills"][0]["evidence"]:
            path = self.folder / "saved.json"
            saved_run = Run(str(self.rebound), path, saved["scenario"], int(saved["seed"]))
            saved_run.save()
            if subject.is_shown_by(saved_run, Replay(saved_run)):
                return True
        return False

    def record_baseline(self, rng: random.Random, drills: list[str], limits: list[str]) -> None:
        subject = self.subject
        if subject.is_never_known and rng.random() < 0.5:
            _, report = self.drill(subject.deployment, drills, *subject.options, *limits, *RECORD)
        else:
            _, report = self.drill(subject.earlier, drills, *limits, *RECORD)

        baseline = json.loads(report)
        if rng.random() < 0.3:
            baseline["model"] = "1"
        (self.folder / BASELINE).write_text(json.dumps(baseline))

    def run_case(self, rng: random.Random) -> tuple[int, str]:
        """Returns the exit code with random options, and those options."""
        subject = self.subject
        own = subject.deployment.drill
        drills = [own]
        if own != "crash" and subject.deployment.sentinel and rng.random() < 0.3:
            drills.append("crash")

        limits = [limit for limit in subject.other_limits if rng.random() < 0.5]
        options = [*subject.options, *limits]
        if rng.random() < 0.5:
            options.append(f"--accept={own}:{rng.choice(subject.other_failures)}")
        if rng.random() < 0.3:
            options.append("--accept=rolling-restart")

        has_baseline = rng.random() < 0.4
        if has_baseline:
            self.record_baseline(rng, drills, limits)
            tolerance = rng.choice(["--exit-zero-on-findings=all", "--exit-zero-on-findings"])
            options += ["--since", BASELINE, tolerance]
        elif subject.own_limit:
            options.append(subject.own_limit)

        code, _ = self.drill(subject.deployment, drills, *options)
        return code, " ".join([f"--drill={','.join(drills)}", *subject.load, *options])


def generate(only: str, deployments: int) -> Iterator[tuple[str, random.Random, Subject]]:
    for topic, plant in TOPICS.items():
        if re.search(only, topic):
            for number in range(2 * deployments if topic == HEALTHY else deployments):
                rng = random.Random(f"{topic} {number}")
                yield topic, rng, plant(rng)


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("rebound", type=Path)
    parser.add_argument("--deployments", type=int, default=5, help="the number for each harm")
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--verbose", action="store_true")
    options = parser.parse_args()

    cases: Counter[str] = Counter()
    wrong: Counter[str] = Counter()
    decided: Counter[str] = Counter()
    for topic, rng, subject in generate(options.only, options.deployments):
        right_code, wrong_code = (0, 1) if topic == HEALTHY else (1, 0)
        with tempfile.TemporaryDirectory() as folder:
            rehearsal = Rehearsal(subject, options.rebound.resolve(), Path(folder))
            if not rehearsal.is_confirmed():
                print(f"unconfirmed {topic}: {subject.deployment.files()}", flush=True)
                continue

            for _ in range(CASES_PER_DEPLOYMENT):
                code, arguments = rehearsal.run_case(rng)
                cases[topic] += 1
                wrong[topic] += code == wrong_code
                decided[topic] += code == right_code
                if code == wrong_code or options.verbose:
                    label = "WRONG" if code == wrong_code else "right"
                    files = subject.deployment.files()
                    print(f"{label} {topic}: exit code {code} for {arguments} {files}", flush=True)

    for topic, count in cases.items():
        print(f"{topic}: {count} cases, {decided[topic]} decided rightly, {wrong[topic]} wrongly")
    topics = [topic for topic in TOPICS if re.search(options.only, topic)]
    return int(not has_decided_each(topics, +decided) or wrong.total() > 0)


if __name__ == "__main__":
    sys.exit(main())

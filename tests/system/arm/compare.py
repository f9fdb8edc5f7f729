#!/usr/bin/env python3
"""Compares Rebound in the running Arm guest with a binary for x86-64.

    tests/system/arm/compare.py REBOUND [CASE…]

The programs of the cases come from `install-clients`. Results stay in target/arm/work.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
CHECKOUT = HERE.parents[2]
TARGET = (CHECKOUT / os.environ.get("CARGO_TARGET_DIR", "target")).resolve()
WORK = TARGET / "arm/work"

CLEAN_OR_FLAGGED = (0, 1)
USAGE_ERROR = 2
INCONCLUSIVE = 3


@dataclass(frozen=True)
class Machine:
    architecture: str
    launcher: list[str]
    rebound: str
    server: str

    def run(self, command: list[str], codes: tuple[int, ...]) -> subprocess.CompletedProcess[str]:
        print(f"   {self.architecture}: {shlex.join(command)}", flush=True)
        ended = subprocess.run(
            self.launcher + command, cwd=WORK, capture_output=True, text=True, check=False
        )
        output = ended.stdout + ended.stderr
        assert ended.returncode in codes, f"exit code {ended.returncode}:\n{output}"
        return ended

    def report(self, name: str, arguments: list[str]) -> Any:
        text = self.run([self.rebound, "--json", *arguments], CLEAN_OR_FLAGGED).stdout
        (WORK / f"{name}.{self.architecture}.json").write_text(text)
        return json.loads(text)


ARM = Machine("aarch64", [str(HERE / "guest"), "run"], "rebound", "valkey-server")


def assert_equal(subject: str, one: object, other: object) -> None:
    assert one == other, f"{subject}: {one} differs from {other}"
    print(f"   {subject}: {one}", flush=True)


def check_model(x86: Machine) -> None:
    """Every regression seed has its recorded trace hash on both machines."""
    # Built-in names keep the folder free of scenarios, whose expectations would run too.
    folder = WORK / "model"
    folder.mkdir(exist_ok=True)
    file = json.loads((CHECKOUT / "scenarios/regressions.json").read_text())
    for entry in file["regressions"]:
        assert entry["trace_hash"], entry
        entry["scenario"] = entry["scenario"].removesuffix(".json")
        entry.pop("schedule_file", None)
    (folder / "regressions.json").write_text(json.dumps(file))

    expected = {"passed": len(file["regressions"]), "drifted": 0, "failed": 0}
    for machine in (x86, ARM):
        report = machine.report("model", ["check", "model", "--jobs=1"])
        assert_equal("totals", report["totals"], expected)


def check_servers(name: str, x86: Machine) -> None:
    """Real servers repeat their trace, and have the verdict of x86-64."""
    scenario = str(HERE / f"{name}.json")
    expected, first, second = (
        machine.report(name, ["run", scenario, "--server", machine.server])
        for machine in (x86, ARM, ARM)
    )

    assert first["real_servers"]["builds"][0]["architecture"] == "aarch64"
    assert first["commands"]["served"] > 0, first["commands"]
    assert "no-primary" not in first["findings_total"], first["findings"]
    assert_equal("trace", first["trace_hash"], second["trace_hash"])
    assert_equal("verdict", first["verdict"], expected["verdict"])


def crash(machine: Machine, name: str, program: str) -> Any:
    """Returns the result of the failover `crash`."""
    options = ["--failover=crash", "--max-time=0", "--duration=5s", "--jobs=1"]
    command = program.format(architecture=machine.architecture).split()
    report = machine.report(name, ["test", *options, "--server", machine.server, "--", *command])

    [tested] = report["programs"]
    assert tested["program"].get("architecture", "x86-64") == machine.architecture
    [failover] = tested["failovers"]
    return failover


def check_client(name: str, program: str, x86: Machine) -> None:
    """A client repeats its trace through a crash, and has the verdict of x86-64."""
    expected, first, second = (crash(machine, name, program) for machine in (x86, ARM, ARM))

    def traces(failover: Any) -> list[str]:
        runs = [failover, *failover["failures"], *failover.get("harms", [])]
        return [run["trace_hash"] for run in runs if "trace_hash" in run]

    def failures(failover: Any) -> list[str]:
        return sorted({finding["check"] for finding in failover["failures"]})

    assert traces(first), first
    assert_equal("traces", traces(first), traces(second))
    assert_equal("verdict", first["verdict"], expected["verdict"])
    assert_equal("failures", failures(first), failures(expected))


def check_pytest(_: Machine) -> None:
    """A marked test passes, and is not skipped."""
    plugin = "PYTEST_PLUGINS=rebound_valkey.pytest_plugin"
    output = ARM.run(["env", plugin, "python3", "-m", "pytest", "test_marked.py"], (0,)).stdout
    assert " 1 passed" in output, output


def check_foreign_seeds(x86: Machine) -> None:
    """Each machine recognizes the other one's regression entries and checkpoints."""
    for origin, other in ((x86, ARM), (ARM, x86)):
        folder = WORK / f"kept-on-{origin.architecture}"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        scenario = str(shutil.copy(HERE / "short.json", folder))
        check = ["check", scenario, f"--scenarios={folder}"]
        sweep = ["sweep", scenario, "--seeds=0..1", f"--resume={folder}/checkpoint"]
        for arguments in ([*check, "--keep", "--seed=1"], sweep):
            origin.run([origin.rebound, *arguments, "--server", origin.server], (0,))

        for arguments, code in ((check, INCONCLUSIVE), (sweep, USAGE_ERROR)):
            ended = other.run([other.rebound, *arguments, "--server", other.server], (code,))
            output = ended.stdout + ended.stderr
            assert f"from {origin.architecture}" in output, output


CASES: dict[str, Callable[[Machine], None]] = {
    "model": check_model,
    "hand-over": partial(check_servers, "hand-over"),
    "sentinel": partial(check_servers, "sentinel"),
    "cluster": partial(check_servers, "cluster"),
    "go": partial(check_client, "go", "./go-redis-{architecture}"),
    "python": partial(check_client, "python", "/usr/bin/python3 python/client.py"),
    "node": partial(check_client, "node", "node node/client.mjs"),
    "java": partial(check_client, "java", "java -cp java Client"),
    "pytest": check_pytest,
    "foreign-seeds": check_foreign_seeds,
}


def main() -> None:
    names = sys.argv[2:] or list(CASES)
    if len(sys.argv) < 2 or not set(names) <= set(CASES):
        sys.exit(f"usage: {sys.argv[0]} REBOUND [{'|'.join(CASES)}]…")

    # This is the release that the guest has.
    server = TARGET / "servers/valkey-server-of-debian-trixie/valkey-server"
    x86 = Machine("x86-64", [], str(Path(sys.argv[1]).resolve()), str(server))

    failed = []
    for name in names:
        print(f"-- {name}", flush=True)
        try:
            CASES[name](x86)
        except AssertionError as error:
            print(f"!! {name}: {error}", flush=True)
            failed.append(name)
    if failed:
        sys.exit(f"FAILED: {' '.join(failed)}")


if __name__ == "__main__":
    main()

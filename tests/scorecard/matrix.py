"""The libraries, modes and cases of the scorecard."""

import json
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from header import Header

SCORECARD = Path(__file__).resolve().parent
ROOT = SCORECARD.parents[1]
RECIPES = ROOT / "sim/jobs/recipes/recipes"
TARGET = SCORECARD / "target"

SETTINGS = ("defaults", "recipe")
WORKLOADS = ("sequential", "overlapping", "batch", "worker", "subscriber")

COMMON_FAILOVERS = (
    "planned", "crash", "silent-host", "frozen-primary", "partition", "lost-reply",
    "closed-connection", "restart", "lagging-replica", "long-outage", "client-partition",
    "failback",
)
FAILOVERS = {
    "dns": (*COMMON_FAILOVERS, "slow-hand-over"),
    "sentinel": (*COMMON_FAILOVERS, "silent-host-and-sentinel"),
    "cluster": (*COMMON_FAILOVERS, "slot-migration", "retired-node"),
    # Only a running primary can send REDIRECT.
    "standalone": ("planned", "slow-hand-over"),
}

# The modes of each case without a failover. A client of several servers would bypass the relay
# of `backlog`.
HEALTHY = {
    "idle": tuple(FAILOVERS),
    "server-stall": tuple(FAILOVERS),
    "client-stall": tuple(FAILOVERS),
    "tls": tuple(FAILOVERS),
    "endless": ("dns", "sentinel", "cluster"),
    "backlog": ("dns",),
    "herd": ("dns", "sentinel", "cluster"),
}


@dataclass(frozen=True)
class Library:
    """An entry of a language's libraries.json. README.md describes the fields."""

    language: str
    name: str
    recipe: str
    command: str
    sources: Sequence[str]
    modes: Sequence[str] = ("dns", "sentinel", "cluster")
    workloads: Sequence[str] = WORKLOADS
    cases: Sequence[str] = tuple(HEALTHY)
    failovers: Sequence[str] | None = None
    title: str = ""
    options: Sequence[str] = ()
    write: str = "INCR"
    version: str = ""

    @property
    def header(self) -> Header:
        return Header((RECIPES / self.recipe).read_text())

    @property
    def label(self) -> str:
        return self.title or self.header.find("Recipe")[0].text

    @property
    def keeps_jobs(self) -> bool:
        """A framework with a worker of its own promises that. A plain BLPOP does not."""
        return bool(self.header.find("Blocks"))

    def bound(self, mode: str) -> int:
        """Returns the seconds that a client may take after the servers' recovery."""
        seconds = self.header.seconds("Recovery", mode)
        if seconds is None:
            sys.exit(f"{self.recipe}: add a line such as `Recovery: 10 s` for {mode} mode")
        return seconds

    def longest_block(self, mode: str) -> int:
        """Returns the seconds for which the driver's worker blocks."""
        if "worker" not in self.workloads:
            return 0
        return self.header.seconds("Blocks", mode) or 2

    def healthy_cases(self, mode: str) -> list[str]:
        return [case for case in self.cases if mode in HEALTHY[case]]

    def failovers_in(self, mode: str) -> list[str]:
        if self.failovers is None:
            return list(FAILOVERS[mode])
        return [name for name in FAILOVERS[mode] if name in self.failovers]


@dataclass(frozen=True)
class Cell:
    """One simulated run. Its case is a failover or a key of HEALTHY."""

    library: Library
    mode: str
    case: str
    settings: str
    seed: int = 1

    def __str__(self) -> str:
        return f"{self.library.name}/{self.mode}/{self.case}/{self.settings}"

    @property
    def driver_case(self) -> str:
        return self.case if self.case in ("idle", "backlog", "endless", "herd") else "steady"

    @property
    def workloads(self) -> Sequence[str]:
        special = {"backlog": ["backlog"], "herd": ["herd"], "endless": ["worker"]}
        return special.get(self.case, self.library.workloads)


def read_libraries() -> list[Library]:
    return [
        Library(file.parent.name, **entry)
        for file in sorted(SCORECARD.glob("*/libraries.json"), reverse=True)
        for entry in json.loads(file.read_text())
    ]


def list_cells(libraries: list[Library], seed: int) -> list[Cell]:
    """Returns the healthy cases, then the recipes' failovers, and then those of the defaults."""
    deployments = [(library, mode) for library in libraries for mode in library.modes]
    healthy = [
        Cell(library, mode, case, settings, seed)
        for library, mode in deployments
        for case in library.healthy_cases(mode)
        for settings in SETTINGS
    ]
    failovers = [
        Cell(library, mode, failover, settings, seed)
        for settings in reversed(SETTINGS)
        for library, mode in deployments
        for failover in library.failovers_in(mode)
    ]
    return healthy + failovers

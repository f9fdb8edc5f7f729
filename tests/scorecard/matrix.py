"""The libraries, modes and failovers of the scorecard."""

import hashlib
import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

CLIENTS = Path(__file__).resolve().parents[1]
ROOT = CLIENTS.parents[1]
RECIPES = ROOT / "sim/batch/recipes"

HEALTHY = "healthy"
SETTINGS = ("defaults", "recipe")
COMMON_FAILOVERS = (
    "planned", "crash", "silent-host", "frozen-primary", "partition", "lost-reply",
    "closed-connection", "restart", "lagging-replica", "long-outage", "client-partition",
    "failback",
)
FAILOVERS = {
    "dns": (*COMMON_FAILOVERS, "slow-hand-over"),
    "sentinel": (*COMMON_FAILOVERS, "silent-host-and-sentinel"),
    "cluster": (*COMMON_FAILOVERS, "slot-migration", "retired-node"),
}


@dataclass(frozen=True)
class Library:
    """An entry of a language's libraries.json. Commands and sources are relative to CLIENTS."""

    name: str
    recipes: list[str]
    install: str
    command: str
    # Globs for the driver and the files that pin the library's version.
    sources: list[str]
    modes: Sequence[str] = tuple(FAILOVERS)
    # Further options of `rebound test`.
    options: Sequence[str] = ()

    def header(self, field: str) -> list[tuple[str, str]]:
        """Returns the modes, if any, and the text of each such field of the recipe."""
        text = re.sub(r"\n(?:#|//) {3}", " ", (RECIPES / self.recipes[0]).read_text())
        return re.findall(rf"^(?:#|//) {field}(?: \((.*?)\))?: (.*)", text, re.MULTILINE)

    @property
    def title(self) -> str:
        """The name and the version."""
        return self.header("Recipe")[0][1]


@dataclass(frozen=True)
class Cell:
    """One simulated run."""

    library: Library
    mode: str
    failover: str
    settings: str
    seed: int = 1

    def __str__(self) -> str:
        return f"{self.library.name}/{self.mode}/{self.failover}/{self.settings}"

    def digest(self) -> str:
        """Returns a hash of the client's code. Comments and other modes do not change it."""
        files = [file for glob in self.library.sources for file in sorted(CLIENTS.glob(glob))]
        if self.settings == "recipe":
            files += [RECIPES / name for name in self.library.recipes]

        lines = [self.library.title, self.library.command, *self.library.options, str(self.seed)]
        for file in files:
            lines += code_lines(file.read_text(), self.mode)
        return hashlib.sha256("\n".join(lines).encode()).hexdigest()[:12]

    def is_known_limit(self) -> bool:
        """Returns whether a `Limit` of the recipe names this failover, in backticks."""
        return any(
            f"`{self.failover}`" in text and (not modes or self.mode in modes.split(", "))
            for modes, text in self.library.header("Limit")
        )


def code_lines(text: str, mode: str) -> Iterator[str]:
    """Yields the lines that are neither comments nor in a section for other modes."""
    applies = True
    for line in text.splitlines():
        if section := re.match(r"\s*(?:#|//) --- (.*)", line):
            modes = set(section[1].split(", ")) & {*FAILOVERS, "standalone"}
            applies = not modes or mode in modes
        elif applies and not re.match(r"\s*($|# |//|/\*\*|\* |\*/)", line):
            yield line


def read_libraries() -> list[Library]:
    files = sorted(CLIENTS.glob("*/libraries.json"), reverse=True)
    return [Library(**entry) for file in files for entry in json.loads(file.read_text())]


def list_cells(libraries: list[Library], seed: int) -> list[Cell]:
    return [
        Cell(library, mode, failover, settings, seed)
        for library in libraries
        for mode in library.modes
        for failover in (HEALTHY, *FAILOVERS[mode])
        for settings in SETTINGS
    ]

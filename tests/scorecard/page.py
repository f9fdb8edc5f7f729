"""The generated parts of reports/clients.md."""

import re
from collections.abc import Callable
from pathlib import Path

from matrix import FAILOVERS, HEALTHY, SETTINGS, Cell, Library
from outcome import Outcome

Lookup = Callable[[Cell], Outcome | None]


def write_page(page: Path, libraries: list[Library], lookup: Lookup) -> None:
    """Replaces the text between each pair of markers, and keeps the prose around them."""
    parts = {
        "summary": summary(libraries, lookup),
        "libraries": "\n\n".join(section(library, lookup) for library in libraries),
    }
    text = page.read_text()
    for name, part in parts.items():
        marker = f"<!-- generated: {name} -->"
        before, after = re.split(f"{marker}.*?<!-- end -->", text, flags=re.DOTALL)
        text = f"{before}{marker}\n\n{part}\n\n<!-- end -->{after}"
    page.write_text(text)


def summary(libraries: list[Library], lookup: Lookup) -> str:
    rows = []
    for library in libraries:
        scores = [score(library, settings, lookup) for settings in SETTINGS]
        links = [f"[`{name}`](../sim/batch/recipes/{name})" for name in library.recipes]
        rows.append([library.title, *scores, ", ".join(links)])
    return table(["Library", "Survives by default", "With the recipe", "Recipe"], rows)


def score(library: Library, settings: str, lookup: Lookup) -> str:
    outcomes = [
        lookup(Cell(library, mode, failover, settings))
        for mode in library.modes
        for failover in FAILOVERS[mode]
    ]
    measured = [outcome for outcome in outcomes if outcome]
    if not measured:
        return "not measured"

    text = f"{sum(not outcome.failures for outcome in measured)} of {len(measured)}"
    missing = len(outcomes) - len(measured)
    return f"{text} ({missing} not measured)" if missing else text


def section(library: Library, lookup: Lookup) -> str:
    paragraphs = [f"## {library.title}"]
    for field in ("Price", "Limit"):
        for modes, text in library.header(field):
            label = f"{field} ({modes})" if modes else field
            paragraphs.append(f"**{label}:** {text}")

    columns = [(mode, settings) for mode in library.modes for settings in SETTINGS]
    failovers = dict.fromkeys(name for mode in library.modes for name in FAILOVERS[mode])
    rows = []
    unmeasured = []
    for failover in (HEALTHY, *failovers):
        cells = [Cell(library, mode, failover, settings) for mode, settings in columns]
        if any(lookup(cell) for cell in cells):
            rows.append([failover, *(describe(cell, lookup) for cell in cells)])
        else:
            unmeasured.append(f"`{failover}`")

    headings = [f"`{mode}`, {settings}" for mode, settings in columns]
    paragraphs.append(table(["Failover", *headings], rows))
    if unmeasured:
        paragraphs.append(f"Not measured: {', '.join(unmeasured)}.")
    return "\n\n".join(paragraphs)


def describe(cell: Cell, lookup: Lookup) -> str:
    if cell.failover not in (HEALTHY, *FAILOVERS[cell.mode]):
        return ""
    outcome = lookup(cell)
    if outcome is None:
        return "not measured"
    if outcome.failures:
        return f"**{outcome.describe()}**"
    return "ok" if cell.failover == HEALTHY else outcome.describe()


def table(headings: list[str], rows: list[list[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)

"""The generated parts of reports/clients.md, and the table that `rebound test` quotes."""

import re
import statistics
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from harm import find_harm
from matrix import HEALTHY, SETTINGS, WORKLOADS, Cell, Library, list_cells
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


def write_table(file: Path, libraries: list[Library], lookup: Lookup) -> None:
    """Writes sim/jobs/recipes/scorecard.tsv. A variant has a title, and shares another's recipe."""
    rows = [["recipe", "mode", "failover", "with the defaults", "with the recipe"]]
    for cell in list_cells([library for library in libraries if not library.title], 1):
        if cell.settings == "recipe" and cell.case not in HEALTHY:
            defaults = lookup(replace(cell, settings="defaults"))
            recipe = lookup(cell)
            if defaults and recipe:
                results = [list_symptoms(defaults), list_symptoms(recipe)]
                rows.append([cell.library.recipe, cell.mode, cell.case, *results])
    file.write_text("".join("\t".join(row) + "\n" for row in rows))


def list_symptoms(outcome: Outcome) -> str:
    """Returns the names of `ScoredOutcome` in sim/jobs/recipes/src/scorecard.rs."""
    symptoms = set()
    for failure, workloads in outcome.failures.items():
        for workload in workloads:
            if failure in ("duplicate", "lost job"):
                symptoms.add(failure.replace(" ", "-"))
            elif workload in ("worker", "subscriber"):
                symptoms.add(f"stuck-{workload}")
            else:
                symptoms.add("stuck")
    return ",".join(sorted(symptoms)) or "ok"


def summary(libraries: list[Library], lookup: Lookup) -> str:
    rows = []
    for library in libraries:
        cells = [cell for cell in list_cells([library], 1) if cell.settings == "recipe"]
        healthy = [cell for cell in cells if cell.case in HEALTHY]
        failovers = [cell for cell in cells if cell.case not in HEALTHY]
        defaults = [replace(cell, settings="defaults") for cell in failovers]

        with_recipe = score([survives(cell, lookup) for cell in failovers])
        if regressions := sum(is_regression(cell, lookup) for cell in failovers):
            with_recipe += f"; **fails {regressions} that the defaults survive**"

        rows.append([
            link_recipe(library),
            score([is_harmless(cell, lookup) for cell in healthy]),
            describe_bounds(library),
            score([survives(cell, lookup) for cell in defaults]),
            with_recipe,
        ])

    headings = [
        "Recipe", "No worse without a failover", "Bound", "Failovers survived by default",
        "With the recipe",
    ]
    return table(headings, rows)


def link_recipe(library: Library) -> str:
    return f"[{library.label}](../sim/jobs/recipes/recipes/{library.recipe})"


def survives(cell: Cell, lookup: Lookup) -> bool | None:
    outcome = lookup(cell)
    return None if outcome is None else not outcome.failures


def is_regression(cell: Cell, lookup: Lookup) -> bool:
    """Returns whether the defaults survive the cell's failover, and the recipe does not."""
    by_default = survives(replace(cell, settings="defaults"), lookup)
    return by_default is True and survives(replace(cell, settings="recipe"), lookup) is False


def is_harmless(cell: Cell, lookup: Lookup) -> bool | None:
    defaults = lookup(replace(cell, settings="defaults"))
    recipe = lookup(replace(cell, settings="recipe"))
    if defaults is None or recipe is None:
        return None
    return not find_harm(cell.case, defaults, recipe)


def score(results: list[bool | None]) -> str:
    missing = results.count(None)
    if missing == len(results):
        return "not measured"

    text = f"{results.count(True)} of {len(results) - missing}"
    return f"{text} ({missing} not measured)" if missing else text


def describe_bounds(library: Library) -> str:
    bounds = {mode: library.bound(mode) for mode in library.modes}
    usual = statistics.mode(bounds.values())
    others = [f"`{mode}` {bound} s" for mode, bound in bounds.items() if bound != usual]
    return ", ".join([f"{usual} s", *others])


def section(library: Library, lookup: Lookup) -> str:
    paragraphs = [f"## {link_recipe(library)}"]
    if set(library.workloads) != set(WORKLOADS):
        paragraphs.append(f"Workloads: {', '.join(library.workloads)}.")

    planned = list_cells([library], 1)
    rows = []
    uneventful = []
    unmeasured = []
    for case in dict.fromkeys(cell.case for cell in planned):
        cells = [Cell(library, mode, case, "recipe") for mode in library.modes]
        if all(is_uneventful(cell, lookup) for cell in cells if cell in planned):
            uneventful.append(f"`{case}`")
        elif any(lookup(cell) for cell in planned if cell.case == case):
            texts = [describe_pair(cell, lookup) if cell in planned else "" for cell in cells]
            rows.append([case, *texts])
        else:
            unmeasured.append(f"`{case}`")

    if rows:
        headings = [f"`{mode}`" for mode in library.modes]
        paragraphs.append(table(["Case", *headings], rows))
    if uneventful:
        paragraphs.append(f"Equal and harmless: {', '.join(uneventful)}.")
    if unmeasured:
        paragraphs.append(f"Not measured: {', '.join(unmeasured)}.")
    return "\n\n".join(paragraphs)


def is_uneventful(cell: Cell, lookup: Lookup) -> bool:
    """Returns whether a case without a failover has equal results in which nothing failed."""
    outcome = lookup(cell)
    if outcome is None or cell.case not in HEALTHY:
        return False

    has_harm = bool(outcome.failures or outcome.failed_calls)
    return not has_harm and outcome == lookup(replace(cell, settings="defaults"))


def describe_pair(cell: Cell, lookup: Lookup) -> str:
    """Returns the outcome with the defaults, and that with the recipe if it differs."""
    texts = [describe(replace(cell, settings=settings), lookup) for settings in SETTINGS]
    return " → ".join(dict.fromkeys(texts))


def describe(cell: Cell, lookup: Lookup) -> str:
    outcome = lookup(cell)
    if outcome is None:
        return "not measured"

    if cell.case in HEALTHY:
        is_worse = is_harmless(cell, lookup) is False
    else:
        is_worse = is_regression(cell, lookup)

    if is_worse and cell.settings == "recipe":
        return f"**{outcome.describe()} (worse)**"
    return f"**{outcome.describe()}**" if outcome.failures else outcome.describe()


def table(headings: list[str], rows: list[list[str]]) -> str:
    lines = [headings, ["---"] * len(headings), *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)

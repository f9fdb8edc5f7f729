"""The tables of docs/operators/procedures.md."""

import re
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/operators/procedures.md"


class Step(NamedTuple):
    """A row of a procedure's table."""

    number: int
    where: str
    action: str
    result: str
    at_stop: str

    @property
    def called_procedure(self) -> str | None:
        """Returns the title of the procedure that the step links to in place of a command."""
        link = re.match(r"\[(.+?)\]\(#", self.action)
        return link[1] if link else None


Procedures = dict[str, list[Step]]


def read_procedures(page: Path) -> Procedures:
    """Returns the steps of each procedure, by its title."""
    procedures: Procedures = {}
    steps: list[Step] | None = None
    for line in page.read_text().splitlines():
        if line.startswith("### "):
            steps = procedures.setdefault(line.removeprefix("### "), [])
        elif line.startswith("#"):
            steps = None
        elif line.startswith("|") and not line.startswith(("| Step |", "|---")):
            number, *cells = (cell.strip() for cell in line.split("|")[1:-1])
            if steps is None or number != str(len(steps) + 1):
                raise ValueError(f"{page}: expected the next step of a procedure, found {line}")
            steps.append(Step(int(number), *cells))
    return procedures


def without_links(text: str) -> str:
    """Replaces each link by its label."""
    return re.sub(r"\[(.+?)\]\([^)]*\)", r"\1", text)


def code_spans(text: str) -> list[str]:
    """Returns the text within each pair of backticks."""
    return re.findall(r"`([^`]+)`", text)

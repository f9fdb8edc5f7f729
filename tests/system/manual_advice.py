#!/usr/bin/env python3
"""Finds advice for real servers that no test carries out. It needs no server.

    tests/system/manual_advice.py

Only docs/operators/procedures.md may tell the reader to change a running server. Each of its procedures
needs a case, and each known hazard needs a row in DEVELOPMENT.md.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

from manual_cases import CASES
from manual_page import PAGE, ROOT, code_spans, read_procedures

INDEX = ROOT / "DEVELOPMENT.md"
HAZARDS = ROOT / "reports/hazards.md"

CHANGING_COMMAND = re.compile(
    r"\b(BGREWRITEAOF|BGSAVE|CLIENT (KILL|PAUSE|UNPAUSE)|CONFIG (REWRITE|SET)|FAILOVER|FLUSHALL"
    r"|CLUSTER (ADDSLOTS|FORGET|MEET|MIGRATESLOTS|REPLICATE|RESET|SETSLOT)|REPLICAOF|SLAVEOF"
    r"|SENTINEL (MONITOR|REMOVE|RESET|SET)|SHUTDOWN|--cluster (?!check)\w+"
    r"|kubectl (delete|patch|rollout|scale)|dump\.rdb|appendonlydir)\b|--cluster fix"
)
# An imperative begins a sentence or a clause.
CLAUSE = r"(?:^|[,;:] (?:and |or |so |then |first )*|^(?:Then|First|Always|Only then|Also) )"
SENDS = re.compile(
    rf"{CLAUSE}(?:add|copy|finish|give|point|replace|run|send|use)\b", re.IGNORECASE
)
STOPS_OR_PROMOTES = re.compile(
    rf"{CLAUSE}(?:demote|fence|kill|promote|restart|restore|stop) "
    r"(?:a|an|all|each|one|the) (?:\w+ )?(?:node|primar|replica|Sentinel|server|target)",
    re.IGNORECASE,
)
# A paragraph after this line is about scenarios or scratch servers.
EXEMPTION = "<!-- simulated -->"


def is_advice(sentence: str) -> bool:
    """Returns whether a sentence tells its reader to change a server."""
    has_command = any(CHANGING_COMMAND.search(span) for span in code_spans(sentence))
    return bool((has_command and SENDS.search(sentence)) or STOPS_OR_PROMOTES.search(sentence))


def find_advice(page: Path) -> Iterator[str]:
    """Yields a complaint for each sentence or shell command of the page that is such advice."""
    language, previous = None, ""
    for number, line in enumerate(page.read_text().splitlines(), 1):
        found = []
        if line.startswith("```"):
            language = line.removeprefix("```") if language is None else None
        elif language is not None:
            is_by_hand = re.match(r"(\$ )?((valkey|redis)-cli|kubectl) ", line)
            found = [line] if is_by_hand and CHANGING_COMMAND.search(line) else []
        elif previous != EXEMPTION:
            text = re.sub(r"\[|\]\([^)]*\)|\*\*|^(- |\d+\. )", "", line)
            found = list(filter(is_advice, re.split(r"(?<=\.) |\s*\|\s*", text)))

        previous = line
        for advice in found:
            yield f"{page.relative_to(ROOT)}:{number}: advice outside {PAGE.name}: {advice}"


def find_untested() -> Iterator[str]:
    """Yields a complaint for each procedure without a case, and each hazard without a row."""
    procedures, index = read_procedures(PAGE), INDEX.read_text()
    called = {step.called_procedure for steps in procedures.values() for step in steps}
    for title in procedures:
        if title not in called and all(title != tested for tested, _ in CASES):
            yield f"{PAGE.name}: no case follows '{title}'"

    for hazard in re.findall(r"(?m)^\| \[.*?\]\(#([a-z-]+)", HAZARDS.read_text()):
        if f"`{hazard}`" not in index:
            yield f"{INDEX.name}: the hazard {hazard} is missing"


def find_dead_ends() -> Iterator[str]:
    """Yields a complaint for each step that can stop its reader, and says nothing more."""
    for title, steps in read_procedures(PAGE).items():
        for step in steps:
            if re.search(r"\b(Stop|Wait) ", step.result) and not step.at_stop:
                yield f"{PAGE.name}: '{title}', step {step.number}, does not say what to do at a stop"


def main() -> int:
    pages = [ROOT / "README.md", *ROOT.glob("docs/*.md"), *ROOT.glob("docs/operators/*.md")]
    pages.remove(PAGE)
    complaints = [complaint for page in pages for complaint in find_advice(page)]
    complaints += find_untested()
    complaints += find_dead_ends()
    for complaint in complaints:
        print(complaint)
    return 1 if complaints else 0


if __name__ == "__main__":
    sys.exit(main())

"""The rules of docs/operators/procedures.md that make a server unfit to be the primary."""

import re
from typing import Literal, NamedTuple

from manual_page import code_spans, without_links

Mode = Literal["manual", "sentinel", "cluster"]
# The values of one server, by the name of the setting.
Settings = dict[str, str]

SCOPES: dict[str, set[Mode]] = {
    "": {"manual", "sentinel", "cluster"},
    "Outside a cluster, ": {"manual", "sentinel"},
    "With Sentinel, ": {"sentinel"},
    "In a cluster, ": {"cluster"},
}
CLAUSE = re.compile(
    r"(?P<names>`.+?`) is (?P<condition>.+?)(?: \(among servers without `(?P<unless>.+)`\))?"
)
FSYNC_POLICIES = ["no", "everysec", "always"]


def limits(value: str) -> list[float]:
    """Returns the numbers in a value. Zero means no limit."""
    return [int(number) or float("inf") for number in re.findall(r"\d+", value)]


class Rule(NamedTuple):
    """The condition under which one setting makes a server unfit."""

    name: str
    modes: set[Mode]
    condition: str
    # A setting and a value with which the rule does not apply.
    unless: str | None

    def applies(self, server: Settings, servers: list[Settings]) -> bool:
        """Judges `server`, which is one of `servers`."""
        if self.unless:
            name, value = self.unless.split()
            if server[name] == value:
                return False
            servers = [other for other in servers if other[name] != value]

        own, values = server[self.name], [other[self.name] for other in servers]
        named = "".join(code_spans(self.condition))
        match re.sub(r"`.+`", "…", self.condition):
            case "…":
                return own == named
            case "…, unlike another server's" | "empty, unlike another server's":
                return own == named and len(set(values)) > 1
            case "…, and fewer than two servers have another":
                return own == named and len(values) - values.count(named) < 2
            case "not the same as the other servers'":
                return len(set(values)) > 1
            case "weaker than another server's":
                return own != max(values, key=FSYNC_POLICIES.index)
            case "a lower limit than another server's":
                pairs = (zip(limits(own), limits(other), strict=True) for other in values)
                return any(mine < theirs for pair in pairs for mine, theirs in pair)
            case "missing a flag of another server's":
                return any(set(other) - set(own) for other in values)
            case _:
                raise ValueError(f"unknown rule: {self.condition}")


def read_rules(page: str) -> list[Rule]:
    """Returns the rules in the list of "Prepare a planned failover"."""
    section = page.split("### Prepare a planned failover\n")[1].split("\n#")[0]
    rules: list[Rule] = []
    for scope, clauses in re.findall(r"(?m)^- ([^`]*)(`.*?)\. ", without_links(section)):
        for clause in clauses.split("; or "):
            parts = CLAUSE.fullmatch(clause)
            if not parts:
                raise ValueError(f"unknown rule: {clause}")
            rules += [
                Rule(name, SCOPES[scope], parts["condition"], parts["unless"])
                for name in code_spans(parts["names"])
            ]
    return rules


def find_unfit(rules: list[Rule], mode: Mode, servers: list[Settings]) -> list[str]:
    """Returns the names of the settings that make some server unfit."""
    return [
        rule.name
        for rule in rules
        if mode in rule.modes and any(rule.applies(server, servers) for server in servers)
    ]

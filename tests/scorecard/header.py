"""The header of a recipe: its title, its bound on recovery, and its limits."""

import re
from dataclasses import dataclass

MODES = frozenset({"standalone", "dns", "sentinel", "cluster"})


@dataclass(frozen=True)
class Field:
    name: str
    # The modes and tags in parentheses after the name.
    scope: tuple[str, ...]
    text: str
    # The failovers in which a limit accepts a failure.
    fails: tuple[str, ...]

    def applies_to(self, mode: str) -> bool:
        return mode in self.scope or MODES.isdisjoint(self.scope)

    def explains(self, failure: str, workload: str) -> bool:
        """A limit of subscribers, jobs or resends must not hide a stuck writer."""
        narrow = {
            "subscriber": workload == "subscriber",
            "job": failure == "lost job",
            "resend": failure == "duplicate",
        }
        tags = set(self.scope) - MODES
        return not tags or any(narrow.get(tag, True) for tag in tags)


class Header:
    def __init__(self, recipe: str) -> None:
        lines = re.sub(r"\n(?:#|//) {3,}", " ", recipe.partition("\n\n")[0])
        pattern = r"^(?:#|//) (\w+)(?: \((.*?)\))?: (.*?)(?: Fails: (.*))?$"
        self.fields = [
            Field(name, split_list(scope), text, split_list(fails))
            for name, scope, text, fails in re.findall(pattern, lines, re.MULTILINE)
        ]

    def find(self, name: str) -> list[Field]:
        return [field for field in self.fields if field.name == name]

    def seconds(self, name: str, mode: str) -> int | None:
        """Returns a duration. A field that names the mode takes precedence."""
        fields = [field for field in self.find(name) if field.applies_to(mode)]
        if not fields:
            return None
        chosen = max(fields, key=lambda field: mode in field.scope)
        return int(chosen.text.removesuffix(" s"))

    def accepts(self, mode: str, failover: str, failures: dict[str, list[str]]) -> bool:
        """Returns whether the limits cover each failure of each workload."""
        limits = [
            limit
            for limit in self.find("Limit")
            if limit.applies_to(mode) and failover in limit.fails
        ]
        return all(
            any(limit.explains(failure, workload) for limit in limits)
            for failure, workloads in failures.items()
            for workload in workloads
        )


def split_list(text: str) -> tuple[str, ...]:
    return tuple(item.strip() for item in text.split(",") if item)

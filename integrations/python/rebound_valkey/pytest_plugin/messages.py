"""The messages that the pytest inside attaches to Rebound's result."""

from __future__ import annotations

import enum
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from . import marker

# The fixed paths of a program's machine.
WORKING_DIRECTORY = "/_/_/_/_/_/_"
HOME_DIRECTORY = "/_home"


class MessageKind(enum.Enum):
    """The prefix of an attachment. JSON follows it."""

    REPORT = "pytest-report:"
    WARNING = "pytest-warning:"
    COVERAGE = "pytest-coverage:"
    ISOLATED_TEST = "pytest-isolated:"
    EXIT = "pytest-exit:"


@dataclass
class IsolatedTest:
    """A test that gets its own simulation."""

    nodeid: str
    location: tuple[str, int | None, str]
    # The argument that selects it. Unlike the ID, it is relative to the working directory.
    target: str
    is_marked: bool
    deployment: str | None = None
    options: list[str] = field(default_factory=list)
    # The mistake in its marker.
    error: str | None = None

    @classmethod
    def of(cls, item: pytest.Item) -> IsolatedTest:
        test = cls(item.nodeid, item.location, target_of(item), marker.is_marked(item))
        try:
            test.deployment = marker.deployment_of(item)
            test.options = marker.options_of(item)
        except pytest.UsageError as error:
            test.error = str(error)
        return test

    @classmethod
    def from_json(cls, data: dict[str, Any]) -> IsolatedTest:
        return cls(**{**data, "location": tuple(data["location"])})


def target_of(item: pytest.Item) -> str:
    names = []
    for node in reversed(item.listchain()):
        if isinstance(node, pytest.File):
            break
        names.append(node.name)

    path = os.path.relpath(item.path, item.config.invocation_params.dir)
    return "::".join([path, *reversed(names)])


def real_path(path: str, config: pytest.Config) -> str:
    """Translates a path of the simulated machine."""
    if path.startswith("/_/"):
        relative = os.path.relpath(path, WORKING_DIRECTORY)
        return os.path.normpath(config.invocation_params.dir / relative)
    if path.startswith(f"{HOME_DIRECTORY}/"):
        return str(Path.home() / os.path.relpath(path, HOME_DIRECTORY))
    return path

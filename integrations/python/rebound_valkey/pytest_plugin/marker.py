"""The `rebound` marker, and the options of `rebound test` that it stands for."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest

MODES = ("dns", "standalone", "sentinel", "cluster")

# The keywords that are options of `rebound test`, which checks their values.
OPTIONS = ("seed", "platform", "max_outage", "max_lost_writes", "max_failed_calls", "accept")
KEYWORDS = ("mode", *OPTIONS, "timeout")

HELP = f"rebound({', '.join(KEYWORDS)}): run the test in its own simulated Valkey deployment"

# In virtual seconds. A simulation ends after an hour, which must leave time for the report.
DEFAULT_TIMEOUT = 300
LONGEST_TIMEOUT = 3500

_IMPLIED = pytest.StashKey[bool]()


def is_marked(item: pytest.Item) -> bool:
    """Returns whether the user has marked a test."""
    count = sum(1 for _ in item.iter_markers("rebound"))
    return count > (1 if _IMPLIED in item.stash else 0)


def uses_fixture(item: pytest.Item) -> bool:
    return "rebound" in getattr(item, "fixturenames", ())


def imply_for_fixture(item: pytest.Item) -> None:
    """Lets `-m rebound` select a test that only uses the fixture."""
    if uses_fixture(item) and _IMPLIED not in item.stash:
        item.add_marker("rebound")
        item.stash[_IMPLIED] = True


def settings_of(item: pytest.Item) -> dict[str, Any]:
    """Merges the markers of a test, its class and its module. The closest takes precedence."""
    settings: dict[str, Any] = {}
    for node in item.listchain():
        for mark in node.own_markers:
            if mark.name == "rebound":
                settings.update(_settings_of_mark(mark))
    return {name: value for name, value in settings.items() if value is not None}


def _settings_of_mark(mark: pytest.Mark) -> dict[str, Any]:
    settings = dict(mark.kwargs)
    for name in settings:
        if name not in KEYWORDS:
            raise _error(f"unknown argument {name!r}: expected {', '.join(KEYWORDS)}")

    for mode in mark.args:
        if "mode" in settings:
            raise _error("expected one mode, and then keywords such as seed=7")
        settings["mode"] = mode

    timeout = settings.get("timeout", DEFAULT_TIMEOUT)
    if not isinstance(timeout, (int, float)) or not 0 < timeout <= LONGEST_TIMEOUT:
        raise _error(f"timeout={timeout!r}: expected seconds, above 0 and up to {LONGEST_TIMEOUT}")
    return settings


def options_of(item: pytest.Item) -> list[str]:
    """Returns the options of `rebound test`, apart from the deployment."""
    options = []
    for name, value in settings_of(item).items():
        if name == "max_outage" and isinstance(value, (int, float)):
            options.append(f"--max-outage={value * 1000:.0f}ms")
        elif name == "accept" and isinstance(value, (list, tuple)):
            options.extend(f"--accept={statement}" for statement in value)
        elif name in OPTIONS:
            options.append(f"--{name.replace('_', '-')}={value}")
    return options


def deployment_of(item: pytest.Item) -> str | None:
    """Returns the argument of `rebound test` that selects the marker's deployment, if any."""
    mode = settings_of(item).get("mode")
    if mode is None:
        return None

    place = f"@pytest.mark.rebound({str(mode)!r})"
    return select_deployment(item.config, str(mode), item.config.rootpath, place)


def select_deployment(config: pytest.Config, mode: str, folder: Path, place: str) -> str:
    """Returns the argument for a mode, or for a drill whose path is relative to `folder`."""
    if mode in MODES:
        return f"--mode={mode}"
    if not (folder / mode).is_file():
        raise pytest.UsageError(f"{place}: expected {', '.join(MODES)} or the file of a drill")
    return os.path.join(".", os.path.relpath(folder / mode, config.invocation_params.dir))


def _error(message: str) -> pytest.UsageError:
    return pytest.UsageError(f"@pytest.mark.rebound: {message}")

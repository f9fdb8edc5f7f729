"""The division of work between the pytest outside the simulation and the one inside.

Both read the user's options, so each must turn off those that concern only the other.
"""

from __future__ import annotations

import argparse
import os
import shlex
import tempfile
from pathlib import Path
from types import ModuleType

import pytest

# The options for workers, debuggers and report files, with the values that turn them off.
OUTSIDE_ONLY: dict[str, object] = {
    "numprocesses": 0,
    "dist": "no",
    "distload": False,
    "looponfail": False,
    "usepdb": False,
    "trace": False,
    "xmlpath": None,
    "basetemp": None,
}

# The options that select or order tests by earlier results.
HISTORY_OPTIONS = ("lf", "failedfirst", "newfirst", "stepwise", "stepwise_skip")


def is_started_by_plugin(config: pytest.Config) -> bool:
    return bool(config.getoption("rebound_only") or config.getoption("rebound_shared"))


def leave_session_to_outside(config: pytest.Config) -> None:
    vars(config.option).update(OUTSIDE_ONLY)
    if target := config.getoption("rebound_only"):
        vars(config.option).update(dict.fromkeys(HISTORY_OPTIONS, False), pyargs=False)
        # `addopts` may name further tests.
        config.args = [target]


def leave_coverage_to_outside(options: argparse.Namespace) -> None:
    """Makes pytest-cov only measure. It reads its options before the other plugins do."""
    if getattr(options, "cov_source", None):
        vars(options).update(OUTSIDE_ONLY, cov_report={"": None}, cov_fail_under=0)
        # It would combine its data with the files of the session outside.
        os.environ["COVERAGE_FILE"] = os.path.join(tempfile.gettempdir(), ".coverage")


def ignore_unknown_settings(config: pytest.Config, parser: pytest.Parser, args: list[str]) -> None:
    """Accepts the settings of a `conftest.py` that only the other pytest loads and checks."""
    _, unknown = parser.parse_known_and_unknown_args(args)
    args[:] = [word for word in args if word not in unknown]

    for name in config._get_unknown_ini_keys():
        parser.addini(name, "A setting of the project")


def exclude_project_plugins(manager: pytest.PytestPluginManager) -> None:
    """With `--rebound`, keeps the project's hooks away from the real servers.

    The first hooks run as soon as the options are parsed, so this cannot wait for the parser.
    """
    config = manager.get_plugin("pytestconfig")
    assert isinstance(config, pytest.Config)

    words = [
        *config.getini("addopts"),
        *shlex.split(os.environ.get("PYTEST_ADDOPTS", "")),
        *config.invocation_params.args,
    ]
    if any(str(word).partition("=")[0] == "--rebound" for word in words):
        manager.register(ProjectPluginFilter(config.rootpath))


class ProjectPluginFilter:
    """Removes each plugin that may run the project's code, once it has declared its options."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def pytest_plugin_registered(self, plugin: object, manager: pytest.PytestPluginManager) -> None:
        if not isinstance(plugin, ModuleType) or not manager.is_registered(plugin):
            return
        if not self.is_tool(plugin):
            manager.unregister(plugin)

    def is_tool(self, plugin: ModuleType) -> bool:
        """Returns whether a plugin is a part of pytest or a general one, such as a reporter."""
        package = plugin.__name__.partition(".")[0]
        if package in ("_pytest", "rebound_valkey", "teamcity"):
            return True

        path = Path(getattr(plugin, "__file__", None) or "")
        is_in_project = self.root in path.parents and "site-packages" not in path.parts
        # pytest-django starts the application while pytest is configured.
        return "pytest" in package and package != "pytest_django" and not is_in_project

"""The pytest plugin: the `rebound` marker, fixture and options.

The user's pytest stays outside the simulation. For each marked test it starts a second pytest
inside, which attaches its reports to Rebound's result, and presents them as its own.

`marked` drives a plain session, `whole_session` one with `--rebound`, and `inside` the second
pytest. They are imported on demand, because every session of the environment loads this module.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Generator

import pytest

from .. import Rebound
from . import isolation, marker

# A simulated test must not depend on the variables that hooks and earlier tests have changed.
ENVIRONMENT = dict(os.environ)
CONTROL = Rebound() if "REBOUND_CONTROL" in ENVIRONMENT else None


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    group = parser.getgroup("rebound")
    group.addoption(
        "--rebound",
        metavar="MODE",
        help=f"Simulate unmarked tests too: {', '.join(marker.MODES)}, or a drill",
    )
    group.addoption(
        "--rebound-args", default="", metavar="OPTIONS", help="Further options of `rebound test`"
    )
    # The plugin's orders to the pytest inside.
    group.addoption("--rebound-only", help=argparse.SUPPRESS)
    group.addoption("--rebound-shared", action="store_true", help=argparse.SUPPRESS)

    parser.addini("rebound_args", "Default options of `rebound test`", type="args")
    parser.addini(
        "rebound_wrapper",
        "A command that starts other services in the simulation, and then runs its arguments",
        type="args",
    )

    if CONTROL is None:
        isolation.exclude_project_plugins(pluginmanager)


@pytest.hookimpl(hookwrapper=True)
def pytest_load_initial_conftests(
    early_config: pytest.Config, parser: pytest.Parser, args: list[str]
) -> Generator[None, object, None]:
    options = early_config.known_args_namespace
    is_presenter = CONTROL is None and options.rebound is not None
    if is_presenter:
        from .whole_session import WholeSession

        options.noconftest = True
        early_config.pluginmanager.register(WholeSession(early_config, ENVIRONMENT))
    elif options.rebound_only or options.rebound_shared:
        isolation.leave_coverage_to_outside(options)

    yield

    if is_presenter or options.rebound_only:
        isolation.ignore_unknown_settings(early_config, parser, args)


@pytest.hookimpl(hookwrapper=True)
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, object, None]:
    if isolation.is_started_by_plugin(config):
        isolation.leave_session_to_outside(config)
    yield


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", marker.HELP)
    if CONTROL is not None:
        from . import inside

        inside.register(config, CONTROL)


def pytest_itemcollected(item: pytest.Item) -> None:
    marker.imply_for_fixture(item)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_finish(session: pytest.Session) -> None:
    config = session.config
    items = [item for item in session.items if marker.is_marked(item)]
    if not items or isolation.is_started_by_plugin(config):
        return

    if "REBOUND_CALLS" in ENVIRONMENT:
        # The user has started this simulation, which lacks the marker's deployment and limits.
        for item in items:
            item.add_marker(pytest.mark.skip(reason="starts its own simulation: run plain pytest"))
    else:
        from .marked import MarkedTests

        config.pluginmanager.register(MarkedTests(config, ENVIRONMENT))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    lines: list[str] = []
    notes: list[str] = []
    for category in terminalreporter.stats.values():
        for report in category:
            lines += getattr(report, "rebound_lines", ())
            notes += getattr(report, "rebound_notes", ())

    if lines or notes:
        terminalreporter.section("rebound")
        terminalreporter.line("\n".join([*lines, *dict.fromkeys(notes)]))


@pytest.fixture(name="rebound")
def rebound_fixture(request: pytest.FixtureRequest) -> Rebound:
    """The simulated deployment."""
    if CONTROL is None:
        pytest.skip(
            "needs a simulated deployment: add @pytest.mark.rebound, or pass --rebound=MODE"
        )

    from .control import StrictRebound

    return StrictRebound(CONTROL) if marker.is_marked(request.node) else CONTROL

"""The hooks of the pytest that runs inside the simulation."""

from __future__ import annotations

import dataclasses
import unittest
import warnings
from collections.abc import Generator, Iterator
from typing import Any

import pytest
from _pytest.skipping import xfailed_key

from .. import Rebound
from . import coverage_data, marker, watchdog
from .control import PluginControl
from .messages import IsolatedTest, MessageKind, target_of


def register(config: pytest.Config, deployment: Rebound) -> None:
    control = PluginControl(deployment)
    manager = config.pluginmanager
    manager.register(Reporter(config, control), "rebound-reporter")

    if target := config.getoption("rebound_only"):
        manager.register(SingleTest(target, control), "rebound-single")
    elif config.getoption("rebound_shared"):
        manager.register(OrdinaryTests(control), "rebound-ordinary")


class SingleTest:
    """Runs one test, which the pytest outside has selected."""

    def __init__(self, target: str, control: PluginControl) -> None:
        self.target = target
        self.control = control

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_collection_modifyitems(
        self, items: list[pytest.Item]
    ) -> Generator[None, object, None]:
        # A plugin that splits the suite would divide this one test again.
        selected = [item for item in items if target_of(item) == self.target]
        yield
        items[:] = selected[:1]

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, None]:
        # pytest-socket guards the real network, which a simulated test cannot reach.
        if hasattr(item.config.option, "disable_socket"):
            item.add_marker("enable_socket")

        default = marker.DEFAULT_TIMEOUT if marker.is_marked(item) else marker.LONGEST_TIMEOUT
        with watchdog.fail_after(marker.settings_of(item).get("timeout", default), self.control):
            yield


class OrdinaryTests:
    """Runs the tests of `--rebound` that ask for no failover, and lists the others."""

    def __init__(self, control: PluginControl) -> None:
        self.control = control

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        ordinary = []
        for item in session.items:
            if marker.is_marked(item) or marker.uses_fixture(item):
                test = dataclasses.asdict(IsolatedTest.of(item))
                self.control.attach(MessageKind.ISOLATED_TEST, test)
            else:
                ordinary.append(item)
        session.items[:] = ordinary


class Reporter:
    """Tells Rebound about the phases of each test, and attaches its results."""

    def __init__(self, config: pytest.Config, control: PluginControl) -> None:
        self.config = config
        self.control = control
        self.is_single = bool(config.getoption("rebound_only"))

    @pytest.fixture(autouse=True)
    def _rebound_reset(self, request: pytest.FixtureRequest) -> Iterator[None]:
        """Surrounds the test's other fixtures, which may write in their setup and teardown."""
        needs_reset = marker.uses_fixture(request.node) and not marker.is_marked(request.node)
        if needs_reset:
            self.control.reset()
        yield
        # After the exit, Rebound repairs the deployment outside the test's time limits.
        if needs_reset and not self.is_single:
            self.control.reset()

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self.control.send("TEST", nodeid)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> None:
        """Ends the body before the clean-up of unittest, which pytest runs as part of the call."""
        case = getattr(item, "instance", None)
        if not isinstance(case, unittest.TestCase):
            return

        original = case.tearDown

        def tear_down() -> None:
            self.control.send("TEARDOWN")
            return original()

        vars(case)["tearDown"] = tear_down

        if async_original := getattr(case, "asyncTearDown", None):

            async def async_tear_down() -> None:
                self.control.send("TEARDOWN")
                await async_original()

            vars(case)["asyncTearDown"] = async_tear_down

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self) -> None:
        self.control.send("TEARDOWN")

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, Any, None]:
        """Notes the `xfail` of a body that has passed, because a limit may still fail the test."""
        outcome = yield
        xfail = item.stash.get(xfailed_key, None)
        has_passed = call.when == "call" and call.excinfo is None
        if has_passed and xfail and not xfail.raises and not self.config.getoption("runxfail"):
            outcome.get_result().rebound_xfail = xfail.reason

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed and report.when != "teardown" and not hasattr(report, "rebound_xfail"):
            crash = getattr(report.longrepr, "reprcrash", None)
            self.control.send("FAILED", getattr(crash, "message", "").partition("\n")[0])
        self.attach(report)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed and not self.is_single:
            self.attach(report)

    def attach(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        data = self.config.hook.pytest_report_to_serializable(config=self.config, report=report)
        self.control.attach(MessageKind.REPORT, data)

    def pytest_warning_recorded(
        self, warning_message: warnings.WarningMessage, when: str, nodeid: str
    ) -> None:
        # The pytest that has selected a single test has seen the warnings of its collection.
        if self.is_single and when != "runtest":
            return

        warning = {
            "message": str(warning_message.message),
            "module": warning_message.category.__module__,
            "category": warning_message.category.__name__,
            "filename": warning_message.filename,
            "lineno": warning_message.lineno,
            "when": when,
            "nodeid": nodeid,
        }
        self.control.attach(MessageKind.WARNING, warning)

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        for measurement in coverage_data.export(self.config):
            self.control.attach(MessageKind.COVERAGE, measurement)
        self.control.attach(MessageKind.EXIT, int(session.exitstatus))

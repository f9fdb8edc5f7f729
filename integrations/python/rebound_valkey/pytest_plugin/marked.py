"""A plain session, in which only the marked tests are simulated."""

from __future__ import annotations

from collections.abc import Mapping

import pytest
from _pytest.skipping import evaluate_skip_marks

from . import marker, reports
from .messages import IsolatedTest
from .simulator import Simulator, UnsupportedPlatform


class MarkedTests:
    def __init__(self, config: pytest.Config, environment: Mapping[str, str]) -> None:
        self.config = config
        self.simulator = Simulator(config, environment)
        self.is_ci = environment.get("CI", "").lower() not in ("", "0", "false")

    @pytest.hookimpl(tryfirst=True, optionalhook=True)
    def pytest_timeout_set_timer(self, item: pytest.Item) -> bool | None:
        """Leaves the limit of pytest-timeout to the simulation, where it is in virtual time."""
        return True if marker.is_marked(item) else None

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(
        self, item: pytest.Item, nextitem: pytest.Item | None
    ) -> bool | None:
        if not marker.is_marked(item) or _is_skipped(item):
            return None

        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        phases = self.simulate(IsolatedTest.of(item))

        # The previous test has kept the fixtures of its class and module for this one.
        teardown = pytest.CallInfo.from_call(
            lambda: item.session._setupstate.teardown_exact(nextitem),
            "teardown",
            reraise=(KeyboardInterrupt, pytest.exit.Exception),
        )
        if teardown.excinfo:
            phases[-1].outcome = "failed"
            phases[-1].longrepr = item.repr_failure(teardown.excinfo)

        for report in phases:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True

    def simulate(self, test: IsolatedTest) -> list[pytest.TestReport]:
        try:
            result = self.simulator.run_test(test)
        except pytest.UsageError as error:
            return reports.of_error(test, str(error))
        except UnsupportedPlatform as error:
            if not self.is_ci:
                return reports.of_skip(test, str(error))
            advice = "CI is set, so the test is not skipped. Deselect it with -m 'not rebound'."
            return reports.of_error(test, f"{error}\n{advice}")

        reports.publish_warnings_and_coverage(self.config, result)
        return reports.of_test(self.config, test, result)


def _is_skipped(item: pytest.Item) -> bool:
    """Returns whether pytest would stop at a `skip` marker, or report its invalid condition."""
    try:
        return evaluate_skip_marks(item) is not None
    except (pytest.fail.Exception, TypeError):
        return True

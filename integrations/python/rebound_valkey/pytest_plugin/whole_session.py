"""A session with `--rebound`, in which none of the project's code runs outside a simulation.

One simulation collects the tests and runs the ordinary ones. Each other test then gets its own.
"""

from __future__ import annotations

import itertools
import os
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor

import pytest

from . import command, reports
from .messages import IsolatedTest, MessageKind
from .result import SimulationResult
from .simulator import Simulator, UnsupportedPlatform

# The options that print facts about the project in place of running its tests.
LISTINGS = ("collectonly", "markers", "showfixtures", "show_fixtures_per_test")

ORDINARY_ENDS = (
    pytest.ExitCode.OK,
    pytest.ExitCode.TESTS_FAILED,
    pytest.ExitCode.NO_TESTS_COLLECTED,
)


class WholeSession:
    def __init__(self, config: pytest.Config, environment: Mapping[str, str]) -> None:
        self.config = config
        self.simulator = Simulator(config, environment)

    @pytest.hookimpl(tryfirst=True)
    def pytest_cmdline_main(self) -> int | None:
        if self.config.getoption("usepdb", None) or self.config.getoption("trace", None):
            raise pytest.UsageError("--rebound cannot be used with --pdb or --trace")
        if not any(self.config.getoption(name, None) for name in LISTINGS):
            return None

        result = self.simulate_session()
        print("\n".join(result.output))
        if result.status is None:
            return int(bool(result.problems(needs_failover=False)))
        return result.status

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection(self) -> bool:
        # A test module may connect to the servers when it is imported.
        return True

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        shared = self.simulate_session()
        tests = [
            IsolatedTest.from_json(data) for data in shared.messages(MessageKind.ISOLATED_TEST)
        ]
        session.testscollected = len(tests)
        self.present_ordinary_tests(session, shared)

        if shared.status not in ORDINARY_ENDS:
            if not session.testsfailed:
                self.fail(session, ["pytest did not finish.", *shared.quoted_output()])
            pytest.exit("pytest stopped inside the simulation", shared.status or 1)

        results = self.run_isolated_tests(session, tests)
        has_failovers = any(result.has_failovers for result in [shared, *results])
        if results and not has_failovers and not session.testsfailed:
            self.fail(session, ["The tests started no failover. Call rebound.failover()."])
        return True

    def simulate_session(self) -> SimulationResult:
        try:
            return self.simulator.run_session()
        except UnsupportedPlatform as error:
            raise pytest.UsageError(str(error)) from None

    def present_ordinary_tests(self, session: pytest.Session, result: SimulationResult) -> None:
        self.accept(result)
        phases = []
        for report in reports.load(self.config, result):
            if isinstance(report, pytest.CollectReport):
                self.config.hook.pytest_collectreport(report=report)
            else:
                phases.append(report)

        nodeids = {report.nodeid for report in phases}
        session.testscollected += len(nodeids)
        if phases:
            reports.add_summary(self.config, phases[-1], result)

        # A test can ask for a failover without the fixture.
        problems = result.problems(needs_failover=False)
        for nodeid, group in itertools.groupby(phases, lambda report: report.nodeid):
            own = list(group)
            reports.apply_verdict(own, [problem for problem in problems if problem.test == nodeid])
            if result.has_failovers:
                reports.explain(own, result, command.to_repeat(self.config, None))
            harms = [message for test, message in result.harms() if test == nodeid]
            reports.warn_of_harm(self.config, own, harms)
            reports.publish(self.config.hook, own)

        others = [problem.why for problem in problems if problem.test not in nodeids]
        if result.status == pytest.ExitCode.TESTS_FAILED and not session.testsfailed:
            others.append("A hook has failed the session.")
        if others:
            self.fail(session, [*others, *result.quoted_output(), result.explanation])

    def run_isolated_tests(
        self, session: pytest.Session, tests: list[IsolatedTest]
    ) -> list[SimulationResult]:
        """Returns the results of the tests that ran to their end or to a failover."""
        workers = self.config.getoption("numprocesses", None) or 1
        pool = ThreadPoolExecutor(workers if isinstance(workers, int) else os.cpu_count())
        results = []
        try:
            futures = [pool.submit(self.simulator.run_test, test) for test in tests]
            for test, future in zip(tests, futures):
                if session.shouldfail or session.shouldstop:
                    break
                try:
                    result = future.result()
                except pytest.UsageError as error:
                    reports.publish(self.config.hook, reports.of_error(test, str(error)))
                    continue

                self.accept(result)
                phases = reports.of_test(self.config, test, result)
                reports.publish(self.config.hook, phases)
                if result.has_failovers or not any(report.skipped for report in phases):
                    results.append(result)
        finally:
            pool.shutdown(cancel_futures=True)
        return results

    def accept(self, result: SimulationResult) -> None:
        if result.needs_real_servers:
            raise pytest.UsageError(reports.NEEDS_SERVER)
        reports.publish_warnings_and_coverage(self.config, result)

    def fail(self, session: pytest.Session, lines: list[str]) -> None:
        """Reports a problem of no single test as a further test, so that CI files show it."""
        session.testscollected += 1
        location = ("", 0, "rebound")
        report = pytest.TestReport("rebound", location, {}, "failed", "\n".join(lines), "call")
        self.config.hook.pytest_runtest_logreport(report=report)

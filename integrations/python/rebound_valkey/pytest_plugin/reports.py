"""The conversion of a simulation's result into pytest's reports."""

from __future__ import annotations

import sys
import time
import warnings
from collections.abc import Iterable
from typing import Any

import pytest

from .. import ReboundWarning
from . import command, coverage_data
from .messages import IsolatedTest, MessageKind, real_path
from .result import Problem, SimulationResult

NEEDS_SERVER = (
    "A test sends a command that Rebound's model lacks. Put valkey-server or redis-server into "
    "PATH, as `conda install -c conda-forge valkey-server` or `apt install valkey-server` does, "
    "or pass --rebound-args='--server PATH'."
)


def of_test(
    config: pytest.Config, test: IsolatedTest, result: SimulationResult
) -> list[pytest.TestReport]:
    """Returns the reports of a test's phases, with Rebound's verdict."""
    reports: list[pytest.TestReport] = load(config, result)
    has_run = bool(reports) and reports[-1].when == "teardown"
    has_failed = any(report.failed for report in reports)
    has_finished = result.status == pytest.ExitCode.OK or (result.status and has_failed)

    if result.needs_real_servers:
        reports = of_error(test, NEEDS_SERVER)
    elif not has_run or not has_finished:
        lines = ["pytest did not finish the test inside the simulation.", *result.quoted_output()]
        reports = of_error(test, "\n".join(lines))
    else:
        apply_verdict(reports, result.problems(needs_failover=test.is_marked))

    # Tools that balance a suite need the real cost, and not the virtual time.
    now = time.time()
    for report in reports:
        report.nodeid = test.nodeid
        report.location = test.location
        report.duration = result.wall_seconds if report is reports[-2] else 0.0
        report.start = now - report.duration
        report.stop = now

    explain(reports, result, command.to_repeat(config, test))
    add_summary(config, reports[-1], result)
    warn_of_harm(config, reports, [message for _, message in result.harms()])
    return reports


def of_error(test: IsolatedTest, message: str) -> list[pytest.TestReport]:
    """Returns the reports of a test that could not run."""
    return [
        pytest.TestReport(test.nodeid, test.location, {}, "failed", message, "setup"),
        pytest.TestReport(test.nodeid, test.location, {}, "passed", None, "teardown"),
    ]


def of_skip(test: IsolatedTest, reason: str) -> list[pytest.TestReport]:
    path, line, _ = test.location
    setup, teardown = of_error(test, reason)
    setup.outcome = "skipped"
    setup.longrepr = (path, (line or 0) + 1, reason)
    return [setup, teardown]


def load(config: pytest.Config, result: SimulationResult) -> list[Any]:
    """Returns the reports of tests and collectors, with the tuples that JSON has made lists."""
    reports = []
    for data in result.messages(MessageKind.REPORT):
        report = config.hook.pytest_report_from_serializable(config=config, data=data)
        report.sections = [tuple(section) for section in report.sections]
        if isinstance(report.longrepr, list):
            path, line, reason = report.longrepr
            report.longrepr = (real_path(path, config), line, reason)
        elif crash := getattr(report.longrepr, "reprcrash", None):
            crash.path = real_path(crash.path, config)

        if isinstance(report, pytest.TestReport):
            path, line, name = report.location
            report.location = (path, line, name)
            report.user_properties = [(name, value) for name, value in report.user_properties]
        reports.append(report)
    return reports


def apply_verdict(reports: list[pytest.TestReport], problems: list[Problem]) -> None:
    """Fails a test whose body has passed, if Rebound has found a problem."""
    calls = [report for report in reports if report.when == "call"]
    if not problems or not calls:
        return

    # Any earlier ones are those of subtests.
    call = calls[-1]
    xfail_reason = getattr(call, "rebound_xfail", None)
    if not call.passed and xfail_reason is None:
        return

    call.longrepr = "\n".join(problem.why for problem in problems)
    if xfail_reason is not None and any(problem.is_failure for problem in problems):
        call.outcome = "skipped"
        call.wasxfail = xfail_reason
    else:
        call.outcome = "failed"
        vars(call).pop("wasxfail", None)


def explain(reports: Iterable[pytest.TestReport], result: SimulationResult, repeat: str) -> None:
    """Extends the text of the first failure. Unlike a report's sections, JUnit files have it."""
    failure = next((report for report in reports if report.failed), None)
    if failure is None:
        return

    text = f"{result.explanation}\nRepeat: {repeat}"
    if add_section := getattr(failure.longrepr, "addsection", None):
        add_section("Rebound", text)
    else:
        failure.longrepr = f"{failure.longrepr}\n\n{text}"


def add_summary(config: pytest.Config, report: pytest.TestReport, result: SimulationResult) -> None:
    """Adds the lines of the session's summary to a report, which carries them out of a worker."""
    output = result.quoted_output() if config.getoption("capture", None) == "no" else []
    vars(report).update(rebound_lines=output + result.headlines(), rebound_notes=result.notes())


def warn_of_harm(config: pytest.Config, reports: list[pytest.TestReport], harms: list[str]) -> None:
    """Adds the harm in a passed test to the warnings summary. No filter can make it an error."""
    if not all(report.passed for report in reports):
        return

    path, line, _ = reports[0].location
    for harm in harms:
        warning = warnings.WarningMessage(
            ReboundWarning(harm), ReboundWarning, str(config.rootpath / path), (line or 0) + 1
        )
        _record_warning(config, warning, "runtest", reports[0].nodeid)


def _record_warning(
    config: pytest.Config, warning: warnings.WarningMessage, when: str, nodeid: str
) -> None:
    arguments = {"warning_message": warning, "when": when, "nodeid": nodeid, "location": None}
    config.hook.pytest_warning_recorded.call_historic(kwargs=arguments)


def publish(hook: Any, reports: list[pytest.TestReport]) -> None:
    """Calls the hooks that pytest calls while it runs one test."""
    first = reports[0]
    hook.pytest_runtest_logstart(nodeid=first.nodeid, location=first.location)
    for report in reports:
        hook.pytest_runtest_logreport(report=report)
    hook.pytest_runtest_logfinish(nodeid=first.nodeid, location=first.location)


def publish_warnings_and_coverage(config: pytest.Config, result: SimulationResult) -> None:
    coverage_data.merge(config, result.messages(MessageKind.COVERAGE))

    for warning in result.messages(MessageKind.WARNING):
        # Importing the category could run the project's code.
        text = warning["message"]
        category = getattr(sys.modules.get(warning["module"]), warning["category"], None)
        if category is None:
            text = f"{warning['category']}: {text}"
            category = Warning

        path = real_path(warning["filename"], config)
        message = warnings.WarningMessage(text, category, path, warning["lineno"])
        _record_warning(config, message, warning["when"], warning["nodeid"])

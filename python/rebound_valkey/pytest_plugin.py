"""The `rebound` fixture, and the option that runs pytest under Rebound.

With `--rebound`, a second pytest collects and runs the tests inside the simulation. It attaches its
reports to Rebound's result, and the first one presents them, as with pytest-xdist.
"""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import unittest
from collections.abc import Iterator
from typing import Any

import pytest

from . import Rebound

MODES = ("dns", "standalone", "sentinel", "cluster")
# The prefixes of the plugin's own attachments.
REPORT, EXIT = "pytest-report:", "pytest-exit:"
# Fixtures may clear the environment later.
CONTROL = Rebound() if "REBOUND_CONTROL" in os.environ else None


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("rebound").addoption
    add("--rebound", metavar="MODE", help=f"Run under Rebound: {', '.join(MODES)}, or a drill")
    add("--rebound-args", default="", metavar="OPTIONS", help="Further options of `rebound test`")


def pytest_configure(config: pytest.Config) -> None:
    if CONTROL:
        config.pluginmanager.register(InnerSession(config, CONTROL))
    elif config.getoption("rebound") is not None and not config.getoption("collectonly"):
        if any(config.getoption(name, None) for name in ("numprocesses", "usepdb", "trace")):
            raise pytest.UsageError("--rebound cannot be used with -n, --pdb or --trace")
        config.pluginmanager.register(OuterSession(config))


@pytest.fixture(name="rebound")
def rebound_fixture() -> Rebound:
    """The simulated deployment. It is repaired and emptied before and after the test."""
    if not CONTROL:
        pytest.skip("needs a simulated deployment: pass --rebound=MODE")
    return CONTROL


class InnerSession:
    """Tells Rebound about the tests that run inside the simulation."""

    def __init__(self, config: pytest.Config, control: Rebound) -> None:
        self.config, self.control = config, control

    @pytest.fixture(autouse=True)
    def _rebound_reset(self, request: pytest.FixtureRequest) -> Iterator[None]:
        """Surrounds the test's other fixtures, which may write in their setup and teardown."""
        if "rebound" in request.fixturenames:
            self.control.reset()
        yield
        if "rebound" in request.fixturenames:
            self.control.reset()

    def pytest_sessionfinish(self, exitstatus: int) -> None:
        self.control.send("ATTACH", f"{EXIT}{exitstatus:d}")

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self.control.send("TEST", nodeid)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> None:
        """Ends the body before the clean-up of unittest, which pytest runs as part of the call."""
        case = getattr(item, "instance", None)
        if not isinstance(case, unittest.TestCase):
            return
        original, async_original = case.tearDown, getattr(case, "asyncTearDown", None)

        def tear_down() -> None:
            self.control.send("TEARDOWN")
            return original()

        vars(case)["tearDown"] = tear_down
        if async_original:

            async def async_tear_down() -> None:
                self.control.send("TEARDOWN")
                await async_original()

            vars(case)["asyncTearDown"] = async_tear_down

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self) -> None:
        self.control.send("TEARDOWN")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed and report.when != "teardown":
            crash = getattr(report.longrepr, "reprcrash", None)
            self.control.send("FAILED", getattr(crash, "message", "").partition("\n")[0])
        self.attach(report)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self.attach(report)

    def attach(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        data = self.config.hook.pytest_report_to_serializable(config=self.config, report=report)
        self.control.send("ATTACH", REPORT + json.dumps(data, default=str))


class OuterSession:
    """Starts the simulation, and presents its reports."""

    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        self.summary: list[str] = []

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection(self) -> bool:
        # A test module may connect to the servers when it is imported.
        return True

    def hide_earlier_results(self) -> Iterator[str]:
        """Yields options under which a repeat makes the same system calls, and so the same run."""
        with contextlib.suppress(OSError):
            (self.config.invocation_params.dir / "rebound-test").mkdir()
        yield "--ignore=rebound-test"
        if cache := getattr(self.config, "cache", None):
            # This creates the cache's folder.
            cache.set("rebound/mode", self.config.getoption("rebound"))
            if not any(self.config.getoption(it, None) for it in ("lf", "failedfirst", "stepwise")):
                yield "--override-ini=cache_dir=$TMPDIR/pytest-cache"

    def simulate(self) -> Any:
        mode, invocation = self.config.getoption("rebound"), self.config.invocation_params
        if mode not in MODES and not (invocation.dir / mode).is_file():
            raise pytest.UsageError(f"--rebound={mode}: expected {', '.join(MODES)} or a file")
        binary = shutil.which("rebound", path=sysconfig.get_path("scripts")) or "rebound"
        words = [binary, "test", f"--mode={mode}" if mode in MODES else mode, "--on-request"]
        words += ["--format=json", *shlex.split(self.config.getoption("rebound_args"))]
        inherited = ("PYTEST_ADDOPTS", "PYTEST_PLUGINS", "PYTEST_DISABLE_PLUGIN_AUTOLOAD")
        words += [f"--plain-env={name}" for name in inherited if name in os.environ]
        words += ["--", sys.executable, "-m", "pytest", *self.hide_earlier_results()]
        words += map(str, invocation.args)
        ended = subprocess.run(words, cwd=invocation.dir, stdout=subprocess.PIPE, check=False)
        if ended.returncode not in (0, 1, 3) or not ended.stdout:
            raise pytest.UsageError(f"{shlex.join(words)} exited with {ended.returncode}")
        return json.loads(ended.stdout)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        result, config, hook = self.simulate(), self.config, self.config.hook
        load, status = hook.pytest_report_from_serializable, next(attached(result, EXIT), None)
        reports = [load(config=config, data=it) for it in attached(result, REPORT)]
        session.testscollected = len({report.nodeid for report in reports})
        repeat = shlex.join(["pytest", *map(str, config.invocation_params.args)])
        for report in reports:
            if isinstance(report.longrepr, list):
                # The reason of a skip begins with a path of the simulated machine.
                report.longrepr = (report.fspath, *report.longrepr[1:])
            if isinstance(report, pytest.CollectReport):
                hook.pytest_collectreport(report=report)
                continue
            report.location = tuple(report.location)
            if report.when == "setup":
                hook.pytest_runtest_logstart(nodeid=report.nodeid, location=report.location)
            rows = [row for row in result["failovers"] if row["test"] == report.nodeid]
            add_diagnosis(report, rows, [f"Repeat: {repeat}", f"Replay: {result['replay']}"])
            hook.pytest_runtest_logreport(report=report)
            if report.when == "teardown":
                hook.pytest_runtest_logfinish(nodeid=report.nodeid, location=report.location)
        if status == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.testscollected = 0
            return True
        problems = other_problems(result, {it.nodeid for it in reports if it.failed})
        problems += ["pytest did not finish."] if status is None else []
        output = [f"| {line}" for line in result["output"]]
        if problems:
            text, place = "\n".join([*output, *problems, result["replay"]]), ("", 0, "rebound")
            hook.pytest_runtest_logreport(
                report=pytest.TestReport("rebound", place, {}, "failed", text, "call")
            )
        elif config.getoption("capture") == "no":
            self.summary += output
        self.summary += [f"{row['test']}: {headline(row)}" for row in result["failovers"]]
        self.summary += [it["why"] for it in result["remarks"] if it["result"] == "ok"]
        self.summary += [it for it in result["program"].get("warnings", []) if "RDRAND" not in it]
        if note := result.get("blind_spot_note"):
            self.summary.append(note)
        servers = ("" if result["real_servers"] else "the model of ") + result["behaviour"]
        self.summary.append(f"On {servers}, seed {result['seed']}, trace {result['trace_hash']}")
        if status not in (None, 0, 1):
            pytest.exit("pytest stopped inside the simulation", status)
        return True

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        if self.summary:
            terminalreporter.section("rebound")
            terminalreporter.line("\n".join(self.summary))


def attached(result: Any, prefix: str) -> Iterator[Any]:
    return (json.loads(it[len(prefix) :]) for it in result["attachments"] if it.startswith(prefix))


def problems_of(parts: list[Any]) -> list[str]:
    remarks = [remark for part in parts for remark in part["remarks"]]
    return [it["why"] for it in remarks if it["result"] not in ("ok", "harm")]


def other_problems(result: Any, failed: set[str]) -> list[str]:
    """Returns the reasons for Rebound's verdict that none of the failed tests shows."""
    shown: list[object] = [{"failed-test": name} for name in failed]
    shown += ["failed-command", "no-failover"] if failed else []
    remarks = [it for it in result["remarks"] if it.get("subject") not in shown]
    rows = [row for row in result["failovers"] if row["test"] not in failed]
    return problems_of([*rows, {"remarks": remarks}])


def headline(row: Any) -> str:
    text = f"{row['failover']}: {row['result']}"
    if figures := row["figures"]:
        is_whole = "ns" in figures["write_outage"] and "ns" in figures["read_outage"]
        lost = "?" if figures["lost_writes"] is None else figures["lost_writes"]
        text += f", outage {'' if is_whole else '>'}{figures['outage_ns'] / 1e9:.1f}s, {lost} lost"
    return text


def add_diagnosis(report: pytest.TestReport, rows: list[Any], commands: list[str]) -> None:
    """Fails a test whose failover did not pass, and explains the failovers of a failed test."""
    problems = problems_of(rows)
    if problems and report.passed and report.when == "call":
        report.outcome, report.longrepr = "failed", "\n".join(problems)
        vars(report).pop("wasxfail", None)
    lines = []
    for row in rows:
        lines += [headline(row), *(f"  {remark['why']}" for remark in row["remarks"])]
        totals: dict[str, float] = {}
        for phase in row["outage"]["phases"] if row["outage"] else []:
            totals[phase["why"]] = totals.get(phase["why"], 0) + phase["length_ns"] / 1e9
        lines += [f"  For {time:.2f}s, {why}." for why, time in totals.items() if time >= 0.01]
        lines += [f"  Remedy: {remedy}" for remedy in row.get("remedies", [])]
    if report.failed:
        report.sections.append(("Rebound", "\n".join(lines + commands)))

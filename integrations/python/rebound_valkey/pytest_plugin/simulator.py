"""The execution of the `rebound` binary."""

from __future__ import annotations

import json
import os
import platform
import shutil
import subprocess
import sysconfig
import time
from collections.abc import Mapping

import pytest

from . import command
from .messages import IsolatedTest
from .result import SimulationResult

# These variables describe the process outside, and would make a test depend on its worker.
RUNNER_VARIABLES = ("PYTEST_XDIST_", "PYTEST_CURRENT_TEST", "PYTEST_VERSION", "COV_CORE_")

VERDICT_EXIT_CODES = (0, 1, 3)
USAGE_EXIT_CODE = 2


class UnsupportedPlatform(Exception):
    """This machine cannot run programs in virtual time."""


class Simulator:
    """Runs simulations. One that gives no verdict raises `UsageError` or `UnsupportedPlatform`."""

    def __init__(self, config: pytest.Config, environment: Mapping[str, str]) -> None:
        self.config = config
        self.binary = shutil.which("rebound", path=sysconfig.get_path("scripts")) or "rebound"
        self.environment = {
            name: value
            for name, value in environment.items()
            if not name.startswith(RUNNER_VARIABLES)
        }

    def run_test(self, test: IsolatedTest) -> SimulationResult:
        if test.error:
            raise pytest.UsageError(test.error)
        return self._simulate(command.for_test(self.config, test))

    def run_session(self) -> SimulationResult:
        return self._simulate(command.for_session(self.config))

    def _simulate(self, arguments: list[str]) -> SimulationResult:
        if platform.system() != "Linux" or platform.machine() not in ("x86_64", "aarch64"):
            found = f"{platform.system()} on {platform.machine()}"
            raise UnsupportedPlatform(f"Rebound needs Linux on x86-64 or Arm, and this is {found}")

        start = time.perf_counter()
        ended = self._execute(arguments, self.environment)
        if ended.returncode not in VERDICT_EXIT_CODES or not ended.stdout:
            self._check_prerequisites()
            raise pytest.UsageError(f"{ended.stderr.strip()} (exit code {ended.returncode})")

        wall_seconds = time.perf_counter() - start
        return SimulationResult(json.loads(ended.stdout), ended.stderr, wall_seconds)

    def _check_prerequisites(self) -> None:
        """If even `true` cannot run, the fault is the machine's, as when it forbids `ptrace`."""
        path = os.pathsep.join([self.environment.get("PATH", ""), os.defpath])
        ended = self._execute(["run", "--", "true"], {"PATH": path})
        if ended.returncode == USAGE_EXIT_CODE:
            raise UnsupportedPlatform(ended.stderr.strip())

    def _execute(
        self, arguments: list[str], environment: Mapping[str, str]
    ) -> subprocess.CompletedProcess[str]:
        try:
            return subprocess.run(
                [self.binary, *arguments],
                cwd=self.config.invocation_params.dir,
                env=environment,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                encoding="utf-8",
                check=False,
            )
        except OSError as error:
            raise pytest.UsageError(f"cannot run rebound: {error}; reinstall its wheel") from None

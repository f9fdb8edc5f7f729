#!/usr/bin/env python3
"""Follows the advice that `rebound test` prints, and shows that a harmful recipe is rejected.

Usage: end_to_end.py REBOUND SERVER [OPTIONS OF UNITTEST]
"""

import json
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from deployments import Json
from drivers import Driver
from harm import find_harm
from matrix import SCORECARD, Cell, read_libraries
from outcome import Outcome
from runner import Runner

LIBRARIES = {library.name: library for library in read_libraries()}


class SimulatedTest(unittest.TestCase):
    runner: Runner

    def measure(self, driver: Driver, case: str) -> Outcome:
        settings = "defaults" if driver.excerpt is None else "recipe"
        return self.runner.measure(Cell(driver.library, driver.mode, case, settings), driver)


class PrintedAdvice(SimulatedTest):
    def run_rebound_test(self, driver: Driver, case: str, failover: str, *options: str) -> Json:
        runner = self.runner
        command = [
            str(runner.rebound), "test", "--json", "--max-time=0", "--jobs=1",
            f"--server={runner.server}", f"--mode={driver.mode}", f"--failover={failover}",
            "--duration=5s", f"--keep={runner.cache}/scenarios",
            *options, *driver.library.options, "--", *driver.build(runner.rebound), case,
        ]
        ended = subprocess.run(command, cwd=SCORECARD, capture_output=True, text=True, check=False)
        self.assertIn(ended.returncode, (0, 1), ended.stderr + ended.stdout[:2000])

        report: Json = json.loads(ended.stdout)
        return report

    def follow(self, library: str, mode: str, failover: str, case: str = "steady") -> None:
        defaults = Driver(LIBRARIES[library], mode, None)
        before = self.run_rebound_test(defaults, case, failover)
        self.assertEqual(before["verdict"], "flagged")

        (recipe,) = before["programs"][0]["recipes"]
        advised = Driver(defaults.library, mode, recipe["text"])
        limit = re.findall(r"(--max-outage) (\w+)", " ".join(recipe["notes"]))
        after = self.run_rebound_test(advised, case, failover, *map("=".join, limit))
        self.assertEqual(after["verdict"], "clean", recipe["text"])

        # The driver's own events are independent of Rebound's verdict.
        if case == "steady":
            self.assertEqual(self.measure(advised, failover).failures, {})

        healthy = self.measure(advised, "endless" if case == "endless" else "server-stall")
        self.assertEqual(healthy.failures, {})
        self.assertEqual(healthy.failed_calls, 0)

    def test_redis_py_leaves_a_demoted_primary(self) -> None:
        self.follow("redis-py", "dns", "planned")

    def test_valkey_py_keeps_an_unlimited_pop(self) -> None:
        self.follow("valkey-py", "dns", "silent-host", "endless")

    def test_ioredis_leaves_a_lost_host(self) -> None:
        self.follow("ioredis", "dns", "silent-host")

    def test_bullmq_passes_with_the_printed_limit(self) -> None:
        self.follow("bullmq", "dns", "silent-host")

    def test_valkey_go_follows_a_redirect(self) -> None:
        self.follow("valkey-go", "standalone", "planned")


class HarmfulRecipe(SimulatedTest):
    def describe_harm(self, case: str) -> str:
        library = LIBRARIES["node-redis"]
        harmful = (SCORECARD / "tests/harmful-recipe.mjs").read_text()

        defaults = self.measure(Driver(library, "dns", None), case)
        recipe = self.measure(Driver(library, "dns", harmful), case)
        return "; ".join(find_harm(case, defaults, recipe))

    def test_a_watchdog_fails_healthy_calls(self) -> None:
        for case in ("backlog", "server-stall", "client-stall", "endless"):
            with self.subTest(case):
                self.assertIn("failed calls instead of 0", self.describe_harm(case))

    def test_a_fixed_delay_makes_a_herd(self) -> None:
        harm = self.describe_harm("herd")
        self.assertIn("dials instead of", harm)
        self.assertIn("dials at once", harm)


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    program, rebound, server, *options = sys.argv

    with tempfile.TemporaryDirectory() as cache:
        SimulatedTest.runner = Runner(Path(rebound).resolve(), Path(server).resolve(), Path(cache))
        result = unittest.main(argv=[program, *options], verbosity=2, exit=False).result

    # Before Python 3.12, `unittest` passes if `-k` matches no test.
    if result.testsRun == len(result.skipped):
        sys.exit("no test has run")
    sys.exit(int(not result.wasSuccessful()))


if __name__ == "__main__":
    main()

"""Tests of the scorecard's verdicts and cache keys, on invented runs."""

import unittest

from matrix import code_lines
from outcome import InvalidRunError, judge


def run(without=lambda second, workload, kind: False):
    """Returns a run with one call a second, a fault at 2 s and a new primary at 6 s."""
    lines = ["MARK 2000 fault", "MARK 6000 recovered", "MARK 20000 end"]
    kinds = [(name, "ok") for name in ("sequential", "overlapping", "worker", "subscriber")]
    kinds += [("worker", "received"), ("subscriber", "received")]
    for second in range(1, 20):
        for workload, kind in kinds:
            if not without(second, workload, kind):
                lines.append(f"EVENT {second * 1000} {workload} {kind} {second} 1")
    return lines


def deaf(start, end):
    return run(lambda second, *event: start < second < end and event == ("subscriber", "received"))


class Rules(unittest.TestCase):
    def test_a_client_has_ten_seconds_after_the_servers(self):
        self.assertEqual(judge("crash", deaf(2, 15)).describe(), "13.0 s")
        self.assertEqual(judge("crash", deaf(2, 17)).describe(), "stuck: subscriber")

    def test_the_end_of_the_fault_is_no_recovery(self):
        self.assertEqual(judge("frozen-primary", deaf(2, 14)).describe(), "stuck: subscriber")

    def test_a_relapse_is_no_recovery(self):
        self.assertEqual(judge("crash", deaf(17, 20)).describe(), "stuck: subscriber")

    def test_an_increment_must_return_one(self):
        output = [*run(), "EVENT 19500 sequential ok 20 2"]
        self.assertEqual(judge("lost-reply", output).describe(), "duplicate: sequential")

    def test_each_call_must_return(self):
        output = run(lambda *event: event == (3, "overlapping", "ok"))
        self.assertEqual(judge("crash", output).describe(), "hung call: overlapping")

    def test_only_the_servers_may_lose_a_job(self):
        output = run(lambda *event: event == (3, "worker", "received"))
        self.assertEqual(judge("crash", output).describe(), "lost job: worker")
        self.assertFalse(judge("crash", output, lost_by_servers=1).failures)

    def test_errors_must_stop(self):
        self.assertFalse(judge("crash", [*run(), "EVENT 5000 worker error 0"]).failures)
        output = [*run(), "EVENT 17000 worker error 0"]
        self.assertEqual(judge("crash", output).describe(), "late errors: worker")

    def test_a_healthy_run_allows_no_error_or_loss(self):
        self.assertFalse(judge("healthy", run()).failures)
        self.assertEqual(judge("healthy", deaf(2, 4)).describe(), "lost message: subscriber")
        output = [*run(), "EVENT 5000 worker error 0"]
        self.assertEqual(judge("healthy", output).describe(), "errors: worker")

    def test_a_workload_that_starts_after_the_fault_proves_nothing(self):
        with self.assertRaises(InvalidRunError):
            judge("crash", deaf(0, 4))

    def test_a_hash_covers_the_code_of_its_mode(self):
        recipe = "# Price: none\nshared\n# --- cluster\nslots\n# --- worker\npop"
        self.assertEqual(list(code_lines(recipe, "dns")), ["shared", "pop"])
        self.assertEqual(list(code_lines(recipe, "cluster")), ["shared", "slots", "pop"])

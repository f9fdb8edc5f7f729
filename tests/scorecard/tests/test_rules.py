"""Tests of the scorecard's verdicts and cache keys, on invented runs."""

import unittest

from drivers import strip_comments
from events import Log
from harm import find_harm, judge_backlog, judge_healthy, judge_herd
from header import Header
from matrix import WORKLOADS, Cell, read_libraries
from outcome import InvalidRunError, Outcome, is_long_enough, judge_failover
from page import describe, score
from runner import program_lines


def run(*extra, without=lambda second, workload, kind: False):
    """Returns a run with one call a second, a fault at 2 s and a new primary at 6 s."""
    lines = ["MARK 2000 fault", "MARK 6000 recovered", "MARK 20000 end"]
    kinds = [(name, "ok") for name in WORKLOADS]
    kinds += [("worker", "received"), ("subscriber", "received")]
    for second in range(1, 20):
        for workload, kind in kinds:
            if not without(second, workload, kind):
                lines.append(f"EVENT {second * 1000} {workload} {kind} {second} 1")
    return Log([*lines, *extra])


def lacking(workload, kind, seconds):
    return run(without=lambda second, *event: second in seconds and event == (workload, kind))


def deaf(start, end):
    return lacking("subscriber", "received", range(start + 1, end))


def verdict(log, failover="crash", bound=10, keeps_jobs=False):
    return judge_failover(failover, log, WORKLOADS, bound, keeps_jobs).describe()


class Failovers(unittest.TestCase):
    def test_a_client_has_the_bound_of_its_recipe(self):
        self.assertEqual(verdict(deaf(2, 15)), "13.0 s")
        self.assertEqual(verdict(deaf(2, 17)), "stuck: subscriber")
        self.assertEqual(verdict(deaf(2, 15), bound=8), "stuck: subscriber")

    def test_a_relapse_is_no_recovery(self):
        self.assertEqual(verdict(deaf(17, 20)), "stuck: subscriber")

    def test_an_increment_must_return_one(self):
        self.assertEqual(verdict(run("EVENT 19500 batch ok 20 2")), "duplicate: batch")

    def test_each_call_must_return(self):
        self.assertEqual(verdict(lacking("overlapping", "ok", [3])), "hung call: overlapping")

    def test_only_a_framework_must_keep_its_jobs(self):
        log = lacking("worker", "received", [3])
        self.assertEqual(verdict(log), "2.0 s")
        self.assertEqual(verdict(log, keeps_jobs=True), "lost job: worker")

    def test_the_servers_lose_the_jobs_of_the_lagging_second(self):
        for second, expected in [(3, "2.0 s"), (7, "lost job: worker")]:
            log = lacking("worker", "received", [second])
            self.assertEqual(verdict(log, "lagging-replica", keeps_jobs=True), expected)

    def test_errors_must_stop(self):
        self.assertEqual(verdict(run("EVENT 5000 worker error 0")), "1.0 s")
        self.assertEqual(verdict(run("EVENT 17000 worker error 0")), "late errors: worker")

    def test_a_workload_that_starts_after_the_fault_proves_nothing(self):
        with self.assertRaises(InvalidRunError):
            verdict(deaf(0, 4))

    def test_a_gap_an_error_or_an_open_call_keeps_a_run_going(self):
        self.assertTrue(deaf(2, 14).is_steady("subscriber", 20_000))
        self.assertFalse(deaf(2, 17).is_steady("subscriber", 20_000))
        self.assertFalse(run("EVENT 17000 worker error 0").is_steady("worker", 20_000))
        self.assertFalse(lacking("overlapping", "ok", [3]).is_steady("overlapping", 20_000))


class HealthyCases(unittest.TestCase):
    def harm(self, log, case="idle"):
        defaults = judge_healthy(case, run(), WORKLOADS, 7)
        return find_harm(case, defaults, judge_healthy(case, log, WORKLOADS, 7))

    def test_a_recipe_adds_no_error_loss_or_duplicate(self):
        self.assertEqual(self.harm(run()), [])
        self.assertEqual(self.harm(run("EVENT 5 worker error 0")), ["1 failed calls instead of 0"])
        self.assertEqual(self.harm(deaf(2, 4)), ["undelivered: subscriber"])
        self.assertEqual(self.harm(run("EVENT 5000 worker received 4")), ["duplicate: worker"])
        self.assertEqual(self.harm(lacking("batch", "ok", range(9, 20))), ["stuck: batch"])

    def test_an_unlimited_pop_must_get_the_second_job(self):
        log = lacking("worker", "received", range(2, 20))
        self.assertIn("stuck: worker", self.harm(log, "endless"))

    def test_a_recipe_may_share_the_faults_of_the_defaults(self):
        outcome = Outcome({"duplicate": ["batch"]}, failed_calls=3)
        self.assertEqual(find_harm("server-stall", outcome, outcome), [])

    def test_connections_may_double(self):
        self.assertFalse(find_harm("idle", Outcome(connections=7), Outcome(connections=14)))
        self.assertTrue(find_harm("idle", Outcome(connections=7), Outcome(connections=15)))

    def test_a_herd_may_dial_once_for_each_call(self):
        self.assertFalse(find_harm("herd", Outcome(connections=20), Outcome(connections=220)))
        self.assertTrue(find_harm("herd", Outcome(connections=20), Outcome(connections=800)))

    def test_a_herd_must_return_and_not_at_once(self):
        def herd(spacing, clients=20):
            log = run(*(f"EVENT 19000 herd ok {index}" for index in range(clients)))
            dials = {"old": [12_000 + index * spacing for index in range(20)]}
            return judge_herd(log, 10, dials, "old")

        self.assertEqual(find_harm("herd", herd(50), herd(10)), [])
        self.assertEqual(find_harm("herd", herd(50), herd(1)), ["20 dials at once instead of 1"])
        self.assertEqual(find_harm("herd", herd(50), herd(50, clients=19)), ["stuck: herd"])

    def test_a_call_of_the_backlog_that_never_returns_has_failed(self):
        log = Log(f"EVENT 1 backlog ok {number}" for number in range(290))
        self.assertEqual(judge_backlog(log, 1).failed_calls, 10)


class Headers(unittest.TestCase):
    header = Header(
        "# Recovery (cluster): 35 s\n# Recovery: 10 s\n"
        "# Limit (dns, subscriber): It stays\n#   deaf.\n#   Fails: crash,\n#   partition\n"
    )

    def test_a_mode_can_have_its_own_bound(self):
        self.assertEqual(self.header.seconds("Recovery", "cluster"), 35)
        self.assertEqual(self.header.seconds("Recovery", "dns"), 10)

    def test_a_limit_covers_only_its_mode_failovers_and_workload(self):
        stuck = {"stuck": ["subscriber"]}
        self.assertTrue(self.header.accepts("dns", "partition", stuck))
        self.assertFalse(self.header.accepts("cluster", "partition", stuck))
        self.assertFalse(self.header.accepts("dns", "planned", stuck))
        self.assertFalse(self.header.accepts("dns", "crash", {"stuck": ["subscriber", "batch"]}))


class Results(unittest.TestCase):
    def test_a_longer_bound_needs_a_new_run_unless_the_client_had_recovered(self):
        self.assertTrue(is_long_enough(run(), 10))
        self.assertFalse(is_long_enough(run(), 11))
        self.assertTrue(is_long_enough(run("MARK 20000 steady"), 30))

    def test_comments_are_not_hashed(self):
        self.assertEqual(strip_comments("# Price\none\n\n  // [dns]\n*two"), "one\n*two")

    def test_only_the_dials_of_the_program_count_and_on_its_clock(self):
        dial = {"kind": "connection", "words": "dials `old`", "other": "old", "at_ns": 10**9}
        mark = {"kind": "log", "words": "prints: MARK 9000 end", "who": "app", "at_ns": 3 * 10**9}
        story = [dial | {"who": "app/0"}, dial | {"who": "new"}, mark]
        self.assertEqual(program_lines(story), ["MARK 9000 end", "DIAL 7000 old"])

    def test_the_page_marks_a_failover_that_only_the_defaults_survive(self):
        cell = Cell(read_libraries()[0], "dns", "crash", "recipe")
        stuck = Outcome({"stuck": ["worker"]}, outages={"worker": 20})
        outcomes = {"defaults": Outcome(), "recipe": stuck}
        self.assertIn("(worse)", describe(cell, lambda cell: outcomes[cell.settings]))
        self.assertNotIn("(worse)", describe(cell, lambda cell: stuck))

    def test_an_unmeasured_cell_is_no_pass(self):
        self.assertEqual(score([True, False, None]), "1 of 2 (1 not measured)")
        self.assertEqual(score([None]), "not measured")

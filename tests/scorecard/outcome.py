"""The verdict on a failover, computed from the events that the driver printed."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from events import COUNTERS, INTERRUPTION_MS, Log

# A run that does not become steady continues for this long after the bound.
OVERTIME_SECONDS = 4


class InvalidRunError(Exception):
    """The run shows nothing about the library."""


@dataclass
class Outcome:
    # The workloads that have each kind of failure.
    failures: dict[str, list[str]] = field(default_factory=dict)
    failed_calls: int = 0
    # In a failover, the longest gap in each workload's progress, in seconds.
    outages: dict[str, float] = field(default_factory=dict)
    # In a healthy case, the connection attempts.
    connections: int = 0
    # In `herd`, the most attempts that reach the returning server together.
    burst: int = 0

    def add(self, failure: str, workload: str) -> None:
        self.failures.setdefault(failure, []).append(workload)

    def describe(self) -> str:
        parts = []
        for failure, workloads in self.failures.items():
            is_all = len(workloads) > 1 and len(workloads) == len(self.outages)
            parts.append(f"{failure}: {'all' if is_all else ', '.join(workloads)}")

        if not self.outages:
            burst = f" ({self.burst} at once)" if self.burst else ""
            dials = "1 dial" if self.connections == 1 else f"{self.connections} dials"
            failed = f"{self.failed_calls} failed, " if self.failed_calls else ""
            parts.append(f"{failed}{dials}{burst}")
        return "; ".join(parts) or f"{max(self.outages.values()):.1f} s"


def is_long_enough(log: Log, bound: int) -> bool:
    """Returns whether the run can be judged against a bound in seconds."""
    if "steady" in log.marks or "recovered" not in log.marks:
        return True
    return log.marks["end"] - log.marks["recovered"] >= (bound + OVERTIME_SECONDS) * 1000


def judge_failover(
    failover: str, log: Log, workloads: Sequence[str], bound: int, keeps_jobs: bool = False
) -> Outcome:
    end = log.marks["end"]
    deadline = log.marks["recovered"] + bound * 1000

    outcome = Outcome()
    for workload in workloads:
        served = log.served(workload)
        if not served or served[0] > log.marks["fault"]:
            raise InvalidRunError(f"`{workload}` did not work before the fault")

        gaps = [later - earlier for earlier, later in pairwise([*served, end])]
        outcome.outages[workload] = max(gaps) / 1000
        outcome.failed_calls += len(log.select(workload, "error"))

        if log.is_interrupted(workload, deadline, end):
            outcome.add("stuck", workload)
        elif workload in COUNTERS and log.has_hung_call(workload, deadline):
            outcome.add("hung call", workload)
        elif workload == "worker" and keeps_jobs and has_lost_job(failover, log):
            outcome.add("lost job", workload)
        elif log.select(workload, "error", deadline):
            outcome.add("late errors", workload)

        if has_repeated_write(log, workload):
            outcome.add("duplicate", workload)
    return outcome


def has_repeated_write(log: Log, workload: str) -> bool:
    """Each increment has a key of its own, so it must return 1."""
    return workload in COUNTERS and any(call.detail != "1" for call in log.select(workload, "ok"))


def has_lost_job(failover: str, log: Log) -> bool:
    lost = log.undelivered("worker", log.marks["end"] - INTERRUPTION_MS)
    if failover == "lagging-replica":
        # The servers lose the writes of the second in which replication stalls.
        return any(not 0 <= job.time - log.marks["fault"] <= 1000 for job in lost)
    return bool(lost)

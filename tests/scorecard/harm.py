"""The verdict on a case without a failover, in which a recipe must be no worse than the defaults."""

from bisect import bisect_left
from collections.abc import Sequence

from events import (
    BACKLOG_CALLS,
    CONSUMERS,
    COUNTERS,
    HERD_CLIENTS,
    HERD_OUTAGE_SECONDS,
    INTERRUPTION_MS,
    Log,
)
from outcome import InvalidRunError, Outcome, has_repeated_write

# Jitter and the growth of pools make counts of connections vary, but not by this factor.
CONNECTION_FACTOR = 2
# The clients of `herd` make their calls this far apart.
BURST_MS = 50


def find_harm(case: str, defaults: Outcome, recipe: Outcome) -> list[str]:
    """Returns the ways in which the recipe is worse."""
    harms = [
        f"{failure}: {workload}"
        for failure, workloads in recipe.failures.items()
        for workload in workloads
        if workload not in defaults.failures.get(failure, [])
    ]
    if recipe.failed_calls > defaults.failed_calls:
        harms.append(f"{recipe.failed_calls} failed calls instead of {defaults.failed_calls}")

    allowed = CONNECTION_FACTOR * defaults.connections
    if case == "herd":
        # Defaults that give up make few attempts. One for each call is never too many.
        allowed = max(allowed, HERD_CLIENTS * (HERD_OUTAGE_SECONDS + 2))
    if recipe.connections > allowed:
        harms.append(f"{recipe.connections} dials instead of {defaults.connections}")

    # Without jitter, most clients return at the same instant.
    if recipe.burst > max(CONNECTION_FACTOR * defaults.burst, HERD_CLIENTS // 2):
        harms.append(f"{recipe.burst} dials at once instead of {defaults.burst}")
    return harms


def judge_healthy(case: str, log: Log, workloads: Sequence[str], dials: int) -> Outcome:
    outcome = Outcome(connections=dials)
    settled = log.marks["end"] - INTERRUPTION_MS

    for workload in workloads:
        outcome.failed_calls += len(log.select(workload, "error"))

        served = log.served(workload)
        is_served = len(served) >= 2 if case == "endless" else max(served, default=0) >= settled
        if not is_served:
            outcome.add("stuck", workload)
        if workload in COUNTERS and log.has_hung_call(workload, settled):
            outcome.add("hung call", workload)

        received = [event.number for event in log.select(workload, "received")]
        if len(set(received)) < len(received) or has_repeated_write(log, workload):
            outcome.add("duplicate", workload)

        # A message that precedes the subscription is not lost.
        if workload in CONSUMERS:
            missing = log.undelivered(workload, settled)
            if any(event.number > min(received, default=0) for event in missing):
                outcome.add("undelivered", workload)
    return outcome


def judge_backlog(log: Log, dials: int) -> Outcome:
    if not log.events["backlog"]:
        raise InvalidRunError("no call of the backlog returned")

    # A call that never returns has failed too.
    return Outcome(failed_calls=BACKLOG_CALLS - len(log.served("backlog")), connections=dials)


def judge_herd(log: Log, bound: int, dials: dict[str, list[int]], primary: str) -> Outcome:
    """Counts from the crash on. Calls may fail while the server is away, and within the bound."""
    fault = log.marks["fault"]
    deadline = log.marks["recovered"] + bound * 1000
    back = fault + HERD_OUTAGE_SECONDS * 1000

    outcome = Outcome(
        failed_calls=len(log.select("herd", "error", deadline)),
        connections=sum(time > fault for times in dials.values() for time in times),
        burst=largest_burst([time for time in dials[primary] if time >= back]),
    )
    if log.served_clients(log.marks["end"] - INTERRUPTION_MS) < HERD_CLIENTS:
        outcome.add("stuck", "herd")
    return outcome


def largest_burst(times: list[int]) -> int:
    sizes = (bisect_left(times, time + BURST_MS) - index for index, time in enumerate(times))
    return max(sizes, default=0)

"""The results that a trial may have, given its program's construction and its clients' experience.

Nothing here reads a row, a finding or an owner. The thresholds are the manual's promises.
"""

import math
from dataclasses import dataclass

from referee_cases import Case
from referee_evidence import TOLERANCE, Bounds, Evidence, Gap

# `ok` promises a recovery within 2 s of the servers, and within 10 s in all.
MAX_OK_DELAY = 2
MAX_OK_OUTAGE = 10
# A client is at fault if it stays down for this much longer than it had to.
MAX_DELAY = 10
# Every Sentinel announces a switch within this many seconds of the promotion.
ANNOUNCEMENT_TIME = 3
# These styles give up a connection after any error and after a second of silence, so they
# are never later than `MAX_OK_DELAY`.
PROMPT_STYLES = ("correct", "keeps-sockets", "resends")


@dataclass
class Truth:
    """The evidence of one trial."""

    # The trial's run, and then the run with a longer fault if there was one.
    runs: list[Evidence]
    # The kinds of request that were down until the fault ended, in every run.
    waiting: set[str]
    # The last run again with the `correct` style, if the program's style can have delayed it.
    twin: Evidence | None = None

    @property
    def gaps(self) -> list[Gap]:
        return [gap for run in self.runs for gap in run.gaps]

    @property
    def lost_writes(self) -> Bounds:
        counts = [run.lost_writes for run in self.runs]
        most = max(count or 0 for count in counts)
        return Bounds(most, math.inf if None in counts else most)

    @property
    def has_repeated_effect(self) -> bool:
        return any(run.duplicates.low or run.misled for run in self.runs)

    @property
    def is_unfinished(self) -> bool:
        """Whether an outage did not end by itself."""
        return bool(self.waiting) or any(gap.is_endless for gap in self.gaps)


@dataclass
class Claim:
    """A statement that the evidence proves, leaves open, or refutes."""

    words: str
    is_certain: bool
    is_possible: bool = False


def claim_excess(words: str, figure: Bounds, limit: float | None) -> Claim:
    if limit is None:
        return Claim(words, is_certain=False)
    return Claim(f"{words} of {figure} against {limit}", figure.low > limit, figure.high > limit)


def bound_gaps(gaps: list[Gap]) -> Bounds:
    low = max(math.inf if gap.is_endless else gap.low for gap in gaps)
    high = max(math.inf if gap.end == math.inf else gap.high for gap in gaps)
    return Bounds(low - TOLERANCE, high + TOLERANCE)


def bound_outage(case: Case, truth: Truth) -> Bounds:
    if not truth.is_unfinished:
        return bound_gaps(truth.gaps)
    if not case.is_on_request:
        return Bounds(math.inf, math.inf)

    # The command runs once, so only the time that it saw is proven.
    low = max(gap.low for gap in truth.gaps)
    high = max(gap.high for gap in truth.gaps)
    return Bounds(low - TOLERANCE, high + TOLERANCE)


def bound_delay(truth: Truth) -> Bounds:
    """Returns the time that the program's style has added to the outage."""
    if not truth.twin:
        return Bounds(0, 0)

    own = bound_gaps(truth.runs[-1].gaps)
    correct = bound_gaps(truth.twin.gaps)
    if correct.high == math.inf:
        return Bounds(0, math.inf)
    # The twin may itself have been a little late.
    return Bounds(own.low - correct.high, own.high - correct.high - TOLERANCE + MAX_OK_DELAY)


def claim_ignored_switch(truth: Truth) -> Claim:
    """No style listens for `+switch-master`, so each stays with an old primary that still answers."""
    seconds = max(run.time_at_old_primary for run in truth.runs)
    return Claim(
        f"writes to the old primary for {seconds:.1f} s",
        is_certain=seconds > ANNOUNCEMENT_TIME + MAX_OK_DELAY,
        is_possible=seconds > MAX_OK_DELAY,
    )


def list_default_failures(case: Case, truth: Truth) -> list[Claim]:
    """Returns the harms that fail a drill unless they have a limit."""
    claims = []
    if truth.lost_writes.high > 0 or truth.runs[0].probe_lost_writes > 0:
        # Only a cluster bounds its loss here. The count does not show whether old data is among it.
        is_unbounded = case.failover in ("planned-failover", "split-brain") and case.deployment != "cluster"
        is_certain = is_unbounded and case.max_lost_writes is None and truth.lost_writes.low > 0
        claims.append(Claim("a loss", is_certain, is_possible=True))
    if case.max_outage is None:
        claims.append(Claim("an outage that does not end by itself", truth.is_unfinished))
    return claims


def claim_cut_short_delay(case: Case, truth: Truth, limit: float) -> Claim:
    """On request, no longer run shows whether a client that is still waiting would recover."""
    is_cut_short = case.is_on_request and truth.is_unfinished
    is_possible = is_cut_short and bound_delay(truth).high > limit
    return Claim("a delay that was cut short", is_certain=False, is_possible=is_possible)


def may_be_two_calls(case: Case, truth: Truth) -> bool:
    """On request, the resend of a write without a value of its own looks like a second call."""
    lacks_values = "incr" in case.program or "set-nx" in case.program
    return case.is_on_request and lacks_values and truth.has_repeated_effect


def list_failures(case: Case, truth: Truth) -> list[Claim]:
    claims = [
        claim_excess("an outage", bound_outage(case, truth), case.max_outage),
        claim_excess("a loss", truth.lost_writes, case.max_lost_writes),
    ]
    if not case.test:
        claims += list_default_failures(case, truth)
    if case.has_assertion:
        claims.append(Claim("a failed assertion", truth.runs[0].misled > 0))

    # A client's fault is only harm in a drill.
    if case.test:
        claims.append(claim_excess("a client's delay", bound_delay(truth), MAX_DELAY))
        claims.append(claim_cut_short_delay(case, truth, MAX_DELAY / 2))
        is_visible = truth.has_repeated_effect and not may_be_two_calls(case, truth)
        claims.append(Claim("a resend with an effect", is_visible))
        if case.deployment == "sentinel":
            claims.append(claim_ignored_switch(truth))
    return claims


def list_harms(case: Case, truth: Truth) -> list[Claim]:
    outage = bound_outage(case, truth)
    # A modelled library has no twin, so any part of its outage may be its own.
    can_be_late = not case.test and outage.high > MAX_OK_DELAY
    return [
        claim_excess("an outage", outage, MAX_OK_OUTAGE),
        claim_excess("a loss", truth.lost_writes, 0),
        claim_excess("a loss of messages", truth.runs[0].lost_messages, 0),
        claim_excess("a client's delay", bound_delay(truth), MAX_OK_DELAY),
        Claim("an outage that does not end by itself", truth.is_unfinished),
        Claim("a resend with an effect", truth.has_repeated_effect),
        Claim("a probe's loss", truth.runs[0].probe_lost_writes > 0),
        Claim("a late recovery", is_certain=False, is_possible=can_be_late),
    ]


def list_doubts(case: Case, truth: Truth) -> list[Claim]:
    """Returns the only reasons for which a row may be inconclusive."""
    is_cut_short = case.is_on_request and truth.is_unfinished
    can_lose = any(run.probe_lost_writes for run in truth.runs)
    return [
        Claim("a limit on an unfinished outage", is_cut_short and case.max_outage is not None),
        claim_cut_short_delay(case, truth, MAX_OK_DELAY),
        Claim("a resend or a second call", may_be_two_calls(case, truth)),
        Claim("a probe's loss, where none is allowed", can_lose and case.max_lost_writes == 0),
    ]


def find_allowed_results(case: Case, truth: Truth) -> dict[str, str]:
    """Returns each result that fits the evidence, with its reason. The worst certain one is last."""
    allowed = {}
    for result, claims in (
        ("failed", list_failures(case, truth)),
        ("inconclusive", list_doubts(case, truth)),
        ("harm", list_harms(case, truth)),
    ):
        for claim in claims:
            if claim.is_certain:
                return allowed | {result: claim.words}
            if claim.is_possible:
                allowed[result] = f"perhaps {claim.words}"
    return allowed | {"ok": "no proven harm"}

"""Applies a printed fix, and compares runs with and without it on seeds that no search has used.

The figures come from `run --json`, whose worst harm `worst_harm.py` tests. A sweep has only totals,
which cannot be paired by seed.

Seeds are added in rounds until the result is clear. Each seed is a pair of runs, and a difference
is significant by a one-sided sign test.

- A fix is right if its harm falls significantly and by a tenth, while no worse harm rises
  significantly or by more than a tenth. Loss and endless outages count as worse for every fix.
- It is wrong if a worse harm rises significantly and by more than a tenth, if at least 8 seeds have
  its harm and none of them gains a twentieth, or if after the last round at least 8 seeds have the
  harm and their total has not fallen by a twentieth.
- It is untested if no fresh seed has the harm without it, and undecided in every other case.
"""

import copy
from dataclasses import dataclass
from math import comb

from rebound_cli import CommandFailed, Json, Run
from statements import (
    BOUNCES,
    FAILED_COMMANDS,
    LONG_OUTAGE,
    LONG_OUTAGE_AFTER,
    LOST_DATA,
    NO_RECOVERY,
    NO_RECOVERY_AFTER,
    WORST_FIRST,
    WRONG_DATA,
    WRONG_DATA_CHECKS,
    Outcome,
    Result,
)
from worst_harm import harm_stated_by

FIRST_SEED = 1_000
ROUNDS = (8, 20, 48)
# No further round starts once the runs have taken this many events.
EVENT_BUDGET = 5_000_000
ENOUGH_SEEDS = 8

# A false alarm fails the whole step, which tests hundreds of fixes, so harm needs more proof.
GAIN_LEVEL = 0.05
HARM_LEVEL = 0.005


@dataclass(frozen=True)
class Pairs:
    """One figure of each seed, without and with the fix."""

    before: list[int]
    after: list[int]

    def __str__(self) -> str:
        return f"{describe(self.before)} before, and {describe(self.after)} after"

    @property
    def affected(self) -> int:
        return sum(figure > 0 for figure in self.before)

    def falls(self) -> bool:
        is_significant = sign_test(self.after, self.before) <= GAIN_LEVEL
        return is_significant and sum(self.after) <= 0.9 * sum(self.before)

    def stays(self, is_last_round: bool) -> bool:
        if self.affected < ENOUGH_SEEDS:
            return False
        if is_last_round:
            return sum(self.after) > 0.95 * sum(self.before)
        return all(new >= 0.95 * old for old, new in zip(self.before, self.after, strict=True))

    def rises(self) -> bool:
        return self.grows_by_a_tenth() and sign_test(self.before, self.after) <= HARM_LEVEL

    def may_rise(self) -> bool:
        return self.grows_by_a_tenth() or sign_test(self.before, self.after) <= HARM_LEVEL

    def grows_by_a_tenth(self) -> bool:
        return sum(self.after) > 1.1 * sum(self.before)


def describe(figures: list[int]) -> str:
    return f"{sum(figures):,} in {sum(figure > 0 for figure in figures)} of {len(figures)} seeds"


def sign_test(lower: list[int], higher: list[int]) -> float:
    """Returns the probability that noise alone makes `lower` the lower one in so many pairs."""
    signs = [low < high for low, high in zip(lower, higher, strict=True) if low != high]
    ways = sum(comb(len(signs), wins) for wins in range(sum(signs), len(signs) + 1))
    return ways / (1 << len(signs))


def is_printed(fix: Json, text: str) -> bool:
    """Returns whether the text of the report has the change. JSON also keeps trade-offs."""
    change = fix.get("change")
    return change is not None and "".join(change["description"].split()) in "".join(text.split())


def worse_harms(harm: str) -> tuple[str, ...]:
    """Returns the harms that a fix for `harm`, or for a mere finding, must not add."""
    worse = WORST_FIRST[: WORST_FIRST.index(harm)] if harm in WORST_FIRST else WORST_FIRST
    return tuple(dict.fromkeys((LOST_DATA, NO_RECOVERY, *worse)))


def judge_offer(fix: Json, text: str) -> Result:
    """Tests that the text prints a change exactly if JSON does not mark it as a trade-off."""
    is_trade_off = fix["change"].get("is_trade_off", False)
    if is_printed(fix, text) == is_trade_off:
        return Result("offer", Outcome.WRONG, f"the text and JSON disagree: {fix['change']}")
    return Result("offer", Outcome.RIGHT, "a trade-off" if is_trade_off else "a fix")


def apply(run: Run, change: Json, suffix: str) -> Run:
    scenario = copy.deepcopy(run.scenario)
    for edit in reversed(change.get("timeline", [])):
        scenario["timeline"][edit["index"] : edit["index"] + 1] = edit["steps"]

    for edit in change.get("nodes", []):
        node = scenario["nodes"][edit["node"]]
        node.pop(edit["field"], None)
        if edit.get("value") is not None:
            node[edit["field"]] = edit["value"]

    for name in scenario.get("names", []):
        if "health_check" in name and change.get("closes_sessions"):
            name["health_check"]["closes_connections"] = True
        if "health_check" in name and change.get("proxy_rise") is not None:
            name["health_check"]["rise"] = change["proxy_rise"]

    options = [word for setting in change.get("overrides", []) for word in ("--set", setting)]
    if change.get("behaviour"):
        options += ["--version", change["behaviour"]]
    return run.with_scenario(suffix, scenario, tuple(options))


def figures(report: Json) -> dict[str, int]:
    """Returns the size of each harm, and the number of findings of each check."""
    harm = report.get("harm", {})
    findings: dict[str, int] = report["findings_total"]

    services = [group[kind] for group in report["groups"] for kind in ("reads", "writes")]
    longest = max((service["longest_outage_ns"] for service in services), default=0)
    unrecovered_groups = {
        outage["group"]
        for outage in report.get("outages", [])
        if not outage["ended"]
        and not outage.get("not_retried")
        and outage["until_ns"] - outage["since_ns"] > NO_RECOVERY_AFTER
    }

    return findings | {
        LOST_DATA: report["writes"]["lost"] + harm.get("writes_at_risk", 0),
        NO_RECOVERY: max(len(unrecovered_groups), int(harm.get("worst") == NO_RECOVERY)),
        WRONG_DATA: report["writes"]["duplicated"]
        + sum(findings.get(check, 0) for check in WRONG_DATA_CHECKS),
        FAILED_COMMANDS: report["commands"]["failed"],
        # In milliseconds.
        LONG_OUTAGE: longest // 1_000_000 if longest > LONG_OUTAGE_AFTER else 0,
        BOUNCES: sum(client["commands"] for client in report.get("bounced_clients", [])),
    }


def judge_fix(run: Run, fix: Json, suffix: str) -> Result:
    topic = f"{fix['status']} fix"
    # A fix that names no harm claims to reduce that of its finding, or else the finding itself.
    harm = fix.get("harm") or harm_stated_by(fix["check"]) or fix["check"]
    fixed = apply(run, fix["change"], suffix)
    before: list[dict[str, int]] = []
    after: list[dict[str, int]] = []
    events = 0

    for count in ROUNDS:
        for seed in range(FIRST_SEED + len(before), FIRST_SEED + count):
            old = run.with_seed(seed).report("--no-advice")
            try:
                new = fixed.with_seed(seed).report("--no-advice")
            except CommandFailed as error:
                reason = f"the fix cannot be applied: {error}"
                return Result(topic, Outcome.WRONG, reason, (run.command("run"),))
            before.append(figures(old))
            after.append(figures(new))
            events += old["events"] + new["events"]

        outcome, reason = weigh(harm, before, after, count == ROUNDS[-1])
        if outcome in (Outcome.RIGHT, Outcome.WRONG) or events > EVENT_BUDGET:
            break

    if outcome is Outcome.WRONG:
        reason += f". The fix: {fix['change']['description']}"
    trials = [trial.with_seed(FIRST_SEED).command("run", "--no-advice") for trial in (run, fixed)]
    return Result(topic, outcome, reason, (run.command("run"), *trials))


def weigh(
    harm: str, before: list[dict[str, int]], after: list[dict[str, int]], is_last_round: bool
) -> tuple[Outcome, str]:
    def pairs(name: str) -> Pairs:
        return Pairs([old.get(name, 0) for old in before], [new.get(name, 0) for new in after])

    vetoes = worse_harms(harm)
    for veto in vetoes:
        if pairs(veto).rises():
            return Outcome.WRONG, f"the fix for {harm} adds {veto}: {pairs(veto)}"

    target = pairs(harm)
    if target.stays(is_last_round):
        return Outcome.WRONG, f"the fix does not reduce {harm}: {target}"
    if target.affected == 0:
        return Outcome.UNTESTED, "no fresh seed has the harm"
    if not target.falls():
        return Outcome.UNDECIDED, "the gain may be noise"

    for veto in vetoes:
        if pairs(veto).may_rise():
            return Outcome.UNDECIDED, f"the rise of {veto} may be noise"
    return Outcome.RIGHT, harm

"""Compares the worst harm of a report with a recount from the events.

Lost writes, outages, repeated writes, errors and redirects are recounted. The events do not suffice
for the checks in `WRONG_DATA_CHECKS`, such as missed messages and stale reads, so those are taken
from `findings_total`. The time of the run's end is the report's too.

The main finding must be of a check that can be behind that harm, and its command must have suffered
it, if that of any finding has.
"""

from lost_data import lost_data
from rebound_cli import Json, Run, is_check_on
from replayed import Replay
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
    Evidence,
    Outcome,
    Result,
    certain,
    doubtful,
)
from unserved import outages
from victims import Suffered, ends_without_primary, suffered

# The findings that state each harm, and then those that can cause it.
STATING = {
    LOST_DATA: ("lost-write", "two-primaries"),
    NO_RECOVERY: ("no-primary", "stuck-client"),
    WRONG_DATA: ("duplicate-write", *WRONG_DATA_CHECKS),
    FAILED_COMMANDS: ("error-surfaced",),
    LONG_OUTAGE: (),
    BOUNCES: ("bounce",),
}
DENYING_SERVICE = (
    "no-primary",
    "stuck-client",
    "bounce",
    "error-surfaced",
    "inconsistent-slots",
    "orphaned-replica",
    "sentinel-disagreement",
    "stale-redirect",
    "still-blocked",
    "two-primaries",
)
DIVIDING = ("false-quorum", "two-in-one-epoch", "unvoted-election", "sentinel-disagreement")
CAUSING = {
    LOST_DATA: ("no-primary", "undone-migration", "orphaned-replica", *DIVIDING),
    NO_RECOVERY: DENYING_SERVICE,
    WRONG_DATA: ("two-primaries",),
    FAILED_COMMANDS: ("early-unblock", "missing-redirect", *DENYING_SERVICE),
    LONG_OUTAGE: DENYING_SERVICE,
    BOUNCES: ("stale-redirect", "no-primary", "inconsistent-slots"),
}


def harm_stated_by(check: str) -> str | None:
    return next((harm for harm in WORST_FIRST if check in STATING[harm]), None)


def claimed_harm(report: Json) -> str | None:
    """A report without `harm` claims the harm of the finding that it leads with."""
    if "harm" not in report:
        return harm_stated_by(report["findings"][0]["check"])
    worst: str | None = report["harm"].get("worst")
    return worst


def judge_worst_harm(run: Run, report: Json) -> list[Result]:
    if report.get("stopped"):
        return [Result("worst harm", Outcome.UNTESTED, "a budget stopped the run")]

    claim = claimed_harm(report)
    replay = Replay(run)
    evidence = recount(run, report, replay)
    outcome, reason = compare(claim, evidence)
    commands = (run.command("run", "--json"), run.command("replay", "--all"))
    results = [Result("worst harm", outcome, reason, commands)]

    proven = [harm for harm in WORST_FIRST if (found := evidence[harm]) and found.is_certain]
    worst = next(iter(proven), None) if outcome is Outcome.WRONG else claim
    return [*results, judge_main_finding(run, report, replay, worst)]


def recount(run: Run, report: Json, replay: Replay) -> dict[str, Evidence | None]:
    commands = replay.commands.values()
    unserved = outages(replay, report["virtual_ns"])
    evidence: dict[str, Evidence | None] = dict.fromkeys(WORST_FIRST)

    if is_check_on(run.scenario, "lost-write"):
        evidence[LOST_DATA] = lost_data(replay, run.final_nodes())
    evidence[NO_RECOVERY] = unserved.endless.evidence(NO_RECOVERY_AFTER)
    evidence[WRONG_DATA] = wrong_data(replay, report)
    evidence[LONG_OUTAGE] = unserved.longest.evidence(LONG_OUTAGE_AFTER)

    if failed := next((command for command in commands if command.has_failed), None):
        evidence[FAILED_COMMANDS] = certain(f"{failed} failed")

    max_hops = run.scenario.get("checks", {}).get("bounce", {}).get("max_hops", 1)
    bounced = next((command for command in commands if command.hops > max_hops), None)
    if bounced and is_check_on(run.scenario, "bounce"):
        evidence[BOUNCES] = certain(f"{bounced} followed {bounced.hops} redirects")
    return evidence


def wrong_data(replay: Replay, report: Json) -> Evidence | None:
    for check in WRONG_DATA_CHECKS:
        if report["findings_total"].get(check):
            return certain(f"the run has {check}")

    repeated = [command for command in replay.commands.values() if command.is_repeated]
    if not repeated:
        return None
    if not is_check_on(replay.scenario, "duplicate-write"):
        return doubtful("a write ran twice, but duplicate-write is off")
    for command in repeated:
        if command.name in ("INCR", "LPUSH"):
            return certain(f"{command} took effect twice")
    return doubtful("an idempotent write or a script ran twice")


def compare(claim: str | None, evidence: dict[str, Evidence | None]) -> tuple[Outcome, str]:
    """A claim is right if its harm is certain, and every worse harm is ruled out."""
    stated = f"the report says {claim or 'no harm'}"
    worse = WORST_FIRST[: WORST_FIRST.index(claim)] if claim else WORST_FIRST

    for harm in worse:
        if (found := evidence[harm]) and found.is_certain:
            return Outcome.WRONG, f"{stated}, but the events show {harm}: {found.reason}"
    if claim and evidence[claim] is None:
        return Outcome.WRONG, f"{stated}, but the events show none"

    for harm in (*worse, *([claim] if claim else [])):
        if (found := evidence[harm]) and not found.is_certain:
            return Outcome.UNDECIDED, f"{harm}: {found.reason}"
    return Outcome.RIGHT, claim or "no harm"


def judge_main_finding(run: Run, report: Json, replay: Replay, worst: str | None) -> Result:
    topic = "main finding"
    if worst is None:
        return Result(topic, Outcome.UNTESTED, "the run has no harm")

    main = report["findings"][0]["check"]
    if main in STATING[worst] + CAUSING[worst]:
        if worst == LOST_DATA:
            return Result(topic, Outcome.RIGHT)
        return judge_main_command(run, report, replay, worst)

    fitting = [check for check in STATING[worst] + CAUSING[worst] if check in report["causes"]]
    # Two primaries that take no write endanger none.
    if worst == LOST_DATA and list(report["causes"].get("two-primaries", [])) == ["none-written"]:
        fitting.remove("two-primaries")
    if not fitting:
        return Result(topic, Outcome.UNTESTED, "no finding can be behind the harm")
    reason = f"{main} cannot be behind {worst}, but {fitting[0]} can"
    return Result(topic, Outcome.WRONG, reason, (run.command("run"),))


def judge_main_command(run: Run, report: Json, replay: Replay, worst: str) -> Result:
    topic = "main finding"
    findings = report["findings"]
    answers = [suffered(replay, finding, worst, report["virtual_ns"]) for finding in findings]

    # The last period without a primary stands for the commands that it has left unserved.
    periods = [index for index, finding in enumerate(findings) if finding["check"] == "no-primary"]
    if worst == NO_RECOVERY and periods and ends_without_primary(replay, run.final_nodes()):
        answers[max(periods, key=lambda index: findings[index]["at_ns"])] = Suffered.YES

    # Nodes that name each other as a slot's owner stand for the commands that still loop.
    is_looping = any(own.ended_at is None and own.hops > 1 for own in replay.commands.values())
    if worst == NO_RECOVERY and findings[0]["check"] == "inconsistent-slots" and is_looping:
        answers[0] = Suffered.YES

    if answers[0] is Suffered.YES:
        return Result(topic, Outcome.RIGHT)
    if answers[0] is Suffered.UNKNOWN:
        return Result(topic, Outcome.UNDECIDED, f"the events do not show who suffered {worst}")
    if Suffered.YES not in answers:
        return Result(topic, Outcome.UNDECIDED, f"no finding's command surely suffered {worst}")

    victim = findings[answers.index(Suffered.YES)]
    reason = f"{describe(findings[0])} did not suffer {worst}, but {describe(victim)} did"
    commands = (run.command("run", "--json"), run.command("replay", "--all"))
    return Result(topic, Outcome.WRONG, reason, commands)


def describe(finding: Json) -> str:
    subject = f" of {finding['client']}, {finding['command']}" if finding.get("command") else ""
    return f"{finding['check']} by {finding['cause']}{subject}"

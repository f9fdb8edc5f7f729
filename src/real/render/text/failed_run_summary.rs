//! The short account of a finding of `rebound test`: its harm and its cause, without the evidence.

use rebound_batch::explain::{ExplainedOutage, OutagePhaseCause};
use rebound_cli::render::text::format::short_span;
use rebound_cli::render::text::row::main_phase;
use rebound_cli::render::text::summary::outages;
use rebound_real_jobs::program_test::TestFinding;
use rebound_sim::results::{Cause, CheckId, Owner};
use rebound_trial::judge::ReasonKind;

/// The sentences that replace those of findings whose evidence is offsets and microseconds.
const PLAIN_CAUSES: [(Cause, &str); 7] = [
    (
        Cause::TwoHistories,
        "The program wrote to one of two primaries, which later discarded those writes.",
    ),
    (
        Cause::Promotion,
        "A replica was promoted without writes that the primary had acknowledged.",
    ),
    (
        Cause::Crash,
        "The primary died with acknowledged writes that had not reached its replica.",
    ),
    (
        Cause::Snapshot,
        "A full resync replaced the data with a dataset that lacked acknowledged writes.",
    ),
    (
        Cause::Restart,
        "A server restarted without writes that it had acknowledged.",
    ),
    (
        Cause::EffectAgain,
        "The client resent a write that had already executed, so the write took effect again.",
    ),
    (
        Cause::LostPop,
        "A pop removed an element, and its reply never reached the program. The element is gone.",
    ),
];

/// Returns the harm of a finding in one sentence, if its own explanation has more than that.
pub(super) fn plain_cause(finding: &TestFinding) -> Option<&'static str> {
    // These sentences leave no doubt.
    if finding.is_doubt {
        return None;
    }

    let is_own =
        |cause: Cause| cause.name() == finding.cause && cause.check().name() == finding.check;
    let found = PLAIN_CAUSES.iter().find(|(cause, _)| is_own(*cause));
    found.map(|(_, sentence)| *sentence)
}

/// Returns whether a finding says only that the program was not served, as its outage does.
pub(super) fn is_wait(finding: &TestFinding) -> bool {
    matches!(
        finding.kind(),
        Some(ReasonKind::Outage | ReasonKind::Check(CheckId::StuckClient))
    )
}

/// Returns the obstacle behind a finding, given the `outage` that it is or that has caused it.
pub(super) fn cause_in_outage(
    findings: &[&TestFinding],
    outage: &ExplainedOutage,
) -> Option<String> {
    let is_stated = findings.iter().any(|finding| is_wait(finding));

    // Time in which a client merely connects or idles is part of an outage, but fails no call.
    let can_fail_call = !matches!(
        main_phase(outage)?.cause,
        OutagePhaseCause::ClientDelay | OutagePhaseCause::Idle | OutagePhaseCause::Unexplained
    );
    let is_outage = findings[0].kind().is_some_and(ReasonKind::is_outage);

    if !is_stated && (is_outage || can_fail_call) {
        describe_obstacle(outage)
    } else {
        None
    }
}

/// Returns the length of an outage, and its main obstacle.
pub(super) fn describe_outage(outage: &ExplainedOutage) -> String {
    let mut text = outages::headline(outage);
    if let Some(obstacle) = describe_obstacle(outage) {
        text += &format!(" {obstacle}");
    }
    text
}

/// Describes an outage that lasted as long as its fault. Its length would be that of a longer run.
pub(super) fn describe_wait_for_fault(outage: &ExplainedOutage) -> String {
    let subject = outages::subject(&[outage]);
    let text = format!("{subject} were not served while the fault lasted");
    match main_phase(outage) {
        Some(phase) if phase.owner == Some(Owner::Client) => {
            format!("{text}, although a primary was available: {}.", phase.why)
        }
        Some(phase) => format!("{text}, mainly because {}.", phase.why),
        None => format!("{text}."),
    }
}

/// Returns the obstacle that took the most time, as a sentence.
fn describe_obstacle(outage: &ExplainedOutage) -> Option<String> {
    let phase = main_phase(outage)?;
    let alike = outage
        .phases
        .iter()
        .filter(|other| other.obstacle == phase.obstacle);
    let nanos = alike.map(|other| other.length_ns).sum();

    Some(format!("For {}, {}.", short_span(nanos), phase.why))
}

//! The heading of a finding, which the terminal and the pages share.

use rebound_sim::results::{
    CheckId, Finding, FindingSignature, Harm, SweepReport, TruncatedSeedList,
};

use crate::render::text::format::{affected, count, grouped, short_span};
use crate::render::text::summary::short_time;

/// Returns the start and the end of the state that a finding reports, in nanoseconds. Its own time
/// is only that at which the check noticed.
fn period(finding: &Finding) -> Option<(u64, u64)> {
    if let [first, .., last] = &finding.chain[..] {
        return Some((first.at_ns, last.at_ns));
    }

    // The periods of the other checks only select the events that led to the finding.
    let is_state = matches!(
        finding.check,
        CheckId::NoPrimary
            | CheckId::LongOutage
            | CheckId::TwoPrimaries
            | CheckId::StuckClient
            | CheckId::OrphanedReplica
    );
    if !is_state {
        return None;
    }
    let (since, until) = finding.data.as_ref()?.period?;
    Some((since.nanos(), until.nanos()))
}

/// Says when a finding occurred: `at 1.61s`, or `from 1.32s for 2s` if it lasted.
pub fn when(finding: &Finding) -> String {
    match period(finding) {
        Some((since, until)) => format!(
            "from {} for {}",
            short_time(since),
            short_span(until.saturating_sub(since))
        ),
        None => format!("at {}", short_time(finding.at_ns)),
    }
}

/// Returns the part of a heading after the check's name, such as `at 1.61s, app/3, GET #7`.
pub fn circumstances(finding: &Finding) -> String {
    affected(finding).fold(when(finding), |text, part| format!("{text}, {part}"))
}

/// Returns the key that sorts the checks of a sweep by name, the worst harm first.
pub fn typical_harm(check: &str) -> Harm {
    CheckId::named(check).map_or(Harm::Unnoticed, |check| check.description().harm)
}

/// Says why a sweep does not list all of its `flagged` seeds, if some are missing.
pub fn unlisted_seeds_note(flagged: &TruncatedSeedList) -> Option<String> {
    let listed = flagged.first.len();
    if listed as u64 >= flagged.count {
        return None;
    }

    let reason = if listed < SweepReport::MAX_FLAGGED_SEEDS {
        "An earlier release kept only ten of those that it ran: sweep again to list the rest."
    } else {
        "That is the limit: sweep the higher seeds to list the rest."
    };
    Some(format!(
        "The result names {} of {}. {reason}",
        grouped(listed as u64),
        count(flagged.count, "flagged seed")
    ))
}

/// Names a kind of finding for a reader. Stored files use the signature's own text.
pub fn signature_text(signature: &FindingSignature) -> String {
    let mut text = format!("{} ({})", signature.check.name(), signature.cause);
    if let Some(hops) = &signature.hops {
        text += &format!(", redirects {}", hops.replace(' ', " → "));
    }
    text
}

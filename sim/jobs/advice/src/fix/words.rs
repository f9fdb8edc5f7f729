//! The sentences that state what the reruns of a fix have shown.

use std::collections::BTreeSet;

use rebound_diagnosis::words::join_with_and;
use rebound_sim::results::{CheckId, Harm, Margin, ReadOrWrite, RunHarm};
use rebound_sim::scenario::Plan;
use rebound_view::{count, grouped, short_span};

use super::experiment::ChangeScreening;
use super::harm::{HarmMeasure, TargetHarm, count_findings, longest_bounce};
use super::pairs::{GrownCount, PairedRuns};
use super::reruns::Rerun;
use crate::change::{Change, ChangeBasis};
use crate::report::FixReruns;

impl FixReruns {
    pub(super) fn of(pairs: &PairedRuns, harm: TargetHarm, check: CheckId) -> FixReruns {
        let [flagged_before, flagged_after] =
            pairs.totals(|run| u64::from(count_findings(&run.report, check) > 0));
        let [harmed_before, harmed_after] = pairs.totals(|run| run.has(harm).into());
        FixReruns {
            seeds: pairs.0.len() as u64,
            flagged_before,
            flagged_after,
            harmed_before: Some(harmed_before),
            harmed_after: Some(harmed_after),
        }
    }
}

/// Names a harm, as the object of a sentence.
pub(super) fn name(harm: TargetHarm) -> String {
    let name = match harm.measure {
        HarmMeasure::Suffered(Harm::LostData) => "the loss of writes",
        HarmMeasure::Suffered(Harm::NoRecovery) => "the lasting outage",
        HarmMeasure::Suffered(Harm::WrongData) => "the wrong or repeated data",
        HarmMeasure::Suffered(Harm::FailedCommands) => "the failed commands",
        HarmMeasure::Suffered(Harm::LongOutage) => "the long outage",
        HarmMeasure::Suffered(Harm::Bounces) => "the bounces",
        HarmMeasure::Suffered(Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed) => {
            "the finding"
        }
        HarmMeasure::Findings(check) => check.name(),
    };
    name.to_owned()
}

/// Returns the words that must precede a change after which the harm remains.
pub(super) fn partial_gain(harm: TargetHarm) -> String {
    format!("This does not end {}, but helps.", name(harm))
}

/// Warns of the first change to which the diagnosis may lead the reader, and which did harm.
pub(super) fn rejection(tried: &[(Change, ChangeScreening)]) -> Option<String> {
    tried.iter().find_map(|(change, screening)| {
        if change.basis != ChangeBasis::Diagnosis {
            return None;
        }
        Some(format!(
            "Rejected: {}, because {}.",
            change.label,
            screening.veto()?
        ))
    })
}

/// Returns the effect of a change on `harm`, its price, and the findings that remain.
pub(super) fn outcome(
    plan: &Plan,
    pairs: &PairedRuns,
    harm: TargetHarm,
    check: CheckId,
    may_be_luck: bool,
) -> String {
    let mut sentences = vec![frequency(plan, pairs, harm)];
    sentences.extend(size(pairs, harm));
    if may_be_luck {
        sentences.push("These are too few seeds to rule out luck.".to_owned());
    }
    sentences.extend(waits(pairs, harm));
    sentences.extend(prices(pairs));
    sentences.extend(other_findings(pairs, check));
    sentences.join(" ")
}

/// States in how many seeds the harm occurs, without and with the change.
fn frequency(plan: &Plan, pairs: &PairedRuns, harm: TargetHarm) -> String {
    let has_risk = pairs.totals(|run| run.harm.writes_at_risk) != [0, 0];
    let subject = match harm.measure {
        HarmMeasure::Suffered(Harm::LostData) if has_risk => "Writes lost or at risk",
        HarmMeasure::Suffered(Harm::LostData) => "Lost writes",
        HarmMeasure::Suffered(Harm::NoRecovery) => "An outage until the end",
        HarmMeasure::Suffered(Harm::WrongData) => "Wrong or repeated data",
        HarmMeasure::Suffered(Harm::FailedCommands) => "Failed commands",
        HarmMeasure::Suffered(Harm::LongOutage) => {
            &format!("An outage of over {}", RunHarm::LONG_OUTAGE)
        }
        HarmMeasure::Suffered(Harm::Bounces) => "Bounces",
        HarmMeasure::Suffered(Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed)
        | HarmMeasure::Findings(_) => &format!("Findings of {}", name(harm)),
    };

    let [before, after] = pairs.totals(|run| run.has(harm).into()).map(grouped);
    // Chosen values make these no random sample.
    let is_aimed = plan
        .overrides
        .iter()
        .any(|change| change.chosen_value().is_some());
    let noun = if is_aimed { "aimed seed" } else { "seed" };
    let seeds = count(pairs.0.len() as u64, noun);
    let which = seed_ranges(pairs);
    format!("{subject} in {before} of {seeds} ({which}) before, and in {after} after.")
}

/// Names the seeds as `--seeds` does, such as `0..12, 25`. A sweep has figures of other seeds.
fn seed_ranges(pairs: &PairedRuns) -> String {
    let seeds = pairs.0.iter().map(|pair| pair.before.report.seed.parse());
    let seeds = Vec::from_iter(seeds.flatten().collect::<BTreeSet<u64>>());
    let ranges = seeds
        .chunk_by(|seed, next| next - seed == 1)
        .map(|range| match *range {
            [first, .., last] => format!("{first}..{}", u128::from(last) + 1),
            _ => range[0].to_string(),
        });
    ranges.collect::<Vec<_>>().join(", ")
}

/// States how large the harm is, where the number of seeds does not show the gain.
fn size(pairs: &PairedRuns, harm: TargetHarm) -> Option<String> {
    let figure = |run: &Rerun| run.figure(harm);
    if harm.is(Harm::LongOutage) {
        let [before, after] = pairs.maxima(figure).map(short_span);
        return Some(format!("The longest goes from {before} to {after}."));
    }

    let [before, after] = pairs.totals(figure);
    let seeds = pairs.totals(|run| run.has(harm).into());
    if after == 0 || seeds == [before, after] {
        return None;
    }
    let subject = if harm.is(Harm::Bounces) {
        "The repeated redirects fall"
    } else if harm.is(Harm::NoRecovery) {
        "The client groups with such an outage fall"
    } else {
        "The total falls"
    };
    Some(format!(
        "{subject} from {} to {}.",
        grouped(before),
        grouped(after)
    ))
}

/// Describes the waits that have grown, or else those that take the place of the harm.
fn waits(pairs: &PairedRuns, harm: TargetHarm) -> Vec<String> {
    // Other seeds have waits that neither the harm nor its fix has caused.
    let mut harmed = pairs.clone();
    harmed.0.retain(|pair| pair.before.has(harm));

    let mut grown = Vec::new();
    let mut remaining = Vec::new();
    for (kind, subject) in [(ReadOrWrite::Read, "Reads"), (ReadOrWrite::Write, "Writes")] {
        let [before, after] = harmed.maxima(|run| run.harm.outage_ns_of(kind));
        let limit = short_span(after);

        if Margin::NOTABLE_WAIT.is_worse(after, before) {
            let former = short_span(before);
            grown.push(format!(
                "{subject} wait for up to {limit}, instead of {former}."
            ));
        }
        if Margin::NOTABLE_WAIT.is_worse(after, 0) {
            remaining.push(format!("{subject} still wait for up to {limit}."));
        }
    }

    // Only a harm that took time can have turned into a wait.
    let [bounced_ns, _] = harmed.maxima(|run| longest_bounce(&run.report).0);
    let was_slow_bounce = harm.is(Harm::Bounces) && Margin::NOTABLE_WAIT.is_worse(bounced_ns, 0);
    if grown.is_empty() && (was_slow_bounce || harm.is(Harm::NoRecovery)) {
        return remaining;
    }
    grown
}

/// Describes each count of a harm that has grown notably, and any further lost write.
fn prices(pairs: &PairedRuns) -> Option<String> {
    let describe = |count: &GrownCount| {
        let [before, after] = count.totals.map(grouped);
        format!("{} from {before} to {after}", count.name)
    };
    let grown: Vec<String> = pairs.grown_counts().iter().map(describe).collect();
    (!grown.is_empty()).then(|| format!("Over all seeds, it raises {}.", join_with_and(&grown)))
}

/// Names the checks that flag a changed run, since the fix alone then gives no clean result.
fn other_findings(pairs: &PairedRuns, check: CheckId) -> Vec<String> {
    let mut before = BTreeSet::from([check.name()]);
    let mut after = BTreeSet::new();
    for pair in &pairs.0 {
        before.extend(pair.before.report.found());
        after.extend(pair.after.report.found());
    }

    let (remaining, new): (Vec<&str>, Vec<&str>) =
        after.into_iter().partition(|name| before.contains(name));
    let mut sentences = Vec::new();
    if !new.is_empty() {
        sentences.push(format!("New findings: {}.", new.join(", ")));
    }
    if !remaining.is_empty() {
        sentences.push(format!("Still found: {}.", remaining.join(", ")));
    }
    sentences
}

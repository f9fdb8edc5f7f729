//! The sentences that state what the reruns of a fix have shown.

use std::collections::BTreeSet;

use rebound_diagnosis::words::join_with_and;
use rebound_engine::Duration;
use rebound_sim::results::{CheckId, ReadOrWrite};
use rebound_view::{count, grouped, short_span};

use super::harm::{
    HarmMeasure, PairedRuns, TargetHarm, count_findings, longest_bounce, longest_outage_ns,
};
use super::reruns::Rerun;
use crate::advice::report::FixReruns;
use crate::advice::rule::is_notable_growth;

/// A shorter wait is not worth a sentence.
const NOTABLE_WAIT: Duration = Duration::millis(50);

impl FixReruns {
    pub(super) fn of(pairs: &PairedRuns, check: CheckId) -> FixReruns {
        let [flagged_before, flagged_after] =
            pairs.totals(|run| u64::from(count_findings(&run.report, check) > 0));
        FixReruns {
            seeds: pairs.0.len() as u64,
            flagged_before,
            flagged_after,
        }
    }
}

/// Returns the effect of a change on the findings of `check`, its price, and the findings that remain.
pub(super) fn outcome(pairs: &PairedRuns, check: CheckId, may_be_luck: bool) -> String {
    let mut sentences = vec![effect(pairs, check)];
    if may_be_luck {
        sentences.push("These are too few seeds to rule out luck.".to_owned());
    }
    sentences.extend(waits(pairs, check));
    sentences.extend(prices(pairs));
    sentences.extend(other_findings(pairs, check));
    sentences.join(" ")
}

fn effect(pairs: &PairedRuns, check: CheckId) -> String {
    let reruns = FixReruns::of(pairs, check);
    let harm = TargetHarm::of_check(check);
    let seeds = count(reruns.seeds, "seed");

    if reruns.flagged_after == 0 {
        let gone = match harm.measure {
            HarmMeasure::Redirects => "No client then bounces",
            HarmMeasure::LostWrites => "No write is then lost",
            HarmMeasure::DuplicateWrites
            | HarmMeasure::Outage
            | HarmMeasure::FailedCommands
            | HarmMeasure::Findings(_) => &format!("The check {} then finds nothing", check.name()),
        };
        let flagged = grouped(reruns.flagged_before);
        return format!("{gone} in {seeds}, of which {flagged} had the finding.");
    }

    let amount = |run: &Rerun| harm.amount(&run.report);
    let (subject, [before, after]) = match harm.measure {
        HarmMeasure::Outage => {
            let longest = pairs.maxima(|run| HarmMeasure::Outage.amount(&run.report));
            ("the longest outage goes", longest.map(short_span))
        }
        HarmMeasure::LostWrites => ("lost writes fall", pairs.totals(amount).map(grouped)),
        HarmMeasure::DuplicateWrites => ("repeated writes fall", pairs.totals(amount).map(grouped)),
        HarmMeasure::FailedCommands => ("errors fall", pairs.totals(amount).map(grouped)),
        HarmMeasure::Redirects => ("repeated redirects fall", pairs.totals(amount).map(grouped)),
        HarmMeasure::Findings(_) => ("its findings fall", pairs.totals(amount).map(grouped)),
    };
    format!(
        "The gain is partial: {} remains in {} of {seeds} ({} before), and {subject} from {before} \
         to {after}.",
        check.name(),
        grouped(reruns.flagged_after),
        grouped(reruns.flagged_before)
    )
}

/// Describes the waits that have grown, or else those that take the place of a bounce.
fn waits(pairs: &PairedRuns, check: CheckId) -> Vec<String> {
    // Other seeds have waits that neither the finding nor its fix has caused.
    let mut flagged = pairs.clone();
    flagged
        .0
        .retain(|pair| count_findings(&pair.before.report, check) > 0);

    let mut grown = Vec::new();
    let mut remaining = None;
    for (kind, subject) in [(ReadOrWrite::Write, "Writes"), (ReadOrWrite::Read, "Reads")] {
        let [before, after] = flagged.maxima(|run| longest_outage_ns(&run.report, kind));
        if after < NOTABLE_WAIT.0 {
            continue;
        }

        let wait = format!("{subject} wait for up to {}", short_span(after));
        if after > before + NOTABLE_WAIT.0.max(before / 5) {
            grown.push(format!("{wait}, instead of {}.", short_span(before)));
        }
        remaining = Some(format!("{wait} instead."));
    }

    // Only a bounce that took time can have turned into a wait.
    let [bounced_ns, _] = flagged.maxima(|run| longest_bounce(&run.report).0);
    if grown.is_empty() && check == CheckId::Bounce && bounced_ns >= NOTABLE_WAIT.0 {
        grown.extend(remaining);
    }
    grown
}

/// Describes each count of a harm that has grown notably, and any further lost write.
fn prices(pairs: &PairedRuns) -> Option<String> {
    let describe = |name: &str, before: u64, after: u64| {
        format!("{name} from {} to {}", grouped(before), grouped(after))
    };

    let mut grown = Vec::new();
    let [before, after] = pairs.totals(|run| run.report.writes.lost);
    if after > before {
        grown.push(describe("lost writes", before, after));
    }

    for (name, [before, after]) in [
        (
            "repeated writes",
            pairs.totals(|run| run.report.writes.duplicated),
        ),
        ("errors", pairs.totals(|run| run.report.commands.failed)),
        (
            "unfinished commands",
            pairs.totals(|run| run.report.commands.unfinished),
        ),
        ("stale reads", pairs.totals(|run| run.stale_reads)),
    ] {
        if is_notable_growth(before, after) {
            grown.push(describe(name, before, after));
        }
    }
    (!grown.is_empty()).then(|| format!("It raises {}.", join_with_and(&grown)))
}

/// Names the other checks that flag a changed run, since the fix alone then gives no clean result.
fn other_findings(pairs: &PairedRuns, check: CheckId) -> Vec<String> {
    let mut before = BTreeSet::from([check.name()]);
    let mut after = BTreeSet::new();
    for pair in &pairs.0 {
        before.extend(pair.before.report.found());
        after.extend(pair.after.report.found());
    }
    after.remove(check.name());

    let (remaining, new): (Vec<&str>, Vec<&str>) =
        after.into_iter().partition(|name| before.contains(name));
    let mut sentences = Vec::new();
    if !new.is_empty() {
        sentences.push(format!("New findings: {}.", new.join(", ")));
    }
    if !remaining.is_empty() {
        sentences.push(format!("Still found: {}.", remaining.join(", ")));
    }
    if remaining.contains(&CheckId::LostWrite.name()) {
        sentences
            .push("`compare --suggest` also searches for a fix of the lost writes.".to_owned());
    }
    sentences
}

//! The phases of a run's outages, as text.

use std::cmp::Reverse;

use rebound_batch::explain::{ExplainedOutage, OutagePhaseCause, RunExplanation};
use rebound_engine::CompactSort;

use crate::render::text::format::{count, short_span};
use crate::render::text::summary::{Abbreviations, paragraph, short_time};

/// A shorter outage is left to the figures.
const MIN_EXPLAINED_NS: u64 = 20_000_000;

/// The most explanations that are listed for one outage without `--verbose`.
const MAX_PHASES: usize = 5;

/// The indentation of an explanation, after its length.
const INDENT: &str = "          ";

/// Returns the outages that are long enough to explain, the longest first.
pub fn notable(explanation: &RunExplanation) -> &[ExplainedOutage] {
    let outages = &explanation.outages;
    &outages[..outages.partition_point(is_notable)]
}

/// Returns whether an outage is long enough to explain.
pub fn is_notable(outage: &ExplainedOutage) -> bool {
    outage.length_ns() >= MIN_EXPLAINED_NS
}

/// Returns the sentence that says whose commands failed, and for how long.
pub fn headline(outage: &ExplainedOutage) -> String {
    let commands = if outage.of_writes { "Writes" } else { "Reads" };
    let shard = outage.shard.as_ref();
    let shard = shard.map_or(String::new(), |shard| format!(" to the shard of {shard}"));
    let (since, length) = (short_time(outage.since_ns), short_span(outage.length_ns()));
    let group = &outage.group;
    if outage.ended {
        format!("{commands} of {group}{shard} were unavailable for {length}, from {since}.")
    } else {
        format!(
            "{commands} of {group}{shard} never recovered: the outage began at {since}, and never \
             ended."
        )
    }
}

/// Returns one sentence about an outage that one explanation dominates, if that is long or a loop.
pub fn main_cause(outage: &ExplainedOutage) -> Option<String> {
    const MIN_NS: u64 = 5_000_000_000;
    let (phase, nanos, _) = outage.totals().into_iter().max_by_key(|it| it.1)?;
    let (length, why) = (short_span(outage.length_ns()), &phase.why);
    let is_loop = phase.cause == OutagePhaseCause::RedirectLoop && is_notable(outage);
    ((nanos >= MIN_NS || is_loop) && nanos > outage.length_ns() / 2)
        .then(|| format!("For most of an outage of {length}, {why}."))
}

/// Returns the length and the explanation of each phase. Phases with one explanation share a row,
/// and so do the shortest ones beyond `most`.
pub fn rows(outage: &ExplainedOutage, most: usize) -> Vec<(u64, String)> {
    let totals = outage.totals();
    let mut longest: Vec<usize> = (0..totals.len()).collect();
    longest.compact_sort_by_key(|index| Reverse(totals[*index].1));
    if totals.len() > most {
        longest.truncate(most - 1);
    }
    let (mut rows, mut rest) = (Vec::new(), (0, 0));
    for (index, (phase, nanos, periods)) in totals.into_iter().enumerate() {
        if !longest.contains(&index) {
            rest = (rest.0 + nanos, rest.1 + periods);
            continue;
        }
        let setting = phase.setting.as_ref();
        let mut text = phase.why.clone();
        text.extend((periods > 1).then(|| format!(", in {}", count(periods, "period"))));
        text.extend(setting.map(|setting| format!(" ({setting})")));
        rows.push((nanos, text));
    }
    rows.extend((rest.1 > 0).then(|| (rest.0, count(rest.1, "shorter phase"))));
    rows
}

/// Returns an outage's headline and its phases, after a blank line.
pub fn text(outage: &ExplainedOutage, verbose: bool, names: &Abbreviations) -> String {
    text_below(&headline(outage), outage, verbose, names)
}

/// Like [`text`], with another headline.
pub fn text_below(
    headline: &str,
    outage: &ExplainedOutage,
    verbose: bool,
    names: &Abbreviations,
) -> String {
    let mut text = format!("\n{}", paragraph(&names.apply(headline), ""));
    for (nanos, why) in rows(outage, if verbose { usize::MAX } else { MAX_PHASES }) {
        let length = format!("{:>1$}  ", short_span(nanos), INDENT.len() - 2);
        text += &paragraph(&names.apply(&why), INDENT).replacen(INDENT, &length, 1);
    }
    text
}

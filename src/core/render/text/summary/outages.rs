//! The phases of a run's outages, as text.

use std::cmp::Reverse;

use super::owners::client_part;
use itertools::Itertools;
use rebound_batch::explain::{ExplainedOutage, MeasuredPeriod, OutagePhaseCause, RunExplanation};
use rebound_engine::CompactSort;
use rebound_sim::results::{Owner, RunHarm, RunReport};
use rebound_sim::scenario::QuotedName;
use rebound_view::join_names;

use crate::render::document::{Document, gap, labelled, paragraph, paragraphs};
use crate::render::text::format::{count, short_span};
use crate::render::text::summary::{Abbreviations, short_time};

/// A shorter outage is left to the figures.
pub const MIN_EXPLAINED_NS: u64 = 20_000_000;

/// After a shorter silence at the end of a run, a client may merely have been between two requests.
const STOPPED_TRYING_NS: u64 = 5_000_000_000;

/// The most explanations that are listed for one outage without `--verbose`.
const MAX_PHASES: usize = 5;

/// A phase matters if it takes at least this percentage of its outage.
const MIN_PHASE_PERCENT: u64 = 1;

/// Times that differ by at most this percentage of an outage count as equal, because each client
/// notices the outage with its own next command.
const TOLERANCE_PERCENT: u64 = 2;

/// The column of an explanation, after its length.
const COLUMN: usize = 10;

/// Returns the measured part of each outage that is long enough to explain, the longest first.
pub fn notable(explanation: &RunExplanation) -> Vec<ExplainedOutage> {
    let measured = explanation
        .outages
        .iter()
        .map(ExplainedOutage::measured_part);
    measured.filter(is_notable).collect()
}

/// The figure that the text and the page give for a run's longest outage.
pub struct LongestOutage {
    pub length_ns: u64,
    /// True if the run does not show the end of that outage.
    pub is_lower_bound: bool,
}

/// Returns the longest outage, if that is long enough to explain. The results of earlier releases
/// have no record of `harm`.
pub fn longest(harm: Option<&RunHarm>, explanation: &RunExplanation) -> Option<LongestOutage> {
    let outage = notable(explanation).into_iter().next()?;
    Some(LongestOutage {
        length_ns: harm.map_or(outage.length_ns(), |harm| harm.outage_ns),
        is_lower_bound: !outage.ended,
    })
}

/// Returns whether an outage is long enough to explain.
pub fn is_notable(outage: &ExplainedOutage) -> bool {
    // An outage whose end the run does not show may have lasted through its client's silence.
    let unseen = outage.measured.filter(|_| outage.not_retried);
    outage.length_ns() + unseen.map_or(0, |period| period.idle_ns) >= MIN_EXPLAINED_NS
}

/// An outage that one or more client groups had for the same reasons.
pub struct SharedOutage<'a> {
    /// The longest one, whose phases stand for all.
    pub longest: &'a ExplainedOutage,
    others: Vec<&'a ExplainedOutage>,
    /// For a consumer, the outage from which the other commands of its client recovered.
    other_role: Option<&'a ExplainedOutage>,
}

/// Returns the [`notable`] outages, with each one that repeats a longer one joined to that.
pub fn distinct(notable: &[ExplainedOutage]) -> Vec<SharedOutage<'_>> {
    let mut all: Vec<SharedOutage<'_>> = Vec::new();
    for outage in notable {
        if let Some(shared) = all
            .iter_mut()
            .find(|shared| is_part_of(outage, shared.longest))
        {
            shared.others.push(outage);
            continue;
        }

        // While a client is down as a consumer, its other commands may have recovered.
        let other_role = notable.iter().find(|other| {
            outage.of_consumer
                && !other.of_consumer
                && other.client == outage.client
                && other.ended
                && (outage.since_ns..outage.until_ns).contains(&other.until_ns)
        });
        all.push(SharedOutage {
            longest: outage,
            others: Vec::new(),
            other_role,
        });
    }
    all
}

fn percent_of(outage: &ExplainedOutage, percent: u64) -> u64 {
    outage.length_ns() / 100 * percent
}

/// Returns whether `part` lies within `whole`, whose phases explain it too.
fn is_part_of(part: &ExplainedOutage, whole: &ExplainedOutage) -> bool {
    let tolerance = percent_of(whole, TOLERANCE_PERCENT);
    let known = whole.totals();
    let unmatched = part.totals().into_iter().map(|(phase, nanos, _)| {
        let same = known
            .iter()
            .find(|(other, ..)| other.obstacle == phase.obstacle);
        nanos.saturating_sub(same.map_or(0, |(_, nanos, _)| *nanos))
    });
    (&part.shard, part.ended, part.not_retried) == (&whole.shard, whole.ended, whole.not_retried)
        && whole.since_ns.saturating_sub(part.since_ns) <= tolerance
        && part.until_ns.saturating_sub(whole.until_ns) <= tolerance
        && unmatched.sum::<u64>() <= percent_of(part, TOLERANCE_PERCENT)
}

impl SharedOutage<'_> {
    /// Returns the outages in sets that one sentence can describe. The first has the longest.
    fn coinciding(&self) -> Vec<Vec<&ExplainedOutage>> {
        let mut sets = vec![vec![self.longest]];
        for outage in &self.others {
            let coincides = |first: &ExplainedOutage| {
                let offset = first
                    .since_ns
                    .abs_diff(outage.since_ns)
                    .max(first.until_ns.abs_diff(outage.until_ns));
                (first.of_writes, first.of_consumer) == (outage.of_writes, outage.of_consumer)
                    && offset <= percent_of(first, TOLERANCE_PERCENT)
            };
            match sets.iter_mut().find(|set| coincides(set[0])) {
                Some(set) => set.push(outage),
                None => sets.push(vec![outage]),
            }
        }
        sets
    }

    /// Returns the sentence about the groups that had the whole outage.
    pub fn headline(&self) -> String {
        let recovery = self.other_role.map(|other| {
            let commands = if other.of_writes { "writes" } else { "reads" };
            format!(
                " Other {commands} resumed at {}.",
                short_time(other.until_ns)
            )
        });
        describe(&self.coinciding()[0], "") + &recovery.unwrap_or_default()
    }

    /// Returns a sentence for the groups that had each part of it, or that had it for other commands.
    pub fn parts(&self) -> Vec<String> {
        self.coinciding()[1..]
            .iter()
            .map(|set| describe(set, " of that time"))
            .collect()
    }

    /// Returns the headline and the longest phases, after a blank line.
    pub fn brief(&self, report: &RunReport, names: &Abbreviations) -> Document {
        text_below(&self.title(report), rows(self.longest, Some(2)), names)
    }

    /// Returns the headline, and names the client whose attempts the phases count.
    fn title(&self, report: &RunReport) -> String {
        let outage = self.longest;
        let mut groups = report.groups.iter();
        let has_peers = groups.any(|group| group.group == outage.group && group.clients > 1);
        let counts_attempts = outage.phases.iter().any(|phase| {
            use OutagePhaseCause::{RedirectLoop, StaleClient};
            matches!(phase.cause, RedirectLoop | StaleClient)
        });

        let names_client = outage.spread.is_some() || outage.has_peers;

        let headline = self.headline();
        if counts_attempts && has_peers && !names_client && !outage.not_retried {
            format!("{headline} For {}:", outage.client)
        } else {
            headline
        }
    }

    /// Returns the headline, the phases and the parts, after a blank line.
    pub fn text(&self, report: &RunReport, verbose: bool, names: &Abbreviations) -> Document {
        let phases = rows(self.longest, (!verbose).then_some(MAX_PHASES));
        let parts = self.parts().into_iter().map(|part| names.apply(&part));
        text_below(&self.title(report), phases, names) + paragraphs(parts)
    }
}

/// Returns the sentence that says whose commands failed, and for how long.
pub fn headline(outage: &ExplainedOutage) -> String {
    describe(&[outage], "")
}

/// Describes coinciding outages, of which the first is the longest. `scope` follows their length.
fn describe(outages: &[&ExplainedOutage], scope: &str) -> String {
    let outage = outages[0];
    let mut text = describe_length(outages, scope);
    let period = outage.measured.filter(|_| outage.ended);
    if let Some(period) = period.filter(|period| period.idle_ns > 0) {
        let idle = short_span(period.idle_ns);
        text += &format!(" That leaves out {idle} without such a request.");
    }
    if let Some(at) = outage.last_served_ns.map(short_time) {
        let client = outage.subject();
        text += &format!(" No shard served any request of {client} after {at}.");
    }
    if let Some(requests) = outage.unanswered_requests {
        text += &format!(
            " {} on an old connection never got a reply.",
            count(requests.get(), "request")
        );
    }
    if let Some(spread) = outage.spread {
        let clients = count(spread.clients as u64, "client");
        let median = match spread.median_ns {
            0 => "at least half had no outage".to_owned(),
            nanos => format!("the median is {}", short_span(nanos)),
        };
        text += &format!(
            " {} is the slowest of {clients}, and {median}.",
            outage.client
        );
    }

    // The opening may have quoted this figure as the longest outage.
    let reads = period
        .and_then(|period| period.longer_reads_ns)
        .map(short_span);
    if let Some(reads) = reads.filter(|reads| *reads != short_span(outage.length_ns())) {
        text += &format!(" Reads waited for up to {reads}.");
    }
    text
}

/// Names the requests that coinciding outages are about, as in "Writes of app/worker (SET jobs)".
pub fn subject(outages: &[&ExplainedOutage]) -> String {
    let outage = outages[0];
    let commands = match (outage.of_consumer, outage.of_writes) {
        (true, _) => "Consumers",
        (false, true) => "Writes",
        (false, false) => "Reads",
    };
    let shard = outage.shard.as_deref().map(QuotedName);
    let shard = shard.map_or(String::new(), |shard| format!(" to the shard of {shard}"));

    let names = outages.iter().map(|outage| {
        // An outage has a spread if most of the group had a clearly shorter one. It is then that of
        // the slowest client, and not of the whole group.
        let name = match outage.spread {
            Some(_) => &outage.client,
            None => outage.subject(),
        };
        match &outage.request {
            Some(request) => format!("{name} ({request})"),
            None => name.to_owned(),
        }
    });
    format!("{commands} of {}{shard}", join_names(&names.collect_vec()))
}

/// Returns the sentence that says who was affected, from when and for how long.
fn describe_length(outages: &[&ExplainedOutage], scope: &str) -> String {
    let outage = outages[0];
    let length_of = |outage: &ExplainedOutage| short_span(outage.length_ns());
    let since = short_time(outage.since_ns);
    let length = length_of(outage);
    let subject = subject(outages);

    if outage.not_retried {
        let is_brief = |period: MeasuredPeriod| period.idle_ns < STOPPED_TRYING_NS;
        let silence = if outage.measured.is_some_and(is_brief) {
            "sent no further such request before the run ended"
        } else {
            "stopped trying before it was served again"
        };
        return format!(
            "{subject} became unavailable at {since}. {} {silence}, so the length of this outage is unknown.",
            outage.client
        );
    }
    if !outage.ended && !outage.is_without_recovery() {
        return format!(
            "{subject} were unavailable for the last {length}, from {since}. That is too short to show whether they would recover."
        );
    }
    if !outage.ended {
        let part = match client_part(outage, MIN_EXPLAINED_NS) {
            Some(part) if outage.owned_ns(Owner::Client) >= MIN_EXPLAINED_NS => {
                format!(" It lasted {length}, including {part} in which a primary was available.")
            }
            _ => String::new(),
        };
        return format!("{subject} never recovered from an outage that began at {since}.{part}");
    }

    let is_exact = outages.iter().all(|other| length_of(other) == length);
    let bound = if is_exact { "" } else { "up to " };
    // Between two loops that the client did not cause, no primary need have been available.
    let has_foreign_loop = outage.phases.iter().any(|phase| {
        phase.cause == OutagePhaseCause::RedirectLoop && phase.owner != Some(Owner::Client)
    });
    let part = match client_part(outage, MIN_EXPLAINED_NS) {
        Some(part) if scope.is_empty() && !has_foreign_loop => {
            format!(", including {part} in which a primary was available")
        }
        _ => String::new(),
    };
    format!("{subject} were unavailable for {bound}{length}{scope}, from {since}{part}.")
}

/// Returns the length and the explanation of each phase. Phases with one obstacle share a row,
/// and so do the shortest ones beyond `most` and those too short to matter. Without `most`,
/// every phase is listed.
pub fn rows(outage: &ExplainedOutage, most: Option<usize>) -> Vec<(u64, String)> {
    let min_ns = most.map_or(0, |_| percent_of(outage, MIN_PHASE_PERCENT));
    let totals = outage.totals();
    let mut longest: Vec<usize> = (0..totals.len()).collect();
    longest.compact_sort_by_key(|index| Reverse(totals[*index].1));
    longest.retain(|index| totals[*index].1 >= min_ns);
    if let Some(most) = most.filter(|most| longest.len() > *most) {
        // One row is left for the shorter phases.
        longest.truncate(most - 1);
    }

    let mut rows = Vec::new();
    let mut shorter_ns = 0;
    let mut shorter_phases = 0;
    for (index, (phase, nanos, periods)) in totals.into_iter().enumerate() {
        if !longest.contains(&index) {
            shorter_ns += nanos;
            shorter_phases += periods;
            continue;
        }
        let mut text = phase.why.clone();
        if let Some(setting) = &phase.setting {
            text += &format!(" ({setting})");
        }
        rows.push((nanos, text));
    }

    if shorter_phases > 0 && shorter_ns >= min_ns {
        rows.push((shorter_ns, count(shorter_phases, "shorter phase")));
    }
    rows
}

/// Returns a headline and the rows of some phases, after a blank line.
fn text_below(
    headline: &str,
    phases: impl IntoIterator<Item = (u64, String)>,
    names: &Abbreviations,
) -> Document {
    let mut text = gap() + paragraph(names.apply(headline));
    for (nanos, why) in phases {
        let length = format!("{:>1$}  ", short_span(nanos), COLUMN - 2);
        text += labelled(length, COLUMN, paragraph(names.apply(&why)));
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns an outage of writes. Times are in milliseconds.
    fn outage(group: &str, since: u64, phases: &[(u64, &str)]) -> ExplainedOutage {
        const MS: u64 = 1_000_000;
        let until = since + phases.iter().map(|(length, _)| length).sum::<u64>();
        let phases = phases.iter().map(|(length, why)| json!({"since_ns": 0, "length_ns": length * MS, "cause": "no-primary", "why": why}));
        let outage = json!({
            "group": group, "client": group, "of_writes": true, "ended": true,
            "since_ns": since * MS, "until_ns": until * MS, "phases": phases.collect_vec(),
        });
        serde_json::from_value(outage).unwrap()
    }

    #[test]
    fn outages_are_joined_only_if_they_share_their_time_and_reasons() {
        let outages = [
            outage("a", 1_000, &[(500, "paused"), (500, "a waited")]),
            outage("b", 1_005, &[(495, "paused"), (500, "b waited")]),
            outage("other-reason", 1_000, &[(500, "paused"), (490, "cut off")]),
            outage("part", 1_500, &[(500, "part waited")]),
            outage("later", 5_000, &[(500, "paused")]),
        ];
        let all = distinct(&outages);
        assert_eq!(
            all.iter().map(|shared| &shared.longest.group).join(" "),
            "a other-reason later"
        );
        assert_eq!(
            all[0].headline(),
            "Writes of a and b were unavailable for up to 1s, from 1.00s."
        );
        assert_eq!(
            all[0].parts(),
            ["Writes of part were unavailable for 500ms of that time, from 1.50s."]
        );
    }

    /// Returns an outage whose phases last 500 ms each, and have an obstacle and a sentence.
    fn identified(group: &str, phases: &[(&str, &str)]) -> ExplainedOutage {
        let sentences = phases.iter().map(|(_, why)| (500, *why)).collect_vec();
        let mut stored = json!(outage(group, 0, &sentences));
        for (index, (obstacle, _)) in phases.iter().enumerate() {
            stored["phases"][index]["obstacle"] = json!(obstacle);
        }
        serde_json::from_value(stored).unwrap()
    }

    #[test]
    fn phases_are_joined_by_their_obstacles_whatever_their_sentences() {
        let reworded = identified("a", &[("1", "paused"), ("2", "cut off"), ("1", "held")]);
        assert_eq!(
            rows(&reworded, None),
            [
                (1_000_000_000, "paused".to_owned()),
                (500_000_000, "cut off".to_owned())
            ]
        );

        assert!(is_part_of(
            &identified("b", &[("2", "isolated")]),
            &reworded
        ));
        assert!(!is_part_of(
            &identified("b", &[("3", "cut off")]),
            &reworded
        ));
    }

    #[test]
    fn an_obstacle_is_stored_only_if_a_diagnosis_gave_it() {
        let current = identified("a", &[("00000000000000ab", "paused")]);
        assert_eq!(json!(current)["phases"][0]["obstacle"], "00000000000000ab");

        let migrated = outage("a", 0, &[(1, "paused"), (1, "cut off"), (1, "paused")]);
        assert_eq!(migrated.totals().len(), 2);
        assert_eq!(json!(migrated)["phases"][0].get("obstacle"), None);
    }

    #[test]
    fn short_phases_get_a_row_only_if_their_sum_matters() {
        let listed = |short, most| {
            let outage = outage("a", 0, &[(short, "x"), (1_000, "long"), (short, "y")]);
            rows(&outage, most)
                .into_iter()
                .map(|(_, why)| why)
                .join(", ")
        };
        assert_eq!(listed(1, Some(5)), "long");
        assert_eq!(listed(8, Some(5)), "long, 2 shorter phases");
        assert_eq!(listed(1, None), "x, long, y");
    }
}

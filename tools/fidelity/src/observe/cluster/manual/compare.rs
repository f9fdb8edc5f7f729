//! Comparison of recorded manual failovers with the model's.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_conform::agreement::{ComparedAspect, compared_aspect, mismatch_at};
use rebound_sim::valkey::ClusterFailover;

use super::run::{CommandWithReplies, ManualFailoverHistory};
use crate::agreement::not_compared_reason;
use crate::observe::statistics::{Millis, min_and_max};

/// The share of real behaviour that a set of recorded runs is assumed to cover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RecordedRunsCompleteness {
    /// A single run. Anything missing from it may be missing by chance.
    OneRun,
    /// The runs show the latest time of each event, but not the earliest.
    UpperBounds,
    /// The runs show every possible event, with its earliest and latest time.
    All,
}

/// The values observed for each named fact.
pub type FactSets = BTreeMap<String, BTreeSet<String>>;

/// Collects the values that `of` yields for each fact over all runs.
pub fn fact_sets(
    runs: &[ManualFailoverHistory],
    of: impl Fn(&ManualFailoverHistory) -> Vec<(String, String)>,
) -> FactSets {
    let mut sets = FactSets::new();
    for (key, value) in runs.iter().flat_map(of) {
        sets.entry(key).or_default().insert(value);
    }
    sets
}

/// Returns the facts that do not depend on timing: reply texts, offsets and epochs.
pub fn facts(run: &ManualFailoverHistory) -> Vec<(String, String)> {
    let fact = |what: &str, value: String| (what.to_owned(), value);
    // A mark is a node's letter and an event. `b` takes over from `a`, and `c` and `d` are the
    // other primaries.
    let epochs: BTreeSet<u64> = ["b election", "b epoch", "a voted", "c voted", "d voted"]
        .iter()
        .flat_map(|what| run.numbers(what))
        .collect();
    let handed_over = run.numbers("b takes-over-from");
    let ends = run.ops.iter().flat_map(|op| op.steps.last());
    let ends: BTreeSet<&str> = ends.map(|step| &*step.answer).collect();

    let resyncs_at_takeover = match run.how {
        ClusterFailover::Agreed => {
            handed_over == run.numbers("a asks-from") && handed_over.len() == 1
        }
        // The old primary may or may not have accepted further writes.
        ClusterFailover::Force | ClusterFailover::Takeover => true,
    };

    vec![
        fact("the reply", run.reply.clone()),
        fact("a redirect", run.redirect.clone()),
        fact("epochs of the election", format!("{epochs:?}")),
        fact(
            "delay of the election",
            format!("{:?}", run.numbers("b planned")),
        ),
        fact(
            "a resyncs from the offset at which b took over",
            resyncs_at_takeover.to_string(),
        ),
        fact("how commands end", format!("{ends:?}")),
    ]
}

/// Returns the route of each write that the old primary held.
fn held_routes(run: &ManualFailoverHistory) -> Vec<(String, String)> {
    let way = |op: &CommandWithReplies| ("routes of held writes".to_owned(), op.path());
    run.held().map(way).collect()
}

/// Intervals of the failover, as (from, to, number of bus packets in between).
const STEPS: [(&str, &str, u8); 5] = [
    ("b accepted", "a paused", 1),
    ("a paused", "b election", 1),
    ("b election", "b won", 2),
    ("b won", "a demoted", 1),
    ("a paused", "a demoted", 4),
];

/// The causal chain of a manual failover.
const CAUSES: [&str; 11] = [
    "b accepted",
    "a paused",
    "b told-offset",
    "b caught-up",
    "b planned",
    "b election",
    "b won",
    "b takes-over-from",
    "a demoted",
    "a asks-from",
    "a continued",
];

/// Allowance for each packet: processing beyond the path's latency, and timestamp error.
const PER_PACKET: Millis = 2.0;

/// Extra time that a real packet may take because its sender first saves `nodes.conf`.
const NODES_CONF_WRITE: Millis = 45.0;

/// The clients' think time, by which the first command may trail the start of the pause.
const THINK_TIME: Millis = 10.0;

/// Compares recorded manual failovers with runs of the model.
pub fn compare_manual_failovers(
    recorded: &[ManualFailoverHistory],
    model: &[ManualFailoverHistory],
    coverage: RecordedRunsCompleteness,
) -> Vec<ComparedAspect> {
    use ValueSetMatchRule::{Equal, Within, WithinWhereAsked};

    let runs = RecordedAndModelRuns {
        recorded,
        model,
        coverage,
    };
    // Few requests reach a given node during a given phase, so a sample may lack some answers.
    let (routes, answers) = match coverage {
        RecordedRunsCompleteness::OneRun => (Within, WithinWhereAsked),
        RecordedRunsCompleteness::UpperBounds => (Equal, WithinWhereAsked),
        RecordedRunsCompleteness::All => (Equal, Equal),
    };
    let values = |sets: &FactSets| sets.values().map(BTreeSet::len).sum();
    let replies = ManualFailoverHistory::answers;
    let mut rows = vec![
        runs.compare_sets("facts of the failover", facts, Equal, FactSets::len),
        runs.compare_sets("ways of writes that A held", held_routes, routes, values),
        runs.compare_sets("answers in each phase", replies, answers, values),
        runs.compare_chains(),
        runs.compare_order(),
    ];
    for (from, to, packets) in STEPS {
        let what = format!("from `{from}` to `{to}`");
        let of = |run: &ManualFailoverHistory| run.between(from, to);
        rows.push(runs.compare_durations(&what, of, PER_PACKET * Millis::from(packets), packets));
    }
    let of = |run: &ManualFailoverHistory| Some(run.longest_hold());
    rows.push(runs.compare_durations("the longest that a write is held", of, THINK_TIME, 4));
    rows
}

/// The rule by which a recorded set of values matches the model's.
#[derive(Copy, Clone, PartialEq, Eq)]
enum ValueSetMatchRule {
    /// The recorded values are a subset of the model's.
    Within,
    /// Like `Within`, but an empty set in the model also matches. The model does not wait for a
    /// disk, so some phases end before any request arrives.
    WithinWhereAsked,
    Equal,
}

/// Returns the longest redirect chain of any command, capped at three.
fn longest_chain(run: &ManualFailoverHistory) -> usize {
    let met = run.redirects.iter().rposition(|commands| *commands > 0);
    met.unwrap_or(0)
}

/// Returns the pairs of events that have the same order in every run, by more than the timestamp
/// error. For a single run only the causal chain counts, because any other order may be accidental.
fn stable_orders(
    recorded: &[ManualFailoverHistory],
    coverage: RecordedRunsCompleteness,
) -> Vec<(&str, &str)> {
    let mut kinds: BTreeSet<&str> = BTreeSet::new();
    if let Some(run) = recorded.first() {
        kinds.extend(run.marks.iter().map(|mark| &*mark.what));
    }
    kinds.retain(|kind| recorded.iter().all(|run| run.at(kind).is_some()));
    if coverage == RecordedRunsCompleteness::OneRun {
        kinds.retain(|kind| CAUSES.contains(kind));
    }
    let pairs = kinds
        .iter()
        .flat_map(|a| kinds.iter().map(move |b| (*a, *b)));
    let apart =
        |a, b| move |run: &ManualFailoverHistory| run.between(a, b).is_some_and(|d| d > run.clock);
    pairs
        .filter(|(a, b)| recorded.iter().all(apart(a, b)))
        .collect()
}

/// The two sides of a comparison.
struct RecordedAndModelRuns<'a> {
    recorded: &'a [ManualFailoverHistory],
    model: &'a [ManualFailoverHistory],
    coverage: RecordedRunsCompleteness,
}

impl RecordedAndModelRuns<'_> {
    /// Returns an observation whose differences, as (recorded, model), have the failover's time.
    fn compared_aspect(
        &self,
        what: &str,
        compared: usize,
        differences: Vec<(String, String)>,
    ) -> ComparedAspect {
        if compared == 0 && differences.is_empty() {
            return not_compared_reason(what, "the recording has no data for it");
        }
        let at = self.recorded.first().map_or(0.0, |run| run.start);
        let timed = |(recorded, model)| mismatch_at(at, recorded, model);
        compared_aspect(what, compared, differences.into_iter().map(timed))
    }

    /// Compares the values of each fact that `of` yields. `count` returns the number of facts.
    fn compare_sets(
        &self,
        what: &str,
        of: fn(&ManualFailoverHistory) -> Vec<(String, String)>,
        matching: ValueSetMatchRule,
        count: fn(&FactSets) -> usize,
    ) -> ComparedAspect {
        let recorded = fact_sets(self.recorded, of);
        let model = fact_sets(self.model, of);
        let describe = |set: &BTreeSet<String>| {
            if set.is_empty() {
                "nothing".to_owned()
            } else {
                set.iter().join(" | ")
            }
        };

        let nothing = BTreeSet::new();
        let differences = recorded.iter().filter_map(|(key, real)| {
            let modelled = model.get(key).unwrap_or(&nothing);
            let same = match matching {
                ValueSetMatchRule::Within => real.is_subset(modelled),
                ValueSetMatchRule::WithinWhereAsked => {
                    modelled.is_empty() || real.is_subset(modelled)
                }
                ValueSetMatchRule::Equal => real == modelled,
            };
            (!same).then(|| (format!("{key}: {}", describe(real)), describe(modelled)))
        });
        self.compared_aspect(what, count(&recorded), differences.collect())
    }

    fn compare_chains(&self) -> ComparedAspect {
        let most =
            |runs: &[ManualFailoverHistory]| runs.iter().map(longest_chain).max().unwrap_or(0);
        let real = most(self.recorded);
        let modelled = most(self.model);
        // Few commands can meet the longest chain, so a single run may miss it.
        let same = match self.coverage {
            RecordedRunsCompleteness::OneRun => (real..=real.max(2)).contains(&modelled),
            RecordedRunsCompleteness::UpperBounds | RecordedRunsCompleteness::All => {
                real == modelled
            }
        };

        let describe = |most: usize| match most {
            3 => "three redirects or more in a row".to_owned(),
            _ => format!("{most} redirects in a row at most"),
        };
        let mut differences = Vec::new();
        if !same {
            differences.push((describe(real), describe(modelled)));
        }
        self.compared_aspect("redirects in a row", self.recorded.len(), differences)
    }

    fn compare_order(&self) -> ComparedAspect {
        let mut compared = 0;
        let mut differences = Vec::new();
        for (first, then) in stable_orders(self.recorded, self.coverage) {
            let mut both = self.model.iter().filter_map(|run| {
                let apart = run.between(first, then)?;
                compared += 1;
                Some((run, apart))
            });
            if let Some((run, apart)) = both.find(|(_, apart)| *apart < 0.0) {
                differences.push((
                    format!("`{then}` after `{first}`"),
                    format!("`{then}` {:.2} ms before it ({})", -apart, run.name),
                ));
            }
        }
        self.compared_aspect("order of the failover's steps", compared, differences)
    }

    /// Compares a duration that spans `packets` bus packets and may be off by `slack`.
    fn compare_durations(
        &self,
        what: &str,
        of: impl Fn(&ManualFailoverHistory) -> Option<Millis>,
        slack: Millis,
        packets: u8,
    ) -> ComparedAspect {
        let [real, modelled] =
            [self.recorded, self.model].map(|runs| min_and_max(runs.iter().filter_map(&of)));
        let describe = |spread: Option<(Millis, Millis)>| match spread {
            Some((low, high)) => format!("{low:.1} to {high:.1} ms"),
            None => "never".to_owned(),
        };

        let slower = slack + NODES_CONF_WRITE * Millis::from(packets);
        let same = match (real, modelled) {
            (Some((least, most)), Some((low, high))) => match self.coverage {
                // A single run may be slower than the model, but not faster.
                RecordedRunsCompleteness::OneRun => {
                    low <= least + PER_PACKET && most <= high + slower
                }
                RecordedRunsCompleteness::UpperBounds => high <= most + slack,
                RecordedRunsCompleteness::All => high <= most + slack && low >= least - slack,
            },
            (None, _) => true,
            (Some(_), None) => false,
        };

        let mut differences = Vec::new();
        if !same {
            differences.push((describe(real), describe(modelled)));
        }
        let compared = self.recorded.iter().filter_map(&of).count();
        self.compared_aspect(what, compared, differences)
    }
}

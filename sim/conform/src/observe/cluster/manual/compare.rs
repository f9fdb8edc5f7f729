//! Comparison of recorded manual failovers with the model's.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::valkey::ClusterFailover;

use super::run::{ManualFailoverRun, RoutedCommand};
use crate::agreement::{Observation, difference, not_compared, observation};
use crate::observe::statistics::{Millis, range};

/// The share of real behaviour that a set of recorded runs is assumed to cover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SampleCoverage {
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
    runs: &[ManualFailoverRun],
    of: impl Fn(&ManualFailoverRun) -> Vec<(String, String)>,
) -> FactSets {
    let mut sets = FactSets::new();
    for (key, value) in runs.iter().flat_map(of) {
        sets.entry(key).or_default().insert(value);
    }
    sets
}

/// Returns the facts that do not depend on timing: reply texts, offsets and epochs.
pub fn facts(run: &ManualFailoverRun) -> Vec<(String, String)> {
    let fact = |what: &str, is: String| (what.to_owned(), is);
    let epochs: BTreeSet<u64> = ["b election", "b epoch", "a voted", "c voted", "d voted"]
        .iter()
        .flat_map(|what| run.numbers(what))
        .collect();
    let handed_over = run.numbers("b takes-over-from");
    let ends = run.ops.iter().flat_map(|op| op.steps.last());
    let ends: BTreeSet<&str> = ends.map(|step| &*step.answer).collect();
    let goes_on = match run.how {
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
            goes_on.to_string(),
        ),
        fact("how commands end", format!("{ends:?}")),
    ]
}

/// Returns the route of each write that the old primary held.
fn held_routes(run: &ManualFailoverRun) -> Vec<(String, String)> {
    let way = |op: &RoutedCommand| ("routes of held writes".to_owned(), op.path());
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
    recorded: &[ManualFailoverRun],
    model: &[ManualFailoverRun],
    coverage: SampleCoverage,
) -> Vec<Observation> {
    let both = |of: fn(&ManualFailoverRun) -> Vec<(String, String)>| {
        [fact_sets(recorded, of), fact_sets(model, of)]
    };
    let one = coverage == SampleCoverage::OneRun;
    let when = recorded.first().map_or(0.0, |run| run.start);
    let mut rows = Vec::new();
    let [real, modelled] = both(facts);
    let differences = compare_sets(&real, &modelled, SetMatch::Equal);
    rows.push(row("facts of the failover", real.len(), differences, when));
    let [real, modelled] = both(held_routes);
    let matching = if one {
        SetMatch::Within
    } else {
        SetMatch::Equal
    };
    let differences = compare_sets(&real, &modelled, matching);
    rows.push(row(
        "ways of writes that A held",
        count(&real),
        differences,
        when,
    ));
    let [real, modelled] = both(ManualFailoverRun::answers);
    let matching = match coverage {
        // Few requests reach a given node during a given phase.
        SampleCoverage::OneRun | SampleCoverage::UpperBounds => SetMatch::WithinWhereAsked,
        SampleCoverage::All => SetMatch::Equal,
    };
    let differences = compare_sets(&real, &modelled, matching);
    rows.push(row(
        "answers in each phase",
        count(&real),
        differences,
        when,
    ));
    rows.push(compare_chains(recorded, model, coverage, when));
    rows.push(compare_order(recorded, model, coverage, when));
    for (from, to, packets) in STEPS {
        let packets = Millis::from(packets);
        let slack = PER_PACKET * packets;
        let tolerance = match coverage {
            SampleCoverage::OneRun => Tolerance::Within(slack + NODES_CONF_WRITE * packets),
            SampleCoverage::UpperBounds => Tolerance::NotLater(slack),
            SampleCoverage::All => Tolerance::Same(slack),
        };
        let of = |run: &ManualFailoverRun| run.between(from, to);
        rows.push(compare_durations(
            &format!("from `{from}` to `{to}`"),
            recorded,
            model,
            of,
            tolerance,
            when,
        ));
    }
    let tolerance = match coverage {
        SampleCoverage::OneRun => Tolerance::Within(THINK_TIME + 4.0 * NODES_CONF_WRITE),
        SampleCoverage::UpperBounds => Tolerance::NotLater(THINK_TIME),
        SampleCoverage::All => Tolerance::Same(THINK_TIME),
    };
    let of = |run: &ManualFailoverRun| Some(run.longest_hold());
    rows.push(compare_durations(
        "the longest that a write is held",
        recorded,
        model,
        of,
        tolerance,
        when,
    ));
    rows
}

fn count(sets: &FactSets) -> usize {
    sets.values().map(BTreeSet::len).sum()
}

fn row(
    what: &str,
    compared: usize,
    differences: Vec<(String, String)>,
    at_ms: Millis,
) -> Observation {
    if compared == 0 && differences.is_empty() {
        return not_compared(what, "the recording has no data for it");
    }
    let differences = differences
        .into_iter()
        .map(|(recorded, model)| difference(at_ms, recorded, model));
    observation(what.to_owned(), compared, differences.collect())
}

/// The rule by which a recorded set of values matches the model's.
#[derive(Copy, Clone, PartialEq, Eq)]
enum SetMatch {
    /// The recorded values are a subset of the model's.
    Within,
    /// Like `Within`, but an empty set in the model also matches. The model does not wait for a
    /// disk, so some phases end before any request arrives.
    WithinWhereAsked,
    Equal,
}

fn compare_sets(
    recorded: &FactSets,
    model: &FactSets,
    matching: SetMatch,
) -> Vec<(String, String)> {
    let nothing = BTreeSet::new();
    let mut differences = Vec::new();
    for (key, real) in recorded {
        let modelled = model.get(key).unwrap_or(&nothing);
        let same = match matching {
            SetMatch::Within => real.is_subset(modelled),
            SetMatch::WithinWhereAsked => modelled.is_empty() || real.is_subset(modelled),
            SetMatch::Equal => real == modelled,
        };
        if !same {
            let describe = |set: &BTreeSet<String>| {
                if set.is_empty() {
                    "nothing".to_owned()
                } else {
                    Vec::from_iter(set.iter().map(String::as_str)).join(" | ")
                }
            };
            differences.push((format!("{key}: {}", describe(real)), describe(modelled)));
        }
    }
    differences
}

/// Returns the longest redirect chain of any command, capped at three.
fn longest_chain(run: &ManualFailoverRun) -> usize {
    let met = run.redirects.iter().rposition(|commands| *commands > 0);
    met.unwrap_or(0)
}

fn compare_chains(
    recorded: &[ManualFailoverRun],
    model: &[ManualFailoverRun],
    coverage: SampleCoverage,
    when: Millis,
) -> Observation {
    let most = |runs: &[ManualFailoverRun]| runs.iter().map(longest_chain).max().unwrap_or(0);
    let (real, modelled) = (most(recorded), most(model));
    // Few commands can meet the longest chain, so a single run may miss it.
    let same = match coverage {
        SampleCoverage::OneRun => (real..=real.max(2)).contains(&modelled),
        SampleCoverage::UpperBounds | SampleCoverage::All => real == modelled,
    };
    let describe = |most: usize| match most {
        3 => "three redirects or more in a row".to_owned(),
        _ => format!("{most} redirects in a row at most"),
    };
    let differences = (!same).then(|| (describe(real), describe(modelled)));
    row(
        "redirects in a row",
        recorded.len(),
        Vec::from_iter(differences),
        when,
    )
}

/// Returns the pairs of events that have the same order in every run, by more than the timestamp
/// error. For a single run only the causal chain counts, because any other order may be accidental.
fn stable_orders(recorded: &[ManualFailoverRun], coverage: SampleCoverage) -> Vec<(&str, &str)> {
    let mut kinds: BTreeSet<&str> = BTreeSet::new();
    if let Some(run) = recorded.first() {
        kinds.extend(run.marks.iter().map(|mark| &*mark.what));
    }
    kinds.retain(|kind| recorded.iter().all(|run| run.at(kind).is_some()));
    if coverage == SampleCoverage::OneRun {
        kinds.retain(|kind| CAUSES.contains(kind));
    }
    let pairs = kinds
        .iter()
        .flat_map(|a| kinds.iter().map(move |b| (*a, *b)));
    let apart =
        |a, b| move |run: &ManualFailoverRun| run.between(a, b).is_some_and(|d| d > run.clock);
    pairs
        .filter(|(a, b)| recorded.iter().all(apart(a, b)))
        .collect()
}

fn compare_order(
    recorded: &[ManualFailoverRun],
    model: &[ManualFailoverRun],
    coverage: SampleCoverage,
    when: Millis,
) -> Observation {
    let mut compared = 0;
    let mut differences = Vec::new();
    for (first, then) in stable_orders(recorded, coverage) {
        let mut both = model.iter().filter_map(|run| {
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
    row("order of the failover's steps", compared, differences, when)
}

/// The tolerance between recorded and modelled durations, in milliseconds.
#[derive(Copy, Clone)]
enum Tolerance {
    /// A recorded duration may exceed the model's by this much, and may not be shorter.
    Within(Millis),
    /// The model's longest duration may exceed the recorded longest by this much.
    NotLater(Millis),
    /// Like `NotLater`, and the same bound applies to the shortest durations.
    Same(Millis),
}

fn compare_durations(
    what: &str,
    recorded: &[ManualFailoverRun],
    model: &[ManualFailoverRun],
    of: impl Fn(&ManualFailoverRun) -> Option<Millis>,
    tolerance: Tolerance,
    when: Millis,
) -> Observation {
    let [real, modelled] = [recorded, model].map(|runs| range(runs.iter().filter_map(&of)));
    let describe = |spread: Option<(Millis, Millis)>| match spread {
        Some((low, high)) => format!("{low:.1} to {high:.1} ms"),
        None => "never".to_owned(),
    };
    let same = match (real, modelled) {
        (Some((least, most)), Some((low, high))) => match tolerance {
            Tolerance::Within(slower) => low <= least + PER_PACKET && most <= high + slower,
            Tolerance::NotLater(slack) => high <= most + slack,
            Tolerance::Same(slack) => high <= most + slack && low >= least - slack,
        },
        (None, _) => true,
        (Some(_), None) => false,
    };
    let differences = (!same).then(|| (describe(real), describe(modelled)));
    let compared = recorded.iter().filter_map(&of).count();
    row(what, compared, Vec::from_iter(differences), when)
}

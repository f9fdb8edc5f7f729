//! Statistical comparison of the events in real cluster runs with those in simulated runs.
//!
//! Real servers make their own random choices, so no model run equals a recorded one. Instead,
//! everything recorded must occur in some model run, and everything that occurs in all model runs
//! must have been recorded.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_conform::agreement::{
    ComparedAspect, ModelVsRecordingMismatch, compared_aspect, mismatch_at,
};
use rebound_conform::statistics::min_median_max;

use super::history::{ClusterHistory, ClusterMilestoneKind, ClusterNodeEvent, POLL};
use crate::observe::containment::{ModelValuesByFact, TimeToMilestone};
use crate::observe::statistics::{
    Millis, SIGNIFICANCE, binomial_p_value, expected_range, kuiper_p_value,
};

/// Resolution of log timestamps.
const LOG_RESOLUTION: Millis = 1.0;
/// Linux may delay a bus packet until the previous one is acknowledged, which takes up to 40 ms.
const DELAYED_ACK: Millis = 45.0;
/// Uncertainty of the time at which a client is served again, given its think time and pauses.
const CLIENT_SLACK: Millis = 150.0;
/// Extra outage of a client that retries at a node which considers the cluster down. After a
/// failure a recorded client picks any node and stays with it, and that node reports `CLUSTERDOWN`
/// for about two seconds after the cluster has recovered.
const STALE_NODE_OUTAGE: Millis = 2_200.0;

/// Compares histories of real clusters with the model's histories of the same script.
pub fn compare_histories(
    recorded: &[ClusterHistory],
    model: &[ClusterHistory],
) -> Vec<ComparedAspect> {
    let model: Vec<_> = model.iter().map(IndexedClusterHistory::of).collect();
    let recorded: Vec<_> = recorded.iter().map(IndexedClusterHistory::of).collect();
    vec![
        compare_events(&recorded, &model),
        compare_order(&recorded, &model),
        compare_takeovers(&recorded, &model),
        compare_phases(&recorded, &model),
        compare_delays(&recorded, &model),
        compare_owners(&recorded, &model),
        compare_replies(&recorded, &model),
        compare_client_replies(&recorded, &model),
        compare_redirects(&recorded, &model),
        compare_outages(&recorded, &model),
    ]
}

/// Compares the properties that need several real runs: the distribution of election delays, and
/// the frequency of events that occur only in some runs.
pub fn compare_distributions(
    recorded: &[ClusterHistory],
    model: &[ClusterHistory],
) -> Vec<ComparedAspect> {
    let model: Vec<_> = model.iter().map(IndexedClusterHistory::of).collect();
    let recorded: Vec<_> = recorded.iter().map(IndexedClusterHistory::of).collect();
    let mut aspects = vec![
        compare_delays(&recorded, &model),
        compare_frequencies(&recorded, &model),
    ];
    for aspect in &mut aspects {
        aspect.what = format!("{} recordings: {}", recorded.len(), aspect.what);
    }
    aspects
}

/// A history with its milestones indexed by description.
struct IndexedClusterHistory<'a> {
    history: &'a ClusterHistory,
    described_milestones: Vec<(String, &'a ClusterNodeEvent)>,
    at: BTreeMap<String, &'a ClusterNodeEvent>,
}

/// The recorded runs, or the model's.
type IndexedRuns<'a> = &'a [IndexedClusterHistory<'a>];

impl IndexedClusterHistory<'_> {
    fn of(history: &ClusterHistory) -> IndexedClusterHistory<'_> {
        let keyed = history.described_milestones();
        IndexedClusterHistory {
            history,
            at: keyed.iter().cloned().collect(),
            described_milestones: keyed,
        }
    }

    fn events(&self) -> Vec<(String, Millis)> {
        self.described_milestones
            .iter()
            .map(|(key, milestone)| (key.clone(), milestone.at))
            .collect()
    }
}

/// Reports recorded events that no model run has, and missing events that every model run has.
fn compare_events(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let in_model = ModelValuesByFact::with_values(model.iter().map(IndexedClusterHistory::events));
    let differences = recorded.iter().flat_map(|run| {
        let slack = run.history.late + POLL + DELAYED_ACK;
        let is_due = |latest| latest + slack < run.history.end;
        in_model.event_differences(&run.events(), is_due)
    });
    let compared = recorded.iter().map(|run| run.at.len()).sum();
    compared_aspect("node events", compared, differences)
}

/// Compares the share of runs in which each event occurs.
fn compare_frequencies(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let keys: BTreeSet<&String> = model.iter().flat_map(|run| run.at.keys()).collect();
    let count = |runs: IndexedRuns<'_>, key: &String| {
        let with = runs.iter().filter(|run| run.at.contains_key(key));
        with.count()
    };

    let all = recorded.len();
    let mut differences = Vec::new();
    for key in &keys {
        let real = count(recorded, key);
        let in_model = count(model, key);
        // Laplace's rule of succession keeps the share away from zero and one.
        let share = (in_model as f64 + 1.0) / (model.len() as f64 + 2.0);
        // Each event is a test of its own, so the p-value gets Bonferroni's correction.
        if binomial_p_value(real, all, share) * (keys.len() as f64) < SIGNIFICANCE {
            let real = format!("{key}: in {real} of {all}");
            let in_model = format!("in {in_model} of {}", model.len());
            differences.push(mismatch_at(0.0, real, in_model));
        }
    }
    compared_aspect("event frequencies", keys.len(), differences)
}

/// Returns the largest gap at which two milestones may have been recorded in the wrong order.
fn order_tolerance(one: &ClusterNodeEvent, other: &ClusterNodeEvent, late: Millis) -> Millis {
    match (one.is_logged(), other.is_logged()) {
        (true, true) if one.node == other.node => LOG_RESOLUTION,
        (true, true) => DELAYED_ACK + late,
        (true, false) | (false, true) | (false, false) => DELAYED_ACK + POLL + late,
    }
}

/// Reports pairs of events that were recorded in an order that no model run has.
fn compare_order(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let mut differences = Vec::new();
    let mut compared = 0;
    for run in recorded {
        for (index, (then, later)) in run.described_milestones.iter().enumerate() {
            for (first, earlier) in &run.described_milestones[..index] {
                let between = |run: &IndexedClusterHistory<'_>| {
                    Some(run.at.get(then)?.at - run.at.get(first)?.at)
                };
                compared += 1;
                // `then` was recorded this long after `first`. Some model run must have that order.
                let recorded = later.at - earlier.at;
                if recorded <= order_tolerance(earlier, later, run.history.late) {
                    continue;
                }
                let most = model.iter().filter_map(between).reduce(Millis::max);
                if let Some(most) = most.filter(|most| *most < 0.0) {
                    let real = format!("{first}, then {then} {recorded:.0} ms later");
                    let always = format!("in the opposite order, by at least {:.1} ms", -most);
                    differences.push(mismatch_at(later.at, real, always));
                }
            }
        }
    }
    compared_aspect("order of events", compared, differences)
}

/// Checks that each node's sequence of failover steps occurs in some model run.
fn compare_takeovers(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let steps = |run: &IndexedClusterHistory<'_>, node: &str| {
        let steps = run
            .described_milestones
            .iter()
            .filter(|(_, milestone)| milestone.node == node && milestone.is_takeover_step());
        let steps = steps.map(|(key, _)| key.strip_prefix(node).unwrap_or(key).trim_start());
        steps.collect::<Vec<_>>().join(", ")
    };

    let differences = recorded.iter().flat_map(|run| {
        let nodes = run.history.nodes.keys();
        nodes.filter_map(move |node| {
            compare_value(&format!("{node} "), run, model, |run| steps(run, node))
        })
    });
    let compared = recorded.iter().map(|run| run.history.nodes.len()).sum();
    compared_aspect("steps of each takeover", compared, differences)
}

/// Returns the time from its cause for each milestone that has one.
fn phases_of(run: &IndexedClusterHistory<'_>) -> Vec<TimeToMilestone> {
    let mut phases = Vec::new();
    for (index, (description, milestone)) in run.described_milestones.iter().enumerate() {
        if let (Some(caused_at), slack) = cause_and_slack(run, index) {
            phases.push(TimeToMilestone {
                description: description.clone(),
                at: milestone.at,
                took: milestone.at - caused_at,
                slack: slack + LOG_RESOLUTION,
            });
        }
    }
    phases
}

/// Returns the time of the cause of the milestone at `index`, if it has one, and the margin by
/// which a recording may misstate the time in between. A cause at 0.0 is the first action.
fn cause_and_slack(run: &IndexedClusterHistory<'_>, index: usize) -> (Option<Millis>, Millis) {
    let (_, later) = &run.described_milestones[index];
    let earlier = || {
        run.described_milestones[..index]
            .iter()
            .rev()
            .map(|(_, milestone)| *milestone)
    };
    let latest = |is_cause: &dyn Fn(&ClusterNodeEvent) -> bool| {
        earlier()
            .find(|milestone| is_cause(milestone))
            .map(|cause| cause.at)
    };
    let is_same_node = |milestone: &ClusterNodeEvent| milestone.node == later.node;

    match &later.what {
        ClusterMilestoneKind::Suspects(_) => (Some(0.0), POLL),
        ClusterMilestoneKind::Fails(peer) => (
            latest(
                &|event| matches!(&event.what, ClusterMilestoneKind::Suspects(of) if of == peer),
            ),
            POLL,
        ),
        ClusterMilestoneKind::Plans { .. } => (
            latest(&|event| {
                is_same_node(event)
                    && matches!(
                        event.what,
                        ClusterMilestoneKind::Fails(_) | ClusterMilestoneKind::Accepts
                    )
            }),
            DELAYED_ACK,
        ),
        ClusterMilestoneKind::Asks(_) => {
            let planned = earlier().find_map(|event| {
                if let ClusterMilestoneKind::Plans { delay, .. } = event.what
                    && is_same_node(event)
                {
                    Some(event.at + delay)
                } else {
                    None
                }
            });
            (planned, LOG_RESOLUTION)
        }
        ClusterMilestoneKind::Wins(epoch) => (
            latest(&|event| {
                is_same_node(event)
                    && matches!(event.what, ClusterMilestoneKind::Asks(of) if of == *epoch)
            }),
            // The vote request and the vote are one bus packet each.
            2.0 * DELAYED_ACK,
        ),
        ClusterMilestoneKind::Pauses(replica) => (
            latest(&|event| event.node == *replica && event.what == ClusterMilestoneKind::Accepts),
            DELAYED_ACK,
        ),
        ClusterMilestoneKind::Demoted => (
            latest(&|event| event.what == ClusterMilestoneKind::Promoted),
            DELAYED_ACK,
        ),
        ClusterMilestoneKind::GoesOn | ClusterMilestoneKind::StartsOver => (
            latest(&|event| is_same_node(event) && event.what == ClusterMilestoneKind::Demoted),
            DELAYED_ACK,
        ),
        ClusterMilestoneKind::Learns(owner) => (
            latest(&|event| event.node == *owner && event.what == ClusterMilestoneKind::Promoted),
            POLL + DELAYED_ACK,
        ),
        ClusterMilestoneKind::Up => (
            latest(&|event| is_same_node(event) && event.what == ClusterMilestoneKind::Down),
            LOG_RESOLUTION,
        ),
        ClusterMilestoneKind::Down
        | ClusterMilestoneKind::TakesBack(_)
        | ClusterMilestoneKind::TimesOut
        | ClusterMilestoneKind::Expires => (Some(0.0), POLL),
        ClusterMilestoneKind::Moves
        | ClusterMilestoneKind::Votes(..)
        | ClusterMilestoneKind::Refuses(..)
        | ClusterMilestoneKind::TakesEpoch(_)
        | ClusterMilestoneKind::GivesUp(_)
        | ClusterMilestoneKind::Accepts
        | ClusterMilestoneKind::Promoted => (None, 0.0),
    }
}

fn compare_phases(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let mut modelled: BTreeMap<String, Vec<Millis>> = BTreeMap::new();
    for phase in model.iter().flat_map(phases_of) {
        modelled
            .entry(phase.description)
            .or_default()
            .push(phase.took);
    }
    let mut differences = Vec::new();
    let mut compared = 0;
    for run in recorded {
        for phase in phases_of(run) {
            let in_model = modelled.get(&phase.description);
            if let Some(range) = in_model.and_then(|all| expected_range(all)) {
                compared += 1;
                differences.extend(phase.mismatch_if_out_of_range(range, run.history.late));
            }
        }
    }
    compared_aspect("how long each step takes", compared, differences)
}

/// Returns the election delays that replicas chose, by replica rank and failed primary rank.
fn delays_of(runs: IndexedRuns<'_>) -> BTreeMap<(u64, u64), Vec<Millis>> {
    let mut delays: BTreeMap<(u64, u64), Vec<Millis>> = BTreeMap::new();
    for milestone in runs.iter().flat_map(|run| &run.history.milestones) {
        if let ClusterMilestoneKind::Plans {
            delay,
            rank,
            primaries,
        } = milestone.what
        {
            delays.entry((rank, primaries)).or_default().push(delay);
        }
    }
    delays
}

fn compare_delays(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let modelled = delays_of(model);
    let mut differences = Vec::new();
    let mut compared = 0;
    for ((rank, primaries), real) in delays_of(recorded) {
        let Some(in_model) = modelled.get(&(rank, primaries)) else {
            // `compare_events` reports a rank that the model never has.
            continue;
        };
        compared += real.len();
        let Some((least, most)) = expected_range(in_model) else {
            continue;
        };
        let outside = |ms: &Millis| *ms < least - LOG_RESOLUTION || *ms > most + LOG_RESOLUTION;
        let describe = |delays: &[Millis]| {
            let [first, middle, last] = min_median_max(delays).unwrap_or_default();
            format!("{first:.0} to {last:.0} ms, median {middle:.0}")
        };
        if real.iter().any(outside)
            || kuiper_p_value(&real, in_model, LOG_RESOLUTION) < SIGNIFICANCE
        {
            let of = format!("rank {rank}, primary rank {primaries}");
            let real = format!("{of}: {}", describe(&real));
            differences.push(mismatch_at(0.0, real, describe(in_model)));
        }
    }
    compared_aspect("delays of elections", compared, differences)
}

/// Checks that the value of `of` for a recorded run is also its value for some model run.
fn compare_value(
    what: &str,
    run: &IndexedClusterHistory<'_>,
    model: IndexedRuns<'_>,
    of: impl Fn(&IndexedClusterHistory<'_>) -> String,
) -> Option<ModelVsRecordingMismatch> {
    let in_model = ModelValuesByFact::of(model.iter().map(|run| [format!("{what}{}", of(run))]));
    in_model.value_difference(run.history.end, format!("{what}{}", of(run)))
}

fn compare_owners(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let owners =
        |run: &IndexedClusterHistory<'_>| run.history.describe_final_owners().iter().join(", ");
    let winners = |run: &IndexedClusterHistory<'_>| run.history.describe_winners();
    let runs = || recorded.iter();
    let owners = runs().filter_map(|run| compare_value("", run, model, owners));
    let winners = runs().filter_map(|run| compare_value("by epoch: ", run, model, winners));
    let differences = owners.chain(winners);
    compared_aspect("final slot owners", 2 * recorded.len(), differences)
}

fn compare_replies(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let replies = |run: &IndexedClusterHistory<'_>| {
        let replies = run.history.replies.iter();
        replies
            .map(|(node, reply)| format!("{node}: {reply}"))
            .join(", ")
    };
    let runs = recorded.iter();
    let differences = runs.filter_map(|run| compare_value("", run, model, replies));
    compared_aspect("replies to CLUSTER FAILOVER", recorded.len(), differences)
}

fn compare_client_replies(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let in_model = model.iter().flat_map(|run| &run.history.words);
    let in_model: BTreeSet<&(String, String)> = in_model.collect();
    let real = recorded.iter().flat_map(|run| &run.history.words);
    let real: BTreeSet<&(String, String)> = real.collect();

    let differences = real.difference(&in_model).map(|(node, reply)| {
        let others = in_model.iter().filter(|(by, _)| by == node);
        let others: Vec<&str> = others.map(|(_, reply)| reply.as_str()).collect();
        mismatch_at(0.0, format!("{node}, {reply}"), others.join(" | "))
    });
    compared_aspect("answers to clients", real.len(), differences)
}

fn compare_redirects(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let most = |runs: IndexedRuns<'_>| runs.iter().map(|run| run.history.redirects).max();
    let real = most(recorded).unwrap_or(0);
    let in_model = most(model).unwrap_or(0);
    let describe = |most: u32| format!("{most} at most");
    let differences =
        (real > in_model).then(|| mismatch_at(0.0, describe(real), describe(in_model)));
    compared_aspect("redirects in a row", recorded.len(), differences)
}

fn compare_outages(recorded: IndexedRuns<'_>, model: IndexedRuns<'_>) -> ComparedAspect {
    let mut differences = Vec::new();
    let mut compared = 0;
    for run in recorded {
        for (shard, took) in &run.history.outages {
            let all = model
                .iter()
                .filter_map(|run| run.history.outages.get(shard));
            let all: Vec<Millis> = all.copied().collect();
            let Some((least, most)) = expected_range(&all) else {
                continue;
            };
            compared += 1;
            let slack = CLIENT_SLACK + 2.0 * run.history.late;
            let mut milestones = run.history.milestones.iter();
            let was_down = milestones.any(|m| m.what == ClusterMilestoneKind::Down);
            let longer = if was_down { STALE_NODE_OUTAGE } else { 0.0 };
            if *took < least - slack || *took > most + slack + longer {
                let real = format!("no write to {shard}'s slots for {took:.0} ms");
                let in_model = format!("for {least:.0} to {most:.0} ms");
                differences.push(mismatch_at(0.0, real, in_model));
            }
        }
    }
    compared_aspect("how long writes fail", compared, differences)
}

//! Extracts failover phase durations and event counts from a real or simulated run.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_conform::virtual_time::NOT_RUNNING;
use rebound_engine::{Duration, Time};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;

use crate::observe::live_plan::START_JITTER;
use crate::observe::observed::ObservedRun;

/// Thresholds below which a state is merged into the state before it. Polls miss short states and
/// then see their neighbours as one, so the model's runs are treated alike. A phase near a
/// threshold is seen only in some runs; there are two thresholds, and a difference must show with
/// both.
pub(super) const BRIEF: [Duration; 2] = [Duration::millis(10), Duration::millis(50)];

/// A quantity that has one value in each run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PhaseOrCountMetricKey {
    /// The time that a node spends in a state on its nth visit.
    Phase(NodeId, String, u32),
    /// The number of handshakes that one node starts with another.
    Tries(NodeId, NodeId),
    /// A count over the clients of a group.
    Clients(usize, ClientMetricKind),
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClientMetricKind {
    /// Redirects followed, at most three for each command, because the speed of a bounce depends on
    /// the machine.
    Redirects,
    /// Failed commands.
    Errors,
}

/// The duration of a phase that lasts until the end of the load.
pub(super) const TO_THE_END: u64 = u64::MAX;

/// The values of a run, in nanoseconds or as counts. An absent value is zero.
pub(super) type MetricValues = BTreeMap<PhaseOrCountMetricKey, u64>;

/// The phase durations and event counts of one run.
#[derive(Clone, Debug)]
pub struct PhaseTimesAndCounts {
    /// One set for each threshold in [`BRIEF`].
    pub(super) values: [MetricValues; BRIEF.len()],
    /// The error of the durations.
    pub(super) timing_error: Duration,
}

impl PhaseTimesAndCounts {
    /// Measures a finished run on a machine whose largest lag was `late`.
    pub(crate) fn of(plan: &Plan, observed: &ObservedRun, late: Duration) -> PhaseTimesAndCounts {
        let mut counts = MetricValues::new();
        for (from, to, _) in observed.exchanges.keys() {
            *counts
                .entry(PhaseOrCountMetricKey::Tries(*from, *to))
                .or_default() += 1;
        }

        let mut count = |group, counter, count| {
            let metric = PhaseOrCountMetricKey::Clients(group, counter);
            *counts.entry(metric).or_default() += count;
        };
        for ((group, _), stats) in &observed.commands {
            count(*group, ClientMetricKind::Redirects, stats.redirects);
        }
        for (client, _) in observed.run().clients() {
            let failed = observed.run().client_state(client).failed;
            count(plan.group_of(client.0).0, ClientMetricKind::Errors, failed);
        }

        // Measure the phases once for each threshold of brief phases. A node's phases in one state
        // are numbered, so that each is compared with its counterpart in other runs.
        let values = BRIEF.map(|brief| {
            let mut values = counts.clone();
            for (node, states) in (0..).map(NodeId).zip(&observed.states) {
                let mut occurrences: BTreeMap<&str, u32> = BTreeMap::new();
                for (state, lasts) in
                    phases(states, observed.begins_at..plan.limits.load_until, brief)
                {
                    if state != NOT_RUNNING {
                        let occurrence = occurrences.entry(state).or_default();
                        *occurrence += 1;
                        values.insert(
                            PhaseOrCountMetricKey::Phase(node, state.to_owned(), *occurrence),
                            lasts,
                        );
                    }
                }
            }
            values
        });

        // Each start of a process adds to the uncertainty of the times.
        let states = observed.states.iter().flatten();
        let starts = states.filter(|(_, state)| state == NOT_RUNNING).count();
        PhaseTimesAndCounts {
            values,
            timing_error: Duration(late.0 + START_JITTER.times(starts as u64).0),
        }
    }
}

/// Returns a node's states with their durations, merging those shorter than `brief`. Only `all`
/// counts, because some runs last longer than others.
pub(super) fn phases(
    states: &[(Time, String)],
    all: Range<Time>,
    brief: Duration,
) -> Vec<(&str, u64)> {
    let mut phases: Vec<(&str, u64)> = Vec::new();
    // The node was in its first state before the run started.
    let mut since = all.start;
    for (index, (_, state)) in states.iter().enumerate() {
        let next = states.get(index + 1).map_or(all.end, |(at, _)| *at);
        let next = next.min(all.end).max(since);
        let lasts = next.since(since);
        since = next;
        match phases.last_mut() {
            Some((last, lasted)) if *last == state || lasts < brief => *lasted += lasts.as_nanos(),
            _ => phases.push((state, lasts.as_nanos())),
        }
    }
    if let Some((_, lasts)) = phases.last_mut() {
        *lasts = TO_THE_END;
    }
    phases
}

//! The facts in a log or a node table for which the trace has no event.

use rebound_engine::{Duration, Time};
use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::Annotation;

use crate::addresses;
use crate::hosted::cluster_ids::ClusterIds;

/// Parts of log lines that give the reason for a refusal.
const REASONS: &[&str] = &[
    "NOAUTH",
    "WRONGPASS",
    "NOPERM",
    "DENIED",
    "NOMASTERLINK",
    "MISCONF",
    "-ERR",
    "-LOADING",
    "Unable to AUTH",
    "Failed to resolve",
    "Can't handle RDB",
    "output buffer limits",
    "No space left",
    "Permission denied",
    "Read-only file system",
    "Failover auth denied",
];

/// Parts of log lines that report only a failure.
const SYMPTOMS: &[&str] = &[
    "Unable to",
    "unable to",
    "Timeout",
    "timedout",
    "Error condition",
    "Failed",
];

/// Interprets a line of a server, a Sentinel or a script, whose secrets have been masked.
pub(crate) fn of_log_line(plan: &Plan, line: &str) -> Option<Annotation> {
    if let Some(subject) = line.strip_prefix("+monitor ") {
        let mut address = subject.split(' ').skip(2);
        return match addresses::process_named(plan, address.next()?, address.next()?.parse().ok()?)?
        {
            InstanceId::Node(node) => Some(Annotation::Monitors(node)),
            InstanceId::Sentinel(_) => None,
        };
    }
    if line.starts_with("Waiting for replicas before shutting down") {
        return Some(Annotation::WaitsToShutDown);
    }
    let has_any = |parts: &[&str]| parts.iter().any(|part| line.contains(part));
    let gives_reason = has_any(REASONS);
    let is_complaint = (gives_reason || has_any(SYMPTOMS)) && !line.starts_with("(Non critical)");
    is_complaint.then(|| Annotation::Complaint {
        line: addresses::with_names(plan, line),
        gives_reason,
    })
}

/// Returns the unanswered PING of each flagged peer in a reply to `CLUSTER NODES`. `time_zero` is the
/// start of the scenario on the node's wall clock.
pub(crate) fn of_node_table(
    table: &str,
    ids: &ClusterIds,
    time_zero: Duration,
) -> impl Iterator<Item = Annotation> {
    table
        .lines()
        .filter_map(ClusterNodesLine::parse)
        .filter(|line| line.has_flag("fail") || line.has_flag("fail?"))
        .filter_map(move |line| {
            let wall_clock = Duration::millis(1).times(line.ping_sent()?);
            let sent_at = Time(wall_clock.0.saturating_sub(time_zero.0));
            Some(Annotation::UnansweredPing(ids.node(line.id)?, sent_at))
        })
}

//! The rules for the `FAIL` flag: "Failure detection", `markNodeAsFailingIfNeeded` (9.1.2,
//! cluster_legacy.c:2582) and `clearNodeFailureIfNeeded` (cluster_legacy.c:2610).

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_sim::results::Cause;

use super::bus::{BusGossipEntry, ClusterNodeName, ParsedBusMessage};
use super::{ClusterNodeRules, WRITABLE_DELAY};
use crate::hosted::checks::safety::context::{RuleContext, majority};

/// A primary's report that another node is failing.
#[derive(Debug)]
struct ReadFailureReport {
    at: Time,
    /// True if the primary has withdrawn it since the last view.
    withdrawn: bool,
}

/// The evidence of failures that a node has read.
#[derive(Debug, Default)]
pub(super) struct FailureReportState {
    /// The reports by failing node and reporter.
    reports: BTreeMap<(ClusterNodeName, ClusterNodeName), ReadFailureReport>,
    /// The subjects of the `FAIL` messages since the last view.
    fail_messages: BTreeSet<ClusterNodeName>,
    marked_at: BTreeMap<ClusterNodeName, Time>,
    /// True if the node has been loading since the last view, which delays the next one.
    pub(super) was_interrupted: bool,
}

impl FailureReportState {
    pub(super) fn read_fail(&mut self, node: ClusterNodeName) {
        self.fail_messages.insert(node);
    }

    pub(super) fn has_fail_message(&self, node: ClusterNodeName) -> bool {
        self.fail_messages.contains(&node)
    }
}

impl ClusterNodeRules {
    pub(super) fn read_failure_reports(
        &mut self,
        message: &ParsedBusMessage,
        gossip: &[BusGossipEntry],
        now: Time,
    ) {
        // The node's own opinion of the sender is one of these two.
        let votes = [
            message.is_from_voter(),
            self.previous_view.is_voter(message.sender),
        ];
        let may_report =
            votes.contains(&true) || (self.empty_primaries_report && message.primary.is_none());
        for entry in gossip {
            let key = (entry.node, message.sender);
            if entry.failing && may_report {
                let report = ReadFailureReport {
                    at: now,
                    withdrawn: false,
                };
                self.failures.reports.insert(key, report);
            } else if votes == [true; 2]
                && let Some(report) = self.failures.reports.get_mut(&key)
            {
                report.withdrawn = true;
            }
        }
    }

    /// Judges the `FAIL` flags that differ between the two views.
    pub(super) fn judge_fail_flags(&mut self, context: &mut RuleContext) {
        let undo_delay = self.config.cluster_node_timeout.times(2);
        for (name, new) in &self.saved.nodes {
            let Some(old) = self.previous_view.nodes.get(name) else {
                continue;
            };

            if new.failed && !old.failed {
                // From 8.1 on, a node whose address answers with another ID fails at once.
                if new.has_address && !self.failures.has_fail_message(*name) {
                    self.judge_fail_mark(*name, context);
                }
                // Loading delays the next view, so the flag may then have been set long before now.
                if !self.failures.was_interrupted {
                    self.failures.marked_at.insert(*name, context.now);
                }
            } else if !new.failed
                && let Some(marked) = self.failures.marked_at.remove(name)
                && old.is_voter
                && new.is_voter
                && context.is_within(marked, undo_delay)
            {
                let text = format!(
                    "cleared the FAIL flag of the primary {name} after {}, before twice the node \
                     timeout had passed.",
                    context.elapsed_since(marked)
                );
                context.report(Cause::FailClearedEarly, text);
            }
        }

        self.failures.reports.retain(|_, report| !report.withdrawn);
        self.failures.fail_messages.clear();
        self.failures.was_interrupted = false;
    }

    /// Checks that a majority of the primaries had reported a node that this one marks as `FAIL`.
    fn judge_fail_mark(&self, failed: ClusterNodeName, context: &mut RuleContext) {
        // From 9.0 on, the time of a report is rounded up to a second.
        let validity = self.config.cluster_node_timeout.times(2) + Duration::secs(1);
        let reports = self.failures.reports.iter().filter(|((about, _), report)| {
            *about == failed
                && (self.failures.was_interrupted || !context.is_past(report.at, validity))
        });
        let reports_itself = [&self.previous_view, &self.saved].iter().any(|view| {
            view.myself().is_voter || (self.empty_primaries_report && view.myself().is_primary)
        });
        let count = reports.count() + usize::from(reports_itself);
        let voters = self.voter_count();
        if count >= majority(voters) {
            return;
        }

        // `clusterUpdateState` does not count the voters during the delay after a start.
        let is_starting = self.writes.is_starting
            && (context.running_since).is_none_or(|since| !context.is_past(since, WRITABLE_DELAY));
        let (cause, when) = if is_starting {
            (
                Cause::FailMarkAtStartup,
                ", during the delay after its start",
            )
        } else {
            (Cause::FailWithoutMajority, "")
        };
        let text = format!(
            "marked {failed} as FAIL with current reports from {count} of {voters} primaries{when}."
        );
        context.report(cause, text);
    }
}

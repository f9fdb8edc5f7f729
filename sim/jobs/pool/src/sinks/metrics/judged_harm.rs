//! The view of one run's harm that a comparison tabulates, in which an unproven zero is unknown.

use rebound_sim::results::{CheckId, JudgedExtent, RunReport};
use rebound_sim::scenario::Plan;
use rebound_trial::paired::rules_out;

use crate::sinks::harm::TracedHarm;

/// The part of a run's harm that its report does not divide among the groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JudgedHarm {
    /// The counts of each group, in the scenario's order.
    pub groups: Vec<GroupHarmCounts>,
    /// The checks that judged the whole run and found nothing.
    pub ruled_out: Vec<CheckId>,
}

/// The counts of one group. `None` stands for a zero that the run could not establish.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct GroupHarmCounts {
    pub bounced_clients: Option<u64>,
    pub lost_writes: Option<u64>,
    pub stale_reads: Option<u64>,
}

impl JudgedHarm {
    pub fn of(plan: &Plan, report: &RunReport, traced: &TracedHarm) -> JudgedHarm {
        let extent = |check| traced.record.judged_extent(check, report);

        let mut groups = Vec::new();
        for (index, harm) in traced.record.groups.iter().enumerate() {
            let stale_reads = traced.reads[index].stale;
            groups.push(GroupHarmCounts {
                bounced_clients: extent(CheckId::Bounce).known(harm.bounced_clients),
                lost_writes: extent(CheckId::LostWrite).known(harm.lost_writes),
                stale_reads: judged_reads(plan, report, traced, index).known(stale_reads),
            });
        }

        let is_ruled_out = |check: &CheckId| {
            rules_out(*check, plan, report) && extent(*check) == JudgedExtent::Whole
        };
        JudgedHarm {
            groups,
            ruled_out: CheckId::ALL.into_iter().filter(is_ruled_out).collect(),
        }
    }
}

/// Returns the extent to which a stale read of the group at `index` would have been found.
fn judged_reads(
    plan: &Plan,
    report: &RunReport,
    traced: &TracedHarm,
    index: usize,
) -> JudgedExtent {
    // A real client's values do not identify its writes.
    if plan.has_external_clients() {
        return JudgedExtent::Nothing;
    }

    // Without a value that is overwritten and then read, even a stale node looks fresh.
    let is_exempt = plan.accepts_stale_reads(&plan.groups[index]);
    let could_show = traced.has_written && traced.reads[index].has_value && !is_exempt;
    if could_show || report.groups[index].reads.latency.count == 0 {
        JudgedExtent::of_run(CheckId::StaleRead, report)
    } else {
        JudgedExtent::Nothing
    }
}

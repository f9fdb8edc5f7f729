//! The harm to each client group in one run.

use std::collections::BTreeMap;

use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::results::{CheckId, ClientGroupTally, JudgedExtent, ReadOrWrite, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::CommandKind;
use rebound_sim::world::ScenarioRunner;

use crate::paired::rules_out;

/// The part of a run's harm that its report does not divide among the groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::compare) struct RunHarm {
    /// The counts of each group, in the scenario's order.
    pub(super) groups: Vec<GroupHarmCounts>,
    /// The checks that judged the whole run and found nothing.
    pub(super) ruled_out: Vec<CheckId>,
}

/// The counts of one group. `None` stands for a zero that the run could not establish.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupHarmCounts {
    pub bounced_clients: Option<u64>,
    pub lost_writes: Option<u64>,
    pub stale_reads: Option<u64>,
}

/// Collects a [`RunHarm`] from the events of a run.
#[derive(Debug, Default)]
pub(in crate::compare) struct HarmRecorder {
    /// Indexed by client: whether it has read a value, which is all that can be stale.
    has_read_value: Vec<bool>,
    has_written: bool,
    /// By the index of the group, as is `lost_writes`.
    stale_reads: BTreeMap<usize, u64>,
    lost_writes: BTreeMap<usize, u64>,
}

impl HarmRecorder {
    pub fn new(plan: &Plan) -> HarmRecorder {
        HarmRecorder {
            has_read_value: vec![false; plan.clients() as usize],
            ..HarmRecorder::default()
        }
    }

    pub fn on_client_event(&mut self, client: ClientId, event: &ClientEvent) {
        if let ClientEvent::Ended {
            kind,
            outcome: CommandOutcome::Served,
            writes,
            ..
        } = *event
        {
            self.has_written |= writes.count > 0;
            if matches!(kind, CommandKind::Get | CommandKind::MGet) {
                self.has_read_value[client.0 as usize] = true;
            }
        }
    }

    pub fn on_stale_read(&mut self, plan: &Plan, client: ClientId) {
        let (group, _) = plan.group_of(client.0);
        *self.stale_reads.entry(group).or_default() += 1;
    }

    pub fn on_lost_writes(&mut self, by_group: &BTreeMap<usize, u64>) {
        self.lost_writes.clone_from(by_group);
    }

    /// Returns the harm. `report` must be that of the latest run of `runner`.
    pub fn finish(&self, plan: &Plan, report: &RunReport, runner: &ScenarioRunner) -> RunHarm {
        let bounced = runner.extensions(report).bounced_clients;
        let bounced = bounced.unwrap_or_default();
        let bounces_judged = JudgedExtent::of_run(CheckId::Bounce, report);
        let writes_judged = JudgedExtent::of_run(CheckId::LostWrite, report);

        let counts = |(index, group): (usize, &ClientGroupTally)| {
            let prefix = format!("{}/", group.name);
            let own = bounced
                .iter()
                .filter(|bounce| bounce.client.starts_with(&prefix));
            let lost = self.lost_writes.get(&index).copied().unwrap_or(0);
            let stale = self.stale_reads.get(&index).copied().unwrap_or(0);
            let reads_judged = self.judged_reads(plan, report, index, group);
            GroupHarmCounts {
                bounced_clients: bounces_judged.known(own.count() as u64),
                lost_writes: writes_judged.known(lost),
                stale_reads: reads_judged.known(stale),
            }
        };

        let is_ruled_out = |check: &CheckId| rules_out(*check, plan, report);
        RunHarm {
            groups: runner.groups().iter().enumerate().map(counts).collect(),
            ruled_out: CheckId::ALL.into_iter().filter(is_ruled_out).collect(),
        }
    }

    /// Returns the extent to which a stale read of the group at `index` would have been found.
    fn judged_reads(
        &self,
        plan: &Plan,
        report: &RunReport,
        index: usize,
        group: &ClientGroupTally,
    ) -> JudgedExtent {
        // A real client's values do not identify its writes.
        if plan.has_external_clients() {
            return JudgedExtent::Nothing;
        }

        let reads = &group.service[ReadOrWrite::Read as usize].latencies;
        let earlier_groups = plan.groups[..index].iter();
        let first: usize = earlier_groups.map(|group| group.count as usize).sum();
        let clients = &self.has_read_value[first..][..plan.groups[index].count as usize];
        let is_exempt =
            plan.groups[index].policy.readonly && !plan.checks.stale_read.readonly_clients;

        // Without a value that is overwritten and then read, even a stale node looks fresh.
        let could_show = self.has_written && clients.contains(&true) && !is_exempt;
        if could_show || reads.report().count == 0 {
            JudgedExtent::of_run(CheckId::StaleRead, report)
        } else {
            JudgedExtent::Nothing
        }
    }
}

//! Fills the record of a run's harm, from the recorder that has seen every event.

use std::collections::BTreeSet;

use rebound_scenario::results::{Harm, HarmfulOutage, RunHarm, RunReport};
use rebound_scenario::scenario::Plan;

use super::recorder::TraceRecorder;

impl TraceRecorder {
    /// Returns the outages that are harms in themselves, once all clients have ended.
    pub(super) fn harmful_outages(&self) -> Vec<HarmfulOutage> {
        let harmful = self.metrics.outages().filter_map(|outage| {
            let harm = if outage.is_without_recovery() {
                Harm::NoRecovery
            } else if outage.length() > RunHarm::LONG_OUTAGE {
                Harm::LongOutage
            } else {
                return None;
            };
            Some(HarmfulOutage {
                client: outage.client,
                kind: outage.kind,
                shard: outage.shard,
                since: outage.since,
                until: outage.until,
                harm,
            })
        });
        harmful.collect()
    }

    /// Returns the harm of a run that has ended with `report`.
    pub(super) fn measure_harm(&self, plan: &Plan, report: &RunReport) -> RunHarm {
        let mut harm = RunHarm::of_report(report);
        let findings = &self.checks.findings;
        harm.writes_at_risk = findings.writes_at_risk.count;
        harm.risk.clone_from(&findings.writes_at_risk.reason);

        for (group, count) in &findings.lost_writes_by_group {
            harm.groups[*group].lost_writes = *count;
        }
        for client in self.checks.bounced_client_ids() {
            let (group, _) = plan.group_of(client.0);
            harm.groups[group].bounced_clients += 1;
        }

        let mut unrecovered = BTreeSet::new();
        let mut recovered_ns = 0;
        for outage in self.metrics.outages() {
            let (group, _) = plan.group_of(outage.client.0);
            let length = outage.length().0;
            let of_kind = &mut harm.groups[group].outage_ns[outage.kind as usize];
            *of_kind = length.max(*of_kind);

            if outage.is_without_recovery() {
                harm.groups[group].is_unrecovered[outage.kind as usize] = true;
                unrecovered.insert(outage.client.0);
            } else {
                recovered_ns = length.max(recovered_ns);
            }
        }
        harm.recovered_outage_ns = (recovered_ns < harm.outage_ns).then_some(recovered_ns);

        // A client that blocks indefinitely on the wrong node has no failed command, and so no
        // measured outage. Only its `stuck-client` finding shows that it has not recovered.
        let all = report.findings.iter();
        for data in all.filter_map(|finding| finding.data.as_ref()) {
            if let Some(client) = data.client
                && data.cause.harm() == Harm::NoRecovery
            {
                let (group, _) = plan.group_of(client.0);
                harm.groups[group].is_stuck = true;
                unrecovered.insert(client.0);
            }
        }

        harm.unrecovered_clients = unrecovered.len() as u64;
        harm.update_worst();
        harm
    }
}

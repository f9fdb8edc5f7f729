//! The site of the failovers of `rebound test`, which strike the primary of a program's request.

use rebound_engine::Duration;
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::{InstanceId, SentinelId};
use rebound_server::valkey::{Behaviour, NodeId};

use crate::catalogue::FailoverKind;
use crate::platform::endpoint_failover_time;
use crate::rollout::Rollout;
use crate::site::{FailoverSite, OPERATOR_DELAY, REQUEST_PRIMARY, RestartPolicy, replicas_of};

/// Returns the length of a temporary fault. It outlasts a failover and common client timeouts.
pub fn fault_length(plan: &Plan, failover: FailoverKind) -> Duration {
    if let Some(time) = endpoint_failover_time(plan) {
        return time + Duration::secs(10);
    }

    reaction_length(plan, failover) + Duration::secs(8)
}

/// Returns the time in which the servers or their operator notice a failure and react to it.
pub fn reaction_length(plan: &Plan, failover: FailoverKind) -> Duration {
    let loses_sentinel = failover.properties().strikes_sentinel;
    let lost = loses_sentinel.then_some(InstanceId::Sentinel(SentinelId(0)));
    let detection = plan.detection_time_among(|instance| Some(instance) != lost);
    detection.unwrap_or(OPERATOR_DELAY).times(2)
}

/// Returns the name of the successor in steps. `request/replica` is the first replica of a shard,
/// whatever its priority. A cluster ignores priorities, and only the request shows its shard.
fn successor_name(plan: &Plan, successor: NodeId) -> &str {
    let first = replicas_of(plan, plan.root_of(successor)).next();
    if plan.cluster.is_some() || first == Some(successor) {
        "request/replica"
    } else {
        plan.node_name(successor)
    }
}

impl<'a> FailoverSite<'a> {
    /// Returns the site of a program's request, whose primary has this replica.
    pub fn of_request(
        plan: &'a Plan,
        version: &'static Behaviour,
        failover: FailoverKind,
        replica: Option<NodeId>,
    ) -> FailoverSite<'a> {
        let name = plan
            .groups
            .first()
            .and_then(|group| plan.dns_name_at(group.start[0]));
        let is_manual = plan.cluster.is_none() && plan.sentinel.is_none();

        // A client that knows one address cannot find a successor, so the same node returns.
        let has_fixed_address = is_manual && name.is_none();
        let downtime = if has_fixed_address || replica.is_none() {
            Some(plan.detection_time().unwrap_or(OPERATOR_DELAY).times(2))
        } else {
            None
        };

        FailoverSite {
            plan,
            version,
            primary: REQUEST_PRIMARY,
            replica: replica.map(|id| (id, successor_name(plan, id))),
            companions: Vec::new(),
            zone: None,
            has_one_host: false,
            fault_length: downtime.unwrap_or(fault_length(plan, failover)),
            downtime,
            restart_policy: RestartPolicy::Unstated,
            name: name.map(|index| plan.document.names[index].name.as_str()),
            has_operator: is_manual && name.is_some(),
            rollout: Rollout::default(),
        }
    }
}

//! The scripts of the failovers that mislead a client about a working primary: a name that moves, a
//! lost or loading replica, a frozen Sentinel and a stall.

use rebound_engine::Duration;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::steps::{ActionSpec, RoleName, StepSpec, TriggerSpec};
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::NodeId;

use super::{FailoverScript, ScriptOrMisfit, in_seconds};
use crate::site::{FailoverSite, RestartPolicy};
use crate::steps::{first, freeze, kill, optional, point, then};

/// The length of the stall in `slow-server`. It is below the shortest read timeout that Rebound
/// advises, which is 3 s, so that a program that follows the advice waits for its end.
pub(crate) const STALL_TIME: Duration = Duration::millis(2500);

/// The time for which the replica of `loading-replica` answers `LOADING`. It outlasts the time that a
/// client gets by default to find another node.
pub const LOAD_TIME: Duration = Duration::secs(15);

/// The detection time that a stall needs. A peer may have last heard from the node a while before it.
const STALL_DETECTION_TIME: Duration = Duration::secs(6);

/// Returns the entry of `names` that a node announces to clients, if its first primary does so too.
fn shard_name(plan: &Plan, node: NodeId) -> Option<&str> {
    let endpoint = plan.addresses.endpoint(node);
    if endpoint != plan.addresses.endpoint(plan.root_of(node)) {
        return None;
    }
    Some(&plan.document.names[plan.dns_name_at(endpoint)?].name)
}

/// Returns whether the nodes of each shard announce one host name.
pub fn has_shard_names(plan: &Plan) -> bool {
    plan.cluster.is_some() && plan.buses().all(|node| shard_name(plan, node).is_some())
}

/// Returns the step in which a name follows a node's promotion.
pub(super) fn follow_promotion(name: &str, node: &str) -> StepSpec {
    StepSpec {
        when: Some(TriggerSpec {
            node: node.to_owned(),
            becomes: Some(RoleName::Primary),
            ..TriggerSpec::default()
        }),
        ..first(point(name, node))
    }
}

impl FailoverSite<'_> {
    pub(super) fn moved_name(&self) -> ScriptOrMisfit {
        let plan = self.plan;
        if !has_shard_names(plan) {
            return Err("needs a cluster in which the nodes of each shard share a \"hostname\"");
        }
        let (successor, _) = self.replica.ok_or("needs a replica")?;

        // On request, the site has the right shard. Otherwise only the program's request shows it.
        let candidates: Vec<NodeId> = if plan.is_on_request {
            vec![successor]
        } else {
            let replicas = plan.buses().filter(|node| plan.root_of(*node) != *node);
            replicas.collect()
        };

        let mut script = self.planned()?;
        for node in candidates {
            if let Some(name) = shard_name(plan, node) {
                let step = follow_promotion(name, plan.node_name(node));
                script.steps.push(optional(step));
            }
        }
        script.description +=
            " The shard's host name follows, so the old primary redirects to that same name.";
        Ok(script)
    }

    /// The caller places this at a request that goes to a replica.
    pub(super) fn replica_loss(&self) -> ScriptOrMisfit {
        self.successor()?;

        let power_off = ActionSpec::HostDown {
            node: "request/node".to_owned(),
            lasts: None,
        };
        Ok(FailoverScript::new(
            "The replica that the program reads from loses its host, which stays silent for good.",
            vec![first(power_off)],
        ))
    }

    /// The caller places this at a request that goes to a replica, and makes its resync slow.
    pub(super) fn loading_replica(&self) -> ScriptOrMisfit {
        self.successor()?;

        let description = format!(
            "The replica that the program reads from restarts, and loads a full resync for {}.",
            in_seconds(LOAD_TIME)
        );
        let restart = kill("request/node", Some(Duration::millis(100)));
        Ok(FailoverScript {
            duration: self.rejoin_time().max(LOAD_TIME),
            ..FailoverScript::new(description, vec![first(restart)])
        })
    }

    /// Returns a crash of the primary, during which this Sentinel is frozen.
    pub(super) fn frozen_sentinel(&self, frozen: SentinelId) -> ScriptOrMisfit {
        let sentinels = self.plan.sentinel.as_ref().ok_or("needs Sentinel")?;
        self.successor()?;

        // A leader needs its quorum and a majority (`sentinelGetLeader`, 8.0.1, sentinel.c).
        let count = usize::from(sentinels.count);
        let votes = (sentinels.config.quorum as usize).max(count / 2 + 1);
        if votes >= count {
            return Err("needs Sentinels that can fail over without one of them");
        }

        let node = format!("sentinel/{}", frozen.0);

        let mut script = self.crash(RestartPolicy::Never);
        script.description += &format!(
            " For {}, {node} accepts connections and does not answer.",
            in_seconds(self.fault_length)
        );
        script.steps.push(then(freeze(&node, self.fault_length)));
        script.intent.arbitrary_length = Some(self.fault_length);
        script.intent.needs_used_sentinel = true;
        Ok(script)
    }

    pub(super) fn slow_server(&self) -> FailoverScript {
        let mut steps = vec![first(freeze(self.primary, STALL_TIME))];
        if self.would_detect_stall() {
            steps.extend(self.set_detection_time(Some(STALL_DETECTION_TIME)));
        }

        let description = format!(
            "The {} stalls for {}, and is not replaced.",
            self.subject(),
            in_seconds(STALL_TIME)
        );
        FailoverScript::new(description, steps)
    }

    /// Returns whether the deployment may take a stall for a failure, unless its timeouts are raised.
    pub(crate) fn would_detect_stall(&self) -> bool {
        let detection = self.plan.detection_time();
        detection.is_some_and(|time| time < STALL_DETECTION_TIME)
    }
}

//! The scripts in which `test` replaces every server. A drill takes their order and pace from the
//! deployment's files instead.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{InSync, Primary, Ready, Stopped};
use rebound_scenario::scenario::steps::{ActionSpec, StepSpec};
use rebound_server::valkey::{AddressBook, NodeId};

use super::{FailoverScript, ScriptOrMisfit, in_seconds};
use crate::site::{DEMOTION_TIME, FailoverSite, failover_time};
use crate::steps::{after, command, once, restart, terminate, then};

/// The time for which a stopped server's address refuses connections. It then goes silent, as that
/// of a deleted pod does, and the replacement starts.
const REPLACEMENT_TIME: Duration = Duration::millis(200);

/// The time between two replacements, in which the peers and the clients can learn the new address.
const ROLLOUT_PAUSE: Duration = Duration::secs(3);

/// The time for which all processes are down.
const SHUTDOWN_TIME: Duration = Duration::secs(5);

/// Returns the IP address of a node's replacement, from the range for benchmarks (RFC 2544).
fn new_host(node: NodeId) -> String {
    let number = u32::from(node.0) + 1;
    format!("198.18.{}.{}", number / 256, number % 256)
}

/// Turns the first of a sequence of steps into the one with which the failover begins.
fn begin(mut steps: Vec<StepSpec>) -> Vec<StepSpec> {
    steps[0].then = false;
    steps
}

impl FailoverSite<'_> {
    /// Replaces the replicas and then the primaries, one at a time.
    pub(super) fn replace_each_server(&self) -> ScriptOrMisfit {
        let plan = self.plan;
        let (replicas, primaries): (Vec<NodeId>, Vec<NodeId>) = (0..)
            .map(NodeId)
            .take(plan.nodes.len())
            .partition(|node| plan.root_of(*node) != *node);
        if replicas.is_empty() && plan.sentinel.is_some() {
            return Err("needs a replica");
        }

        let mut steps = Vec::new();
        for &replica in &replicas {
            steps.extend(self.replace(replica));
            steps.push(once(plan.node_name(replica), InSync, None));
            steps.push(after(ROLLOUT_PAUSE, None));
        }
        for &primary in &primaries {
            if plan.sentinel.is_some() {
                steps.extend(self.replace_monitored_primary(primary)?);
            } else {
                steps.extend(self.replace(primary));
                steps.extend(self.reattach_replicas(primary, &replicas));
            }
            steps.push(after(ROLLOUT_PAUSE, None));
        }

        let addresses = if self.has_fixed_address() {
            "the same address"
        } else {
            "a new IP address"
        };
        let description = format!(
            "The servers restart one at a time, the replicas first. Each returns with {addresses}."
        );
        let script = FailoverScript {
            duration: self.rollout_time(),
            ..FailoverScript::new(description, begin(steps))
        };
        Ok(script.moving_primary(plan.sentinel.is_some()))
    }

    /// Returns whether the clients know only a node's own address, and so could not follow it.
    fn has_fixed_address(&self) -> bool {
        self.name.is_none() && failover_time(self.plan).is_none()
    }

    fn rollout_time(&self) -> Duration {
        let nodes = self.plan.nodes.iter();
        let starts = nodes.map(|node| node.config.boot + node.config.dataset_load);
        let turns = starts.map(|start| start + REPLACEMENT_TIME + ROLLOUT_PAUSE);
        let mut time = turns.fold(self.rejoin_time(), |sum, turn| sum + turn);

        if self.plan.sentinel.is_some() {
            time += self.fault_length;
        }
        time
    }

    fn replace(&self, node: NodeId) -> Vec<StepSpec> {
        let name = self.plan.node_name(node);
        vec![
            then(terminate(name, None)),
            once(name, Stopped, None),
            after(REPLACEMENT_TIME, self.start_replacement(node)),
            once(name, Ready, None),
        ]
    }

    fn start_replacement(&self, node: NodeId) -> ActionSpec {
        ActionSpec::Restart {
            node: self.plan.node_name(node).to_owned(),
            version: None,
            address: (!self.has_fixed_address()).then(|| new_host(node)),
            old_address: None,
        }
    }

    /// Returns the command that makes a node follow the replacement of `primary`.
    fn follow_replacement(&self, primary: NodeId) -> String {
        let port = self.plan.addresses.entry(AddressBook::of(primary)).port;
        format!("REPLICAOF {} {port}", new_host(primary))
    }

    /// A standalone replica keeps the address that it knows, so the operator gives it the new one.
    fn reattach_replicas(&self, primary: NodeId, replicas: &[NodeId]) -> Vec<StepSpec> {
        let plan = self.plan;
        if plan.cluster.is_some() || self.has_fixed_address() {
            return Vec::new();
        }

        let follow = self.follow_replacement(primary);
        replicas
            .iter()
            .filter(|replica| plan.nodes[usize::from(replica.0)].replica_of == Some(primary))
            .map(|replica| then(command(plan.node_name(*replica), &follow)))
            .collect()
    }

    /// Sentinel knows a primary by its address, so it promotes a replica. The replacement then
    /// follows that one, as the start script of a pod would make it do.
    fn replace_monitored_primary(&self, primary: NodeId) -> Result<Vec<StepSpec>, &'static str> {
        let (successor, _) = self.replica.ok_or("needs a replica")?;
        let name = self.plan.node_name(primary);
        let successor_name = self.plan.node_name(successor);

        Ok(vec![
            // Sentinel prefers the lowest priority. It learns the priority and the new address of
            // each replica from `INFO`.
            then(command(successor_name, "CONFIG SET replica-priority 1")),
            after(DEMOTION_TIME, terminate(name, None)),
            once(successor_name, Primary, self.start_replacement(primary)),
            once(
                name,
                Ready,
                command(name, self.follow_replacement(successor)),
            ),
        ])
    }

    /// Stops all servers and Sentinels. They keep their addresses, because neither a cluster nor
    /// Sentinel recovers by itself if all of them move.
    pub(super) fn restart_everything(&self) -> FailoverScript {
        let plan = self.plan;
        let nodes = plan.nodes.iter().map(|node| node.name.clone());
        let sentinels = plan.sentinels().map(|id| format!("sentinel/{}", id.0));
        let processes: Vec<String> = nodes.chain(sentinels).collect();

        let mut steps = Vec::new();
        steps.extend(processes.iter().map(|name| then(terminate(name, None))));
        steps.extend(processes.iter().map(|name| once(&**name, Stopped, None)));
        steps.push(after(SHUTDOWN_TIME, None));
        steps.extend(processes.iter().map(|name| then(restart(name, None))));

        let description = format!(
            "All processes get SIGTERM at once, and restart after {} with the same addresses.",
            in_seconds(SHUTDOWN_TIME)
        );
        let shutdowns = plan.nodes.iter().map(|node| node.config.shutdown_timeout);
        FailoverScript {
            duration: shutdowns.max().unwrap_or_default() + SHUTDOWN_TIME + self.rejoin_time(),
            ..FailoverScript::new(description, begin(steps))
        }
    }
}

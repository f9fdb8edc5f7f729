//! The part of a deployment that a failover strikes, and the way in which it recovers.

pub use rebound_diagnosis::diagnosis::owners::DEMOTION_TIME;
use rebound_diagnosis::diagnosis::owners::ELECTION_TIME;
use rebound_engine::Duration;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{AddressBook, Behaviour, NodeId};

use crate::features::has_coordinated_failover;
use crate::platform::PlatformProfile;
use crate::rollout::Rollout;

/// The name of the primary to which a program's request goes.
pub(crate) const REQUEST_PRIMARY: &str = "request/primary";

/// The time in which an operator notices a failure.
pub(crate) const OPERATOR_DELAY: Duration = Duration::secs(2);

/// Returns the time within which a deployment replaces a failed primary, or `None` if it has neither
/// Sentinel nor a cluster.
pub fn failover_time(plan: &Plan) -> Option<Duration> {
    let detection = plan.detection_time()?;
    Some(match plan.cluster {
        // Failure reports spread within another half of the timeout.
        Some(_) => detection + Duration(detection.0 / 2) + Duration::secs(2),
        None => detection + ELECTION_TIME,
    })
}

/// Returns the replica that an operator would promote: the first with the best `replica-priority`.
/// A priority of 0 asks for no promotion, so such a replica is the last resort.
pub fn successor_among(plan: &Plan, replicas: impl Iterator<Item = NodeId>) -> Option<NodeId> {
    replicas.min_by_key(|id| {
        let priority = plan.nodes[usize::from(id.0)].config.replica_priority;
        (priority == 0, priority)
    })
}

/// Returns the direct replicas of a node at the start.
pub fn replicas_of(plan: &Plan, primary: NodeId) -> impl Iterator<Item = NodeId> {
    let nodes = (0..).map(NodeId).zip(&plan.nodes);
    nodes
        .filter(move |(_, node)| node.replica_of == Some(primary))
        .map(|(id, _)| id)
}

/// Returns the successor in the first shard that has a replica at the start.
pub fn first_successor(plan: &Plan) -> Option<NodeId> {
    let member = plan.nodes.iter().find_map(|node| node.replica_of)?;
    successor_among(plan, replicas_of(plan, plan.root_of(member)))
}

/// Returns the address of a node, as the arguments of a command.
pub fn host_and_port(plan: &Plan, node: NodeId) -> String {
    let address = plan.addresses.entry(AddressBook::of(node));
    format!("{} {}", address.host, address.port)
}

/// The facts from which the [catalogue](crate::catalogue) builds the steps of a failover.
pub struct FailoverSite<'a> {
    pub plan: &'a Plan,
    pub version: &'static Behaviour,
    pub primary: &'a str,
    /// The replica that an operator would promote, and its name in steps.
    pub replica: Option<(NodeId, &'a str)>,
    /// The processes that die with the primary's.
    pub companions: Vec<&'a str>,
    /// The primary's zone.
    pub zone: Option<&'a str>,
    /// True if that zone stands for one host, on which all processes run.
    pub has_one_host: bool,
    /// The length of a freeze or a partition.
    pub fault_length: Duration,
    /// The time after which the trial brings a dead process or host back, if it does.
    pub downtime: Option<Duration>,
    pub restart_policy: RestartPolicy,
    /// The name that an operator points at the new primary.
    pub name: Option<&'a str>,
    /// True if an operator replaces a failed primary, as a managed service does behind its name.
    pub has_operator: bool,
    pub rollout: Rollout<'a>,
}

/// The platform's reaction to a crash.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum RestartPolicy {
    #[default]
    Unstated,
    /// The platform does nothing, so somebody has to notice the crash.
    ByHand,
    Never,
    AfterSeconds(u64),
}

impl RestartPolicy {
    /// The time that a container takes to start.
    pub const AT_ONCE: RestartPolicy = RestartPolicy::AfterSeconds(1);
}

impl FailoverSite<'_> {
    /// Returns whether something should replace a primary that stays down.
    pub(crate) fn can_fail_over(&self) -> bool {
        self.replica.is_some() && (self.has_operator || failover_time(self.plan).is_some())
    }

    /// Returns the time after which the operator or the managed service replaces a failed primary.
    pub(crate) fn operator_delay(&self) -> Duration {
        self.plan.platform.map_or(OPERATOR_DELAY, |platform| {
            PlatformProfile::of(platform).repair_time.value
        })
    }

    /// Returns the replica's name, and its host and port as the arguments of a command.
    pub(crate) fn successor(&self) -> Result<(&str, String), &'static str> {
        let (id, name) = self.replica.ok_or("needs a replica")?;
        Ok((name, host_and_port(self.plan, id)))
    }

    /// Returns whether the servers have `SENTINEL FAILOVER COORDINATED`, which is new in Valkey 9.0.
    pub(crate) fn coordinates(&self) -> bool {
        has_coordinated_failover(self.plan, self.version)
    }

    /// Returns the primary as a sentence names it, without an article.
    pub(crate) fn subject(&self) -> String {
        match self.primary {
            REQUEST_PRIMARY => "primary".to_owned(),
            name => format!("primary {name}"),
        }
    }
}

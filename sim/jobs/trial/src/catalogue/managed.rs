//! The failovers of a managed service, where they differ from those of plain servers.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::Stopped;
use rebound_scenario::scenario::ManagedService;
use rebound_scenario::scenario::steps::StepSpec;
use rebound_server::valkey::NodeId;

use super::FailoverKind::{self, *};
use super::{FailoverScript, ScriptOrMisfit, ServiceOffer, in_seconds};
use crate::platform::PlatformProfile;
use crate::site::{FailoverSite, host_and_port};
use crate::steps::{after, close, command, first, freeze, kill, once, optional, terminate, then};

/// With fewer shards, the primaries that survive a failure are no majority.
const SHARDS_FOR_ELECTION: usize = 3;

impl FailoverKind {
    /// Returns the reason why a service does not have this failover, as a predicate.
    pub fn misfit_on(self, platform: ManagedService, is_cluster: bool) -> Option<&'static str> {
        let profile = PlatformProfile::of(platform);
        let is_imitated = match self.properties().on_services {
            ServiceOffer::None => false,
            ServiceOffer::All => true,
            ServiceOffer::Clusters => is_cluster,
            // The reports of this loop come from ElastiCache, whose nodes announce host names.
            ServiceOffer::NamedClusters => is_cluster && platform == ManagedService::ElastiCache,
            ServiceOffer::KeepingConnections => !is_cluster && profile.leaves_connections.is_some(),
            ServiceOffer::ServingInMaintenance => {
                !is_cluster && profile.serves_in_maintenance.is_some()
            }
        };
        (!is_imitated).then_some("is not among the failovers of this managed service")
    }
}

impl FailoverSite<'_> {
    /// Returns the service's form of a failover, or `None` if the usual script applies.
    pub(super) fn managed_script(&self, kind: FailoverKind) -> Option<ScriptOrMisfit> {
        let platform = self.plan.platform?;
        if let Some(why) = kind.misfit_on(platform, self.plan.cluster.is_some()) {
            return Some(Err(why));
        }
        if !self.has_operator {
            return None;
        }

        let profile = PlatformProfile::of(platform);
        let is_silent = kind.stops().is_host_loss();
        let hangs_until_replaced =
            kind == FrozenPrimary || (is_silent && profile.closes_silent_connections.value);

        if matches!(kind, Planned | PlannedFailover) {
            Some(self.closing_maintenance(profile.maintenance_time.value))
        } else if kind == PlannedReadonly {
            Some(self.readonly_maintenance())
        } else if kind == PlannedOnline {
            Some(self.online_maintenance())
        } else if hangs_until_replaced && self.replica.is_some() {
            Some(self.hang_until_replaced(profile.repair_time.value))
        } else {
            None
        }
    }

    /// Returns the steps that a service adds to a failover: it forces the promotion that a small
    /// cluster cannot elect, or attaches the other replicas to the new primary.
    pub(super) fn service_repairs(&self) -> Vec<StepSpec> {
        let plan = self.plan;
        if plan.platform.is_none() {
            return Vec::new();
        }
        let Some((successor, name)) = self.replica else {
            return Vec::new();
        };

        let mut steps = Vec::new();
        if let Some(cluster) = &plan.cluster {
            let shards = cluster.slots.iter().filter(|slots| !slots.is_empty());
            if shards.count() < SHARDS_FOR_ELECTION {
                let detection = plan.detection_time().unwrap_or_default();
                steps.push(after(detection, command(name, "CLUSTER FAILOVER TAKEOVER")));
            }
        } else if self.has_operator && plan.nodes.len() > 2 {
            let attach = format!("REPLICAOF {}", host_and_port(self.plan, successor));
            for (id, node) in (0..).map(NodeId).zip(&plan.nodes) {
                if id != successor && node.name != self.primary {
                    // The node may have failed too, or be the primary of the request.
                    steps.push(optional(then(command(&node.name, &attach))));
                }
            }
        }
        steps
    }

    /// A shutdown stands for the closing of connections. `CLIENT KILL` would not do: a client with a
    /// cached address would return to the demoted node, and get the `READONLY` that the service avoids.
    fn closing_maintenance(&self, length: Duration) -> ScriptOrMisfit {
        let event = format!(
            "closes its connections, and the service replaces it after {}",
            in_seconds(length)
        );
        let steps = vec![
            first(terminate(self.primary, Some(length))),
            after(length, None),
        ];
        self.replacement(&event, steps)
    }

    fn readonly_maintenance(&self) -> ScriptOrMisfit {
        let mut script = self.planned()?;
        script.steps.extend(self.service_repairs());
        script.description = format!(
            "The {} becomes a replica, and its connections stay open.",
            self.subject()
        );
        Ok(script)
    }

    /// No source says how the service serves the clients that have cached the old address. One node
    /// therefore stands for the primary and its replacement, and the clients only reconnect.
    fn online_maintenance(&self) -> ScriptOrMisfit {
        self.successor()?;
        Ok(FailoverScript::new(
            "The service goes on serving while it replaces the primary, and closes the connections once.",
            vec![first(close("clients", self.primary))],
        ))
    }

    fn hang_until_replaced(&self, length: Duration) -> ScriptOrMisfit {
        let event = format!(
            "stops answering. After {}, the service closes its connections and replaces it",
            in_seconds(length)
        );
        let steps = vec![
            first(freeze(self.primary, self.fault_length)),
            after(length, kill(self.primary, None)),
        ];
        self.replacement(&event, steps)
    }

    /// Returns a script in which the successor takes over once `steps` have stopped the primary.
    fn replacement(&self, event: &str, mut steps: Vec<StepSpec>) -> ScriptOrMisfit {
        let (replica, _) = self.successor()?;
        steps.push(once(
            self.primary,
            Stopped,
            command(replica, "REPLICAOF NO ONE"),
        ));
        steps.extend(self.repoint(replica));
        steps.extend(self.service_repairs());

        let description = format!("The {} {event}.", self.subject());
        Ok(FailoverScript::new(description, steps).moving_primary(true))
    }
}

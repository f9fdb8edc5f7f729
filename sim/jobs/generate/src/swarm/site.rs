//! Builds the scenario actions for each kind of fault or command that the fault search injects.

use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{AddressBook, NodeId, Persistence};
use serde_json::{Value, json};

use super::injection::InjectedAction;
use super::start::{long_duration, short_delay};
use super::{Feature, StableRoleInterval};
use crate::actions::fault_of;
use crate::draw::Draw;

/// The maximum number of clients in one injection.
pub(super) const NEWCOMERS: usize = 6;

/// An hour in nanoseconds.
const HOUR: u64 = 3_600_000_000_000;

/// Settings that affect failovers, or the clients that are served during one.
const SETTINGS: [&str; 7] = [
    "min-replicas-to-write 1",
    "min-replicas-to-write 2",
    "replica-read-only no",
    "replica-serve-stale-data no",
    "repl-timeout 2",
    "repl-diskless-sync-delay 0",
    "repl-backlog-size 16kb",
];

/// The nodes at which an injection is aimed, with their context.
pub(super) struct FaultTargetContext<'a> {
    pub(super) plan: &'a Plan,
    pub(super) scene: &'a StableRoleInterval,
    /// The target node.
    pub(super) node: NodeId,
    /// Its counterpart.
    pub(super) counterpart: NodeId,
    /// The expected time from the injection's start to the healing phase, in nanoseconds.
    pub(super) until_healing: u64,
    pub(super) real_servers: bool,
}

impl FaultTargetContext<'_> {
    /// Returns the actions of one injection.
    pub(super) fn injection_actions(
        &self,
        feature: Feature,
        draw: &mut Draw,
    ) -> Vec<InjectedAction> {
        let here = |command: &str| vec![self.run(self.node, command)];
        match feature {
            Feature::Fault(kind) => vec![self.fault_action(kind, draw)],
            Feature::Partition => vec![self.partition_action(draw)],
            Feature::Newcomers => self.new_client_actions(draw),
            Feature::Failover => vec![self.failover_action(false, draw)],
            Feature::Force => vec![self.failover_action(true, draw)],
            Feature::Abort => {
                // In a failover, `about[0]` is the old primary.
                let old =
                    self.scene.about[0].unwrap_or_else(|| self.pick_primary_and_replica(draw).0);
                vec![self.run(old, "FAILOVER ABORT")]
            }
            Feature::ReplicaOf if draw.once_in(3) => here("REPLICAOF NO ONE"),
            Feature::ReplicaOf => here(&format!("REPLICAOF {}", self.address(self.counterpart))),
            Feature::SwitchOver => self.switch_over(draw),
            Feature::Takeover => self.takeover_actions(draw),
            Feature::Resharding => self.resharding_actions(draw),
            Feature::Membership => self.membership_actions(draw),
            Feature::BusFault => self.bus_fault(draw),
            Feature::NewAddress => self.new_address(draw),
            Feature::OperatorWrite => vec![self.operator_write(draw)],
            Feature::ClientPause => {
                // In the model, the pause may outlast all faults, as when an operator forgets to
                // lift it. Real servers need the quiet period.
                let mut ms = 2 * self.length(draw) / 1_000_000;
                if self.real_servers {
                    ms = ms.min(self.until_healing / 1_000_000).max(1);
                }
                let mode = draw.one_of(&["WRITE", "ALL"]);
                here(&format!("CLIENT PAUSE {ms} {mode}"))
            }
            Feature::ClientKill => {
                let kind = draw.one_of(&["normal", "pubsub", "replica"]);
                here(&format!("CLIENT KILL TYPE {kind}"))
            }
            Feature::ConfigSet => self.config_set(draw),
            Feature::Shutdown => self.shutdown(draw),
            Feature::SentinelFault => {
                let target = if draw.once_in(2) {
                    "sentinel/leader".to_owned()
                } else {
                    self.random_sentinel(draw)
                };
                let kind = draw.one_of(&["pause", "crash", "host_down"]);
                let action = fault_of(kind, &target, Default::default(), draw);
                vec![InjectedAction::new(action).with_duration(self.length(draw))]
            }
            Feature::SentinelFailover => {
                let release = self.plan.sentinel_release(self.plan.version);
                let can_coordinate = release.is_some_and(|release| release.coordinates);
                let how = if can_coordinate && draw.once_in(2) {
                    "coordinated"
                } else {
                    "classic"
                };
                vec![InjectedAction::new(json!({"sentinel": {"failover": how}}))]
            }
            Feature::SentinelReset => {
                vec![commands_action(
                    &self.random_sentinel(draw),
                    &["SENTINEL RESET *"],
                )]
            }
            Feature::KillAtWrite => vec![self.kill_at_write(draw)],
            Feature::FullDisk => {
                let fill = json!({"fill_disk": {"node": self.name(self.node)}});
                vec![InjectedAction::new(fill).with_duration(self.length(draw))]
            }
            Feature::SlowDisk => self.slow_disk(draw),
            Feature::ClockJump => {
                let process = self.some_sentinel(draw);
                let process = process.as_deref().unwrap_or(self.name(self.node));
                let direction = draw.one_of(&["forward", "back"]);
                // An hour outlasts every timeout, as when a clock is set to the wrong zone.
                let by = if draw.once_in(4) {
                    HOUR
                } else {
                    self.length(draw)
                };
                let jump = json!({"node": process, direction: Duration(by)});
                vec![InjectedAction::new(json!({"jump_clock": jump}))]
            }
        }
    }

    /// Returns a Sentinel half of the time, if there are any.
    fn some_sentinel(&self, draw: &mut Draw) -> Option<String> {
        (self.plan.sentinel.is_some() && draw.once_in(2)).then(|| self.random_sentinel(draw))
    }

    /// Slows a disk down. That widens the window in which a power loss finds unsynced changes, so
    /// half of the injections add one.
    fn slow_disk(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let process = self.some_sentinel(draw);
        let process = process.as_deref().unwrap_or(self.name(self.node));
        let fsync = draw.one_of(&["5ms", "50ms", "500ms", "2500ms"]);
        let lasts = self.length(draw);
        let slow = json!({"slow_disk": {"node": process, "fsync": fsync}});
        let mut steps = vec![InjectedAction::new(slow).with_duration(lasts)];

        if draw.once_in(2) {
            let down = InjectedAction::new(json!({"host_down": {"node": process}}));
            steps.push(
                down.delayed_by(lasts / 4 * 3)
                    .with_duration(long_duration(draw)),
            );
        }
        steps
    }

    /// Kills a process, or cuts its power, at its next write to one of its files.
    fn kill_at_write(&self, draw: &mut Draw) -> InjectedAction {
        let (process, file) = match self.some_sentinel(draw) {
            Some(sentinel) => (sentinel, ".conf"),
            None => {
                let mut files = vec![".rdb"];
                if self.plan.nodes[usize::from(self.node.0)].config.persistence
                    == Persistence::Everything
                {
                    files.push(".aof");
                }
                // Elections and `CONFIG REWRITE` depend on these files, so they get most kills.
                if self.plan.cluster.is_some() || self.plan.sentinel.is_some() {
                    files.extend([".conf"; 3]);
                }
                (self.name(self.node).to_owned(), draw.one_of(&files))
            }
        };
        let side = draw.one_of(&["writes", "wrote"]);
        let kind = draw.one_of(&["crash", "crash", "host_down"]);
        InjectedAction::new(json!({kind: {"node": process}}))
            .triggered_by(json!({"node": process, side: file}))
            .with_duration(long_duration(draw))
    }

    pub(super) fn name(&self, node: NodeId) -> &str {
        self.plan.node_name(node)
    }

    /// Returns the host and port as command arguments.
    pub(super) fn address(&self, node: NodeId) -> String {
        let entry = self.plan.addresses.entry(AddressBook::of(node));
        format!("{} {}", entry.host, entry.port)
    }

    fn random_sentinel(&self, draw: &mut Draw) -> String {
        let count = self.plan.sentinels().count() as u64;
        format!("sentinel/{}", draw.between(0, count - 1))
    }

    pub(super) fn run(&self, node: NodeId, command: &str) -> InjectedAction {
        commands_action(self.name(node), &[command])
    }

    pub(super) fn run_at(
        &self,
        nodes: impl Iterator<Item = NodeId>,
        command: &str,
    ) -> Vec<InjectedAction> {
        nodes.map(|node| self.run(node, command)).collect()
    }

    /// Returns a primary and a replica that can take over from it.
    pub(super) fn pick_primary_and_replica(&self, draw: &mut Draw) -> (NodeId, NodeId) {
        if self.scene.root_primary(self.counterpart) == Some(self.node) {
            return (self.node, self.counterpart);
        }
        let shard = self.scene.pick_primary_and_replica(self.node, draw);
        shard.unwrap_or((self.node, self.counterpart))
    }

    /// Returns the number of replicas in the shard of `node` at the start of the run.
    fn replica_count(&self, node: NodeId) -> usize {
        let in_shard = |other: &NodeId| self.plan.root_of(*other) == self.plan.root_of(node);
        self.scene.nodes().filter(in_shard).count() - 1
    }

    /// Returns whether the node may stay down. No real server can replace a shard's only node.
    fn may_stay_down(&self) -> bool {
        !self.real_servers || self.replica_count(self.node) > 0
    }

    /// Returns a duration in nanoseconds. Half of them are on the scale of the scenario, so that
    /// they outlast its timeouts.
    pub(super) fn length(&self, draw: &mut Draw) -> u64 {
        let tenths = self.plan.limits.heal_at.nanos() / 100_000_000;
        if tenths > 1 && draw.once_in(2) {
            draw.between(1, tenths * 2 / 3) * 100_000_000
        } else {
            long_duration(draw)
        }
    }

    /// Returns a fault of the node or of network paths, usually those to its counterpart.
    fn fault_action(&self, kind: &str, draw: &mut Draw) -> InjectedAction {
        let node = self.name(self.node);
        let other = self.name(self.counterpart);
        let is_replicated = self.scene.root_primary(self.counterpart) == Some(self.node);
        let (from, to) = match draw.between(0, 7) {
            0 if !self.plan.groups.is_empty() => ("clients", node),
            // A single node has no counterpart.
            _ if node == other => ("all", node),
            1 => ("all", node),
            2 => ("nodes", "nodes"),
            // The replica opens the replication link. A primary dials its replica only to hand
            // over.
            3..7 if is_replicated => (other, node),
            _ => (node, other),
        };

        let mut action = fault_of(kind, node, (from.to_owned(), to.to_owned()), draw);
        let fields = &mut action[kind];
        if fields.get("from").is_some() && draw.once_in(3) {
            fields["both_ways"] = json!(true);
        }

        if kind == "crash" && draw.once_in(3) && self.may_stay_down() {
            InjectedAction::new(action)
        } else {
            InjectedAction::new(action).with_duration(self.length(draw))
        }
    }

    fn partition_action(&self, draw: &mut Draw) -> InjectedAction {
        let others = self.scene.nodes().filter(|node| *node != self.node);
        let mut others: Vec<&str> = others.map(|node| self.name(node)).collect();
        others.extend(self.plan.sentinel.as_ref().map(|_| "sentinel"));
        let cut = json!({"from": others, "to": self.name(self.node), "both_ways": true});
        InjectedAction::new(json!({"cut": cut})).with_duration(self.length(draw))
    }

    /// Returns copies of the scenario's clients that issue a few commands, starting at the node or
    /// at their group's address.
    fn new_client_actions(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let groups = &self.plan.groups;
        let first = draw.between(0, groups.len() as u64 - 1) as usize;
        let places = (0..groups.len()).cycle().skip(first).take(NEWCOMERS);
        let newcomer = |index: usize| {
            let mut group: Value = self.plan.written["clients"][index].clone();
            let workload = &groups[index].workload;
            let few = 12 * u64::from(workload.pipeline);
            group["count"] = json!(1);
            group["workload"]["commands"] = json!(workload.commands.unwrap_or(few).min(few));
            // A Sentinel client finds its node through the Sentinels.
            if groups[index].policy.sentinel.is_none() && !draw.once_in(4) {
                group["start"] = json!(self.name(self.node));
            }
            // Fast clients hit a window of a millisecond, and slow ones stay for seconds.
            let think = if draw.once_in(2) {
                100_000
            } else {
                4 * short_delay(draw)
            };
            group["workload"]["pace"] = json!({"closed": {"workers": 1, "think": Duration(think)}});
            InjectedAction::new(group).delayed_by(draw.between(0, 2) * think)
        };
        places.map(newcomer).collect()
    }

    fn failover_action(&self, force: bool, draw: &mut Draw) -> InjectedAction {
        let (old, new) = self.pick_primary_and_replica(draw);
        if self.plan.cluster.is_some() {
            let how = if force { " FORCE" } else { "" };
            return self.run(new, &format!("CLUSTER FAILOVER{how}"));
        }
        let mut command = "FAILOVER".to_owned();
        // Valkey accepts `FORCE` only with both a target and a timeout.
        if force || !draw.once_in(3) {
            command += &format!(" TO {}", self.address(new));
        }
        if force {
            command += " FORCE";
        }
        if force || draw.once_in(2) {
            command += &format!(" TIMEOUT {}", long_duration(draw) / 4_000_000);
        }
        self.run(old, &command)
    }

    /// Promotes the replica and demotes the primary, in either order.
    fn switch_over(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let (old, new) = self.pick_primary_and_replica(draw);
        let follows = format!("REPLICAOF {}", self.address(new));
        let demotes = if draw.once_in(3) {
            // A careful operator waits for the replicas first. `WAIT` covers only the connection's
            // own writes, hence the `SET`.
            let wait = format!(
                "WAIT {} 5000",
                (self.plan.nodes.len() - 1).min(u8::MAX.into())
            );
            commands_action(self.name(old), &["SET 999 x", &wait, &follows])
        } else {
            self.run(old, &follows)
        };
        let mut steps = vec![self.run(new, "REPLICAOF NO ONE"), demotes];
        if draw.once_in(2) {
            steps.reverse();
        }
        let others = self.scene.nodes().filter(|node| ![old, new].contains(node));
        steps.extend(self.run_at(others, &follows));
        space_out(steps, draw)
    }

    /// Changes one or two settings, usually on all nodes.
    fn config_set(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let settings = [(); 2].map(|()| format!("CONFIG SET {}", draw.one_of(&SETTINGS)));
        let mut run: Vec<&str> = settings.iter().map(String::as_str).collect();
        run.dedup();
        let everywhere = !draw.once_in(4);
        let nodes = self.scene.nodes();
        let nodes = nodes.filter(|node| everywhere || *node == self.node);
        let set = |node: NodeId| {
            let mut run = run.clone();
            run.retain(|command| !self.real_servers || !self.refuses_all_writes(node, command));
            (!run.is_empty()).then(|| commands_action(self.name(node), &run))
        };
        nodes.filter_map(set).collect()
    }

    /// Returns whether `command` makes `node` require more replicas than its shard has.
    fn refuses_all_writes(&self, node: NodeId, command: &str) -> bool {
        (command.strip_prefix("CONFIG SET min-replicas-to-write "))
            .and_then(|count| count.parse::<usize>().ok())
            .is_some_and(|count| count > self.replica_count(node))
    }

    fn shutdown(&self, draw: &mut Draw) -> Vec<InjectedAction> {
        let node = self.name(self.node);
        let how = draw.one_of(&["SHUTDOWN", "SHUTDOWN NOSAVE", "SHUTDOWN NOW"]);
        let rewrite = draw.once_in(2).then_some("CONFIG REWRITE");
        let run: Vec<&str> = rewrite.into_iter().chain([how]).collect();
        let mut steps = vec![commands_action(node, &run)];
        if !(draw.once_in(4) && self.may_stay_down()) {
            // A primary waits for its replicas before it exits.
            let restart = InjectedAction::new(json!({"restart": {"node": node}}));
            steps.push(restart.once_stopped(node).delayed_by(long_duration(draw)));
        }
        steps
    }
}

pub(super) fn commands_action(node: &str, run: &[&str]) -> InjectedAction {
    InjectedAction::new(json!({"command": {"node": node, "run": run}}))
}

/// Spaces the actions out, as fast as a script or as slowly as a person.
pub(super) fn space_out(mut steps: Vec<InjectedAction>, draw: &mut Draw) -> Vec<InjectedAction> {
    let mut later = 0;
    for step in &mut steps {
        step.later = later;
        later += long_duration(draw) / 4;
    }
    steps
}

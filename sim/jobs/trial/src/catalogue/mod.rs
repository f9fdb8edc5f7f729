//! The catalogue of failovers: the names, the description and the steps of each.
//!
//! A new failover needs a variant of [`FailoverKind`], its [properties](FailoverProperties) in `rows`,
//! and its steps in [`FailoverSite::script`].

mod extended;
mod managed;
mod migration;
mod properties;
mod replacements;
mod routing;
mod rows;
mod undo;

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{Primary, Ready, Replica, Stopped};
use rebound_scenario::scenario::steps::{
    self, ActionSpec, FailoverStateName, StepSpec, TriggerSpec,
};
use rebound_scenario::scenario::{Action, ActionKind, ActionTarget, NodePlan, Plan};
use rebound_server::sentinel::{FailoverMode, SentinelId};
use rebound_server::valkey::{CommandKind, NodeId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use crate::features::has_cluster_hostnames;
use crate::site::{FailoverSite, OPERATOR_DELAY, REQUEST_PRIMARY, RestartPolicy, failover_time};
use crate::steps::{
    after, command, cut, first, freeze, kill, once, optional, path, point, reset, restart,
    terminate, then,
};
use FailoverKind::*;
pub use migration::empty_primary;
pub use properties::{
    FailoverOffer, FailoverProperties, FailoverStart, NodeAddressing, RequestSymptom, ServiceOffer,
    StoppedProcesses,
};
pub(crate) use routing::STALL_TIME;
pub use routing::{LOAD_TIME, has_shard_names};

/// Sentinel's default `down-after-milliseconds`, which outlasts the retries of most libraries.
pub(crate) const LONG_FAULT: Duration = Duration::secs(30);

pub(crate) const OTHER_PRIMARY: &str = "request/other-primary";

/// An event that a deployment and its clients should survive.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum FailoverKind {
    NoFault,
    Planned,
    PlannedFailover,
    PlannedReadonly,
    PlannedOnline,
    SlowHandOver,
    Crash,
    SilentHost,
    SilentHostAndSentinel,
    FrozenPrimary,
    Partition,
    SplitBrain,
    LostReply,
    Restart,
    SlotMigration,
    RetiredNode,
    RollingRestart,
    RollingUpgrade,
    AllPodsRestart,
    ZoneLoss,
    QuickRestart,
    LaggingReplica,
    LongOutage,
    ClientPartition,
    ClosedConnection,
    Failback,
    MovedName,
    ReplicaLoss,
    FrozenSentinel,
    SlowServer,
    LostMajority,
    Drill,
    CrashInMigration,
    ScaleOut,
    SourceFirstMigration,
    LoadingReplica,
}

/// A command that runs trials.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum TrialCommand {
    Test,
    Drill,
}

/// A value of `--failover` or `--drill`.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum FailoverSelection {
    One(FailoverKind),
    All,
}

impl FailoverSelection {
    /// Returns the values that `command` accepts.
    pub fn all_of(command: TrialCommand) -> impl Iterator<Item = FailoverSelection> {
        FailoverKind::all_of(command)
            .map(Self::One)
            .chain([Self::All])
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::One(kind) => kind.name(),
            Self::All => "all",
        }
    }
}

impl FailoverKind {
    /// Returns the name that no other failover has in the catalogue.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the row of the failover that has this [name](Self::name).
    pub(crate) fn properties_of(name: &str) -> Option<&'static FailoverProperties> {
        let kind = Self::VARIANTS.iter().find(|kind| kind.name() == name)?;
        Some(kind.properties())
    }

    /// Returns the failovers that `command` offers.
    pub fn all_of(command: TrialCommand) -> impl Iterator<Item = FailoverKind> + Clone {
        let kinds = Self::VARIANTS.iter().copied();
        kinds.filter(move |kind| match command {
            TrialCommand::Test => kind.properties().is_in_test,
            TrialCommand::Drill => kind.properties().in_drill != FailoverOffer::Absent,
        })
    }

    /// Returns whether `drill` tests every fix with it.
    pub fn tests_every_fix(self) -> bool {
        self.properties().in_drill == FailoverOffer::Default
    }

    /// Returns whether `--failover all` or `--drill all` runs it. The others run only by name.
    pub fn is_extended_in(self, command: TrialCommand) -> bool {
        use FailoverOffer::{Default, Extended};
        match command {
            TrialCommand::Test => self.properties().is_in_test,
            TrialCommand::Drill => matches!(self.properties().in_drill, Default | Extended),
        }
    }

    /// Returns whether only a managed service has it.
    pub fn needs_platform(self) -> bool {
        matches!(
            self.properties().on_services,
            ServiceOffer::KeepingConnections | ServiceOffer::ServingInMaintenance
        )
    }

    /// Returns the feature that it needs and that some supported releases lack, as a predicate.
    pub fn needed_feature(self) -> Option<&'static str> {
        if self.properties().inherits_migration {
            return Some("needs replicas that know of a migration, which are new in Valkey 8.0");
        }
        let needs_names = self.properties().addressing == NodeAddressing::ShardNames;
        needs_names.then_some("needs cluster-announce-hostname, which is new in Redis 7.0")
    }

    pub fn stops(self) -> StoppedProcesses {
        self.properties().stops
    }

    pub fn is_rolling(self) -> bool {
        self.stops() == StoppedProcesses::EachInTurn
    }
}

/// A failover at one site.
pub struct FailoverScript {
    /// One or two sentences.
    pub description: String,
    /// The steps. Those with which it begins have no time yet.
    steps: Vec<StepSpec>,
    pub intent: FailoverIntent,
    /// The time that its steps need, or zero if they fit into the site's fault length.
    pub duration: Duration,
}

/// The properties of a failover by which its runs are measured and judged.
#[derive(Copy, Clone, Debug, Default)]
pub struct FailoverIntent {
    /// True if a replica should be promoted.
    pub moves_primary: bool,
    /// True for a user's own steps, which may not disturb anything.
    pub is_custom: bool,
    /// A fault of at least this length ends only because the trial says so, and may be prolonged.
    pub arbitrary_length: Option<Duration>,
    /// True if it proves nothing unless the program uses the Sentinel that it disables.
    pub needs_used_sentinel: bool,
}

impl FailoverScript {
    pub(crate) fn new(description: impl Into<String>, steps: Vec<StepSpec>) -> FailoverScript {
        FailoverScript {
            description: description.into(),
            steps,
            intent: FailoverIntent::default(),
            duration: Duration::ZERO,
        }
    }

    fn moving_primary(mut self, moves: bool) -> FailoverScript {
        self.intent.moves_primary = moves;
        self
    }

    /// Returns the steps of a failover that begins with the time or the trigger of `start`.
    pub fn timeline(&self, start: &StepSpec) -> Vec<StepSpec> {
        let mut steps = self.steps.clone();
        for step in &mut steps {
            if !step.then && step.at.is_none() && step.when.is_none() {
                *step = StepSpec {
                    action: step.action.take(),
                    may_fail: step.may_fail,
                    ..start.clone()
                };
            }
        }
        steps
    }
}

/// A script, or what the deployment lacks for it, as a predicate such as "needs a replica".
type ScriptOrMisfit = Result<FailoverScript, &'static str>;

fn in_seconds(time: Duration) -> String {
    format!("{} s", time.as_nanos() as f64 / 1e9)
}

impl FailoverSite<'_> {
    /// Returns whether the servers' release lacks the [feature](FailoverKind::needed_feature) that a
    /// failover needs. The other failovers choose among the commands that the servers have.
    pub fn lacks_feature_for(&self, kind: FailoverKind) -> bool {
        let properties = kind.properties();
        let lacks_names = properties.addressing == NodeAddressing::ShardNames
            && !has_cluster_hostnames(self.plan, self.version);
        let forgets_migration =
            properties.inherits_migration && !self.version.cluster.replicates_setslot;

        self.plan.cluster.is_some() && (lacks_names || forgets_migration)
    }

    fn quick_restart(&self) -> ScriptOrMisfit {
        match self.restart_policy {
            RestartPolicy::Never | RestartPolicy::AfterSeconds(2..) => {
                Err("contradicts the restart policy")
            }
            RestartPolicy::ByHand => Err("needs a restart policy"),
            RestartPolicy::Unstated | RestartPolicy::AfterSeconds(_) => {
                Ok(self.crash(RestartPolicy::AT_ONCE))
            }
        }
    }

    /// Returns the script of a failover, unless it does not fit.
    pub fn script(&self, kind: FailoverKind) -> ScriptOrMisfit {
        // Without Sentinel, it would be `planned` again for a program.
        if kind == PlannedFailover
            && self.primary == REQUEST_PRIMARY
            && self.plan.sentinel.is_none()
        {
            return Err("needs Sentinel");
        }

        // A managed service (`--platform`) rules out some failovers, and has its own form of
        // others.
        if let Some(script) = self.managed_script(kind) {
            return script;
        }
        if let Some(need) = kind.needed_feature()
            && self.lacks_feature_for(kind)
        {
            return Err(need);
        }

        let plan = self.plan;
        let primary = self.primary;
        let lasts = self.fault_length;
        let span = in_seconds(lasts);
        let node = primary.to_owned();
        let is_automatic = failover_time(plan).is_some();
        let zone = self
            .zone
            .map(|zone| format!("zone/{zone}"))
            .ok_or("needs zones");

        Ok(match kind {
            NoFault => FailoverScript::new("The program runs without any fault.", Vec::new()),
            Planned => self.planned()?,
            PlannedFailover => self.planned_as_usual()?,
            PlannedReadonly | PlannedOnline => return Err("needs --platform"),
            SlowHandOver if is_automatic => return Err("needs standalone servers"),
            SlowHandOver => self.slow_hand_over()?,
            Crash => self.crash(self.restart_policy),
            QuickRestart => self.quick_restart()?,
            LaggingReplica if !self.can_fail_over() => {
                return Err("needs a replica that takes over");
            }
            LaggingReplica => self.lagging_replica(),
            SilentHost if self.has_one_host => {
                self.power_off("and all other processes lose their host", zone?)
            }
            SilentHost => self.power_off("loses its host", node),
            SilentHostAndSentinel if plan.sentinel.is_none() => return Err("needs Sentinel"),
            SilentHostAndSentinel => self.silent_host_and_sentinel(SentinelId(0)),
            ZoneLoss if self.replica.is_none() && plan.cluster.is_none() => {
                return Err("needs a second node");
            }
            ZoneLoss => self.power_off("loses its whole zone", zone?),
            FrozenPrimary => self.fault(&format!("is frozen for {span}"), freeze(primary, lasts)),
            Partition => self.fault(
                &format!("is cut off from all hosts, including its clients, for {span}"),
                cut("all", &[primary], lasts),
            ),
            SplitBrain if plan.nodes.len() == 1 && plan.sentinel.is_none() => {
                return Err("needs a second node");
            }
            // `REQUEST_PRIMARY` marks a failover that is placed at a program's request.
            SplitBrain if !is_automatic && primary == REQUEST_PRIMARY => {
                return Err("needs Sentinel or a cluster");
            }
            SplitBrain => {
                let others: &[&str] = if plan.sentinel.is_some() {
                    &["nodes", "sentinel"]
                } else {
                    &["nodes"]
                };
                self.fault(
                    &format!("is cut off from everything but its clients for {span} (split-brain)"),
                    cut(primary, others, lasts),
                )
            }
            LostReply => lost_reply(),
            Restart => graceful_restart(primary),
            SlotMigration | CrashInMigration | ScaleOut | SourceFirstMigration | RetiredNode
                if plan.cluster.is_none() =>
            {
                return Err("needs a cluster");
            }
            CrashInMigration => self.crash_in_migration()?,
            SlotMigration => self.slot_migration(),
            ScaleOut => self.scale_out()?,
            SourceFirstMigration => self.source_first_migration(),
            RetiredNode => self.retired_node()?,
            RollingRestart if primary == REQUEST_PRIMARY => self.replace_each_server()?,
            AllPodsRestart if primary == REQUEST_PRIMARY => self.restart_everything(),
            RollingRestart | RollingUpgrade => self.rolling_restart(),
            AllPodsRestart => FailoverScript::new(
                "All processes get SIGTERM at once, and then restart.",
                self.rollout.all_at_once(),
            ),
            LongOutage => self.long_outage(),
            ClientPartition => self.client_partition(),
            ClosedConnection => extended::closed_connection(),
            Failback => self.failback()?,
            MovedName => self.moved_name()?,
            ReplicaLoss => self.replica_loss()?,
            LoadingReplica => self.loading_replica()?,
            FrozenSentinel => self.frozen_sentinel(SentinelId(0))?,
            SlowServer => self.slow_server(),
            LostMajority => self.lost_majority()?,
            Drill => self.own_timeline()?,
        })
    }

    /// Cuts the primary off from the other nodes, and crashes it one second later.
    fn lagging_replica(&self) -> FailoverScript {
        let mut script = self.crash(RestartPolicy::Never);
        for step in &mut script.steps {
            step.then = true;
        }
        script.steps[0].after = Some(Duration::secs(1));

        let stall = cut(self.primary, &["nodes"], self.fault_length);
        script.steps.insert(0, first(stall));
        script.description = format!("Replication stalls for 1 s. {}", script.description);
        script
    }

    /// Returns the scripts of a failover in the order in which to try them, until one meets the
    /// program. Most libraries ask the first Sentinel, but some shuffle their list.
    pub fn aimed_scripts(&self, kind: FailoverKind) -> Vec<FailoverScript> {
        let Ok(usual) = self.script(kind) else {
            return Vec::new();
        };

        let sentinels = self.plan.sentinels();
        if kind == FrozenSentinel {
            sentinels
                .filter_map(|id| self.frozen_sentinel(id).ok())
                .collect()
        } else if kind == SilentHostAndSentinel {
            let aimed = sentinels.map(|id| {
                let mut script = self.silent_host_and_sentinel(id);
                script.intent.needs_used_sentinel = true;
                script
            });
            // A plain `test` has this row, so a program that needs no Sentinel must still pass it.
            aimed.chain([usual]).collect()
        } else {
            vec![usual]
        }
    }

    fn silent_host_and_sentinel(&self, lost: SentinelId) -> FailoverScript {
        let predicate = "and a Sentinel each lose their host";
        let mut script = self.power_off(predicate, self.primary.to_owned());

        // That Sentinel may share the primary's machine.
        script.steps.push(optional(then(ActionSpec::HostDown {
            node: format!("sentinel/{}", lost.0),
            lasts: self.downtime,
        })));
        script
    }

    /// Returns a fault of the primary, and the response of the operator if there is one.
    fn fault(&self, predicate: &str, mut action: ActionSpec) -> FailoverScript {
        let length = action.length_mut().copied();
        let mut steps = vec![first(action)];

        // The operator promotes the replica, and demotes the old primary if that returns.
        if self.has_operator
            && let Ok((replica, address)) = self.successor()
        {
            let promote = command(replica, "REPLICAOF NO ONE");
            steps.push(after(self.operator_delay(), promote));
            steps.extend(self.repoint(replica));
            if length.is_some() {
                let demote = command(self.primary, format!("REPLICAOF {address}"));
                steps.push(once(self.primary, Ready, demote));
            }
        }
        steps.extend(self.service_repairs());

        let mut script = FailoverScript::new(format!("The {} {predicate}.", self.subject()), steps);
        script.intent.arbitrary_length = length;

        let outlasts_failover = length.is_none() || length >= failover_time(self.plan);
        script.moving_primary(self.can_fail_over() && outlasts_failover)
    }

    fn repoint(&self, replica: &str) -> Option<StepSpec> {
        Some(once(replica, Primary, point(self.name?, replica)))
    }

    fn crash(&self, policy: RestartPolicy) -> FailoverScript {
        let restart_after = match policy {
            RestartPolicy::Never => None,
            RestartPolicy::AfterSeconds(delay) => Some(Duration::secs(delay.max(1))),
            RestartPolicy::Unstated | RestartPolicy::ByHand => self.downtime,
        };
        let crash = |node| kill(node, restart_after);
        let outcome = match restart_after {
            Some(delay) => format!("restarts after {}", in_seconds(delay)),
            None => "stays stopped".to_owned(),
        };

        // The companions crash together with the primary, before any response.
        let mut script = self.fault(&format!("crashes, and {outcome}"), crash(self.primary));
        let other_crashes = self.companions.iter().map(|node| first(crash(node)));
        script.steps.splice(1..1, other_crashes);

        // A restart policy is part of the deployment, so its delay is a real part of the outage.
        if matches!(
            policy,
            RestartPolicy::Never | RestartPolicy::AfterSeconds(_)
        ) {
            script.intent.arbitrary_length = None;
        }
        script
    }

    fn power_off(&self, predicate: &str, node: String) -> FailoverScript {
        let lasts = self.downtime;
        let span = lasts.map_or("good".to_owned(), in_seconds);
        let mut script = self.fault(
            &format!("{predicate}, which stays silent for {span}"),
            ActionSpec::HostDown { node, lasts },
        );
        script.intent.moves_primary &= !self.has_one_host;
        script
    }

    fn hand_over(&self, how: &str, steps: Vec<StepSpec>) -> FailoverScript {
        FailoverScript::new(format!("{how} replaces the {}.", self.subject()), steps)
            .moving_primary(true)
    }

    /// Returns the safest planned failover that the servers have.
    fn planned(&self) -> ScriptOrMisfit {
        let primary = self.primary;
        let (replica, address) = self.successor()?;
        let by_sentinel = |failover| ActionSpec::Sentinel { failover };

        Ok(if self.plan.cluster.is_some() {
            self.hand_over(
                "CLUSTER FAILOVER",
                vec![first(command(replica, "CLUSTER FAILOVER"))],
            )
        } else if self.plan.sentinel.is_none() {
            let mut steps = vec![first(command(primary, format!("FAILOVER TO {address}")))];
            steps.extend(self.repoint(replica));
            self.hand_over("FAILOVER", steps)
        } else if self.coordinates() {
            self.hand_over(
                "SENTINEL FAILOVER COORDINATED",
                vec![first(by_sentinel(FailoverMode::Coordinated))],
            )
        } else {
            // A classic failover leaves a running primary writable, which loses writes.
            let failover = once(primary, Stopped, by_sentinel(FailoverMode::Classic));
            self.hand_over(
                "After a shutdown, SENTINEL FAILOVER",
                vec![first(terminate(primary, None)), failover],
            )
        })
    }

    /// Returns the planned failover of a usual runbook.
    fn planned_as_usual(&self) -> ScriptOrMisfit {
        let (replica, address) = self.successor()?;
        if self.plan.cluster.is_some() {
            return self.planned();
        } else if self.plan.sentinel.is_some() {
            let failover = FailoverMode::Classic;
            return Ok(self.hand_over(
                "SENTINEL FAILOVER, without COORDINATED,",
                vec![first(ActionSpec::Sentinel { failover })],
            ));
        }
        let failover = command(self.primary, format!("FAILOVER TO {address} TIMEOUT 5000"));
        let mut script = self.hand_over("FAILOVER", vec![first(failover)]);
        if let Some(name) = self.name {
            script.description += " The name that the clients use follows a second later.";
            script.steps.push(StepSpec {
                after: Some(Duration::secs(1)),
                ..routing::follow_promotion(name, replica)
            });
        }
        Ok(script)
    }

    fn slow_hand_over(&self) -> ScriptOrMisfit {
        let mut script = self.planned()?;
        let (replica, _) = self.successor()?;

        let stall = ActionSpec::Clog(path(self.primary, &[replica], Duration::secs(2)));
        script.description += " Both nodes are replicas for 2 s.";
        script.steps.push(StepSpec {
            when: Some(TriggerSpec {
                node: self.primary.to_owned(),
                failover_state: Some(FailoverStateName::FailoverInProgress),
                ..TriggerSpec::default()
            }),
            ..first(stall)
        });
        Ok(script)
    }

    fn retired_node(&self) -> ScriptOrMisfit {
        let primary = self.primary;
        let mut script = self.planned()?;
        script.description += " That node shuts down, and is forgotten.";

        script
            .steps
            .push(once(primary, Replica, terminate(primary, None)));
        for node in &self.plan.nodes {
            let forget = command(&node.name, format!("CLUSTER FORGET {primary}"));
            // The retired node is among these, and cannot forget itself.
            script.steps.push(optional(once(primary, Stopped, forget)));
        }
        Ok(script)
    }

    fn rolling_restart(&self) -> FailoverScript {
        let what = match self.rollout.upgrade_to {
            Some(version) => format!("upgraded to {version}"),
            None => "restarted".to_owned(),
        };
        let order = self.rollout.describe_order();
        let description = format!("The servers are {what} {order}. Each gets SIGTERM.");
        FailoverScript::new(description, self.rollout.update())
    }

    /// Returns the scenario's own timeline. A fault that outlasts a failover is meant to cause one.
    fn own_timeline(&self) -> ScriptOrMisfit {
        let plan = self.plan;
        if plan.timeline.is_empty() {
            return Err("needs a scenario with a timeline");
        }

        let description = plan.document.description.as_deref();
        let mut script = FailoverScript::new(
            description.unwrap_or("The scenario's own timeline runs."),
            steps::read(plan),
        );
        let length = failover_time(plan).unwrap_or(OPERATOR_DELAY);
        script.intent.arbitrary_length = Some(length);
        script.intent.is_custom = true;

        let mut actions = plan.timeline.iter().map(|step| &step.action);
        let is_requested = actions.clone().any(|action| {
            let mut commands = action.commands().iter().map(|command| command.kind());
            action.kind() == ActionKind::Sentinel
                || commands.any(|kind| {
                    matches!(kind, CommandKind::Failover | CommandKind::ClusterFailover)
                })
        });
        let is_automatic = failover_time(plan).is_some()
            && actions.any(|action| disables_a_primary(plan, action, length));
        Ok(script.moving_primary(is_requested || is_automatic))
    }
}

/// Returns whether `action` hides a primary from its replica and all Sentinels for at least `length`.
fn disables_a_primary(plan: &Plan, action: &Action, length: Duration) -> bool {
    use ActionKind::{Clog, Crash, Cut, HostDown, Partition, Pause};
    let hides = |(replica, node): (NodeId, &NodePlan)| {
        let primary = plan.root_of(replica);
        let watchers = plan.sentinels().map(|id| plan.sentinel_host(id));
        let mut watchers = watchers.chain([plan.node_host(replica)]);
        node.replica_of.is_some()
            && if let ActionTarget::Paths(paths) = action.target() {
                watchers.all(|host| plan.pairs(paths).contains(&(host, plan.node_host(primary))))
            } else {
                action.target() == ActionTarget::Node(primary)
            }
    };
    matches!(
        action.kind(),
        Crash | HostDown | Pause | Cut | Clog | Partition
    ) && action.duration() >= Some(length)
        && (0..).map(NodeId).zip(&plan.nodes).any(hides)
}

fn lost_reply() -> FailoverScript {
    FailoverScript::new(
        "The connection breaks after the node has executed the request.",
        vec![first(reset("clients", "request/node"))],
    )
}

fn graceful_restart(node: &str) -> FailoverScript {
    let steps = vec![
        first(terminate(node, None)),
        once(node, Stopped, restart(node, None)),
    ];
    FailoverScript::new("The primary shuts down, and starts again.", steps)
}

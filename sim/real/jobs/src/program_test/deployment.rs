//! The servers on which a program is tested, and the scenario of each of its runs.

use std::sync::Arc;

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_sim::scenario::draft::{ClientGroupDraft, DnsRecordDraft, RunPhase, ScenarioDraft};
use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_sim::scenario::steps::{ActionSpec, NameList, StepSpec};
use rebound_sim::scenario::{ManagedService, Plan, StepTiming};
use rebound_sim::valkey::{AddressBook, Behaviour, NodeId, Persistence};
use rebound_trial::catalogue::{
    FailoverKind, FailoverScript, LOAD_TIME, NodeAddressing, RequestSymptom, empty_primary,
    has_shard_names,
};
use rebound_trial::churn::DEFAULT_STORM_LIMIT;
use rebound_trial::observation::stops_sentinel;
use rebound_trial::platform::move_to_service;
use rebound_trial::request_site::{fault_length, reaction_length};
use rebound_trial::site::{
    DEMOTION_TIME, FailoverSite, failover_time, first_successor, replicas_of,
};
use rebound_trial::steps::{after, path, reset, then};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// The start of the program. The Sentinels know the replicas by then.
pub(super) const PROGRAM_START: Duration = Duration::secs(1);

/// The time in which the built-in deployments notice a failure.
const DETECTION_TIME: Duration = Duration::secs(2);

/// The longest time to recover for which a run can still be prolonged.
const LONGEST_RECOVERY: Duration = Duration::secs(1200);

/// The name of the client group that a program replaces.
const PROGRAM_GROUP: &str = "app";

/// The name that leads to the primary in mode `dns`.
const ENDPOINT: &str = "db";

/// The port of each entry of `names`.
const NAME_PORT: u16 = 6379;

/// The way in which a client finds the primary.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum DiscoveryMode {
    /// The client knows one node, which redirects it.
    Standalone,
    /// A name leads to the primary.
    Dns,
    /// The client asks Sentinel.
    Sentinel,
    /// The client has a slot map.
    Cluster,
}

impl DiscoveryMode {
    pub const ALL: [DiscoveryMode; 4] =
        [Self::Standalone, Self::Dns, Self::Sentinel, Self::Cluster];

    pub fn name(self) -> &'static str {
        self.into()
    }

    pub(super) fn of(plan: &Plan) -> DiscoveryMode {
        if plan.cluster.is_some() {
            Self::Cluster
        } else if plan.sentinel.is_some() {
            Self::Sentinel
        } else if plan
            .groups
            .first()
            .is_some_and(|group| plan.dns_name_at(group.start[0]).is_some())
        {
            Self::Dns
        } else {
            Self::Standalone
        }
    }

    /// Returns the built-in deployment.
    pub fn plan(self) -> Plan {
        let mut scenario = ScenarioDraft::new(self.name());
        scenario.set_version("9.1");
        self.add_nodes(&mut scenario);
        scenario.set_client_groups(vec![ClientGroupDraft::new(PROGRAM_GROUP)]);

        // A write reaches the replica before its reply reaches the program. Few faults then lose
        // an acknowledged write, which would excuse a failure of the program's own assertions.
        scenario.set_uniform_latency(Duration::micros(200), Duration::micros(300));
        scenario.set_latency_between_nodes(Duration::micros(50));

        match self {
            // A crashed primary returns in this mode instead of being replaced, so it needs its
            // data. `everything` is `appendonly` with `appendfsync always`.
            Self::Standalone => scenario.set_setting("persistence", "everything"),
            Self::Dns => {
                scenario.set_endpoint(ENDPOINT, &NameList::One("old".to_owned()));
                scenario.set_dns_records(&[DnsRecordDraft {
                    name: ENDPOINT.to_owned(),
                    ..DnsRecordDraft::default()
                }]);
            }
            Self::Sentinel => scenario.enable_sentinel(DETECTION_TIME, Duration::secs(4)),
            Self::Cluster => {
                scenario.enable_cluster();
                scenario.set_setting("cluster-node-timeout", DETECTION_TIME);
                // With jumbo frames, as on loopback, a vote waits for a delayed ACK, and clients
                // see CLUSTERDOWN.
                scenario.set_mtu(9001);
            }
        }

        scenario
            .validate(self.name())
            .expect("a built-in deployment is valid")
    }

    /// Adds the primaries, and then one replica of each.
    fn add_nodes(self, scenario: &mut ScenarioDraft) {
        let shards: &[(&str, &str)] = match self {
            Self::Standalone | Self::Dns | Self::Sentinel => &[("old", "new")],
            Self::Cluster => &[("a", "a2"), ("b", "b2"), ("c", "c2")],
        };

        for (primary, _) in shards {
            scenario.add_node(primary, None);
        }
        for (primary, replica) in shards {
            scenario.add_node(replica, Some(primary));
        }
    }

    /// Returns the built-in deployment on a managed service, unless services lack this mode.
    pub fn plan_on(self, platform: ManagedService) -> Option<Plan> {
        if matches!(self, Self::Standalone | Self::Sentinel) {
            return None;
        }

        let name = self.label(Some(platform));
        let mut scenario = ScenarioDraft::of_runnable_fields(&self.plan());
        scenario.set_name(&name);

        // The service has its own detection time.
        scenario.remove_settings();
        move_to_service(&mut scenario, platform, ENDPOINT);
        Some(
            scenario
                .validate(&name)
                .expect("a built-in deployment is valid"),
        )
    }

    /// Returns the name by which reports tell deployments apart, such as `azure cluster`.
    pub(crate) fn label(self, platform: Option<ManagedService>) -> String {
        match platform {
            None => self.name().to_owned(),
            Some(platform) if self == Self::Dns => platform.name().to_owned(),
            Some(platform) => format!("{} {}", platform.name(), self.name()),
        }
    }

    /// Returns the sentence that tells a user how a program connects.
    pub fn instructions(self) -> &'static str {
        match self {
            Self::Standalone | Self::Dns => {
                "The program must connect to localhost:6379, to REBOUND_HOST and REBOUND_PORT, or to an address that --map forwards. For a Sentinel or cluster client, pass --mode."
            }
            Self::Sentinel => {
                "The program must ask REBOUND_SENTINELS, or addresses that --map forwards, for the primary of REBOUND_SERVICE."
            }
            Self::Cluster => {
                "The program needs a cluster client that starts at REBOUND_NODES, or at an address that --map forwards. For a client of one address, pass --mode dns."
            }
        }
    }
}

/// Lets a `reset` at a request end only the connection of that request.
fn narrow_to_request(step: &mut StepSpec) {
    if step.runs_at_request()
        && let Some(ActionSpec::Reset { only_request, .. }) = &mut step.action
    {
        *only_request = true;
    }
}

/// Replaces the fault before a reply by the loss of that reply, and lets the fault follow. A server
/// sends a write to its replicas in the same turn as the reply, but not always first.
fn let_write_replicate(timeline: &mut Vec<StepSpec>) {
    const TURN_TIME: Duration = Duration::millis(1);

    let lost_reply = reset("clients", "request/node");
    let fault = timeline[0].action.replace(lost_reply);
    narrow_to_request(&mut timeline[0]);

    // No resend may reach the server before it dies.
    let delay = ActionSpec::Clog(path("clients", &["request/node"], TURN_TIME));
    timeline.splice(1..1, [then(delay), after(TURN_TIME, fault)]);
}

/// A deployment with its server version.
#[derive(Clone)]
pub struct TestDeployment {
    /// The scenario whose servers and network are used. Only [`FailoverKind::Drill`] has its timeline.
    pub plan: Arc<Plan>,
    pub version: &'static Behaviour,
    /// The time for which the program runs in the control.
    pub duration: Duration,
    /// The value of `--max-outage`, which replaces the scenario's `stuck-client.within`.
    pub time_to_recover: Option<Duration>,
}

impl TestDeployment {
    pub fn mode(&self) -> DiscoveryMode {
        DiscoveryMode::of(&self.plan)
    }

    /// Returns the label of its mode and platform.
    pub fn label(&self) -> String {
        self.mode().label(self.plan.platform)
    }

    /// Returns a failover of the primary of a request, or what the deployment lacks for it.
    pub fn script(&self, failover: FailoverKind) -> Result<FailoverScript, &'static str> {
        self.fitted_to(failover).site(failover).script(failover)
    }

    /// Returns whether a failover suits the mode, but needs a feature that the servers lack.
    pub fn lacks_feature_for(&self, failover: FailoverKind) -> bool {
        self.site(failover).lacks_feature_for(failover)
    }

    fn site(&self, failover: FailoverKind) -> FailoverSite<'_> {
        let successor = first_successor(&self.plan);
        FailoverSite::of_request(&self.plan, self.version, failover, successor)
    }

    /// Returns the scripts of a failover to try, until one of them meets the program.
    pub(super) fn aimed_scripts(&self, failover: FailoverKind) -> Vec<FailoverScript> {
        self.site(failover).aimed_scripts(failover)
    }

    /// Returns a failover whose steps name their nodes, because no request triggers it.
    pub(super) fn script_without_request(&self, failover: FailoverKind) -> Option<FailoverScript> {
        let plan = &self.plan;
        let successor = first_successor(plan)?;
        let site = FailoverSite {
            primary: plan.node_name(plan.root_of(successor)),
            replica: Some((successor, plan.node_name(successor))),
            ..self.site(failover)
        };
        site.script(failover).ok()
    }

    /// Returns the deployment on which a failover runs, with the names and nodes that it needs.
    pub(super) fn fitted_to(&self, failover: FailoverKind) -> TestDeployment {
        let changed = match failover.properties().addressing {
            NodeAddressing::Any if failover.properties().needs_empty_primary => {
                self.with_empty_primary()
            }
            NodeAddressing::Any if failover.properties().needs_slow_resync => {
                self.with_slow_resync()
            }
            NodeAddressing::Any => None,
            NodeAddressing::ShardNames => self.with_shard_names(),
            NodeAddressing::FollowingNames => self.with_following_names(),
        };

        let mut fitted = self.clone();
        if let Some(plan) = changed {
            fitted.plan = Arc::new(plan);
        }
        fitted
    }

    /// Adds a primary without slots to a cluster, unless it has one.
    fn with_empty_primary(&self) -> Option<Plan> {
        let plan = &self.plan;
        if plan.cluster.is_none() || empty_primary(plan).is_some() {
            return None;
        }

        let mut names = (1..).map(|number| format!("new-{number}"));
        let name = names.find(|name| plan.nodes.iter().all(|node| node.name != *name))?;
        let mut scenario = self.control();
        scenario.add_empty_primary(plan, &name);
        scenario.validate(&plan.path).ok()
    }

    /// Lets a restarted replica load a full resync slowly. With an append-only file, it has its data
    /// until then, but not its replication ID.
    fn with_slow_resync(&self) -> Option<Plan> {
        let mut scenario = self.control();
        scenario.set_setting("snapshot-load", LOAD_TIME);
        scenario.set_setting("persistence", Persistence::Everything);
        scenario.validate(&self.plan.path).ok()
    }

    /// Gives a cluster's program host names to start at, as no application is configured with the
    /// IP addresses of pods. The other modes start at a name or at Sentinels, which do not move.
    fn with_following_names(&self) -> Option<Plan> {
        self.plan.cluster.as_ref()?;

        let mut scenario = self.control();
        scenario.enable_cluster_announce_ip();
        if !scenario.has_dns_records() {
            scenario.set_dns_records(&[]);
        }
        scenario.validate(&self.plan.path).ok()
    }

    /// Gives each shard a host name that all of its nodes announce. It returns `None` if the shards
    /// have such names already, or cannot have them.
    fn with_shard_names(&self) -> Option<Plan> {
        let plan = &self.plan;
        let has_name_port = |node| plan.addresses.entry(AddressBook::of(node)).port == NAME_PORT;
        if plan.cluster.is_none() || has_shard_names(plan) || !plan.buses().all(has_name_port) {
            return None;
        }

        let name_of = |node| format!("shard-{}", plan.shard_of(node) + 1);
        let mut scenario = self.control();
        for node in plan.buses() {
            scenario.set_hostname(plan.node_name(node), &name_of(node));
            if plan.root_of(node) == node {
                scenario.add_dns_name(&name_of(node), plan.node_name(node));
            }
        }

        // A client that starts at a node's own address may never use the name of that shard.
        let start = plan.groups.first().map(|group| group.start[0]);
        let first_node = start.map_or(plan.buses().next(), |start| plan.addresses.node(start));
        if let Some(node) = first_node {
            scenario.edit_client_group(0, |group| group.set_start(&NameList::One(name_of(node))));
        }

        scenario.validate(&plan.path).ok()
    }

    /// Returns the scenario without faults.
    pub(super) fn control(&self) -> ScenarioDraft {
        let plan = &self.plan;
        let mut scenario = ScenarioDraft::of_runnable_fields(plan);
        scenario.remove_timeline();
        scenario.remove_faults_and_choices();
        scenario.set_version(self.version.name_in_scenarios());

        if plan.groups.is_empty() {
            scenario.set_client_groups(vec![ClientGroupDraft::new(PROGRAM_GROUP)]);
        }
        scenario.edit_client_group(0, |group| group.set_arrival(PROGRAM_START));

        // A quick-start connects to localhost, and means whatever leads to the primary.
        if let Some(group) = plan.groups.first()
            && let Some(name) = plan.dns_name_at(group.start[0])
            && plan.localhost_name.is_none()
        {
            scenario.set_name_on_localhost(name);
        }

        scenario.set_default_storm_limit(DEFAULT_STORM_LIMIT.into());
        // A client that takes no longer than it needs to react is never stuck.
        if let Some(limit) = self.time_to_recover {
            scenario.set_time_to_recover(limit.clamp(REACTION_TIME, LONGEST_RECOVERY));
        }

        scenario.remove_phases();
        scenario.set_phase(RunPhase::LoadUntil, PROGRAM_START + self.duration);
        scenario.set_phase(RunPhase::SettleWithin, self.duration);
        scenario.spell_out();
        scenario
    }

    /// Returns the time by which the servers are done with a failover. A client that needs longer than
    /// the rest of the run gets another one.
    fn failover_length(&self, failover: FailoverKind, script: &FailoverScript) -> Duration {
        let properties = failover.properties();
        let has_lasting_fault = script.intent.arbitrary_length.is_some();

        let length = if properties.drops_reply {
            Duration::ZERO
        } else if properties.is_soon_over && !has_lasting_fault && self.plan.platform.is_none() {
            reaction_length(&self.plan, failover)
        } else {
            fault_length(&self.plan, failover)
        };
        length.max(script.duration)
    }

    /// Returns the scenario of a failover whose `trigger` is expected to fire at `start`. The load
    /// continues for `observation` after the faults have healed.
    pub(super) fn scenario(
        &self,
        failover: FailoverKind,
        script: &FailoverScript,
        trigger: &StepSpec,
        start: Time,
        observation: Duration,
    ) -> ScenarioDraft {
        let length = self.failover_length(failover, script);
        let faults_until = Duration::secs(start.nanos() / 1_000_000_000 + 2) + length;
        let observation = match (self.mode(), script.intent.arbitrary_length) {
            // The writes to a returning primary are lost only when Sentinel demotes it.
            (DiscoveryMode::Sentinel, Some(_)) => {
                observation.max(DEMOTION_TIME + Duration::secs(4))
            }
            _ => observation,
        };

        // A failure of the program's other calls could hide what the lost reply does.
        let mut timeline = script.timeline(trigger);
        if failover.properties().drops_reply {
            timeline.iter_mut().for_each(narrow_to_request);
        }

        let stage = trigger.when.as_ref().and_then(|when| when.stage);
        let kills_primary = failover.properties().symptom == RequestSymptom::Disconnect;
        if kills_primary && stage == Some(RequestStage::BeforeReply) {
            let_write_replicate(&mut timeline);
        }

        let mut scenario = self.control();
        scenario.set_timeline(&timeline);
        scenario.set_phase(RunPhase::FaultsUntil, faults_until);
        scenario.set_phase(RunPhase::LoadUntil, faults_until + observation);
        scenario
    }

    /// Gives the only replica of `primary` a replica for the time after its promotion. Only a
    /// replication stream shows which writes a script has made.
    pub(super) fn add_spare_replica(&self, scenario: &mut ScenarioDraft, primary: NodeId) {
        const NAME: &str = "spare-replica";

        let plan = &self.plan;
        let replicas: Vec<NodeId> = replicas_of(plan, primary).collect();
        let [successor] = replicas[..] else {
            return;
        };
        if self.version.binaries().is_none() || replicas_of(plan, successor).next().is_some() {
            return;
        }

        if plan.cluster.is_some() {
            // A cluster has no replica of a replica.
            scenario.add_node(NAME, Some(plan.node_name(primary)));
            scenario.set_node_setting(plan.nodes.len(), "cluster-replica-no-failover", true);
        } else {
            scenario.add_node(NAME, Some(plan.node_name(successor)));
        }
    }

    /// Returns the start of a program such that the drill's own fault meets it at the point that the
    /// control reached at `time`. A short program would otherwise end before that fault.
    pub(super) fn arrival_for_drill(&self, time: Time) -> Duration {
        let steps = self
            .plan
            .timeline
            .iter()
            .filter(|step| !stops_sentinel(step));
        let times = steps.filter_map(|step| match step.occasion {
            StepTiming::At(at) => Some(at + step.after),
            StepTiming::When { .. } | StepTiming::Then(_) => None,
        });
        let first = times.min().unwrap_or(time) + PROGRAM_START;
        Duration::millis(first.0.saturating_sub(time.0).div_ceil(1_000_000))
    }

    /// Returns the drill with its own timeline and phases. Its random faults cannot be prolonged, so
    /// they are left out.
    pub(super) fn own_scenario(&self, arrival: Duration, observation: Duration) -> ScenarioDraft {
        // The scenario may end before its servers and a program can have recovered.
        let limits = &self.plan.limits;
        let recovered =
            limits.heal_at + failover_time(&self.plan).unwrap_or_default() + observation;
        let load_until = Duration(limits.load_until.max(recovered).0).max(arrival + self.duration);

        let mut scenario = self.control();
        scenario.copy_timeline(&self.plan);
        scenario.edit_client_group(0, |group| group.set_arrival(arrival));
        scenario.set_phase(RunPhase::FaultsUntil, Duration(limits.heal_at.0));
        scenario.set_phase(RunPhase::LoadUntil, load_until);
        scenario
    }
}

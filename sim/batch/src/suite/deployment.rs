//! The servers on which a program is tested, and the scenario of each of its runs.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::steps::{self, StepSpec};
use rebound_sim::scenario::{Plan, StepTiming, parse};
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::{FailoverKind, FailoverScript};
use rebound_trial::observation::stops_sentinel;
use rebound_trial::platform::Platform;
use rebound_trial::request_site::fault_length;
use rebound_trial::site::{DEMOTION_TIME, FailoverSite, failover_time, first_successor};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strum::IntoStaticStr;

/// The start of the program. The Sentinels know the replicas by then.
pub(super) const PROGRAM_START: Duration = Duration::secs(1);

/// The time in which the built-in deployments notice a failure.
const DETECTION_TIME: Duration = Duration::secs(2);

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
        let mut scenario = json!({
            "name": self.name(),
            "behaviour": "9.1",
            "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
            // A write reaches the replica before its reply reaches the program. Few faults then lose
            // an acknowledged write, which would excuse a failure of the program's own assertions.
            "network": {"latency": {"uniform": {"low": "200us", "high": "300us"}}, "paths": [{"from": "nodes", "to": "nodes", "latency": "50us"}]},
            "clients": [{"name": "app"}],
        });
        match self {
            Self::Standalone => scenario["config"] = json!({"persistence": "everything"}),
            Self::Dns => {
                scenario["names"] = json!([{"name": "db", "leads_to": "old"}]);
                scenario["dns"] = json!({"records": [{"name": "db"}]});
                scenario["clients"][0]["start"] = json!("db");
            }
            Self::Sentinel => {
                scenario["sentinel"] =
                    json!({"down_after": DETECTION_TIME, "failover_timeout": "4s"})
            }
            Self::Cluster => {
                let primaries = ["a", "b", "c"].map(|name| json!({"name": name}));
                let replicas = ["a", "b", "c"]
                    .map(|name| json!({"name": format!("{name}2"), "replica_of": name}));
                scenario["nodes"] = json!([primaries, replicas].concat());
                scenario["cluster"] = json!({});
                // As on loopback, a vote then waits for a delayed ACK, and clients see CLUSTERDOWN.
                scenario["network"]["tcp"] = json!({"mtu": 9001});
                scenario["config"] = json!({"cluster-node-timeout": DETECTION_TIME});
            }
        }
        parse(&scenario.to_string(), self.name()).expect("a built-in deployment is valid")
    }

    /// Returns the built-in deployment on a managed service, unless services lack this mode.
    pub fn plan_on(self, platform: Platform) -> Option<Plan> {
        if matches!(self, Self::Standalone | Self::Sentinel) {
            return None;
        }

        let mut fields = self.plan().runnable_fields();
        // The service has its own detection time.
        fields.remove("config");

        let name = self.label(Some(platform));
        let mut scenario = Value::Object(fields);
        scenario["name"] = name.as_str().into();
        platform.host(&mut scenario, "db");
        Some(parse(&scenario.to_string(), &name).expect("a built-in deployment is valid"))
    }

    /// Returns the name by which reports tell deployments apart, such as `azure cluster`.
    pub fn label(self, platform: Option<Platform>) -> String {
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

/// A deployment with its server version.
pub struct TestDeployment {
    /// The scenario whose servers and network are used. Only [`FailoverKind::Drill`] has its timeline.
    pub plan: Arc<Plan>,
    pub behaviour: &'static Behaviour,
    /// The time for which the program runs in the control.
    pub duration: Duration,
}

impl TestDeployment {
    pub fn mode(&self) -> DiscoveryMode {
        DiscoveryMode::of(&self.plan)
    }

    /// Returns the [label](DiscoveryMode::label) of its mode and platform.
    pub fn label(&self) -> String {
        self.mode().label(Platform::of(&self.plan))
    }

    /// Returns a failover of the primary of a request, or what the deployment lacks for it.
    pub fn script(&self, failover: FailoverKind) -> Result<FailoverScript, &'static str> {
        FailoverSite::of_request(
            &self.plan,
            self.behaviour,
            failover,
            first_successor(&self.plan),
        )
        .script(failover)
    }

    /// Returns the scenario without faults.
    pub(super) fn control(&self) -> Value {
        let mut fields = self.plan.runnable_fields();
        fields.retain(|field, _| !["timeline", "faults", "choices"].contains(&field.as_str()));
        let mut scenario = Value::Object(fields);
        scenario["behaviour"] = json!(self.behaviour.name_in_scenarios());
        if self.plan.groups.is_empty() {
            scenario["clients"] = json!([{"name": "app"}]);
        }
        scenario["clients"][0]["arrive"] = json!(PROGRAM_START);
        // A quick-start connects to localhost, and means whatever leads to the primary.
        let start = self
            .plan
            .groups
            .first()
            .and_then(|it| self.plan.dns_name_at(it.start[0]));
        if let Some(name) = start.filter(|_| self.plan.extensions().localhost_name.is_none()) {
            scenario["names"][name]["on_localhost"] = json!(true);
        }
        // One dial for each failed call is ordinary, so only a loop without a pause counts.
        let storm = &mut scenario["checks"]["connection-storm"]["max_opened"];
        *storm = json!(storm.as_u64().unwrap_or(1000));
        scenario["phases"] =
            json!({"load_until": PROGRAM_START + self.duration, "settle_within": self.duration});
        scenario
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
    ) -> Value {
        let length = fault_length(&self.plan, failover).max(script.duration);
        let faults_until = Duration::secs(start.nanos() / 1_000_000_000 + 2) + length;
        let observation = match (self.mode(), script.intent.arbitrary_length) {
            // The writes to a returning primary are lost only when Sentinel demotes it.
            (DiscoveryMode::Sentinel, Some(_)) => {
                observation.max(DEMOTION_TIME + Duration::secs(4))
            }
            _ => observation,
        };
        let mut scenario = self.control();
        scenario["timeline"] = steps::write(&script.timeline(trigger));
        scenario["phases"]["faults_until"] = json!(faults_until);
        scenario["phases"]["load_until"] = json!(faults_until + observation);
        scenario
    }

    /// Returns the start of a program such that the drill's own fault meets it at the point that the
    /// control reached at `time`. A short program would otherwise end before that fault.
    pub(super) fn arrival_for_drill(&self, time: Time) -> Duration {
        let steps = self.plan.timeline.iter().filter(|it| !stops_sentinel(it));
        let times = steps.filter_map(|step| match step.occasion {
            StepTiming::At(at) => Some(at + step.after),
            StepTiming::When { .. } | StepTiming::Then(_) => None,
        });
        let first = times.min().unwrap_or(time) + PROGRAM_START;
        Duration::millis(first.0.saturating_sub(time.0).div_ceil(1_000_000))
    }

    /// Returns the drill with its own timeline and phases. Its random faults cannot be prolonged, so
    /// they are left out.
    pub(super) fn own_scenario(&self, arrival: Duration, observation: Duration) -> Value {
        let (mut scenario, limits) = (self.control(), &self.plan.limits);
        scenario["timeline"] = self.plan.written["timeline"].clone();
        scenario["clients"][0]["arrive"] = json!(arrival);
        scenario["phases"]["faults_until"] = json!(Duration(limits.heal_at.0));
        // The scenario may end before its servers and a program can have recovered.
        let recovered =
            limits.heal_at + failover_time(&self.plan).unwrap_or_default() + observation;
        let load_until = Duration(limits.load_until.max(recovered).0).max(arrival + self.duration);
        scenario["phases"]["load_until"] = json!(load_until);
        scenario
    }
}

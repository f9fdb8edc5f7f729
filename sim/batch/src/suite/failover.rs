//! The failovers of the suite, and the timeline of each in each kind of deployment.

use rebound_diagnosis::diagnosis::owners::DEMOTION_TIME;
use rebound_engine::Duration;
use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{AddressBook, NodeId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strum::IntoStaticStr;

use super::deployment::DiscoveryMode::{Cluster, Dns, Sentinel, Standalone};
use super::deployment::TestDeployment;

const PRIMARY: &str = "request/primary";
const REPLICA: &str = "request/replica";
const OTHER_PRIMARY: &str = "request/other-primary";

/// Moves the keys of a slot to the node with an ID. Further arguments are options of `MIGRATE`.
const MIGRATE_KEYS: &str = "local host, port = redis.call('CLUSTER', 'NODES'):match(ARGV[2] .. ' (%S+):(%d+)@') \
    for _, key in ipairs(redis.call('CLUSTER', 'GETKEYSINSLOT', ARGV[1], 1000000)) do \
    redis.call('MIGRATE', host, port, key, 0, 5000, unpack(ARGV, 3)) end";

/// An event that a program should survive.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum SuiteFailover {
    /// The operator moves the primary's role to its replica.
    Planned,
    /// The same, but both nodes are replicas for two seconds.
    SlowHandOver,
    /// The primary's process dies.
    Crash,
    /// The primary's host stops answering.
    SilentHost,
    /// The hosts of the primary and of the first Sentinel stop answering.
    SilentHostAndSentinel,
    /// The primary's process is stopped, and later continues.
    FrozenPrimary,
    /// No host reaches the primary for a while.
    Partition,
    /// Only the program reaches the primary for a while.
    SplitBrain,
    /// The connection breaks after the node has executed a request.
    LostReply,
    /// The primary shuts down and starts again.
    Restart,
    /// The request's slot moves to another shard, key by key.
    SlotMigration,
    /// The primary hands over, shuts down and is forgotten.
    RetiredNode,
}

fn step(action: &str, fields: Value) -> Value {
    json!({"then": true, "do": Value::from_iter([(action, fields)])})
}

fn with(mut step: Value, field: &str, value: impl Serialize) -> Value {
    step[field] = json!(value);
    step
}

fn command(node: &str, text: &str) -> Value {
    step("command", json!({"node": node, "run": [text]}))
}

fn once(node: &str, state: &str, step: Value) -> Value {
    with(step, "wait_for", json!({"node": node, "is": state}))
}

fn terminate() -> Value {
    step("terminate", json!({"node": PRIMARY}))
}

impl SuiteFailover {
    pub const ALL: [SuiteFailover; 12] = [
        Self::Planned,
        Self::SlowHandOver,
        Self::Crash,
        Self::SilentHost,
        Self::SilentHostAndSentinel,
        Self::FrozenPrimary,
        Self::Partition,
        Self::SplitBrain,
        Self::LostReply,
        Self::Restart,
        Self::SlotMigration,
        Self::RetiredNode,
    ];

    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the stages at which it is placed, the most revealing first.
    pub(super) fn stages(self) -> &'static [RequestStage] {
        use RequestStage::{AfterReply, BeforeExecution, BeforeReply};
        if self == Self::LostReply {
            &[BeforeReply]
        } else if self == Self::Crash {
            &[AfterReply, BeforeReply, BeforeExecution]
        } else {
            &[BeforeExecution, BeforeReply, AfterReply]
        }
    }
}

impl TestDeployment {
    /// Returns whether the deployment can have a failover.
    pub fn supports(&self, failover: SuiteFailover) -> bool {
        self.steps(failover).is_some()
    }

    /// Returns how long the program is watched once the faults have healed.
    pub(super) fn observation_time(&self, failover: SuiteFailover) -> Duration {
        use SuiteFailover::{FrozenPrimary, Partition, SplitBrain};
        match (self.mode(), failover) {
            // The writes to a returning primary are lost only when Sentinel demotes it.
            (Sentinel, FrozenPrimary | Partition | SplitBrain) => DEMOTION_TIME + Duration::secs(4),
            _ => Duration::secs(8),
        }
    }

    /// Returns the steps of a failover as a sequence, which lacks only its trigger.
    pub(super) fn steps(&self, failover: SuiteFailover) -> Option<Vec<Value>> {
        let mode = self.mode();
        // A client that knows one address cannot find a successor, so the same node returns.
        let returns = mode == Standalone || self.replica().is_none();
        let downtime = returns.then(|| self.detection_time() + self.detection_time());
        let lasts = downtime.unwrap_or(self.fault_length());
        let power_off = |node| step("host_down", json!({"node": node, "lasts": downtime}));
        let cut = |from| {
            step(
                "cut",
                json!({"from": from, "to": PRIMARY, "both_ways": true, "lasts": lasts}),
            )
        };
        Some(match failover {
            SuiteFailover::Planned => self.planned()?,
            SuiteFailover::SlowHandOver if matches!(mode, Standalone | Dns) => {
                let stall = json!({"when": {"node": PRIMARY, "failover_state": "failover-in-progress"}, "do": {"clog": {"from": PRIMARY, "to": REPLICA, "lasts": "2s"}}});
                [self.planned()?, vec![stall]].concat()
            }
            SuiteFailover::Crash => self.unplanned(
                step("crash", json!({"node": PRIMARY, "restart_after": downtime})),
                false,
            ),
            SuiteFailover::SilentHost => self.unplanned(power_off(PRIMARY), false),
            // In a drill, that Sentinel may share the primary's machine.
            SuiteFailover::SilentHostAndSentinel if mode == Sentinel => vec![
                power_off(PRIMARY),
                with(power_off("sentinel/0"), "may_fail", true),
            ],
            SuiteFailover::FrozenPrimary => self.unplanned(
                step("pause", json!({"node": PRIMARY, "lasts": lasts})),
                true,
            ),
            SuiteFailover::Partition => self.unplanned(cut(json!("all")), true),
            SuiteFailover::SplitBrain if mode == Sentinel => {
                vec![cut(json!(["nodes", "sentinel"]))]
            }
            SuiteFailover::SplitBrain if mode == Cluster => vec![cut(json!("nodes"))],
            SuiteFailover::LostReply => vec![step(
                "reset",
                json!({"from": "clients", "to": "request/node"}),
            )],
            SuiteFailover::Restart => vec![
                terminate(),
                once(
                    PRIMARY,
                    "stopped",
                    step("restart", json!({"node": PRIMARY})),
                ),
            ],
            SuiteFailover::SlotMigration if mode == Cluster => self.migration(),
            SuiteFailover::RetiredNode if mode == Cluster => {
                let mut steps = self.planned()?;
                steps.push(once(PRIMARY, "replica", terminate()));
                // The retired node is among these, and cannot forget itself.
                let forget = |node| {
                    with(
                        command(node, "CLUSTER FORGET request/primary"),
                        "may_fail",
                        true,
                    )
                };
                steps.extend(
                    self.plan
                        .nodes
                        .iter()
                        .map(|node| once(PRIMARY, "stopped", forget(&node.name))),
                );
                steps
            }
            SuiteFailover::SlowHandOver
            | SuiteFailover::SilentHostAndSentinel
            | SuiteFailover::SplitBrain
            | SuiteFailover::SlotMigration
            | SuiteFailover::RetiredNode => return None,
        })
    }

    /// Returns the host and the port of the first replica, as the arguments of a command.
    fn replica(&self) -> Option<String> {
        let (id, _) = (0..)
            .map(NodeId)
            .zip(&self.plan.nodes)
            .find(|(id, node)| node.replica_of == Some(self.plan.root_of(*id)))?;
        let address = self.plan.addresses.entry(AddressBook::of(id));
        Some(format!("{} {}", address.host, address.port))
    }

    /// Returns the step that points the program's name at the promoted replica, if it uses a name.
    fn repoint(&self) -> Option<Value> {
        let index = self.plan.dns_name_at(self.plan.groups.first()?.start[0])?;
        let name = &self.plan.written["names"][index]["name"];
        Some(once(
            REPLICA,
            "primary",
            step("point", json!({"name": name, "to": REPLICA})),
        ))
    }

    fn planned(&self) -> Option<Vec<Value>> {
        let replica = self.replica()?;
        let by_sentinel = |kind| step("sentinel", json!({"failover": kind}));
        Some(match self.mode() {
            Standalone | Dns => Vec::from_iter(
                [command(PRIMARY, &format!("FAILOVER TO {replica}"))]
                    .into_iter()
                    .chain(self.repoint()),
            ),
            Sentinel if self.coordinates() => vec![by_sentinel("coordinated")],
            // A classic failover leaves a running primary writable, which loses writes.
            Sentinel => vec![
                terminate(),
                once(PRIMARY, "stopped", by_sentinel("classic")),
            ],
            Cluster => vec![command(REPLICA, "CLUSTER FAILOVER")],
        })
    }

    /// Returns whether the servers have `SENTINEL FAILOVER COORDINATED`, which is new in Valkey 9.0.
    fn coordinates(&self) -> bool {
        let major = self
            .behaviour
            .name_in_scenarios()
            .split('.')
            .next()
            .and_then(|major| major.parse::<u8>().ok());
        major >= Some(9)
            && self
                .plan
                .sentinel
                .as_ref()
                .is_some_and(|sentinel| sentinel.config.release.coordinates())
    }

    /// Adds what a managed service does behind its name. The other deployments act by themselves.
    fn unplanned(&self, fault: Value, primary_returns: bool) -> Vec<Value> {
        let mut steps = vec![fault];
        if let (Dns, Some(replica)) = (self.mode(), self.replica()) {
            steps.push(with(
                command(REPLICA, "REPLICAOF NO ONE"),
                "after",
                self.detection_time(),
            ));
            steps.extend(self.repoint());
            steps.extend(primary_returns.then(|| {
                once(
                    PRIMARY,
                    "ready",
                    command(PRIMARY, &format!("REPLICAOF {replica}")),
                )
            }));
        }
        steps
    }

    fn migration(&self) -> Vec<Value> {
        let set_slot = |node, state, peer| {
            command(
                node,
                &format!("CLUSTER SETSLOT request/slot {state} {peer}"),
            )
        };
        let accepted = |step| with(step, "wait_for", json!({"is": "accepted"}));
        let mut steps = vec![
            set_slot(OTHER_PRIMARY, "IMPORTING", PRIMARY),
            accepted(set_slot(PRIMARY, "MIGRATING", OTHER_PRIMARY)),
        ];
        // The model has no `MIGRATE`, so its migration stays open.
        if self.behaviour.binaries().is_some() {
            let password = self
                .plan
                .access_of(InstanceId::Node(NodeId(0)))
                .required_password;
            let mut script = vec![
                "EVAL",
                MIGRATE_KEYS,
                "0",
                "request/slot",
                "<id:request/other-primary>",
            ];
            script.extend(password.iter().flat_map(|password| ["AUTH", password]));
            steps.extend([
                with(
                    step("send", json!({"node": PRIMARY, "run": [script]})),
                    "after",
                    "200ms",
                ),
                with(
                    set_slot(OTHER_PRIMARY, "NODE", OTHER_PRIMARY),
                    "after",
                    "3s",
                ),
                accepted(set_slot(PRIMARY, "NODE", OTHER_PRIMARY)),
            ]);
        }
        steps
    }
}

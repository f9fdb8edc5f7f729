//! Periodic timers start at random phases, so shifting a whole timeline changes no rate.
//!
//! Each case has an outcome that depends on where in its period a timer is when the timeline starts.
//! With a fixed phase its rate is 0 at one shift and 1 at another.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_net::TcpEvent;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario;
use rebound_sim::sentinel::{InstanceId, SentinelEvent};
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{ClusterEvent, Command, Message, ServerEvent};
use serde_json::{Value, json};

const SEEDS: u64 = 40;

/// Three standard deviations of a count of `SEEDS` fair coin flips.
const TOLERANCE: u64 = 10;

/// An outcome whose probability is one half.
struct PhaseCase {
    /// The scenario, without name, timeline and phases.
    deployment: Value,
    /// The action at the start of the timeline.
    action: Option<Value>,
    /// The outcome is a matching event within this many milliseconds of the action.
    within: u64,
    matches: fn(&Event) -> bool,
}

impl PhaseCase {
    fn count(&self, shift: u64) -> u64 {
        let mut file = self.deployment.clone();
        let end = format!("{}ms", shift + self.within);
        let steps = self.action.iter();
        file["timeline"] = steps
            .map(|action| json!({"at": format!("{shift}ms"), "do": action}))
            .collect();
        file["name"] = json!("phases");
        file["version"] = json!("8.1");
        file["phases"] = json!({"faults_until": end, "load_until": end, "settle_within": "1ms"});
        let plan = scenario::parse(&file.to_string(), "phases.json")
            .unwrap_or_else(|error| panic!("{error}"));
        let version = plan.version;
        let mut runner = ScenarioRunner::new(Arc::new(plan), version);
        let start = Time::ZERO + Duration::millis(shift);
        let window = start..start + Duration::millis(self.within);
        let happens = |seed: &u64| {
            let mut trace: Vec<Record> = Vec::new();
            runner.run(*seed, &mut trace);
            (trace.iter())
                .any(|record| window.contains(&record.at) && (self.matches)(&record.event))
        };
        (0..SEEDS).filter(happens).count() as u64
    }

    fn assert_rate_is_the_same_at(&self, shifts: &[u64]) {
        for shift in shifts {
            let count = self.count(*shift);
            assert!(
                count.abs_diff(SEEDS / 2) <= TOLERANCE,
                "{count} of {SEEDS} at {shift} ms"
            );
        }
    }
}

fn pair() -> Value {
    json!({"nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]})
}

fn pair_with_a_sentinel() -> Value {
    let mut deployment = pair();
    deployment["sentinel"] = json!({"count": 1, "down_after": "1s"});
    deployment
}

/// After `SENTINEL RESET`, only the next `INFO` brings the replica back.
#[test]
fn sentinel_info_has_a_random_phase() {
    let case = PhaseCase {
        deployment: pair_with_a_sentinel(),
        action: Some(
            json!({"command": {"node": "sentinel/0", "run": ["SENTINEL RESET mymaster"]}}),
        ),
        within: 5_000,
        matches: |event| {
            matches!(
                event,
                Event::Sentinel {
                    what: SentinelEvent::MetReplica,
                    ..
                }
            )
        },
    };
    case.assert_rate_is_the_same_at(&[2_000, 7_000]);
}

/// `down-after` counts from the next `PING`.
#[test]
fn sentinel_ping_has_a_random_phase() {
    let case = PhaseCase {
        deployment: pair_with_a_sentinel(),
        action: Some(json!({"pause": {"node": "a", "lasts": "1560ms"}})),
        within: 1_560,
        matches: |event| {
            matches!(
                event,
                Event::Sentinel {
                    what: SentinelEvent::Down,
                    about: InstanceId::Node(_),
                    ..
                }
            )
        },
    };
    case.assert_rate_is_the_same_at(&[300, 800, 1_300]);
}

#[test]
fn sentinel_hello_has_a_random_phase() {
    let case = PhaseCase {
        deployment: pair_with_a_sentinel(),
        action: None,
        within: 1_000,
        matches: |event| matches!(event, Event::Net(TcpEvent::Delivered { message: Message::Request(request), .. }) if matches!(request.command, Command::Hello(_))),
    };
    case.assert_rate_is_the_same_at(&[500, 1_500]);
}

/// A replica acknowledges in every `replicationCron`.
#[test]
fn the_server_cron_has_a_random_phase() {
    let case = PhaseCase {
        deployment: pair(),
        action: None,
        within: 500,
        matches: |event| matches!(event, Event::Net(TcpEvent::Delivered { message: Message::Request(request), .. }) if matches!(request.command, Command::ReplConfAck(_))),
    };
    case.assert_rate_is_the_same_at(&[200, 700]);
}

/// An idle primary writes nothing else to the stream.
#[test]
fn the_ping_to_replicas_has_a_random_phase() {
    let case = PhaseCase {
        deployment: pair(),
        action: None,
        within: 5_000,
        matches: |event| {
            matches!(
                event,
                Event::Net(TcpEvent::Delivered {
                    message: Message::Stream(_),
                    ..
                })
            )
        },
    };
    case.assert_rate_is_the_same_at(&[1_000, 6_000]);
}

/// The node timeout counts from the next `PING`, which is due after half of it.
#[test]
fn cluster_pings_have_a_random_phase() {
    let case = PhaseCase {
        deployment: json!({"cluster": {}, "config": {"cluster-node-timeout": "1s"}, "nodes": [{"name": "a"}, {"name": "b"}]}),
        action: Some(json!({"pause": {"node": "a", "lasts": "1250ms"}})),
        within: 1_250,
        matches: |event| {
            matches!(
                event,
                Event::Node(
                    _,
                    ServerEvent::Cluster(ClusterEvent::PossiblyFailing { .. })
                )
            )
        },
    };
    case.assert_rate_is_the_same_at(&[200, 450, 2_000]);
}

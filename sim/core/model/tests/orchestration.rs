//! Sequences, `SIGTERM`, and restarts with another version or at another address.

use std::sync::Arc;

use rebound_net::{ConnectFailure, TcpEvent};
use rebound_sim::ScenarioRunner;
use rebound_sim::results::{StepOutcome, StepReport};
use rebound_sim::scenario;
use rebound_sim::sentinel::SentinelEvent;
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::ServerEvent;
use serde_json::{Value, json};

/// Runs a primary `a` and its replica `b` for 20 s. `fields` replace those of the scenario.
fn run(fields: Value) -> (Vec<StepReport>, Vec<Record>) {
    let mut file = json!({
        "name": "orchestration",
        "version": "8.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "phases": {"faults_until": "20s", "load_until": "20s"},
    });
    for (key, value) in fields.as_object().unwrap() {
        file[key] = value.clone();
    }
    let plan =
        scenario::parse(&file.to_string(), "test.json").unwrap_or_else(|error| panic!("{error}"));
    let version = plan.version;
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let (mut first, mut second) = (Vec::new(), Vec::new());
    let report = runner.run(1, &mut first);
    runner.run(1, &mut second);
    assert!(
        first == second,
        "a version, an address or a setting survived the run"
    );
    (report.steps, first)
}

fn outcomes(fields: Value) -> Vec<StepOutcome> {
    run(fields).0.iter().map(|step| step.outcome).collect()
}

fn wait(node: &str, state: &str, within: &str) -> Value {
    json!({"then": true, "wait_for": {"node": node, "is": state, "within": within}})
}

/// Returns the steps that crash `node` and restart it with the fields of `restart`.
fn replace(node: &str, mut restart: Value) -> Vec<Value> {
    restart["node"] = json!(node);
    vec![
        json!({"at": "1s", "do": {"crash": {"node": node}}}),
        json!({"then": true, "do": {"restart": restart}}),
        wait(node, "ready", "1s"),
    ]
}

fn command(node: &str, run: &[&str]) -> Value {
    json!({"then": true, "do": {"command": {"node": node, "run": run}}})
}

#[test]
fn a_wait_that_expires_stops_the_sequence() {
    let (steps, _) = run(
        json!({"timeline": [wait("b", "in-sync", "1s"), wait("b", "primary", "1s"), wait("a", "ready", "1s")]}),
    );
    let found: Vec<StepOutcome> = steps.iter().map(|step| step.outcome).collect();
    assert_eq!(
        found,
        [
            StepOutcome::Applied,
            StepOutcome::NeverTriggered,
            StepOutcome::NotReached
        ]
    );
    assert!(
        steps[1]
            .reason
            .as_ref()
            .unwrap()
            .contains("`b` was not primary")
    );
}

fn once_accepted(node: &str, run: &[&str]) -> Value {
    let mut step = command(node, run);
    step["wait_for"] = json!({"is": "accepted"});
    step["may_fail"] = json!(true);
    step
}

#[test]
fn a_refused_command_stops_the_steps_that_wait_for_it() {
    let timeline = [
        once_accepted("a", &["PING"]),
        once_accepted("a", &["FAILOVER ABORT"]),
        once_accepted("a", &["PING"]),
        command("a", &["PING"]),
    ];
    assert_eq!(
        outcomes(json!({"timeline": timeline})),
        [
            StepOutcome::Applied,
            StepOutcome::Rejected,
            StepOutcome::NotReached,
            StepOutcome::NotReached
        ]
    );
}

#[test]
fn a_command_is_accepted_only_once_it_is_answered() {
    for (within, outcome) in [
        ("1s", StepOutcome::NeverTriggered),
        ("3s", StepOutcome::Applied),
    ] {
        let timeline = [
            json!({"at": "1s", "do": {"pause": {"node": "a", "lasts": "2s"}}}),
            command("a", &["PING"]),
            json!({"then": true, "wait_for": {"is": "accepted", "within": within}}),
        ];
        assert_eq!(outcomes(json!({"timeline": timeline}))[2], outcome);
    }
}

#[test]
fn a_node_is_not_ready_while_it_loads() {
    let timeline = replace("b", json!({}));
    let slow = outcomes(json!({"timeline": timeline, "config": {"dataset-load": "2s"}}));
    assert_eq!(slow[2], StepOutcome::NeverTriggered);
    assert_eq!(
        outcomes(json!({"timeline": timeline}))[2],
        StepOutcome::Applied
    );
}

/// The load lasts from 1.3 s to 3.3 s.
#[test]
fn a_loading_node_answers_every_20_ms() {
    let ping = |at: &str| json!({"at": at, "do": {"command": {"node": "b", "run": ["PING"]}}});
    let timeline = [
        json!({"at": "1s", "do": {"crash": {"node": "b", "restart_after": "100ms"}}}),
        ping("2005ms"),
        ping("2015ms"),
        ping("2025ms"),
        ping("3505ms"),
    ];
    let (_, trace) = run(json!({"timeline": timeline, "config": {"dataset-load": "2s"}}));
    let answered_ms: Vec<u64> = (trace.iter())
        .filter(|record| matches!(record.event, Event::Node(_, ServerEvent::Operator { .. })))
        .map(|record| record.at.nanos() / 1_000_000)
        .collect();
    assert_eq!(answered_ms, [2_020, 2_020, 2_040, 3_505]);
}

#[test]
fn a_restart_changes_the_version() {
    for (version, outcome) in [
        ("8.1", StepOutcome::Rejected),
        ("9.1", StepOutcome::Applied),
    ] {
        let mut timeline = replace("b", json!({"version": version}));
        timeline.push(command("b", &["CONFIG SET shutdown-on-sigterm safe"]));
        assert_eq!(
            outcomes(json!({"timeline": timeline}))[3],
            outcome,
            "{version}"
        );
    }
}

#[test]
fn the_old_address_refuses_or_is_silent_and_the_new_one_works() {
    for (old_address, refuses) in [("refuses", true), ("silent", false)] {
        let mut timeline = replace("a", json!({"address": "a2", "old_address": old_address}));
        let mut repoint = command("b", &["REPLICAOF a2 6379"]);
        repoint["after"] = json!("4s");
        timeline.extend([
            repoint,
            json!({"then": true, "after": "1s"}),
            wait("b", "in-sync", "10s"),
        ]);
        let (steps, trace) = run(json!({"timeline": timeline}));
        assert!(
            steps
                .iter()
                .all(|step| step.outcome == StepOutcome::Applied)
        );
        let mut late = trace
            .iter()
            .filter(|record| record.at.nanos() > 2_000_000_000);
        let refused = late.any(|record| {
            matches!(
                record.event,
                Event::Net(TcpEvent::ConnectFailed {
                    why: ConnectFailure::Refused,
                    ..
                })
            )
        });
        assert_eq!(refused, refuses);
    }
}

#[test]
fn sigkill_ends_a_shutdown_that_outlasts_the_grace_period() {
    for (options, end) in [("default", FaultKind::Crash), ("now", FaultKind::Shutdown)] {
        let (_, trace) = run(json!({
            "config": {"shutdown-on-sigterm": options},
            "timeline": [
                {"at": "1s", "do": {"pause": {"node": "b", "lasts": "10s"}}},
                command("a", &["SET 1 1"]),
                {"then": true, "do": {"terminate": {"node": "a", "grace": "2s"}}},
            ],
        }));
        let ends = |record: &Record| matches!(record.event, Event::Fault { kind: FaultKind::Crash, of, .. } if of == end);
        assert!(trace.iter().any(ends), "{options}");
    }
}

#[test]
fn sentinel_monitors_one_primary_under_its_name() {
    let on_sentinel = |text| command("sentinel/0", &[text]);
    let found = outcomes(json!({
        "sentinel": {"count": 1, "service": "cache"},
        "timeline": [
            on_sentinel("SENTINEL MONITOR cache a 6379 1"),
            on_sentinel("SENTINEL REMOVE cache"),
            {"then": true, "after": "1s"},
            on_sentinel("SENTINEL SET cache quorum 1"),
            on_sentinel("SENTINEL MONITOR cache a 6379 1"),
            on_sentinel("SENTINEL SET cache down-after-milliseconds 1000 parallel-syncs 2"),
            {"then": true, "after": "2s", "do": {"crash": {"node": "a"}}},
            wait("b", "primary", "5s"),
        ],
    }));
    let rejected = |index| index == 0 || index == 3;
    for (index, outcome) in found.into_iter().enumerate() {
        let expected = if rejected(index) {
            StepOutcome::Rejected
        } else {
            StepOutcome::Applied
        };
        assert_eq!(outcome, expected, "step {index}");
    }
}

/// Returns the times of the selected events, in milliseconds.
fn times_of(trace: &[Record], is_wanted: impl Fn(&Event) -> bool) -> Vec<u64> {
    let wanted = trace.iter().filter(|record| is_wanted(&record.event));
    wanted.map(|record| record.at.nanos() / 1_000_000).collect()
}

#[test]
fn a_process_that_is_killed_while_it_boots_never_starts() {
    for (fault, expected) in [
        (json!({"crash": {"node": "b"}}), &[][..]),
        (
            json!({"crash": {"node": "b", "restart_after": "500ms"}}),
            &[5_500],
        ),
        (
            json!({"host_down": {"node": "b", "lasts": "500ms"}}),
            &[5_500],
        ),
    ] {
        let (_, trace) = run(json!({
            "config": {"boot": "2s"},
            "timeline": [
                {"at": "1s", "do": {"crash": {"node": "b", "restart_after": "1s"}}},
                {"at": "3s", "do": fault},
            ],
        }));
        let is_restart = |event: &Event| {
            matches!(
                event,
                Event::Fault {
                    kind: FaultKind::Restart,
                    ..
                }
            )
        };
        assert_eq!(times_of(&trace, is_restart), expected, "{fault}");
    }
}

#[test]
fn a_paused_sentinel_handles_sigterm_when_it_continues() {
    let (_, trace) = run(json!({
        "sentinel": {"count": 1},
        "timeline": [
            {"at": "1s", "do": {"pause": {"node": "sentinel/0", "lasts": "2s"}}},
            {"at": "2s", "do": {"terminate": {"node": "sentinel/0", "grace": "10s"}}},
            // The next process does not inherit the signal.
            {"at": "4s", "do": {"restart": {"node": "sentinel/0"}}},
            {"at": "5s", "do": {"pause": {"node": "sentinel/0", "lasts": "1s"}}},
        ],
    }));
    let is_death = |event: &Event| {
        matches!(
            event,
            Event::Sentinel {
                what: SentinelEvent::Dies,
                ..
            }
        )
    };
    assert_eq!(times_of(&trace, is_death), [3_000]);
}

#[test]
fn a_sentinel_cannot_restart_while_its_host_is_down() {
    let (steps, _) = run(json!({
        "sentinel": {"count": 1},
        "timeline": [
            {"at": "1s", "do": {"host_down": {"node": "sentinel/0", "lasts": "5s"}}},
            {"at": "2s", "do": {"restart": {"node": "sentinel/0"}}},
        ],
    }));
    assert!(steps[1].failed());
    assert_eq!(
        steps[1].reason.as_deref(),
        Some("The host of sentinel/0 was down.")
    );
}

//! Tests of whole runs with Sentinels.

use std::sync::Arc;

use rebound_net::TcpEvent;
use rebound_sim::ScenarioRunner;
use rebound_sim::client::PRESETS;
use rebound_sim::results::{RunReport, StepOutcome};
use rebound_sim::scenario;
use rebound_sim::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{Behaviour, Message, NodeId, RequestTag};

/// A run of a primary with two replicas under three quick Sentinels, with these further fields.
fn run(fields: &str) -> (RunReport, Vec<Record>) {
    let text = format!(
        r#"{{"name": "test",
            "nodes": [{{"name": "a"}}, {{"name": "b", "replica_of": "a"}}, {{"name": "c", "replica_of": "a"}}],
            "sentinel": {{"version": "9.0", "down_after": "1s", "failover_timeout": "5s"}}, {fields}}}"#
    );
    let plan = scenario::parse(&text, "test.json").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named("8.0.1").expect("a known behaviour");
    let mut trace = Vec::new();
    let report = ScenarioRunner::new(Arc::new(plan), version).run(1, &mut trace);
    (report, trace)
}

/// Returns the reporter and the subject of each such Sentinel event, in order.
fn said(trace: &[Record], wanted: SentinelEvent) -> Vec<(SentinelId, InstanceId)> {
    let mut heard = Vec::new();
    for record in trace {
        if let Event::Sentinel {
            by, what, about, ..
        } = record.event
            && what == wanted
        {
            heard.push((by, about));
        }
    }
    heard
}

#[test]
fn a_killed_leader_is_replaced() {
    let (_, trace) = run(r#""timeline": [
            {"at": "2s", "do": {"crash": {"node": "a"}}},
            {"when": {"node": "sentinel", "says": "+elected-leader"}, "do": {"crash": {"node": "sentinel/leader"}}}],
        "phases": {"faults_until": "10s", "load_until": "40s"}"#);
    let elected = said(&trace, SentinelEvent::ElectedLeader);
    let [(first, _), (second, _)] = elected[..] else {
        panic!("{elected:?}");
    };
    assert_ne!(first, second);
    let switched = said(&trace, SentinelEvent::SwitchPrimary);
    assert_eq!(switched.len(), 2, "those that live");
    assert!(switched.iter().all(|(by, _)| *by != first));
}

/// A stopped one does not vote, and one vote of three is not enough.
#[test]
fn two_stopped_sentinels_hold_up_the_third() {
    let (_, trace) = run(r#""timeline": [
            {"at": "1900ms", "do": {"pause": {"node": "sentinel/1", "lasts": "10s"}}},
            {"at": "1900ms", "do": {"pause": {"node": "sentinel/2", "lasts": "10s"}}},
            {"at": "2s", "do": {"crash": {"node": "a"}}}],
        "phases": {"faults_until": "12s", "load_until": "60s"}"#);
    let first = trace.iter().find(|record| {
        matches!(record.event, Event::Sentinel { what, .. } if what == SentinelEvent::ElectedLeader)
    });
    let at = first.expect("an election at last").at;
    assert!(at.nanos() > 11_900_000_000, "{at}");
}

/// In a partition, the Sentinels on each side keep their own view.
#[test]
fn clients_believe_the_sentinel_that_they_ask() {
    let (report, trace) = run(r#""clients": [
            {"name": "here", "start": "sentinel/0", "library": {"preset": "sentinel-aware", "refresh": "100ms"}},
            {"name": "there", "start": "sentinel/1", "library": {"preset": "sentinel-aware", "refresh": "100ms"}}],
        "timeline": [{"at": "2s", "do": {"cut": {
            "from": ["a", "sentinel/0"], "to": ["b", "c", "sentinel/1", "sentinel/2"],
            "both_ways": true, "lasts": "8s"}}}],
        "phases": {"faults_until": "10s", "load_until": "25s"}"#);
    assert!(report.findings_total.contains_key("two-primaries"));
    let switched = said(&trace, SentinelEvent::SwitchPrimary);
    assert_eq!(switched.len(), 3);
    assert_eq!(
        switched[2].0,
        SentinelId(0),
        "the one that was alone is the last"
    );
    assert_eq!(
        said(&trace, SentinelEvent::ConvertToReplica)[0].1,
        InstanceId::Node(NodeId(0))
    );
}

#[test]
fn every_library_finds_the_new_primary() {
    let asking = PRESETS
        .iter()
        .filter(|preset| preset.policy().sentinel.is_some());
    for name in asking.map(|preset| preset.name) {
        let (report, _) = run(&format!(
            r#""clients": [{{"name": "app", "library": "{name}", "workload": {{"mix": {{"set": 1}}}}}}],
            "timeline": [{{"at": "2s", "do": {{"crash": {{"node": "a"}}}}}}],
            "phases": {{"faults_until": "3s", "load_until": "30s"}}"#
        ));
        assert_eq!(report.commands.unfinished, 0, "{name}");
        // Some 90 a second: before the crash, and for as long as it is served after it.
        assert!(
            report.commands.served > 1_500,
            "{name}: {:?}",
            report.commands
        );
    }
}

/// Real Sentinels of 9.1.0 do so, and those of 9.0.3 do not.
#[test]
fn only_early_patches_of_9_1_count_the_reports_of_an_earlier_outage() {
    let file = include_str!("../../../../scenarios/sentinel-stale-reports.json");
    for (version, release, replaced) in [
        ("9.1.3", None, true),
        ("9.0", None, false),
        ("9.1.4", None, false),
        ("8.1", Some("9.1.0"), true),
        ("9.1.3", Some("9.0.3"), false),
    ] {
        let mut file: serde_json::Value = serde_json::from_str(file).expect("JSON");
        if let Some(release) = release {
            file["sentinel"]["version"] = release.into();
        }
        let plan = scenario::parse(&file.to_string(), "stale.json").expect("a scenario");
        let version = Behaviour::named(version).expect("a known behaviour");
        let mut trace = Vec::new();
        let report = ScenarioRunner::new(Arc::new(plan), version).run(1, &mut trace);
        let promoted = !said(&trace, SentinelEvent::Promoted).is_empty();
        let flagged = report.findings_total.contains_key("false-quorum");
        assert_eq!(
            [promoted, flagged],
            [replaced; 2],
            "{}, {release:?}",
            version.name
        );
    }
}

/// The Sentinel connects to the old primary while it writes its vote, and then switches, which
/// closes that connection before its establishment is handled.
#[test]
fn a_resumed_sentinel_ignores_the_events_of_connections_that_it_has_closed() {
    let text = r#"{"name": "test",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
        "sentinel": {"version": "9.0", "down_after": "1500ms", "failover_timeout": "5s", "config_write": "60ms"},
        "timeline": [
            {"at": "1s", "do": {"crash": {"node": "a", "restart_after": "6s"}}},
            {"at": "1500ms", "do": {"pause": {"node": "sentinel/2", "lasts": "7s"}}}],
        "phases": {"faults_until": "9s", "load_until": "11s"}}"#;
    let switches = count_runs_with_event(text, 20, SentinelId(2), SentinelEvent::SwitchPrimary);
    assert!(switches > 0);
}

#[test]
fn a_sentinel_before_9_0_rejects_a_coordinated_failover() {
    let text = r#"{"name": "test", "sentinel": {},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "timeline": [{"at": "1s", "do": {"sentinel": {"failover": "coordinated"}}}],
        "phases": {"faults_until": "2s", "load_until": "3s"}}"#;
    let plan = scenario::parse(text, "test.json").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named("8.0.1").expect("a known behaviour");
    let mut trace = Vec::new();
    let report = ScenarioRunner::new(Arc::new(plan), version).run(1, &mut trace);
    assert!(said(&trace, SentinelEvent::TryFailover).is_empty());
    assert_eq!(report.steps[0].outcome, StepOutcome::Rejected);
    assert_eq!(
        report.steps[0].reason.as_deref(),
        Some(
            "sentinel/0 answered \"ERR wrong number of arguments for 'sentinel|failover' command\"."
        )
    );
}

/// Real Sentinels of 8.0.1 to 9.1.0 do both. A Sentinel that has read of the new primary ignores
/// the vote request, which names the old one.
#[test]
fn a_resumed_sentinel_votes_only_if_it_reads_the_leaders_connection_first() {
    let text = r#"{"name": "test",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
        "sentinel": {"version": "9.0", "down_after": "1500ms", "failover_timeout": "4s"},
        "timeline": [
            {"at": "1s", "do": {"pause": {"node": "sentinel/1", "lasts": "6s"}}},
            {"at": "2s", "do": {"crash": {"node": "a"}}}],
        "phases": {"faults_until": "8s", "load_until": "8s"}}"#;
    let with_vote = count_runs_with_event(text, 40, SentinelId(1), SentinelEvent::VoteForLeader);
    assert!((5..=35).contains(&with_vote), "{with_vote} of 40");
}

/// Runs seeds 1 to `runs` under 8.0.1, and counts those in which `sentinel` logs `event`.
fn count_runs_with_event(
    text: &str,
    runs: u64,
    sentinel: SentinelId,
    event: SentinelEvent,
) -> usize {
    let plan = scenario::parse(text, "test.json").unwrap_or_else(|error| panic!("{error}"));
    let version = Behaviour::named("8.0.1").expect("a known behaviour");
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let has_event = |seed: &u64| {
        let mut trace = Vec::new();
        runner.run(*seed, &mut trace);
        said(&trace, event).iter().any(|(by, _)| *by == sentinel)
    };
    (1..=runs).filter(has_event).count()
}

#[test]
fn a_paused_sentinel_answers_a_request_only_on_its_own_connection() {
    let (_, trace) = run(r#""timeline": [
            {"at": "5s", "do": {"pause": {"node": "sentinel/0", "lasts": "5s"}}},
            {"at": "8s", "do": {"crash": {"node": "sentinel/1", "restart_after": "1s"}}}],
        "phases": {"faults_until": "12s", "load_until": "12s"}"#);
    let (mut open, mut answered) = (Vec::new(), 0);
    for record in &trace {
        let Event::Net(TcpEvent::Delivered { conn, message, .. }) = record.event else {
            continue;
        };
        if let Message::Request(request) = message {
            open.push((conn, request.tag));
        } else if let Message::Reply { tag, .. } = message
            && tag != RequestTag::PUSHED
        {
            let asked = open.iter().position(|request| *request == (conn, tag));
            open.remove(asked.unwrap_or_else(|| panic!("nobody asked for {record:?}")));
            answered += 1;
        }
    }
    assert!(answered > 100 && !open.is_empty());
}

//! Tests of the record of a run's harm, and of the finding that is behind its worst part.

use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::results::{CheckId, Harm, Owner, RunHarm, RunReport};
use rebound_sim::scenario::parse;
use rebound_sim::trace::NoTrace;

const PAIR: &str = "
name: test
version: '9.1'
nodes: [{name: a}, {name: b, replica_of: a}]
network: {latency: 1ms}
";

const SENTINELS: &str = "
sentinel: {down_after: 2s, failover_timeout: 10s}
clients: [{name: app, count: 2, library: ioredis-sentinel}]
";

const CLIENTS: &str = "clients: [{name: app, count: 2, library: valkey-java-redirect}]\n";

fn run(parts: &[&str]) -> (RunReport, RunHarm) {
    let plan = parse(&parts.concat(), "test.yaml").unwrap_or_else(|error| panic!("{error}"));
    let version = plan.version;
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let report = runner.run(1, &mut NoTrace);
    let harm = report.harm.clone().expect("a judged run");
    (report, harm)
}

#[test]
fn the_writes_of_a_replaced_primary_are_at_risk_until_they_are_lost() {
    let failover = "timeline: [{at: 2s, do: {sentinel: {failover: classic}}}]\n";
    let short = "phases: {faults_until: 5s, load_until: 8s}";
    let (report, early) = run(&[PAIR, SENTINELS, failover, short]);
    assert_eq!(
        (early.lost_writes, early.worst),
        (Some(0), Some(Harm::LostData))
    );
    assert!(early.writes_at_risk > 0);
    assert_eq!(report.findings[0].check, CheckId::TwoPrimaries);

    let longer = "phases: {faults_until: 5s, load_until: 25s}";
    let (_, late) = run(&[PAIR, SENTINELS, failover, longer]);
    assert_eq!(late.writes_at_risk, 0);
    assert!(late.lost_writes >= Some(early.writes_at_risk));
}

#[test]
fn no_write_is_at_risk_once_a_failover_has_settled() {
    let failover = "timeline: [{at: 1s, do: {command: {node: a, run: [FAILOVER]}}}]";
    let (_, harm) = run(&[PAIR, CLIENTS, failover]);
    assert_eq!((harm.writes_at_risk, harm.worst), (0, None));
}

#[test]
fn a_lagging_replica_puts_writes_at_risk_only_while_it_may_be_promoted() {
    let cut = "timeline:\n  - {at: 1s, do: {cut: {from: a, to: b, both_ways: true, lasts: 2s}}}\n";
    let phases = "\nphases: {faults_until: 3s, load_until: 3s, settle_within: 10ms}";
    let (_, with_primary) = run(&[PAIR, CLIENTS, cut, phases]);
    assert_eq!(with_primary.writes_at_risk, 0);

    let crash = "  - {at: 2s, do: {crash: {node: a}}}";
    let (_, without_primary) = run(&[PAIR, CLIENTS, cut, crash, phases]);
    assert!(without_primary.amount(Harm::LostData) > 0);
}

#[test]
fn a_lasting_lack_of_a_primary_outranks_the_storm_that_it_causes() {
    let restart = "
config: {appendonly: yes}
clients: [{name: app, count: 1, library: valkey-java-redirect}]
timeline:
  - {at: 1s, do: {command: {node: a, run: [FAILOVER]}}}
  - {at: 3s, do: {crash: {node: b, restart_after: 500ms}}}
phases: {faults_until: 4s, load_until: 10s}";
    let (report, harm) = run(&[PAIR, restart]);

    assert_eq!(harm.worst, Some(Harm::NoRecovery));
    assert_eq!(report.findings[0].check, CheckId::NoPrimary);
    assert!(report.causes.contains_key(CheckId::Bounce.name()));
}

#[test]
fn a_refusal_that_a_loop_causes_does_not_change_the_owner_of_the_loop() {
    let swap = "
config: {maxclients: 100}
clients: [{name: app, count: 5, library: valkey-go-redirect}]
timeline:
  - {at: 1s, do: {command: {node: a, run: [REPLICAOF b 6379]}}}
  - {at: 2s, do: {command: {node: b, run: [REPLICAOF NO ONE]}}}";
    let (report, _) = run(&[PAIR, swap]);
    assert!(report.causes.contains_key(CheckId::Bounce.name()));

    let mut owners = report.findings.iter().map(|finding| finding.owner());
    assert!(owners.all(|owner| owner != Owner::Servers));
}

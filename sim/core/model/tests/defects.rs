//! Tests that each injected defect changes at least one run.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::{Plan, load, parse};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, InjectedDefect};

/// Scenarios of the library, each with a behaviour and the defects that change its first run.
const REACHED: &[(&str, &str, &[InjectedDefect])] = &[
    (
        "early-unblock",
        "8.0.1",
        &[
            InjectedDefect::PauseBeforeRedirect,
            InjectedDefect::ReadOnlyBeforeRedirect,
            InjectedDefect::RedirectMissing,
            InjectedDefect::HandOverRedirects,
            InjectedDefect::HandOverServes,
            InjectedDefect::RedirectsToItself,
            InjectedDefect::ThrownOutLate,
            InjectedDefect::BlockedForgotten,
            InjectedDefect::PauseLiftedEarly,
            InjectedDefect::PauseNeverLifted,
            InjectedDefect::PostponedForgotten,
            InjectedDefect::DemotedLate,
            InjectedDefect::PromotedBeforeAsked,
            InjectedDefect::NeverPromoted,
            InjectedDefect::PromotionUnanswered,
            InjectedDefect::VersionUnsaid,
            InjectedDefect::ReplidKept,
            InjectedDefect::SecondReplidForgotten,
            InjectedDefect::HistoryDropped,
        ],
    ),
    (
        "stale-data-livelock",
        "8.0.1",
        &[
            InjectedDefect::PauseIgnored,
            InjectedDefect::StaleDataServed,
            InjectedDefect::OffsetUnchecked,
            InjectedDefect::TimeoutInProgress,
            InjectedDefect::PlaceForgotten,
            InjectedDefect::WritesNotReplicated,
            InjectedDefect::AcknowledgedAtOnce,
        ],
    ),
    (
        "two-histories",
        "8.0.1",
        &[
            InjectedDefect::DemotedForGood,
            InjectedDefect::AskedAgain,
            InjectedDefect::WritesReplicatedTwice,
        ],
    ),
    (
        "sentinel-quorum-lost",
        "8.0.1",
        &[
            InjectedDefect::DivergenceAccepted,
            InjectedDefect::HistoryNotLoaded,
        ],
    ),
    (
        "target-client-pause",
        "8.0.1",
        &[
            InjectedDefect::ForceIgnored,
            InjectedDefect::PausedStreamLost,
        ],
    ),
    (
        "one-history",
        "8.0.1",
        &[
            InjectedDefect::RedirectSparesTransaction,
            InjectedDefect::IncompleteTransactionRuns,
        ],
    ),
    (
        "name-moves",
        "7.2.7",
        &[InjectedDefect::ReplicaWrites, InjectedDefect::TargetIgnored],
    ),
    ("blocked-clients", "9.0", &[InjectedDefect::ThrownOutEarly]),
    (
        "blocked-clients-aborted",
        "8.0.1",
        &[InjectedDefect::AbortIgnored],
    ),
    ("foreign-pause", "8.0.1", &[InjectedDefect::OnePauseForAll]),
    (
        "target-restarts-old-snapshot",
        "8.0.1",
        &[InjectedDefect::NothingRetried],
    ),
    (
        "subscribers-upgrade",
        "8.0.1",
        &[InjectedDefect::RoleNotSaved],
    ),
    (
        "min-replicas",
        "8.0.1",
        &[InjectedDefect::MinReplicasIgnored],
    ),
    (
        "readers-at-replica",
        "8.0.1",
        &[InjectedDefect::ReadersRedirected],
    ),
    ("shutdown", "8.0.1", &[InjectedDefect::ShutdownHurries]),
    (
        "cluster-late-votes",
        "9.1",
        &[
            InjectedDefect::SecondVote,
            InjectedDefect::OldEpochVoted,
            InjectedDefect::RankIgnored,
            InjectedDefect::FailedByOne,
            InjectedDefect::TakenEpochIgnored,
            InjectedDefect::DownClusterServes,
        ],
    ),
    (
        "cluster-failover-jumbo-frames",
        "9.1",
        &[
            InjectedDefect::OlderClaimWins,
            InjectedDefect::SlotsFallWithRole,
            InjectedDefect::ManualOffsetUnchecked,
        ],
    ),
    (
        "cluster-migration-source-fails-over",
        "9.0",
        &[
            InjectedDefect::OneVoteWins,
            InjectedDefect::MovedToFirstOwner,
        ],
    ),
    (
        "cluster-takeovers-at-once",
        "9.2",
        &[InjectedDefect::EpochShared],
    ),
    (
        "cluster-setslot-wrong-order",
        "8.0.1",
        &[InjectedDefect::AskUnsaid],
    ),
    (
        "cluster-restart-loading",
        "8.0.1",
        &[InjectedDefect::LoadingIgnored],
    ),
];

/// No scenario of the library has a `WAIT`.
const WAITS: (&str, &[InjectedDefect]) = (
    r#"{
      "name": "waits",
      "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
      "timeline": [
        {"at": "100ms", "do": {"command": {"node": "old", "run": ["WAIT 2 500"]}}}
      ],
      "phases": {"faults_until": "1s", "load_until": "1s"}
    }"#,
    &[InjectedDefect::WaitReturnsAtOnce],
);

fn trace_hash(plan: &Arc<Plan>, version: &'static Behaviour) -> String {
    let mut runner = ScenarioRunner::new(Arc::clone(plan), version);
    runner.run(0, &mut NoTrace).trace_hash
}

/// The defects that do not change a scenario's first run.
fn without_effect(plan: &Arc<Plan>, version: &str, defects: &[InjectedDefect]) -> Vec<String> {
    let version = Behaviour::named(version).expect("a behaviour");
    let sound = trace_hash(plan, version);
    let has_none = |defect: &&InjectedDefect| {
        let broken = version.broken_by(**defect);
        broken.is_none_or(|broken| trace_hash(plan, broken) == sound)
    };
    let none = defects.iter().filter(has_none);
    none.map(|defect| format!("{} in {}", defect.name(), plan.name))
        .collect()
}

#[test]
#[ignore = "slow: runs a library scenario for each of the defects"]
fn each_defect_changes_a_run() {
    let (text, defects) = WAITS;
    let plan = parse(text, "waits.json").unwrap_or_else(|error| panic!("{error}"));
    let mut none = without_effect(&Arc::new(plan), "8.0.1", defects);
    for (scenario, version, defects) in REACHED {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
        let plan = load(&folder.join(format!("{scenario}.json")));
        let plan = Arc::new(plan.unwrap_or_else(|error| panic!("{error}")));
        none.extend(without_effect(&plan, version, defects));
    }
    assert_eq!(none, Vec::<String>::new());
}

#[test]
fn a_replica_that_drops_its_stream_diverges_and_a_paused_one_does_not() {
    let sound = Behaviour::named("8.0.1").expect("a behaviour");
    let broken = sound.broken_by(InjectedDefect::PausedStreamLost);
    let diverges = |pause_ms: u32, version: &'static Behaviour| {
        let text = format!(
            r#"{{
              "name": "paused",
              "config": {{"repl-ping-replica-period": 50}},
              "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}],
              "timeline": [
                {{"at": "100ms", "do": {{"command": {{"node": "new", "run": ["CLIENT PAUSE {pause_ms} WRITE"]}}}}}},
                {{"at": "200ms", "do": {{"command": {{"node": "old", "run": ["SET 1 x"]}}}}}}
              ],
              "phases": {{"faults_until": "1s", "load_until": "4s"}}
            }}"#
        );
        let plan = parse(&text, "paused.json").unwrap_or_else(|error| panic!("{error}"));
        let report = ScenarioRunner::new(Arc::new(plan), version).run(0, &mut NoTrace);
        let mut findings = report.findings.iter();
        findings.any(|finding| finding.why.contains("is still at offset"))
    };
    assert!(diverges(500, broken.expect("a defect of 8.0.1")));
    assert!(!diverges(500, sound));
    assert!(!diverges(60_000, sound));
}

#[test]
fn no_defect_is_forgotten() {
    let listed = REACHED.iter().flat_map(|(_, _, defects)| *defects);
    let mut listed: Vec<InjectedDefect> = listed.chain(WAITS.1).copied().collect();
    listed.sort_unstable();
    assert_eq!(listed, InjectedDefect::ALL);
}

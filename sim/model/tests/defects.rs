//! Tests that each injected defect changes at least one run.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::Runner;
use rebound_sim::scenario::{Plan, load, parse};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, Defect};

/// Scenarios of the library, each with a behaviour and the defects that change its first run.
const REACHED: &[(&str, &str, &[Defect])] = &[
    (
        "early-unblock",
        "8.0.1",
        &[
            Defect::PauseBeforeRedirect,
            Defect::ReadOnlyBeforeRedirect,
            Defect::RedirectMissing,
            Defect::HandOverRedirects,
            Defect::HandOverServes,
            Defect::RedirectsToItself,
            Defect::ThrownOutLate,
            Defect::BlockedForgotten,
            Defect::PauseLiftedEarly,
            Defect::PauseNeverLifted,
            Defect::PostponedForgotten,
            Defect::DemotedLate,
            Defect::PromotedBeforeAsked,
            Defect::NeverPromoted,
            Defect::PromotionUnanswered,
            Defect::VersionUnsaid,
            Defect::ReplidKept,
            Defect::SecondReplidForgotten,
            Defect::HistoryDropped,
        ],
    ),
    (
        "stale-data-livelock",
        "8.0.1",
        &[
            Defect::PauseIgnored,
            Defect::StaleDataServed,
            Defect::OffsetUnchecked,
            Defect::TimeoutInProgress,
            Defect::PlaceForgotten,
            Defect::WritesNotReplicated,
            Defect::AcknowledgedAtOnce,
        ],
    ),
    (
        "two-histories",
        "8.0.1",
        &[
            Defect::DemotedForGood,
            Defect::AskedAgain,
            Defect::WritesReplicatedTwice,
        ],
    ),
    (
        "sentinel-quorum-lost",
        "8.0.1",
        &[Defect::DivergenceAccepted, Defect::HistoryNotLoaded],
    ),
    (
        "target-client-pause",
        "8.0.1",
        &[Defect::ForceIgnored, Defect::PausedStreamLost],
    ),
    (
        "one-history",
        "8.0.1",
        &[
            Defect::RedirectSparesTransaction,
            Defect::IncompleteTransactionRuns,
        ],
    ),
    (
        "name-moves",
        "7.2.7",
        &[Defect::ReplicaWrites, Defect::TargetIgnored],
    ),
    ("blocked-clients", "9.0", &[Defect::ThrownOutEarly]),
    ("blocked-clients-aborted", "8.0.1", &[Defect::AbortIgnored]),
    ("foreign-pause", "8.0.1", &[Defect::OnePauseForAll]),
    (
        "target-restarts-old-snapshot",
        "8.0.1",
        &[Defect::NothingRetried],
    ),
    ("subscribers-upgrade", "8.0.1", &[Defect::RoleNotSaved]),
    ("min-replicas", "8.0.1", &[Defect::MinReplicasIgnored]),
    ("readers-at-replica", "8.0.1", &[Defect::ReadersRedirected]),
    ("shutdown", "8.0.1", &[Defect::ShutdownHurries]),
    (
        "cluster-late-votes",
        "9.1",
        &[
            Defect::SecondVote,
            Defect::OldEpochVoted,
            Defect::RankIgnored,
            Defect::FailedByOne,
            Defect::TakenEpochIgnored,
            Defect::DownClusterServes,
        ],
    ),
    (
        "cluster-failover-jumbo-frames",
        "9.1",
        &[
            Defect::OlderClaimWins,
            Defect::SlotsFallWithRole,
            Defect::ManualOffsetUnchecked,
        ],
    ),
    (
        "cluster-migration-source-fails-over",
        "9.0",
        &[Defect::OneVoteWins, Defect::MovedToFirstOwner],
    ),
    ("cluster-takeovers-at-once", "9.2", &[Defect::EpochShared]),
    ("cluster-setslot-wrong-order", "8.0.1", &[Defect::AskUnsaid]),
    (
        "cluster-restart-loading",
        "8.0.1",
        &[Defect::LoadingIgnored],
    ),
];

/// No scenario of the library has a `WAIT`.
const WAITS: (&str, &[Defect]) = (
    r#"{
      "name": "waits",
      "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
      "timeline": [
        {"at": "100ms", "do": {"command": {"node": "old", "run": ["WAIT 2 500"]}}}
      ],
      "phases": {"faults_until": "1s", "load_until": "1s"}
    }"#,
    &[Defect::WaitReturnsAtOnce],
);

fn trace_hash(plan: &Arc<Plan>, behaviour: &'static Behaviour) -> String {
    let mut runner = Runner::new(Arc::clone(plan), behaviour);
    runner.run(0, &mut NoTrace).trace_hash
}

/// The defects that do not change a scenario's first run.
fn without_effect(plan: &Arc<Plan>, behaviour: &str, defects: &[Defect]) -> Vec<String> {
    let behaviour = Behaviour::named(behaviour).expect("a behaviour");
    let sound = trace_hash(plan, behaviour);
    let has_none = |defect: &&Defect| {
        let broken = behaviour.broken_by(**defect);
        broken.is_none_or(|broken| trace_hash(plan, broken) == sound)
    };
    let none = defects.iter().filter(has_none);
    none.map(|defect| format!("{} in {}", defect.name(), plan.name))
        .collect()
}

#[test]
fn each_defect_changes_a_run() {
    let (text, defects) = WAITS;
    let plan = parse(text, "waits.json").unwrap_or_else(|error| panic!("{error}"));
    let mut none = without_effect(&Arc::new(plan), "8.0.1", defects);
    for (scenario, behaviour, defects) in REACHED {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios");
        let plan = load(&folder.join(format!("{scenario}.json")));
        let plan = Arc::new(plan.unwrap_or_else(|error| panic!("{error}")));
        none.extend(without_effect(&plan, behaviour, defects));
    }
    assert_eq!(none, Vec::<String>::new());
}

#[test]
fn no_defect_is_forgotten() {
    let listed = REACHED.iter().flat_map(|(_, _, defects)| *defects);
    let mut listed: Vec<Defect> = listed.chain(WAITS.1).copied().collect();
    listed.sort_unstable();
    assert_eq!(listed, Defect::ALL);
}

/// The table of `docs/reference/defects.md`.
#[test]
fn the_page_lists_each_defect() {
    let row = |defect: Defect| {
        let [name, what, source] = [defect.name(), defect.description(), defect.source()];
        format!("| `{name}` | {what} | {source} |\n")
    };
    let table: String = Defect::ALL.into_iter().map(row).collect();
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/defects.md");
    let page = std::fs::read_to_string(page).expect("docs/reference/defects.md can be read");
    let is_there = page.contains(&table);
    assert!(
        is_there,
        "docs/reference/defects.md lacks these rows:\n{table}"
    );
}

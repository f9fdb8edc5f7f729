//! Explorations of scenarios that ship with Rebound.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rebound_pool::Error;
use rebound_sim::client::Workload;
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{Plan, load, version_named};
use stateright::{Checker, Model};

use crate::bounds::{ExplorationBounds, RequestedSearchBounds};
use crate::model::ScenarioStateSpace;
use crate::report::ExploreReport;
use crate::scenario::UntimedScenario;
use crate::search::{ExploreOptions, explore};

/// The state limit of a search.
const MOST: u64 = 20_000;

fn plan(name: &str) -> Arc<Plan> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
    Arc::new(load(&folder.join(name).with_extension("json")).expect("a scenario"))
}

fn explored(
    name: &str,
    version: &str,
    asked: RequestedSearchBounds,
) -> Result<ExploreReport, Error> {
    let options = ExploreOptions {
        plan: plan(name),
        version: version_named(version).expect("a behaviour"),
        asked,
        check: None,
        most_states: MOST,
        most_bytes: u64::MAX,
    };
    explore(&options, &mut ())
}

fn of(clients: u8, commands: u8) -> RequestedSearchBounds {
    RequestedSearchBounds {
        clients: Some(clients),
        commands: Some(commands),
        ..RequestedSearchBounds::default()
    }
}

/// Returns the violated checks, asserting that each has a reproducing run.
fn broken(report: &ExploreReport) -> Vec<CheckId> {
    let broken = report.checks.iter().filter_map(|explored| {
        let order = explored.broken.as_ref()?;
        assert!(
            order.run.is_some(),
            "{}: {:#?}",
            explored.check.name(),
            order.steps
        );
        Some(explored.check)
    });
    broken.collect()
}

#[test]
fn issue_821_has_an_interleaving_and_its_fix_has_none() {
    let report = explored("clean-failover", "8.0.0-rc1", of(1, 1)).expect("explored");
    assert_eq!(broken(&report), [CheckId::Bounce]);
    let steps = report.checks[0]
        .broken
        .as_ref()
        .map(|order| order.steps.len());
    assert_eq!(steps, Some(4), "begins, fails over, is redirected twice");
    for version in ["8.0.1", "combined", "9.1"] {
        let report = explored("clean-failover", version, of(2, 1)).expect("explored");
        assert!(report.complete && broken(&report).is_empty(), "{version}");
    }
}

/// A hand-over whose reply is lost makes two primaries, in every version.
#[test]
fn a_broken_connection_makes_two_primaries() {
    let asked = RequestedSearchBounds {
        losses: 1,
        ..of(1, 1)
    };
    let report = explored("clean-failover", "8.0.1", asked).expect("explored");
    assert!(broken(&report).contains(&CheckId::TwoPrimaries));
}

#[test]
#[ignore = "large: explores eight state spaces, also without the reduction"]
fn partial_order_reduction_preserves_violations() {
    let nothing = ExplorationBounds {
        clients: 1,
        commands: 1,
        ..ExplorationBounds::default()
    };
    let more = [
        ExplorationBounds {
            losses: 1,
            ..nothing
        },
        ExplorationBounds {
            crashes: 1,
            ..nothing
        },
        ExplorationBounds {
            waits: 1,
            ..nothing
        },
    ];
    let clean = more.map(|bounds| ("clean-failover", "8.0.1", bounds));
    let others = [
        ("clean-failover", "8.0.0-rc1", nothing),
        ("clean-failover", "8.0.1", nothing),
        ("late-joiners", "8.0.1", nothing),
        ("blocked-clients", "8.0.1", nothing),
        ("replicaof-replica-first", "9.1", nothing),
    ];
    for (name, version, bounds) in clean.into_iter().chain(others) {
        let [less, all] = [true, false].map(|reduced| found(name, version, bounds, reduced));
        assert_eq!(less.0, all.0, "{name} under {version}, {bounds:?}");
        assert!(less.1 < all.1, "{name}: something is left out");
    }
}

/// Returns the violated checks and the number of states.
fn found(
    name: &str,
    version: &str,
    bounds: ExplorationBounds,
    reduced: bool,
) -> (Vec<&'static str>, usize) {
    let version = version_named(version).expect("a behaviour");
    let mut scenario = UntimedScenario::new(&plan(name), version, bounds).expect("explorable");
    scenario.reduced = reduced;
    let checks: Vec<CheckId> = scenario.enabled_checks().collect();
    let halt = Arc::default();
    let all = ScenarioStateSpace::new(scenario, &checks, &halt, 200_000);
    let checker = all.checker().spawn_bfs().join();
    assert!(!halt.load(Ordering::Relaxed), "{name}: all of them");
    let mut found: Vec<&str> = checker.discoveries().into_keys().collect();
    found.sort_unstable();
    (found, checker.unique_state_count())
}

#[test]
#[ignore = "slow: explores up to the state limit, twice"]
fn a_search_that_is_stopped_says_so() {
    let report = explored("clean-failover", "8.0.1", of(4, 3)).expect("explored");
    assert!(!report.complete && report.states > MOST);
    let again = explored("clean-failover", "8.0.1", of(4, 3));
    assert_eq!(again.expect("explored"), report);
}

#[test]
fn unsupported_scenarios_are_refused() {
    for (name, named) in [
        ("cluster-failover", "a cluster"),
        ("sentinel-classic", "Sentinels"),
    ] {
        let error = explored(name, "8.0.1", of(1, 1)).expect_err("not standalone");
        assert!(error.to_string().contains(named), "{error}");
    }
}

#[test]
fn too_many_writes_or_sequences_are_refused() {
    let refused = |change: fn(&mut Workload)| {
        let mut plan = (*plan("clean-failover")).clone();
        change(&mut plan.groups[0].workload);
        let bounds = ExplorationBounds {
            clients: 8,
            commands: 8,
            ..ExplorationBounds::default()
        };
        let version = plan.version;
        UntimedScenario::new(&Arc::new(plan), version, bounds).err()
    };
    assert_eq!(refused(|_| ()), None, "64 writes");
    let writes = refused(|workload| {
        workload.mix.multi = 1;
        workload.transaction_size = 3;
    });
    assert!(writes.is_some_and(|why| why.contains("make 128 writes: expected at most 64")));
    let programs = refused(|workload| {
        (workload.mix.del, workload.mix.ping) = (1, 1);
    });
    assert!(programs.is_some_and(|why| why.contains("65536 command sequences")));
}

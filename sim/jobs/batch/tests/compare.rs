//! Comparisons of remedies: all behaviours get the same random choices, and the metrics match what
//! patched servers showed.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use rebound_batch::Seeds;
use rebound_batch::compare::{CompareOptions, VersionResults, compare};
use rebound_engine::Schedule;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::{self, Plan};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;

use crate::sampling::{each_in_ci, few_or_more, one_in};

const VERSIONS: [&str; 12] = [
    "8.0.0-rc1",
    "state-check",
    "pause-first",
    "combined",
    "merged",
    "8.0.1",
    HOLDS,
    CONNECTED,
    AGAIN,
    EPOCHS,
    GUARD,
    EVERYTHING,
];

const HOLDS: &str = "8.0.1+target-holds";
const CONNECTED: &str = "8.0.1+demote-when-connected";
const AGAIN: &str = "8.0.1+idempotent-promotion";
const EPOCHS: &str = "8.0.0-rc1+epoch-redirect";
const GUARD: &str = "8.0.0-rc1+bounce-guard";
const EVERYTHING: &str = "8.0.1+redirect-at-completion+target-holds+demote-when-connected+\
                          idempotent-promotion+epoch-redirect+bounce-guard";

fn plan(name: &str) -> Arc<Plan> {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../../scenarios/{name}.json"));
    Arc::new(scenario::load(&path).unwrap_or_else(|error| panic!("{error}")))
}

fn behaviour(name: &str) -> &'static Behaviour {
    Behaviour::named(name).unwrap_or_else(|| panic!("no behaviour {name}"))
}

fn seed_count() -> u64 {
    few_or_more(4, 12)
}

/// The columns of a comparison over the first seeds, by behaviour.
fn compared(name: &str, versions: &[&str]) -> BTreeMap<String, VersionResults> {
    let plan = plan(name);
    let versions: Vec<_> = versions.iter().copied().map(behaviour).collect();
    let options = CompareOptions::new(vec![plan], versions, Seeds(0..seed_count()));
    let mut report = compare(&options, &mut ()).expect("a comparison").report;
    let columns = report.scenarios.remove(0).versions.into_iter();
    columns
        .map(|column| (column.version.clone(), column))
        .collect()
}

fn max(column: &VersionResults, figure: &str) -> u64 {
    column.figures[figure].max
}

/// Common random numbers: wherever two behaviours draw the same choice, they get the same value, so
/// arrivals, delays, losses and faults coincide.
#[test]
fn every_version_gets_the_same_random_choices() {
    for name in each_in_ci(3, ["handover-lossy", "handover-slow", "swarm"]) {
        let plan = plan(name);
        let record = |name: &str| -> Schedule {
            let (_, choices) =
                ScenarioRunner::new(plan.clone(), behaviour(name)).record(5, &mut NoTrace);
            choices.into_iter().collect()
        };
        let first = record(VERSIONS[0]);
        for other in one_in(5, &VERSIONS[1..]) {
            let mut compared = 0;
            // The order in which connections send is not a random choice, so a path's draws may go
            // to other connections.
            let choices = record(other).choices;
            for (choice, answer) in choices.iter().filter(|(name, _)| name.part.is_none()) {
                if let Some(same) = first.choices.get(choice) {
                    assert_eq!(answer, same, "{name}: {other}: {choice}");
                    compared += 1;
                }
            }
            assert!(
                compared > 2_000,
                "{name}: {other}: only {compared} answers in common"
            );
        }
    }
}

/// The slow hand-over with reads and writes, against the observed effect of each remedy.
#[test]
#[ignore = "slow: compares 12 behaviours on 12 seeds"]
fn each_remedy_costs_what_the_order_of_gates_implies() {
    let of = compared("handover-slow", &VERSIONS);
    // Without a remedy, clients bounce for as long as the window lasts.
    let none = &of["8.0.0-rc1"];
    assert_eq!(none.verdicts.flagged, seed_count());
    assert!(none.figures["longest-chain"].p50 > 1_000);
    // The state check alone: no bounce, but writes are told READONLY, and reads are served by a
    // node that is no longer the primary: their outage is a redirect's round trip.
    let state_check = &of["state-check"];
    assert_eq!(max(state_check, "bounces"), 0);
    assert!(state_check.errors["READONLY"] > 0);
    assert!(max(state_check, "read-outage") < 10_000_000);
    // The pause alone: writes wait, reads bounce.
    let pause_first = &of["pause-first"];
    assert!(pause_first.figures["bounces"].p50 > 1_000);
    assert!(pause_first.errors.is_empty());
    // Both, or the merged rule: no bounce and no error; the merged one lets reads wait too.
    for name in ["combined", "merged", "8.0.1"] {
        let column = &of[name];
        assert_eq!(column.verdicts.clean, seed_count(), "{name}");
        assert_eq!(max(column, "bounces"), 0, "{name}");
        assert_eq!(max(column, "longest-chain"), 1, "{name}");
        assert!(column.errors.is_empty(), "{name}");
        let bounces = column.against_first.as_ref().expect("not the first")["bounces"];
        assert!(
            bounces.high < 0.0,
            "{name}: fewer bounces beyond doubt: {bounces:?}"
        );
    }
    // Client-side remedies cut thousands of redirects to tens. An ignored redirect counts too.
    let catch_panic = &of[GUARD];
    assert!(
        catch_panic.figures["longest-chain"].p50 < 60
            && catch_panic.verdicts.flagged == seed_count()
    );
    let epochs = &of[EPOCHS];
    assert_eq!(epochs.verdicts.flagged, seed_count());
    assert!(max(epochs, "longest-chain") < 60);
    assert!(max(&of["combined"], "read-outage") < 10_000_000);
    assert!(of["merged"].figures["read-outage"].p50 > 1_000_000_000);
    assert!(max(&of["merged"], "postponed-commands") > max(&of["combined"], "postponed-commands"));
    assert!(of["8.0.0-rc1"].against_first.is_none());
}

/// Under every remedy, clients that arrive at the replica during the window are still redirected.
#[test]
fn late_joiners_still_meet_two_redirects() {
    let of = compared(
        "late-joiners",
        &["8.0.0-rc1", "merged", "8.0.1", HOLDS, EVERYTHING],
    );
    for name in ["merged", "8.0.1"] {
        assert_eq!(max(&of[name], "longest-chain"), 2, "{name}");
        assert!(max(&of[name], "flagged-clients") > 0, "{name}");
    }
    assert!(max(&of["8.0.0-rc1"], "longest-chain") > 2);
    // A target that holds too needs one redirect at most, and so does everything together.
    for name in [HOLDS, EVERYTHING] {
        assert_eq!(of[name].verdicts.clean, seed_count(), "{name}");
        assert_eq!(max(&of[name], "longest-chain"), 1, "{name}");
    }
}

/// If a lost reply is requested again, the old primary does not mistake silence for a refusal.
#[test]
fn a_lost_reply_leaves_one_primary_only_if_it_is_asked_for_again() {
    let of = compared(
        "psync-reply-lost",
        &["8.0.1", HOLDS, CONNECTED, AGAIN, EVERYTHING],
    );
    for (name, clean) in [
        ("8.0.1", 0),
        (HOLDS, 0),
        (CONNECTED, 0),
        (AGAIN, seed_count()),
        (EVERYTHING, seed_count()),
    ] {
        assert_eq!(of[name].verdicts.clean, clean, "{name}");
    }
}

/// With an unreachable target, the old primary is demoted either before or after it finds out.
#[test]
fn a_primary_that_stays_one_until_it_is_connected_serves_reads() {
    let of = compared("handover-refused", &["8.0.1", CONNECTED, EVERYTHING]);
    assert!(of["8.0.1"].figures["read-outage"].p50 > 1_000_000_000);
    for name in [CONNECTED, EVERYTHING] {
        assert!(max(&of[name], "read-outage") < 300_000_000, "{name}");
        assert_eq!(of[name].verdicts.clean, seed_count(), "{name}");
    }
}

//! Tests that findings are true: an oracle that shares no code with the checks compares each
//! sentence with the trace.
//!
//! `REBOUND_TRUTH_SEEDS=A..B` replaces the default seeds, and `REBOUND_TRUTH_SCENARIOS=FOLDER` the
//! scenarios of the library.

mod applications;
mod claims;
mod deciding;
mod elections;
mod failovers;
mod forwards;
mod seen;
mod sentences;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};

use rebound_engine::Time;
use rebound_sim::ScenarioRunner;
use rebound_sim::results::{CheckId, Finding};
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::valkey::versions;

use seen::Seen;
use sentences::examine;

/// Larger scenarios are slow, and produce no additional sentences.
const MOST_CLIENTS: u32 = 300;

/// The number of seeds per scenario. The first runs under every behaviour, and the others rotate
/// through them.
const IN_TURN: u64 = 50;

/// Returns the seeds that run under every behaviour, if the environment overrides them.
#[expect(
    clippy::disallowed_methods,
    reason = "what is tried, not what it gives"
)]
fn wanted() -> Option<std::ops::Range<u64>> {
    let wanted = std::env::var("REBOUND_TRUTH_SEEDS").ok()?;
    let ends = wanted
        .split_once("..")
        .and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    Some(ends.unwrap_or_else(|| panic!("REBOUND_TRUTH_SEEDS={wanted}: expected A..B")))
}

fn plans() -> Vec<Arc<Plan>> {
    let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
    let folder = std::env::var_os("REBOUND_TRUTH_SCENARIOS").map_or(library, PathBuf::from);
    let entries = std::fs::read_dir(&folder).expect("the scenarios");
    let mut paths: Vec<PathBuf> = entries
        .map(|entry| entry.expect("an entry").path())
        .collect();
    paths.sort();
    let json = paths.into_iter().filter(|path| {
        path.extension().is_some_and(|ending| ending == "json")
            && !path.ends_with("regressions.json")
    });
    let plans = json.map(|path| {
        let text = std::fs::read_to_string(&path).expect("a scenario");
        Arc::new(
            parse(&text, &path.display().to_string()).unwrap_or_else(|error| panic!("{error}")),
        )
    });
    plans
        .filter(|plan| plan.clients() <= MOST_CLIENTS)
        .collect()
}

/// Scenarios with findings that no early seed has, and seeds that have them.
const RARE: &[(&str, u64)] = &[
    ("cluster-late-votes", 10),
    ("cluster-migration-source-fails-over", 100),
    ("cluster-migration-source-fails-over", 2_921),
];

/// Runs all scenarios, and passes each finding with its trace to `look`. The results are in
/// scenario order.
fn every_finding<T: Send + Sync>(
    wanted: Option<std::ops::Range<u64>>,
    look: impl Fn(&Seen, &Finding, &str) -> T + Sync,
) -> Vec<T> {
    let of_a_plan = |plan: &Arc<Plan>| {
        let mut told = Vec::new();
        for (turn, version) in (0..).zip(versions()) {
            let mut runner = ScenarioRunner::new(plan.clone(), version);
            let rare = RARE.iter().filter(|(name, _)| *name == plan.name);
            let in_turn = (1..IN_TURN).filter(|seed| seed % versions().len() as u64 == turn);
            let seeds: Vec<u64> = match &wanted {
                Some(wanted) => wanted.clone().collect(),
                None => std::iter::once(0).chain(in_turn).collect(),
            };
            for seed in seeds.into_iter().chain(rare.map(|(_, seed)| *seed)) {
                let mut seen = Seen::new(plan.clone());
                let report = runner.run(seed, &mut seen);
                seen.end = Time(report.virtual_ns);
                let run = format!("{} under {}, seed {seed}", plan.name, version.name);
                told.extend((report.findings.iter()).map(|finding| look(&seen, finding, &run)));
            }
        }
        told
    };
    let plans = plans();
    let told: Vec<OnceLock<Vec<T>>> = plans.iter().map(|_| OnceLock::new()).collect();
    let next = AtomicUsize::new(0);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let place = next.fetch_add(1, Ordering::Relaxed);
                    let Some(plan) = plans.get(place) else { break };
                    assert!(told[place].set(of_a_plan(plan)).is_ok(), "each once");
                }
            });
        }
    });
    (told.into_iter())
        .flat_map(|told| told.into_inner().expect("all were run"))
        .collect()
}

/// The oracle's results for all findings.
struct Examined {
    findings: BTreeMap<CheckId, u64>,
    /// The refuted findings by check and kind: their number, and the first.
    wrong: BTreeMap<(CheckId, String), (u64, String)>,
    /// The mutants that the oracle never detected.
    alive: Vec<&'static str>,
}

/// Runs everything once, for both tests.
static EXAMINED: LazyLock<Examined> = LazyLock::new(|| {
    let caught: Vec<AtomicBool> = MUTANTS.iter().map(|_| AtomicBool::new(false)).collect();
    let told = every_finding(wanted(), |seen, finding, run| {
        for ((_, check, broken), caught) in MUTANTS.iter().zip(&caught) {
            if *check != finding.check || caught.load(Ordering::Relaxed) {
                continue;
            }
            let mut other = finding.clone();
            let why = finding.why.replace('`', "");
            other.why = broken(&why);
            if other.why != why && examine(seen, &other).is_err() {
                caught.store(true, Ordering::Relaxed);
            }
        }
        let wrong = examine(seen, finding).err();
        (finding.check, wrong.map(|why| (run.to_owned(), why)))
    });
    let mut examined = Examined {
        findings: BTreeMap::new(),
        wrong: BTreeMap::new(),
        alive: (MUTANTS.iter().zip(&caught))
            .filter(|(_, caught)| !caught.load(Ordering::Relaxed))
            .map(|((name, ..), _)| *name)
            .collect(),
    };
    for (check, refuted) in told {
        *examined.findings.entry(check).or_default() += 1;
        if let Some((run, why)) = refuted {
            let kind: String = why
                .chars()
                .filter(|c| !c.is_ascii_digit())
                .take(60)
                .collect();
            let first = || (0, format!("{run}: {why}"));
            examined.wrong.entry((check, kind)).or_insert_with(first).0 += 1;
        }
    }
    examined
});

#[test]
#[ignore = "large: runs every scenario of the library"]
fn findings_of_each_scenarios_first_run_say_only_what_it_shows() {
    let mut examined = 0;
    let mut wrong = Vec::new();
    for plan in plans() {
        let mut seen = Seen::new(plan.clone());
        let report = ScenarioRunner::new(plan.clone(), plan.version).run(0, &mut seen);
        seen.end = Time(report.virtual_ns);
        for finding in &report.findings {
            if let Err(why) = examine(&seen, finding) {
                wrong.push(format!("{}: {why}", plan.name));
            }
            examined += 1;
        }
    }
    assert!(wrong.is_empty(), "of {examined}:\n{}", wrong.join("\n"));
    assert!(examined > 100, "only {examined} findings");
}

#[test]
#[ignore = "slow: examines several thousand runs"]
fn findings_say_only_what_the_run_shows() {
    println!("examined: {:?}", EXAMINED.findings);
    assert!(!EXAMINED.findings.is_empty());
    let told: Vec<String> = (EXAMINED.wrong.iter())
        .map(|((check, _), (count, first))| format!("{} ({count} times), {first}", check.name()))
        .collect();
    assert!(told.is_empty(), "{}", told.join("\n"));
}

#[test]
#[ignore = "slow: examines several thousand runs"]
fn the_oracle_refutes_what_is_not_so() {
    assert_eq!(EXAMINED.alive, [""; 0], "of {} mutants", MUTANTS.len());
}

/// Swaps two node names in a text.
fn swapped(text: &str, one: &str, other: &str) -> String {
    let held = text.replace(one, "\u{1}").replace(other, one);
    held.replace('\u{1}', other)
}

type Break = fn(&str) -> String;

/// Mutations that each make one statement of a finding false.
const MUTANTS: &[(&str, CheckId, Break)] = &[
    (
        "counts another number of redirects",
        CheckId::Bounce,
        |why| why.replacen("1 redirects", "2 redirects", 1),
    ),
    ("denies that it went back", CheckId::Bounce, |why| {
        let end = why.find(" it. ").map_or(0, |at| at + " it. ".len());
        format!(
            "The command got {} redirects in a row, none of them back to a node that had already redirected it. {}",
            why.split(' ').nth(3).unwrap_or(""),
            &why[end..]
        )
    }),
    (
        "blames the target for the failover",
        CheckId::Bounce,
        |why| {
            let (counted, rest) = why.split_once(" it. ").unwrap_or(("", why));
            format!("{counted} it. {}", swapped(rest, "old", "new"))
        },
    ),
    ("forgets the failover", CheckId::Bounce, |why| {
        match why.split_once("). ") {
            Some((counted, _)) => format!(
                "{counted}). old and new were replicas of each other outside any failover, so each sent the client to the other."
            ),
            None => why.to_owned(),
        }
    }),
    (
        "blames who was right about a slot",
        CheckId::Bounce,
        |why| {
            why.replace(
                "b sent the client to a, though a2",
                "b sent the client to a2, though a2",
            )
        },
    ),
    (
        "names the wrong one who acknowledged",
        CheckId::LostWrite,
        |why| {
            let (first, rest) = why.split_once(". ").unwrap_or((why, ""));
            format!("{}. {rest}", swapped(first, "old", "new"))
        },
    ),
    (
        "names the wrong one who was promoted",
        CheckId::LostWrite,
        |why| why.replace("new became a primary", "old became a primary"),
    ),
    ("says FORCE where nobody did", CheckId::LostWrite, |why| {
        why.replace(
            " without it. ",
            " without it: old had forced the failover. ",
        )
    }),
    ("says who discarded it wrongly", CheckId::LostWrite, |why| {
        why.replace("old discarded it", "new discarded it")
    }),
    (
        "takes a restart for a snapshot",
        CheckId::LostWrite,
        |why| why.replace("when it restarted", "in a full resync from new"),
    ),
    ("says that all wrote", CheckId::TwoPrimaries, |why| {
        why.replace("none by", "7 by")
    }),
    ("says that nobody wrote", CheckId::TwoPrimaries, |why| {
        let end = why.find("Writes acknowledged").unwrap_or(why.len());
        format!(
            "{}No client had a write acknowledged in that time.",
            &why[..end]
        )
    }),
    (
        "ends it with the wrong one",
        CheckId::TwoPrimaries,
        |why| match why.split_once("until ") {
            Some((before, after)) => format!(
                "{before}until {}",
                swapped(after, "old became", "new became")
            ),
            None => why.to_owned(),
        },
    ),
    ("takes a death for a demotion", CheckId::NoPrimary, |why| {
        why.replace(" died", " became a replica")
    }),
    ("names another shard", CheckId::NoPrimary, |why| {
        why.replace("The shard of a ", "The shard of b ")
    }),
    ("names another election", CheckId::NoPrimary, |why| {
        why.replace("of epoch 7", "of epoch 6")
    }),
    ("names another node", CheckId::DuplicateWrite, |why| {
        swapped(why, "old", "new")
    }),
    ("takes a change for none", CheckId::DuplicateWrite, |why| {
        why.replace(
            "The counter was incremented once per execution.",
            "The repetition left the dataset unchanged.",
        )
    }),
    ("miscounts messages", CheckId::LostMessage, |why| {
        why.replace("missed ", "missed 1")
    }),
    ("subscribes it elsewhere", CheckId::LostMessage, |why| {
        why.replace("subscribed at new", "subscribed at old")
    }),
    ("moves other slots", CheckId::UndoneMigration, |why| {
        why.replace("slots 0-", "slots 0-9")
    }),
    ("counts a vote too many", CheckId::UnvotedElection, |why| {
        why.replace("with 1 vote of", "with 2 votes of")
            .replace("with no vote of", "with 1 vote of")
    }),
    ("names another epoch", CheckId::UnvotedElection, |why| {
        why.replace("In epoch 1", "In epoch 2")
    }),
    ("has them elected", CheckId::TwoInOneEpoch, |why| {
        why.replace("bumped its config epoch to", "won the election of epoch")
    }),
    (
        "has voters for who had none",
        CheckId::TwoInOneEpoch,
        |why| why.replace("nobody had voted", "1 node had voted"),
    ),
    (
        "blames another node for an error",
        CheckId::ErrorSurfaced,
        |why| why.replace("\" from old.", "\" from new."),
    ),
    ("miscounts errors", CheckId::ErrorSurfaced, |why| {
        why.replace("The first of ", "The first of 9")
    }),
    ("takes a replica for dead", CheckId::StaleRedirect, |why| {
        why.replace("which was a replica", "which was not running")
    }),
    ("gives another time", CheckId::Linearizability, |why| {
        why.replacen("s to 1", "s to 2", 1)
    }),
];

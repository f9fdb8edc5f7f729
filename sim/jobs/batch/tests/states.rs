//! Checkpoint validation: a checkpoint of another job is refused, and no damage to the file changes
//! a result.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::compare::CompareReport;
use rebound_batch::{CompareOptions, Error, Seeds, SweepOptions, compare, sweep};
use rebound_sim::results::SweepReport;
use rebound_sim::scenario::{Plan, load, parse};
use rebound_sim::valkey::Behaviour;

use crate::sampling::{few_or_all, one_in};

/// Loads a scenario of the library.
fn shipped(name: &str) -> Arc<Plan> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
    Arc::new(load(&path.join(name)).unwrap_or_else(|error| panic!("{error}")))
}

fn seeds(text: &str) -> Seeds {
    text.parse().expect("seeds")
}

fn swept(options: &SweepOptions) -> Result<SweepReport, Error> {
    Ok(sweep(options, &mut ())?.report)
}

fn compared(options: &CompareOptions) -> Result<CompareReport, Error> {
    let result = compare(options, &mut ())?;
    assert_eq!(result.runs, result.of);
    Ok(result.report)
}

/// Asserts that the error blames the checkpoint, and not a seed or the model.
fn refused<T: std::fmt::Debug>(result: Result<T, Error>, part: &str) {
    match result {
        Err(Error::Resume(message)) => {
            assert!(message.contains("state.json"), "{message}");
            assert!(message.contains(part), "{part}: {message}");
        }
        other => panic!("{part}: {other:?}"),
    }
}

/// Returns damaged copies of a file: flipped bits, edited numbers, and truncated, missing or
/// swapped parts.
fn mutants(state: &[u8]) -> Vec<Vec<u8>> {
    let mut mutants = vec![Vec::new(), [state, state].concat()];
    let length = state.len();
    for place in (0..length).step_by(length / 150 + 1) {
        let mut flipped = state.to_vec();
        flipped[place] ^= 1 << (place % 8);
        mutants.push(flipped);
    }
    for place in (0..length).filter(|place| state[*place].is_ascii_digit()) {
        if place % (length / 150 + 1) == 0 {
            let mut edited = state.to_vec();
            edited[place] = b'0' + (state[place] - b'0' + 1) % 10;
            mutants.push(edited);
        }
    }
    for place in (0..length).step_by(length / 40 + 1) {
        mutants.push(state[..place].to_vec());
        let end = (place + 7).min(length);
        mutants.push([&state[..place], &state[end..]].concat());
        let mut swapped = state.to_vec();
        swapped.swap(place, length - 1 - place);
        mutants.push(swapped);
    }
    mutants
}

/// Resumes from every damaged copy of the checkpoint at `path`. Those that are accepted must give
/// the `whole` result.
fn try_mutants<T: PartialEq + std::fmt::Debug>(
    path: &PathBuf,
    whole: &T,
    resumed: impl Fn() -> Result<T, Error>,
) {
    let state = std::fs::read(path).expect("a state");
    assert_eq!(&resumed().expect("the state as it was written"), whole);
    let mut refused = 0;
    for mutant in one_in(7, mutants(&state)) {
        std::fs::write(path, &mutant).expect("a changed state");
        match resumed() {
            Ok(report) => assert_eq!(&report, whole, "{}", String::from_utf8_lossy(&mutant)),
            Err(Error::Resume(_) | Error::File(_)) => refused += 1,
            Err(other) => panic!("{other}: {}", String::from_utf8_lossy(&mutant)),
        }
    }
    assert!(refused > few_or_all(20, 150), "{refused}");
}

#[test]
fn no_changed_state_of_a_sweep_gives_another_result() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("state.json");
    let mut options = SweepOptions {
        detail: true,
        ..SweepOptions::new(shipped("canary.json"), seeds("0..4"))
    };
    let whole = swept(&options).expect("a report");
    options.resume = Some(path.clone());
    swept(&options).expect("a report");
    try_mutants(&path, &whole, || swept(&options));
}

#[test]
fn no_changed_state_of_a_comparison_gives_another_result() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("state.json");
    let versions = ["8.0.0-rc1", "merged"].map(|name| Behaviour::named(name).expect("a name"));
    let plans = vec![shipped("canary.json")];
    let mut options = CompareOptions::new(plans, versions.to_vec(), seeds("0..3"));
    let whole = compared(&options).expect("a report");
    options.resume = Some(path.clone());
    compared(&options).expect("a report");
    try_mutants(&path, &whole, || compared(&options));
}

#[test]
fn a_checkpoint_of_another_job_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("state.json");
    let own = SweepOptions {
        resume: Some(path.clone()),
        ..SweepOptions::new(shipped("canary.json"), seeds("2..5"))
    };
    swept(&own).expect("a report");
    let refused_with = |change: &dyn Fn(&mut SweepOptions), part: &str| {
        let mut options = own.clone();
        change(&mut options);
        refused(swept(&options), part);
    };
    refused_with(
        &|options| options.plan = shipped("clean-failover.json"),
        "it is for scenario canary, but this sweep is for scenario clean-failover",
    );
    refused_with(
        &|options| {
            // The same scenario with one more character.
            let text = std::fs::read_to_string(&options.plan.path).expect("a scenario") + "\n";
            options.plan = Arc::new(parse(&text, "canary.json").expect("a scenario"));
        },
        "for scenario hash",
    );
    refused_with(
        &|options| options.version = Behaviour::named("7.2.7").expect("a name"),
        "for version",
    );
    refused_with(
        &|options| options.seeds = seeds("3..9"),
        "it is for seeds 2..5, but this sweep is for seeds 3..9",
    );
    refused_with(&|options| options.detail = true, "started without --detail");
    refused_with(&|options| options.verify = true, "started without --verify");

    let versions = ["8.0.0-rc1", "merged"].map(|name| Behaviour::named(name).expect("a name"));
    let comparison = CompareOptions {
        resume: Some(path.clone()),
        ..CompareOptions::new(vec![own.plan.clone()], versions.to_vec(), seeds("2..5"))
    };
    refused(compared(&comparison), "rebound.sweep-state/5");
}

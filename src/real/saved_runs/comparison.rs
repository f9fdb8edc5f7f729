//! The comparison of a run with the one that `test` has saved.

use std::path::Path;

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_cli::arguments::architecture::{split_hash, warn_if_foreign};
use rebound_cli::exit::Failure;
use rebound_cli::output::print_multiline;
use rebound_real_jobs::program_test::{InputDifference, RunInputs, SavedTrace};
use rebound_sim::scenario::{escape, quoted};
use rebound_sim::trace::NoTrace;

use crate::saved_runs::{self, SavedRunRecord};

/// The most names in one line of a warning.
const MAX_VARIABLES: usize = 40;
const MAX_FILES: usize = 6;

/// Compares `case` with the run that has `trace_hash`, or else with the records beside its scenario.
/// Returns a sentence with the result, or `None` if no saved run is known.
pub fn compare(case: &RunSpec, trace_hash: Option<&str>) -> Result<Option<String>, Failure> {
    let mut records = Vec::new();
    if case.plan.programs().is_some() {
        records = saved_runs::load(Path::new(&case.plan.path));
    }
    let (digits, named_origin) = split_hash(trace_hash.unwrap_or_default());
    if trace_hash.is_some() {
        records.retain(|record| record.trace_hash.starts_with(digits));
    } else if records.is_empty() {
        return Ok(None);
    }

    let case = case.recorded()?;
    let found = case.run(&mut NoTrace)?.trace_hash;
    let inputs = RunInputs::of(&case.plan, case.version, case.seed);

    let record = closest(&records, &found, &inputs);
    let saved = record.map_or(digits, |record| &record.trace_hash);
    let short = SavedTrace::shorten(&found);
    if found.starts_with(saved) {
        let same = format!("This is the same run as the saved one: trace {short}.");
        return Ok(Some(same));
    }

    let saved = escape(SavedTrace::shorten(saved));
    let difference =
        format!("This run differs from the saved one: its trace is {short}, and not {saved}.");
    let saved_inputs = record.and_then(|record| record.inputs.as_ref());
    let origin = saved_inputs.map(|saved| saved.architecture);
    let is_real = case.plan.programs().is_some() || case.version.binaries().is_some();
    let is_foreign = is_real && warn_if_foreign(origin.or(named_origin));
    if !is_foreign {
        let lines = explain(&saved_runs::complete(&inputs), saved_inputs);
        print_multiline(&format!("warning: {difference}\n  {}", lines.join("\n  ")));
    }
    Ok(Some(difference))
}

/// Returns the record of this trace, or else the latest one of this command, or else the latest.
fn closest<'a>(
    records: &'a [SavedRunRecord],
    trace_hash: &str,
    inputs: &RunInputs,
) -> Option<&'a SavedRunRecord> {
    records.iter().min_by_key(|record| {
        let command = record.inputs.as_ref().map(|saved| &saved.command);
        (
            record.trace_hash != trace_hash,
            command != Some(&inputs.command),
            command.is_none(),
        )
    })
}

/// Returns a line for each kind of input that differs. Any of them may be the cause.
fn explain(inputs: &RunInputs, saved: Option<&RunInputs>) -> Vec<String> {
    let Some(saved) = saved else {
        let unknown = "Its arguments, variables or files may differ. The folder `runs` beside the \
                       scenario has no record of the saved run's inputs.";
        return vec![unknown.to_owned()];
    };

    let mut lines: Vec<String> = inputs
        .differences_from(saved)
        .iter()
        .map(describe)
        .collect();
    if lines.is_empty() {
        lines.push(
            "No recorded argument, variable or file differs. The entries of a directory or the \
             processor model may."
                .to_owned(),
        );
    }

    let secrets = saved.secrets();
    if !secrets.is_empty() {
        lines.push(list(
            "Secret variables, whose values cannot be compared",
            &secrets,
            MAX_VARIABLES,
        ));
    }
    lines
}

fn describe(difference: &InputDifference) -> String {
    use InputDifference::*;

    match difference {
        Setting { name, saved, found } => {
            let (saved, found) = without_common_words(saved, found);
            format!(
                "Changed {name}: {} instead of {}",
                quoted(&found),
                quoted(&saved)
            )
        }
        Scenario => "The scenario or its settings have changed.".to_owned(),
        NewVariables(names) => list("New variables", names, MAX_VARIABLES),
        MissingVariables(names) => list("Missing variables", names, MAX_VARIABLES),
        ChangedVariables(names) => list("Changed variables", names, MAX_VARIABLES),
        ChangedFiles(names) => list("Changed files", names, MAX_FILES),
        NewFiles(names) => list("Files that only this run read", names, MAX_FILES),
        MissingFiles(names) => list("Files that only the saved run read", names, MAX_FILES),
        MovedFiles(names) => list("Files that now have another path", names, MAX_FILES),
    }
}

/// Removes the words with which both texts begin and end, so that a long command shows its change.
fn without_common_words(one: &str, other: &str) -> (String, String) {
    let one: Vec<&str> = one.split(' ').collect();
    let other: Vec<&str> = other.split(' ').collect();

    let start = one.iter().zip(&other).take_while(|(a, b)| a == b).count();
    let from_end = one[start..].iter().rev().zip(other[start..].iter().rev());
    let end = from_end.take_while(|(a, b)| a == b).count();

    let middle = |words: &[&str]| words[start..words.len() - end].join(" ");
    (middle(&one), middle(&other))
}

fn list(label: &str, names: &[String], most: usize) -> String {
    // The project's own files have relative names, and are the likeliest to have changed.
    let ordered = names.iter().sorted_by_key(|name| name.starts_with('/'));
    let shown = ordered.take(most).map(|name| escape(name)).join(", ");
    if names.len() > most {
        format!("{label}: {shown} and {} more", names.len() - most)
    } else {
        format!("{label}: {shown}")
    }
}

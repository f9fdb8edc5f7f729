//! The lines that identify the user's programs in reports, and the warnings about them.

use itertools::Itertools;
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::{NO_SCENARIO, ProgramReport, split_program_option};

use super::format::wrapped_row;

/// Names what ran, for the first line of a report.
pub fn subject(scenario: &str, behaviour: &str) -> String {
    if scenario == NO_SCENARIO {
        "The program".to_owned()
    } else {
        format!("{scenario} under {behaviour}")
    }
}

/// Identifies a program by its group, command, hash and variables, and lists its unsupported calls.
pub fn describe(program: &ProgramReport) -> String {
    let mut text = format!(
        "{}: {} (hash {})",
        program.group,
        program.command,
        program.short_hash()
    );
    let plain = program
        .plain_variables
        .iter()
        .map(|(name, value)| format!("{name}={value}"));
    let variables = program.variables.iter().cloned().chain(plain).join(", ");
    if !variables.is_empty() {
        text += &format!(", with {variables}");
    }
    if !program.unsupported_calls.is_empty() {
        text += &format!(
            "; unsupported calls: {}",
            program.unsupported_calls.iter().join(", ")
        );
    }
    escape(&text)
}

/// Returns the options that identify the programs of a sweep or a comparison, if it had any.
pub fn options(overrides: &[String]) -> Option<String> {
    let mut own = overrides
        .iter()
        .filter(|it| split_program_option(it).is_some());
    Some(own.join(" ")).filter(|text| !text.is_empty())
}

/// Returns a row for each program.
pub fn rows(programs: &[ProgramReport]) -> String {
    programs
        .iter()
        .map(|it| wrapped_row("program", &describe(it)))
        .collect()
}

/// Returns a row with the calls and options that Rebound has only approximated, if there are any.
pub fn approximations_row(programs: &[ProgramReport]) -> String {
    let names = programs
        .iter()
        .flat_map(|program| &program.approximated_calls)
        .unique()
        .join(", ");
    if names.is_empty() {
        return names;
    }
    wrapped_row("approximate", &escape(&names))
}

/// Returns a sentence for each limit of the simulation that a program has met.
pub fn warnings(program: &ProgramReport) -> impl Iterator<Item = String> {
    program
        .warnings
        .iter()
        .map(|warning| format!("The program for {}: {warning}.", program.group))
}

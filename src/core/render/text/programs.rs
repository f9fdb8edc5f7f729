//! The lines that identify the user's programs in reports, and the warnings about them.

use itertools::Itertools;
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::{
    ALL_CLIENTS, NO_SCENARIO, ProgramReport, split_program_option,
};

use crate::render::document::{Document, fact};

/// Names what ran, for the first line of a report.
pub fn subject(scenario: &str, version: &str) -> String {
    if scenario == NO_SCENARIO {
        "The program".to_owned()
    } else {
        format!("{scenario} under {version}")
    }
}

/// Names one of `all` programs in a sentence. The target `clients` is no name: findings call that
/// program by the scenario's first group.
pub fn name(program: &ProgramReport, all: &[ProgramReport]) -> String {
    match (&*program.group, all) {
        (ALL_CLIENTS, [_]) => "the program".to_owned(),
        (ALL_CLIENTS, _) => "the client program".to_owned(),
        (group, _) => escape(group),
    }
}

/// Identifies a program by its group, command, hash and variables, and lists its unsupported calls.
pub fn describe(program: &ProgramReport) -> String {
    let group = match &*program.group {
        ALL_CLIENTS => "all clients",
        group => group,
    };
    let mut text = format!(
        "{group}: {} (hash {})",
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
    let mut options = overrides
        .iter()
        .filter(|option| split_program_option(option).is_some());
    Some(options.join(" ")).filter(|text| !text.is_empty())
}

/// Returns a row for each program.
pub fn rows(programs: &[ProgramReport]) -> Document {
    programs
        .iter()
        .map(|program| fact("program", describe(program)))
        .collect()
}

/// Returns a row with the calls and options that Rebound has only approximated, if there are any.
pub fn approximations_row(programs: &[ProgramReport]) -> Document {
    let names = programs
        .iter()
        .flat_map(|program| &program.approximated_calls)
        .unique()
        .join(", ");
    if names.is_empty() {
        return Document::default();
    }
    fact("approximate", escape(&names))
}

/// Returns a row with the limit of this machine's processor, if it has one.
pub fn processor_row(programs: &[ProgramReport]) -> Document {
    let is_limited = programs.iter().any(ProgramReport::exposes_rdrand);
    is_limited
        .then(|| fact("machine", ProgramReport::RDRAND_WARNING))
        .into()
}

/// Returns a sentence for each limit of the simulation that a program has met.
pub fn warnings(programs: &[ProgramReport]) -> Vec<String> {
    let mut sentences = Vec::new();
    for program in programs {
        let warnings = program
            .warnings
            .iter()
            .filter(|warning| *warning != ProgramReport::RDRAND_WARNING);
        let name = name(program, programs);
        sentences.extend(warnings.map(|warning| format!("In the run of {name}: {warning}.")));
    }
    sentences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_of_the_processor_is_a_row_and_no_warning() {
        let programs = [ProgramReport {
            group: "app".to_owned(),
            warnings: [ProgramReport::RDRAND_WARNING, "it spins"]
                .map(String::from)
                .into(),
            ..ProgramReport::default()
        }];
        assert_eq!(warnings(&programs), ["In the run of app: it spins."]);
        assert!(processor_row(&programs).markdown().contains("RDRAND"));
    }
}

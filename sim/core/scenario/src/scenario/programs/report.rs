//! The identification of programs in reports, checkpoints and printed commands.

use std::collections::{BTreeMap, BTreeSet};

use rebound_server::valkey::Architecture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CertificateScope, ProgramExecution};
use crate::scenario::Plan;

/// A program that ran in the simulation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProgramReport {
    /// The client group that it replaced, `clients` for all of them, or `operator`.
    pub group: String,
    /// Its command, in the shell's syntax.
    pub command: String,
    /// The hash of its executable and of the files that its arguments name.
    pub hash: String,
    /// The architecture on which it ran. Absent for x86-64.
    #[serde(default, skip_serializing_if = "Architecture::is_default")]
    pub architecture: Architecture,
    /// The names of the variables from `--env`. Their values are never recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variables: Vec<String>,
    /// The variables from `--plain-env`, with their values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub plain_variables: BTreeMap<String, String>,
    /// The values of `--map`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub address_map: Vec<String>,
    /// The hosts that the servers' certificates covered, if it was given their CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<CertificateScope>,
    /// The values of `--tls-ca`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tls_ca_files: Vec<String>,
    /// The system calls that failed because Rebound does not simulate them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unsupported_calls: BTreeSet<String>,
    /// The system calls and options that it used, and that Rebound only approximates.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub approximated_calls: BTreeSet<String>,
    /// Other limits of its simulation.
    // An empty list is written too, or the presence of the field would depend on the processor.
    #[serde(default)]
    pub warnings: BTreeSet<String>,
    /// One entry for each time that it started. Only the result of a single run has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub executions: Vec<ProgramExecution>,
}

impl ProgramReport {
    /// The warning that every program has on a processor that cannot hide `RDRAND`. It matters only
    /// if a repeated run differs. Stored results have this text, so it must not change.
    pub const RDRAND_WARNING: &'static str = "this processor cannot trap cpuid, so a seed does not \
        reproduce a program that takes random numbers from the RDRAND instruction";

    /// Returns the first eight digits of the hash.
    pub fn short_hash(&self) -> &str {
        self.hash.get(..8).unwrap_or(&self.hash)
    }

    /// Returns whether it ran on a processor that cannot hide `RDRAND`.
    pub fn exposes_rdrand(&self) -> bool {
        self.warnings.contains(Self::RDRAND_WARNING)
    }
}

/// Splits one of [`Plan::override_texts`] into an option and its value, if it concerns programs.
pub fn split_program_option(text: &str) -> Option<(&str, &str)> {
    let parts = text.split_once(' ');
    parts.filter(|(option, _)| {
        matches!(
            *option,
            "--program"
                | "--program-hash"
                | "--map"
                | "--env"
                | "--plain-env"
                | "--tls"
                | "--tls-ca"
        )
    })
}

impl Plan {
    /// Describes each program, as of the runs so far.
    pub fn program_reports(&self) -> Vec<ProgramReport> {
        let Some(programs) = self.programs() else {
            return Vec::new();
        };
        let mut reports = programs.launcher.reports();
        for report in &mut reports {
            report.tls = programs.tls;
        }
        for (report, executions) in reports.iter_mut().zip(&programs.executions) {
            report.executions.clone_from(executions);
        }
        reports
    }

    /// Adds the executions of each program to the plan of a recorded run.
    pub fn set_program_executions(&mut self, executions: Vec<Vec<ProgramExecution>>) {
        if let Some(programs) = &mut self.programs {
            programs.executions = executions;
        }
    }

    /// Returns the options that select the programs, each followed by its unquoted value.
    pub fn program_options(&self) -> Vec<String> {
        let mut options = self.program_options_without_hashes();

        let programs = self.program_reports();
        if !programs.is_empty() {
            let tagged = |program: &ProgramReport| program.architecture.tag(program.short_hash());
            let hashes: Vec<String> = programs.iter().map(tagged).collect();
            options.push(format!("--program-hash {}", hashes.join(",")));
        }
        options
    }

    /// Like [`program_options`](Self::program_options), but also fits programs that have changed.
    pub fn program_options_without_hashes(&self) -> Vec<String> {
        let programs = self.program_reports();
        let option =
            |program: &ProgramReport| format!("--program {}={}", program.group, program.command);
        let mut options: Vec<String> = programs.iter().map(option).collect();

        if let Some(first) = programs.first() {
            for name in &first.variables {
                options.push(format!("--env {name}"));
            }
            for (name, value) in &first.plain_variables {
                options.push(format!("--plain-env {name}={value}"));
            }
            for mapping in &first.address_map {
                options.push(format!("--map {mapping}"));
            }
            if let Some(scope) = first.tls {
                options.push(format!("--tls {}", scope.name()));
            }
            for path in &first.tls_ca_files {
                options.push(format!("--tls-ca {path}"));
            }
        }
        options
    }
}

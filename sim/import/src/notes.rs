//! The errors, warnings and assumptions that `init` collects while it reads a deployment.

use std::fmt::Display;

use itertools::Itertools;

use crate::directive::ConfigDirective;
use crate::report::{InitInputFileEntry, InitInputFormat, SettingImportReport, SettingTreatment};

/// A mistake that breaks the deployment, and that no run reproduces.
#[derive(Clone)]
pub struct KnownProblem {
    /// The mistake and its fix, for the scenario.
    pub text: String,
    /// The same with its place, for the report.
    pub warning: String,
}

/// An entry of a scenario's `unknowns`.
#[derive(Clone, PartialEq, Eq, Hash, serde::Serialize)]
pub struct ImportUnknown {
    pub text: String,
    /// The kind of script that has the answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub script: Option<&'static str>,
}

/// Everything that the user is told besides the scenario. Pods share files, so entries repeat.
#[derive(Clone, Default)]
pub struct ImportNotes {
    /// The parts of the deployment that were not understood, and that keep a drill from being clean.
    pub unknowns: Vec<ImportUnknown>,
    /// Mistakes that prevent a scenario.
    pub errors: Vec<String>,
    /// Advice that follows the errors, if there are any.
    pub error_hint: Option<&'static str>,
    /// Mistakes that make every drill inconclusive.
    pub problems: Vec<KnownProblem>,
    /// Other reasons why a failover will go wrong or the drill may mislead, each with its fix.
    pub warnings: Vec<String>,
    /// Facts that no input gave.
    pub assumptions: Vec<String>,
    pub inputs: Vec<InitInputFileEntry>,
}

impl ImportNotes {
    pub fn error(&mut self, place: &impl Display, message: impl Display) {
        self.errors.push(format!("{place}: {message}"));
    }

    pub fn problem(&mut self, text: impl Into<String>) {
        let text = text.into();
        self.problems.push(KnownProblem {
            warning: text.clone(),
            text,
        });
    }

    pub fn problem_at(&mut self, place: &impl Display, text: impl Into<String>) {
        let text = text.into();
        self.problems.push(KnownProblem {
            warning: format!("{place}: {text}"),
            text,
        });
    }

    pub fn unknown(&mut self, text: impl Into<String>) {
        self.unknowns.push(ImportUnknown {
            text: text.into(),
            script: None,
        });
    }

    /// Notes an unknown that a run with the deployment's own scripts answers.
    pub fn unknown_in_script(&mut self, script: &'static str, text: String) {
        self.unknowns.push(ImportUnknown {
            text,
            script: Some(script),
        });
    }

    pub fn warn(&mut self, text: impl Into<String>) {
        self.warnings.push(text.into());
    }

    pub fn assume(&mut self, text: impl Into<String>) {
        self.assumptions.push(text.into());
    }

    /// Returns the value of `result`, or keeps its error.
    pub fn accept<T>(&mut self, result: Result<T, String>) -> Option<T> {
        result.map_err(|error| self.errors.push(error)).ok()
    }

    /// Returns the report's entry for `file`, which gets `format` if it is new.
    pub fn input(&mut self, file: &str, format: InitInputFormat) -> &mut InitInputFileEntry {
        let index = self.inputs.iter().position(|it| it.file == file);
        let index = index.unwrap_or_else(|| {
            self.inputs.push(InitInputFileEntry {
                file: file.to_owned(),
                format,
                settings: Vec::new(),
            });
            self.inputs.len() - 1
        });
        &mut self.inputs[index]
    }

    /// Records how a directive was treated, and why.
    pub fn record(
        &mut self,
        directive: &ConfigDirective,
        (treatment, reason): (SettingTreatment, Option<&'static str>),
    ) {
        let input = self.input(&directive.place.file, InitInputFormat::ValkeyConf);
        if input.format == InitInputFormat::ValkeyConf && directive.name.starts_with("sentinel ") {
            input.format = InitInputFormat::SentinelConf;
        }
        input.settings.push(SettingImportReport {
            line: directive.place.line,
            name: directive.name.clone(),
            treatment,
            reason,
        });
    }

    /// Keeps the first of equal entries.
    pub fn remove_repetitions(&mut self) {
        for list in [&mut self.errors, &mut self.warnings, &mut self.assumptions] {
            *list = list.drain(..).unique().collect();
        }
        for input in &mut self.inputs {
            let settings = input
                .settings
                .drain(..)
                .unique_by(|it| (it.line, it.name.clone()));
            input.settings = settings.sorted_by_key(|it| it.line).collect();
        }
    }
}

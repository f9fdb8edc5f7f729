//! The format-independent test results from which every CI format is rendered.

use std::path::Path;

use itertools::{Itertools, chain};
use rebound_batch::baseline::FindingBaselineStatus;
use rebound_recipes::RecipeExcerpt;
use rebound_sim::results::{CheckId, Verdict};
use rebound_sim::scenario::escape;
use strum::IntoStaticStr;

use super::explanation::{FindingExplanation, Reproducer};
use super::location::SourceLocation;
use super::rule::{CiRule, Severity};
use crate::exit::Failure;
use crate::output::mask_passwords;
use crate::render::document::Document;
use crate::render::text::format::count;
use crate::render::text::row::TrialRow;
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::Left;

/// All cases that a command checked.
#[derive(Default)]
pub struct CiReport {
    /// The command, such as `rebound check`.
    pub command: &'static str,
    /// The category that separates these results from others in the same repository, for SARIF.
    pub series: String,
    /// The overall result, on one line.
    pub heading: String,
    /// The result below its title, for the summary. It is empty until there is a result.
    pub document: Document,
    /// The client recipes to which remedies refer.
    pub recipes: Vec<RecipeExcerpt>,
    /// The cases, in the command's order.
    pub cases: Vec<CiCase>,
    /// Caveats that fail no case.
    pub warnings: Vec<String>,
    /// Renders the HTML page. `None` until there is a result.
    pub page: Option<Box<dyn Fn() -> String>>,
    /// The command's input, for failures without a location of their own.
    pub default_location: SourceLocation,
}

impl CiReport {
    /// Returns the cases of the files that were skipped.
    pub fn skipped(&self) -> impl Iterator<Item = &CiCase> {
        (self.cases.iter()).filter(|case| case.status == CiCaseStatus::Skipped)
    }

    /// The most problems that are explained individually.
    pub const MAX_EXPLAINED: usize = 50;

    /// Creates an empty report for `command` on the input `about`.
    pub fn new(command: &'static str, default_location: impl AsRef<Path>) -> CiReport {
        CiReport {
            command,
            series: command.to_owned(),
            heading: "stopped".to_owned(),
            default_location: SourceLocation::of(default_location),
            ..CiReport::default()
        }
    }

    /// Returns each case that violates a rule, with that rule.
    pub fn problems(&self) -> impl Iterator<Item = (CiRule, &CiCase)> {
        self.cases
            .iter()
            .filter_map(|case| Some((case.violated_rule()?, case)))
    }

    /// Returns the cases of each scenario, in the order in which the scenarios first appear.
    pub fn by_scenario(&self) -> Vec<(&str, Vec<&CiCase>)> {
        let mut groups = self.cases.iter().into_group_map_by(|case| &*case.scenario);
        let names = self.cases.iter().map(|case| &*case.scenario);
        names.filter_map(|name| groups.remove_entry(name)).collect()
    }

    /// Returns the passing cases that had a finding in an earlier report.
    pub fn resolved(&self) -> impl Iterator<Item = &CiCase> {
        let cases = self.cases.iter();
        cases.filter(|case| {
            case.course == Some(FindingBaselineStatus::Resolved) && case.violated_rule().is_none()
        })
    }

    /// Repeats the runs of the first problems to explain them. A case without a line number gets
    /// that of the fault or step that led to it.
    ///
    /// # Errors
    /// If the model panics.
    pub fn explain_problems(&mut self) -> Result<(), Failure> {
        let explainable = [CiCaseStatus::Failed, CiCaseStatus::Inconclusive];
        let cases = self
            .cases
            .iter_mut()
            .filter(|case| explainable.contains(&case.status));
        for case in cases.take(CiReport::MAX_EXPLAINED) {
            let Some(reproducer) = &case.reproducer else {
                continue;
            };
            case.explanation = reproducer.explain()?;
            if case.place.position.is_none()
                && let Some(explanation) = &case.explanation
                && let Some(origin) = &explanation.origin
            {
                case.place = origin.clone();
            }
        }
        Ok(())
    }

    /// Adds a case for a failure that ended the command, unless a broken case already reports it.
    pub fn record_failure(&mut self, failure: &Failure) {
        let is_broken = |case: &CiCase| case.status == CiCaseStatus::Broken;
        if !self.cases.iter().any(is_broken) {
            let place = self.default_location.clone();
            let why = failure.message.clone();
            self.cases
                .push(CiCase::broken(CiAssertionKind::Command, place, why));
        }
    }
}

/// One test case in a CI report.
#[derive(Clone, Debug)]
pub struct CiCase {
    pub subject: CiAssertionKind,
    /// The place that defines the case.
    pub place: SourceLocation,
    /// The scenario's file, as [`SourceLocation::file`] has it.
    pub scenario: String,
    /// The behaviour, if the case has runs.
    pub version: Option<String>,
    /// The seeds as text, such as `seeds 0..20`, if the case has runs.
    pub seeds: Option<String>,
    pub status: CiCaseStatus,
    /// The expected result. Empty for a broken case.
    pub expected: String,
    /// The actual result, or the error of a broken case.
    pub found: String,
    /// The finding's status relative to the `--since` reports.
    pub course: Option<FindingBaselineStatus>,
    /// Labelled details of the result.
    pub details: Vec<(&'static str, String)>,
    /// The run that shows the problem.
    pub reproducer: Option<Reproducer>,
    /// The reproducer's explanation, set by [`CiReport::explain_problems`].
    pub explanation: Option<FindingExplanation>,
}

/// The assertion that a case makes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CiAssertionKind {
    /// A regression seed gives its recorded result.
    Regression(u64),
    /// A scenario meets its expectation under a behaviour.
    Expectation,
    /// A check has no finding in any run.
    Check(CheckId),
    /// A figure of an audited build is no worse than that of its baseline.
    Baseline,
    /// The clients survive the failover with this name.
    Survives(&'static str),
    /// The overall verdict of a sweep, session or audit is clean.
    Verdict,
    /// A scenario file or a regression entry is valid.
    File,
    /// The command finishes.
    Command,
}

/// The result of a case.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum CiCaseStatus {
    Passed,
    /// The result is as expected, but the trace hash has changed.
    Drifted,
    Failed,
    /// The run was stopped before the result was known.
    Inconclusive,
    /// An error prevented the case from running.
    Broken,
    /// Too few seeds were run to judge it.
    #[strum(serialize = "not judged")]
    NotJudged,
    /// Nothing in the file applies to the servers that were checked.
    Skipped,
}

impl From<Verdict> for CiCaseStatus {
    fn from(verdict: Verdict) -> CiCaseStatus {
        match verdict {
            Verdict::Clean => CiCaseStatus::Passed,
            Verdict::Flagged => CiCaseStatus::Failed,
            Verdict::Inconclusive => CiCaseStatus::Inconclusive,
        }
    }
}

impl CiCaseStatus {
    pub fn name(self) -> &'static str {
        self.into()
    }
}

impl CiCase {
    /// The label of a detail that is a replay command.
    pub const REPLAY: &str = "replay";

    /// Returns a case about the runs of `seeds` under `version`, without a result yet.
    pub fn pending(
        subject: CiAssertionKind,
        place: SourceLocation,
        version: &str,
        seeds: String,
    ) -> CiCase {
        CiCase {
            version: Some(version.to_owned()),
            seeds: Some(seeds),
            ..CiCase::broken(subject, place, String::new())
        }
    }

    /// Returns a case that could not run, for the reason `why`.
    pub fn broken(subject: CiAssertionKind, mut place: SourceLocation, why: String) -> CiCase {
        // An input that is no file may be a misplaced URL.
        if !Path::new(&place.file).exists() {
            place.file = mask_passwords(&place.file);
        }
        CiCase {
            subject,
            scenario: place.file.clone(),
            place,
            version: None,
            seeds: None,
            status: CiCaseStatus::Broken,
            expected: String::new(),
            found: mask_passwords(&why),
            course: None,
            details: Vec::new(),
            reproducer: None,
            explanation: None,
        }
    }

    /// Returns the case of `check` in the runs that `self` describes. `found` describes the
    /// check's findings, if it has any.
    pub fn for_check(&self, check: CheckId, found: Option<String>) -> CiCase {
        CiCase {
            subject: CiAssertionKind::Check(check),
            status: match found {
                None => CiCaseStatus::Passed,
                Some(_) if check.is_inconclusive() => CiCaseStatus::Inconclusive,
                Some(_) => CiCaseStatus::Failed,
            },
            expected: "no finding".to_owned(),
            found: found.unwrap_or_else(|| "none".to_owned()),
            ..self.clone()
        }
    }

    /// Gives a case that has its status the result and the facts of `row`.
    pub fn with_row(mut self, row: &TrialRow) -> CiCase {
        self.found.clone_from(&row.result);

        // Only a failure has a message, and harm must not pass in silence.
        if self.status == CiCaseStatus::Passed {
            self.details.push(("result", row.result.clone()));
        }
        for fact in row.facts() {
            let lines = fact.text.lines();
            self.details
                .extend(lines.map(|line| (fact.label, line.to_owned())));
        }
        self
    }

    /// Returns the violated rule, if any. A flagged verdict has none, because the cases of its
    /// checks already report it.
    fn violated_rule(&self) -> Option<CiRule> {
        use CiCaseStatus::*;
        // A failure that the baseline has passes, but its alert must stay open.
        let is_known = self.status == Passed && self.course == Some(FindingBaselineStatus::Ongoing);
        match (if is_known { Failed } else { self.status }, self.subject) {
            (Passed | NotJudged | Skipped, _) | (Failed | Drifted, CiAssertionKind::Verdict) => {
                None
            }
            (_, CiAssertionKind::Check(check)) => Some(CiRule::Check(check)),
            (_, CiAssertionKind::Baseline) => Some(CiRule::Worse),
            (_, CiAssertionKind::File) => Some(CiRule::File),
            (Broken, _) | (_, CiAssertionKind::Command) => Some(CiRule::Command),
            (Inconclusive, _) => Some(CiRule::Inconclusive),
            (_, CiAssertionKind::Survives(_)) => Some(CiRule::Expectation),
            (Drifted, _) => Some(CiRule::Drift),
            (Failed, CiAssertionKind::Regression(_)) => Some(CiRule::Regression),
            (Failed, CiAssertionKind::Expectation) => Some(CiRule::Expectation),
        }
    }

    /// Returns the level at which the case violates `rule`.
    pub fn level(&self, rule: CiRule) -> Severity {
        if self.status == CiCaseStatus::Passed {
            return Severity::Warning;
        }
        rule.level()
    }

    /// Returns the case's name within its scenario. SARIF fingerprints hash it, so it must not
    /// change.
    pub fn name(&self) -> String {
        let what = match self.subject {
            CiAssertionKind::Regression(seed) => format!("regression seed {seed}"),
            CiAssertionKind::Expectation => "expectation".to_owned(),
            CiAssertionKind::Check(check) => check.name().to_owned(),
            CiAssertionKind::Baseline => "no worse than the baseline".to_owned(),
            CiAssertionKind::Survives(failover) => format!("survives {failover}"),
            CiAssertionKind::Verdict => "verdict".to_owned(),
            CiAssertionKind::File => "can be read".to_owned(),
            CiAssertionKind::Command => "runs to its end".to_owned(),
        };
        match &self.version {
            Some(version) => format!("{what} under {version}"),
            None => what,
        }
    }

    /// Returns the scenario, behaviour and seeds on one line.
    pub fn context(&self) -> String {
        let mut text = escape(&self.scenario);
        if let Some(version) = &self.version {
            text.push_str(&format!(" under {version}"));
        }
        if let Some(seeds) = &self.seeds {
            text.push_str(&format!(", {seeds}"));
        }
        text
    }

    /// Returns a one-line message: the explanation if there is one, or else the expected and actual
    /// results.
    pub fn message(&self) -> String {
        match &self.explanation {
            Some(explanation) => explanation.headline(),
            None => self.expected_and_found(),
        }
    }

    pub fn expected_and_found(&self) -> String {
        let found = escape(&self.found);
        if self.expected.is_empty() {
            found
        } else {
            format!("expected {}; found {found}", escape(&self.expected))
        }
    }

    /// Returns the lines that follow [`message`](Self::message), ending with the replay command.
    pub fn detail_lines(&self) -> Vec<String> {
        let expected_and_found = self.explanation.as_ref().map(|_| self.expected_and_found());
        let details = self.details.iter();
        let details = details.map(|(name, value)| format!("{name}: {}", escape(value)));
        let replay = self
            .reproducer
            .iter()
            .map(|reproducer| escape(&reproducer.replay()));
        chain!(expected_and_found, details, replay).collect()
    }

    /// Returns the labelled facts of the case, ending with its replay command.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let mut rows = vec![("at", self.place.file_and_line())];
        if !self.expected.is_empty() {
            rows.push(("expected", self.expected.clone()));
        }
        rows.push(("found", self.found.clone()));
        rows.extend(self.details.iter().cloned());
        if let Some(reproducer) = &self.reproducer {
            rows.push(("replay", reproducer.replay()));
        }
        rows
    }

    /// Returns the full description, including the events that led to the finding.
    pub fn description(&self) -> String {
        let mut table = AlignedTable::new(0, [Left, Left]).min_widths(&[8]);
        for (name, value) in self.facts() {
            table.push([name, &escape(&value)]);
        }
        let mut lines: Vec<String> = table.lines().collect();

        // An explanation puts its headline above the table, and its steps below.
        if let (Some(explanation), Some(reproducer)) = (&self.explanation, &self.reproducer) {
            lines.splice(..0, [explanation.headline(), String::new()]);
            let left_out = match explanation.left_out {
                0 => String::new(),
                steps => format!(" ({} left out)", count(steps, "step")),
            };
            let seed = reproducer.seed;
            lines.extend([
                String::new(),
                format!("Seed {seed}, step by step{left_out}:"),
            ]);
            lines.extend(explanation.lines());
        }
        lines.join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_recorded_once() {
        let failure = Failure::new(crate::exit::Exit::Nondeterminism, "seed 5 gave two traces");
        let mut ci_report = CiReport::new("rebound sweep", "a.json");
        ci_report.record_failure(&failure);
        ci_report.record_failure(&failure);
        let problems: Vec<_> = ci_report.problems().collect();
        assert_eq!(problems.len(), 1);
        let (rule, case) = problems[0];
        assert_eq!(
            (rule, case.place.file_and_line()),
            (CiRule::Command, "a.json".to_owned())
        );
        assert_eq!(case.message(), "seed 5 gave two traces");
    }

    #[test]
    fn a_flagged_sweep_is_reported_through_its_checks() {
        let mut ci_report = CiReport::new("rebound sweep", "a.json");
        for (subject, status) in [
            (
                CiAssertionKind::Check(CheckId::Bounce),
                CiCaseStatus::Failed,
            ),
            (
                CiAssertionKind::Check(CheckId::LostWrite),
                CiCaseStatus::Passed,
            ),
            (CiAssertionKind::Verdict, CiCaseStatus::Failed),
        ] {
            ci_report.cases.push(CiCase {
                status,
                ..CiCase::broken(subject, SourceLocation::of("a.json"), String::new())
            });
        }
        let rules: Vec<_> = ci_report.problems().map(|(rule, _)| rule.id()).collect();
        assert_eq!(rules, ["bounce"]);
        ci_report.cases[2].status = CiCaseStatus::Inconclusive;
        let rules: Vec<_> = ci_report.problems().map(|(rule, _)| rule.id()).collect();
        assert_eq!(rules, ["bounce", "inconclusive"]);
    }
}

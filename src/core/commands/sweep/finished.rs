//! The output and exit code of a finished sweep, shared by `sweep` and `merge`.

use std::path::Path;
use std::sync::Arc;

use rebound_batch::baseline::FindingBaselineStatus::{Ongoing, Regressed};
use rebound_batch::baseline::{FindingWithStatus, FindingsOfReport, follow};
use rebound_batch::sweep_growth::find_growths;
use rebound_batch::verify::RunSpec;
use rebound_batch::{Seeds, SweepProgress, aim};
use rebound_sim::results::{CheckId, Owner, RareFinding, SweepReport, Verdict};
use rebound_sim::scenario::programs::{ProgramReport, split_program_option};
use rebound_sim::scenario::{Plan, replay_command, scenario_arguments, shell_path};
use rebound_sim::valkey::Behaviour;
use rebound_trial::growth::{HarmChangeStatus, RowHarmChange};
use rebound_trial::judge::{Objection, verdict};

use super::featured::FeaturedRun;
use super::{cases, text};
use crate::arguments::baseline::BaselineArguments;
use crate::exit::{Exit, Failure, idle_programs};
use crate::output::Output;
use crate::render::ci::CiReport;
use crate::render::report::SweepWithFix;
use crate::render::text::baseline::describe_harm_change;
use crate::render::text::format::{is_inconclusive, model_notice, scenario_file};
use crate::render::text::summary::warnings::SimulatedVersions;

/// A sweep's result, with its inputs.
pub struct FinishedSweep<'a> {
    /// The scenario. A merged sweep lacks it if the file is missing or has changed.
    pub plan: Option<&'a Arc<Plan>>,
    pub version: &'static Behaviour,
    /// The behaviour's name on the command line, if it was given there.
    pub requested: Option<String>,
    /// The requested seeds. A sweep that was stopped has run fewer.
    pub seeds: &'a Seeds,
    pub report: &'a SweepReport,
    /// The value of `--fail-on`.
    pub fail_on: Option<&'a [Owner]>,
    /// This process's statistics. `None` for a merged sweep.
    pub progress: Option<&'a SweepProgress>,
    /// The status of each finding relative to the `--since` reports.
    pub followed: Vec<FindingWithStatus>,
    /// The checks of the rare findings that one of those reports has too.
    pub known_rare_checks: Vec<CheckId>,
    /// The growths of harm since the latest of those reports.
    pub growths: Vec<RowHarmChange>,
    /// True if another model version wrote that report.
    pub has_other_model: bool,
    /// True if the JSON report includes wall-clock figures.
    pub timing: bool,
}

impl<'a> FinishedSweep<'a> {
    /// Wraps a sweep. `earlier` holds the findings of the `--since` reports.
    pub fn new(
        plan: Option<&'a Arc<Plan>>,
        version: &'static Behaviour,
        seeds: &'a Seeds,
        report: &'a SweepReport,
        earlier: &[FindingsOfReport],
    ) -> FinishedSweep<'a> {
        let followed = match earlier {
            [] => Vec::new(),
            earlier => follow(earlier, &FindingsOfReport::of_sweep(report)),
        };
        let rare_checks = report.rare_findings().iter().map(|rare| rare.check);
        let is_known = |check: &CheckId| earlier.iter().any(|it| it.has_check(*check));
        FinishedSweep {
            plan,
            version,
            known_rare_checks: rare_checks.filter(is_known).collect(),
            requested: None,
            seeds,
            fail_on: None,
            report,
            progress: None,
            followed,
            growths: Vec::new(),
            has_other_model: false,
            timing: false,
        }
    }

    /// Compares the harm with that of the latest `earlier` report.
    pub fn with_growths(mut self, earlier: &[FindingsOfReport]) -> Result<Self, Failure> {
        let Some(latest) = earlier.last() else {
            return Ok(self);
        };
        let subject = text::current_plan(&self).map(|plan| (plan, self.version));
        self.growths = find_growths(latest, self.report, subject)?;
        self.has_other_model = latest.is_of_other_model;

        let has_grown = |harm| {
            let mut growths = self.growths.iter();
            growths.any(|it| it.change.harm == harm && it.status == HarmChangeStatus::Regressed)
        };
        for finding in &mut self.followed {
            if finding.course == Ongoing && has_grown(finding.same.check.description().harm) {
                finding.course = Regressed;
            }
        }
        Ok(self)
    }

    /// Returns the sentences about the harm since the latest `--since` report.
    pub fn remarks(&self) -> Vec<String> {
        let describe = |growth: &RowHarmChange| {
            let subject = "The harm of an affected run";
            if growth.status == HarmChangeStatus::Unconfirmed {
                let change = growth.change;
                format!("{subject} may have regressed, but too few runs can be compared. {change}")
            } else {
                describe_harm_change(subject, growth)
            }
        };
        let mut remarks: Vec<String> = self.growths.iter().map(describe).collect();
        if self.has_other_model {
            remarks.push("The model version has changed too.".to_owned());
        }
        remarks
    }

    /// Returns the scenario's path, or its likely file name if the checkpoint has no path.
    pub fn path(&self) -> String {
        scenario_file(&self.report.scenario_path, &self.report.scenario)
    }

    /// Returns the shell words that run the variant of the scenario that is saved at `path`.
    pub fn arguments_of_variant(&self, path: &Path) -> String {
        match self.plan {
            Some(plan) => plan.arguments_of_variant(path),
            None => shell_path(&path.to_string_lossy()),
        }
    }

    pub fn versions(&self) -> SimulatedVersions<'_> {
        SimulatedVersions {
            simulated: std::slice::from_ref(&self.version),
            requested: self.requested.as_slice(),
        }
    }

    /// Returns whether programs took part.
    pub fn has_programs(&self) -> bool {
        let mut overrides = self.report.overrides.iter();
        overrides.any(|option| split_program_option(option).is_some())
    }

    /// Describes the programs that this process has run.
    pub fn programs(&self) -> Vec<ProgramReport> {
        self.plan
            .map_or_else(Vec::new, |plan| plan.program_reports())
    }

    /// Returns the command that replays `seed`, or the reason why it cannot be replayed.
    pub fn replay(&self, seed: u64) -> String {
        match (model_notice(&self.report.model), self.plan) {
            (None, Some(plan)) => replay_command(plan, self.version, seed),
            (None, None) if self.has_programs() => format!(
                "rebound replay {} --seed {seed} {}",
                scenario_arguments(&self.path(), &self.report.overrides),
                self.version.options()
            ),
            (None, None) => format!("Replaying seed {seed} needs the original scenario file."),
            (Some(notice), _) => format!("Seed {seed} is flagged. This result {notice}."),
        }
    }

    /// Prints the result, and adds its cases to `ci_report`.
    pub fn print(
        &self,
        wants_fix: bool,
        ci_report: &mut CiReport,
        out: &mut Output,
    ) -> Result<(), Failure> {
        let has_body = !out.quiet() && !out.json_wanted();
        let featured = if wants_fix || has_body {
            FeaturedRun::of(self)
        } else {
            None
        };
        let fix = match &featured {
            Some(run) if wants_fix => run.fix(self, out)?,
            Some(_) | None => None,
        };

        ci_report.series = format!(
            "{} {} under {}",
            ci_report.command,
            self.path(),
            self.version.name
        );
        cases::add(ci_report, self, featured.as_ref(), fix.as_ref());

        let mut printed = SweepWithFix {
            report: self.report.clone(),
            fix,
        };
        if self.timing
            && let Some(progress) = self.progress
        {
            printed
                .report
                .add_timing(progress.elapsed, progress.seeds, progress.events);
        }
        out.report(&printed, |out| {
            text::document(out.view(), self, featured.as_ref(), printed.fix.as_ref())
                .text(out.view())
        })?;
        out.flush()
    }

    /// Returns the overall verdict. An incomplete sweep without findings is inconclusive.
    pub fn verdict(&self) -> Verdict {
        if self.report.is_flagged() {
            Verdict::Flagged
        } else if self.is_conclusive() {
            Verdict::Clean
        } else {
            Verdict::Inconclusive
        }
    }

    fn is_conclusive(&self) -> bool {
        let verdicts = &self.report.verdicts;
        verdicts.inconclusive == 0 && verdicts.total() >= self.seeds.count()
    }

    /// Returns whether the findings of a check, or of one of its causes, count under `--fail-on`.
    pub fn counts(&self, check: &str, cause: Option<&str>) -> bool {
        self.fail_on.is_none_or(|deciding| {
            self.report
                .owners
                .of(check, cause)
                .iter()
                .any(|owner| owner.may_be_among(deciding))
        })
    }

    /// Returns the reasons why the sweep may not pass, without those that `--fail-on` excuses.
    pub fn objections(&self) -> Vec<Objection> {
        let report = self.report;
        let mut objections = Vec::new();

        for check in report.findings.keys() {
            if is_inconclusive(check) {
                objections.push(Objection::Doubt);
            } else if self.counts(check, None) {
                objections.push(Objection::of_failure(!self.followed.is_empty()));
            }
        }

        // A growth has no owner, so `--fail-on` excuses it only together with all findings.
        let are_findings_excused = !report.findings.is_empty() && objections.is_empty();
        if !are_findings_excused {
            objections.extend(self.objections_since(&CheckId::ALL));
        }

        objections.extend(self.rare_findings().map(|rare| self.objection_to(rare)));
        if !self.is_conclusive() || report.steps.iter().any(|step| step.failed > 0) {
            objections.push(Objection::Doubt);
        }
        objections
    }

    /// Returns the findings of aimed runs that count under `--fail-on`.
    pub(super) fn rare_findings(&self) -> impl Iterator<Item = &'a RareFinding> {
        let findings = self.report.rare_findings().iter();
        findings.filter(|rare| rare.counts(self.fail_on))
    }

    pub(super) fn objection_to(&self, rare: &RareFinding) -> Objection {
        Objection::of_failure(self.known_rare_checks.contains(&rare.check))
    }

    /// Returns the run that has `rare`, if this build can reproduce it.
    pub(super) fn run_of(&self, rare: &RareFinding) -> Option<RunSpec> {
        aim::run_of(rare, text::current_plan(self)?, self.version).ok()
    }

    /// Returns the aimed run to explain, if no ordinary seed is.
    pub(super) fn featured_aimed_run(&self) -> Option<RunSpec> {
        if text::featured_seed(self).is_some() {
            return None;
        }
        self.run_of(self.rare_findings().next()?)
    }

    /// Returns the objections that the baseline raises to the findings of `checks`, and to the harm.
    pub(super) fn objections_since(&self, checks: &[CheckId]) -> Vec<Objection> {
        let mut objections = Vec::new();
        for finding in &self.followed {
            let check = finding.same.check;
            let counts = checks.contains(&check)
                && !check.is_inconclusive()
                && self.counts(check.name(), Some(&finding.same.cause));
            if finding.course < Ongoing && counts {
                objections.push(match finding.missed_by_chance() {
                    Some(_) => Objection::Doubt,
                    None => Objection::NewFailure,
                });
            }
        }

        let growths = self.growths.iter();
        objections.extend(growths.filter_map(|growth| Objection::of_change(growth.status)));
        objections
    }

    /// Returns the exit code, taking `--fail-on` and `--exit-zero-on-findings` into account.
    pub fn exit(&self, baseline: &BaselineArguments) -> Exit {
        let idle_runs = idle_programs(&self.report.causes).map_or(0, |idle| idle.runs);
        if self.report.verdicts.total() == idle_runs {
            return Exit::NothingRan;
        }
        verdict(self.objections(), baseline.tolerance()).into()
    }
}

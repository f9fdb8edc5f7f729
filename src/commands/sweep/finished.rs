//! A sweep that is over: how it is printed, and how the program ends.

use std::sync::Arc;

use rebound_batch::across::{Followed, Sightings};
use rebound_batch::stored::StoredSweep;
use rebound_batch::{Seeds, SweepOptions, SweepProgress};
use rebound_sim::results::{SweepReport, Verdict};
use rebound_sim::scenario::{Plan, replay_command};
use rebound_sim::valkey::Behaviour;

use super::{TimedReport, cases, text};
use crate::arguments::baseline::{self, BaselineArguments};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::ci::CiReport;
use crate::render::text::format::model_notice;

/// A sweep that is over, with what it was of.
pub struct FinishedSweep<'a> {
    /// The scenario. A merged sweep lacks it if the file is missing or has changed.
    pub plan: Option<&'a Arc<Plan>>,
    /// The behaviour of the nodes.
    pub behaviour: &'static Behaviour,
    /// The behaviour's name on the command line, if it was given there.
    pub requested: Option<String>,
    /// The seeds that were wanted.
    pub seeds: &'a Seeds,
    /// What was found.
    pub report: &'a SweepReport,
    /// What this process did, if it ran seeds.
    pub progress: Option<&'a SweepProgress>,
    /// What has become of the findings since earlier reports.
    pub followed: Vec<Followed>,
    /// Whether the JSON report includes wall-clock figures.
    pub timing: bool,
}

impl<'a> FinishedSweep<'a> {
    /// The sweep of these options, after earlier ones.
    pub fn new(
        options: &'a SweepOptions,
        report: &'a SweepReport,
        progress: Option<&'a SweepProgress>,
        earlier: &[Sightings],
    ) -> FinishedSweep<'a> {
        FinishedSweep {
            plan: Some(&options.plan),
            behaviour: options.behaviour,
            requested: None,
            seeds: &options.seeds,
            report,
            progress,
            followed: baseline::classify(earlier, report),
            timing: false,
        }
    }

    /// A sweep that was merged from checkpoints, after earlier ones.
    pub fn stored(sweep: &'a StoredSweep, earlier: &[Sightings]) -> FinishedSweep<'a> {
        FinishedSweep {
            plan: sweep.plan.as_ref(),
            behaviour: sweep.behaviour,
            requested: None,
            seeds: &sweep.seeds,
            report: &sweep.report,
            progress: None,
            followed: baseline::classify(earlier, &sweep.report),
            timing: false,
        }
    }

    /// Returns the scenario's path, or its likely file name if the checkpoint has no path.
    pub fn path(&self) -> String {
        match self.report.scenario_path.as_str() {
            "" => format!("{}.json", self.report.scenario),
            path => path.to_owned(),
        }
    }

    /// Returns the command that replays `seed`, or the reason why it cannot be replayed.
    pub fn replay(&self, seed: u64) -> String {
        match (model_notice(&self.report.model), self.plan) {
            (None, Some(plan)) => replay_command(plan, self.behaviour, seed),
            (None, None) => format!("Replaying seed {seed} needs the original scenario file."),
            (Some(notice), _) => format!("Seed {seed} is flagged. This result {notice}."),
        }
    }

    /// Prints it, and adds it to what build servers are told.
    ///
    /// # Errors
    /// If standard output cannot be written.
    pub fn print(&self, ci_report: &mut CiReport, out: &mut Output) -> Result<(), Failure> {
        ci_report.series = format!(
            "{} {} under {}",
            ci_report.command,
            self.path(),
            self.behaviour.name
        );
        cases::add(ci_report, self);
        if out.json_wanted() {
            let timing = self.progress.filter(|_| self.timing);
            out.json(&TimedReport::new(self.report, timing))?;
        } else {
            let text = text::text(out, self);
            out.text(&text)?;
        }
        out.flush()
    }

    /// What it comes to.
    pub fn verdict(&self) -> Verdict {
        let verdicts = &self.report.verdicts;
        if verdicts.flagged > 0 {
            Verdict::Flagged
        } else {
            self.verdict_ignoring_findings()
        }
    }

    /// The same, if nobody minds findings.
    fn verdict_ignoring_findings(&self) -> Verdict {
        let done = self.report.verdicts.total();
        if self.report.verdicts.inconclusive > 0 || done < self.seeds.count() {
            Verdict::Inconclusive
        } else {
            Verdict::Clean
        }
    }

    /// How the program ends.
    pub fn exit(&self, since: &BaselineArguments) -> Exit {
        if self.report.verdicts.total() == 0 {
            return Exit::NothingRan;
        }
        let verdict = self.verdict();
        if verdict == Verdict::Flagged && !since.fails(&self.followed) {
            self.verdict_ignoring_findings().into()
        } else {
            verdict.into()
        }
    }
}

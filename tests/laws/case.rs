//! One flagged run, with the outputs that several laws read.

use std::cell::OnceCell;

use crate::events::History;
use crate::generator::generate;
use crate::program::{CommandFailure, Ended, Folder};
use crate::reports::{Finding, Run};
use crate::sampling::few_or_all;
use crate::scenario::Scenario;

/// The name of the scenario's file.
pub const FILE: &str = "case.json";

/// The number of seeds of a sweep or a comparison.
pub const SEEDS: u64 = 2;

/// The name of the run's page.
pub const PAGE: &str = "case.html";

/// The name of the run's recorded choices.
pub const SCHEDULE: &str = "schedule.json";

/// The number of scenarios from which a case takes the first that is flagged.
const ATTEMPTS: u64 = 100;

/// A generated scenario and a seed whose run is flagged.
pub struct Case {
    pub number: u64,
    pub scenario: Scenario,
    pub seed: u64,
    pub folder: Folder,
    pub report: Run,
    /// The exit code of the run that printed `report`.
    pub json_code: i32,
    text: OnceCell<Result<Ended, CommandFailure>>,
    history: OnceCell<Result<History, CommandFailure>>,
}

impl Case {
    /// Returns the case with this number, which does not depend on any other case.
    ///
    /// # Panics
    /// If a generated scenario cannot run, or none is flagged.
    pub fn find(number: u64) -> Case {
        let folder = Folder::new();
        let seed = number % 50;
        let line = format!("rebound run {FILE} --seed {seed} --no-advice --json");
        let line = format!("{line} --record {SCHEDULE}");

        for attempt in 0..ATTEMPTS {
            let scenario = generate(number * ATTEMPTS + attempt);
            folder.write(FILE, &scenario.text());
            let ended = (folder.run(&line))
                .unwrap_or_else(|failure| panic!("{}\n{}", failure.0, scenario.text()));
            let report: Run = ended.parse(&line).expect("the report of a run");

            if report.verdict == "flagged" {
                return Case {
                    number,
                    scenario,
                    seed,
                    folder,
                    report,
                    json_code: ended.code,
                    text: OnceCell::new(),
                    history: OnceCell::new(),
                };
            }
        }
        panic!("case {number}: none of {ATTEMPTS} scenarios is flagged");
    }

    /// Returns the command line of `subcommand` for this run.
    pub fn line(&self, subcommand: &str) -> String {
        format!("rebound {subcommand} {FILE} --seed {}", self.seed)
    }

    /// Returns the command line of `subcommand` for this seed and the next one.
    pub fn line_for_seeds(&self, subcommand: &str) -> String {
        self.line_for_sample(subcommand, SEEDS)
    }

    /// Returns the command line of `subcommand` for a number of `seeds`, from the case's own.
    pub fn line_for_sample(&self, subcommand: &str, seeds: u64) -> String {
        let seed = self.seed;
        format!(
            "rebound {subcommand} {FILE} --seeds {seed}..{} -j 1",
            seed + seeds
        )
    }

    /// Returns the command line that compares the scenario's version with another one.
    pub fn comparison_line(&self) -> String {
        let own = self.scenario.version;
        let other = if own == "9.1" { "8.0.0-rc1" } else { "9.1" };
        format!(
            "{} --versions {own},{other}",
            self.line_for_seeds("compare")
        )
    }

    pub fn main_finding(&self) -> &Finding {
        &self.report.findings[0]
    }

    /// Returns whether this case takes a costly comparison, which cases take in turns of `period`.
    /// In `.ci/gates/core`, every case takes all.
    pub fn has_turn(&self, comparison: usize, period: usize) -> bool {
        let period = few_or_all(period, 1);
        (self.number as usize + comparison).is_multiple_of(period)
    }

    /// Returns whether the text of the run includes the search for a fix.
    pub fn has_advice(&self) -> bool {
        self.has_turn(0, 2)
    }

    /// Returns the text of the run, and writes its page.
    pub fn text(&self) -> Result<&Ended, CommandFailure> {
        let advice = if self.has_advice() { "" } else { "--no-advice" };
        let line = format!("{} {advice} --html {PAGE}", self.line("run"));
        let text = self.text.get_or_init(|| self.folder.run(&line));
        text.as_ref().map_err(Clone::clone)
    }

    pub fn history(&self) -> Result<&History, CommandFailure> {
        let history = self.history.get_or_init(|| {
            let options = "--all --kind command --kind gate --json";
            let events = (self.folder).run(&format!("{} {options}", self.line("replay")))?;
            History::read(&events.stdout, self.report.virtual_ns)
        });
        history.as_ref().map_err(Clone::clone)
    }
}

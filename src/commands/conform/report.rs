//! The JSON and text output of `rebound conform`.

use std::path::Path;

use itertools::Itertools;
use rebound_conform::ModelAgreement;
use rebound_conform::live::verdict::{FindingConfirmation, FindingsWithLiveVerdict};
use rebound_conform::virtual_time::DistributionComparison;
use rebound_sim::scenario::escape;
use schemars::JsonSchema;
use serde::Serialize;

use super::hosted::{InjectedDefectResult, ScenariosByMismatchKind};
use super::list::LiveUnsupportedFeature;
use super::random::{RandomScenarioResult, field};
use super::repeated::{LiveVsModelStatistics, LiveVsModelStatsVerdict};
use crate::exit::Failure;
use crate::output::{Output, Style};
use crate::render::text::format::{count, grouped};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::Left;

/// The results of all comparisons. The fields are those of [`ConformReport`].
#[derive(Default)]
pub struct ConformResults {
    pub runs: Vec<ConformRun>,
    pub together: Vec<LiveVsModelStatistics>,
    pub skipped: Vec<LiveUnsupportedFeature>,
    pub kinds: Vec<ScenariosByMismatchKind>,
    pub defects: Vec<InjectedDefectResult>,
    /// The first failure, which cancelled the remaining comparisons.
    pub failure: Option<Failure>,
}

/// The output of `rebound conform --format json`.
#[derive(Serialize, JsonSchema)]
pub struct ConformReport {
    /// Always `rebound.conform/1`.
    schema: String,
    /// Each run of real servers, in the order of servers and scenarios. In virtual time, one entry
    /// covers all runs of a scenario on a server, against one behaviour.
    pub runs: Vec<ConformRun>,
    /// The number of runs that agree with the model.
    pub agree: u64,
    /// The number of runs that differ from it.
    pub differ: u64,
    /// The number of additional runs that were discarded because the machine was too busy to keep
    /// time.
    pub thrown_away: u64,
    /// With `--repeat`, the comparison of distributions for each scenario and server.
    pub together: Vec<LiveVsModelStatistics>,
    /// With `--all` or `--random`, the scenarios that could not be compared.
    pub skipped: Vec<LiveUnsupportedFeature>,
    /// With `--random` in virtual time, the differences by kind.
    pub kinds: Vec<ScenariosByMismatchKind>,
    /// With `--defects`, each defect that applies to the model of each server.
    pub defects: Vec<InjectedDefectResult>,
}

/// A run of real servers, compared with the model.
#[derive(Serialize, JsonSchema)]
pub struct ConformRun {
    /// The path of the server binary or of the recording.
    pub source: String,
    /// The comparison: with many seeds of the model for a live run, and operation by operation for
    /// a recording.
    pub agreement: ModelAgreement,
    /// The checks that cannot be judged from outside a server.
    pub not_judged: Vec<LiveUnsupportedFeature>,
    /// With `--seed`, the parts of the simulated run that live servers do not support.
    pub left_out: Vec<LiveUnsupportedFeature>,
    /// With `--seed`, the verdict of the real servers on each simulated finding.
    pub findings: Vec<FindingsWithLiveVerdict>,
    /// The path of the saved recording.
    pub recording: Option<String>,
    /// The number of earlier attempts that were discarded because the machine was too busy to keep
    /// time.
    pub thrown_away: u32,
    /// With `--random`, the intermittent and persistent differences.
    pub random: Option<RandomScenarioResult>,
    /// In virtual time, the values of both sides and the test's result for each observation.
    pub distributions: Option<DistributionComparison>,
}

impl ConformRun {
    /// Creates a run that has only an agreement. `source` is the server binary or the recording.
    pub fn new(source: &Path, agreement: ModelAgreement) -> ConformRun {
        ConformRun {
            source: source.display().to_string(),
            agreement,
            not_judged: Vec::new(),
            left_out: Vec::new(),
            findings: Vec::new(),
            recording: None,
            thrown_away: 0,
            random: None,
            distributions: None,
        }
    }

    /// Returns whether every comparison agrees and no finding is refuted. For a random scenario,
    /// only persistent differences count.
    fn agrees(&self) -> bool {
        let refuted =
            |finding: &FindingsWithLiveVerdict| finding.verdict == FindingConfirmation::Refuted;
        match &self.random {
            Some(random) => random.smallest.is_none(),
            None => self.agreement.agrees() && !self.findings.iter().any(refuted),
        }
    }
}

impl ConformReport {
    pub fn new(results: ConformResults) -> ConformReport {
        let runs = results.runs;
        let agree = runs.iter().filter(|run| run.agrees()).count() as u64;
        ConformReport {
            schema: "rebound.conform/1".to_owned(),
            agree,
            differ: runs.len() as u64 - agree,
            thrown_away: runs.iter().map(|run| u64::from(run.thrown_away)).sum(),
            runs,
            together: results.together,
            skipped: results.skipped,
            kinds: results.kinds,
            defects: results.defects,
        }
    }

    /// Returns whether any run or any distribution differs from the model.
    pub fn differs(&self) -> bool {
        self.differ > 0 || self.count(LiveVsModelStatsVerdict::Differs) > 0
    }

    fn count(&self, verdict: LiveVsModelStatsVerdict) -> u64 {
        let all = self.together.iter();
        all.filter(|statistics| statistics.verdict() == verdict)
            .count() as u64
    }

    /// Returns the text output. Among several runs, those that agree get one line each.
    pub fn text(&self, out: &Output) -> String {
        let mut text = String::new();
        let full = self.runs.len() == 1 && !out.quiet();
        for run in &self.runs {
            let agrees = run.agrees();
            if !agrees || full || !run.findings.is_empty() {
                text.push_str(&run.text(full, out));
            } else if !out.quiet() {
                text.push_str(&format!(
                    "{}  {}: {} facts\n",
                    out.paint(Style::Good, "agrees"),
                    run.title(),
                    grouped(run.agreement.compared().into())
                ));
            }
        }

        // In virtual time, `together` only repeats the runs.
        let is_live = self.runs.iter().all(|run| run.distributions.is_none());
        if is_live {
            let full = self.together.len() == 1 && !out.quiet();
            for together in &self.together {
                if !out.quiet() || together.verdict() == LiveVsModelStatsVerdict::Differs {
                    text.push_str(&together.text(full, out));
                }
            }
        }
        text.push_str(&self.render_lists(out));

        text += &format!(
            "{} agree, {} differ\n",
            grouped(self.agree),
            grouped(self.differ)
        );

        let randoms = self.runs.iter().filter_map(|run| run.random.as_ref());
        let intermittent = randoms.filter(|random| !random.once.is_empty()).count();
        if intermittent > 0 {
            let intermittent = grouped(intermittent as u64);
            text.push_str(&format!(
                "{intermittent} of those that agree differed intermittently\n"
            ));
        }
        if self.thrown_away > 0 {
            text.push_str(&format!(
                "{} discarded, because the machine was too busy to keep time\n",
                count(self.thrown_away, "more run")
            ));
        }
        if is_live && !self.together.is_empty() {
            text.push_str(&format!(
                "taken together: {} agree, {} differ, {} not compared\n",
                grouped(self.count(LiveVsModelStatsVerdict::Agrees)),
                grouped(self.count(LiveVsModelStatsVerdict::Differs)),
                grouped(self.count(LiveVsModelStatsVerdict::NotCompared))
            ));
        }
        text
    }

    /// Returns the lines about skipped scenarios, kinds of difference and injected defects.
    fn render_lists(&self, out: &Output) -> String {
        let mut text = String::new();
        for LiveUnsupportedFeature { place, why } in &self.skipped {
            let word = out.paint(Style::Warning, "skipped");
            let why = escape(why);
            text.push_str(&format!("{word}  {place}: {why}\n"));
        }

        for kind in &self.kinds {
            text.push_str(&format!(
                "kind  {} against {}, {}: --random seeds {}\n",
                kind.label,
                kind.version,
                kind.kind,
                kind.seeds.iter().join(", ")
            ));
        }

        let same_model = |left: &InjectedDefectResult, right: &InjectedDefectResult| {
            left.label == right.label && left.version == right.version
        };
        for defects in self.defects.chunk_by(same_model) {
            let mut table = AlignedTable::new(2, [Left, Left]).min_widths(&[27]);
            for detection in defects {
                let result = match (&detection.scenario, &detection.row) {
                    (Some(_), _) if out.quiet() => continue,
                    (Some(scenario), Some(row)) => format!("{scenario}, {}", row.what()),
                    _ => out.paint(Style::Warning, "not detected"),
                };
                table.push([detection.defect, &result]);
            }
            text += &table.render();

            let detected = defects
                .iter()
                .filter(|detection| detection.row.is_some())
                .count();
            text.push_str(&format!(
                "{} detects {detected} of {} in {}\n",
                defects[0].label,
                count(defects.len() as u64, "defect"),
                defects[0].version
            ));
        }
        text
    }
}

impl ConformRun {
    fn title(&self) -> String {
        let agreement = &self.agreement;
        match &self.distributions {
            None => format!("{}, against {}", agreement.title(), agreement.version),
            Some(compared) => format!(
                "{} {}, {} against {} of {}",
                agreement.label,
                agreement.variant,
                count(compared.real_runs as u64, "run"),
                compared.model_runs,
                agreement.version
            ),
        }
    }

    /// Returns the title and the rows. In virtual time, those that agree need `all_rows`.
    pub fn table(&self, all_rows: bool) -> String {
        match &self.distributions {
            None => self.agreement.table(),
            Some(compared) => format!("{}\n{}", self.title(), compared.table(all_rows)),
        }
    }

    /// Returns the run's table, followed by what was left out, its findings, and what was not judged.
    fn text(&self, all_rows: bool, out: &Output) -> String {
        let word = if self.agrees() {
            out.paint(Style::Good, "agrees")
        } else {
            out.paint(Style::Bad, "DIFFERS")
        };
        let mut text = format!("{word}  {}", self.table(all_rows));
        for step in &self.left_out {
            text += &field("left out", &format!("{}: {}", step.place, step.why));
        }

        for finding in &self.findings {
            let (style, word) = match finding.verdict {
                FindingConfirmation::Confirmed => (Style::Good, "confirmed"),
                FindingConfirmation::Refuted => (Style::Bad, "REFUTED"),
                FindingConfirmation::CannotBeJudged => (Style::Warning, "not judged"),
            };
            text += &field(&out.paint(style, word), finding.check.name());
            text += &format!(
                "    model  {}\n    real   {}\n",
                finding.model, finding.seen
            );
        }

        if !self.not_judged.is_empty() {
            let names = self.not_judged.iter().map(|check| &check.place).join(", ");
            text += &format!("  not judged from outside: {names}\n");
        }
        if let Some(recording) = &self.recording {
            text += &field("recording", &escape(recording));
        }
        if let Some(smallest) = self
            .random
            .as_ref()
            .and_then(|random| random.smallest.as_ref())
        {
            text.push_str(&smallest.text());
        }
        text
    }
}

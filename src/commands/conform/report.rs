//! What `rebound conform` reports: as JSON and as text.

use rebound_conform::Agreement;
use rebound_conform::live::Binary;
use rebound_conform::live::judge::{FindingJudged, Verdict};
use schemars::JsonSchema;
use serde::Serialize;

use super::list::UnsupportedPart;
use super::random::{RandomOutcome, RandomRun};
use super::repeated::{RepeatVerdict, RepeatedRuns};
use crate::output::{Output, Style};
use crate::render::text::format::{count, grouped};

/// The output of `rebound conform --format json`.
#[derive(Serialize, JsonSchema)]
pub struct ConformReport {
    /// Name and version of this shape: `rebound.conform/1`.
    schema: String,
    /// Each run of real servers, in the order of servers and scenarios.
    pub runs: Vec<ConformRun>,
    /// How many agree with the model.
    pub agree: u64,
    /// How many do not.
    pub differ: u64,
    /// How many more runs were thrown away and repeated, because the program was late in them.
    pub thrown_away: u64,
    /// With `--repeat`: the runs of each scenario on each server, taken together.
    pub together: Vec<RepeatedRuns>,
}

/// A run of real servers, compared with the model.
#[derive(Serialize, JsonSchema)]
pub struct ConformRun {
    /// What it is of: the server's binary, or the recording's file.
    pub source: String,
    /// What was compared with runs of the model: over the seeds for one that was driven now, op
    /// by op for one that was recorded.
    pub agreement: Agreement,
    /// Checks that cannot be judged from outside, and why.
    pub not_judged: Vec<UnsupportedPart>,
    /// With `--seed`: what of the model's run could not be driven.
    pub left_out: Vec<UnsupportedPart>,
    /// With `--seed`: what real servers say to each finding of the model's run.
    pub findings: Vec<FindingJudged>,
    /// Where the recording was kept.
    pub recording: Option<String>,
    /// How many runs before it were thrown away, because the program was late in them.
    pub thrown_away: u32,
    /// With `--random`: what became of what differed.
    pub random: Option<RandomRun>,
}

impl ConformRun {
    /// A random scenario on a server.
    pub fn random(binary: &Binary, outcome: RandomOutcome) -> ConformRun {
        ConformRun {
            source: binary.path.display().to_string(),
            agreement: outcome.agreement,
            not_judged: Vec::new(),
            left_out: Vec::new(),
            findings: Vec::new(),
            recording: None,
            thrown_away: outcome.thrown_away,
            random: Some(outcome.random),
        }
    }

    /// Whether all that could be compared agrees, and no finding is refuted. Of a random scenario
    /// only what differs each time counts.
    fn agrees(&self) -> bool {
        let refuted = |finding: &FindingJudged| finding.verdict == Verdict::Refuted;
        match &self.random {
            Some(random) => random.smallest.is_none(),
            None => self.agreement.agrees() && !self.findings.iter().any(refuted),
        }
    }
}

impl ConformReport {
    /// The report of these runs.
    pub fn new(runs: Vec<ConformRun>, together: Vec<RepeatedRuns>) -> ConformReport {
        let agree = runs.iter().filter(|run| run.agrees()).count() as u64;
        ConformReport {
            schema: "rebound.conform/1".to_owned(),
            agree,
            differ: runs.len() as u64 - agree,
            thrown_away: runs.iter().map(|run| u64::from(run.thrown_away)).sum(),
            runs,
            together,
        }
    }

    /// Whether a run differs from the model, or several do when they are taken together.
    pub fn differs(&self) -> bool {
        self.differ > 0 || self.count(RepeatVerdict::Differs) > 0
    }

    fn count(&self, verdict: RepeatVerdict) -> u64 {
        let all = self.together.iter();
        all.filter(|one| one.verdict() == verdict).count() as u64
    }

    /// The report in words: one run in full, of several those in full that do not agree.
    pub fn text(&self, out: &Output) -> String {
        let mut text = String::new();
        let full = self.runs.len() == 1 && !out.quiet();
        for run in &self.runs {
            let agrees = run.agrees();
            if !agrees || full || !run.findings.is_empty() {
                text.push_str(&run.text(out));
            } else if !out.quiet() {
                text.push_str(&format!(
                    "{}  {}, against {}: {} facts\n",
                    out.paint(Style::Good, "agrees"),
                    run.agreement.title(),
                    run.agreement.behaviour,
                    grouped(run.compared())
                ));
            }
        }
        for together in &self.together {
            let full = self.together.len() == 1 && !out.quiet();
            if full || !out.quiet() || together.verdict() == RepeatVerdict::Differs {
                text.push_str(&together.text(full, out));
            }
        }
        text.push_str(&format!(
            "{} agree, {} differ\n",
            grouped(self.agree),
            grouped(self.differ)
        ));
        let randoms = self.runs.iter().filter_map(|run| run.random.as_ref());
        let once = randoms.filter(|random| !random.once.is_empty()).count();
        if once > 0 {
            let once = grouped(once as u64);
            text.push_str(&format!(
                "{once} of those that agree differed intermittently\n"
            ));
        }
        if self.thrown_away > 0 {
            text.push_str(&format!(
                "{} discarded, because the machine was too busy to keep time\n",
                count(self.thrown_away, "more run")
            ));
        }
        if !self.together.is_empty() {
            text.push_str(&format!(
                "taken together: {} agree, {} differ, {} not compared\n",
                grouped(self.count(RepeatVerdict::Agrees)),
                grouped(self.count(RepeatVerdict::Differs)),
                grouped(self.count(RepeatVerdict::NotCompared))
            ));
        }
        text
    }
}

impl ConformRun {
    fn compared(&self) -> u64 {
        u64::from(self.agreement.compared())
    }

    fn text(&self, out: &Output) -> String {
        let word = if self.agrees() {
            out.paint(Style::Good, "agrees")
        } else {
            out.paint(Style::Bad, "DIFFERS")
        };
        let mut text = format!("{word}  {}", self.agreement.table());
        for step in &self.left_out {
            text.push_str(&format!("  left out      {}: {}\n", step.place, step.why));
        }
        for finding in &self.findings {
            let (style, word) = match finding.verdict {
                Verdict::Confirmed => (Style::Good, "confirmed    "),
                Verdict::Refuted => (Style::Bad, "REFUTED      "),
                Verdict::CannotBeJudged => (Style::Doubtful, "not judged   "),
            };
            text.push_str(&format!(
                "  {} {}\n    model  {}\n    real   {}\n",
                out.paint(style, word),
                finding.check.name(),
                finding.model,
                finding.seen
            ));
        }
        if !self.not_judged.is_empty() {
            let names: Vec<&str> = self
                .not_judged
                .iter()
                .map(|step| step.place.as_str())
                .collect();
            text.push_str(&format!(
                "  not judged from outside: {}\n",
                names.join(", ")
            ));
        }
        if let Some(recording) = &self.recording {
            text.push_str(&format!("  recording     {recording}\n"));
        }
        if let Some(smallest) = self.random.as_ref().and_then(|r| r.smallest.as_ref()) {
            text.push_str(&smallest.text());
        }
        text
    }
}

//! The first lines of the report: the headline, and the caveats that could change every answer.

use itertools::Itertools;
use rebound_drill::preparation::DrillPreparation;
use rebound_drill::rehearsal::Rehearsal;
use rebound_drill::risk::RiskKind;
use rebound_import::options::HostPlacement;
use rebound_import::variation::Variation;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;
use rebound_trial::platform::PlatformProfile;
use rebound_trial::site::replicas_of;

use super::InitReport;
use crate::render::text::format::count;

/// The number of risks that fit the first screen.
const EARLY_RISKS: usize = 1;

impl InitReport {
    pub(super) fn headline(&self) -> String {
        let plan = &self.plan;
        let servers = count(plan.nodes.len() as u64, "server");
        let deployment = if let Some(platform) = &self.platform {
            format!("{}: {servers}", PlatformProfile::of(platform.name).title)
        } else if plan.sentinel.is_some() {
            let sentinels = count(plan.sentinels().count() as u64, "Sentinel");
            format!("{}: {servers} and {sentinels}", plan.sentinel_service())
        } else if plan.cluster.is_some() {
            format!("A cluster of {servers}")
        } else {
            format!("{servers} without Sentinel")
        };

        let risks = match self.risks.len() as u64 {
            0 => "no risk".to_owned(),
            number => count(number, "risk"),
        };
        let ran = self
            .drills
            .iter()
            .filter(|row| row.figures.is_some())
            .count() as u64;
        let open = self
            .drills
            .iter()
            .filter(|row| row.figures.is_some() && row.is_open())
            .count() as u64;
        match (ran, open) {
            (0, _) if self.risks.is_empty() => format!("{deployment}. No drill could run."),
            (0, _) => format!("{deployment}. No drill could run, and the inputs show {risks}."),
            (_, 0) => format!("{deployment}. {} found {risks}.", count(ran, "drill")),
            (_, _) => format!(
                "{deployment}. {} found {risks}, but {open} had no firm answer.",
                count(ran, "drill"),
            ),
        }
    }

    /// Describes the first bounce, if worse risks could push it off the first screen.
    fn late_bounce(&self) -> Option<String> {
        let mut numbered = (1..).zip(&self.risks);
        let (number, risk) = numbered.find(|(_, risk)| risk.kind == RiskKind::Bounces)?;
        (number > EARLY_RISKS).then(|| format!("Risk {number}: {} {}", risk.title, risk.why))
    }

    /// Returns the caveats that stand above the risks.
    pub(super) fn lead(&self) -> Vec<String> {
        let mut lines = self.regressions();
        lines.extend(self.notes.leading.iter().cloned());
        lines.extend(self.late_bounce());
        if self.platform.is_some() {
            lines.push(
                "No managed service was measured: the drills imitate its documentation.".to_owned(),
            );
        }
        if let Some(assumptions) = &self.main_assumptions {
            lines.push(assumptions.clone());
        }

        let unrun = self
            .drills
            .iter()
            .filter(|row| row.figures.is_none() && row.is_open())
            .count() as u64;
        if unrun > 0 && self.drills.iter().any(|row| row.figures.is_some()) {
            lines.push(format!(
                "{} did not run, so the worst risk may be missing. Read the notes below the table.",
                count(unrun, "more drill")
            ));
        }

        lines.extend(self.passing_risks_note());

        let unknowns = self.unknowns().len() as u64;
        if unknowns > 0 {
            lines.push(format!(
                "The inputs have {}, listed below, which may change the results.",
                count(unknowns, "unknown")
            ));
        }
        if self
            .notes
            .unknowns
            .iter()
            .any(|unknown| unknown.is_missing_file)
        {
            lines.push(
                "A configuration file was not read, so the figures use defaults in its place."
                    .to_owned(),
            );
        }
        lines
    }
}

/// Names the guesses that matter most, and the inputs that would replace them.
pub fn main_assumptions(rehearsal: &Rehearsal<'_>, prepared: &DrillPreparation) -> Option<String> {
    let deployment = rehearsal.deployment;
    let mut guesses = Vec::new();

    // One typical setting shows whether the servers' settings were read, and one the Sentinels'.
    if let Some(input) = deployment.missing_source("save") {
        let (guess, input) = if deployment.platform.is_some() {
            ("default settings", input)
        } else if deployment.has_uncertain_start() {
            ("the settings that the servers start with", "--cli")
        } else {
            ("default settings", "valkey.conf")
        };
        guesses.push((guess.to_owned(), input));
    }
    if prepared.plan.sentinel.is_some()
        && let Some(input) = deployment.missing_source("down-after-milliseconds")
    {
        guesses.push(("default Sentinels".to_owned(), input));
    }

    let ranges = prepared
        .notes
        .ranges
        .iter()
        .unique_by(|range| range.subject);
    for extreme in ranges.filter_map(|range| range.extremes.first()) {
        if let Some(guess) = guess_behind(extreme, &prepared.plan) {
            guesses.push(guess);
        }
    }

    if prepared.guesses_library {
        guesses.push(("a client that retries promptly".to_owned(), "--client"));
    }

    let (facts, inputs): (Vec<_>, Vec<_>) = guesses
        .iter()
        .map(|(fact, input)| (fact.as_str(), *input))
        .unzip();
    Some(format!(
        "Assumed: {}. Pass {}.",
        list(&facts, ", and ")?,
        list(&inputs, " and ")?
    ))
}

/// Returns the guess to which `extreme` is an alternative, and its option, if a fix can depend on it.
fn guess_behind(extreme: &Variation, plan: &Plan) -> Option<(String, &'static str)> {
    if let Variation::Placement(other) = extreme {
        let assumed = match other {
            HostPlacement::OneHost => "separate hosts",
            HostPlacement::SeparateHosts => "one host",
        };
        Some((assumed.to_owned(), "--placement"))
    } else if matches!(extreme, Variation::Replicas(_)) {
        let replicas = replicas_of(plan, NodeId(0)).count() as u64;
        Some((count(replicas, "replica"), "--replicas"))
    } else if matches!(extreme, Variation::Version(_)) {
        Some((format!("version {}", plan.version.name), "--from"))
    } else {
        None
    }
}

fn list(items: &[&str], before_last: &str) -> Option<String> {
    match items.split_last()? {
        (only, []) => Some((*only).to_owned()),
        (last, others) => Some(format!("{}{before_last}{last}", others.iter().join(", "))),
    }
}

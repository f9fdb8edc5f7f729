//! The first lines of the report: the headline, and the caveats that could change every answer.

use rebound_cli::render::text::format::count;
use rebound_drill::outcome::DrillOutcome;
use rebound_drill::risk::RiskKind;
use rebound_trial::platform::PlatformProfile;

use super::InitReport;

/// The number of risks that fit the first screen.
const EARLY_RISKS: usize = 1;

impl InitReport {
    pub(super) fn headline(&self) -> String {
        let counts = self.describe_counts();
        match self.failing_risks_note() {
            Some(failures) => format!("{counts} {failures}"),
            None => counts,
        }
    }

    fn describe_counts(&self) -> String {
        let plan = &self.plan;
        let servers = count(plan.nodes.len() as u64, "server");
        let deployment = if let Some(platform) = &self.platform {
            format!("{}: {servers}", PlatformProfile::of(platform.name).title)
        } else if plan.sentinel.is_some() {
            let sentinels = count(plan.sentinels().count() as u64, "Sentinel");
            if self.notes.has_guessed_settings {
                format!("{servers} and {sentinels}")
            } else {
                format!("{}: {servers} and {sentinels}", plan.sentinel_service())
            }
        } else if plan.cluster.is_some() {
            format!("A cluster of {servers}")
        } else {
            format!("{servers} without Sentinel")
        };

        let risks = match self.risks.len() as u64 {
            0 => "no risk".to_owned(),
            number => count(number, "risk"),
        };
        let ran = self.count_drills(|row| row.figures.is_some());
        let open = self.count_drills(|row| row.figures.is_some() && row.is_open());
        match (ran, open) {
            (0, _) if self.risks.is_empty() => format!("{deployment}. No drill could run."),
            (0, _) => format!("{deployment}. No drill could run, and the inputs show {risks}."),
            (_, 0) => format!("{deployment}. {} found {risks}.", count(ran, "drill")),
            (_, _) => format!(
                "{deployment}. {} found {risks}, but {} had no firm answer.",
                count(ran, "drill"),
                count(open, "drill"),
            ),
        }
    }

    fn count_drills(&self, is_counted: fn(&DrillOutcome) -> bool) -> u64 {
        self.drills.iter().filter(|row| is_counted(row)).count() as u64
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

        let unrun = self.count_drills(|row| row.figures.is_none() && row.is_open());
        if unrun > 0 && self.drills.iter().any(|row| row.figures.is_some()) {
            lines.push(format!(
                "{} did not run, so the worst risk may be missing. Read the notes below the table.",
                count(unrun, "more drill")
            ));
        }

        let unknowns = self.unknowns().len() as u64;
        if unknowns > 0 {
            lines.push(format!(
                "The inputs have {}, listed below, which may change the results.",
                count(unknowns, "unknown")
            ));
        }
        lines
    }
}

//! The results of the scorecard, which runs each library with its defaults and with its recipe.
//!
//! `reports/regenerate clients` writes `scorecard.tsv` together with reports/clients.md.

use rebound_engine::Duration;
use strum::EnumString;

use crate::usage::RecipeUse;

const TABLE: &str = include_str!("../scorecard.tsv");

/// A kind of failure that the scorecard looks for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RecipeSymptom {
    /// The client is not served after the servers have recovered.
    Stuck,
    /// It is stuck because it waits for a node that does not answer. The timeouts of a recipe that
    /// passes cure that, even if the tested release passes with its defaults too.
    Unanswered,
    /// A write is executed twice.
    RepeatedWrite,
}

/// The scorecard's evidence about one symptom in one failover. A greater value promises less.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ScorecardResult {
    /// The defaults have the symptom, and the recipe does not.
    Fixed,
    /// Neither has it.
    Absent,
    /// No run is comparable.
    Unmeasured,
    /// The recipe has it.
    Remains,
}

/// An entry in a cell of the table.
#[derive(Copy, Clone, EnumString)]
#[strum(serialize_all = "kebab-case")]
enum ScoredOutcome {
    Ok,
    Stuck,
    StuckWorker,
    StuckSubscriber,
    Duplicate,
    LostJob,
}

impl ScoredOutcome {
    /// A workload that the program lacks says nothing about that program.
    fn symptom_for(self, usage: &RecipeUse) -> Option<RecipeSymptom> {
        let blocks = usage.blocks_endlessly || usage.longest_command > Duration::ZERO;
        match self {
            Self::Stuck => Some(RecipeSymptom::Stuck),
            Self::StuckWorker if blocks => Some(RecipeSymptom::Stuck),
            Self::StuckSubscriber if usage.subscribes => Some(RecipeSymptom::Stuck),
            Self::Duplicate => Some(RecipeSymptom::RepeatedWrite),
            Self::Ok | Self::StuckWorker | Self::StuckSubscriber | Self::LostJob => None,
        }
    }
}

/// One failover of one recipe in one mode.
pub(crate) struct ScorecardRow {
    pub file: &'static str,
    pub mode: &'static str,
    pub failover: &'static str,
    defaults: Vec<ScoredOutcome>,
    recipe: Vec<ScoredOutcome>,
}

impl ScorecardRow {
    pub fn all() -> impl Iterator<Item = ScorecardRow> {
        let lines = TABLE.lines().skip(1);
        lines.map(|line| ScorecardRow::parse(line).expect("a test parses each row"))
    }

    fn parse(line: &'static str) -> Option<ScorecardRow> {
        let parse_cell = |cell: &str| -> Option<Vec<ScoredOutcome>> {
            cell.split(',').map(|word| word.parse().ok()).collect()
        };

        let mut cells = line.split('\t');
        Some(ScorecardRow {
            file: cells.next()?,
            mode: cells.next()?,
            failover: cells.next()?,
            defaults: parse_cell(cells.next()?)?,
            recipe: parse_cell(cells.next()?)?,
        })
    }

    /// Returns whether a workload that the program lacks is stuck with the recipe.
    pub(crate) fn has_unrelated_failure(&self, usage: &RecipeUse) -> bool {
        self.recipe.iter().any(|outcome| {
            let is_of_workload = matches!(
                outcome,
                ScoredOutcome::StuckWorker | ScoredOutcome::StuckSubscriber
            );
            is_of_workload && outcome.symptom_for(usage).is_none()
        })
    }

    pub fn result(&self, symptom: RecipeSymptom, usage: &RecipeUse) -> ScorecardResult {
        let scored = match symptom {
            RecipeSymptom::Stuck | RecipeSymptom::Unanswered => RecipeSymptom::Stuck,
            RecipeSymptom::RepeatedWrite => symptom,
        };
        let has_symptom = |outcomes: &[ScoredOutcome]| {
            outcomes
                .iter()
                .any(|outcome| outcome.symptom_for(usage) == Some(scored))
        };

        if has_symptom(&self.recipe) {
            ScorecardResult::Remains
        } else if has_symptom(&self.defaults) {
            ScorecardResult::Fixed
        } else {
            ScorecardResult::Absent
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::KnownLibrary;

    #[test]
    fn the_table_has_the_totals_of_the_published_page() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../reports/clients.md");
        let page = std::fs::read_to_string(path).unwrap();
        let is_ok = |outcomes: &[ScoredOutcome]| matches!(outcomes, [ScoredOutcome::Ok]);

        for file in KnownLibrary::all().filter_map(|library| library.recipe) {
            let rows: Vec<_> = ScorecardRow::all()
                .filter(|row| row.file == file.name)
                .collect();
            let by_default = rows.iter().filter(|row| is_ok(&row.defaults)).count();
            let with_recipe = rows.iter().filter(|row| is_ok(&row.recipe)).count();

            let start = format!("| [{}](", file.parse().header.title);
            let line = page.lines().find(|line| line.starts_with(&start)).unwrap();
            let totals = format!("| {by_default} of {0} | {with_recipe} of {0}", rows.len());
            assert!(line.contains(&totals), "{line} lacks {totals}");
        }
    }
}

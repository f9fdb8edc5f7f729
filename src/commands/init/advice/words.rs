//! The sentences of the advice, and the section of the report for each change.

use itertools::Itertools;
use rebound_batch::advice::client::RecipeAdvice;
use rebound_batch::advice::server::{Runbook, RunbookAction};
use rebound_recipes::RecipeExcerpt;

use super::change::ChangeCondition;
use super::runs::ScreeningCase;
use super::safety::{RemedyObjection, SafetyFindings};
use super::{ChangeInstructions, DrillAdvice, DrillRemedy, RecommendedChange, RemedyCost};
use crate::commands::init::harm::DrillHarm;
use crate::render::text::format::count;
use crate::render::text::row::{RowExplanation, RowFact, TrialRow};

impl ChangeCondition {
    pub(super) fn describe(&self) -> String {
        format!(
            "The harm and this remedy apply only if {}, which no input shows. Pass {} to settle that.",
            self.clause, self.input
        )
    }
}

fn describe_recipe(recipe: &RecipeAdvice) -> String {
    format!(
        "Build the clients as the recipe for {} shows; it states its price. A drill does not \
         know your own options or commands: keep each timeout above your longest blocking call, \
         and confirm the result with `rebound test`.",
        recipe.library
    )
}

impl RemedyObjection {
    /// Explains why the changes that `with` names are not recommended.
    pub(super) fn describe(&self, with: &str) -> String {
        format!("It improves with {with}, but {}.", self.clause())
    }

    fn clause(&self) -> String {
        let subject = |case: &ScreeningCase| match &case.extreme {
            Some((assumption, value)) => format!(
                "that is unsafe if {assumption} is not as assumed: with {value}, {}",
                case.drill.drill_name()
            ),
            None => case.drill.drill_name().to_owned(),
        };

        match self {
            Self::Unfinished(case) => format!("{} then has no firm answer", subject(case)),
            Self::Withheld(case, answers) => {
                let [before, after] = answers.map(DrillHarm::describe);
                format!(
                    "{} under a light load then {after}, whereas it now {before}",
                    subject(case)
                )
            }
            Self::Together(objection) => {
                format!("together with the earlier changes, {}", objection.clause())
            }
        }
    }
}

impl SafetyFindings {
    /// Describes one cost under a light load for each drill that has no `measured` one.
    pub(super) fn describe_light_costs(&self, measured: &[RemedyCost]) -> Vec<String> {
        let own = self.costs.iter().map(|cost| (cost, None));
        let joint = self.joint_costs.iter();
        let joint = joint.map(|cost| (cost, Some("the earlier changes".to_owned())));

        let mut sentences = Vec::new();
        for ((case, answers), others) in own
            .chain(joint)
            .unique_by(|((case, _), _)| case.drill.name())
        {
            let drill = case.drill.drill_name();
            if measured.iter().any(|cost| cost.drill == drill) {
                continue;
            }

            let extreme = case.extreme.as_ref().map(|(_, value)| value.to_string());
            let load = Some("a light load".to_owned());
            let conditions = [extreme, others, load].into_iter().flatten().join(" and ");
            let [before, after] = answers.map(DrillHarm::describe);
            sentences.push(format!(
                "With {conditions}, {drill} then {after}, whereas it now {before}."
            ));
        }
        sentences
    }
}

fn ask_for<'a>(inputs: impl Iterator<Item = &'a &'static str>) -> Option<String> {
    let inputs = inputs.unique().join(", and ");
    (!inputs.is_empty()).then(|| format!("A guessed library gets no advice: pass {inputs}."))
}

impl RecommendedChange {
    /// Returns all that a reader needs in order to make it, as one paragraph.
    fn details(&self) -> String {
        let instructions = match &self.instructions {
            ChangeInstructions::Runbook(runbook) => format!(
                "{} {} {} Cost: {}",
                runbook.purpose,
                runbook.preconditions.join(" "),
                runbook.steps.iter().join(" "),
                runbook.price
            ),
            ChangeInstructions::ClientRecipe(recipe) => describe_recipe(recipe),
        };
        self.condition.iter().chain([&instructions]).join(" ")
    }
}

impl DrillRemedy {
    pub(super) fn new(changes: Vec<RecommendedChange>, harm: DrillHarm) -> DrillRemedy {
        DrillRemedy {
            with: changes.iter().map(|change| &change.with).join(" and "),
            details: changes.iter().map(RecommendedChange::details).join(" "),
            harm,
            set: Vec::new(),
            costs: Vec::new(),
            costs_at_extremes: Vec::new(),
            untried_drills: Vec::new(),
            untried_assumptions: Vec::new(),
            is_partial: false,
            is_trade_off: false,
            is_withheld: false,
            changes,
        }
    }

    /// Returns the result of a search that rests on guesses. Null would mean that no change helps.
    pub(super) fn withheld(advice: &DrillAdvice) -> DrillRemedy {
        DrillRemedy {
            with: "no change".to_owned(),
            details: ask_for(advice.missing_inputs.iter()).unwrap_or_else(|| advice.describe()),
            is_withheld: true,
            ..DrillRemedy::new(Vec::new(), advice.harm)
        }
    }

    /// Returns a phrase such as "changes 1 and 2".
    fn numbers(&self) -> String {
        let noun = if self.changes.len() == 1 {
            "change"
        } else {
            "changes"
        };
        let mut numbers = self.changes.iter().map(|change| change.number);
        format!("{noun} {}", numbers.join(" and "))
    }

    fn effect(&self, drill: &str, before: DrillHarm, after: DrillHarm) -> String {
        format!(
            "{drill} {}. With {}, it {}.",
            before.describe(),
            self.numbers(),
            after.describe()
        )
    }
}

impl DrillAdvice {
    /// Asks for the inputs that the harms without a remedy lack.
    pub fn request_inputs(all: &[DrillAdvice]) -> Option<String> {
        let open = all.iter().filter(|advice| advice.recommended().is_none());
        ask_for(open.flat_map(|advice| &advice.missing_inputs))
    }

    /// Refers to the recommended changes, or reports that the search found none.
    pub fn describe(&self) -> String {
        let harm = self.worst;
        if let Some(remedy) = self.recommended() {
            let verb = if remedy.is_trade_off {
                "consider"
            } else {
                "make"
            };
            let mut text = format!(
                "Against the {harm}, {verb} {}: {}.",
                remedy.numbers(),
                remedy.with
            );
            if remedy.is_partial {
                text += " Its gain is partial.";
            }
            if remedy.is_trade_off {
                text += " It is a trade-off, so read its cost first.";
            }
            return text;
        }

        let result = match (&self.general_remedy, self.tried) {
            (Some(remedy), _) => remedy.clone(),
            (None, 0) => format!("No remedy was found for the {harm}."),
            (None, tried) => format!(
                "No remedy was found among {} for the {harm}.",
                count(tried as u64, "change")
            ),
        };
        [&result].into_iter().chain(&self.obstacle).join(" ")
    }
}

fn distinct_changes(all: &[DrillAdvice]) -> impl Iterator<Item = &RecommendedChange> {
    all.iter()
        .filter_map(DrillAdvice::recommended)
        .flat_map(|remedy| &remedy.changes)
        .unique_by(|change| change.number)
        .sorted_by_key(|change| change.number)
}

/// Returns the source code of the recommended recipes.
pub fn recipe_excerpts(all: &[DrillAdvice]) -> impl Iterator<Item = &RecipeExcerpt> {
    distinct_changes(all).flat_map(|change| match &change.instructions {
        ChangeInstructions::ClientRecipe(recipe) => recipe.excerpts.as_slice(),
        ChangeInstructions::Runbook(_) => &[],
    })
}

/// Returns a row for each recommended change, which every format renders as it does an explanation.
pub fn change_rows(all: &[DrillAdvice]) -> Vec<TrialRow> {
    let rows = distinct_changes(all).map(|change| TrialRow {
        name: format!("Change {}", change.number),
        explanations: vec![RowExplanation {
            title: change.with.clone(),
            evidence: facts(change, all),
            ..RowExplanation::default()
        }],
        ..TrialRow::default()
    });
    rows.collect()
}

/// Returns the changes for one drill, for the formats in which its row stands alone.
pub fn changes_for(drill: &str, all: &[DrillAdvice]) -> Vec<(&'static str, String)> {
    let mut of_drill = all.to_vec();
    of_drill.retain(|advice| advice.drill == drill);

    let mut details = Vec::new();
    for row in change_rows(&of_drill) {
        details.push((
            "change",
            format!("{}: {}", row.name, row.explanations[0].title),
        ));
        details.extend(row.facts().into_iter().map(|fact| (fact.label, fact.text)));
    }
    details
}

fn facts(change: &RecommendedChange, all: &[DrillAdvice]) -> Vec<RowFact> {
    let mut effects = Vec::new();
    let mut untried: Vec<&str> = Vec::new();
    for advice in all {
        if let Some(remedy) = advice.recommended()
            && remedy
                .changes
                .iter()
                .any(|candidate| candidate.number == change.number)
        {
            effects.push((
                "effect",
                remedy.effect(&advice.drill, advice.harm, remedy.harm),
            ));
            for cost in &remedy.costs {
                effects.push(("cost", remedy.effect(cost.drill, cost.before, cost.after)));
            }
            for cost in &remedy.costs_at_extremes {
                effects.push(("cost", cost.clone()));
            }
            untried.extend(&remedy.untried_drills);
            untried.extend(&remedy.untried_assumptions);
        }
    }

    let mut facts = Vec::new();
    if let Some(condition) = &change.condition {
        facts.push(RowFact::prose("if", condition));
    }
    for (label, text) in effects.iter().unique() {
        facts.push(RowFact::prose(label, text));
    }
    if !untried.is_empty() {
        let text = format!(
            "Its safety is not fully checked for {}.",
            untried.iter().unique().join(", ")
        );
        facts.push(RowFact::prose("note", &text));
    }

    facts.extend(match &change.instructions {
        ChangeInstructions::Runbook(runbook) => runbook_facts(runbook),
        ChangeInstructions::ClientRecipe(recipe) => {
            vec![RowFact::prose("step", &describe_recipe(recipe))]
        }
    });
    facts
}

fn runbook_facts(runbook: &Runbook) -> Vec<RowFact> {
    let mut facts = vec![
        RowFact::prose("price", &runbook.price),
        RowFact::prose("needs", &runbook.preconditions.join(" ")),
    ];

    for (number, step) in (1..).zip(&runbook.steps) {
        let mut heading = format!("{number}. {}:", step.on);
        let mut lines = Vec::new();
        for action in &step.actions {
            if let RunbookAction::Run { command } = action {
                lines.push(RowFact::command("run", command));
            } else if lines.is_empty() {
                heading += &format!(" {action}");
            } else {
                lines.push(RowFact::prose("then", &action.to_string()));
            }
        }
        facts.push(RowFact::prose("step", &heading));
        facts.extend(lines);
    }
    facts
}

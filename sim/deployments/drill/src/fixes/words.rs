//! The sentences of the advice.

use itertools::Itertools;
use rebound_advice::recipe::RecipeAdvice;
use rebound_recipes::RecipeExcerpt;
use rebound_trial::figures::FailoverFigures;

use super::runs::ScreeningCase;
use super::safety::{RemedyObjection, SafetyFindings};
use super::{
    AdviceObstacle, ChangeInstructions, DrillAdvice, DrillRemedy, RecommendedChange, RemedyCost,
};

fn describe_recipe(recipe: &RecipeAdvice) -> String {
    format!(
        "Build the clients as the recipe for {} shows; it states its price. A drill does not \
         know your own options or commands: keep each timeout above your longest blocking call, \
         and confirm the result with `rebound test`.",
        recipe.library
    )
}

impl AdviceObstacle {
    pub(super) fn describe(&self) -> String {
        match self {
            Self::NoFirmAnswer => {
                "Changes are tried only once the drill has a firm answer.".to_owned()
            }
            Self::NoModel => "The model cannot try changes for this drill.".to_owned(),
            Self::NotReproduced => {
                "It did not recur after the earlier changes, which may be luck.".to_owned()
            }
            Self::OverBudget => {
                "The search for fixes has used its budget. Try this drill alone, with --drill."
                    .to_owned()
            }
            Self::NoRoom { with } => {
                format!("Make the other changes first, and run the drills again to check {with}.")
            }
            Self::Unsafe { with, objection } => {
                format!("It improves with {with}, but {}.", objection.clause())
            }
        }
    }
}

impl RemedyObjection {
    fn clause(&self) -> String {
        let subject = |case: &ScreeningCase| match &case.extreme {
            Some((assumption, value)) => format!(
                "that is unsafe if {assumption} is not as assumed: with {value}, {}",
                case.drill.name()
            ),
            None => case.drill.name().to_owned(),
        };

        match self {
            Self::Unfinished(case) => format!("{} then has no firm answer", subject(case)),
            Self::Withheld(case, answers) => {
                format!("{} then {}", subject(case), answers[1].describe())
            }
        }
    }
}

impl SafetyFindings {
    /// Describes the first wrong assumption with which the changes would keep the service down.
    pub(super) fn describe_grave_cost(&self) -> Option<String> {
        self.costs.iter().find_map(|(case, [before, after])| {
            let (_, value) = case.extreme.as_ref()?;
            let is_grave = after.outage().needs_repair() && !before.outage().needs_repair();
            let drill = case.drill.name();
            is_grave.then(|| format!("With {value}, {drill} then {}.", after.describe_outage()))
        })
    }

    /// Describes one cost under a light load for each drill that has no `measured` one.
    pub(super) fn describe_light_costs(&self, measured: &[RemedyCost]) -> Vec<String> {
        let mut sentences = Vec::new();
        for (case, answers) in self.costs.iter().unique_by(|(case, _)| case.drill.name()) {
            let drill = case.drill.name();
            if measured.iter().any(|cost| cost.drill == drill) {
                continue;
            }

            let [before, after] = answers.each_ref().map(FailoverFigures::describe);
            sentences.push(match &case.extreme {
                Some((_, value)) => {
                    format!("With {value}, {drill} then {after}. Without the change, it {before}.")
                }
                None => format!("In one run under a light load, {drill} then {after}."),
            });
        }
        sentences
    }
}

fn ask_for(inputs: &[&str]) -> Option<String> {
    let inputs = inputs.iter().unique().join(", and ");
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
                runbook.abridged_steps(&[]).iter().join(" "),
                runbook.price
            ),
            ChangeInstructions::ClientRecipe(recipe) => describe_recipe(recipe),
        };
        self.condition.iter().chain([&instructions]).join(" ")
    }
}

impl DrillRemedy {
    pub(super) fn new(changes: Vec<RecommendedChange>, harm: FailoverFigures) -> DrillRemedy {
        DrillRemedy {
            with: changes.iter().map(|change| &change.with).join(" and "),
            details: changes.iter().map(RecommendedChange::details).join(" "),
            harm,
            changes,
            ..DrillRemedy::default()
        }
    }

    /// Returns the result of a search that rests on guesses. Null would mean that no change helps.
    pub(super) fn withheld(advice: &DrillAdvice) -> DrillRemedy {
        DrillRemedy {
            with: "no change".to_owned(),
            details: ask_for(&advice.missing_inputs)
                .or(advice.describe())
                .unwrap_or_default(),
            is_withheld: true,
            ..DrillRemedy::new(Vec::new(), advice.harm.clone())
        }
    }

    /// Returns a phrase such as "changes 1 and 2".
    pub(super) fn numbers(&self) -> String {
        let noun = if self.changes.len() == 1 {
            "change"
        } else {
            "changes"
        };
        let mut numbers = self.changes.iter().map(|change| change.number);
        format!("{noun} {}", numbers.join(" and "))
    }

    pub(super) fn describe_without_recipe(&self) -> Option<String> {
        let outage = self.without_recipe.as_ref()?.describe_outage();
        Some(format!("If you cannot follow the recipe, it {outage}."))
    }

    fn effect(&self, drill: &str, after: &FailoverFigures) -> String {
        let changes = match self.changes.last().map(|change| change.number) {
            Some(2) => "changes 1 and 2".to_owned(),
            Some(last @ 3..) => format!("changes 1 to {last}"),
            Some(_) | None => self.numbers(),
        };
        format!("With {changes}, {drill} {}.", after.describe())
    }
}

impl DrillAdvice {
    /// Refers to the recommended changes, or else says why the most promising one is not among them.
    pub fn describe(&self) -> Option<String> {
        let Some(remedy) = self.recommended() else {
            return self.obstacle.as_ref().map(AdviceObstacle::describe);
        };

        let verb = if remedy.is_trade_off {
            "consider"
        } else {
            "make"
        };
        let mut text = format!(
            "Against the {}, {verb} {}: {}.",
            self.worst,
            remedy.numbers(),
            remedy.with
        );
        if remedy.is_partial {
            text += " Its gain is partial.";
        }
        if remedy.is_trade_off {
            text += " It is a trade-off, so read its cost first.";
        }
        Some(text)
    }
}

/// Returns the recommended changes, in order.
pub fn distinct_changes<'a>(
    all: impl IntoIterator<Item = &'a DrillAdvice>,
) -> impl Iterator<Item = &'a RecommendedChange> {
    all.into_iter()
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

impl RecommendedChange {
    /// Returns the labelled sentences that precede its steps: its conditions, effects and costs.
    pub fn account(&self, all: &[DrillAdvice]) -> Vec<(&'static str, String)> {
        let uses = all
            .iter()
            .filter_map(|advice| Some((advice, advice.recommended()?)))
            .filter(|(_, remedy)| {
                remedy
                    .changes
                    .iter()
                    .any(|change| change.number == self.number)
            })
            .collect_vec();

        let mut facts = Vec::new();
        if let Some(condition) = &self.condition {
            facts.push(("if", condition.clone()));
        }
        if uses.iter().any(|(_, remedy)| remedy.has_unknowns) {
            let text = "The figures and the steps hold only if the report's unknowns are harmless.";
            facts.push(("if", text.to_owned()));
        }
        for (advice, remedy) in &uses {
            let effect = remedy.effect(&advice.drill, &remedy.harm);
            facts.push((
                "effect",
                format!("{effect} Today it {}.", advice.harm.describe()),
            ));
            if let Some(text) = remedy.describe_without_recipe() {
                facts.push(("effect", text));
            }
        }

        // Every use of a change has the costs of its first one.
        if let Some((_, remedy)) = uses.first() {
            for cost in &remedy.costs {
                let effect = remedy.effect(cost.drill, &cost.after);
                let scope = cost.position.map_or(String::new(), |position| {
                    format!(" That is for --position {position}; its worst case does not grow.")
                });
                facts.push((
                    "cost",
                    format!("{effect} Before, it {}.{scope}", cost.before.describe()),
                ));
            }
            for cost in &remedy.costs_at_extremes {
                facts.push(("cost", cost.clone()));
            }

            let untried = remedy
                .untried_drills
                .iter()
                .chain(&remedy.untried_assumptions)
                .join(", ");
            if !untried.is_empty() {
                facts.push((
                    "note",
                    format!("Its safety is not fully checked for {untried}."),
                ));
            }
        }

        match &self.instructions {
            ChangeInstructions::Runbook(runbook) => {
                facts.push(("price", runbook.price.clone()));
                facts.extend(
                    runbook
                        .preconditions
                        .iter()
                        .map(|text| ("needs", text.clone())),
                );
            }
            ChangeInstructions::ClientRecipe(recipe) => {
                facts.push(("step", describe_recipe(recipe)))
            }
        }
        facts.into_iter().unique().collect()
    }
}

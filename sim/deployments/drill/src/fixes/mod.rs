//! The conclusion of the drills: a few changes that reduce a harm, each with its price.
//!
//! [`rebound_advice`] has the remedies, the search and the rule. The modules here supply the symptoms
//! of a drill, and the runs that screen and confirm a change.

mod change;
mod experiment;
mod fix;
mod fix_text;
mod procedure;
mod restart_policy;
mod runs;
mod safety;
mod screening;
mod search;
mod stages;
mod symptoms;
mod words;

use rebound_advice::recipe::RecipeAdvice;
use rebound_advice::rule::HarmKind;
use rebound_advice::steps::Runbook;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};

use crate::outcome::DrillOutcome;
pub use procedure::{ChangeProcedure, FixedDrill};
use safety::RemedyObjection;
pub use stages::ReportSearch;
pub use words::{distinct_changes, recipe_excerpts};

/// A harm and its remedy.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillAdvice {
    /// The kind of harm.
    worst: HarmKind,
    /// The drill that does it.
    pub drill: String,
    /// Its answer.
    harm: FailoverFigures,
    /// The number of changes that were tried.
    tried: usize,
    /// Those changes, as phrases that follow "with".
    tried_changes: Vec<String>,
    /// The best of them. Null if none helped, unless it `is_withheld`.
    remedy: Option<DrillRemedy>,
    /// The reason why the most promising change is not the remedy, or why none was tried.
    #[schemars(with = "Option<String>")]
    obstacle: Option<AdviceObstacle>,
    /// The inputs that would allow further changes, or settle the condition of a recommended one.
    missing_inputs: Vec<&'static str>,
}

/// The reason why a harm has no remedy. `with` names the changes that helped.
#[derive(Clone)]
enum AdviceObstacle {
    NoFirmAnswer,
    NoModel,
    /// The harm did not recur with the earlier changes, although none acts on its cause.
    NotReproduced,
    OverBudget,
    NoRoom {
        with: String,
    },
    Unsafe {
        with: String,
        objection: RemedyObjection,
    },
}

impl Serialize for AdviceObstacle {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.describe().serialize(serializer)
    }
}

/// One change or several, and their measured effect.
#[derive(Clone, Default, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillRemedy {
    /// The changes, as a phrase that follows "with".
    with: String,
    /// Their meaning and their cost, as sentences.
    details: String,
    /// The drill's answer after these changes and all with lower numbers.
    harm: FailoverFigures,
    /// That answer without the recipe among these changes, if the others help by themselves.
    #[serde(skip_serializing_if = "Option::is_none")]
    without_recipe: Option<FailoverFigures>,
    /// The values of `--set` that are part of those changes.
    set: Vec<String>,
    /// The drills that get worse.
    costs: Vec<RemedyCost>,
    /// The same under a light load, such as at the extremes of assumptions, as sentences.
    costs_at_extremes: Vec<String>,
    /// The drills that cannot show its cost, because they have no firm answer.
    untried_drills: Vec<&'static str>,
    /// The assumptions with an extreme at which it could not be tried.
    untried_assumptions: Vec<&'static str>,
    /// True if half of the harm or more remains.
    is_partial: bool,
    /// True if it adds a harm that the reader must weigh against its gain.
    is_trade_off: bool,
    /// True if its figures hold only if the unknowns of the drill are harmless.
    has_unknowns: bool,
    /// The sentences without which its brief form would be unsafe to follow.
    #[serde(skip)]
    cautions: Vec<String>,
    /// True if an earlier harm has the same remedy, and has stated its cost.
    #[serde(skip)]
    is_repeated: bool,
    /// True if it changes nothing, because no change was found for a guessed library or guessed settings.
    is_withheld: bool,
    /// The instructions for each change.
    changes: Vec<RecommendedChange>,
}

/// The answers of another drill without and with a remedy.
#[derive(Clone, Serialize, JsonSchema)]
struct RemedyCost {
    /// The drill's name.
    drill: &'static str,
    /// Present if only this position gets worse, and the drill's worst case does not.
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<usize>,
    /// Its answer with only the earlier changes.
    before: FailoverFigures,
    /// Its answer after the change.
    after: FailoverFigures,
}

/// A change with its instructions.
#[derive(Clone, Serialize, JsonSchema)]
pub struct RecommendedChange {
    /// Its number in the report, from 1. Several remedies can share a change.
    pub number: usize,
    /// A phrase that follows "with".
    pub with: String,
    /// The guess on which it depends, as sentences. Null if the inputs show that it applies.
    condition: Option<String>,
    /// True if it is a trade-off, or part of one. Such changes come last.
    pub is_optional: bool,
    #[serde(flatten)]
    pub instructions: ChangeInstructions,
    #[serde(skip)]
    needs_order: bool,
    /// The drill for which it was found.
    #[serde(skip)]
    drill: FailoverKind,
}

#[derive(Clone, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ChangeInstructions {
    Runbook(Runbook),
    ClientRecipe(RecipeAdvice),
}

impl DrillAdvice {
    fn recommended(&self) -> Option<&DrillRemedy> {
        self.remedy.as_ref().filter(|remedy| !remedy.is_withheld)
    }

    pub fn awaits_firm_answer(&self) -> bool {
        matches!(self.obstacle, Some(AdviceObstacle::NoFirmAnswer))
    }

    pub fn is_for_loss(&self) -> bool {
        self.worst == HarmKind::Loss
    }
}

/// One harm of one drill.
#[derive(Copy, Clone)]
struct AdviceTarget<'a> {
    kind: HarmKind,
    row: &'a DrillOutcome,
    harm: &'a FailoverFigures,
}

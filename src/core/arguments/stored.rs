//! Handling of saved results that another version of the model may have produced.

use std::sync::Arc;

use rebound_batch::Error;
use rebound_batch::stored::CheckpointScenarioRef;
use rebound_sim::scenario::Plan;

use crate::library::BuiltInScenario;
use crate::output::print_message;
use crate::render::text::format::model_notice;

/// Warns if `subject`, a result of model version `model`, is not from the current version.
pub fn warn_if_other_model(subject: &str, model: &str) {
    if let Some(notice) = model_notice(model) {
        print_message(&format!("{subject} {notice}"));
    }
}

/// Looks for a checkpoint's scenario at its path and in the built-in library.
///
/// A missing or edited scenario only gets a warning, because the finished seeds are still valid.
pub fn find_scenario(scenario: CheckpointScenarioRef<'_>) -> Result<Option<Arc<Plan>>, Error> {
    if scenario.has_programs() {
        return Ok(None);
    }
    let error = match scenario.load() {
        Ok(plan) => return Ok(Some(plan)),
        Err(error) => error,
    };
    let built_in = BuiltInScenario::find(scenario.name).and_then(|built_in| built_in.load().ok());
    let built_in = built_in.and_then(|plan| scenario.apply_overrides(&plan).ok());
    let plan = built_in.filter(|plan| scenario.matches(plan));
    if plan.is_none() && !scenario.path.is_empty() {
        print_message(&format!(
            "{error}; the figures are complete, but replay commands need the original scenario"
        ));
    }
    Ok(plan.map(Arc::new))
}

//! The sentences for annotations and diagnoses.

mod annotations;

use rebound_scenario::scenario::Plan;

/// Words the facts of a run, with the names of its plan.
#[derive(Copy, Clone)]
pub struct Wording<'a>(pub &'a Plan);

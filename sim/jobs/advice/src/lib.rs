//! All advice that Rebound gives. This crate is internal to Rebound, and has no stable API.
//!
//! 1. `symptom` collects the typed causes of one harm, and the clients that suffered it.
//! 2. `table` has one row for each `remedy`. A row that addresses a symptom is fitted to the
//!    scenario as a `change`.
//! 3. `search` screens and confirms the changes, and `rule` decides whether one is offered.
//! 4. `fix` is that search on one scenario, for `run`, `sweep` and `compare --suggest`. The drills
//!    of `rebound-drill` use the same search with runs of their own.
//! 5. `report` has the stored result, and `steps` the instructions for an operator.
//!
//! `programs` has the advice of `rebound test`, which cannot rerun a changed program.

mod adverse;
pub mod change;
pub mod client_sentences;
pub mod fix;
pub mod patch;
pub mod programs;
pub mod recipe;
mod release;
pub mod remedy;
pub mod report;
pub mod rule;
pub mod search;
mod setting_edit;
pub mod steps;
pub mod symptom;
pub mod table;
mod timeline;

//! The drills of one deployment, behind `rebound drill` and `rebound init`.
//! This crate is internal to Rebound, and has no stable API.
//!
//! 1. `preparation` selects the drills, which `rehearsal` builds with `rebound-import`.
//!    `own_start` starts the files as they are, on a real server.
//! 2. `batch` runs a `sample` of each. Its `outcome` has the figures, the `cause` and the `evidence`.
//!    `avoidance` finds the harms that no setting prevents.
//!    Servers that differ take `turns` as the primary, and a `control` run has no fault.
//!    `worse_case` tries the ends of the facts that are only assumed.
//! 3. `risk` joins the drills that have one cause, and ranks them by harm.
//! 4. `fixes` runs the search of `rebound-advice` for each risk, on top of the earlier changes.
//! 5. `sensitivity` varies the assumptions.
//!
//! `baseline` compares the rows and the defects of the files with earlier results.

pub mod acceptance;
mod avoidance;
pub mod baseline;
pub mod batch;
pub mod cause;
pub mod control;
mod estimate;
pub mod evidence;
pub mod exceeded_limit;
pub mod fixes;
mod libraries;
pub mod outcome;
pub mod own_start;
pub mod preparation;
pub mod rehearsal;
pub mod risk;
pub mod sample;
pub mod sensitivity;
pub mod settings;
pub mod started_scripts;
mod turns;
mod worse_case;

//! The drills of one deployment, behind `rebound drill` and `rebound init`.
//! This crate is internal to Rebound, and has no stable API.
//!
//! 1. `preparation` selects the drills, which `rehearsal` builds with `rebound-import`.
//! 2. `batch` runs a `sample` of each. Its `outcome` has the `harm`, the `cause` and the `evidence`.
//!    Servers that differ take `turns` as the primary, and a `control` run has no fault.
//! 3. `risk` joins the drills that have one cause, and ranks them by harm.
//! 4. `fixes` runs the search of `rebound-advice` for each risk, on top of the earlier changes.
//! 5. `sensitivity` varies the assumptions.
//!
//! `baseline` compares the rows and the defects of the files with earlier results.

#[doc(hidden)]
pub mod baseline;
#[doc(hidden)]
pub mod batch;
#[doc(hidden)]
pub mod cause;
#[doc(hidden)]
pub mod control;
mod estimate;
#[doc(hidden)]
pub mod evidence;
#[doc(hidden)]
pub mod exceeded_limit;
#[doc(hidden)]
pub mod fixes;
mod guess;
#[doc(hidden)]
pub mod harm;
#[doc(hidden)]
pub mod outcome;
#[doc(hidden)]
pub mod preparation;
#[doc(hidden)]
pub mod rehearsal;
mod released_names;
#[doc(hidden)]
pub mod risk;
#[doc(hidden)]
pub mod sample;
#[doc(hidden)]
pub mod sensitivity;
#[doc(hidden)]
pub mod settings;
mod turns;

//! The failover trial: a deployment, a failover and some clients give figures.
//!
//! `rebound test` varies the program, and `rebound init` the settings. Both take these stages:
//!
//! 1. `catalogue` gives the steps of a failover at a `site`.
//! 2. `measure` has the scenario executed, and `observation` collects what the run shows. If an
//!    outage lasts as long as its fault, `prolong` gives a second scenario with a longer fault.
//! 3. `judge` turns the `figures` and the user's `limits` into a result.
//!
//! `benchmark` varies the servers, and compares their figures instead of judging them.
//!
//! This crate executes nothing itself. It is internal to Rebound, and has no stable API.

#[doc(hidden)]
pub mod benchmark;
#[doc(hidden)]
pub mod catalogue;
#[doc(hidden)]
pub mod figures;
#[doc(hidden)]
pub mod judge;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod measure;
#[doc(hidden)]
pub mod observation;
#[doc(hidden)]
pub mod on_request;
mod prolong;
#[doc(hidden)]
pub mod request_site;
#[doc(hidden)]
pub mod rhythm;
#[doc(hidden)]
pub mod rollout;
#[doc(hidden)]
pub mod site;
mod steps;
mod undo;

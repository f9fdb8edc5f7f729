//! The failover trial: a deployment, a failover and some clients give figures.
//!
//! `rebound test` varies the program, and `rebound init` the settings. Both take these stages:
//!
//! 1. `catalogue` gives the steps of a failover at a `site`, which may be on a managed `platform`.
//! 2. `measure` has the scenario executed, and `observation` collects what the run shows. If an
//!    outage lasts as long as its fault, `prolong` gives a second scenario with a longer fault.
//! 3. `whole_run` collects the `facts`, whose `figures` come from a `tally` and show its `harm`.
//!    `output` adds the messages that the fault has added to a program's output.
//! 4. `judge` turns the facts and the user's `limits` into a result. Read it first.
//! 5. `growth` compares the figures of a row with those of a baseline.
//!
//! `on_request` collects the same facts for each failover that a test asks for. `benchmark` varies
//! the servers, and compares the figures of the runs that the judge accepts as measurements.
//! `fitness` lists the settings that a server needs in order to succeed its primary.
//!
//! This crate executes nothing itself. It is internal to Rebound, and has no stable API.

#[doc(hidden)]
pub mod benchmark;
#[doc(hidden)]
pub mod catalogue;
#[doc(hidden)]
pub mod churn;
#[doc(hidden)]
pub mod database_change;
#[doc(hidden)]
pub mod facts;
#[doc(hidden)]
pub mod features;
#[doc(hidden)]
pub mod figures;
#[doc(hidden)]
pub mod fitness;
#[doc(hidden)]
pub mod growth;
#[doc(hidden)]
pub mod harm;
#[doc(hidden)]
pub mod judge;
#[doc(hidden)]
pub mod late_errors;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod measure;
#[doc(hidden)]
pub mod observation;
#[doc(hidden)]
pub mod on_request;
#[doc(hidden)]
pub mod output;
#[doc(hidden)]
pub mod paired;
mod pauses;
#[doc(hidden)]
pub mod platform;
mod prolong;
#[doc(hidden)]
pub mod request_site;
#[doc(hidden)]
pub mod rhythm;
#[doc(hidden)]
pub mod rollout;
#[doc(hidden)]
pub mod site;
#[doc(hidden)]
pub mod stall;
mod steps;
mod struck_sentinel;
#[doc(hidden)]
pub mod successor;
#[doc(hidden)]
pub mod tally;
#[doc(hidden)]
pub mod whole_run;
mod wire;

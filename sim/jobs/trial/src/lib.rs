//! The failover trial: a deployment, a failover and some clients give figures.
//!
//! `rebound test` varies the program, and `rebound drill` the settings. Both take these stages:
//!
//! 1. `catalogue` gives the steps of a failover at a `site`, which may be on a managed `platform`.
//! 2. `measure` has the scenario executed, and `observation` collects what the run shows. If an
//!    outage lasts as long as its fault, `prolong` gives a second scenario with a longer fault.
//! 3. `whole_run` collects the `facts`, whose `figures` come from a `tally` and show its `harm`.
//!    `output` adds the messages that the fault has added to a program's output.
//! 4. `judge` turns the facts and the user's `limits` into a result. Read it first.
//! 5. `growth` compares the figures of a row with those of a baseline.
//!
//! `comparison` compares the same seeds before and after any change, by the one rule of `chance`.
//! `on_request` collects the same facts for each failover that a test asks for. `benchmark` varies
//! the servers, and compares the figures of the runs that the judge accepts as measurements.
//! `fitness` has the table of settings, and says which differences make a server unfit to take over.
//!
//! This crate executes nothing itself. It is internal to Rebound, and has no stable API.

mod answer;
pub mod benchmark;
pub mod catalogue;
pub mod chance;
pub mod churn;
pub mod comparison;
pub mod database_change;
pub mod facts;
pub mod features;
pub mod figures;
pub mod fitness;
pub mod growth;
mod harm;
pub mod judge;
pub mod lasting;
pub mod limits;
pub mod measure;
pub mod observation;
pub mod on_request;
pub mod output;
pub mod paired;
mod pauses;
pub mod platform;
pub mod prolong;
pub mod request_site;
pub mod rhythm;
pub mod rollout;
pub mod site;
pub mod stall;
pub mod steps;
mod struck_sentinel;
pub mod successor;
pub mod tally;
pub mod whole_run;
mod wire;

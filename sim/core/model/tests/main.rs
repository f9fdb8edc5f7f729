//! Integration tests of the model: whole runs of scenarios.

mod allocations;
mod causes;
mod cluster_bus;
mod defects;
mod determinism;
mod growth;
mod harms;
mod healthy;
mod isolated_server;
mod orchestration;
mod patches;
mod phases;
#[path = "../../../../tests/sampling/mod.rs"]
mod sampling;
mod scenarios;
mod sentinels;
mod server_errors;
mod truth;
mod world;
mod zones;

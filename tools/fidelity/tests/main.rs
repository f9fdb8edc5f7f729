//! Integration tests of the model against recordings of real servers, and of the program.

#[path = "../../../tests/releases/mod.rs"]
mod archives;
mod cli;
mod folder;
mod recorded;
mod recorded_cluster;
mod recorded_sentinels;
#[path = "../../../tests/sampling/mod.rs"]
mod sampling;

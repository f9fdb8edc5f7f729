//! Integration tests of the model against observations and recordings of real servers.

#[path = "../../../tests/cases/mod.rs"]
mod cases;
mod false_rejections;
mod folder;
mod recorded;
mod recorded_cluster;
mod recorded_sentinels;

//! Integration tests of the model against observations and recordings of real servers.

mod false_rejections;
mod folder;
mod recorded;
mod recorded_cluster;
mod recorded_sentinels;
#[path = "../../../../tests/sampling/mod.rs"]
mod sampling;

//! Integration tests of stories.

mod allocations;
mod large_cluster;
mod sentences;

//! The changes that Rebound recommends.

pub mod recipe;
pub mod server;

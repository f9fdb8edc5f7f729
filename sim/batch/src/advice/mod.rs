//! All advice that Rebound gives.
//!
//! - [`client`] chooses the remedy for each cause of a program's failure.
//! - [`recipe`] has the tested source files that apply those remedies in each library.
//! - [`server`] has the changes to a deployment, with the steps that apply them.

pub mod client;
pub mod recipe;
pub mod server;

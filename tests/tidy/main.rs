//! Repository rules from CONTRIBUTING.md that clippy and the link checker cannot enforce.
//!
//! Each module enforces one rule, and tests that its own check can fail.

// `syn` and `pulldown-cmark` have large enums, of which these tests need a few variants.
#![allow(clippy::wildcard_enum_match_arm)]

mod complaint;
mod cycles;
mod features;
mod fragments;
mod layers;
mod links;
mod manifests;
mod modules;
mod pages;
mod paths;
mod repository;
#[cfg(unix)]
mod steps;
mod writer;

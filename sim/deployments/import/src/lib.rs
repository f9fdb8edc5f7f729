//! The readers behind `rebound init`, which turn a deployment's files into a failover scenario.
//! This crate is internal to Rebound, and has no stable API.
//!
//! `collect` can ask a running deployment for further inputs. Then there are three stages:
//!
//! 1. `files` recognises and parses each input, and follows containers to their processes.
//! 2. `deployment` merges those into servers, Sentinels and a topology.
//! 3. `drill` adds clients and the steps of a drill.
//!
//! `own_start` describes the same processes with their own settings and addresses, for real servers.
//! `changes` leads back from a recommended change to an edit of the inputs.
//!
//! The inputs hold passwords. A value is therefore copied or quoted only if its setting is known to
//! be harmless or it is masked, and an error about a line never quotes the line.

mod catalog;
pub mod changes;
pub mod collect;
pub mod concern;
pub mod defect;
pub mod deployment;
mod directive;
pub mod drill;
pub mod files;
mod library;
mod network;
pub mod notes;
pub mod options;
pub mod own_start;
pub mod process;
pub mod report;
pub mod scripts;
pub mod source;
mod template;
pub mod variation;

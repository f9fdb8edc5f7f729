//! Runs real server processes as the nodes and Sentinels of a simulated scenario.
//!
//! [`deployment`] implements the world's interface. It moves bytes between the simulated network and
//! each server's kernel ([`links`], [`clients`]). It watches the servers from outside ([`admin`],
//! [`log`], [`monitor`]) and derives the events that the checks need ([`ledger`]).

mod addresses;
mod admin;
mod affinity;
mod binary;
mod blocked_pops;
mod clients;
mod command_table;
mod comparison;
mod config;
mod deployment;
mod directory;
mod disk_faults;
mod durability;
mod exercise;
mod final_state;
mod inspection;
mod keyspace;
mod ledger;
mod links;
mod log;
mod monitor;
mod operator;
mod padding;
mod safety;
mod sanitizer;
mod server;
mod status;
mod stream_arrivals;
mod turn;
mod values;
mod warm_up;

pub(crate) use binary::VerifiedBinarySet;

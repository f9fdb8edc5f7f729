//! The conformance cases of real servers, as tests of the model: each was observed on real
//! servers of the versions named, or read in their source.

mod blocked;
mod catalogue;
mod cluster;
mod connections;
mod faults;
mod gates;
mod handover;
mod keyspace;
mod loading;
mod orders;
mod redis;
mod remedies;
mod resynchronization;
mod scripts;
mod shutdown;
mod states;
mod surprises;
mod unblocking;
mod versions;
mod wait;

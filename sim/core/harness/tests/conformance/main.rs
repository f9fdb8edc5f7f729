//! Conformance cases as tests of the model. Each was observed on real servers of the named
//! versions, or taken from their source.

mod blocked;
mod catalogue;
mod cluster;
mod connections;
mod faults;
mod full_resync;
mod gates;
mod good_replicas;
mod handover;
mod keyspace;
mod loading;
mod orders;
mod persistence;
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

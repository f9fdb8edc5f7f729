//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs report`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("report");

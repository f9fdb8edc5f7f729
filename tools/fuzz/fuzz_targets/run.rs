//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs run`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("run");

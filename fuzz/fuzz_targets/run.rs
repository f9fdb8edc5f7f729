//! `cargo fuzz run --features programs run`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("run");

//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs deployment`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("deployment");

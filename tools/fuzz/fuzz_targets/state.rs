//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs state`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("state");

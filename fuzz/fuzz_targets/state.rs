//! `cargo fuzz run --features programs state`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("state");

//! `cargo fuzz run --features programs deployment`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("deployment");

//! `cargo fuzz run --features programs schedule`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("schedule");

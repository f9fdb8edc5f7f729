//! `cargo fuzz run --features programs history`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("history");

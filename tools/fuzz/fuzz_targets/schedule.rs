//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs schedule`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("schedule");

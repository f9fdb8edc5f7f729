//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs history`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("history");

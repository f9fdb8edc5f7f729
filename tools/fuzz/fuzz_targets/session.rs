//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs session`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("session");

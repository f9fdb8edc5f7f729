//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs recording`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("recording");

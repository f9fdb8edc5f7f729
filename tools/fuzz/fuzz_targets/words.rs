//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs words`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("words");

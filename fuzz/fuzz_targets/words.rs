//! `cargo fuzz run --features programs words`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("words");

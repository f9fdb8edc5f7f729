//! `cargo fuzz run session`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("session");

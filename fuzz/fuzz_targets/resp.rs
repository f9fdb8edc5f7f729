//! `cargo fuzz run --features programs resp`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("resp");

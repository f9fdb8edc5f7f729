//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs resp`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("resp");

//! `cargo fuzz run --fuzz-dir tools/fuzz --features programs scenario`

#![cfg_attr(fuzzing, no_main)]

rebound_fuzz::program!("scenario");

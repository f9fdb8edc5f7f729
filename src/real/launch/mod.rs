//! Turns the options for real servers, scripts and programs into launchers.

pub mod programs;
mod scripts;
pub mod servers;
pub mod variables;

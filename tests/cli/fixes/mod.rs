//! End-to-end tests of the fix that `run` and `sweep` give for their main finding.

mod bouncing;
mod holdout;

//! `--trace-hash`, which names the run that a command is meant to repeat.

use clap::Args;
use rebound_batch::verify::RunSpec;

use super::architecture::split_hash;
use super::real::REAL_INPUTS;
use crate::exit::Failure;

/// The run that a command is meant to repeat.
#[derive(Args, Clone, Default)]
pub struct TraceHashArgument {
    /// Warn, and name the inputs that differ, unless the run has this trace; `test` prints it
    #[arg(long, value_name = "HASH", value_parser = parse_hash, help_heading = super::programs::HEADING)]
    trace_hash: Option<String>,
}

fn parse_hash(text: &str) -> Result<String, &'static str> {
    let (digits, _) = split_hash(text);
    if (8..=32).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        Ok(text.to_ascii_lowercase())
    } else {
        Err("expected 8 to 32 hexadecimal digits")
    }
}

impl TraceHashArgument {
    pub fn is_given(&self) -> bool {
        self.trace_hash.is_some()
    }

    /// Warns if the option names another run. It executes any programs that `case` has not recorded.
    pub fn verify(&self, case: &RunSpec) -> Result<(), Failure> {
        if self.is_given() {
            self.compare(case)?;
        }
        Ok(())
    }

    /// Like [`verify`](Self::verify), but without the option it uses the records beside the scenario.
    /// Returns a sentence with the result, or `None` if no saved run is known.
    pub fn compare(&self, case: &RunSpec) -> Result<Option<String>, Failure> {
        if !self.is_given() && case.plan.programs().is_none() {
            return Ok(None);
        }
        let real = REAL_INPUTS.require("--trace-hash")?;
        real.compare_with_saved_run(case, self.trace_hash.as_deref())
    }
}

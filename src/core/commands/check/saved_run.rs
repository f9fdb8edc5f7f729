//! `check --trace-hash`, with which a report's `keep` command notices that it keeps another run.

use rebound_batch::saved_seed;
use rebound_batch::verify::RunSpec;

use super::Arguments;
use crate::exit::Failure;

/// Executes the saved run, and warns if it has another trace than the option names.
pub fn verify(arguments: &Arguments) -> Result<(), Failure> {
    if !arguments.trace.is_given() {
        return Ok(());
    }

    let misuse =
        || Failure::usage("--trace-hash: expected one scenario that `rebound test` has saved");
    let [path] = &arguments.paths[..] else {
        return Err(misuse());
    };
    let (plan, version) = arguments.target.load(path)?;
    let (seed, _) = saved_seed::read(&plan).ok_or_else(misuse)?;

    let plan = arguments.programs.apply(plan)?;
    arguments.trace.verify(&RunSpec::new(plan, version, seed))
}

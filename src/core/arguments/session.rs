//! Recognition of client traffic recorded by `rebound serve --record`, in place of a scenario.

use std::path::Path;

use rebound_batch::verify::RunSpec;

use crate::exit::Failure;
use crate::writer::read_head;

/// Returns whether `path` starts like a session file of any version. Pipes are not inspected,
/// because that would consume their bytes.
pub fn is_session(path: &Path) -> bool {
    if !path.is_file() {
        return false;
    }
    let compact: String = read_head(path, 400).split_whitespace().collect();
    compact.starts_with(r#"{"schema":"rebound.session/"#)
}

/// Returns the error for using `feature` on the session at `path`.
pub fn needs_scenario(path: &str, feature: &str) -> Failure {
    Failure::usage(format!(
        "{path} is a recorded session, which only run, replay, report and tui can show, \
         unchanged: {feature} needs a scenario"
    ))
}

/// Fails if `case` is a session, because `feature` needs a scenario.
pub fn reject(case: &RunSpec, feature: &str) -> Result<(), Failure> {
    match case.plan.session() {
        Some(_) => Err(needs_scenario(&case.plan.path, feature)),
        None => Ok(()),
    }
}

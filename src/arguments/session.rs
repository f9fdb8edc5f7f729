//! Loading of client traffic recorded by `rebound serve --record`, in place of a scenario.

use std::path::Path;

use rebound_batch::files;
use rebound_batch::verify::RunSpec;
use rebound_serve::{ClientRecordingFile, RealClientRecording, WireTrafficReport};
use rebound_sim::results::MODEL;
use rebound_sim::scenario::quoted;

use crate::exit::Failure;
use crate::output::print_message;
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

/// Converts a session into a run whose replay commands name `file`. Returns `None` if the servers
/// do not repeat their recorded replies.
pub fn to_case(session: RealClientRecording, file: &str) -> Option<(RunSpec, WireTrafficReport)> {
    let seed = session.setting.seed;
    let version = session.setting.version;
    let (plan, wire) = session.judge(file)?;
    let case = RunSpec::new(plan, version, seed);
    Some((case, wire))
}

/// Loads the run that a session file records.
pub fn read(path: &Path) -> Result<RunSpec, Failure> {
    let shown = path.display().to_string();
    let invalid = |why: &str| Failure::usage(format!("{shown}: {why}"));
    // `serve` limits the steps by the scenario's own memory budget, which can be very large.
    let file: ClientRecordingFile = files::read_json_log(path, "a session", "steps")?;
    let model = quoted(file.model());
    let is_current = file.model() == MODEL;
    let mut session = file.session(&shown).map_err(|why| invalid(&why))?;
    if !is_current && session.accept_current_replies() {
        print_message(&format!(
            "{shown} was recorded with model version {model}, and version {MODEL} replies \
             differently: this run has the recorded requests and the current replies"
        ));
    }
    let (case, _) = to_case(session, &shown).ok_or_else(|| {
        invalid(
            "the servers' replies differ from the recorded ones, so the file was edited: record it \
             again",
        )
    })?;
    Ok(case)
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

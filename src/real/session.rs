//! Loading of client traffic recorded by `rebound serve --record`, in place of a scenario.

use std::path::Path;

use rebound_batch::files;
use rebound_batch::verify::RunSpec;
use rebound_cli::exit::Failure;
use rebound_cli::output::print_message;
use rebound_serve::{ClientRecordingFile, RealClientRecording, WireTrafficReport};
use rebound_sim::results::MODEL;
use rebound_sim::scenario::quoted;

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

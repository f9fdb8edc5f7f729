//! The values of `--accept`.

use derive_more::Display;
use rebound_import::defect::DefectKind;
use rebound_trial::catalogue::TrialCommand;
use rebound_trial::judge::AcceptedFailure;

/// A failure of a drill, or a defect of the files, despite which the command passes.
#[derive(Clone, PartialEq, Eq, Display)]
pub enum Acceptance {
    Failure(AcceptedFailure),
    Defect(DefectKind),
}

impl Acceptance {
    /// # Errors
    /// If `text` names neither a defect, nor a drill with an optional failure.
    pub fn parse(text: &str) -> Result<Acceptance, String> {
        match text.parse() {
            Ok(defect) => Ok(Acceptance::Defect(defect)),
            Err(_) => AcceptedFailure::parse(text, TrialCommand::Drill).map(Acceptance::Failure),
        }
    }
}

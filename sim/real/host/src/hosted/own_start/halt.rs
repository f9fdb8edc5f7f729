//! The reasons why a stage does not go on.

use derive_more::From;
use rebound_sim::real::ServerError;

#[derive(From)]
pub(super) enum Halt {
    /// Something is wrong, but may yet come right.
    Unwell {
        /// The failed condition, as sentences.
        symptom: String,
        /// The process whose log may have the reason. The symptom's subject is that process.
        witness: Option<usize>,
    },
    /// A process has refused a setting, as these sentences say.
    Refused(String),
    /// A process has ended by itself, for the reason in these sentences.
    Exited(String),
    /// The simulation has failed, which says nothing about the deployment.
    #[from]
    Error(ServerError),
}

impl Halt {
    pub(super) fn unwell(symptom: String) -> Halt {
        Halt::Unwell {
            symptom,
            witness: None,
        }
    }

    pub(super) fn seen_by(process: usize, symptom: String) -> Halt {
        Halt::Unwell {
            symptom,
            witness: Some(process),
        }
    }
}

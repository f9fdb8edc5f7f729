//! A finding together with the facts that are more specific than its cause.

use super::RawFinding;
use crate::results::FindingDetail;
use rebound_scenario::results::{CommandFate, Owner};

/// A finding and its details. Users can construct a [`RawFinding`], so it cannot gain a field.
#[derive(Clone, Debug)]
pub(crate) struct DetailedFinding {
    pub(crate) raw: RawFinding,
    pub(crate) details: Vec<FindingDetail>,
    pub(crate) owner: Owner,
    pub(crate) fate: Option<CommandFate>,
}

impl RawFinding {
    /// Adds facts that are more specific than the cause.
    pub(crate) fn with_details(
        self,
        details: impl IntoIterator<Item = FindingDetail>,
    ) -> DetailedFinding {
        DetailedFinding {
            owner: Owner::Unknown,
            fate: None,
            raw: self,
            details: details.into_iter().collect(),
        }
    }
}

impl From<RawFinding> for DetailedFinding {
    fn from(raw: RawFinding) -> DetailedFinding {
        raw.with_details([])
    }
}

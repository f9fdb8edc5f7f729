//! The table with which a comparison opens: the harm to each client group, and the findings that
//! went away or appeared, under each behaviour or variant.

mod case;
mod report;
mod tally;

pub(super) use case::CaseTally;
pub use report::{FindingChange, FindingTrend, GroupHarm, HarmRow, HarmTable, RowStanding};
pub(super) use tally::HarmTally;

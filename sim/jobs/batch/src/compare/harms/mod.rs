//! The table with which a comparison opens: the harm to each client group, and the findings that
//! went away or appeared, under each behaviour or variant.

mod report;
mod tally;

pub use report::{FindingChange, FindingTrend, GroupHarm, HarmRow, HarmTable};
pub(super) use tally::HarmTally;

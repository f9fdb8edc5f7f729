//! The known hazards of released servers, which the report of a run on real servers names.

use rebound_batch::Error;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::RunReport;

use crate::hook::{Hook, PartName};

type HazardFinder = fn(&RunSpec, &RunReport) -> Result<Option<&'static str>, Error>;

pub static FIND_HAZARD: Hook<HazardFinder> = Hook::new(PartName::Real);

/// Returns the title of the known hazard that a run shows.
pub fn recognize_hazard(case: &RunSpec, report: &RunReport) -> Result<Option<&'static str>, Error> {
    FIND_HAZARD
        .get()
        .map_or(Ok(None), |find| find(case, report))
}

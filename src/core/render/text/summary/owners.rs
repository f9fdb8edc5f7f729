//! The text that says whose fault findings and outages are.

use itertools::Itertools;
use rebound_batch::explain::{ExplainedOutage, OutagePhaseCause};
use rebound_sim::results::{Owner, Verdict};

use crate::render::text::format::short_span;

pub fn owner_names<'a>(owners: impl IntoIterator<Item = &'a Owner>) -> String {
    owners.into_iter().map(|owner| owner.name()).join(", ")
}

/// Returns the words that follow a `verdict` which `--fail-on` has changed to `deciding`.
pub fn excuse(fail_on: Option<&[Owner]>, verdict: Verdict, deciding: Verdict) -> String {
    match fail_on {
        Some(owners) if deciding != verdict => format!(
            ", but {} for --fail-on {}",
            deciding.name(),
            owner_names(owners)
        ),
        _ => String::new(),
    }
}

/// Returns the part of an outage in which a correct client would have been served, if it is known
/// and lasts at least `min_ns`.
pub fn client_part(outage: &ExplainedOutage, min_ns: u64) -> Option<String> {
    outage.phases.first()?.owner?;

    // The scenario also owns the time that its lossy network adds after the servers have recovered.
    let phases = outage.phases.iter();
    let later = phases.skip_while(|phase| phase.owner != Some(Owner::Client));
    let of_network = later.filter(|phase| {
        phase.owner == Some(Owner::Scenario) && phase.cause != OutagePhaseCause::NoPrimary
    });
    let is_lower_bound = of_network.map(|phase| phase.length_ns).sum::<u64>() >= min_ns;

    Some(
        match (
            outage.owned_ns(Owner::Client),
            outage.owned_ns(Owner::Unknown),
        ) {
            (certain, unknown) if certain + unknown < min_ns => return None,
            (certain, 0) if is_lower_bound => format!("at least {}", short_span(certain)),
            (certain, 0) => short_span(certain),
            (certain, unknown) => format!("up to {}", short_span(certain + unknown)),
        },
    )
}

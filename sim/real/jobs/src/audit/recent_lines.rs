//! The lines of a patch that ran last before an instant of a run.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::{CompactSort, Time};
use rebound_net::HostId;
use rebound_pool::error::Error;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Record, ServerCoverage, Sink};

use super::AuditOptions;

/// The most stretches of lines that are named.
const MAX_STRETCHES: usize = 5;

/// A sink that keeps [`ServerCoverage::last_hits`].
#[derive(Default)]
struct LastLineHits(BTreeMap<u32, (Time, HostId)>);

impl Sink for LastLineHits {
    fn record(&mut self, _: &Record) {}

    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.0.clone_from(&coverage.last_hits);
    }
}

/// Repeats a run on the audited build. Returns the changed lines that ran last up to `until`, the
/// latest first, as in `1.204s b: src/aof.c:17-19`.
///
/// # Errors
/// If Rebound panics.
pub(super) fn describe(
    options: &AuditOptions,
    plan: &Plan,
    seed: u64,
    until: Time,
) -> Result<Vec<String>, Error> {
    let files: Vec<_> = options.watched.iter().filter(|file| file.changed).collect();
    if files.is_empty() {
        return Ok(Vec::new());
    }

    let mut hits = LastLineHits::default();
    let mut timed = plan.clone();
    timed.execution.times_lines_until = Some(until);
    match RunSpec::new(Arc::new(timed), options.server, seed).run(&mut hits) {
        // A run without a result reports no lines.
        Ok(_) | Err(Error::Process(_)) => {}
        Err(error) => return Err(error),
    }

    let mut stretches: Vec<_> = files
        .iter()
        .flat_map(|file| file.stretches(&hits.0))
        .enumerate()
        .collect();
    stretches.compact_sort_by_key(|(index, ((at, _), _))| (Reverse(*at), *index));
    let latest = stretches.into_iter().take(MAX_STRETCHES);
    let descriptions = latest.map(|(_, ((at, host), lines))| {
        let seconds = at.nanos() as f64 / 1e9;
        format!("{seconds:.3}s {}: {lines}", plan.names().host(host))
    });
    Ok(descriptions.collect())
}

//! The options with which a user accepts the failures of a test.

use rebound_engine::Duration;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::OutageLength;
use rebound_trial::judge::{ReasonKind, TestAcceptance};

use super::acceptance::{MAX_OUTAGE, is_wait};
use super::{FailoverResult, TestFinding, TestReport};

/// A proposed limit is a multiple of this.
const LIMIT_STEP: Duration = Duration::secs(5);

/// The narrowest options that cover the open findings of a test.
#[derive(Default)]
pub struct TestContract {
    /// The value of `--max-outage`, if a client recovered, but too slowly.
    pub max_outage: Option<Duration>,
    pub accept: Vec<TestAcceptance>,
}

fn is_slow_recovery(finding: &TestFinding) -> bool {
    finding.kind().is_some_and(is_wait) && !finding.is_endless && !finding.is_doubt
}

/// Returns the part of a row's outage that `--max-outage` limits, unless the outage did not end.
fn limited_outage_ns(row: &FailoverResult) -> Option<u64> {
    let OutageLength::Ns(nanos) = row.worst.as_ref()?.outage() else {
        return None;
    };
    Some(nanos.saturating_sub(row.failover.properties().imposed_outage.0))
}

impl TestContract {
    fn add(&mut self, value: TestAcceptance) {
        if !self.accept.contains(&value) {
            self.accept.push(value);
        }
    }

    /// Adds the values that keep a new limit from failing a row whose outage did not end, or that
    /// has a pause of unknown meaning.
    fn excuse_open_outage(&mut self, row: &FailoverResult) {
        let mut harms = row.harms.iter();
        if harms.any(|harm| harm.kind() == Some(ReasonKind::Paused)) {
            self.add(row.acceptance_named(ReasonKind::Paused));
        }

        let Some(outage) = row.worst.as_ref().map(|worst| worst.outage()) else {
            return;
        };
        if outage.needs_repair() {
            self.add(row.acceptance_named(ReasonKind::NoRecovery));
        } else if !outage.ends() {
            self.add(row.acceptance_named(MAX_OUTAGE));
        }
    }
}

impl TestReport {
    pub fn contract(&self) -> TestContract {
        // No option lets a program pass that was not tested.
        let mut rows: Vec<&FailoverResult> = self.results().map(|(_, row)| row).collect();
        rows.retain(|row| row.failover != FailoverKind::NoFault || row.failures.is_empty());

        let mut contract = TestContract::default();
        let is_slow = |row: &&FailoverResult| {
            limited_outage_ns(row).is_some() && row.failures.iter().any(is_slow_recovery)
        };
        if rows.iter().any(is_slow) {
            // The margin of a fifth is that by which an outage has clearly grown.
            let longest = rows.iter().filter_map(|row| limited_outage_ns(row)).max();
            let steps = longest.map(|nanos| (nanos + nanos / 5).div_ceil(LIMIT_STEP.0));
            contract.max_outage = steps.map(|steps| LIMIT_STEP.times(steps));
        }

        for row in rows {
            if contract.max_outage.is_some() {
                contract.excuse_open_outage(row);
            }

            let mut rest = row.clone();
            rest.accept(&contract.accept);
            for finding in rest.failures.iter().chain(&rest.doubts) {
                let is_within_limit = is_slow_recovery(finding) && limited_outage_ns(row).is_some();
                if !is_within_limit {
                    for value in row.acceptances_of(finding) {
                        contract.add(value);
                    }
                }
            }
        }
        contract
    }
}

//! The rule for a test that does not show its client's recovery, because the fault or the test ended
//! first. A command on request runs only once, so no longer run can decide.

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::Duration;

use super::{TrialPolicy, TrialReason};
use crate::facts::{HiddenOutage, ProgramOutcome, TrialFacts};

/// The evidence that a client may be stuck, in a test that is too short to prove it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RecoveryDoubt {
    /// The fault ended after the client had needlessly waited for this long.
    FaultEndedFirst(Duration),
    /// The test did.
    TestEndedFirst(Duration),
    DialsOldPrimary,
}

/// A client must leave a failed primary by itself.
///
/// A temporary fault outlasts the servers' recovery by about 8 s, which is less than the patience of
/// `stuck-client`. A client that is still waiting at its end therefore gets half of that patience,
/// which covers the timeouts of the recipes. A shorter wait may be a timeout that was about to fire.
pub(super) fn unshown_recovery(facts: &TrialFacts, _: &TrialPolicy) -> Vec<TrialReason> {
    let is_test = matches!(facts.program, ProgramOutcome::TestEnded { .. });
    let Some(patience) = facts.patience else {
        return Vec::new();
    };
    if !is_test || facts.has_stuck_client() {
        return Vec::new();
    }

    let limit = Duration(patience.0 / 2);
    let until_fault_end = facts.wait_until_fault_end;
    let open_outages = facts
        .own_outages()
        .iter()
        .filter(|outage| !outage.has_ended);
    let longest_open = open_outages.map(|outage| outage.client_ns).max();
    let until_test_end = Duration(longest_open.unwrap_or(0));

    if until_fault_end > limit {
        return vec![TrialReason::WaitedForFault(until_fault_end)];
    }

    let doubt = if until_fault_end > REACTION_TIME {
        RecoveryDoubt::FaultEndedFirst(until_fault_end)
    } else if until_test_end > limit {
        RecoveryDoubt::TestEndedFirst(until_test_end)
    } else if facts.may_hide(HiddenOutage::DialsOldPrimary) {
        RecoveryDoubt::DialsOldPrimary
    } else {
        return Vec::new();
    };
    vec![TrialReason::UnshownRecovery(doubt)]
}

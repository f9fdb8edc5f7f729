//! The order of findings by their harm to the application.

use std::cmp::Reverse;

use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, CheckId};

use super::RawFinding;

/// The kinds of harm, the worst first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Harm {
    /// A defect of a real server, which explains the run's other findings.
    ServerDefect,
    WrongData,
    NoRecovery,
    Outage,
    Errors,
    /// Extra load, or less redundancy.
    Degradation,
    /// A state that no client noticed.
    Unnoticed,
}

/// Returns the key that sorts the findings of a run that has ended at `end`, the worst first.
pub(crate) fn rank(found: &RawFinding, end: Time) -> (Harm, Reverse<Duration>) {
    let (since, until) = found.period;
    let check = found.cause.check();
    let harm = match check {
        CheckId::ServerCrash
        | CheckId::FalseQuorum
        | CheckId::UnsafeElection
        | CheckId::BrokenInvariant
        | CheckId::BrokenDurability => Harm::ServerDefect,
        CheckId::DuplicateWrite if found.cause == Cause::NoEffect => Harm::Unnoticed,
        CheckId::LostWrite
        | CheckId::DuplicateWrite
        | CheckId::LostMessage
        | CheckId::StaleRead
        | CheckId::Linearizability
        | CheckId::DivergedReplica
        | CheckId::OverstatedWait
        | CheckId::UndoneMigration => Harm::WrongData,
        CheckId::TwoPrimaries if found.cause == Cause::SeveralWritten => Harm::WrongData,
        CheckId::NoPrimary if until >= end => Harm::NoRecovery,
        CheckId::StuckClient if found.cause == Cause::EndedLate => Harm::Outage,
        CheckId::StuckClient | CheckId::StillBlocked | CheckId::InconsistentSlots => {
            Harm::NoRecovery
        }
        CheckId::NoPrimary | CheckId::Bounce => Harm::Outage,
        CheckId::ErrorSurfaced | CheckId::EarlyUnblock | CheckId::MissingRedirect => Harm::Errors,
        CheckId::ConnectionStorm
        | CheckId::ThunderingHerd
        | CheckId::StaleRedirect
        | CheckId::OrphanedReplica => Harm::Degradation,
        CheckId::TwoPrimaries
        | CheckId::TwoInOneEpoch
        | CheckId::UnvotedElection
        | CheckId::BudgetExceeded => Harm::Unnoticed,
    };
    // The periods of other findings do not measure their harm, so those keep their order.
    let is_timed = harm == Harm::Outage
        || check == CheckId::NoPrimary
        || (check, harm) == (CheckId::TwoPrimaries, Harm::Unnoticed);
    let length = is_timed.then(|| until.since(since.min(until)));
    (harm, Reverse(length.unwrap_or_default()))
}

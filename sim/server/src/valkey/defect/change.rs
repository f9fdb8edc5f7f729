//! What each defect changes: a behaviour's data where that has the rule, else a condition in the code
//! of the rule, which asks [`Behaviour::defect`].

use std::sync::{Mutex, PoisonError};

use super::Defect;
use crate::valkey::behaviour::{
    Behaviour, BlockedClients, Demotion, Promotion, RedirectInMulti, WhileInProgress,
};
use crate::valkey::gate::Gate;

impl Defect {
    fn apply(self, to: &mut Behaviour) {
        match self {
            Defect::PauseBeforeRedirect => moved(to, Gate::ClientPause, Gate::StandaloneRedirect),
            Defect::ReadOnlyBeforeRedirect => {
                moved(to, Gate::ReadOnlyReplica, Gate::StandaloneRedirect);
            }
            Defect::RedirectMissing => left_out(to, Gate::StandaloneRedirect),
            Defect::ReplicaWrites => left_out(to, Gate::ReadOnlyReplica),
            Defect::PauseIgnored => left_out(to, Gate::ClientPause),
            Defect::LoadingIgnored => left_out(to, Gate::Loading),
            Defect::StaleDataServed => left_out(to, Gate::StaleData),
            Defect::MinReplicasIgnored => left_out(to, Gate::MinReplicas),
            Defect::HandOverRedirects => to.while_in_progress = WhileInProgress::Redirect,
            Defect::HandOverServes => to.while_in_progress = WhileInProgress::FallThrough,
            Defect::RedirectSparesTransaction => {
                to.redirect_in_multi = RedirectInMulti::LeaveUntouched;
            }
            Defect::ThrownOutLate => to.blocked_clients = BlockedClients::UnblockAtCompletion,
            Defect::ThrownOutEarly => to.blocked_clients = BlockedClients::UnblockAtDemotion,
            Defect::OnePauseForAll => to.redis.pauses_are_apart = false,
            Defect::DemotedLate => to.demotion = Demotion::WhenConnected,
            Defect::AskedAgain => to.promotion = Promotion::Idempotent,
            Defect::VersionUnsaid => to.replconf_version = false,
            Defect::HistoryDropped => to.redis.history_is_kept = false,
            Defect::HistoryNotLoaded => to.redis.history_is_loaded = false,
            Defect::ShutdownHurries => to.redis.shutdown_waits = false,
            Defect::TakenEpochIgnored => to.cluster.reset_by_foreign_epoch = false,
            Defect::SlotsFallWithRole => to.cluster.slots_outlive_role = false,
            Defect::RedirectsToItself
            | Defect::ReadersRedirected
            | Defect::IncompleteTransactionRuns
            | Defect::BlockedForgotten
            | Defect::WaitReturnsAtOnce
            | Defect::PauseLiftedEarly
            | Defect::PauseNeverLifted
            | Defect::PostponedForgotten
            | Defect::OffsetUnchecked
            | Defect::TargetIgnored
            | Defect::ForceIgnored
            | Defect::TimeoutInProgress
            | Defect::AbortIgnored
            | Defect::DemotedForGood
            | Defect::NothingRetried
            | Defect::PromotedBeforeAsked
            | Defect::NeverPromoted
            | Defect::PromotionUnanswered
            | Defect::ReplidKept
            | Defect::SecondReplidForgotten
            | Defect::DivergenceAccepted
            | Defect::PlaceForgotten
            | Defect::WritesNotReplicated
            | Defect::WritesReplicatedTwice
            | Defect::PausedStreamLost
            | Defect::AcknowledgedAtOnce
            | Defect::RoleNotSaved
            | Defect::SecondVote
            | Defect::OldEpochVoted
            | Defect::OneVoteWins
            | Defect::RankIgnored
            | Defect::FailedByOne
            | Defect::OlderClaimWins
            | Defect::EpochShared
            | Defect::ManualOffsetUnchecked
            | Defect::MovedToFirstOwner
            | Defect::AskUnsaid
            | Defect::DownClusterServes => to.defect = Some(self),
        }
    }
}

/// Moves `gate` in front of `before`, if the behaviour has both.
fn moved(of: &mut Behaviour, gate: Gate, before: Gate) {
    let mut order: Vec<Gate> = of.gates.iter().copied().filter(|g| *g != gate).collect();
    let place = order.iter().position(|other| *other == before);
    if let Some(place) = place.filter(|_| order.len() < of.gates.len()) {
        order.insert(place, gate);
        of.gates = order.leak();
    }
}

fn left_out(of: &mut Behaviour, gate: Gate) {
    let others = of.gates.iter().copied().filter(|other| *other != gate);
    of.gates = others.collect::<Vec<_>>().leak();
}

/// The interned behaviours with a defect. There are few, so they are leaked.
static BROKEN: Mutex<Vec<&'static Behaviour>> = Mutex::new(Vec::new());

impl Behaviour {
    /// Returns this behaviour with `defect`, under a name such as `8.0.1 but pause-lifted-early`.
    /// Returns `None` if the defect changes nothing. Equal arguments return the same reference.
    pub fn broken_by(&self, defect: Defect) -> Option<&'static Behaviour> {
        let name = [self.name, Defect::BUT, defect.name()].concat();
        // The list is only pushed to, so a panic cannot have left it inconsistent.
        let mut known = BROKEN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(found) = known.iter().copied().find(|known| known.name == name) {
            return Some(found);
        }
        let mut made = Behaviour { ..*self };
        defect.apply(&mut made);
        if made == *self {
            return None;
        }
        made.name = name.leak();
        made.aliases = &[];
        made.summary = defect.what();
        made.source = defect.source();
        known.push(Box::leak(Box::new(made)));
        known.last().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn behaviour(name: &str) -> &'static Behaviour {
        Behaviour::named(name).expect("a behaviour")
    }

    #[test]
    fn a_broken_behaviour_says_so_and_is_made_once() {
        let sound = behaviour("8.0.1");
        let broken = |defect| sound.broken_by(defect).expect("8.0.1 is not like that");
        let one = broken(Defect::PauseLiftedEarly);
        assert_eq!(one.name, "8.0.1 but pause-lifted-early");
        assert!(std::ptr::eq(one, broken(Defect::PauseLiftedEarly)));
        assert_ne!(one, broken(Defect::PauseIgnored));
        assert_eq!(Behaviour::named(one.name), Some(one));
    }

    #[test]
    fn what_a_version_does_is_no_defect_of_it() {
        for (version, defect) in [
            ("8.0.1", Defect::ThrownOutEarly),
            ("8.0.0-rc1", Defect::HandOverRedirects),
            ("pause-first", Defect::PauseBeforeRedirect),
            ("7.2.7", Defect::RedirectMissing),
            ("7.2.7", Defect::PauseBeforeRedirect),
        ] {
            assert_eq!(
                behaviour(version).broken_by(defect),
                None,
                "{version} {defect:?}"
            );
        }
    }
}

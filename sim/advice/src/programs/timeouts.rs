//! Decides from a program's stalls which of its timeouts are missing or too long.

use std::collections::BTreeSet;

use rebound_engine::{Duration, Time};
use rebound_recipes::{CONNECT_TIMEOUT, RecipeTag, RecipeUse};
use rebound_sim::scenario::programs::{ConnectionStall, ProgramDependencies, StallKind};

/// The time by which a stall may exceed the advised timeout. Libraries check theirs on a coarse
/// timer, and a smaller gain is not worth a change.
const TOLERANCE: Duration = Duration::millis(1500);

/// Keepalive that notices a lost host within this time is about as good as that of the recipes.
const PROMPT_KEEPALIVE: Duration = Duration::secs(15);

/// The timeouts to advise.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct MissingTimeouts {
    pub connect: bool,
    /// True if the program will need a connect timeout, and the run does not show whether it has one.
    pub may_lack_connect: bool,
    pub read: bool,
    pub sentinel: bool,
    /// True if the program went on sending on a stalled connection. Any timeout that it has fails
    /// only the call.
    pub keeps_connection: bool,
    /// True if the read timeout is set, and the library is known not to apply it to every wait.
    pub is_read_exhausted: bool,
    /// True if the advised read timeout outlasts the patience of `stuck-client`.
    pub outlasts_patience: bool,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum TimeoutEvidence {
    /// The program never had such a stall.
    Unknown,
    InPlace,
    Missing,
}

/// A timeout is in place if the program ended a stall itself, and no stall was longer. One connection
/// proves nothing about another, because a program can have clients with different settings.
fn evidence(
    stalls: &[&ConnectionStall],
    kinds: &[StallKind],
    advised: Duration,
) -> TimeoutEvidence {
    let own: Vec<_> = stalls
        .iter()
        .filter(|stall| kinds.contains(&stall.kind))
        .collect();
    let has_given_up = own.iter().any(|stall| stall.is_abandoned);
    let are_short = own
        .iter()
        .all(|stall| stall.length() <= advised + TOLERANCE);

    if own.is_empty() {
        TimeoutEvidence::Unknown
    } else if has_given_up && are_short {
        TimeoutEvidence::InPlace
    } else {
        TimeoutEvidence::Missing
    }
}

impl MissingTimeouts {
    /// Returns whether a connect timeout is advised only because no run shows one.
    pub(super) fn doubts_connect(self) -> bool {
        self.may_lack_connect && !self.is_read_exhausted
    }

    /// Returns `None` unless one of the stalls of an outage lacked a timeout.
    pub(super) fn find(stalls: &[&ConnectionStall], usage: &RecipeUse) -> Option<MissingTimeouts> {
        let read_timeout = usage.read_timeout();
        let replies = [
            StallKind::Reply,
            StallKind::QueuedReplies,
            StallKind::EndlessBlock,
        ];

        let connect = evidence(stalls, &[StallKind::Dial], CONNECT_TIMEOUT);
        let read = evidence(stalls, &replies, read_timeout);
        let sentinel = evidence(stalls, &[StallKind::Sentinel], read_timeout);
        if ![connect, read, sentinel].contains(&TimeoutEvidence::Missing) {
            return None;
        }

        // A client that stops waiting for a silent node dials it next, so it needs both timeouts.
        let may_lack_connect = read == TimeoutEvidence::Missing
            && connect == TimeoutEvidence::Unknown
            && !usage.written.contains(&RecipeTag::Connect);
        let queued = evidence(stalls, &[StallKind::QueuedReplies], read_timeout);

        Some(MissingTimeouts {
            connect: connect == TimeoutEvidence::Missing,
            may_lack_connect,
            read: read == TimeoutEvidence::Missing,
            sentinel: sentinel == TimeoutEvidence::Missing,
            keeps_connection: read == TimeoutEvidence::Missing
                && queued == TimeoutEvidence::Missing,
            ..MissingTimeouts::default()
        })
    }
}

/// Returns whether the advised timeout would have ended one of the stalls. Work that stops after a
/// shorter wait has another cause, such as an uncaught error.
pub(super) fn has_overdue_wait(stalls: &[&ConnectionStall], usage: &RecipeUse) -> bool {
    let limit = usage.read_timeout() + TOLERANCE;
    stalls.iter().any(|stall| stall.length() > limit)
}

/// Returns the settings that a run shows the program to have.
///
/// Only ordinary calls count, because a library may not apply its timeout to a blocking call or to a
/// connection that keeps sending. From `load_until` on, a program closes its connections in order to
/// exit, which shows no timeout.
pub(super) fn settings_in_place(
    used: &ProgramDependencies,
    usage: &RecipeUse,
    load_until: Time,
) -> BTreeSet<RecipeTag> {
    let stalls: Vec<ConnectionStall> = used
        .waits
        .iter()
        .filter(|waits| waits.longest_block == Duration::ZERO && !waits.blocks_endlessly)
        .filter_map(|waits| waits.longest_stall.as_ref())
        .map(|stall| ConnectionStall {
            is_abandoned: stall.is_abandoned && stall.period.end < load_until,
            ..stall.clone()
        })
        .collect();
    let stalls: Vec<&ConnectionStall> = stalls.iter().collect();

    let mut settings = BTreeSet::new();
    if evidence(&stalls, &[StallKind::Reply], usage.read_timeout()) == TimeoutEvidence::InPlace {
        settings.insert(RecipeTag::Timeout);
    }
    if evidence(&stalls, &[StallKind::Dial], CONNECT_TIMEOUT) == TimeoutEvidence::InPlace {
        settings.insert(RecipeTag::Connect);
    }
    if used
        .slowest_keepalive
        .is_some_and(|time| time <= PROMPT_KEEPALIVE)
    {
        settings.insert(RecipeTag::DeadConnection);
    }
    settings
}

#[cfg(test)]
mod tests {
    use rebound_sim::scenario::programs::ConnectionWaits;

    use super::StallKind::{Dial, QueuedReplies, Reply, Sentinel};
    use super::*;

    fn abandoned(kind: StallKind, seconds: u64) -> ConnectionStall {
        ConnectionStall {
            kind,
            period: Time::ZERO..Time::ZERO + Duration::secs(seconds),
            is_abandoned: true,
        }
    }

    fn find(stalls: &[&ConnectionStall]) -> Option<MissingTimeouts> {
        MissingTimeouts::find(stalls, &RecipeUse::default())
    }

    #[test]
    fn a_timeout_that_fired_is_not_advised() {
        assert_eq!(find(&[&abandoned(Reply, 1), &abandoned(Dial, 1)]), None);

        let only_connect = MissingTimeouts {
            connect: true,
            ..MissingTimeouts::default()
        };
        assert_eq!(
            find(&[&abandoned(Reply, 1), &abandoned(Dial, 10)]),
            Some(only_connect)
        );

        let only_sentinel = MissingTimeouts {
            sentinel: true,
            ..MissingTimeouts::default()
        };
        assert_eq!(
            find(&[&abandoned(Reply, 1), &abandoned(Sentinel, 20)]),
            Some(only_sentinel)
        );
    }

    #[test]
    fn only_a_wait_beyond_the_advised_timeout_explains_stopped_work() {
        let usage = RecipeUse::default();
        let [brief, long] = [1, 20].map(|seconds| abandoned(Reply, seconds));

        assert!(!has_overdue_wait(&[&brief], &usage));
        assert!(has_overdue_wait(&[&brief, &long], &usage));
    }

    #[test]
    fn one_clients_timeout_does_not_excuse_another() {
        let missing = find(&[&abandoned(Reply, 1), &abandoned(QueuedReplies, 20)]).unwrap();
        assert!(missing.read && missing.keeps_connection);
    }

    #[test]
    fn a_stall_that_the_run_cut_short_proves_no_timeout() {
        let stall = ConnectionStall {
            is_abandoned: false,
            ..abandoned(Reply, 2)
        };
        assert!(find(&[&stall]).unwrap().read);
    }

    #[test]
    fn only_ordinary_calls_and_prompt_keepalive_show_a_setting() {
        let waits = |block, stall| ConnectionWaits {
            longest_block: Duration::secs(block),
            longest_stall: Some(stall),
            ..ConnectionWaits::default()
        };
        let mut used = ProgramDependencies {
            waits: vec![
                waits(0, abandoned(Reply, 5)),
                waits(1, abandoned(Reply, 50)),
            ],
            slowest_keepalive: Some(Duration::secs(45)),
            ..ProgramDependencies::default()
        };
        let usage = RecipeUse::default();
        assert_eq!(
            settings_in_place(&used, &usage, Time::NEVER),
            [RecipeTag::Timeout].into()
        );

        let before_close = Time::ZERO + Duration::secs(4);
        assert!(settings_in_place(&used, &usage, before_close).is_empty());

        used.waits.push(waits(0, abandoned(Reply, 50)));
        used.slowest_keepalive = Some(Duration::secs(11));
        assert_eq!(
            settings_in_place(&used, &usage, Time::NEVER),
            [RecipeTag::DeadConnection].into()
        );
    }

    #[test]
    fn a_timeout_just_above_a_blocking_call_is_in_place() {
        let usage = RecipeUse {
            longest_command: Duration::secs(30),
            ..RecipeUse::default()
        };
        assert_eq!(
            MissingTimeouts::find(&[&abandoned(Reply, 31)], &usage),
            None
        );
    }
}

//! The timeouts and the keepalive that a program's traffic shows.

use std::collections::BTreeSet;

use rebound_engine::{Duration, Time};
use rebound_recipes::{CONNECT_TIMEOUT, RecipeTag, RecipeUse};
use rebound_sim::scenario::programs::{ConnectionStall, ProgramDependencies, StallKind};

/// The time by which a stall may exceed the advised timeout. Libraries check theirs on a coarse
/// timer, and a smaller gain is not worth a change.
const TOLERANCE: Duration = Duration::millis(1500);

/// Keepalive that notices a lost host within this time is about as good as that of the recipes.
const PROMPT_KEEPALIVE: Duration = Duration::secs(15);

/// A timeout is in place if the program ended a stall itself, and no stall was longer. One connection
/// proves nothing about another, because a program can have clients with different settings.
fn shows_timeout(stalls: &[ConnectionStall], kind: StallKind, advised: Duration) -> bool {
    let mut own = stalls.iter().filter(|stall| stall.kind == kind);
    let has_given_up = own.clone().any(|stall| stall.is_abandoned);
    has_given_up && own.all(|stall| stall.length() <= advised + TOLERANCE)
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

    let mut settings = BTreeSet::new();
    if shows_timeout(&stalls, StallKind::Reply, usage.read_timeout()) {
        settings.insert(RecipeTag::Timeout);
    }
    if shows_timeout(&stalls, StallKind::Dial, CONNECT_TIMEOUT) {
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

    use super::StallKind::Reply;
    use super::*;

    fn abandoned(kind: StallKind, seconds: u64) -> ConnectionStall {
        ConnectionStall {
            kind,
            period: Time::ZERO..Time::ZERO + Duration::secs(seconds),
            is_abandoned: true,
        }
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
}

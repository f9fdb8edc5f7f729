//! What Redis 7.0 changed, in words.

use rebound_sim::valkey::{Behaviour, RedisRules, Remedies};

use super::yes_or_no;

/// A rule's name, and what a version makes of it.
type Rule = (&'static str, fn(&RedisRules) -> &'static str);

/// The rules in which Redis 6.2 differs from later versions.
const RULES: [Rule; 10] = [
    ("pauses", |r| {
        if r.pauses_are_apart {
            "each its own"
        } else {
            "one for all"
        }
    }),
    ("its replicas", |r| {
        if r.history_is_kept {
            "kept until it loads"
        } else {
            "left at demotion"
        }
    }),
    ("restarted primary", |r| {
        if r.history_is_loaded {
            "old history too"
        } else {
            "new history"
        }
    }),
    ("diskless sync", |r| yes_or_no(r.diskless_sync)),
    ("CLUSTER FAILOVER", |r| {
        if r.manual_failover_unpauses {
            "unpauses at its end"
        } else {
            "pauses for 10 s"
        }
    }),
    ("SHUTDOWN waits", |r| yes_or_no(r.shutdown_waits)),
    ("scripts declare", |r| yes_or_no(r.scripts_declare)),
    ("flags of 7.0", |r| yes_or_no(r.newer_flags)),
    ("half-moved keys", |r| {
        if r.half_moved_waits {
            "TRYAGAIN"
        } else {
            "ASK"
        }
    }),
    ("cluster hostnames", |r| yes_or_no(r.cluster_hostnames)),
];

/// What a behaviour makes of each rule.
pub(super) fn rules(
    behaviour: &Behaviour,
) -> impl Iterator<Item = (&'static str, &'static str)> + '_ {
    RULES.iter().map(|(name, of)| (*name, of(&behaviour.redis)))
}

/// Of each set of rules the first version that has it.
pub(super) fn different<'a>(behaviours: &[&'a Behaviour]) -> Vec<&'a Behaviour> {
    let mut found: Vec<&Behaviour> = Vec::new();
    for behaviour in behaviours.iter().filter(|b| b.remedies == Remedies::NONE) {
        if found.iter().all(|known| known.redis != behaviour.redis) {
            found.push(behaviour);
        }
    }
    found
}

/// The rules as rows of a table, with a cell for each behaviour.
pub(super) fn rows(behaviours: &[&Behaviour]) -> Vec<(String, Vec<String>)> {
    let row = |(name, of): &Rule| {
        let cells = behaviours.iter().map(|b| of(&b.redis).to_owned());
        ((*name).to_owned(), cells.collect())
    };
    RULES.iter().map(row).collect()
}

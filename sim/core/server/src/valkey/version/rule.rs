//! Access by name to the version-dependent server rules, to copy one rule between versions.

use std::sync::{Mutex, PoisonError};

use super::behaviour::Behaviour;

/// The separators in the name of a version with a rule of another: `8.0.1 with capa of 7.2.7`.
pub(super) const WITH: &str = " with ";
const OF: &str = " of ";

/// The versions of that form that have been looked up by name.
static MIXED: Mutex<Vec<&'static Behaviour>> = Mutex::new(Vec::new());

/// One of the rules in which versions differ.
pub struct VersionRuleAccessor {
    /// The path of the field, such as `while_in_progress` or `cluster.news`.
    pub name: &'static str,
    /// Formats the rule's value in a version.
    pub value: fn(&Behaviour) -> String,
    differs: fn(&Behaviour, &Behaviour) -> bool,
    take: fn(&mut Behaviour, &Behaviour),
}

macro_rules! rules {
    ($($first:ident $(. $second:ident)?;)*) => {
        static RULES: &[VersionRuleAccessor] = &[$(VersionRuleAccessor {
            name: concat!(stringify!($first) $(, ".", stringify!($second))?),
            value: |of| format!("{:?}", of.$first $(. $second)?),
            differs: |one, other| one.$first $(. $second)? != other.$first $(. $second)?,
            take: |to, from| to.$first $(. $second)? = from.$first $(. $second)?,
        },)*];
    };
}

rules! {
    gates;
    capa;
    while_in_progress;
    redirect_in_multi;
    blocked_clients;
    failover_target;
    demotion;
    promotion;
    promotion_check;
    redirect_epoch;
    client_guard;
    replconf_version;
    wording;
    postponed_unblock;
    drops_postponed_timeout;
    dual_channel_reply;
    dual_channel;
    snapshot_reader;
    empty_stream;
    sentinel.coordinates;
    sentinel.abort_policy;
    sentinel.dies_without_old_primary;
    sentinel.keeps_stale_down_reports;
    sentinel.distrusts_relayed_hellos;
    redis.pauses_are_apart;
    redis.history_is_kept;
    redis.history_is_loaded;
    redis.diskless_sync;
    redis.manual_failover_unpauses;
    redis.shutdown_waits;
    redis.scripts_declare;
    redis.newer_flags;
    redis.half_moved_waits;
    redis.cluster_hostnames;
    cluster.election_delay;
    cluster.failed_primary_rank;
    cluster.planned_at_fail;
    cluster.best_replica_at_once;
    cluster.stale_fail_flag;
    cluster.forces_retried_votes;
    cluster.reset_by_foreign_epoch;
    cluster.votes_are_rationed;
    cluster.refusal_with_update;
    cluster.refusal_is_told;
    cluster.late_votes;
    cluster.restarted_votes;
    cluster.manual_resets_election;
    cluster.manual_in_one_turn;
    cluster.manual_timeout_option;
    cluster.fail_checked_at_pfail;
    cluster.failure_reports;
    cluster.dials_are_rationed;
    cluster.renewed_despite_data;
    cluster.gossip_choice;
    cluster.gossip_about_lost;
    cluster.news;
    cluster.slots_outlive_role;
    cluster.keeps_old_place;
    cluster.slots_by_old_primary;
    cluster.stale_packets;
    cluster.keyless_redirect;
    cluster.script_slots_first;
    cluster.replicas_keep_epochs;
    cluster.forgotten_by_all;
    cluster.greets_again;
    cluster.atomic_slot_migration;
    cluster.slots_told_at_once;
    cluster.failover_after_slots;
    cluster.stands_when_synced;
    cluster.ranks_by_id;
    cluster.new_primary_resets_election;
    cluster.no_failover_if_empty;
    cluster.light_publish_header;
    cluster.light_header_awaits_pong;
    cluster.unsubscribes_on_leaving_shard;
    cluster.empty_shards_fail_over;
    cluster.empty_primaries_report;
    cluster.sole_primary_marks_fail;
    cluster.replicates_setslot;
    cluster.setslot_refuses_myself;
    cluster.saves_new_shard;
    cluster.sub_replica_waits_for_claim;
    cluster.successor_by_shard;
    cluster.keeps_keys_of_last_slots;
    cluster.deletes_foreign_keys_at_startup;
    cluster.replicate_always_reconnects;
    cluster.broadcasts_replicate;
    cluster.broadcasts_replica_migration;
    cluster.checks_multi_meet;
    cluster.shutdown_failover;
    cluster.shutdown_respects_no_failover;
    cluster.ignores_replica_cycles;
    cluster.meet_reopens_link;
    cluster.promotion_is_claim;
    cluster.updates_stale_replicas;
}

impl VersionRuleAccessor {
    /// Returns the rules in which two versions differ.
    pub fn between(
        one: &'static Behaviour,
        other: &'static Behaviour,
    ) -> impl Iterator<Item = &'static VersionRuleAccessor> {
        RULES.iter().filter(|rule| (rule.differs)(one, other))
    }

    /// Returns the name of the version `own` with a `rule` of the version `donor`.
    pub fn mixed_name(own: &str, rule: &str, donor: &str) -> String {
        [own, WITH, rule, OF, donor].concat()
    }

    /// Returns `version` with this rule taken from `other`. Each call leaks its result.
    pub fn swap_in(&self, version: &Behaviour, other: &Behaviour) -> &'static Behaviour {
        let name = Self::mixed_name(version.name, self.name, other.name);
        let mut mixed = Behaviour {
            name: Box::leak(name.into_boxed_str()),
            ..*version
        };
        (self.take)(&mut mixed, other);
        Box::leak(Box::new(mixed))
    }
}

/// Looks up a name that [`VersionRuleAccessor::swap_in`] gives to two plain versions.
pub(super) fn mixed_version(name: &str) -> Option<&'static Behaviour> {
    let plain =
        |name: &str| Behaviour::named(name).filter(|version| *version == version.plain_release());
    let (own, rest) = name.split_once(WITH)?;
    let (rule, donor) = rest.split_once(OF)?;
    if donor.contains(WITH) {
        return None;
    }
    let own = plain(own)?;
    let donor = plain(donor)?;
    // Release `b33b1f9` printed this rule of Sentinel without its prefix.
    let rule = match rule {
        "stale_down_reports" => "sentinel.keeps_stale_down_reports",
        rule => rule,
    };
    let rule = RULES.iter().find(|known| known.name == rule)?;

    // The list is only pushed to, so a panic cannot have left it inconsistent.
    let mut known = MIXED.lock().unwrap_or_else(PoisonError::into_inner);
    let name = VersionRuleAccessor::mixed_name(own.name, rule.name, donor.name);
    if let Some(found) = known.iter().find(|known| known.name == name) {
        return Some(found);
    }
    known.push(rule.swap_in(own, donor));
    known.last().copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::versions;

    /// Fails if a field is missing from `rules!`.
    #[test]
    fn all_rules_together_make_the_other_version() {
        for one in versions() {
            for other in versions() {
                let mut mixed = Behaviour { ..*one };
                VersionRuleAccessor::between(one, other)
                    .for_each(|rule| (rule.take)(&mut mixed, other));
                let same_words = Behaviour {
                    name: other.name,
                    aliases: other.aliases,
                    summary: other.summary,
                    source: other.source,
                    release: other.release,
                    base: other.base,
                    remedies: other.remedies,
                    ..mixed
                };
                assert_eq!(&same_words, other, "from {}", one.name);
            }
        }
    }
}

//! The rules of cluster mode, in words.

use rebound_sim::valkey::{
    Behaviour, ClusterRules, CountedRefusals, ElectionDelay, FailureReports, GossipChoice,
    LostElection, News, Remedies, StalePackets,
};

use super::yes_or_no;

/// A rule's name, and what a version makes of it.
type Rule = (&'static str, fn(&ClusterRules) -> &'static str);

/// The rules in which versions differ.
const RULES: [Rule; 34] = [
    ("election delay", |r| match r.election_delay {
        ElectionDelay::HalfASecond => "0.5-1 s",
        ElectionDelay::ByNodeTimeout {
            survives_zero: false,
        } => "T/30 (*)",
        ElectionDelay::ByNodeTimeout {
            survives_zero: true,
        } => "T/30",
    }),
    ("failed-primary rank", |r| yes_or_no(r.failed_primary_rank)),
    ("best replica", |r| {
        if r.best_replica_at_once {
            "at once"
        } else {
            "waits"
        }
    }),
    ("stale FAIL flag", |r| yes_or_no(r.stale_fail_flag)),
    ("planned", |r| {
        if r.planned_at_fail {
            "at FAIL"
        } else {
            "by the cron"
        }
    }),
    ("reset by epoch", |r| yes_or_no(r.reset_by_foreign_epoch)),
    ("votes once in 2T", |r| yes_or_no(r.votes_are_rationed)),
    ("refusal: UPDATE", |r| yes_or_no(r.refusal_with_update)),
    ("refusal: NACK", |r| yes_or_no(r.refusal_is_told)),
    ("refusals count", |r| {
        match (r.refusal_is_told, r.counted_refusals) {
            (false, _) => "no",
            (true, CountedRefusals::All) => "all",
            (true, CountedRefusals::Curable) => "curable",
        }
    }),
    ("votes in reach", |r| {
        match (r.refusal_is_told, r.lost_election) {
            (false, _) => "no matter",
            (true, LostElection::ByNumbers) => "by numbers",
            (true, LostElection::ByVoter) => "by voter",
        }
    }),
    ("late votes count", |r| yes_or_no(r.late_votes)),
    ("restarted: votes", |r| yes_or_no(r.restarted_votes)),
    ("manual resets", |r| yes_or_no(r.manual_resets_election)),
    ("manual: turns", |r| {
        if r.manual_in_one_turn { "1" } else { "2" }
    }),
    ("manual: time-out", |r| {
        if r.manual_timeout_option {
            "option"
        } else {
            "5 s"
        }
    }),
    ("FAIL checked", |r| {
        if r.fail_checked_at_pfail {
            "at PFAIL too"
        } else {
            "at reports"
        }
    }),
    ("reports", |r| match r.failure_reports {
        FailureReports::OfAll => "all",
        FailureReports::OfVoters => "of voters",
        FailureReports::BySecond => "by second",
    }),
    ("dials rationed", |r| yes_or_no(r.dials_are_rationed)),
    ("link renewed", |r| {
        if r.renewed_despite_data {
            "no PONG"
        } else {
            "if silent"
        }
    }),
    ("gossip chosen", |r| match r.gossip_choice {
        GossipChoice::OneByOne => "one by one",
        GossipChoice::InARow => "in a row",
    }),
    ("gossip about lost", |r| yes_or_no(r.gossip_about_lost)),
    ("news", |r| match r.news {
        News::WithNextPing => "next ping",
        News::AtOnce | News::AlsoOfSubReplicas => "at once",
    }),
    ("demoted: slots", |r| {
        if r.slots_outlive_role {
            "until claimed"
        } else {
            "nobody's"
        }
    }),
    ("joins a shard", |r| {
        match (r.keeps_old_place, r.stands_when_synced) {
            (true, _) => "in its place",
            (false, false) => "as the last",
            (false, true) => "to wait",
        }
    }),
    ("slots move", |r| {
        if r.slots_by_old_primary {
            "by either"
        } else {
            "by winner"
        }
    }),
    ("stale packets", |r| match r.stale_packets {
        StalePackets::Believed => "half read",
        StalePackets::DroppedByPrimary => "dropped",
        StalePackets::DroppedByEither => "dropped (2)",
    }),
    ("keyless redirect", |r| yes_or_no(r.keyless_redirect)),
    ("scripts ask for", |r| {
        if r.script_slots_first {
            "the slot"
        } else {
            "the role"
        }
    }),
    ("replica's epoch", |r| {
        if r.replicas_keep_epochs {
            "its last"
        } else {
            "none"
        }
    }),
    ("FORGET", |r| {
        if r.forgotten_by_all {
            "of all nodes"
        } else {
            "of one node"
        }
    }),
    ("forgotten greets", |r| yes_or_no(r.greets_again)),
    ("MIGRATESLOTS", |r| {
        match (r.atomic_slot_migration, r.slots_told_at_once) {
            (false, _) => "no",
            (true, false) => "told later",
            (true, true) => "told at once",
        }
    }),
    ("failover waits", |r| {
        if r.failover_after_slots {
            "for slots"
        } else {
            "for nothing"
        }
    }),
];

/// What the shortest cells of the table leave out.
pub(super) const NOTES: &str = "T is cluster-node-timeout. (*) The process dies if T is below \
     30 ms. (2) Also if only the sender's epoch is later. See docs/reference/server-model.md.\n";

/// What a behaviour makes of each rule.
pub(super) fn rules(
    behaviour: &Behaviour,
) -> impl Iterator<Item = (&'static str, &'static str)> + '_ {
    RULES
        .iter()
        .map(|(name, of)| (*name, of(&behaviour.cluster)))
}

/// Of each set of rules the last version that has it.
pub(super) fn different<'a>(behaviours: &[&'a Behaviour]) -> Vec<&'a Behaviour> {
    let mut found: Vec<&Behaviour> = Vec::new();
    for behaviour in behaviours.iter().filter(|b| b.remedies == Remedies::NONE) {
        found.retain(|known| known.cluster != behaviour.cluster);
        found.push(behaviour);
    }
    found
}

/// The rules as rows of a table, with a cell for each behaviour.
pub(super) fn rows(behaviours: &[&Behaviour]) -> Vec<(String, Vec<String>)> {
    let row = |(name, of): &Rule| {
        let cells = behaviours.iter().map(|b| of(&b.cluster).to_owned());
        ((*name).to_owned(), cells.collect())
    };
    RULES.iter().map(row).collect()
}

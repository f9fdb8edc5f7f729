//! The rules in which server versions differ, with their JSON names and their display names.

use rebound_sim::valkey::{
    Behaviour, DemotionTiming, ElectionDelayRule, EmptyReplStreamRule, FailoverTargetRedirectRule,
    FailureReportCountRule, Gate, GossipSelectionRule, HandOverDualChannelRule, HandOverRule,
    PostponedUnblockRule, PromotionRetryRule, RdbDownloadMode, RedirectEpochSupport,
    RedirectInMulti, RedirectLoopGuard, RoleBroadcastTiming, RoleChangeUnblockRule,
    StalePacketRule, VersionRuleAccessor,
};

/// One row of `rebound versions`.
pub(super) struct VersionRuleRow {
    /// The JSON key. It is part of the released format.
    pub key: &'static str,
    /// The name in the text output.
    pub label: &'static str,
    /// Returns the JSON value, which is also part of the released format.
    pub value: fn(&Behaviour) -> &'static str,
}

const fn rule(
    key: &'static str,
    label: &'static str,
    value: fn(&Behaviour) -> &'static str,
) -> VersionRuleRow {
    VersionRuleRow { key, label, value }
}

/// Returns a rule whose label is also its key, or which has a field of its own in JSON.
const fn row(label: &'static str, value: fn(&Behaviour) -> &'static str) -> VersionRuleRow {
    rule(label, label, value)
}

impl VersionRuleRow {
    /// Returns the value for the text output, which replaces the JSON values that are cryptic.
    pub fn display(&self, version: &Behaviour) -> &'static str {
        match (self.value)(version) {
            "go on" => "next gate",
            "leave" => "stays open",
            "spoil" => "aborted",
            "demotion" => "at demotion",
            "completion" => "at completion",
            "before dialling" => "before connecting",
            "answer again" => "accept",
            "by the cron" => "next cron",
            "each its own" => "one per purpose",
            "one for all" => "shared",
            "kept until it loads" => "kept until RDB load",
            "left at demotion" => "dropped at demotion",
            "old history too" => "restored from RDB",
            "new history" => "new only",
            "no matter" => "-",
            "at reports" => "on reports",
            "at PFAIL too" => "also on PFAIL",
            "of voters" => "voters only",
            "by second" => "whole seconds",
            "if silent" => "no traffic",
            "one by one" => "random",
            "in a row" => "consecutive",
            "nobody's" => "unowned",
            "in its place" => "old offset",
            "as the last" => "ranked last",
            "to wait" => "after sync",
            "by either" => "either node",
            "by winner" => "new primary",
            "half read" => "partly used",
            "the slot" => "slot",
            "the role" => "role",
            "its last" => "kept",
            "of all nodes" => "all nodes",
            "of one node" => "one node",
            "told later" => "yes, gossiped",
            "told at once" => "yes, broadcast",
            "for slots" => "yes",
            "for nothing" => "no",
            value => value,
        }
    }
}

/// Describes what changes when the version `from` takes the rule `name` from the version `to`, in the
/// words of the first row that shows it.
pub fn describe_change(name: &str, from: &str, to: &str) -> String {
    let in_rows = || {
        let from = Behaviour::named(from)?;
        let to = Behaviour::named(to)?;
        let changed = VersionRuleAccessor::between(from, to)
            .find(|rule| rule.name == name)?
            .swap_in(from, to);
        let mut rows = [FEATURES, STANDALONE, REMEDIED, REDIS, CLUSTER]
            .into_iter()
            .flatten();
        let row = rows.find(|row| row.display(from) != row.display(changed))?;
        Some(format!(
            "{}: {} instead of {}",
            row.label,
            row.display(changed),
            row.display(from)
        ))
    };
    in_rows().unwrap_or_else(|| format!("{}: as in {to}", name.replace(['.', '_'], " ")))
}

/// The features whose absence the tables show only as `-` in other rows.
const FEATURES: &[VersionRuleRow] = &[
    row("replicas answer REDIRECT", |version| {
        yes_or_no(version.gates.contains(&Gate::StandaloneRedirect))
    }),
    row("dual-channel replication", |version| {
        yes_or_no(version.dual_channel)
    }),
];

/// The rules of `FAILOVER` and replication in which the listed versions differ.
pub(super) const STANDALONE: &[VersionRuleRow] = &[
    row("redirect in FAILOVER", while_in_progress),
    row("MULTI after redirect", redirect_in_multi),
    row("blocked clients freed", blocked_clients),
    row("CLIENT CAPA", |b| yes_or_no(b.capa)),
    row("REPLCONF version", |b| yes_or_no(b.replconf_version)),
    row("CLIENT UNBLOCK in pause", postponed_unblock),
    row("pause drops timeout", |b| {
        yes_or_no(b.drops_postponed_timeout)
    }),
    row("+DUALCHANNELSYNC reply", dual_channel_reply),
    row("RDB loaded", snapshot_load),
    row("PING on empty stream", empty_stream),
    row("stale Sentinel reports", |b| {
        yes_or_no(b.sentinel.keeps_stale_down_reports)
    }),
    row("Sentinel trusts relayed hellos", |b| {
        yes_or_no(!b.sentinel.distrusts_relayed_hellos)
    }),
];

/// The rules that only remedies change.
pub(super) const REMEDIED: &[VersionRuleRow] = &[
    row("failover target", failover_target),
    row("demotion", describe_demotion),
    row("repeated PSYNC FAILOVER", describe_promotion),
    row("epoch in redirects", |b| yes_or_no(redirect_epoch(b))),
    row("client bounce guard", |b| yes_or_no(client_guard(b))),
];

/// The rules that changed between Redis 6.2 and 7.0.
pub(super) const REDIS: &[VersionRuleRow] = &[
    rule("pauses", "client pauses", |b| {
        either(b.redis.pauses_are_apart, "each its own", "one for all")
    }),
    rule("its replicas", "sub-replicas", |b| {
        either(
            b.redis.history_is_kept,
            "kept until it loads",
            "left at demotion",
        )
    }),
    rule("restarted primary", "replication ID on restart", |b| {
        either(b.redis.history_is_loaded, "old history too", "new history")
    }),
    rule("diskless sync", "diskless sync by default", |b| {
        yes_or_no(b.redis.diskless_sync)
    }),
    row("CLUSTER FAILOVER", |b| {
        either(
            b.redis.manual_failover_unpauses,
            "unpauses at its end",
            "pauses for 10 s",
        )
    }),
    rule("SHUTDOWN waits", "SHUTDOWN waits for replicas", |b| {
        yes_or_no(b.redis.shutdown_waits)
    }),
    rule("scripts declare", "script flags", |b| {
        yes_or_no(b.redis.scripts_declare)
    }),
    rule("flags of 7.0", "command flags of 7.0", |b| {
        yes_or_no(b.redis.newer_flags)
    }),
    rule("half-moved keys", "partly migrated keys", |b| {
        either(b.redis.half_moved_waits, "TRYAGAIN", "ASK")
    }),
    row("cluster hostnames", |b| {
        yes_or_no(b.redis.cluster_hostnames)
    }),
];

/// The rules of cluster mode.
pub(super) const CLUSTER: &[VersionRuleRow] = &[
    row("election delay", |b| match b.cluster.election_delay {
        ElectionDelayRule::HalfASecond => "0.5-1 s",
        ElectionDelayRule::ByNodeTimeout { survives_zero } => {
            either(survives_zero, "T/30", "T/30 (*)")
        }
    }),
    row("failed-primary rank", |b| {
        yes_or_no(b.cluster.failed_primary_rank)
    }),
    rule("best replica", "best replica asks for votes", |b| {
        either(b.cluster.best_replica_at_once, "at once", "waits")
    }),
    row("stale FAIL flag", |b| yes_or_no(b.cluster.stale_fail_flag)),
    rule("planned", "election scheduled", |b| {
        either(b.cluster.planned_at_fail, "at FAIL", "by the cron")
    }),
    rule("reset by epoch", "epoch clash resets election", |b| {
        yes_or_no(b.cluster.reset_by_foreign_epoch)
    }),
    rule("votes once in 2T", "one vote per 2T", |b| {
        yes_or_no(b.cluster.votes_are_rationed)
    }),
    rule("refusal: UPDATE", "UPDATE on denied vote", |b| {
        yes_or_no(b.cluster.refusal_with_update)
    }),
    rule("refusal: NACK", "NACK on denied vote", |b| {
        yes_or_no(b.cluster.refusal_is_told)
    }),
    rule("refusals count", "NACKs counted", |b| {
        either(b.cluster.refusal_is_told, "curable", "no")
    }),
    rule("votes in reach", "lost election detected", |b| {
        either(b.cluster.refusal_is_told, "by voter", "no matter")
    }),
    row("retried election forces votes", |b| {
        yes_or_no(b.cluster.forces_retried_votes)
    }),
    row("late votes count", |b| yes_or_no(b.cluster.late_votes)),
    rule("restarted: votes", "votes right after restart", |b| {
        yes_or_no(b.cluster.restarted_votes)
    }),
    rule("manual resets", "manual: resets election", |b| {
        yes_or_no(b.cluster.manual_resets_election)
    }),
    rule("manual: turns", "manual: event loop turns", |b| {
        either(b.cluster.manual_in_one_turn, "1", "2")
    }),
    rule("manual: time-out", "manual: timeout", |b| {
        either(b.cluster.manual_timeout_option, "option", "5 s")
    }),
    rule("FAIL checked", "FAIL quorum checked", |b| {
        either(
            b.cluster.fail_checked_at_pfail,
            "at PFAIL too",
            "at reports",
        )
    }),
    rule("reports", "failure reports", |b| {
        match b.cluster.failure_reports {
            FailureReportCountRule::OfAll => "all",
            FailureReportCountRule::OfVoters => "of voters",
            FailureReportCountRule::BySecond => "by second",
        }
    }),
    rule("dials rationed", "reconnects throttled", |b| {
        yes_or_no(b.cluster.dials_are_rationed)
    }),
    rule("link renewed", "link reset after", |b| {
        either(b.cluster.renewed_despite_data, "no PONG", "if silent")
    }),
    rule("gossip chosen", "gossip selection", |b| {
        match b.cluster.gossip_choice {
            GossipSelectionRule::OneByOne => "one by one",
            GossipSelectionRule::InARow => "in a row",
        }
    }),
    rule("gossip about lost", "gossip revives lost node", |b| {
        yes_or_no(b.cluster.gossip_about_lost)
    }),
    rule("news", "role change announced", |b| match b.cluster.news {
        RoleBroadcastTiming::WithNextPing => "next ping",
        RoleBroadcastTiming::AtOnce | RoleBroadcastTiming::AlsoOfSubReplicas => "at once",
    }),
    rule("demoted: slots", "demoted primary's slots", |b| {
        either(b.cluster.slots_outlive_role, "until claimed", "nobody's")
    }),
    rule("joins a shard", "candidacy in a new shard", |b| {
        match (b.cluster.keeps_old_place, b.cluster.stands_when_synced) {
            (true, _) => "in its place",
            (false, false) => "as the last",
            (false, true) => "to wait",
        }
    }),
    rule("slots move", "slot move announced by", |b| {
        either(b.cluster.slots_by_old_primary, "by either", "by winner")
    }),
    row("stale packets", |b| match b.cluster.stale_packets {
        StalePacketRule::Believed => "half read",
        StalePacketRule::DroppedByPrimary => "dropped",
        StalePacketRule::DroppedByEither => "dropped (2)",
    }),
    row("keyless redirect", |b| {
        yes_or_no(b.cluster.keyless_redirect)
    }),
    rule("scripts ask for", "first check in scripts", |b| {
        either(b.cluster.script_slots_first, "the slot", "the role")
    }),
    rule("replica's epoch", "replica epoch on restart", |b| {
        either(b.cluster.replicas_keep_epochs, "its last", "none")
    }),
    rule("FORGET", "CLUSTER FORGET affects", |b| {
        either(b.cluster.forgotten_by_all, "of all nodes", "of one node")
    }),
    rule("forgotten greets", "forgotten node sends MEET", |b| {
        yes_or_no(b.cluster.greets_again)
    }),
    row("MIGRATESLOTS", |b| {
        match (
            b.cluster.atomic_slot_migration,
            b.cluster.slots_told_at_once,
        ) {
            (false, _) => "no",
            (true, false) => "told later",
            (true, true) => "told at once",
        }
    }),
    rule("failover waits", "failover awaits migration", |b| {
        either(b.cluster.failover_after_slots, "for slots", "for nothing")
    }),
    rule("ranked by ID", "equal offsets ranked by ID", |b| {
        yes_or_no(b.cluster.ranks_by_id)
    }),
    rule("new primary resets", "new primary resets election", |b| {
        yes_or_no(b.cluster.new_primary_resets_election)
    }),
    rule("if-empty", "no-failover if-empty", |b| {
        yes_or_no(b.cluster.no_failover_if_empty)
    }),
    rule("PUBLISH header", "PUBLISH header on the bus", |b| {
        either(b.cluster.light_publish_header, "light", "full")
    }),
    rule("leaving unsubscribes", "new shard unsubscribes", |b| {
        yes_or_no(b.cluster.unsubscribes_on_leaving_shard)
    }),
    rule("SETSLOT postponed", "pause postpones SETSLOT", |b| {
        yes_or_no(b.cluster.replicates_setslot)
    }),
    rule("SETSLOT to itself", "SETSLOT to itself refused", |b| {
        yes_or_no(b.cluster.setslot_refuses_myself)
    }),
    rule("new shard saved", "new shard saves nodes.conf", |b| {
        yes_or_no(b.cluster.saves_new_shard)
    }),
    row("sub-replica moves", |b| {
        either(
            b.cluster.sub_replica_waits_for_claim,
            "at a claim",
            "at once",
        )
    }),
    rule("successor", "successor recognized", |b| {
        either(b.cluster.successor_by_shard, "by shard", "by slots")
    }),
    rule("last slots: keys", "keys of last slots", |b| {
        either(b.cluster.keeps_keys_of_last_slots, "kept", "deleted")
    }),
    rule("restarted: foreign keys", "foreign keys on restart", |b| {
        either(b.cluster.deletes_foreign_keys_at_startup, "deleted", "kept")
    }),
    rule("REPLICATE reconnects", "REPLICATE always reconnects", |b| {
        yes_or_no(b.cluster.replicate_always_reconnects)
    }),
    rule("REPLICATE broadcast", "REPLICATE is broadcast", |b| {
        yes_or_no(b.cluster.broadcasts_replicate)
    }),
    row("replica migration broadcast", |b| {
        yes_or_no(b.cluster.broadcasts_replica_migration)
    }),
    rule("light header waits", "light header awaits a PONG", |b| {
        yes_or_no(b.cluster.light_header_awaits_pong)
    }),
    rule("MEET checks support", "MEET checks peer's support", |b| {
        yes_or_no(b.cluster.checks_multi_meet)
    }),
    row("SHUTDOWN FAILOVER", |b| {
        yes_or_no(b.cluster.shutdown_failover)
    }),
    row("SHUTDOWN skips barred replicas", |b| {
        yes_or_no(b.cluster.shutdown_respects_no_failover)
    }),
    row("replica cycles ignored", |b| {
        yes_or_no(b.cluster.ignores_replica_cycles)
    }),
    rule("MEET reopens link", "MEET reopens outbound link", |b| {
        yes_or_no(b.cluster.meet_reopens_link)
    }),
    rule("promotion is a claim", "promotion is a slot claim", |b| {
        yes_or_no(b.cluster.promotion_is_claim)
    }),
    rule("stale replica: UPDATE", "UPDATE to stale replicas", |b| {
        yes_or_no(b.cluster.updates_stale_replicas)
    }),
];

/// The footnotes of [`CLUSTER`].
pub(super) const CLUSTER_NOTES: &str = "T is cluster-node-timeout. (*) The server crashes if T is \
    below 30 ms. (2) Also if only the sender's epoch is newer. See docs/formats.md#server-model.";

pub(super) fn while_in_progress(version: &Behaviour) -> &'static str {
    if !version.gates.contains(&Gate::StandaloneRedirect) {
        return "-";
    }
    match version.while_in_progress {
        HandOverRule::MERGED => "postpone",
        HandOverRule::STATE_CHECK => "go on",
        _ => "redirect",
    }
}

pub(super) fn redirect_in_multi(version: &Behaviour) -> &'static str {
    if !version.gates.contains(&Gate::StandaloneRedirect) {
        return "-";
    }
    match version.redirect_in_multi {
        RedirectInMulti::LeaveUntouched => "leave",
        RedirectInMulti::Spoil => "spoil",
    }
}

pub(super) fn blocked_clients(version: &Behaviour) -> &'static str {
    match version.blocked_clients {
        RoleChangeUnblockRule::UnblockAtDemotion => "demotion",
        RoleChangeUnblockRule::UnblockAtCompletion => "completion",
        RoleChangeUnblockRule::RedirectAtCompletion => "redirect",
    }
}

pub(super) fn failover_target(version: &Behaviour) -> &'static str {
    match version.failover_target {
        FailoverTargetRedirectRule::Redirects => "redirect",
        FailoverTargetRedirectRule::Holds => "hold",
    }
}

pub(super) fn describe_demotion(version: &Behaviour) -> &'static str {
    match version.demotion {
        DemotionTiming::BeforeDialling => "before dialling",
        DemotionTiming::WhenConnected => "when connected",
    }
}

pub(super) fn describe_promotion(version: &Behaviour) -> &'static str {
    match version.promotion {
        PromotionRetryRule::Once => "refuse",
        PromotionRetryRule::Idempotent => "answer again",
    }
}

pub(super) fn redirect_epoch(version: &Behaviour) -> bool {
    version.redirect_epoch == RedirectEpochSupport::Carried
}

pub(super) fn client_guard(version: &Behaviour) -> bool {
    version.client_guard == RedirectLoopGuard::Everywhere
}

pub(super) fn postponed_unblock(version: &Behaviour) -> &'static str {
    match version.postponed_unblock {
        PostponedUnblockRule::Panics => "panic",
        PostponedUnblockRule::Refused => "refuse",
    }
}

pub(super) fn dual_channel_reply(version: &Behaviour) -> &'static str {
    if !version.dual_channel {
        return "-";
    }
    match version.dual_channel_reply {
        HandOverDualChannelRule::Refuses => "abort",
        HandOverDualChannelRule::Accepts => "success",
    }
}

pub(super) fn snapshot_load(version: &Behaviour) -> &'static str {
    match version.snapshot_reader {
        RdbDownloadMode::EventLoop => "at once",
        RdbDownloadMode::Thread => "by the cron",
    }
}

pub(super) fn empty_stream(version: &Behaviour) -> &'static str {
    match version.empty_stream {
        EmptyReplStreamRule::Silent => "by the cron",
        EmptyReplStreamRule::Ping => "at once",
    }
}

fn either(condition: bool, yes: &'static str, no: &'static str) -> &'static str {
    if condition { yes } else { no }
}

fn yes_or_no(condition: bool) -> &'static str {
    either(condition, "yes", "no")
}

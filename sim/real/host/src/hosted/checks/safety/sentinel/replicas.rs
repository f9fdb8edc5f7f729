//! The rules for how a Sentinel treats the nodes: "Replica selection and priority" and "Sentinel
//! reconfiguration of instances outside the failover procedure".

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;

use rebound_engine::{Duration, Time};
use rebound_sim::results::Cause;

use super::SentinelRules;
use crate::hosted::checks::safety::context::RuleContext;

/// The longest that a candidate may have left `PING` or, during an outage, `INFO` unanswered.
const REPLY_VALIDITY: Duration = Duration::secs(5);
/// The longest that a candidate may have left `INFO` unanswered while the primary is up.
const INFO_VALIDITY: Duration = Duration::secs(30);
/// The time for which a replica must call itself a primary before it is converted.
const CONVERSION_DELAY: Duration = Duration::secs(8);

/// A node as its replies to `INFO` describe it (`sentinelRefreshInstanceInfo`, 9.1.2,
/// sentinel.c:2440). The fields of a replica keep their values when it becomes a primary.
#[derive(Clone, Debug, Default)]
struct ReportedInstanceInfo {
    at: Time,
    run_id: String,
    is_primary: bool,
    primary_host: String,
    /// The time at which `is_primary` or `primary_host` last changed.
    changed_at: Time,
    priority: u64,
    offset: u64,
    link_up: bool,
    /// The seconds for which the link has been down. A link that was never up has -1.
    link_down_for: i64,
    in_failover: bool,
}

impl ReportedInstanceInfo {
    /// Returns the key by which `compareReplicasForPromotion` (9.1.2, sentinel.c:5018) sorts.
    fn promotion_sort_key(&self) -> (u64, Reverse<u64>, &str) {
        (self.priority, Reverse(self.offset), &self.run_id)
    }

    fn describe(&self) -> String {
        let id = self.run_id.get(..8).unwrap_or_default();
        format!(
            "priority {}, offset {}, run ID {id}…",
            self.priority, self.offset
        )
    }

    fn link_down_time(&self) -> Duration {
        Duration::secs(self.link_down_for.clamp(0, i32::MAX.into()).unsigned_abs())
    }
}

/// The nodes' states as a Sentinel has read them since its last `+switch-master`.
#[derive(Debug, Default)]
pub(super) struct MonitoredInstanceState {
    infos: BTreeMap<SocketAddrV4, ReportedInstanceInfo>,
    pongs: BTreeMap<SocketAddrV4, Time>,
    /// The replicas in SDOWN.
    sdown_replicas: BTreeSet<SocketAddrV4>,
    /// The replicas that it has selected in any failover.
    selected_replicas: BTreeSet<SocketAddrV4>,
    /// The replicas that it is pointing to the promoted one.
    syncing_replicas: BTreeSet<SocketAddrV4>,
}

impl MonitoredInstanceState {
    pub(super) fn reset(&mut self) {
        *self = MonitoredInstanceState {
            selected_replicas: std::mem::take(&mut self.selected_replicas),
            ..MonitoredInstanceState::default()
        };
    }

    pub(super) fn read_pong(&mut self, node: SocketAddrV4, now: Time) {
        self.pongs.insert(node, now);
    }

    pub(super) fn read_info(&mut self, node: SocketAddrV4, text: &str, now: Time) {
        let info = self
            .infos
            .entry(node)
            .or_insert_with(|| ReportedInstanceInfo {
                priority: 100,
                changed_at: now,
                ..ReportedInstanceInfo::default()
            });
        let before = (info.is_primary, info.primary_host.clone());
        info.at = now;
        info.link_down_for = 0;
        for (name, value) in text.lines().filter_map(|line| line.split_once(':')) {
            match name {
                "run_id" => value.clone_into(&mut info.run_id),
                "role" => info.is_primary = value == "master",
                "master_host" => value.clone_into(&mut info.primary_host),
                "master_link_status" => info.link_up = value == "up",
                "master_link_down_since_seconds" => info.link_down_for = value.parse().unwrap_or(0),
                "master_failover_state" => info.in_failover = value != "no-failover",
                "slave_priority" => info.priority = value.parse().unwrap_or(0),
                "slave_repl_offset" => info.offset = value.parse().unwrap_or(0),
                _ => {}
            }
        }
        if info.is_primary != before.0 || info.primary_host != before.1 {
            info.changed_at = now;
        }
    }
}

impl SentinelRules {
    /// Judges an event about `node`, whose `kind` is `master`, `slave` or `sentinel`.
    pub(super) fn judge_instance_event(
        &mut self,
        event: &str,
        kind: &str,
        node: SocketAddrV4,
        context: &mut RuleContext,
    ) {
        match (event, kind) {
            ("+sdown", "master") => self.judge_sdown(node, context),
            ("+sdown", "slave") => drop(self.instances.sdown_replicas.insert(node)),
            ("-sdown", "slave") => drop(self.instances.sdown_replicas.remove(&node)),
            ("+selected-slave", _) => {
                self.judge_selection(node, context);
                self.instances.selected_replicas.insert(node);
                self.end_request();
            }
            ("+promoted-slave", _) => {
                if !(self.instances.infos.get(&node)).is_some_and(|info| info.is_primary) {
                    let text =
                        format!("took {node} as promoted before its INFO reported a primary.");
                    context.report(Cause::UnconfirmedPromotion, text);
                }
                self.configuration.promoted_replica = Some(node);
                self.configuration.has_just_promoted = true;
            }
            ("+slave-reconf-sent" | "+slave-reconf-done" | "-slave-reconf-sent-timeout", _) => {
                self.judge_parallel_syncs(event, node, context);
            }
            ("+convert-to-slave" | "+fix-slave-config", _) => {
                self.judge_reconfiguration(node, context)
            }
            _ => {}
        }
    }

    /// `sentinelCheckSubjectivelyDown` (9.1.2, sentinel.c:4443). A primary that calls itself a replica
    /// is down even if it answers.
    fn judge_sdown(&self, primary: SocketAddrV4, context: &mut RuleContext) {
        if let Some(&pong) = self.instances.pongs.get(&primary)
            && context.is_within(pong, self.saved.down_after)
            && (self.instances.infos.get(&primary)).is_some_and(|info| info.is_primary)
            && !(self.saved.distrusts_reboots || context.cannot_save)
            && !self.saved.replicas.contains(&primary)
        {
            let text = format!(
                "marked the primary {primary} as SDOWN {} after a valid reply to PING. \
                 down-after-milliseconds is {}.",
                context.elapsed_since(pong),
                self.saved.down_after
            );
            context.report(Cause::EarlySdown, text);
        }
    }

    /// Returns why `sentinelSelectReplica` (9.1.2, sentinel.c:5047) must skip a replica, if it must.
    fn reason_to_skip(&self, node: SocketAddrV4, context: &RuleContext) -> Option<String> {
        let Some(info) = self.instances.infos.get(&node) else {
            return Some("it had never answered INFO".to_owned());
        };
        let outage = self.election.sdown_since;
        let validity = outage.map_or(INFO_VALIDITY, |_| REPLY_VALIDITY);
        let allowed = self.saved.down_after.times(10)
            + outage.map_or(Duration::ZERO, |since| context.elapsed_since(since))
            + Duration::secs(1);
        let knows_outage = !self.election.has_silent_sdown && !context.untimed;
        if info.priority == 0 {
            Some("its priority was 0".to_owned())
        } else if self.instances.sdown_replicas.contains(&node) {
            Some("it was in SDOWN".to_owned())
        } else if context.is_past(info.at, validity) {
            Some(format!(
                "its last INFO was {} old",
                context.elapsed_since(info.at)
            ))
        } else if knows_outage && info.link_down_time() > allowed {
            Some(format!(
                "its link to the primary had been down for {}",
                info.link_down_time()
            ))
        } else {
            None
        }
    }

    /// Returns whether a replica certainly passes the filters of `sentinelSelectReplica`.
    fn is_candidate(
        &self,
        node: SocketAddrV4,
        info: &ReportedInstanceInfo,
        context: &RuleContext,
    ) -> bool {
        // A replica counts as connected only with both its command and its Pub/Sub connection.
        let links = self.links.values();
        let links = links.filter(|link| link.dialed_address == Some(node) && link.is_established);
        let is_recent = |at: Time| context.is_within(at, REPLY_VALIDITY);
        self.saved.replicas.contains(&node)
            && node != self.saved.primary
            && links.count() == 2
            && !self.instances.sdown_replicas.contains(&node)
            && info.priority != 0
            && is_recent(info.at)
            && self
                .instances
                .pongs
                .get(&node)
                .is_some_and(|at| is_recent(*at))
            && info.link_down_time() <= self.saved.down_after.times(10)
    }

    fn judge_selection(&self, chosen: SocketAddrV4, context: &mut RuleContext) {
        if let Some(why) = self.reason_to_skip(chosen, context) {
            let text = format!("selected {chosen} for promotion, although {why}.");
            return context.report(Cause::IneligibleCandidate, text);
        }
        let infos = &self.instances.infos;
        let candidates = infos
            .iter()
            .filter(|(node, info)| self.is_candidate(**node, info, context));
        if let Some((best, info)) = candidates.min_by_key(|(_, info)| info.promotion_sort_key())
            && info.promotion_sort_key() < infos[&chosen].promotion_sort_key()
        {
            let text = format!(
                "selected {chosen} ({}) for promotion instead of {best} ({}).",
                infos[&chosen].describe(),
                info.describe()
            );
            context.report(Cause::WorseReplicaSelected, text);
        }
    }

    /// Judges a `REPLICAOF NO ONE` that the Sentinel sends.
    pub(super) fn judge_promotion_command(&self, node: SocketAddrV4, context: &mut RuleContext) {
        if !self.instances.selected_replicas.contains(&node) {
            let text = format!("sent REPLICAOF NO ONE to {node}, which it had not selected.");
            context.report(Cause::WorseReplicaSelected, text);
        }
    }

    /// `sentinelFailoverReconfNextReplica` (9.1.2, sentinel.c:5269).
    fn judge_parallel_syncs(&mut self, event: &str, node: SocketAddrV4, context: &mut RuleContext) {
        let instances = &mut self.instances;
        if event == "+slave-reconf-sent" {
            instances.syncing_replicas.insert(node);
            let count = instances.syncing_replicas.len();
            let limit = self.saved.parallel_syncs;
            if count > limit && !context.cannot_save {
                let text =
                    format!("reconfigured {count} replicas at once. parallel-syncs is {limit}.");
                context.report(Cause::TooManySyncs, text);
            }
        } else if event != "+slave-reconf-done"
            || instances.infos.get(&node).is_some_and(|info| info.link_up)
        {
            instances.syncing_replicas.remove(&node);
        }
    }

    /// Judges a `REPLICAOF` outside a failover (`sentinelRefreshInstanceInfo`, 9.1.2,
    /// sentinel.c:2440).
    fn judge_reconfiguration(&self, node: SocketAddrV4, context: &mut RuleContext) {
        let Some(info) = self.instances.infos.get(&node) else {
            return;
        };
        let delay = if info.is_primary {
            CONVERSION_DELAY
        } else {
            self.saved.failover_timeout
        };
        let why = if self.election.sdown_since.is_some() {
            "while it considered the primary down".to_owned()
        } else if context.is_within(info.changed_at, delay) && !info.in_failover {
            let elapsed = context.elapsed_since(info.changed_at);
            format!(
                "{elapsed} after it saw that node change. It must wait {delay} for news of a failover"
            )
        } else {
            return;
        };
        context.report(
            Cause::EarlyReconfiguration,
            format!("reconfigured {node} {why}."),
        );
    }
}

//! Compares replicas with their primaries during a run, at equal replication offsets.
//!
//! A replica lags, so the two are seldom at one offset at the same time. A primary's data are
//! instead read now and then, and kept. Each replica is read when it reaches that offset.

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::{Duration, Time};
use rebound_sim::inspection::ReplicaDataDiff;
use rebound_sim::real::{Context, Effect};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{LinkState, NodeId};

use super::binary::VerifiedBinarySet;
use super::deployment::RealServerDeployment;
use super::keyspace::{KeyspaceSnapshot, Query, SnapshotOptions};
use super::padding::padding_bytes;
use super::server::StatusQueryKind;
use crate::reply::Resp;

/// The time between two snapshots of a primary while `exercise` runs, and otherwise.
const PERIODS: [Duration; 2] = [Duration::millis(250), Duration::secs(1)];
/// The same after the primary has logged something, such as a resync or the start of a failover.
const PERIOD_AFTER_LOG: Duration = Duration::millis(50);
/// The periods grow in proportion for data of more than this [`KeyspaceSnapshot::weight`].
const FULL_RATE_WEIGHT: u64 = 50;
/// The number of snapshots of each primary that are kept for replicas that lag.
const KEPT_SNAPSHOTS: usize = 8;

/// The progress of one process through the comparisons.
#[derive(Debug, Default)]
pub(super) struct SamplingState {
    /// True if a primary has a new snapshot, for which this process needs a turn.
    pub(super) is_requested: bool,
    /// True if it has logged since its last snapshot.
    pub(super) has_logged: bool,
    /// A replica's offset, if it has reported one in this turn.
    pub(super) offset: Option<u64>,
    /// True if it has been asked for that offset in this turn.
    has_asked: bool,
    /// The replies to the snapshot that is being read.
    replies: Option<Vec<Resp>>,
    /// The time and the weight of its last snapshot as a primary.
    last: (Time, u64),
    /// The number of the last snapshot that it has reached or passed as a replica.
    passed: u64,
}

impl SamplingState {
    pub(super) fn end_turn(&mut self) {
        (self.is_requested, self.has_asked, self.offset) = (false, false, None);
    }

    /// Abandons the snapshot that is being read, because the connection has closed.
    pub(super) fn forget_replies(&mut self) {
        self.replies = None;
    }
}

/// The comparisons of one run.
#[derive(Debug, Default)]
pub(super) struct ReplicaComparisons {
    /// The commands that read a node's data.
    pub(super) queries: Vec<Query>,
    /// True if all servers have the same version.
    pub(super) has_one_version: bool,
    /// True if data are read before the end of the run.
    pub(super) is_periodic: bool,
    /// The first difference of each replica.
    pub(super) found: BTreeMap<NodeId, ReplicaDataDiff>,
    /// The last snapshots of each primary with their numbers, the oldest first.
    snapshots: BTreeMap<NodeId, VecDeque<(u64, KeyspaceSnapshot)>>,
    taken: u64,
}

impl ReplicaComparisons {
    pub(super) fn new(plan: &Plan, binaries: &VerifiedBinarySet) -> ReplicaComparisons {
        let options = SnapshotOptions {
            is_cluster: plan.cluster.is_some(),
            has_absolute_expiry: binaries.all().all(|binary| binary.is_at_least(7, 0)),
            has_field_expiry: binaries.all().all(|binary| match &*binary.build.product {
                "redis" => binary.is_at_least(7, 4),
                _ => binary.is_at_least(9, 0),
            }),
            // The padding may have megabytes.
            libraries: padding_bytes(plan).map_or("*", |_| "exercise*"),
        };
        let version = &binaries.default.build.version;
        ReplicaComparisons {
            queries: options.queries(),
            has_one_version: binaries
                .all()
                .all(|binary| binary.build.version == *version),
            // Redis 6.2 has no `EVAL_RO`, and a failover's pause would hold up the observer's `EVAL`.
            is_periodic: plan.checks.diverged_replica.enabled && options.has_absolute_expiry,
            ..ReplicaComparisons::default()
        }
    }

    /// Returns the snapshots in the history `replid` that have a number above `passed`.
    fn pending(&self, replid: &str, passed: u64) -> impl Iterator<Item = (u64, u64)> {
        let all = self.snapshots.values().flatten();
        all.filter(move |(number, snapshot)| *number > passed && snapshot.replid == replid)
            .map(|(number, snapshot)| (*number, snapshot.offset))
    }

    fn compare(&mut self, node: NodeId, replica: &KeyspaceSnapshot, now: Time) {
        let found = self.snapshots.iter().find_map(|(primary, snapshots)| {
            let mut newest_first = snapshots.iter().rev().map(|(_, snapshot)| snapshot);
            let same = newest_first
                .find(|own| own.replid == replica.replid && own.offset == replica.offset)?;
            Some((*primary, same.differences(replica, self.has_one_version)))
        });
        if let Some((primary, differences)) = found.filter(|(_, all)| !all.is_empty()) {
            let mut data = ReplicaDataDiff::new(primary, replica.offset, differences);
            data.at = Some(now);
            self.found.entry(node).or_insert(data);
        }
    }
}

impl RealServerDeployment {
    /// Asks a node for its offset or its data if a comparison needs them. Returns whether the server
    /// has something to answer in another iteration.
    pub(super) fn sample_data(&mut self, index: usize, context: &Context<'_>) -> bool {
        let (comparisons, server) = (&self.comparisons, &mut self.servers[index]);
        let (InstanceId::Node(node), Some(process)) = (server.party, &mut server.process) else {
            return false;
        };
        let (sampling, observer) = (&mut process.sampling, &mut process.observer);
        let Some(status) = process
            .monitor
            .status
            .as_ref()
            .filter(|status| !status.loading)
        else {
            return false;
        };
        if !(self.in_run && comparisons.is_periodic && process.machine.is_polling()) {
            return false;
        }
        if !observer.is_idle() || observer.is_exempt_from_pauses() {
            return sampling.replies.is_some();
        }
        if process.monitor.is_primary() {
            let period = if sampling.has_logged {
                PERIOD_AFTER_LOG
            } else {
                PERIODS[usize::from(!self.exercise.is_running(index))]
            };
            let (last, weight) = sampling.last;
            let period = period.as_nanos() * weight.max(FULL_RATE_WEIGHT) / FULL_RATE_WEIGHT;
            if status.online_replicas == 0 || context.now < last + Duration(period) {
                return false;
            }
            (sampling.last.0, sampling.has_logged) = (context.now, false);
        } else {
            let passed = sampling.passed;
            let pending = || comparisons.pending(&status.replid, passed);
            if status.belief.link != LinkState::Up
                || comparisons.found.contains_key(&node)
                || pending().next().is_none()
            {
                return false;
            }
            if !std::mem::replace(&mut sampling.has_asked, true) {
                observer.send(&["ROLE"], StatusQueryKind::ReplicaOffset);
                return true;
            }
            let Some(offset) = sampling.offset.take() else {
                return false;
            };
            let reached = pending().filter(|(_, wanted)| *wanted <= offset).max();
            sampling.passed = reached.map_or(passed, |(number, _)| number);
            if reached.is_none_or(|(_, wanted)| wanted != offset) {
                return false;
            }
        }
        for (number, query) in (1..).zip(&comparisons.queries) {
            let last = number == comparisons.queries.len();
            observer.send(query, StatusQueryKind::Snapshot { last });
        }
        sampling.replies = Some(Vec::new());
        true
    }

    /// Handles a reply to one of the commands that read a node's data.
    pub(super) fn receive_snapshot(
        &mut self,
        node: NodeId,
        reply: Resp,
        last: bool,
        context: &mut Context<'_>,
    ) {
        let Some(process) = &mut self.servers[usize::from(node.0)].process else {
            return;
        };
        process.sampling.replies.get_or_insert_default().push(reply);
        let replies = process.sampling.replies.take_if(|_| last);
        let snapshot = replies.and_then(KeyspaceSnapshot::parse);
        let Some(snapshot) = snapshot.filter(|snapshot| snapshot.is_replicating) else {
            return;
        };
        if !snapshot.is_primary {
            return self.comparisons.compare(node, &snapshot, context.now);
        }
        process.sampling.last.1 = snapshot.weight();
        for server in &mut self.servers {
            if let Some(process) = &mut server.process
                && let Some(status) = &process.monitor.status
                && status.belief.link == LinkState::Up
                && status.replid == snapshot.replid
            {
                process.sampling.is_requested = true;
                context.effects.push(Effect::Wake(server.party));
            }
        }
        self.comparisons.taken += 1;
        let kept = self.comparisons.snapshots.entry(node).or_default();
        if kept.len() == KEPT_SNAPSHOTS {
            kept.pop_front();
        }
        kept.push_back((self.comparisons.taken, snapshot));
    }
}

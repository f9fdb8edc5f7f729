//! Compares replicas with their primaries during a run, at equal replication offsets.
//!
//! A replica lags, so the two are seldom at one offset at the same time. A primary's data are
//! instead read now and then, and kept. Each replica is read when it reaches that offset.

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::{Duration, Time};
use rebound_sim::inspection::ReplicaDataDiff;
use rebound_sim::real::{Context, Effect, FinalNodeState};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{LinkState, NodeId};

use super::keyspace::{KeyspaceSnapshot, Query, SnapshotOptions};
use crate::hosted::launch::RealServers;
use crate::hosted::launch::padding::padding_bytes;
use crate::hosted::observe::{ObserverQuery, Observers, ProcessObserver, status};
use crate::reply::Resp;

/// The time between two snapshots of a primary while `exercise` runs, and otherwise.
const PERIODS: [Duration; 2] = [Duration::millis(250), Duration::secs(1)];
/// The same after the primary has logged something, such as a resync or the start of a failover.
const PERIOD_AFTER_LOG: Duration = Duration::millis(50);
/// The periods grow in proportion for data of more than this [`KeyspaceSnapshot::read_cost`].
const FULL_RATE_WEIGHT: u64 = 50;
/// The number of snapshots of each primary that are kept for replicas that lag.
const KEPT_SNAPSHOTS: usize = 8;

/// The progress of one process through the comparisons.
#[derive(Debug, Default)]
struct SamplingState {
    /// True if a primary has a new snapshot, for which this process needs a turn.
    is_requested: bool,
    /// True if it has logged since its last snapshot.
    has_logged: bool,
    /// A replica's offset, if it has reported one in this turn.
    offset: Option<u64>,
    /// True if it has been asked for that offset in this turn.
    has_asked: bool,
    /// The replies to the snapshot that is being read.
    replies: Option<Vec<Resp>>,
    /// The time of its last snapshot as a primary.
    last_time: Time,
    /// The weight of that snapshot.
    last_weight: u64,
    /// The number of the last snapshot that it has reached or passed as a replica.
    passed_snapshot: u64,
}

/// The comparisons of one run.
#[derive(Debug, Default)]
pub(crate) struct ReplicaComparisons {
    /// The commands that read a node's data.
    pub(crate) queries: Vec<Query>,
    /// True if stream metadata are compared. They differ between versions, and an external
    /// client's idle `XREADGROUP` creates a consumer that no version replicates.
    pub(crate) compares_metadata: bool,
    /// True if data are read before the end of the run.
    is_periodic: bool,
    /// The first difference of each replica.
    first_differences: BTreeMap<NodeId, ReplicaDataDiff>,
    /// The last snapshots of each primary with their numbers, the oldest first.
    snapshots: BTreeMap<NodeId, VecDeque<(u64, KeyspaceSnapshot)>>,
    /// The number of the last snapshot.
    last_snapshot: u64,
    /// By the index of the server.
    processes: Vec<SamplingState>,
}

impl ReplicaComparisons {
    pub(super) fn new(plan: &Plan, servers: &RealServers) -> ReplicaComparisons {
        let binaries = &servers.binaries;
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
            compares_metadata: plan.visit.is_none()
                && binaries
                    .all()
                    .all(|binary| binary.build.version == *version),
            // Redis 6.2 has no `EVAL_RO`, and a failover's pause would hold up the observer's `EVAL`.
            is_periodic: plan.checks.diverged_replica.enabled && options.has_absolute_expiry,
            processes: servers.iter().map(|_| SamplingState::default()).collect(),
            ..ReplicaComparisons::default()
        }
    }

    /// Returns whether the server at `index` needs a turn to compare itself with a new snapshot.
    pub(crate) fn needs_turn(&self, index: usize) -> bool {
        self.processes[index].is_requested
    }

    pub(super) fn process_started(&mut self, index: usize) {
        self.processes[index] = SamplingState::default();
    }

    /// Brings the next snapshot of the node at `index` forward.
    pub(super) fn on_log_line(&mut self, index: usize) {
        self.processes[index].has_logged = true;
    }

    /// Handles a reply to [`ObserverQuery::ReplicaOffset`].
    pub(super) fn receive_offset(&mut self, index: usize, reply: &Resp) {
        self.processes[index].offset = status::role_offset(reply);
    }

    /// Abandons the snapshot that is being read, because the connection has closed.
    pub(super) fn forget_replies(&mut self, index: usize) {
        self.processes[index].replies = None;
    }

    pub(super) fn end_turn(&mut self, index: usize) {
        let sampling = &mut self.processes[index];
        sampling.is_requested = false;
        sampling.has_asked = false;
        sampling.offset = None;
    }

    /// Starts no more snapshots.
    pub(super) fn stop(&mut self) {
        self.is_periodic = false;
    }

    /// Gives each replica its first difference, which replaces any that it has at the end.
    pub(super) fn hand_over_differences(&mut self, finals: &mut [FinalNodeState]) {
        for (node, data) in std::mem::take(&mut self.first_differences) {
            finals[usize::from(node.0)].inspection.data = Some(data);
        }
    }

    fn compare(&mut self, node: NodeId, replica: &KeyspaceSnapshot, now: Time) {
        let found = self.snapshots.iter().find_map(|(primary, snapshots)| {
            let mut newest_first = snapshots.iter().rev().map(|(_, snapshot)| snapshot);
            let same = newest_first.find(|snapshot| {
                snapshot.replid == replica.replid && snapshot.offset == replica.offset
            })?;
            Some((*primary, same.differences(replica, self.compares_metadata)))
        });
        if let Some((primary, differences)) = found.filter(|(_, all)| !all.is_empty()) {
            let mut data = ReplicaDataDiff::new(primary, replica.offset, differences);
            data.at = Some(now);
            self.first_differences.entry(node).or_insert(data);
        }
    }

    /// Asks a polling node for its offset or its data if a comparison needs them. Returns whether it
    /// has something to answer in another iteration.
    pub(super) fn request_sample(
        &mut self,
        node: NodeId,
        observer: &mut ProcessObserver,
        is_exercised: bool,
        now: Time,
    ) -> bool {
        let sampling = &mut self.processes[usize::from(node.0)];
        let Some(status) = observer.status() else {
            return false;
        };
        if status.loading || !self.is_periodic {
            return false;
        }
        // An observer that is exempt from pauses is in `MONITOR` mode, and cannot read keys.
        if !observer.is_idle() || observer.connection.is_exempt_from_pauses() {
            return sampling.replies.is_some();
        }

        if observer.is_primary() {
            // A primary is read once per period, which grows with the cost of its last snapshot.
            let period = if sampling.has_logged {
                PERIOD_AFTER_LOG
            } else {
                PERIODS[usize::from(!is_exercised)]
            };
            let weight = sampling.last_weight.max(FULL_RATE_WEIGHT);
            let period = period.as_nanos() * weight / FULL_RATE_WEIGHT;
            if status.online_replicas == 0 || now < sampling.last_time + Duration(period) {
                return false;
            }
            sampling.last_time = now;
            sampling.has_logged = false;
        } else {
            let passed = sampling.passed_snapshot;
            // The numbers and offsets of the snapshots in its history that it has not passed.
            let pending = || {
                (self.snapshots.values().flatten())
                    .filter(|(number, snapshot)| {
                        *number > passed && snapshot.replid == status.replid
                    })
                    .map(|(number, snapshot)| (*number, snapshot.offset))
            };
            if status.replication.link != LinkState::Up
                || self.first_differences.contains_key(&node)
                || pending().next().is_none()
            {
                return false;
            }

            // A replica is first asked for its offset, and read only if a snapshot has that offset.
            if !std::mem::replace(&mut sampling.has_asked, true) {
                observer.send(&["ROLE"], ObserverQuery::ReplicaOffset);
                return true;
            }
            let Some(offset) = sampling.offset.take() else {
                return false;
            };

            let reached = pending().filter(|(_, wanted)| *wanted <= offset).max();
            sampling.passed_snapshot = reached.map_or(passed, |(number, _)| number);
            if reached.is_none_or(|(_, wanted)| wanted != offset) {
                return false;
            }
        }

        for (number, query) in (1..).zip(&self.queries) {
            let last = number == self.queries.len();
            observer.send(query, ObserverQuery::Snapshot { last });
        }
        sampling.replies = Some(Vec::new());
        true
    }

    /// Handles a reply to [`ObserverQuery::Snapshot`].
    pub(super) fn receive_snapshot(
        &mut self,
        servers: &RealServers,
        observers: &Observers,
        node: NodeId,
        reply: Resp,
        last: bool,
        context: &mut Context<'_>,
    ) {
        let sampling = &mut self.processes[usize::from(node.0)];
        sampling.replies.get_or_insert_default().push(reply);
        if !last {
            return;
        }

        let snapshot = sampling.replies.take().and_then(KeyspaceSnapshot::parse);
        let Some(snapshot) = snapshot.filter(|snapshot| snapshot.is_replicating) else {
            return;
        };
        if !snapshot.is_primary {
            return self.compare(node, &snapshot, context.now);
        }

        // Wake the replicas of this history, and keep the snapshot until they reach its offset.
        sampling.last_weight = snapshot.read_cost();
        for (index, server) in servers.iter().enumerate() {
            if let Some(status) = observers[index].status()
                && status.replication.link == LinkState::Up
                && status.replid == snapshot.replid
            {
                self.processes[index].is_requested = true;
                context.effects.push(Effect::Wake(server.id));
            }
        }

        self.last_snapshot += 1;
        let kept = self.snapshots.entry(node).or_default();
        if kept.len() == KEPT_SNAPSHOTS {
            kept.pop_front();
        }
        kept.push_back((self.last_snapshot, snapshot));
    }
}

//! The safety rules of a cluster node, judged from its bus connections and its `nodes.conf`.
//!
//! A node can read many messages in one iteration, and Rebound sees its view only between
//! iterations. A rule therefore reports a decision only if the views on both sides forbid it.
//! Section names refer to the Valkey cluster specification.

mod bus;
mod candidate;
mod epochs;
mod failures;
mod nodes_conf;
#[cfg(test)]
mod tests;
mod unlogged;
mod voter;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_kernel::FileId;
use rebound_sim::valkey::Config;

pub(in crate::hosted::checks) use self::bus::SIGNATURE;
use self::bus::{BusFramer, BusMessageBody, ClusterNodeName, ParsedBusMessage, SlotBitmap};
use self::candidate::CandidateState;
use self::epochs::EpochState;
use self::failures::FailureReportState;
use self::nodes_conf::SavedClusterView;
use self::unlogged::UnloggedClusterEvents;
use self::voter::ReadVoteRequest;
use self::writes::WriteGateState;
use super::context::RuleContext;
use crate::server_log::{ClusterLogEvent, NodeLogEvent, ReplicationLogEvent};

/// `CLUSTER_WRITABLE_DELAY` (9.1.2, cluster_legacy.c).
const WRITABLE_DELAY: Duration = Duration::secs(2);

/// The promises that a node has made on the bus. They outlast its process.
#[derive(Debug, Default)]
pub(super) struct ClusterNodePromises {
    /// The ID under which it has made them. `CLUSTER RESET HARD` makes a new node.
    name: Option<ClusterNodeName>,
    votes: BTreeSet<u64>,
    /// The highest epoch of a vote that was in `nodes.conf` when it was sent.
    saved_vote: u64,
}

/// One of the node's bus connections.
#[derive(Debug, Default)]
struct BusConnectionState {
    input: BusFramer,
    output: BusFramer,
    peer: Option<ClusterNodeName>,
    /// The iteration in which the node last wrote a message.
    written_in: Option<u64>,
}

/// The latest header that the node has read from a peer.
#[derive(Debug)]
struct LatestBusHeader {
    primary: Option<ClusterNodeName>,
    offset: u64,
    no_failover: bool,
}

/// The rules' state for one process of a cluster node.
#[derive(Debug)]
pub(super) struct ClusterNodeRules {
    config: Config,
    /// True before Valkey 8.0, where a primary without slots also reports failures.
    empty_primaries_report: bool,
    started_at: Time,
    /// The number of event-loop iterations that have ended.
    iteration: u64,
    /// The iteration in which the node last read from the bus.
    read_in: Option<u64>,
    /// The file at the end of the last iteration.
    previous_view: Arc<SavedClusterView>,
    /// The file now.
    saved: Arc<SavedClusterView>,
    pub(super) promises: ClusterNodePromises,
    connections: BTreeMap<FileId, BusConnectionState>,
    headers: BTreeMap<ClusterNodeName, LatestBusHeader>,
    /// The slots whose owner has stopped claiming them at some time. Any node may take those.
    disclaimed_slots: SlotBitmap,
    requests: Vec<ReadVoteRequest>,
    candidate: CandidateState,
    epochs: EpochState,
    failures: FailureReportState,
    writes: WriteGateState,
    pub(super) unlogged: UnloggedClusterEvents,
}

impl ClusterNodeRules {
    /// Starts to judge a process that loads `file`. Returns `None` if that is no `nodes.conf`.
    pub(super) fn new(
        config: &Config,
        empty_primaries_report: bool,
        file: &str,
        promises: ClusterNodePromises,
        context: &mut RuleContext,
    ) -> Option<ClusterNodeRules> {
        let view = Arc::new(SavedClusterView::parse(file)?);
        let mut rules = ClusterNodeRules {
            config: config.clone(),
            empty_primaries_report,
            started_at: context.now,
            iteration: 0,
            read_in: None,
            saved: Arc::clone(&view),
            promises,
            connections: BTreeMap::new(),
            headers: BTreeMap::new(),
            disclaimed_slots: SlotBitmap::EMPTY,
            requests: Vec::new(),
            candidate: CandidateState::default(),
            epochs: EpochState::default(),
            failures: FailureReportState::default(),
            writes: WriteGateState::new(view.myself().is_primary),
            unlogged: UnloggedClusterEvents::default(),
            previous_view: view,
        };

        rules.judge_loaded_file(context);
        Some(rules)
    }

    /// Handles bytes that the node has read from a bus connection.
    pub(super) fn read(&mut self, socket: FileId, bytes: &[u8], context: &mut RuleContext) {
        // The connection leaves the map while its messages are judged, which borrows all of `self`.
        let mut connection = self.connections.remove(&socket).unwrap_or_default();
        connection.input.push(bytes);
        self.read_in = Some(self.iteration);
        while let Some(message) = connection.input.next_message() {
            if let Some(message) = message {
                connection.peer = Some(message.sender);
                self.read_message(socket, message, context);
            }
            if let Some(peer) = connection.peer {
                self.writes.hear_from(peer, context.now);
            }
        }
        self.connections.insert(socket, connection);
    }

    fn read_message(
        &mut self,
        socket: FileId,
        message: ParsedBusMessage,
        context: &mut RuleContext,
    ) {
        let header = LatestBusHeader {
            primary: message.primary,
            offset: message.offset,
            no_failover: message.no_failover,
        };
        self.headers.insert(message.sender, header);
        self.read_epochs(&message, context);
        self.candidate.read(&message);
        match &message.body {
            BusMessageBody::Heartbeat(gossip) => {
                self.read_failure_reports(&message, gossip, context.now);
                self.writes.read_gossip(gossip, context.now);
            }
            BusMessageBody::Fail(node) => self.failures.read_fail(*node),
            BusMessageBody::ManualFailoverStart => {
                self.writes.start_pause(socket, message.sender, context.now)
            }
            BusMessageBody::VoteRequest => self.read_vote_request(message),
            BusMessageBody::Vote | BusMessageBody::Update(..) | BusMessageBody::Other => {}
        }
    }

    /// Handles bytes that the node has written to a bus connection.
    pub(super) fn on_bytes_written(
        &mut self,
        socket: FileId,
        bytes: &[u8],
        context: &mut RuleContext,
    ) {
        let mut connection = self.connections.remove(&socket).unwrap_or_default();
        connection.output.push(bytes);
        while let Some(message) = connection.output.next_message() {
            // A message normally waits for the next iteration, and so for the save in `beforeSleep`.
            // It leaves at once if its connection has just been made, has failed or has other output
            // (`clusterWriteHandler`, 9.1.2, cluster_legacy.c:4512).
            let last = connection.written_in.replace(self.iteration);
            let may_overtake_save = last.is_none_or(|last| last == self.iteration)
                || self.read_in == Some(self.iteration);
            let Some(message) = message else { continue };

            if !may_overtake_save {
                self.judge_announced_epoch(&message, context);
            }
            self.judge_announced_state(socket, &message, context);
            if message.body == BusMessageBody::Vote {
                self.judge_vote(&message, connection.peer, may_overtake_save, context);
            } else if message.body == BusMessageBody::VoteRequest {
                self.judge_vote_request(&message, context);
            } else if message.body == BusMessageBody::ManualFailoverStart {
                self.candidate.ask_for_pause();
            }
        }
        self.connections.insert(socket, connection);
    }

    pub(super) fn on_closed(&mut self, socket: FileId) {
        self.connections.remove(&socket);
    }

    /// Handles the file after the node has replaced it.
    pub(super) fn on_file_saved(&mut self, file: &str) {
        if let Some(saved) = SavedClusterView::parse(file) {
            self.saved = Arc::new(saved);
            self.epochs.record_save();
        }
    }

    /// Handles an event in the log.
    pub(super) fn on_log_event(&mut self, event: NodeLogEvent<'_>, context: &mut RuleContext) {
        match event {
            NodeLogEvent::Replication(event) => {
                // A link can come up and go down again between two statuses.
                if let ReplicationLogEvent::PartialResyncSucceeded
                | ReplicationLogEvent::FullResyncFinished = event
                {
                    self.record_link_up(context.now);
                }
            }
            NodeLogEvent::Cluster(event) => {
                self.candidate.on_log_event(event);
                self.unlogged.on_log_event(event);
                if let ClusterLogEvent::ElectionPlanned {
                    rank,
                    offset: Some(offset),
                    ..
                } = event
                {
                    self.judge_rank(rank, offset, context);
                }
            }
        }
    }

    /// Handles a `CLUSTER FAILOVER` that the operator sends to the node.
    pub(super) fn on_failover_requested(&mut self, words: &[&str]) {
        self.candidate.on_failover_requested(words);
    }

    /// Records that the node's replication link is up, or has been until now.
    pub(super) fn record_link_up(&mut self, now: Time) {
        self.candidate.replicated_at = Some(now);
    }

    /// Judges what has changed in the file, once the node waits for events again.
    pub(super) fn end_iteration(&mut self, context: &mut RuleContext) {
        self.iteration += 1;
        self.failures.was_interrupted |= context.running_since.is_none();
        if !Arc::ptr_eq(&self.previous_view, &self.saved) {
            if self.previous_view.me == self.saved.me {
                self.judge_saved_epochs(context);
                self.judge_slot_moves(context);
                self.judge_fail_flags(context);
                self.judge_promotion(context);
            }
            self.writes
                .advance_view(&self.previous_view, &self.saved, context.now);
            for request in &mut self.requests {
                request.advance_view(&self.saved);
            }
            if !self.saved.myself().is_voter {
                self.unlogged.end_pause();
            }
            self.epochs.advance_view();
            self.previous_view = Arc::clone(&self.saved);
        }
        self.track_minority(context);
    }

    /// Returns the smaller number of voters in the two views.
    fn voter_count(&self) -> usize {
        (self.previous_view.voters().count()).min(self.saved.voters().count())
    }
}

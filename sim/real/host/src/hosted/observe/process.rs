//! The observer of one process: its loopback connection, and the state that it has reported.

use rebound_engine::Time;
use rebound_kernel::{EmulatedKernel, OpenFileTable};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::{InstanceId, SentinelEvent};
use rebound_sim::trace::Event;
use rebound_sim::valkey::{NodeId, ReplicationStatus, WriteId};

use super::log;
use super::node_state::{NodeStateTracker, ReplIdAndShardMap};
use super::status::{self, NodeStatus};
use crate::hosted::admin::AdminConnection;
use crate::hosted::cluster_ids::ClusterIds;
use crate::hosted::launch::log_wording::LogTopic;
use crate::hosted::launch::{RealServerInstance, RealServers};
use crate::reply::Resp;
use crate::server_log::{SentinelLogEvent, SentinelLogSubject};

/// The purpose of a command that the observer has sent.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ObserverQuery {
    /// `ROLE`, for a primary's offset at the start of a turn.
    Offset,
    /// A part of the status. The last part completes it.
    Status { last: bool },
    /// The query that tests whether a node has the write that the `WAIT` with this index covers.
    WaitProbe(usize),
    /// The length of a key for which the command with this number waits.
    AwaitedKey(usize),
    /// `GET` of a key to which the node had acknowledged this write before it restarted.
    PromisedWrite(u32, WriteId),
    /// A command whose reply is of no interest.
    Ignored,
    /// Any other command, whose reply is kept for [`ProcessObserver::take_replies`].
    Other,
    /// `INFO clients`, for the number of blocked clients.
    BlockedClients,
    /// `INFO persistence`, for the number of changes to the data.
    ChangeCount,
    /// `ROLE`, for a replica's offset, which decides whether its data are read.
    ReplicaOffset,
    /// A part of a snapshot of the data. The last part completes it.
    Snapshot { last: bool },
    /// The same for the data that a node has loaded from its append-only file.
    RecoveredData { last: bool },
}

/// The observed state of a server's current process. Without a process, it has no status.
pub(crate) struct ProcessObserver {
    id: InstanceId,
    pub(crate) connection: AdminConnection<ObserverQuery>,
    pub(crate) state: NodeStateTracker,
    /// True if the status may have changed since the observer last asked for it.
    status_is_stale: bool,
    /// The parts of the status that have arrived.
    status_text: String,
    pub(crate) replies: Vec<Resp>,
    /// The bytes that a replica has read from its primary since the last status query.
    pub(crate) streamed: u64,
    /// A Sentinel's `current_epoch`.
    pub(crate) sentinel_epoch: u32,
    has_reworded_events: bool,
}

impl ProcessObserver {
    pub(super) fn new(server: &RealServerInstance) -> ProcessObserver {
        let mut connection = server.observer_connection();
        connection.stays_open = server.node().is_some();
        ProcessObserver {
            id: server.id,
            connection,
            state: NodeStateTracker::new(server),
            status_is_stale: false,
            status_text: String::new(),
            replies: Vec::new(),
            streamed: 0,
            sentinel_epoch: 0,
            has_reworded_events: server.binary.has_reworded(LogTopic::SentinelEvents),
        }
    }

    /// Returns a node's last status outside of loading.
    pub(crate) fn status(&self) -> Option<&NodeStatus> {
        self.state.status()
    }

    /// Returns the role, link and failover state in that status, or the default without one.
    pub(crate) fn replication_status(&self) -> ReplicationStatus {
        self.state.replication_status()
    }

    pub(crate) fn is_primary(&self) -> bool {
        self.state.is_primary()
    }

    /// Returns whether no newer status is due or on its way.
    pub(crate) fn is_current(&self) -> bool {
        !self.status_is_stale && self.is_idle()
    }

    /// Returns whether every query has been answered.
    pub(crate) fn is_idle(&self) -> bool {
        self.connection.is_idle()
    }

    /// Queues a query for the next [`flush`](Self::flush).
    pub(crate) fn send(&mut self, words: &[impl AsRef<[u8]>], purpose: ObserverQuery) {
        self.connection.send(words, purpose);
    }

    pub(crate) fn flush(&mut self, files: &mut OpenFileTable) {
        // The log line about an eviction causes the next query, so queries must wait too.
        if !self.connection.is_backing_off {
            self.connection.flush(files);
        }
    }

    /// Forgets the connection, which the server has closed.
    pub(crate) fn disconnect(&mut self, now: Time) {
        // The replies that are lost may have been those of a status.
        self.status_is_stale |= !self.is_idle();
        self.status_text.clear();
        self.connection.on_closed(now);
    }

    /// Returns the replies to [`ObserverQuery::Other`] since the last call.
    pub(crate) fn take_replies(&mut self) -> Vec<Resp> {
        std::mem::take(&mut self.replies)
    }

    /// Makes the next turn ask a node for its status. A Sentinel is observed only through its log.
    pub(crate) fn mark_stale(&mut self) {
        self.status_is_stale |= matches!(self.id, InstanceId::Node(_));
    }

    /// Asks for the status if it may have changed. Returns whether the server has a query to answer
    /// and can do so now.
    pub(crate) fn request_status(&mut self, plan: &Plan, kernel: &mut EmulatedKernel) -> bool {
        if self.status_is_stale && self.is_idle() && kernel.is_polling() {
            self.status_is_stale = false;
            self.streamed = 0;
            let queries = status::status_queries(plan);
            for (number, query) in (1..).zip(queries) {
                let last = number == queries.len();
                self.send(query, ObserverQuery::Status { last });
            }
            self.flush(&mut kernel.files);
        }
        let has_unread = self
            .connection
            .socket
            .is_some_and(|socket| kernel.files.has_input(socket));
        has_unread && kernel.is_polling()
    }

    /// Adds a reply to the status of `node`. Returns the status if this is the `last` part.
    pub(super) fn add_status_part(
        &mut self,
        plan: &Plan,
        ids: &ClusterIds,
        node: NodeId,
        reply: &Resp,
        last: bool,
    ) -> Option<NodeStatus> {
        self.status_text += &reply.text().unwrap_or_default();
        let text = last.then(|| std::mem::take(&mut self.status_text))?;
        NodeStatus::parse(plan, ids, node, &text)
    }

    /// Adopts a status of `node`, and returns the events that lead to it from the last.
    pub(super) fn update(
        &mut self,
        plan: &Plan,
        node: NodeId,
        status: NodeStatus,
        ids: &mut ReplIdAndShardMap,
    ) -> impl Iterator<Item = Event> + use<> {
        let events = self.state.update(plan, node, status, ids).into_iter();
        events.map(move |event| Event::Node(node, event))
    }

    /// Returns the trace event that a notice or a warning in the log stands for.
    pub(crate) fn read_log_line(
        &mut self,
        plan: &Plan,
        servers: &RealServers,
        text: &str,
    ) -> Option<Event> {
        match self.id {
            InstanceId::Node(node) => {
                let logged = log::node_event(plan, &servers.cluster_ids, node, text)?;
                let event = self.state.read_log_event(plan, logged)?;
                Some(Event::Node(node, event))
            }
            InstanceId::Sentinel(by) => {
                let event = SentinelLogEvent::parse(text)?;
                // Reworded events are missing from the trace, and without them the check
                // `false-quorum` would take this ODOWN for unfounded.
                if self.has_reworded_events && event.kind == SentinelEvent::ObjectivelyDown {
                    return None;
                }

                self.sentinel_epoch = event.new_epoch.unwrap_or(self.sentinel_epoch);
                // A Sentinel that a script configures may have an ID that the script chose.
                let scripted = match event.subject {
                    Some(SentinelLogSubject::Id(id)) => servers
                        .iter()
                        .find(|server| server.has_scripted_sentinel_id(id)),
                    _ => None,
                };
                Some(Event::Sentinel {
                    by,
                    what: event.kind,
                    about: scripted
                        .map(|server| server.id)
                        .or_else(|| log::sentinel_subject(plan, event))
                        .unwrap_or(self.id),
                    epoch: self.sentinel_epoch,
                })
            }
        }
    }
}

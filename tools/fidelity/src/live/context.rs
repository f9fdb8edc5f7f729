//! The state that all async tasks of a run on real servers share: scenario plan, clock, processes,
//! network faults, recording and pending triggers.

use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use itertools::Itertools;
use rebound_engine::{CompactSort, Time};
use rebound_net::HostId;
use rebound_sim::scenario::{Plan, StepTiming, Trigger};
use rebound_sim::sentinel::SentinelId;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{
    Addr, ClusterHealth, Command, FailoverState, NodeId, ReplicationStatus, Role,
};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{Notify, oneshot};

use super::error::LiveError;
use super::net::admin_connection::LiveAdminConnection;
use super::net::faults::LiveNetworkFaults;
use super::net::relay::EmulatedNetworkPath;
use super::process::ports::ServerPorts;
use super::process::server::LiveProcess;
use crate::observe::observed::ObservedRun;
use crate::recording::{RecordedEvent, RecordingFileLine};

/// A node of a live run.
pub struct LiveNode {
    pub server: RefCell<LiveProcess>,
    pub ports: ServerPorts,
    /// Its replication status at the last poll.
    pub status: Cell<ReplicationStatus>,
    /// Its shard at the last poll, identified by the shard's initial primary.
    pub shard: Cell<NodeId>,
    /// Its latest cluster state in the trace.
    pub(super) cluster_health: Cell<ClusterHealth>,
    /// Its latest state from any source, for triggers.
    pub known: Cell<LatestNodeRole>,
    /// True from sending `FAILOVER` until the hand-over is seen to end.
    pub handing_over: Cell<bool>,
    /// The time of the last `SIGCONT`. A state change seen since then cannot be earlier.
    pub resumed_at: Cell<Time>,
    /// True from sending `SHUTDOWN` until the process exits.
    pub shutting_down: Cell<bool>,
    /// The queue of its operator's commands.
    pub operator: UnboundedSender<OperatorPipeline>,
}

/// A node's latest known role and failover state. Each has a timestamp, because a poll's reply may
/// be older than what a proxy or the operator has seen.
#[derive(Copy, Clone, Debug)]
pub struct LatestNodeRole {
    /// `None` until the process has first reported it.
    pub role: Option<Role>,
    role_at: Time,
    pub failover: FailoverState,
    failover_at: Time,
}

impl LatestNodeRole {
    /// Returns the state of a process that started by `at` and has not reported yet.
    pub fn nothing(at: Time) -> LatestNodeRole {
        LatestNodeRole {
            role: None,
            role_at: at,
            failover: FailoverState::NoFailover,
            failover_at: at,
        }
    }

    /// Returns a node's state at the start of the run.
    pub(crate) fn initial(replica: bool) -> LatestNodeRole {
        let role = if replica {
            Role::Replica
        } else {
            Role::Primary
        };
        LatestNodeRole {
            role: Some(role),
            ..LatestNodeRole::nothing(Time::ZERO)
        }
    }

    /// Records that the node had `role` at `asked`, as learned at `now`. Returns false if the role
    /// is unchanged or the report is stale.
    pub(crate) fn update_role(&mut self, role: Role, asked: Time, now: Time) -> bool {
        let news = self.role != Some(role) && asked >= self.role_at;
        if news {
            (self.role, self.role_at) = (Some(role), now);
        }
        news
    }

    /// Like [`LatestNodeRole::update_role`], for the failover state.
    pub(crate) fn update_failover(&mut self, state: FailoverState, asked: Time, now: Time) -> bool {
        let news = self.failover != state && asked >= self.failover_at;
        if news {
            (self.failover, self.failover_at) = (state, now);
        }
        news
    }
}

/// A timeline item that waits for its trigger.
struct ArmedTimelineStep {
    item: usize,
    trigger: Trigger,
    not_before: Time,
}

/// The shared state of a live run.
pub struct LiveRunState {
    pub plan: Arc<Plan>,
    pub nodes: Vec<LiveNode>,
    pub sentinels: Vec<LiveSentinel>,
    /// The Sentinel that was elected last.
    pub leader: Cell<Option<SentinelId>>,
    pub paths: LiveNetworkFaults,
    /// The handshakes that the proxies have observed.
    pub observed: RefCell<ObservedRun>,
    /// Time zero of the recording.
    pub origin: Instant,
    began: Cell<Option<Instant>>,
    lines: RefCell<Vec<RecordingFileLine>>,
    records: RefCell<Vec<Record>>,
    armed_steps: RefCell<Vec<ArmedTimelineStep>>,
    /// The queue of triggered items that still have a delay.
    pub due: UnboundedSender<usize>,
    /// True once all faults have healed.
    pub healed: Cell<bool>,
    /// Replies that the model has no equivalent for.
    pub unknown: RefCell<Vec<(Time, String)>>,
    /// The first fatal error of the run.
    pub failure: RefCell<Option<String>>,
    /// Notified on a fatal error.
    pub failed: Notify,
}

/// Returns a node's name in recordings: `A`, `B`, …
pub fn node_letter(node: NodeId) -> String {
    char::from(b'A' + node.0 as u8).to_string()
}

impl LiveRunState {
    pub fn new(
        plan: Arc<Plan>,
        (nodes, sentinels): (Vec<LiveNode>, Vec<LiveSentinel>),
        due: UnboundedSender<usize>,
        origin: Instant,
    ) -> Rc<LiveRunState> {
        Rc::new(LiveRunState {
            observed: RefCell::new(ObservedRun::new(&plan, Time::ZERO)),
            plan,
            nodes,
            sentinels,
            leader: Cell::new(None),
            paths: LiveNetworkFaults::default(),
            origin,
            began: Cell::new(None),
            lines: RefCell::new(Vec::new()),
            records: RefCell::new(Vec::new()),
            armed_steps: RefCell::new(Vec::new()),
            due,
            healed: Cell::new(false),
            unknown: RefCell::new(Vec::new()),
            failure: RefCell::new(None),
            failed: Notify::new(),
        })
    }

    pub fn node(&self, node: NodeId) -> &LiveNode {
        &self.nodes[usize::from(node.0)]
    }

    pub fn sentinel(&self, sentinel: SentinelId) -> &LiveSentinel {
        &self.sentinels[usize::from(sentinel.0)]
    }

    /// Returns whether a node's process exists, even if it is stopped.
    pub(crate) fn is_running(&self, node: NodeId) -> bool {
        self.node(node).server.borrow_mut().is_running()
    }

    /// Connects to a node's own port, bypassing its proxy.
    pub(crate) async fn connect(&self, node: NodeId) -> std::io::Result<LiveAdminConnection> {
        LiveAdminConnection::open(self.node(node).ports.own).await
    }

    /// Returns the last lines of every node's log, for error messages.
    pub(crate) fn log_tails(&self) -> String {
        let tail = |node: &LiveNode| node.server.borrow().log_tail();
        self.nodes.iter().map(tail).join("\n")
    }

    /// Records a named position in the script.
    pub(crate) fn record_mark(&self, what: String) {
        self.record_line("lab", RecordedEvent::Mark { what });
    }

    /// Records a signal to the process that recordings call `node`.
    pub(crate) fn record_signal(&self, node: String, sig: &str) {
        let sig = sig.to_owned();
        self.record_line("lab", RecordedEvent::Signal { node, sig });
    }

    /// Returns the host and the process's own port for an address of the plan, or `None` if nothing
    /// listens there.
    pub(crate) fn resolve_listener(&self, addr: Addr) -> Option<(HostId, u16)> {
        if let Some(node) = self.plan.addresses.node(addr) {
            return Some((self.host(node), self.node(node).ports.own));
        }
        let sentinel = self.plan.sentinel_listening(addr)?;
        let port = self.sentinel(sentinel).ports.own;
        Some((self.plan.sentinel_host(sentinel), port))
    }

    /// Returns the node that connects to `node` from an address. If several could, each has its own
    /// source address.
    pub(crate) fn connecting_node(&self, node: NodeId, from: IpAddr) -> NodeId {
        let has_address = |id: &NodeId| self.node(*id).ports.from.map(IpAddr::V4) == Some(from);
        let known = self.ids().find(has_address);
        known
            .or_else(|| self.ids().find(|id| *id != node))
            .unwrap_or(node)
    }

    /// Returns the Sentinel that connects from this address.
    pub(crate) fn connecting_sentinel(&self, from: IpAddr) -> Option<SentinelId> {
        let has_address =
            |sentinel: &LiveSentinel| sentinel.ports.from.map(IpAddr::V4) == Some(from);
        let index = self.sentinels.iter().position(has_address)?;
        Some(SentinelId(index as u8))
    }

    /// Starts the process of a node or Sentinel, and records that under `name`.
    pub(crate) fn start(
        &self,
        name: String,
        server: &RefCell<LiveProcess>,
    ) -> Result<(), LiveError> {
        let mut server = server.borrow_mut();
        server.start()?;
        self.paths.notify_change();
        let event = RecordedEvent::Start {
            node: name,
            port: server.ports.own,
            announced: Some(server.ports.proxy),
        };
        self.record_line("lab", event);
        Ok(())
    }

    /// Starts a process unless it is running. A failure aborts the run.
    pub(crate) fn restart(&self, name: String, server: &RefCell<LiveProcess>) {
        if server.borrow_mut().is_running() {
            return;
        }
        if let Err(error) = self.start(name, server) {
            self.fail(error.to_string());
        }
    }

    /// Returns the node IDs in order.
    pub fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes.len() as u16).map(NodeId)
    }

    /// Makes the present the scenario's time zero, and arms the triggers.
    pub fn begin(&self) {
        self.began.set(Some(Instant::now()));
        let items = self.plan.timeline.iter().enumerate();
        let waiting = items.filter_map(|(item, each)| match each.occasion {
            StepTiming::At(_) | StepTiming::Then(_) => None,
            StepTiming::When {
                trigger,
                not_before,
            } => Some(ArmedTimelineStep {
                item,
                trigger,
                not_before,
            }),
        });
        self.armed_steps.borrow_mut().extend(waiting);
    }

    /// Returns the scenario time, or `None` before the timeline starts.
    pub(crate) fn scenario_time(&self) -> Option<Time> {
        let elapsed = self.began.get()?.elapsed().as_nanos();
        Some(Time(u64::try_from(elapsed).unwrap_or(u64::MAX)))
    }

    /// Returns the scenario time, or zero before the timeline starts.
    pub fn now(&self) -> Time {
        self.scenario_time().unwrap_or(Time::ZERO)
    }

    /// Converts a scenario time to a wall-clock instant.
    pub fn instant(&self, at: Time) -> Instant {
        let began = self.began.get().unwrap_or(self.origin);
        began + std::time::Duration::from_nanos(at.0)
    }

    /// Returns the recording's current time in milliseconds.
    pub fn millis(&self) -> f64 {
        self.origin.elapsed().as_nanos() as f64 / 1e6
    }

    /// Converts a scenario time to the recording's milliseconds.
    pub(crate) fn millis_at(&self, at: Time) -> f64 {
        let instant = self.instant(at);
        instant.saturating_duration_since(self.origin).as_nanos() as f64 / 1e6
    }

    /// Appends a line to the recording.
    pub fn record_line(&self, who: impl Into<String>, event: RecordedEvent) {
        self.record_line_ago(std::time::Duration::ZERO, who, event);
    }

    /// Appends a line about an event that happened `ago`.
    pub(crate) fn record_line_ago(
        &self,
        ago: std::time::Duration,
        who: impl Into<String>,
        event: RecordedEvent,
    ) {
        let t = ((self.millis() - ago.as_secs_f64() * 1e3).max(0.0) * 1e3).round() / 1e3;
        self.lines.borrow_mut().push(RecordingFileLine {
            t,
            who: who.into(),
            event,
        });
    }

    /// Appends an event to the trace, once the timeline has started.
    pub fn record(&self, at: Time, event: Event) {
        if self.began.get().is_some() {
            self.records.borrow_mut().push(Record { at, event });
        }
    }

    pub(crate) fn take_lines(&self) -> Vec<RecordingFileLine> {
        self.lines.take()
    }

    /// Takes the trace, in time order.
    pub(crate) fn take_records(&self) -> Vec<Record> {
        let mut records = self.records.take();
        records.compact_sort_by_key(|record| record.at);
        records
    }

    /// Disarms the items that wait for `trigger` and calls `act` on each, synchronously, so that
    /// they run before the caller continues.
    pub fn trigger(&self, trigger: Trigger, mut act: impl FnMut(usize)) {
        let Some(now) = self.scenario_time() else {
            return;
        };

        let is_due =
            |step: &mut ArmedTimelineStep| step.trigger == trigger && step.not_before <= now;
        let due: Vec<_> = self
            .armed_steps
            .borrow_mut()
            .extract_if(.., is_due)
            .collect();
        for step in due {
            act(step.item);
        }
    }

    /// Returns the indices of the items whose trigger has not fired.
    pub(crate) fn untriggered_items(&self) -> Vec<usize> {
        let waiting = self.armed_steps.borrow();
        waiting.iter().map(|waiting| waiting.item).collect()
    }

    /// Aborts the run with this message, unless it has already failed.
    pub fn fail(&self, why: String) {
        self.failure.borrow_mut().get_or_insert(why);
        self.failed.notify_one();
    }

    /// Translates an address of the plan to the one that a real server must be given.
    pub(crate) fn real_address(&self, addr: Addr) -> (String, u16) {
        match self.plan.addresses.node(addr) {
            Some(node) => ("127.0.0.1".to_owned(), self.node(node).ports.proxy),
            None => {
                let entry = self.plan.addresses.entry(addr);
                (entry.host.clone(), entry.port)
            }
        }
    }

    /// Translates an address in a real server's reply to the plan's.
    pub(crate) fn plan_address(&self, host: &str, port: u16) -> Option<Addr> {
        let ours = self.ids().find(|id| {
            let ports = self.node(*id).ports;
            host == "127.0.0.1" && (ports.proxy == port || ports.own == port)
        });
        if let Some(node) = ours {
            return Some(Addr(node.0));
        }
        let addr = self.plan.addresses.clone().intern(host, port).ok()?;
        // Accept only addresses that the scenario itself names.
        (usize::from(addr.0) < self.known_addresses()).then_some(addr)
    }

    fn known_addresses(&self) -> usize {
        let mut book = self.plan.addresses.clone();
        // No scenario can have the empty name, so it gets the first free index.
        book.intern("", 0).map_or(0, |addr| usize::from(addr.0))
    }

    /// Returns the emulated path between two hosts.
    pub(crate) fn path_between(&self, ends: (HostId, HostId)) -> EmulatedNetworkPath<'_> {
        EmulatedNetworkPath {
            plan: &self.plan,
            paths: &self.paths,
            ends,
        }
    }

    pub fn host(&self, node: NodeId) -> HostId {
        self.plan.node_host(node)
    }
}

/// Commands that an operator sends as one pipeline.
pub struct OperatorPipeline {
    pub commands: Vec<Command>,
    /// Dropped when the last command has its reply, or can no longer get one.
    pub answered: oneshot::Sender<()>,
}

/// A Sentinel of a live run.
pub struct LiveSentinel {
    pub server: RefCell<LiveProcess>,
    pub ports: ServerPorts,
    /// The number of active pauses.
    pub stopped: Cell<u32>,
}

/// Returns a Sentinel's name in recordings.
pub(crate) fn sentinel_name(id: SentinelId) -> String {
    format!("s{}", id.0 + 1)
}

/// Returns the name of a node's bus proxy in recordings.
pub(crate) fn bus_proxy_name(node: NodeId) -> String {
    format!("bus{}", node_letter(node))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A poll's reply may be in flight while another source reports a newer state.
    #[test]
    fn a_stale_report_is_ignored() {
        let at = |ms| Time(rebound_engine::Duration::millis(ms).0);
        let mut known = LatestNodeRole::nothing(Time::ZERO);
        assert!(known.update_role(Role::Primary, at(1), at(2)));
        assert!(known.update_failover(FailoverState::WaitForSync, at(10), at(10)));
        assert!(!known.update_failover(FailoverState::NoFailover, at(9), at(11)));
        assert!(known.update_role(Role::Replica, at(12), at(12)));
        assert!(!known.update_role(Role::Primary, at(9), at(13)));
        assert!(known.update_failover(FailoverState::NoFailover, at(14), at(15)));
        assert!(!known.update_failover(FailoverState::NoFailover, at(16), at(17)));
    }
}

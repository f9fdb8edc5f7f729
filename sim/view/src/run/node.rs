//! A node's state, reconstructed from the trace.

use super::cluster::TrackedClusterState;
use super::state::{ActiveFaultReport, NodeStateReport};
use crate::format;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::DisplayNames;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{
    Addr, Behaviour, FailoverState, GateVerdict, LinkState, NodeId, ProcessEvent, ReplId, Role,
};

/// A node's replication role and link, as its latest role record reports them.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ReplicationRoleState {
    /// The node's role.
    pub role: Role,
    /// The address of its primary, if it is a replica.
    pub primary: Option<Addr>,
    /// The state of its replication link.
    pub link: LinkState,
}

/// A node's role, failover state, postponed commands and active faults.
#[derive(Clone, Debug)]
pub struct TrackedNodeState {
    /// `true` if the process runs and its host is on the network.
    pub up: bool,
    /// The last reported role, which outlives the process. Before the first report, the scenario's.
    pub is: ReplicationRoleState,
    /// The state of its `FAILOVER` command.
    pub failover: FailoverState,
    /// The failover's target.
    pub target: Option<Addr>,
    pub(super) membership: TrackedClusterState,
    /// The sender of each postponed command.
    pub held: Vec<HostId>,
    /// `true` while a shutdown pauses writes until the replicas have caught up.
    pub shuts_down: bool,
    /// `true` while it loads data and answers `-LOADING`.
    pub loading: bool,
    /// The active faults of its process and host, with their start times.
    pub faults: Vec<(FaultKind, Time)>,
    /// `true` once it has been a primary or had its link up.
    pub linked: bool,
    pub(crate) behaviour: &'static Behaviour,
    replication: Option<(ReplId, u64)>,
    /// `true` once the current process has reported its role.
    has_reported: bool,
    /// The current process's previous report.
    pub(crate) previous_report: Option<ReplicationRoleState>,
}

impl TrackedNodeState {
    pub(super) fn at_start(
        primary: Option<Addr>,
        behaviour: &'static Behaviour,
    ) -> TrackedNodeState {
        let (role, link) = match primary {
            Some(_) => (Role::Replica, LinkState::Down),
            None => (Role::Primary, LinkState::None),
        };
        TrackedNodeState {
            up: true,
            is: ReplicationRoleState {
                role,
                primary,
                link,
            },
            linked: false,
            behaviour,
            replication: None,
            has_reported: false,
            previous_report: None,
            failover: FailoverState::NoFailover,
            target: None,
            membership: TrackedClusterState::default(),
            held: Vec::new(),
            shuts_down: false,
            loading: false,
            faults: Vec::new(),
        }
    }

    /// Returns `true` while a manual cluster failover pauses writes on this node.
    pub fn manual_failover(&self) -> bool {
        self.membership.manual_failover
    }

    /// Returns the role that the current process last reported, if it has reported one.
    pub fn reported(&self) -> Option<ReplicationRoleState> {
        self.has_reported.then_some(self.is)
    }

    pub(crate) fn has_fault(&self, kind: FaultKind) -> bool {
        self.faults.iter().any(|(fault, _)| *fault == kind)
    }

    pub(super) fn on_role(&mut self, status: ReplicationRoleState, replication: (ReplId, u64)) {
        self.previous_report = self.reported();
        if (self.is.role, self.is.primary) != (status.role, status.primary) {
            self.membership.on_role_change();
        }
        self.up = true;
        self.loading = false;
        self.is = status;
        self.has_reported = true;
        self.linked |= status.link == LinkState::Up || status.role == Role::Primary;
        self.replication = Some(replication);
    }

    /// Records that the node's replication offset is at least `offset`.
    pub(super) fn advance_offset(&mut self, offset: u64) {
        if let (true, Some((_, known))) = (self.has_reported, &mut self.replication) {
            *known = offset.max(*known);
        }
    }

    pub(super) fn on_failover(&mut self, state: FailoverState, target: Option<Addr>) {
        self.failover = state;
        self.target = match state {
            FailoverState::NoFailover => None,
            FailoverState::WaitForSync | FailoverState::InProgress => target,
        };
    }

    /// Applies a process event. Returns `true` if the state changed.
    pub(super) fn on_process_event(&mut self, what: ProcessEvent) -> bool {
        match what {
            ProcessEvent::Loads { .. } | ProcessEvent::LoadsFromSocket { .. } => {
                self.loading = true;
                true
            }
            ProcessEvent::WaitsToShutDown { .. } => {
                self.shuts_down = true;
                true
            }
            ProcessEvent::ChangesVersion { to } => {
                self.behaviour =
                    rebound_sim::valkey::Behaviour::named(to.name()).unwrap_or(self.behaviour);
                false
            }
            ProcessEvent::Terminated { .. }
            | ProcessEvent::OutputBufferFull { .. }
            | ProcessEvent::SnapshotRejected { .. }
            | ProcessEvent::Moves { .. }
            | ProcessEvent::ShutsDown { .. }
            | ProcessEvent::ReachedBy { .. } => false,
        }
    }

    /// Applies a gate decision. Returns `true` if the state changed.
    pub(super) fn on_gate(&mut self, peer: HostId, verdict: GateVerdict) -> bool {
        let postponed = matches!(verdict, GateVerdict::Postponed(_));
        if postponed {
            self.held.push(peer);
        }
        postponed
    }

    /// Drops the postponed commands of a disconnected peer. Returns `true` if there were any.
    pub(super) fn drop_postponed(&mut self, peer: HostId) -> bool {
        let before = self.held.len();
        self.held.retain(|held| *held != peer);
        self.held.len() != before
    }

    pub(super) fn on_fault(&mut self, kind: FaultKind, of: FaultKind, at: Time) {
        match kind {
            FaultKind::Crash | FaultKind::Shutdown => self.on_death(),
            FaultKind::Restart => self.up = true,
            FaultKind::HostDown => {
                self.on_death();
                self.faults.push((kind, at));
            }
            FaultKind::Pause | FaultKind::Refuse | FaultKind::Slow => self.faults.push((kind, at)),
            FaultKind::Healed | FaultKind::HostUp => {
                if let Some(index) = self.faults.iter().position(|(fault, _)| *fault == of) {
                    self.faults.remove(index);
                }
            }
            // These affect only paths.
            FaultKind::Cut
            | FaultKind::Clog
            | FaultKind::Spike
            | FaultKind::Loss
            | FaultKind::Reset => {}
        }
    }

    /// Clears the state that dies with the process.
    fn on_death(&mut self) {
        self.up = false;
        self.has_reported = false;
        self.failover = FailoverState::NoFailover;
        self.target = None;
        self.membership.on_death();
        self.held.clear();
        self.shuts_down = false;
        self.loading = false;
        // `Pause` and `Slow` end with the process; `Refuse` outlives it.
        self.faults
            .retain(|(kind, _)| !matches!(kind, FaultKind::Pause | FaultKind::Slow));
    }

    pub(super) fn state(&self, names: DisplayNames<'_>, node: NodeId) -> NodeStateReport {
        let link = self.is.link.name();
        NodeStateReport {
            node: names.node(node).to_owned(),
            up: self.up,
            role: self.is.role.name().to_owned(),
            replica_of: self.is.primary.map(|primary| names.listener(primary)),
            link: link.map(str::to_owned),
            replid: self
                .replication
                .map(|(replid, _)| format::format_replid(replid)),
            offset: self.replication.map_or(0, |(_, offset)| offset),
            failover: self.failover.name().to_owned(),
            target: self.target.map(|target| names.listener(target)),
            manual_failover: self.manual_failover(),
            cluster: self.membership.state(names),
            postponed: self.held.len() as u64,
            loading: self.loading,
            faults: self
                .faults
                .iter()
                .map(|(kind, since)| ActiveFaultReport {
                    since_ns: since.nanos(),
                    words: format::describe_fault(*kind, None),
                })
                .collect(),
        }
    }
}

//! A node's state, reconstructed from the trace.

use super::cluster::{ElectionState, TrackedClusterState};
use super::reconfiguration::NodeHistory;
use crate::events::FaultKind;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::ReadOrWrite;
use rebound_server::valkey::{
    Addr, Behaviour, CommandKind, FailoverState, Gate, GateVerdict, LinkState, NodeId,
    ProcessEvent, ReplId, Role,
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
    pub membership: TrackedClusterState,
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
    pub version: &'static Behaviour,
    pub replication: Option<(ReplId, u64)>,
    /// `true` once the current process has reported its role.
    has_reported: bool,
    /// The current process's previous report.
    pub previous_report: Option<ReplicationRoleState>,
    /// `true` from the return of its host until its process starts.
    is_booting: bool,
    /// The gate that has stopped the last write.
    pub(crate) write_gate: Option<Gate>,
    /// The node for which it waits in `MIGRATE`, for longer than usual.
    pub(crate) migrate_target: Option<NodeId>,
    /// The address at which it listens, if it has left its first one.
    pub(crate) moved_to: Option<Addr>,
    /// The node that its shard was formed with. A deployment without a cluster is one shard.
    pub(crate) shard: usize,
    /// The last time at which a replica became a primary.
    pub promoted_at: Time,
    pub history: NodeHistory,
}

/// The state of a node's process.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ProcessState {
    Running,
    /// It has been started, and has not reported its role yet.
    Starting,
    Loading,
    Dead,
    /// Its machine is down, so its peers get no answer at all.
    HostDown,
}

/// Returns the gate that has postponed or rejected a command.
pub(super) fn closed_gate(verdict: GateVerdict) -> Option<Gate> {
    match verdict {
        GateVerdict::Postponed(gate) | GateVerdict::Rejected(gate, _) => Some(gate),
        GateVerdict::Passed | GateVerdict::Redirected(..) | GateVerdict::Forwarded { .. } => None,
    }
}

impl TrackedNodeState {
    pub(super) fn at_start(
        primary: Option<Addr>,
        shard: usize,
        version: &'static Behaviour,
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
            version,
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
            is_booting: false,
            write_gate: None,
            migrate_target: None,
            moved_to: None,
            shard,
            promoted_at: Time::ZERO,
            history: NodeHistory::default(),
        }
    }

    pub(crate) fn process(&self) -> ProcessState {
        if self.has_fault(FaultKind::HostDown) {
            ProcessState::HostDown
        } else if !self.up && !self.is_booting {
            ProcessState::Dead
        } else if self.loading {
            ProcessState::Loading
        } else if self.has_reported {
            ProcessState::Running
        } else {
            ProcessState::Starting
        }
    }

    /// Returns `true` while a manual cluster failover pauses writes on this node.
    pub fn manual_failover(&self) -> bool {
        self.membership.paused_for.is_some()
    }

    /// Returns the role that the current process last reported, if it has reported one.
    pub fn reported(&self) -> Option<ReplicationRoleState> {
        self.has_reported.then_some(self.is)
    }

    pub fn has_fault(&self, kind: FaultKind) -> bool {
        self.faults.iter().any(|(fault, _)| *fault == kind)
    }

    pub(super) fn on_role(
        &mut self,
        at: Time,
        status: ReplicationRoleState,
        replication: (ReplId, u64),
    ) {
        self.previous_report = self.reported();
        self.history.on_role(at, self.previous_report, status);
        if status.role == Role::Primary && self.is.primary.is_some() {
            self.promoted_at = at;
        }
        self.write_gate = None;
        if self.is.role != status.role || self.is.primary != status.primary {
            // Any change of role or primary ends an election.
            self.membership.election = ElectionState::Idle;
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
        if self.has_reported
            && let Some((_, known)) = &mut self.replication
        {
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
                self.version = Behaviour::of_release(to).unwrap_or(self.version);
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

    /// Applies a gate decision. Returns `true` if the printed state changed.
    pub(super) fn on_gate(
        &mut self,
        peer: HostId,
        command: CommandKind,
        verdict: GateVerdict,
    ) -> bool {
        let postponed = matches!(verdict, GateVerdict::Postponed(_));
        if postponed {
            self.held.push(peer);
        }
        if ReadOrWrite::of(command) == ReadOrWrite::Write {
            self.write_gate = closed_gate(verdict);
            // A shutdown that is aborted has no event of its own.
            if self.write_gate.is_none() {
                return std::mem::take(&mut self.shuts_down);
            }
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
            FaultKind::Crash | FaultKind::Shutdown => self.on_death(at),
            FaultKind::Restart => (self.up, self.history.reconfigured_at) = (true, at),
            FaultKind::HostDown => {
                self.on_death(at);
                self.faults.push((kind, at));
            }
            FaultKind::Pause | FaultKind::Refuse | FaultKind::Slow => self.faults.push((kind, at)),
            // Overlapping faults of a host have one end.
            FaultKind::HostUp => {
                self.faults
                    .retain(|(fault, _)| *fault != FaultKind::HostDown);
                self.is_booting = true;
                self.history.reconfigured_at = at;
            }
            FaultKind::Healed => {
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
    fn on_death(&mut self, at: Time) {
        self.is_booting = false;
        self.write_gate = None;
        self.migrate_target = None;
        self.history = NodeHistory::since(at);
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
}

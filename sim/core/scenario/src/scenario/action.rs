//! The actions of timeline steps and random faults, and the one description of each.
//!
//! Validation, the generator, the shrinker, the views and the drivers read an action's
//! [description](Action::description), [target](Action::target) and
//! [duration](Action::duration). Only code that performs an action names its variant.

use std::ops::Range;

use rebound_engine::Duration;
use rebound_server::sentinel::{InstanceId, SentinelCommand, SentinelId};
use rebound_server::valkey::{Command, NodeId};
use strum::{IntoStaticStr, VariantArray};

use super::dns::DnsFault;
use super::lifecycle::RestartChanges;
use super::plan::{PathFault, Paths};
use super::real::DiskFault;
use super::reshard::Resharding;
use super::zones::ZoneId;

/// The action of a timeline step or a random fault.
#[derive(Clone, Debug)]
pub enum Action {
    /// The operator runs commands on a node's own machine, one after the other.
    Operator(NodeId, Vec<Command>),
    /// The name at this index of [`Plan::names`](super::Plan::names) resolves to other nodes.
    Point(usize, Vec<NodeId>),
    /// An action on a Sentinel.
    Sentinel(SentinelTarget, SentinelAction),
    /// Paths have a fault for a while.
    Paths(Paths, PathFault, Duration),
    /// Open connections on some paths are reset; data in flight is lost.
    Reset(Paths),
    /// A process is stopped (SIGSTOP) for a while. Its kernel keeps running.
    Pause(NodeId, Duration),
    /// A process refuses new connections for a while. Open ones are unaffected.
    Refuse(NodeId, Duration),
    /// A process is slower by this factor for a while.
    Slow(NodeId, u32, Duration),
    /// A process dies (its kernel closes its connections), and is started again after a while
    /// if a time is given.
    Crash(NodeId, Option<Duration>),
    /// A machine goes silent, and comes back after a while with its process restarted.
    HostDown(NodeId, Duration),
    /// A dead process is started.
    Restart(NodeId),
    /// The wall clock of a real server's machine jumps by this many nanoseconds.
    JumpClock(InstanceId, i64),
    /// The operator sends a real server these entries of
    /// [`RealServerPlan::commands`](super::RealServerPlan::commands).
    Send(InstanceId, Range<u32>),
    /// A dead process is started with another version, or at another address.
    RestartWith(InstanceId, RestartChanges),
    /// A process receives `SIGTERM`, and `SIGKILL` after this grace period.
    Terminate(InstanceId, Duration),
    /// No action: the step only waits.
    Wait,
    /// The same action on each node of a zone, at the same time. The list is not empty.
    Zone(ZoneId, Vec<Action>),
    /// The workload at this index of
    /// [`RealServerPlan::exercises`](super::RealServerPlan::exercises) starts on real servers.
    Exercise(u32),
    /// The disk of a real server's machine has a fault for a while.
    Disk(InstanceId, DiskFault, Duration),
    /// Name resolution has a fault for a while.
    Dns(DnsFault, Duration),
    /// An action on the program that replaces the client group at this index.
    Program(usize, ProgramAction),
    /// The operator moves slots, as `valkey-cli --cluster reshard` does.
    Reshard(Resharding),
}

/// The Sentinel that an action applies to.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SentinelTarget {
    /// This Sentinel.
    This(SentinelId),
    /// The most recently elected leader, if there is one.
    Leader,
}

/// An action on a Sentinel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SentinelAction {
    /// An operator runs commands on its own machine, one after the other.
    Commands(Vec<SentinelCommand>),
    /// The process is stopped (SIGSTOP) for a while. Its kernel keeps running.
    Pause(Duration),
    /// The process dies, and is started again after a while if a time is given.
    Crash(Option<Duration>),
    /// Its machine goes silent, and comes back after a while with the process restarted.
    HostDown(Duration),
    /// The dead process is started.
    Restart,
}

/// An action on a program.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ProgramAction {
    /// Its processes are stopped for a while. Its kernel keeps running.
    Pause(Duration),
    /// It is killed, and is started again after a while if a time is given.
    Crash(Option<Duration>),
    /// Its machine goes silent, and comes back after a while with the program restarted.
    HostDown(Duration),
    /// It receives `SIGTERM`, and `SIGKILL` after this grace period.
    Terminate(Duration),
    /// It is started again after it has ended.
    Restart,
}

/// An action without its arguments. Its name is the action's key in a scenario.
///
/// The generator draws faults by their position in this list, so the order determines the scenario
/// that a seed gives.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum ActionKind {
    Command,
    Point,
    Sentinel,
    Cut,
    Clog,
    Spike,
    Loss,
    Reset,
    Refuse,
    Pause,
    Slow,
    HostDown,
    Crash,
    Restart,
    Terminate,
    JumpClock,
    Send,
    Exercise,
    FillDisk,
    SlowDisk,
    DnsDown,
    SlowDns,
    RemoveRecord,
    Reshard,
    /// Only a spelling: the plan has a [`Cut`](Self::Cut) in its place.
    Partition,
    /// The action of a step without `do`. A scenario cannot name it.
    Wait,
}

/// The properties of a kind of action.
///
/// Real servers in virtual time support every action, and `serve` supports those of the servers
/// that it runs, so neither has a field.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ActionDescription {
    pub class: ActionClass,
    /// The field that holds the duration in a step. A random fault draws that duration instead.
    pub duration_field: Option<&'static str>,
    /// The state that the targeted process must be in for the action to have an effect.
    pub requires: Option<RequiredProcessState>,
    /// `true` if the model cannot perform the action.
    pub needs_real_servers: bool,
    /// The reason why `tools/fidelity` cannot perform the action, if there is one.
    pub real_time: Result<(), &'static str>,
    pub untimed: UntimedForm,
}

/// The broad purpose of an action.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ActionClass {
    /// The operator sends commands, repoints a name, stops or starts a process, or waits.
    Operator,
    /// A fault of connections.
    NetworkFault,
    /// A fault of a process or its machine.
    ServerFault,
}

/// A state of a process that an action depends on.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RequiredProcessState {
    /// The process exists, although it may still be booting.
    Started,
    /// The process has finished booting.
    Serving,
    /// There is no process, and the machine is up.
    Dead,
}

/// The form that an action takes in `explore`, which has no clock.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum UntimedForm {
    /// The node runs the action's commands.
    Commands,
    /// The node crashes, and restarts if the action has a duration.
    Crash,
    /// The node restarts.
    Restart,
    /// The step is left out, because the search tries every delay and loss anyway.
    Omitted,
    /// The scenario is refused.
    Unsupported,
}

/// The part of a deployment that an action applies to.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ActionTarget<'a> {
    Node(NodeId),
    Sentinel(SentinelTarget),
    Zone(ZoneId),
    Paths(&'a Paths),
    /// The name at this index of [`Plan::names`](super::Plan::names).
    Name(usize),
    /// The program of the client group at this index.
    Program(usize),
    /// No particular part.
    Deployment,
}

impl From<InstanceId> for ActionTarget<'_> {
    fn from(process: InstanceId) -> Self {
        match process {
            InstanceId::Node(node) => ActionTarget::Node(node),
            InstanceId::Sentinel(id) => ActionTarget::Sentinel(SentinelTarget::This(id)),
        }
    }
}

// The rows of `ActionKind::description` list their differences from one of these.
const OPERATOR: ActionDescription = ActionDescription {
    class: ActionClass::Operator,
    duration_field: None,
    requires: None,
    needs_real_servers: false,
    real_time: Ok(()),
    untimed: UntimedForm::Omitted,
};
const NETWORK_FAULT: ActionDescription = ActionDescription {
    class: ActionClass::NetworkFault,
    duration_field: Some("lasts"),
    ..OPERATOR
};
const SERVER_FAULT: ActionDescription = ActionDescription {
    class: ActionClass::ServerFault,
    ..NETWORK_FAULT
};

impl ActionKind {
    /// Every kind.
    pub const ALL: &[ActionKind] = ActionKind::VARIANTS;

    /// Returns the kind with this key.
    pub fn named(name: &str) -> Option<ActionKind> {
        (ActionKind::ALL.iter().copied()).find(|kind| kind.name() == name)
    }

    /// Returns the key in scenarios, such as `host_down`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the properties of this kind when it targets a node or paths.
    ///
    /// `real_time` says why a live run, on real servers in real time, cannot perform the action.
    /// `untimed` is the action's form in `explore`, which has no clock.
    pub const fn description(self) -> ActionDescription {
        match self {
            ActionKind::Command | ActionKind::Sentinel => ActionDescription {
                requires: Some(RequiredProcessState::Serving),
                untimed: UntimedForm::Commands,
                ..OPERATOR
            },
            ActionKind::Point => ActionDescription {
                real_time: Err("live runs do not support names"),
                ..OPERATOR
            },
            ActionKind::Cut
            | ActionKind::Partition
            | ActionKind::Clog
            | ActionKind::Spike
            | ActionKind::Refuse => NETWORK_FAULT,
            ActionKind::Loss => ActionDescription {
                real_time: Err("a TCP proxy cannot drop segments"),
                ..NETWORK_FAULT
            },
            ActionKind::Reset => ActionDescription {
                duration_field: None,
                ..NETWORK_FAULT
            },
            ActionKind::Pause => ActionDescription {
                requires: Some(RequiredProcessState::Started),
                ..SERVER_FAULT
            },
            ActionKind::Slow => ActionDescription {
                requires: Some(RequiredProcessState::Started),
                real_time: Err("a real server cannot be made slower"),
                ..SERVER_FAULT
            },
            ActionKind::HostDown => ActionDescription {
                real_time: Err("servers run on this machine, which cannot be taken down"),
                untimed: UntimedForm::Crash,
                ..SERVER_FAULT
            },
            ActionKind::Crash => ActionDescription {
                duration_field: Some("restart_after"),
                requires: Some(RequiredProcessState::Serving),
                untimed: UntimedForm::Crash,
                ..SERVER_FAULT
            },
            ActionKind::Restart => ActionDescription {
                requires: Some(RequiredProcessState::Dead),
                untimed: UntimedForm::Restart,
                ..OPERATOR
            },
            ActionKind::Terminate => ActionDescription {
                requires: Some(RequiredProcessState::Serving),
                real_time: Err("\"terminate\" runs only in virtual time"),
                untimed: UntimedForm::Unsupported,
                ..OPERATOR
            },
            ActionKind::JumpClock => ActionDescription {
                duration_field: None,
                needs_real_servers: true,
                real_time: Err("servers share this machine's clock"),
                ..SERVER_FAULT
            },
            ActionKind::Send => ActionDescription {
                requires: Some(RequiredProcessState::Serving),
                needs_real_servers: true,
                real_time: Err("the model cannot run its commands"),
                ..OPERATOR
            },
            // Its `lasts` belongs to the workload, and a random fault does not draw it.
            ActionKind::Exercise => ActionDescription {
                needs_real_servers: true,
                real_time: Err("the model cannot run its commands"),
                ..OPERATOR
            },
            ActionKind::FillDisk | ActionKind::SlowDisk => ActionDescription {
                needs_real_servers: true,
                real_time: Err("servers share this machine's disk"),
                ..SERVER_FAULT
            },
            ActionKind::DnsDown | ActionKind::SlowDns | ActionKind::RemoveRecord => {
                ActionDescription {
                    needs_real_servers: true,
                    real_time: Err("live runs do not support DNS"),
                    ..NETWORK_FAULT
                }
            }
            ActionKind::Reshard => ActionDescription {
                requires: Some(RequiredProcessState::Serving),
                real_time: Err("\"reshard\" runs only in virtual time"),
                untimed: UntimedForm::Unsupported,
                ..OPERATOR
            },
            ActionKind::Wait => OPERATOR,
        }
    }
}

impl ActionDescription {
    /// Returns `true` if the action must start before `phases.faults_until`, and heals then.
    pub const fn is_fault(&self) -> bool {
        match self.class {
            ActionClass::Operator => false,
            ActionClass::NetworkFault | ActionClass::ServerFault => true,
        }
    }
}

impl Action {
    /// The duration of a `host_down` whose machine never returns, even when the other faults heal.
    pub const FOR_GOOD: Duration = Duration(u64::MAX);

    /// Returns the action on each node of a [`Action::Zone`], and otherwise this action.
    pub fn parts(&self) -> &[Action] {
        if let Action::Zone(_, parts) = self {
            parts
        } else {
            std::slice::from_ref(self)
        }
    }

    /// Returns the commands of an [`Action::Operator`], and none for other actions.
    pub fn commands(&self) -> &[Command] {
        if let Action::Operator(_, commands) = self {
            commands
        } else {
            &[]
        }
    }

    /// Returns the kind. Any command to a Sentinel is an [`ActionKind::Command`], however the
    /// scenario spells it.
    pub fn kind(&self) -> ActionKind {
        self.fields().0
    }

    /// Returns the part of the deployment that the action applies to.
    pub fn target(&self) -> ActionTarget<'_> {
        self.fields().1
    }

    /// Returns the time until the action's effect is undone, if it ever is.
    pub fn duration(&self) -> Option<Duration> {
        self.fields()
            .2
            .filter(|lasts| self.kind() != ActionKind::HostDown || *lasts != Self::FOR_GOOD)
    }

    /// Returns the description of the action's kind, without the drivers that lack this form of it.
    pub fn description(&self) -> ActionDescription {
        let mut description = self.kind().description();
        if let Action::Zone(_, parts) = self {
            description = parts[0].description();
            description.real_time = Err("a zone's nodes fail only in virtual time");
            description.untimed = UntimedForm::Unsupported;
        } else if let Action::Program(..) = self {
            description.real_time = Err("programs run only in virtual time");
            description.untimed = UntimedForm::Unsupported;
        } else if let Action::RestartWith(..) = self {
            description.real_time = Err("a version or an address changes only in virtual time");
            description.untimed = UntimedForm::Unsupported;
        } else if let Action::Sentinel(_, SentinelAction::HostDown(_)) = self {
            description.real_time =
                Err("Sentinels run on this machine, which cannot be taken down");
        } else if let Action::HostDown(_, Self::FOR_GOOD) = *self {
            description.real_time = Err("a host is lost for good only in virtual time");
        }
        description
    }

    /// Replaces the [duration](Self::duration), if the action has one.
    pub fn set_duration(&mut self, duration: Duration) {
        if let Action::Zone(_, parts) = self {
            parts
                .iter_mut()
                .for_each(|part| part.set_duration(duration));
        } else if self.duration().is_some()
            && let (_, Some(own)) = self.fields_mut()
        {
            *own = duration;
        }
    }

    /// Returns the paths that the action targets, if it targets any.
    pub(super) fn paths_mut(&mut self) -> Option<&mut Paths> {
        self.fields_mut().0
    }

    /// Returns the action's kind, its target, and its duration or the delay before a restart.
    fn fields(&self) -> (ActionKind, ActionTarget<'_>, Option<Duration>) {
        use ActionKind as Kind;
        use ActionTarget as Target;
        match *self {
            Self::Operator(node, _) => (Kind::Command, Target::Node(node), None),
            Self::Point(name, _) => (Kind::Point, Target::Name(name), None),
            Self::Sentinel(sentinel, ref action) => {
                let (kind, duration) = match *action {
                    SentinelAction::Commands(_) => (Kind::Command, None),
                    SentinelAction::Pause(lasts) => (Kind::Pause, Some(lasts)),
                    SentinelAction::Crash(restart_after) => (Kind::Crash, restart_after),
                    SentinelAction::HostDown(lasts) => (Kind::HostDown, Some(lasts)),
                    SentinelAction::Restart => (Kind::Restart, None),
                };
                (kind, Target::Sentinel(sentinel), duration)
            }
            Self::Program(group, action) => {
                let (kind, duration) = match action {
                    ProgramAction::Pause(lasts) => (Kind::Pause, Some(lasts)),
                    ProgramAction::Crash(restart_after) => (Kind::Crash, restart_after),
                    ProgramAction::HostDown(lasts) => (Kind::HostDown, Some(lasts)),
                    ProgramAction::Terminate(_) => (Kind::Terminate, None),
                    ProgramAction::Restart => (Kind::Restart, None),
                };
                (kind, Target::Program(group), duration)
            }
            Self::Paths(ref paths, fault, lasts) => {
                let kind = match fault {
                    PathFault::Cut(_) => Kind::Cut,
                    PathFault::Clog(_) => Kind::Clog,
                    PathFault::Spike(_) => Kind::Spike,
                    PathFault::Loss(_) => Kind::Loss,
                };
                (kind, Target::Paths(paths), Some(lasts))
            }
            Self::Reset(ref paths) => (Kind::Reset, Target::Paths(paths), None),
            Self::Pause(node, lasts) => (Kind::Pause, Target::Node(node), Some(lasts)),
            Self::Refuse(node, lasts) => (Kind::Refuse, Target::Node(node), Some(lasts)),
            Self::Slow(node, _, lasts) => (Kind::Slow, Target::Node(node), Some(lasts)),
            Self::Crash(node, restart_after) => (Kind::Crash, Target::Node(node), restart_after),
            Self::HostDown(node, lasts) => (Kind::HostDown, Target::Node(node), Some(lasts)),
            Self::Restart(node) => (Kind::Restart, Target::Node(node), None),
            Self::JumpClock(process, _) => (Kind::JumpClock, process.into(), None),
            Self::Send(process, _) => (Kind::Send, process.into(), None),
            Self::RestartWith(process, _) => (Kind::Restart, process.into(), None),
            Self::Terminate(process, _) => (Kind::Terminate, process.into(), None),
            Self::Reshard(ref resharding) => (Kind::Reshard, Target::Node(resharding.source), None),
            Self::Wait => (Kind::Wait, Target::Deployment, None),
            Self::Zone(zone, ref parts) => {
                // The parts are the same action on each of the zone's processes.
                (parts[0].kind(), Target::Zone(zone), parts[0].duration())
            }
            Self::Exercise(_) => (Kind::Exercise, Target::Deployment, None),
            Self::Dns(fault, lasts) => {
                let kind = match fault {
                    DnsFault::Down => Kind::DnsDown,
                    DnsFault::Slow(_) => Kind::SlowDns,
                    DnsFault::Removed(_) => Kind::RemoveRecord,
                };
                (kind, Target::Deployment, Some(lasts))
            }
            Self::Disk(process, fault, lasts) => {
                let kind = match fault {
                    DiskFault::Full => Kind::FillDisk,
                    DiskFault::Slow(_) => Kind::SlowDisk,
                };
                (kind, process.into(), Some(lasts))
            }
        }
    }

    /// Returns the action's paths, and its duration or the delay before a restart, for editing.
    fn fields_mut(&mut self) -> (Option<&mut Paths>, Option<&mut Duration>) {
        match self {
            Self::Paths(paths, _, lasts) => (Some(paths), Some(lasts)),
            Self::Reset(paths) => (Some(paths), None),
            Self::Pause(_, lasts)
            | Self::Program(_, ProgramAction::Pause(lasts) | ProgramAction::HostDown(lasts))
            | Self::Refuse(_, lasts)
            | Self::Slow(_, _, lasts)
            | Self::HostDown(_, lasts)
            | Self::Disk(_, _, lasts)
            | Self::Dns(_, lasts)
            | Self::Sentinel(_, SentinelAction::Pause(lasts) | SentinelAction::HostDown(lasts)) => {
                (None, Some(lasts))
            }
            Self::Crash(_, restart_after)
            | Self::Program(_, ProgramAction::Crash(restart_after))
            | Self::Sentinel(_, SentinelAction::Crash(restart_after)) => {
                (None, restart_after.as_mut())
            }
            Self::Operator(..)
            | Self::Point(..)
            | Self::Sentinel(_, SentinelAction::Commands(_) | SentinelAction::Restart)
            | Self::Program(_, ProgramAction::Terminate(_) | ProgramAction::Restart)
            | Self::Restart(_)
            | Self::JumpClock(..)
            | Self::Send(..)
            | Self::RestartWith(..)
            | Self::Terminate(..)
            | Self::Wait
            | Self::Zone(..)
            | Self::Reshard(_)
            | Self::Exercise(_) => (None, None),
        }
    }
}

//! Executes a scenario's scheduled commands and faults on real servers and Sentinels.

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use rebound_engine::{Duration, Time};
use rebound_host::reply::Resp;
use rebound_net::{Direction, HostId};
use rebound_sim::scenario::{
    Action, MONITORED, PathFault, SentinelAction, SentinelTarget, StepTiming, Trigger,
};
use rebound_sim::sentinel::{FailoverMode, SentinelCommand, SentinelId};
use rebound_sim::trace::{Event, FaultKind};
use rebound_sim::valkey::{ClusterHealth, FailoverState, NodeId, ReplicationStatus, Role};
use tokio::sync::{mpsc, oneshot};

use super::cluster_poll;
use super::context::{
    LatestNodeRole, LiveNode, LiveRunState, OperatorPipeline, bus_proxy_name, node_letter,
    sentinel_name,
};
use super::net::admin_connection::LiveAdminConnection;
use super::net::faults::to_wall_duration;
use crate::recording::{ProxyDirection, RecordedEvent};

/// Resolves when an operator's commands have their replies, or can no longer get them.
pub type ReplySignal = oneshot::Receiver<()>;

/// The executor of a live run's timeline.
pub struct LiveTimelineExecutor {
    pub context: Rc<LiveRunState>,
    /// The stopped nodes, with one entry for each active pause.
    stopped_nodes: RefCell<Vec<NodeId>>,
    me: Weak<LiveTimelineExecutor>,
}

impl LiveTimelineExecutor {
    pub fn new(context: Rc<LiveRunState>) -> Rc<LiveTimelineExecutor> {
        Rc::new_cyclic(|me| LiveTimelineExecutor {
            context,
            stopped_nodes: RefCell::default(),
            me: me.clone(),
        })
    }

    /// Starts the scenario's clock and schedules the timed items.
    pub fn begin(self: &Rc<LiveTimelineExecutor>) {
        self.context.begin();
        for (item, each) in self.context.plan.timeline.iter().enumerate() {
            if let StepTiming::At(at) = each.occasion {
                let due = self.context.instant(at + each.after);
                let timeline = self.clone();
                tokio::task::spawn_local(async move {
                    tokio::time::sleep_until(due.into()).await;
                    timeline.perform(item);
                });
            }
        }
    }

    /// Fires a trigger. Items without a delay run at once, and those that send operator commands
    /// return a signal for their replies.
    pub fn trigger(&self, trigger: Trigger) -> Vec<ReplySignal> {
        let context = &self.context;
        let mut answers = Vec::new();
        context.trigger(trigger, |item| {
            if context.plan.timeline[item].after == Duration::ZERO {
                answers.extend(self.perform(item));
            } else {
                // The receiving task waits out the delay. It ends only with the run.
                let _ = context.due.send(item);
            }
        });
        answers
    }

    /// Reports a node's failover state as of `asked`, and fires its trigger if the state is new.
    pub fn failover(&self, node: NodeId, state: FailoverState, asked: Time) -> Vec<ReplySignal> {
        let live_node = self.context.node(node);
        let mut known = live_node.known.get();
        if !known.update_failover(state, asked, self.context.now()) {
            return Vec::new();
        }

        live_node.known.set(known);
        if state == FailoverState::NoFailover {
            live_node.handing_over.set(false);
        }
        self.trigger(Trigger::FailoverState(node, state))
    }

    /// Reports a node's role as of `asked`, and fires its trigger if the role is new. The initial
    /// role fires no trigger.
    pub fn role(&self, node: NodeId, role: Role, asked: Time) -> Vec<ReplySignal> {
        let live_node = self.context.node(node);
        let mut known = live_node.known.get();
        if !known.update_role(role, asked, self.context.now()) {
            return Vec::new();
        }

        live_node.known.set(known);
        self.trigger(match role {
            Role::Primary => Trigger::Promoted(node),
            Role::Replica => {
                live_node.handing_over.set(false);
                Trigger::Demoted(node)
            }
        })
    }

    /// Runs each of the triggered `items` after its delay.
    pub async fn perform_delayed(
        self: Rc<LiveTimelineExecutor>,
        mut items: mpsc::UnboundedReceiver<usize>,
    ) {
        while let Some(item) = items.recv().await {
            self.schedule_undo(self.context.plan.timeline[item].after, move |timeline| {
                timeline.perform(item);
            });
        }
    }

    fn perform(&self, item: usize) -> Option<ReplySignal> {
        let context = &self.context;
        let action = &context.plan.timeline[item].action;
        context.record_mark(format!("timeline[{item}]"));
        if let Action::Operator(node, commands) = action {
            let (answered, waits) = oneshot::channel();
            let commands = commands.clone();
            // The operator's task ends only with the run.
            let order = OperatorPipeline { commands, answered };
            let _ = context.node(*node).operator.send(order);
            return Some(waits);
        }
        // As in the model, only faults end with the healing.
        if !(action.description().is_fault() && context.healed.get()) {
            self.apply(action);
        }
        None
    }

    /// Performs an action whose description says that it runs in real time.
    fn apply(&self, action: &Action) {
        let context = &self.context;
        if let Action::Paths(ref paths, fault, lasts) = *action {
            self.impair_paths(context.plan.pairs(paths), fault, lasts);
        } else if let Action::Reset(paths) = action {
            context.paths.reset(&context.plan.pairs(paths));
        } else if let Action::Pause(node, lasts) = *action {
            self.pause(node, lasts);
        } else if let Action::Refuse(node, lasts) = *action {
            self.refuse_connections(node, lasts);
        } else if let Action::Crash(node, restart_after) = *action {
            self.crash(node, restart_after);
        } else if let Action::Restart(node) = *action {
            self.restart(node);
        } else if let Action::Sentinel(which, action) = action {
            act_on_sentinel(self, *which, action);
        } else {
            context.fail("the timeline has a step that cannot run on real servers".to_owned());
        }
    }

    fn impair_paths(&self, pairs: Vec<(HostId, HostId)>, fault: PathFault, lasts: Duration) {
        let number = self.context.paths.add_fault(pairs.clone(), fault);
        self.record_path_fault(&pairs, fault, true);
        self.schedule_undo(lasts, move |timeline| {
            timeline.context.paths.remove_fault(number);
            timeline.record_path_fault(&pairs, fault, false);
        });
    }

    fn pause(&self, node: NodeId, lasts: Duration) {
        // A pause applies to the current process, not to one that starts later.
        if !self.context.is_running(node) {
            return;
        }
        self.stopped_nodes.borrow_mut().push(node);
        self.context.record_signal(node_letter(node), "SIGSTOP");
        self.context.node(node).server.borrow_mut().stop(true);
        self.schedule_undo(lasts, move |timeline| timeline.resume(node));
    }

    fn refuse_connections(&self, node: NodeId, lasts: Duration) {
        let host = self.context.host(node);
        self.context.paths.refuse(host, true);
        self.schedule_undo(lasts, move |timeline| {
            timeline.context.paths.refuse(host, false)
        });
    }

    fn crash(&self, node: NodeId, restart_after: Option<Duration>) {
        let context = &self.context;
        context.record_signal(node_letter(node), "SIGKILL");
        context.node(node).server.borrow_mut().kill();
        self.on_process_ended(node, FaultKind::Crash, context.now());
        if let Some(after) = restart_after {
            let boot = context.plan.nodes[usize::from(node.0)].config.boot;
            self.schedule_undo(after + boot, move |timeline| timeline.restart(node));
        }
    }

    /// Records that a process was killed or shut down. `at` is the earliest possible time of its
    /// end, so that the trace never shows two primaries that did not coexist.
    pub(super) fn on_process_ended(&self, node: NodeId, of: FaultKind, at: Time) {
        let context = &self.context;
        let now = context.now();
        context.paths.notify_change();

        let live_node = context.node(node);
        live_node.status.set(ReplicationStatus::default());
        live_node.known.set(LatestNodeRole::nothing(now));
        live_node.handing_over.set(false);
        live_node.shutting_down.set(false);

        let host = context.host(node);
        let event = Event::Fault {
            kind: FaultKind::Crash,
            of,
            from: host,
            to: host,
        };
        context.record(at, event);
        self.stopped_nodes
            .borrow_mut()
            .retain(|stopped| *stopped != node);
    }

    /// Runs `undo` after `lasts`.
    pub(super) fn schedule_undo(
        &self,
        lasts: Duration,
        undo: impl FnOnce(&LiveTimelineExecutor) + 'static,
    ) {
        let Some(timeline) = self.me.upgrade() else {
            return;
        };
        tokio::task::spawn_local(async move {
            tokio::time::sleep(to_wall_duration(lasts)).await;
            undo(&timeline);
        });
    }

    fn resume(&self, node: NodeId) {
        let mut stopped = self.stopped_nodes.borrow_mut();
        let Some(index) = stopped.iter().position(|known| *known == node) else {
            return;
        };
        stopped.remove(index);
        if !stopped.contains(&node) {
            self.context.record_signal(node_letter(node), "SIGCONT");
            self.context.node(node).resumed_at.set(self.context.now());
            self.context.node(node).server.borrow_mut().stop(false);
        }
    }

    fn restart(&self, node: NodeId) {
        let context = &self.context;

        // A cluster node starts in `cluster_state:fail` (`clusterInit`). Its role is polled more
        // often than that state, so a replaced primary would otherwise appear to serve again.
        if context.plan.cluster.is_some() && !context.is_running(node) {
            cluster_poll::trace_health(context, node, ClusterHealth::Starting);
        }

        context.restart(node_letter(node), &context.node(node).server);
    }

    /// Ends all active faults and prevents new ones.
    pub fn heal(&self) {
        self.context.paths.heal();
        let stopped = std::mem::take(&mut *self.stopped_nodes.borrow_mut());
        for node in stopped {
            self.context.node(node).resumed_at.set(self.context.now());
            self.context.node(node).server.borrow_mut().stop(false);
        }
        resume_sentinels(&self.context);
        self.context.healed.set(true);
        self.context.record_mark("healed".to_owned());
    }

    /// Records the start or end of a path fault for each replication and bus proxy that it affects.
    fn record_path_fault(&self, pairs: &[(HostId, HostId)], fault: PathFault, begins: bool) {
        let context = &self.context;
        for to in context.ids() {
            let ends: [(String, &dyn Fn(NodeId) -> HostId); 2] = [
                (format!("P{}", node_letter(to)), &|node| context.host(node)),
                (bus_proxy_name(to), &|node| context.plan.bus_host(node)),
            ];
            let on_the_bus = context.plan.cluster.is_some();
            for (who, host) in ends.into_iter().take(1 + usize::from(on_the_bus)) {
                let others = || context.ids().filter(|from| *from != to);
                let hit: Vec<NodeId> = others()
                    .filter(|from| pairs.contains(&(host(*from), host(to))))
                    .collect();
                if hit.is_empty() {
                    continue;
                }
                let whose = if hit.len() == others().count() {
                    vec![None]
                } else {
                    hit.into_iter().map(Some).collect()
                };
                for from in whose {
                    if let Some(event) = fault_line(fault, begins, from.map(node_letter)) {
                        context.record_line(&who, event);
                    }
                }
            }
        }
    }
}

/// Returns the recording line for a fault on the connections of `from`, or on all connections.
/// Packet loss has no line.
fn fault_line(fault: PathFault, begins: bool, from: Option<String>) -> Option<RecordedEvent> {
    match fault {
        PathFault::Cut(only) | PathFault::Clog(only) => {
            let dirs = match only {
                None => vec![ProxyDirection::C2s, ProxyDirection::S2c],
                Some(Direction::Forward) => vec![ProxyDirection::C2s],
                Some(Direction::Backward) => vec![ProxyDirection::S2c],
            };
            Some(if begins {
                RecordedEvent::PxHold { dirs, from }
            } else {
                RecordedEvent::PxRelease { dirs, from }
            })
        }
        PathFault::Spike(extra) => {
            let ms = if begins {
                extra.as_nanos() as f64 / 1e6
            } else {
                0.0
            };
            Some(RecordedEvent::PxDelay { ms, from })
        }
        PathFault::Loss(_) => None,
    }
}

/// Applies a timeline action to a Sentinel.
fn act_on_sentinel(
    timeline: &LiveTimelineExecutor,
    which: SentinelTarget,
    action: &SentinelAction,
) {
    let context = &timeline.context;
    let id = match (which, context.leader.get()) {
        (SentinelTarget::This(id), _) | (SentinelTarget::Leader, Some(id)) => id,
        (SentinelTarget::Leader, None) => return,
    };

    let sentinel = context.sentinel(id);
    let signal = |sig| context.record_signal(sentinel_name(id), sig);
    match *action {
        SentinelAction::Commands(ref commands) => {
            let context = context.clone();
            let commands = commands.clone();
            tokio::task::spawn_local(
                async move { command_sentinel(&context, id, &commands).await },
            );
        }
        SentinelAction::Pause(lasts) => {
            if sentinel.server.borrow_mut().is_running() {
                signal("SIGSTOP");
                sentinel.stopped.set(sentinel.stopped.get() + 1);
                sentinel.server.borrow_mut().stop(true);
                timeline.schedule_undo(lasts, move |timeline| {
                    let sentinel = timeline.context.sentinel(id);
                    sentinel
                        .stopped
                        .set(sentinel.stopped.get().saturating_sub(1));
                    // Pauses may overlap, and only the end of the last one resumes the process.
                    if sentinel.stopped.get() == 0 {
                        sentinel.server.borrow_mut().stop(false);
                    }
                });
            }
        }
        SentinelAction::Crash(restart) => {
            signal("SIGKILL");
            sentinel.server.borrow_mut().kill();
            sentinel.stopped.set(0);
            context.paths.notify_change();
            if let Some(after) = restart {
                timeline.schedule_undo(after, move |timeline| {
                    restart_sentinel(&timeline.context, id)
                });
            }
        }
        SentinelAction::Restart => restart_sentinel(context, id),
        SentinelAction::HostDown(_) => {
            context
                .fail("taking a Sentinel's host down is not possible on real servers".to_owned());
        }
    }
}

fn restart_sentinel(context: &LiveRunState, id: SentinelId) {
    context.restart(sentinel_name(id), &context.sentinel(id).server);
}

/// Sends operator commands to a Sentinel. An error reply is no failure, because the scenario may
/// expect it.
async fn command_sentinel(context: &LiveRunState, id: SentinelId, commands: &[SentinelCommand]) {
    let Ok(mut connection) = LiveAdminConnection::open(context.sentinel(id).ports.own).await else {
        return;
    };

    for command in commands {
        let cmd = match command {
            SentinelCommand::Failover(FailoverMode::Classic) => {
                format!("SENTINEL FAILOVER {MONITORED}")
            }
            SentinelCommand::Failover(FailoverMode::Coordinated) => {
                format!("SENTINEL FAILOVER {MONITORED} COORDINATED")
            }
            SentinelCommand::Reset => "SENTINEL RESET *".to_owned(),
            SentinelCommand::Monitor(..) | SentinelCommand::Remove | SentinelCommand::Set(_) => {
                unreachable!("`live_obstacles` refuses these commands")
            }
        };

        let node = sentinel_name(id);
        let event = RecordedEvent::Tx {
            node: node.clone(),
            cmd: cmd.clone(),
        };
        context.record_line("admin", event);

        // The hand-over may be too short for polls to see, so the proxy detects it from the
        // primary's next outgoing connection.
        let hands_over = *command == SentinelCommand::Failover(FailoverMode::Coordinated);
        let set_handing_over = |handing_over| {
            let is_primary = |node: &&LiveNode| node.known.get().role == Some(Role::Primary);
            for node in context.nodes.iter().filter(is_primary) {
                node.handing_over.set(handing_over);
            }
        };
        if hands_over {
            set_handing_over(true);
        }

        let Ok(reply) = connection.request(&cmd).await else {
            return;
        };
        if hands_over && matches!(reply, Resp::Error(_)) {
            set_handing_over(false);
        }
        let reply = reply.json();
        context.record_line("admin", RecordedEvent::Rx { node, reply });
    }
}

/// Resumes every stopped Sentinel.
fn resume_sentinels(context: &LiveRunState) {
    for sentinel in &context.sentinels {
        sentinel.stopped.set(0);
        sentinel.server.borrow_mut().stop(false);
    }
}

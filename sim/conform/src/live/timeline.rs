//! Execution of a scenario's timeline on real servers and Sentinels.

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use rebound_engine::{Duration, Time};
use rebound_net::{Direction, HostId};
use rebound_sim::scenario::{
    Action, MONITORED, Occasion, PathFault, SentinelAction, Trigger, WhichSentinel,
};
use rebound_sim::sentinel::{SentinelCommand, SentinelId, Way as FailoverWay};
use rebound_sim::trace::{Event, FaultKind};
use rebound_sim::valkey::{Belief, FailoverState, NodeId, Role};
use tokio::sync::oneshot;

use super::context::{Known, Node, Order, Stage, bus_of, called, letter};
use super::net::admin_connection::Line;
use super::net::faults::duration;
use crate::answer::Resp;
use crate::recording::{Event as LineEvent, Way};

/// Resolves when an operator's commands have their replies, or can no longer get them.
pub type Answered = oneshot::Receiver<()>;

/// The executor of a live run's timeline.
pub struct Script {
    pub stage: Rc<Stage>,
    /// The stopped nodes, with one entry for each active pause.
    stopped: RefCell<Vec<NodeId>>,
    me: Weak<Script>,
}

impl Script {
    pub fn new(stage: Rc<Stage>) -> Rc<Script> {
        Rc::new_cyclic(|me| Script {
            stage,
            stopped: RefCell::default(),
            me: me.clone(),
        })
    }

    /// Starts the scenario's clock and schedules the timed items.
    pub fn begin(self: &Rc<Script>) {
        self.stage.begin();
        for (item, each) in self.stage.plan.timeline.iter().enumerate() {
            if let Occasion::At(at) = each.occasion {
                let due = self.stage.instant(at + each.after);
                let script = self.clone();
                tokio::task::spawn_local(async move {
                    tokio::time::sleep_until(due.into()).await;
                    script.perform(item);
                });
            }
        }
    }

    /// Fires a trigger. Items without a delay run at once, and those that send operator commands
    /// return a signal for their replies.
    pub fn trigger(&self, trigger: Trigger) -> Vec<Answered> {
        let stage = &self.stage;
        let mut answers = Vec::new();
        stage.trigger(trigger, |item| {
            if stage.plan.timeline[item].after == Duration::ZERO {
                answers.extend(self.perform(item));
            } else {
                // The receiving task waits out the delay. It ends only with the run.
                let _ = stage.due.send(item);
            }
        });
        answers
    }

    /// Reports a node's failover state as of `asked`, and fires its trigger if the state is new.
    pub fn failover(&self, node: NodeId, state: FailoverState, asked: Time) -> Vec<Answered> {
        let own = self.stage.node(node);
        let mut known = own.known.get();
        if !known.has_failover(state, asked, self.stage.now()) {
            return Vec::new();
        }
        own.known.set(known);
        if state == FailoverState::NoFailover {
            own.ordered.set(false);
        }
        self.trigger(Trigger::FailoverState(node, state))
    }

    /// Reports a node's role as of `asked`, and fires its trigger if the role is new. The initial
    /// role fires no trigger.
    pub fn role(&self, node: NodeId, role: Role, asked: Time) -> Vec<Answered> {
        let own = self.stage.node(node);
        let mut known = own.known.get();
        if !known.has_role(role, asked, self.stage.now()) {
            return Vec::new();
        }
        own.known.set(known);
        self.trigger(match role {
            Role::Primary => Trigger::Promoted(node),
            Role::Replica => {
                own.ordered.set(false);
                Trigger::Demoted(node)
            }
        })
    }

    /// Waits for an item's delay, then runs it.
    pub async fn later(&self, item: usize) {
        tokio::time::sleep(duration(self.stage.plan.timeline[item].after)).await;
        self.perform(item);
    }

    fn perform(&self, item: usize) -> Option<Answered> {
        let stage = &self.stage;
        let action = &stage.plan.timeline[item].action;
        stage.line(
            "lab",
            LineEvent::Mark {
                what: format!("timeline[{item}]"),
            },
        );
        if let Action::Operator(node, commands) = action {
            let (answered, waits) = oneshot::channel();
            let commands = commands.clone();
            // The operator's task ends only with the run.
            let order = Order { commands, answered };
            let _ = stage.node(*node).operator.send(order);
            return Some(waits);
        }
        if !stage.healed.get() {
            self.fault(action);
        }
        None
    }

    fn fault(&self, action: &Action) {
        let stage = &self.stage;
        match *action {
            Action::Paths(ref paths, fault, lasts) => {
                let pairs = stage.plan.pairs(paths);
                let number = stage.paths.spoil(pairs.clone(), fault);
                self.say_paths(&pairs, fault, true);
                self.after(lasts, move |script| {
                    script.stage.paths.mend(number);
                    script.say_paths(&pairs, fault, false);
                });
            }
            Action::Reset(ref paths) => stage.paths.reset(&stage.plan.pairs(paths)),
            // A pause applies to the current process, not to one that starts later.
            Action::Pause(node, _) if !stage.node(node).server.borrow_mut().runs() => {}
            Action::Pause(node, lasts) => {
                self.stopped.borrow_mut().push(node);
                self.signal(node, "SIGSTOP");
                stage.node(node).server.borrow_mut().stop(true);
                self.after(lasts, move |script| script.go_on(node));
            }
            Action::Refuse(node, lasts) => {
                let host = stage.host(node);
                stage.paths.refuse(host, true);
                self.after(lasts, move |script| script.stage.paths.refuse(host, false));
            }
            Action::Crash(node, restart) => {
                self.signal(node, "SIGKILL");
                stage.node(node).server.borrow_mut().kill();
                self.ended(node, FaultKind::Crash, self.stage.now());
                if let Some(after) = restart {
                    let boot = stage.plan.nodes[usize::from(node.0)].config.boot;
                    self.after(after + boot, move |script| script.restart(node));
                }
            }
            Action::Restart(node) => self.restart(node),
            Action::Sentinel(which, ref action) => act_on_sentinel(self, which, action),
            Action::Operator(..)
            | Action::Point(..)
            | Action::Slow(..)
            | Action::HostDown(..)
            | Action::JumpClock(..) => {
                stage.fail("the timeline has a step that cannot run on real servers".to_owned());
            }
        }
    }

    /// Records that a process was killed or shut down. `at` is the earliest possible time of its
    /// end, so that the trace never shows two primaries that did not coexist.
    pub(super) fn ended(&self, node: NodeId, of: FaultKind, at: Time) {
        let (stage, now) = (&self.stage, self.stage.now());
        stage.paths.announce();
        let own = stage.node(node);
        own.belief.set(Belief::default());
        own.known.set(Known::nothing(now));
        own.ordered.set(false);
        own.told_to_end.set(false);
        let host = stage.host(node);
        let event = Event::Fault {
            kind: FaultKind::Crash,
            of,
            from: host,
            to: host,
        };
        stage.record(at, event);
        self.stopped.borrow_mut().retain(|stopped| *stopped != node);
    }

    /// Runs `undo` after `lasts`.
    pub(super) fn after(&self, lasts: Duration, undo: impl FnOnce(&Script) + 'static) {
        let Some(script) = self.me.upgrade() else {
            return;
        };
        tokio::task::spawn_local(async move {
            tokio::time::sleep(duration(lasts)).await;
            undo(&script);
        });
    }

    fn go_on(&self, node: NodeId) {
        let mut stopped = self.stopped.borrow_mut();
        let Some(index) = stopped.iter().position(|known| *known == node) else {
            return;
        };
        stopped.remove(index);
        if !stopped.contains(&node) {
            self.signal(node, "SIGCONT");
            self.stage.node(node).went_on.set(self.stage.now());
            self.stage.node(node).server.borrow_mut().stop(false);
        }
    }

    fn restart(&self, node: NodeId) {
        self.stage
            .restart(letter(node), &self.stage.node(node).server);
    }

    /// Ends all active faults and prevents new ones.
    pub fn heal(&self) {
        self.stage.paths.heal();
        let stopped = std::mem::take(&mut *self.stopped.borrow_mut());
        for node in stopped {
            self.stage.node(node).went_on.set(self.stage.now());
            self.stage.node(node).server.borrow_mut().stop(false);
        }
        resume_sentinels(&self.stage);
        self.stage.healed.set(true);
        self.stage.line(
            "lab",
            LineEvent::Mark {
                what: "healed".to_owned(),
            },
        );
    }

    fn signal(&self, node: NodeId, sig: &str) {
        self.stage.line(
            "lab",
            LineEvent::Signal {
                node: letter(node),
                sig: sig.to_owned(),
            },
        );
    }

    /// Records the start or end of a path fault for each replication and bus proxy that it affects.
    fn say_paths(&self, pairs: &[(HostId, HostId)], fault: PathFault, begins: bool) {
        let stage = &self.stage;
        for to in stage.ids() {
            let ends: [(String, &dyn Fn(NodeId) -> HostId); 2] = [
                (format!("P{}", letter(to)), &|node| stage.host(node)),
                (bus_of(to), &|node| stage.plan.bus_host(node)),
            ];
            let on_the_bus = stage.plan.cluster.is_some();
            for (who, host) in ends.into_iter().take(1 + usize::from(on_the_bus)) {
                let others = || stage.ids().filter(|from| *from != to);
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
                    if let Some(event) = said_of(fault, begins, from.map(letter)) {
                        stage.line(&who, event);
                    }
                }
            }
        }
    }
}

/// Returns the recording line for a fault on the connections of `from`, or on all connections.
/// Packet loss has no line.
fn said_of(fault: PathFault, begins: bool, from: Option<String>) -> Option<LineEvent> {
    match fault {
        PathFault::Cut(only) | PathFault::Clog(only) => {
            let dirs = match only {
                None => vec![Way::C2s, Way::S2c],
                Some(Direction::Forward) => vec![Way::C2s],
                Some(Direction::Backward) => vec![Way::S2c],
            };
            Some(if begins {
                LineEvent::PxHold { dirs, from }
            } else {
                LineEvent::PxRelease { dirs, from }
            })
        }
        PathFault::Spike(extra) => {
            let ms = if begins {
                extra.as_nanos() as f64 / 1e6
            } else {
                0.0
            };
            Some(LineEvent::PxDelay { ms, from })
        }
        PathFault::Loss(_) => None,
    }
}

/// Applies a timeline action to a Sentinel.
fn act_on_sentinel(script: &Script, which: WhichSentinel, action: &SentinelAction) {
    let stage = &script.stage;
    let id = match which {
        WhichSentinel::This(id) => id,
        WhichSentinel::Leader => match stage.leader.get() {
            Some(id) => id,
            None => return,
        },
    };
    let watcher = stage.sentinel(id);
    let signal = |sig: &str| {
        let (node, sig) = (called(id), sig.to_owned());
        stage.line("lab", LineEvent::Signal { node, sig });
    };
    match *action {
        SentinelAction::Commands(ref commands) => {
            let (stage, commands) = (stage.clone(), commands.clone());
            tokio::task::spawn_local(async move { command_sentinel(&stage, id, &commands).await });
        }
        SentinelAction::Pause(lasts) => {
            if watcher.server.borrow_mut().runs() {
                signal("SIGSTOP");
                watcher.stopped.set(watcher.stopped.get() + 1);
                watcher.server.borrow_mut().stop(true);
                script.after(lasts, move |script| {
                    let watcher = script.stage.sentinel(id);
                    watcher.stopped.set(watcher.stopped.get().saturating_sub(1));
                    if watcher.stopped.get() == 0 {
                        watcher.server.borrow_mut().stop(false);
                    }
                });
            }
        }
        SentinelAction::Crash(restart) => {
            signal("SIGKILL");
            watcher.server.borrow_mut().kill();
            watcher.stopped.set(0);
            stage.paths.announce();
            if let Some(after) = restart {
                script.after(after, move |script| restart_sentinel(&script.stage, id));
            }
        }
        SentinelAction::Restart => restart_sentinel(stage, id),
        SentinelAction::HostDown(_) => {
            stage.fail("the timeline takes a Sentinel's machine down".to_owned());
        }
    }
}

fn restart_sentinel(stage: &Stage, id: SentinelId) {
    stage.restart(called(id), &stage.sentinel(id).server);
}

/// Sends operator commands to a Sentinel. An error reply is no failure, because the scenario may
/// expect it.
async fn command_sentinel(stage: &Stage, id: SentinelId, commands: &[SentinelCommand]) {
    let Ok(mut line) = Line::open(stage.sentinel(id).ports.own).await else {
        return;
    };
    for command in commands {
        let cmd = match command {
            SentinelCommand::Failover(FailoverWay::Classic) => {
                format!("SENTINEL FAILOVER {MONITORED}")
            }
            SentinelCommand::Failover(FailoverWay::Coordinated) => {
                format!("SENTINEL FAILOVER {MONITORED} COORDINATED")
            }
            SentinelCommand::Reset => "SENTINEL RESET *".to_owned(),
        };
        let node = called(id);
        let asked = LineEvent::Tx {
            node: node.clone(),
            cmd: cmd.clone(),
        };
        stage.line("admin", asked);
        // The hand-over may be too short for polls to see, so the proxy detects it from the
        // primary's next outgoing connection.
        let hands_over = *command == SentinelCommand::Failover(FailoverWay::Coordinated);
        let ordered = |ordered| {
            let is_primary = |node: &&Node| node.known.get().role == Some(Role::Primary);
            for node in stage.nodes.iter().filter(is_primary) {
                node.ordered.set(ordered);
            }
        };
        if hands_over {
            ordered(true);
        }
        let Ok(reply) = line.say(&cmd).await else {
            return;
        };
        if hands_over && matches!(reply, Resp::Error(_)) {
            ordered(false);
        }
        let reply = reply.json();
        stage.line("admin", LineEvent::Rx { node, reply });
    }
}

/// Resumes every stopped Sentinel.
fn resume_sentinels(stage: &Stage) {
    for watcher in &stage.sentinels {
        watcher.stopped.set(0);
        watcher.server.borrow_mut().stop(false);
    }
}

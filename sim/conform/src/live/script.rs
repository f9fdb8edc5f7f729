//! Execution of a scenario's timeline on real servers and Sentinels.

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use crate::recording::{Event as LineEvent, Way};
use rebound_engine::{Duration, Time};
use rebound_net::{Direction, HostId};
use rebound_sim::scenario::{Action, Occasion, PathFault, Trigger};
use rebound_sim::trace::{Event, FaultKind};
use rebound_sim::valkey::{Belief, FailoverState, NodeId, Role};
use tokio::sync::oneshot;

use super::bus::bus_of;
use super::operator::Order;
use super::paths::duration;
use super::sentinels;
use super::stage::{Known, Stage, letter};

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
            Action::Sentinel(which, ref action) => sentinels::act(self, which, action),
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
        let stage = &self.stage;
        let mut server = stage.node(node).server.borrow_mut();
        if server.runs() {
            return;
        }
        if let Err(error) = server.start() {
            stage.fail(error.to_string());
            return;
        }
        stage.paths.announce();
        let port = server.ports.own;
        stage.line(
            "lab",
            LineEvent::Start {
                node: letter(node),
                port,
                announced: Some(server.ports.proxy),
            },
        );
    }

    /// Ends all active faults and prevents new ones.
    pub fn heal(&self) {
        self.stage.paths.heal();
        let stopped = std::mem::take(&mut *self.stopped.borrow_mut());
        for node in stopped {
            self.stage.node(node).went_on.set(self.stage.now());
            self.stage.node(node).server.borrow_mut().stop(false);
        }
        sentinels::heal(&self.stage);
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

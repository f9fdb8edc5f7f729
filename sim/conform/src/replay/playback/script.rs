//! Playback of the recorded script: process and proxy actions, operator commands and waits.

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{Clock, Command, NodeId, ReplId, Reply};

use super::{Plan, Talks, is_met};
use crate::harness::{Bench, Client};
use crate::recording::Way;
use crate::replay::calibration::{Path, second};
use crate::replay::replies;
use crate::replay::script::{Act, Step, Wait, What};

/// A wait times out this long after it ended in the recording.
const PATIENCE: Duration = Duration::secs(2);

/// The delay with which the recorder's polls may have seen a condition.
const SEEN_LATE: Duration = Duration::millis(8);

pub(super) struct Stage<'a> {
    plan: &'a Plan,
    /// The index of the next step.
    next: usize,
    /// The end of the last wait, in the recording and in the model.
    since: (Time, Time),
    /// The time at which the script continues, once the awaited condition holds.
    met: Option<Time>,
    /// The operator's connection.
    operator: Option<Client>,
    /// The operator's unanswered commands, as (connection, step).
    awaited: Vec<(Client, usize)>,
    talks: Talks,
    over: bool,
    pub(super) taken: Vec<Time>,
    pub(super) in_vain: Vec<usize>,
    pub(super) answers: Vec<Option<(Time, String)>>,
    pub(super) offsets: Vec<Option<u64>>,
    pub(super) first_replid: ReplId,
}

impl<'a> Stage<'a> {
    pub(super) fn new(plan: &'a Plan) -> Stage<'a> {
        Stage {
            plan,
            next: 0,
            since: (Time::ZERO, Time::ZERO),
            met: None,
            operator: None,
            awaited: Vec::new(),
            talks: Talks::default(),
            over: false,
            taken: Vec::new(),
            in_vain: Vec::new(),
            answers: vec![None; plan.script.steps.len()],
            offsets: vec![None; plan.script.steps.len()],
            first_replid: ReplId::default(),
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.over
    }

    fn step(&self) -> &'a Step {
        // The last step ends the playback, so `next` is in range until then.
        &self.plan.script.steps[self.next]
    }

    /// Returns the time of the next step if the phases last as long as in the recording.
    fn expected(&self) -> Time {
        let (recorded, modelled) = self.since;
        modelled + self.step().at.since(recorded)
    }

    /// Returns the time at which the script next acts without any input.
    pub(super) fn next_due(&self) -> Time {
        if self.over {
            return Time::NEVER;
        }
        match (&self.step().what, self.met) {
            (What::Do(_), _) => self.expected(),
            (What::Wait(_), Some(met)) => met,
            (What::Wait(_), None) => self.expected() + PATIENCE,
        }
    }

    /// Takes the next step if it is due, and returns whether it did.
    pub(super) fn proceed(&mut self, bench: &mut Bench) -> bool {
        if self.over {
            return false;
        }
        self.talks.hear(&bench.wire);
        match &self.step().what {
            What::Wait(wait) => self.wait(*wait, bench),
            What::Do(act) => {
                if self.expected() > bench.now {
                    return false;
                }
                self.act(act, bench);
                self.advance(bench.now);
                true
            }
        }
    }

    fn advance(&mut self, now: Time) {
        self.taken.push(now);
        self.next += 1;
        self.met = None;
    }

    fn wait(&mut self, wait: Wait, bench: &Bench) -> bool {
        let expected = self.expected();
        if self.met.is_none() && is_met(wait, bench, &self.talks) {
            let late = expected.since(bench.now);
            let at_once = match wait {
                // The setup before the script takes its recorded time.
                Wait::Paired => false,
                // The recorder saw these on the wire, not by polling, and the next step must follow
                // at once.
                Wait::PsyncFailover | Wait::Said { .. } => true,
                Wait::Failover(..) | Wait::Role(..) | Wait::Linked(_) | Wait::Online(_) => {
                    late > SEEN_LATE
                }
            };
            self.met = Some(if at_once {
                bench.now
            } else {
                expected.max(bench.now)
            });
        }
        let give_up = self.met.is_none() && bench.now >= expected + PATIENCE;
        if give_up {
            self.in_vain.push(self.next);
        } else if self.met.is_none_or(|met| met > bench.now) {
            return false;
        }
        if wait == Wait::Paired {
            self.first_replid = bench.server(NodeId(0)).replids().0;
        }
        self.since = (self.step().at, bench.now);
        self.advance(bench.now);
        true
    }

    fn act(&mut self, act: &Act, bench: &mut Bench) {
        match act {
            Act::Start {
                node,
                primary,
                again,
            } => {
                bench.configure(*node, *primary);
                if *again {
                    // After a restart, the cron starts with the process.
                    bench.start(*node);
                } else {
                    let late = self.plan.evidence.clocks[usize::from(node.0)].late;
                    let clock = Clock {
                        late,
                        ..Clock::default()
                    };
                    let phase = self.phase(*node, bench.now);
                    bench.launch(*node, phase, clock);
                    bench.settle();
                }
            }
            Act::Say {
                node,
                command,
                anew,
                ..
            } => self.say(*node, command.as_ref().ok(), *anew, bench),
            Act::Hold(node, ways) => self.through_proxy(*node, ways, |from, forward| {
                bench.hold(from, *node, forward);
            }),
            Act::Release(node, ways) => self.through_proxy(*node, ways, |from, forward| {
                bench.release(from, *node, forward);
            }),
            Act::Cut { node, from } => {
                let Path { latency, .. } = self.plan.evidence.paths[usize::from(node.0)];
                let mut cut = Vec::new();
                self.through_proxy(*node, &[Way::C2s], |other, _| {
                    if from.is_none_or(|from| from == other) {
                        cut.push(other);
                    }
                });
                for from in cut {
                    // Data that has already left the proxy is not lost by its cut.
                    bench.hurry(from, *node, bench.now + latency);
                    self.talks.hear(&bench.wire);
                    self.talks.cut(from, *node);
                    bench.cut(from, *node);
                }
            }
            Act::Reject(node, yes) => bench.reject(*node, *yes),
            Act::Refuse(node, yes) => bench.refuse(*node, *yes),
            Act::Delay(node, way, delay) => {
                let Path { latency, .. } = self.plan.evidence.paths[usize::from(node.0)];
                self.through_proxy(*node, &[*way], |from, forward| {
                    bench.delay(from, *node, forward, latency + *delay);
                });
            }
            Act::Stop(node, yes) => bench.stop(*node, *yes),
            Act::Kill(node) => {
                bench.kill(*node);
                bench.settle();
            }
            Act::Acknowledge(node, commands) => {
                if let Some(client) = bench.try_connect(*node) {
                    for command in commands {
                        bench.submit(client, *command);
                    }
                    bench.settle();
                }
            }
            Act::Write(node, command) => {
                if let Some(client) = bench.try_connect(*node) {
                    bench.submit(client, *command);
                    bench.settle();
                }
            }
            Act::End => self.over = true,
        }
    }

    /// Calls `act` for each direction of each server that may connect to `node`.
    fn through_proxy(&self, node: NodeId, ways: &[Way], mut act: impl FnMut(NodeId, bool)) {
        for (from, _) in self.plan.members.nodes().filter(|(from, _)| *from != node) {
            for way in ways {
                act(from, *way == Way::C2s);
            }
        }
    }

    /// Returns the cron phase with which a server that starts `now` ticks at its recorded times.
    fn phase(&self, node: NodeId, now: Time) -> Duration {
        let clock = &self.plan.evidence.clocks[usize::from(node.0)];
        let second = second(clock.late).0;
        let tenth = Duration::millis(100).0;
        let tick = clock.tick.unwrap_or(now);
        // The time to the next tick, modulo one cron second, as cron periods and a remainder.
        let to_tick = (tick.0 + second - now.0 % second) % second;
        let (tenths, rest) = (to_tick / (second / 10), to_tick % (second / 10));
        Duration(rest.min(tenth - 1) + (10 - tenths) % 10 * tenth)
    }

    fn say(&mut self, node: NodeId, command: Option<&Command>, anew: bool, bench: &mut Bench) {
        let Some(command) = command else { return };
        self.offsets[self.next] = Some(bench.server(node).offset());
        if anew
            && let Some(client) = self.operator.take()
            && !self.awaited.iter().any(|(other, _)| *other == client)
        {
            bench.hang_up(client);
        }
        if self.operator.is_none() {
            self.operator = bench.try_connect(node);
        }
        match self.operator {
            Some(client) => {
                bench.submit(client, *command);
                self.awaited.push((client, self.next));
                bench.settle();
            }
            None => self.answers[self.next] = Some((bench.now, "no connection".to_owned())),
        }
    }

    /// Handles the replies on the operator's connections.
    pub(super) fn hear(&mut self, bench: &mut Bench, news: &[Client]) {
        for client in news {
            if !self.awaited.iter().any(|(other, _)| other == client) {
                continue;
            }
            for reply in bench.replies(*client) {
                let index = self.awaited.iter().position(|(other, _)| other == client);
                let Some(index) = index else { break };
                let (_, step) = self.awaited.remove(index);
                self.answers[step] = Some((bench.now, self.text(&reply)));
            }
        }
    }

    fn text(&self, reply: &Reply) -> String {
        replies::modelled(reply, &self.plan.words, &self.plan.members)
    }
}

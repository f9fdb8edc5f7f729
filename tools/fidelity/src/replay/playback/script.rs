//! Playback of the recorded script: process and proxy actions, operator commands and waits.

use rebound_engine::{Duration, Time};
use rebound_harness::{ClientHandle, Harness};
use rebound_sim::valkey::{Command, HostClock, NodeId, ReplId};

use super::{ReplHandshakeTracker, ReplayPlan, is_met};
use crate::recording::ProxyDirection;
use crate::replay::calibration::{ProxyTiming, cron_second};
use crate::replay::replies;
use crate::replay::script::{ScriptAction, ScriptStep, ScriptStepKind, ScriptWaitCondition};

/// A wait times out this long after it ended in the recording.
const WAIT_TIMEOUT: Duration = Duration::secs(2);

/// The delay with which the recorder's polls may have seen a condition.
const POLL_DELAY: Duration = Duration::millis(8);

pub(super) struct ScriptReplayer<'a> {
    plan: &'a ReplayPlan,
    /// The index of the next step.
    next_step: usize,
    /// The end of the last wait, in the recording and in the model.
    since: (Time, Time),
    /// The time at which the script continues, once the awaited condition holds.
    resumes_at: Option<Time>,
    /// The operator's connection.
    operator: Option<ClientHandle>,
    /// The operator's unanswered commands, as (connection, step).
    awaited_replies: Vec<(ClientHandle, usize)>,
    handshakes: ReplHandshakeTracker,
    is_finished: bool,
    pub(super) step_times: Vec<Time>,
    pub(super) timed_out: Vec<usize>,
    pub(super) answers: Vec<Option<String>>,
    pub(super) offsets: Vec<Option<u64>>,
    pub(super) first_replid: ReplId,
}

impl<'a> ScriptReplayer<'a> {
    pub(super) fn new(plan: &'a ReplayPlan) -> ScriptReplayer<'a> {
        ScriptReplayer {
            plan,
            next_step: 0,
            since: (Time::ZERO, Time::ZERO),
            resumes_at: None,
            operator: None,
            awaited_replies: Vec::new(),
            handshakes: ReplHandshakeTracker::default(),
            is_finished: false,
            step_times: Vec::new(),
            timed_out: Vec::new(),
            answers: vec![None; plan.script.steps.len()],
            offsets: vec![None; plan.script.steps.len()],
            first_replid: ReplId::default(),
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.is_finished
    }

    fn current_step(&self) -> &'a ScriptStep {
        // The last step ends the playback, so `next_step` is in range until then.
        &self.plan.script.steps[self.next_step]
    }

    /// Returns the time of the next step if the phases last as long as in the recording.
    fn expected_step_time(&self) -> Time {
        let (recorded, modelled) = self.since;
        modelled + self.current_step().at.since(recorded)
    }

    /// Returns the time at which the script next acts without any input.
    pub(super) fn next_due(&self) -> Time {
        if self.is_finished {
            return Time::NEVER;
        }
        match (&self.current_step().what, self.resumes_at) {
            (ScriptStepKind::Do(_), _) => self.expected_step_time(),
            (ScriptStepKind::Wait(_), Some(resumes_at)) => resumes_at,
            (ScriptStepKind::Wait(_), None) => self.expected_step_time() + WAIT_TIMEOUT,
        }
    }

    /// Takes the next step if it is due, and returns whether it did.
    pub(super) fn run_due(&mut self, harness: &mut Harness) -> bool {
        if self.is_finished {
            return false;
        }
        self.handshakes.receive(&harness.wire);
        match &self.current_step().what {
            ScriptStepKind::Wait(wait) => self.wait(*wait, harness),
            ScriptStepKind::Do(_) if self.expected_step_time() > harness.now => false,
            ScriptStepKind::Do(act) => {
                self.perform(act, harness);
                self.advance(harness.now);
                true
            }
        }
    }

    fn advance(&mut self, now: Time) {
        self.step_times.push(now);
        self.next_step += 1;
        self.resumes_at = None;
    }

    /// Ends the current wait if its condition holds and its time has come, or if it has timed out.
    /// Returns whether the script has moved on.
    fn wait(&mut self, wait: ScriptWaitCondition, harness: &Harness) -> bool {
        let expected = self.expected_step_time();
        if self.resumes_at.is_none() && is_met(wait, harness, &self.handshakes) {
            let late = expected.since(harness.now);
            let at_once = match wait {
                // The setup before the script takes its recorded time.
                ScriptWaitCondition::Paired => false,
                // The recorder saw these on the wire, not by polling, and the next step must follow
                // at once.
                ScriptWaitCondition::PsyncFailover | ScriptWaitCondition::Handshake { .. } => true,
                // Keep the recorded time if the model is early by no more than a poll's delay.
                ScriptWaitCondition::Failover(..)
                | ScriptWaitCondition::Role(..)
                | ScriptWaitCondition::Linked(_)
                | ScriptWaitCondition::Online(_) => late > POLL_DELAY,
            };
            self.resumes_at = Some(if at_once {
                harness.now
            } else {
                expected.max(harness.now)
            });
        }

        let gives_up = self.resumes_at.is_none() && harness.now >= expected + WAIT_TIMEOUT;
        let may_resume = self.resumes_at.is_some_and(|at| at <= harness.now);
        if gives_up {
            self.timed_out.push(self.next_step);
        } else if !may_resume {
            return false;
        }

        if wait == ScriptWaitCondition::Paired {
            // The final replication IDs are compared with this one, from the end of the setup.
            self.first_replid = harness.server(NodeId(0)).replids().0;
        }
        self.since = (self.current_step().at, harness.now);
        self.advance(harness.now);
        true
    }

    /// Applies one action of the script to the model's servers and links.
    fn perform(&mut self, act: &ScriptAction, harness: &mut Harness) {
        match act {
            ScriptAction::Start {
                node,
                primary,
                again,
            } => {
                harness.configure(*node, *primary);
                if *again {
                    // After a restart, the cron starts with the process.
                    harness.start(*node);
                } else {
                    let late = self.plan.calibration.clocks[usize::from(node.0)].late;
                    let clock = HostClock {
                        late,
                        ..HostClock::default()
                    };
                    let phase = self.cron_phase(*node, harness.now);
                    harness.launch(*node, phase, clock);
                    harness.settle();
                }
            }
            ScriptAction::Command {
                node,
                command,
                new_connection,
                ..
            } => self.send_command(*node, command.as_ref().ok(), *new_connection, harness),
            ScriptAction::Hold(node, ways) => self.through_proxy(*node, ways, |from, forward| {
                harness.hold(from, *node, forward);
            }),
            ScriptAction::Release(node, ways) => {
                self.through_proxy(*node, ways, |from, forward| {
                    harness.release(from, *node, forward);
                })
            }
            ScriptAction::Cut { node, from } => {
                let ProxyTiming { latency, .. } = self.plan.calibration.paths[usize::from(node.0)];
                let others = self.plan.servers.other_nodes(*node);
                for from in others.filter(|other| from.is_none_or(|from| from == *other)) {
                    // Data that has already left the proxy is not lost by its cut.
                    harness.deliver_early(from, *node, harness.now + latency);
                    self.handshakes.receive(&harness.wire);
                    self.handshakes.forget_connection(from, *node);
                    harness.cut(from, *node);
                }
            }
            ScriptAction::Reject(node, is_on) => harness.reject(*node, *is_on),
            ScriptAction::Refuse(node, is_on) => harness.refuse(*node, *is_on),
            ScriptAction::Delay(node, way, delay) => {
                let ProxyTiming { latency, .. } = self.plan.calibration.paths[usize::from(node.0)];
                self.through_proxy(*node, &[*way], |from, forward| {
                    harness.delay(from, *node, forward, latency + *delay);
                });
            }
            ScriptAction::Stop(node, is_stopped) => harness.stop(*node, *is_stopped),
            ScriptAction::Kill(node) => {
                harness.kill(*node);
                harness.settle();
            }
            // These commands are missing from the recording, but its traffic implies them.
            ScriptAction::Inject(node, commands) => {
                if let Some(client) = harness.try_connect(*node) {
                    for command in commands {
                        harness.submit(client, *command);
                    }
                    harness.settle();
                }
            }
            ScriptAction::End => self.is_finished = true,
        }
    }

    /// Calls `act` for each direction of each server that may connect to `node`.
    fn through_proxy(
        &self,
        node: NodeId,
        ways: &[ProxyDirection],
        mut act: impl FnMut(NodeId, bool),
    ) {
        for from in self.plan.servers.other_nodes(node) {
            for way in ways {
                act(from, *way == ProxyDirection::C2s);
            }
        }
    }

    /// Returns the cron phase with which a server that starts `now` ticks at its recorded times.
    fn cron_phase(&self, node: NodeId, now: Time) -> Duration {
        let clock = &self.plan.calibration.clocks[usize::from(node.0)];
        let second = cron_second(clock.late).0;
        let tenth = Duration::millis(100).0;
        let tick = clock.tick.unwrap_or(now);
        // The time to the next tick, modulo one cron second, as cron periods and a remainder.
        let to_tick = (tick.0 + second - now.0 % second) % second;
        let tenths = to_tick / (second / 10);
        let rest = to_tick % (second / 10);
        Duration(rest.min(tenth - 1) + (10 - tenths) % 10 * tenth)
    }

    /// Sends an admin command, which is `None` if the model does not support it.
    fn send_command(
        &mut self,
        node: NodeId,
        command: Option<&Command>,
        new_connection: bool,
        harness: &mut Harness,
    ) {
        let Some(command) = command else { return };
        // Keep the offset, to compare it with a recorded reply to `ROLE`.
        self.offsets[self.next_step] = Some(harness.server(node).offset());

        // Close the previous connection, unless a reply on it is still awaited.
        if new_connection
            && let Some(client) = self.operator.take()
            && self.oldest_awaited(client).is_none()
        {
            harness.hang_up(client);
        }
        if self.operator.is_none() {
            self.operator = harness.try_connect(node);
        }

        match self.operator {
            Some(client) => {
                harness.submit(client, *command);
                self.awaited_replies.push((client, self.next_step));
                harness.settle();
            }
            None => self.answers[self.next_step] = Some("no connection".to_owned()),
        }
    }

    /// Returns the index in `awaited_replies` of a connection's oldest unanswered command.
    fn oldest_awaited(&self, client: ClientHandle) -> Option<usize> {
        let mut awaited = self.awaited_replies.iter();
        awaited.position(|(other, _)| *other == client)
    }

    /// Handles the replies on the operator's connections.
    pub(super) fn receive(&mut self, harness: &mut Harness, readable: &[ClientHandle]) {
        for client in readable {
            if self.oldest_awaited(*client).is_none() {
                continue;
            }
            for reply in harness.replies(*client) {
                let Some(index) = self.oldest_awaited(*client) else {
                    break;
                };
                let (_, step) = self.awaited_replies.remove(index);
                let text =
                    replies::format_model_reply(&reply, &self.plan.reader, &self.plan.servers);
                self.answers[step] = Some(text);
            }
        }
    }
}

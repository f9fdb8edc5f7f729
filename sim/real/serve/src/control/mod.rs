//! The control address, at which a program asks for failovers.
//!
//! Its connections bypass the simulated network, so no fault cuts them and no check judges them.
//! The commands of all connections run in one queue. `failovers` starts a failover and follows its
//! recovery, `repair` restores the deployment, and `open_tests` tells the tests of a command apart.

mod failovers;
mod open_tests;
mod protocol;
mod repair;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;
use std::task::{Poll, ready};

use rebound_engine::Time;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::control::{ControlLog, ControlledTest, FailoverTarget};
use rebound_sim::scenario::programs::requests::{ProgramRequest, RequestStage, RequestTrigger};
use rebound_sim::scenario::programs::{ProgramEvent, ProgramInput};
use rebound_sim::valkey::{Behaviour, HashSlot, NodeId};
use rebound_sim::world::control::{ControlEffect, ControlInput, ControlView, RunController};
use rebound_trial::catalogue::FailoverKind;

use self::failovers::ActiveFailover;
use self::open_tests::OpenTests;
use self::protocol::{ControlCommand, ControlError};
use self::repair::{RepairGoal, RepairProgress};
use crate::bridge::execution_plan;
use crate::config::SessionConfig;
use crate::resp::{RequestReader, RespFrame, RespVersion};

/// The value of `REBOUND_CONTROL`. RFC 5737 reserves this network, and no simulated host is in it.
pub(crate) const CONTROL_ADDRESS: SocketAddrV4 =
    SocketAddrV4::new(Ipv4Addr::new(203, 0, 113, 1), 6379);

/// The most kinds of request that the error for a pattern without a match lists.
const MAX_PASSED_REQUESTS: usize = 8;

/// The index of a program, and one of its sockets.
type ControlSocket = (usize, u32);

type ControlResult<T = ()> = Result<T, ControlError>;

pub(crate) struct FailoverController {
    /// The plan of the execution, with the steps so far.
    plan: Arc<Plan>,
    version: &'static Behaviour,
    readers: BTreeMap<ControlSocket, RequestReader>,
    /// The connections that `QUIT` or a protocol error has ended. Their further input is dropped.
    closing: BTreeSet<ControlSocket>,
    /// The unanswered commands. `None` is the end of a connection's input.
    queue: VecDeque<(ControlSocket, Option<ControlResult<ControlCommand>>)>,
    /// The time since which the first of them has waited.
    blocked_since: Time,
    armed: Option<(FailoverKind, RequestTrigger)>,
    /// The patterns of the first kinds of request since that failover was armed.
    passed_requests: Vec<String>,
    /// The failovers since the last repair.
    active: Vec<ActiveFailover>,
    repair: Option<RepairProgress>,
    last_slot: Option<HashSlot>,
    /// The replica to which a program has last sent a request.
    last_replica: Option<NodeId>,
    running_programs: usize,
    has_stopped: bool,
    test: ControlledTest,
    open_tests: OpenTests,
    log: ControlLog,
    effects: Vec<ControlEffect>,
}

impl FailoverController {
    /// Returns a controller if the scenario has `on_request`.
    pub(crate) fn of(config: &SessionConfig) -> Option<FailoverController> {
        if !config.plan.is_on_request {
            return None;
        }

        Some(FailoverController {
            plan: execution_plan(config),
            version: config.version,
            readers: BTreeMap::new(),
            closing: BTreeSet::new(),
            queue: VecDeque::new(),
            blocked_since: Time::NEVER,
            armed: None,
            passed_requests: Vec::new(),
            active: Vec::new(),
            repair: None,
            last_slot: None,
            last_replica: None,
            running_programs: config.program_count(),
            has_stopped: false,
            test: ControlledTest::default(),
            open_tests: OpenTests::default(),
            log: ControlLog::default(),
            effects: Vec::new(),
        })
    }

    /// Closes the last test, and returns the log with the `output` of the programs.
    pub(crate) fn finish(&mut self, output: Vec<String>) -> ControlLog {
        self.close_test();
        ControlLog {
            output,
            ..self.log.clone()
        }
    }

    /// Adds the steps of the requested failovers to the plan of the recording.
    pub(crate) fn add_steps_to(&self, recorded: &mut Plan) {
        let end = self.log.exited_at.unwrap_or(Time::NEVER);
        recorded.set_requested_steps(&self.plan, end);
    }

    /// Fails if a failover is armed, and so has not fired yet.
    fn unfired(&self) -> ControlResult {
        match &self.armed {
            Some((kind, trigger)) => Err(ControlError::NotFired(
                *kind,
                trigger.pattern.clone(),
                self.passed_requests.clone(),
            )),
            None => Ok(()),
        }
    }

    /// Moves the current test to the log, and disarms its failover. The next test keeps the name.
    fn close_test(&mut self) {
        if let Err(error) = self.unfired()
            && let Some((kind, _)) = self.armed.take()
        {
            self.test.unfired = Some((kind.name(), error.to_string()));
        }

        let next = ControlledTest {
            name: self.test.name.clone(),
            ..ControlledTest::default()
        };
        self.log.tests.push(std::mem::replace(&mut self.test, next));
    }

    /// Queues the complete commands in a connection's input. Empty `bytes` are the end of that input.
    fn receive(&mut self, socket: ControlSocket, bytes: &[u8]) {
        if self.closing.contains(&socket) {
            return;
        }

        let mut reader = self
            .readers
            .remove(&socket)
            .unwrap_or_else(|| RequestReader::new(self.version));
        if bytes.is_empty() {
            self.queue.push_back((socket, None));
            return;
        }

        reader.feed(bytes);
        while let Some(request) = reader.request().transpose() {
            let words = match request {
                Ok(words) => words,
                Err(why) => {
                    // As with a server, a protocol error closes the connection after its reply.
                    self.queue
                        .push_back((socket, Some(Err(ControlError::Protocol(why)))));
                    return self.close_after_replies(socket);
                }
            };

            let command = ControlCommand::parse(&words, |name| self.find(name));
            if !matches!(
                command,
                Ok(ControlCommand::Handshake(..) | ControlCommand::Attach(_))
            ) {
                self.effects.push(ControlEffect::Log(
                    socket.0,
                    format!("tells Rebound: {}", protocol::join(&words)),
                ));
            }

            let quits = matches!(command, Ok(ControlCommand::Quit));
            self.queue.push_back((socket, Some(command)));
            if quits {
                return self.close_after_replies(socket);
            }
        }
        self.readers.insert(socket, reader);
    }

    /// Ends a connection once its queued commands are answered. As `processInputBuffer` (8.0.1,
    /// networking.c) does for `close_after_reply`, it executes no later command.
    fn close_after_replies(&mut self, socket: ControlSocket) {
        self.closing.insert(socket);
        self.queue.push_back((socket, None));
    }

    /// Forgets the connections that have been closed, whose numbers a restarted program uses again.
    fn forget_closed_connections(&mut self) {
        self.closing
            .retain(|socket| self.queue.iter().any(|(queued, _)| queued == socket));
    }

    /// Carries out a command. While it is pending, each tick calls this again.
    fn execute(
        &mut self,
        run: &ControlView<'_>,
        socket: ControlSocket,
        command: &ControlCommand,
    ) -> Poll<ControlResult> {
        self.resume_test_of(socket, command, run.now)?;

        match command {
            ControlCommand::Failover(kind, slot) => {
                self.unfired()?;
                let target = if slot.is_some() {
                    FailoverTarget::Key
                } else {
                    FailoverTarget::Default
                };
                // Without a key, aim at the slot that the programs used last.
                let slot = slot.or(self.last_slot);
                if !self.can_overlap(*kind, slot) {
                    ready!(self.repair(run, RepairGoal::NextFailover))?;
                }
                self.begin(run, *kind, target, None, slot)?;
            }
            ControlCommand::Arm(kind, trigger) => {
                self.unfired()?;
                ready!(self.repair(run, RepairGoal::NextFailover))?;
                self.armed = Some((*kind, trigger.clone()));
                self.passed_requests.clear();
            }
            ControlCommand::WaitRecovered => return self.wait_recovered(run),
            ControlCommand::Teardown => {
                self.test.teardown_at.get_or_insert(run.now);
                for failover in &mut self.test.failovers {
                    failover.is_open_at_teardown |= failover.recovery.is_none();
                }
            }
            ControlCommand::Reset => {
                self.test.ended_at.get_or_insert(run.now);
                let result = ready!(self.repair(run, RepairGoal::NextTest)).and(self.unfired());
                self.close_test();
                self.open_tests.end_current();
                result?;
            }
            ControlCommand::Test(_) if self.has_asked_for_failover() => {
                return Poll::Ready(Err(ControlError::TestInProgress));
            }
            ControlCommand::Test(name) => self.begin_test(socket, name.clone(), run.now),
            ControlCommand::Failed(message) => {
                self.test.failure.get_or_insert(message.clone());
            }
            ControlCommand::Attach(text) => self.log.attachments.push(text.clone()),
            ControlCommand::Handshake(..) | ControlCommand::Quit => {}
        }
        Poll::Ready(Ok(()))
    }

    /// Notes the slot of a program's request, and begins the armed failover if the request matches.
    fn follow_request(
        &mut self,
        run: &ControlView<'_>,
        request: &ProgramRequest,
        node: NodeId,
        stage: RequestStage,
    ) {
        // A command that waits keeps the slot that it found when it arrived.
        if stage == RequestStage::BeforeExecution && self.queue.is_empty() {
            self.last_slot = request.slot.or(self.last_slot);
            if run.service.current_primary(node) != Some(node) {
                self.last_replica = Some(node);
            }
        }

        let Some((kind, trigger)) = &self.armed else {
            return;
        };
        let is_in_test_body = self.test.ended_at.is_none() && self.test.teardown_at.is_none();
        if !is_in_test_body {
            return;
        }
        if trigger.stage != stage || !trigger.matches(request, node) {
            let pattern = request.pattern();
            let passed = &mut self.passed_requests;
            if passed.len() < MAX_PASSED_REQUESTS && !passed.contains(&pattern) {
                passed.push(pattern);
            }
            return;
        }

        let target = FailoverTarget::MatchingRequest;
        match self.begin(run, *kind, target, Some(node), request.slot) {
            Ok(()) => self.armed = None,
            Err(error) => self.log.refusals.push(error.to_string()),
        }
    }

    /// Answers the queued commands in order, until one has to wait. Once the queue is empty and the
    /// programs have exited, it stops the run.
    fn answer_commands(&mut self, run: &ControlView<'_>) {
        while let Some(((program, socket), request)) = self.queue.pop_front() {
            self.blocked_since = self.blocked_since.min(run.now);

            let reply = match request {
                None => {
                    self.open_tests.forget((program, socket));
                    None
                }
                Some(Err(error)) => Some(Err(error)),
                Some(Ok(ControlCommand::Handshake(frame, version))) => Some(Ok((frame, version))),
                Some(Ok(command)) => match self.execute(run, (program, socket), &command) {
                    Poll::Pending => {
                        self.queue
                            .push_front(((program, socket), Some(Ok(command))));
                        return;
                    }
                    Poll::Ready(result) => {
                        Some(result.map(|()| (RespFrame::OK, RespVersion::Resp2)))
                    }
                },
            };

            // An empty reply ends the connection.
            let mut bytes = Vec::new();
            match reply {
                None => {}
                Some(Ok((frame, version))) => frame.encode(version, &mut bytes),
                Some(Err(error)) => {
                    self.log.refusals.push(error.to_string());
                    RespFrame::Error(format!("ERR {error}")).encode(RespVersion::Resp2, &mut bytes);
                }
            }
            self.blocked_since = Time::NEVER;
            self.effects.push(ControlEffect::Input(
                program,
                ProgramInput::ControlReply { socket, bytes },
            ));

            // The next command must see the state that this one's effects lead to.
            if self
                .effects
                .iter()
                .any(|effect| matches!(effect, ControlEffect::Extend(_)))
            {
                return;
            }
        }

        // A split brain loses its writes only when the old primary is demoted.
        if self.log.exited_at.is_some()
            && !self.has_stopped
            && self.repair(run, RepairGoal::End).is_ready()
        {
            self.has_stopped = true;
            self.effects.push(ControlEffect::Stop);
        }
    }
}

impl RunController for FailoverController {
    fn handle(&mut self, run: &ControlView<'_>, input: ControlInput<'_>) -> Vec<ControlEffect> {
        match input {
            ControlInput::Tick => {
                self.forget_closed_connections();
                self.follow_recoveries(run);
                self.answer_commands(run);
            }
            ControlInput::Program(program, ProgramEvent::Control { socket, bytes }) => {
                self.receive((program, *socket), bytes);
                self.answer_commands(run);
            }
            ControlInput::Program(_, ProgramEvent::Failed { why, .. }) => {
                self.log.failure = Some(why.clone())
            }
            ControlInput::Program(_, ProgramEvent::Exited) => {
                self.running_programs = self.running_programs.saturating_sub(1);
                self.log.exited_at = (self.running_programs == 0).then_some(run.now);
                self.test.ended_at = self.test.ended_at.or(self.log.exited_at);
            }
            ControlInput::Program(..) => {}
            ControlInput::Request(request, node, stage) => {
                self.follow_request(run, request, node, stage)
            }
        }
        std::mem::take(&mut self.effects)
    }
}

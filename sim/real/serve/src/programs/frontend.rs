//! The bridge's frontend for programs: gives them their turns and inputs.

use rebound_engine::Time;
use rebound_host::programs::{ProgramError, ProgramMachine, ProgramSocket};
use rebound_net::{CloseReason, ConnectFailure};
use rebound_sim::real::ServerError;
use rebound_sim::results::BudgetExhaustion;
use rebound_sim::scenario::Action;
use rebound_sim::scenario::programs::sockets::{
    DeliveryQuery, PeerArrival, ProgramEndpoint, SynResponse,
};
use rebound_sim::scenario::programs::{ProgramEvent, ProgramInput};

use super::ListedProgram;
use super::connections::{ProgramConnectionTable, SocketOfProgram};
use super::instance::{ProgramInstance, ProgramStatus};
use super::work_limit::{allowed_system_calls, allowed_wake_ups};
use crate::bridge::{RealClientIo, SimStateForClientIo};
use crate::config::SessionConfig;
use crate::step::{BridgeStep, ClientAction, ServeEndReason};

/// The reason why the programs are ended before the scenario is over.
#[derive(Copy, Clone)]
enum EarlyEnd {
    EndlessLoop,
    MemoryLimit,
    WorkLimit,
    SystemCallLimit,
}

/// The programs of one run.
pub(super) struct ProgramClientIo<'a> {
    config: &'a SessionConfig,
    programs: &'a [ListedProgram],
    /// The execution of each program, while it is running.
    instances: Vec<Option<ProgramInstance<'a>>>,
    /// For each program, the latest time at which the scenario may still start it.
    may_start_until: Vec<Time>,
    table: ProgramConnectionTable,
    /// The ends at which an acknowledgement could wake a program, as of the latest turn.
    blocked_senders: Vec<ProgramEndpoint>,
    /// The first program that ignored the final `SIGTERM`.
    overdue: Option<usize>,
    wake_ups: u64,
    system_calls: u64,
    early_end: Option<(Time, EarlyEnd)>,
    error: Option<ServerError>,
}

impl<'a> ProgramClientIo<'a> {
    pub(super) fn new(config: &'a SessionConfig, programs: &'a [ListedProgram]) -> Self {
        ProgramClientIo {
            config,
            programs,
            instances: programs.iter().map(|_| None).collect(),
            may_start_until: vec![config.plan.limits.load_until; programs.len()],
            table: ProgramConnectionTable::default(),
            blocked_senders: Vec::new(),
            overdue: None,
            wake_ups: 0,
            system_calls: 0,
            early_end: None,
            error: None,
        }
    }

    /// Explains why the run is inconclusive, if a program had to be stopped.
    pub(super) fn describe_overdue(&self) -> Option<String> {
        let plan = &self.config.plan;
        Some(format!(
            "the program {} ignored the SIGTERM at {}, the end of phases.settle_within; make it \
             exit on that signal, or after REBOUND_SECONDS",
            plan.program_name(self.overdue?),
            plan.program_deadline()
        ))
    }

    /// Returns the budget that the programs have exceeded, with its description.
    pub(super) fn exhausted_budget(&self) -> Option<(BudgetExhaustion, String)> {
        let plan = &self.config.plan;
        let (at, end) = self.early_end?;

        let (setting, limit, what) = match end {
            EarlyEnd::EndlessLoop => return None,
            EarlyEnd::MemoryLimit => (
                "budget.max_memory",
                plan.limits.max_memory,
                format!(
                    "requests and values took more than {} bytes, a third of budget.max_memory",
                    self.config.memory_limit()
                ),
            ),
            EarlyEnd::WorkLimit => {
                let limit = allowed_wake_ups(plan, at);
                let what = format!("the programs woke up more than {limit} times");
                ("budget.max_events", limit, what)
            }
            EarlyEnd::SystemCallLimit => {
                let calls = allowed_system_calls(plan, at);
                let what = format!("the programs made more than {calls} system calls");
                ("budget.max_events", allowed_wake_ups(plan, at), what)
            }
        };
        let budget = BudgetExhaustion::new(at, plan.limits.load_until, setting, limit);
        Some((budget, what))
    }

    fn reason_to_end(&self, now: Time, status: &SimStateForClientIo) -> Option<EarlyEnd> {
        if status.has_endless_loop {
            Some(EarlyEnd::EndlessLoop)
        } else if status.is_full {
            Some(EarlyEnd::MemoryLimit)
        } else if self.wake_ups > allowed_wake_ups(&self.config.plan, now) {
            Some(EarlyEnd::WorkLimit)
        } else if self.system_calls > allowed_system_calls(&self.config.plan, now) {
            Some(EarlyEnd::SystemCallLimit)
        } else {
            None
        }
    }

    /// Kills the programs.
    ///
    /// # Errors
    /// If a program could not be simulated.
    pub(super) fn finish(self) -> Result<(), ServerError> {
        self.error.map_or(Ok(()), Err)
    }

    /// Kills the programs of a run that starts over.
    pub(super) fn discard(self) {
        for instance in self.instances.into_iter().flatten() {
            instance.discard();
        }
    }

    /// Returns the earliest turn, with its program's index.
    fn next_turn(&self) -> Option<(Time, usize)> {
        let instances = self.instances.iter().enumerate();
        instances
            .filter_map(|(index, instance)| Some((instance.as_ref()?.next_turn(), index)))
            .min()
    }

    fn run_turn(&mut self, now: Time, program: usize) {
        self.wake_ups += 1;
        let instance = self.instances[program].as_mut().expect("it has a turn");
        let earlier_calls = instance.machine.system_calls();
        let status = instance.run_turn(now, &mut self.table);
        self.system_calls += instance.machine.system_calls() - earlier_calls;

        match status {
            Ok(ProgramStatus::Running) => return self.find_blocked_senders(),
            Ok(ProgramStatus::Ended) => {}
            Ok(ProgramStatus::Overdue) => self.overdue = self.overdue.or(Some(program)),
            Err(error) => return self.fail(program, &error),
        }
        self.kill(program);
        self.table.push_event(program, ProgramEvent::Exited);
    }

    fn kill(&mut self, program: usize) {
        if let Some(instance) = self.instances[program].take() {
            self.table
                .abandon(program, |socket| instance.machine.resets_on_close(socket));
        }
    }

    fn fail(&mut self, program: usize, error: &ProgramError) {
        let name = self.config.plan.program_name(program);
        self.error
            .get_or_insert(error.of_run(&format!("the program {name}")));
        (0..self.instances.len()).for_each(|each| self.kill(each));
        self.table.push_event(program, ProgramEvent::Broken);
    }

    /// Returns whether a step or a fault of the scenario acts on a program, and so may restart it.
    fn is_targeted(&self, program: usize) -> bool {
        let program_group = self.config.group + program;
        let mut actions = self.config.plan.actions();
        actions.any(|action| matches!(action, Action::Program(group, _) if *group == program_group))
    }

    fn find_blocked_senders(&mut self) {
        let is_blocked = |endpoint: &ProgramEndpoint| {
            self.table
                .socket(*endpoint)
                .is_some_and(|(program, socket)| {
                    let instance = self.instances[program].as_ref();
                    instance.is_some_and(|instance| instance.machine.awaits_acknowledgement(socket))
                })
        };
        self.blocked_senders = self
            .table
            .sending
            .iter()
            .copied()
            .filter(is_blocked)
            .collect();
    }

    fn acknowledge(&mut self, endpoints: Vec<ProgramEndpoint>, progress: DeliveryQuery<'_>) {
        for endpoint in endpoints {
            if let Some((socket, count)) = self.table.take_acknowledged(endpoint, progress) {
                self.machine_of(socket).acknowledge(socket.1, count);
            }
        }
    }

    fn finish_connect(&mut self, socket: SocketOfProgram, outcome: Result<(), ConnectFailure>) {
        match outcome {
            Ok(()) => self.machine_of(socket).complete_connect(socket.1),
            Err(why) => {
                self.table.forget(socket);
                self.machine_of(socket).fail_connect(socket.1, why);
            }
        }
    }

    fn deliver_from_peer(&mut self, endpoint: ProgramEndpoint, arrival: PeerArrival) {
        let Some(socket) = self.table.socket(endpoint) else {
            return;
        };
        match arrival {
            PeerArrival::Accepted => unreachable!("an end is accepted before it has a socket"),
            PeerArrival::Connected(outcome) => self.finish_connect(socket, outcome),
            PeerArrival::Segment => match self.table.take_segment(endpoint).as_deref() {
                None => {}
                Some([]) => self.machine_of(socket).end_input(socket.1),
                Some(bytes) => self.machine_of(socket).receive(socket.1, bytes),
            },
            PeerArrival::Closed(how) => self.machine_of(socket).close(socket.1, how),
        }
    }

    fn machine_of(&mut self, (program, _): SocketOfProgram) -> &mut ProgramMachine {
        let instance = self.instances[program].as_mut();
        &mut instance.expect("its connections end with it").machine
    }
}

impl RealClientIo for ProgramClientIo<'_> {
    fn next_step(&mut self, now: Time, until: Time, status: &SimStateForClientIo) -> Option<Time> {
        self.early_end = self.reason_to_end(now, status).map(|end| (now, end));
        let at = if self.early_end.is_some() || !self.table.steps.is_empty() {
            now
        } else if let Some((at, _)) = self.next_turn() {
            at
        } else {
            self.may_start_until.iter().copied().fold(now, Time::max)
        };
        Some(at.max(now)).filter(|at| *at < until)
    }

    fn take_step(&mut self, now: Time) -> BridgeStep {
        if self.early_end.is_some() {
            BridgeStep::Client(ClientAction::End(ServeEndReason::Stopped))
        } else if let Some(step) = self.table.steps.pop_front() {
            step
        } else if let Some((_, program)) = self.next_turn() {
            self.run_turn(now, program);
            BridgeStep::Idle
        } else {
            let was_stopped = now >= self.config.plan.program_deadline();
            let end = if was_stopped {
                ServeEndReason::Over
            } else {
                ServeEndReason::Left
            };
            BridgeStep::Client(ClientAction::End(end))
        }
    }

    fn system_calls(&self) -> u64 {
        self.system_calls
    }

    fn send(&mut self, connection: u32, bytes: &[u8]) {
        if let Some(socket) = self.table.socket(ProgramEndpoint::ToServer(connection)) {
            self.machine_of(socket).receive(socket.1, bytes);
        }
    }

    fn hang_up(&mut self, connection: u32, how: CloseReason) {
        if let Some(socket) = self.table.socket(ProgramEndpoint::ToServer(connection)) {
            // The socket stays in the table, because the program can still read what has arrived.
            self.machine_of(socket).close(socket.1, how);
        }
    }

    fn on_connect(&mut self, connection: u32, outcome: Result<(), ConnectFailure>) {
        if let Some(socket) = self.table.socket(ProgramEndpoint::ToServer(connection)) {
            self.finish_connect(socket, outcome);
        }
    }

    fn collect_acknowledgements(&mut self, until: Time, progress: DeliveryQuery<'_>) {
        // The network would report a write that it has not got yet as delivered.
        if !self.table.steps.is_empty() {
            return;
        }
        self.acknowledge(self.blocked_senders.clone(), progress);
        // No program can notice the other acknowledgements before its next turn.
        if !self.table.sending.is_empty() && self.next_turn().is_some_and(|(at, _)| at < until) {
            self.acknowledge(self.table.sending.iter().copied().collect(), progress);
        }
    }

    fn answer_syn(&self, number: u32) -> SynResponse {
        let dial = self.table.peer_dials[number as usize];
        let machine = self.instances[dial.to]
            .as_ref()
            .map(|instance| &instance.machine);
        match machine.filter(|machine| machine.listens_on(dial.port)) {
            None => SynResponse::Refuse,
            Some(machine) if machine.is_backlog_full(dial.port) => SynResponse::Drop,
            Some(_) => SynResponse::Accept,
        }
    }

    fn control_program(&mut self, now: Time, program: usize, input: ProgramInput) {
        match (input, &mut self.instances[program]) {
            (
                ProgramInput::Start {
                    seed,
                    wall_clock,
                    delays,
                },
                _,
            ) => {
                if !self.is_targeted(program) {
                    // The scenario will not restart this program, so the run need not wait for it.
                    self.may_start_until[program] = now;
                }
                let listed = (program, &self.programs[program]);
                match ProgramInstance::start(self.config, listed, now, seed, wall_clock, delays) {
                    Ok(instance) => self.instances[program] = Some(instance),
                    Err(error) => self.fail(program, &error),
                }
            }
            (ProgramInput::Kill, _) => self.kill(program),
            (_, None) | (ProgramInput::ScriptsFlushed, _) => {}
            (ProgramInput::ControlReply { socket, bytes }, Some(instance)) => {
                instance.receive_control_reply(ProgramSocket(socket), &bytes)
            }
            (
                ProgramInput::Peer(ProgramEndpoint::FromPeer(number), PeerArrival::Accepted),
                Some(instance),
            ) => instance.accept(now, number, &mut self.table),
            (ProgramInput::Peer(endpoint, arrival), Some(_)) => {
                self.deliver_from_peer(endpoint, arrival)
            }
            (ProgramInput::UnknownName(name), Some(instance)) => {
                instance.warn_of_unknown_name(&name)
            }
            (ProgramInput::Pause, Some(instance)) => instance.is_paused = true,
            (ProgramInput::Continue, Some(instance)) => instance.is_paused = false,
            (ProgramInput::Terminate(grace), Some(instance)) => instance.terminate(now, grace),
            (ProgramInput::DnsAnswer { at, socket, bytes }, Some(instance)) => {
                instance.queue_dns_answer(at, ProgramSocket(socket), bytes)
            }
        }
    }
}

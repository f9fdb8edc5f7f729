//! One execution of a program, from its start to its exit.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use rebound_engine::{Duration, Time};
use rebound_host::programs::{
    CALLS_FILE, ProgramError, ProgramExit, ProgramMachine, ProgramMachineOptions, ProgramOutput,
    ProgramSocket,
};
use rebound_net::ConnectFailure;
use rebound_sim::real::program_ip;
use rebound_sim::results::FindingDetail;
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::journal::DelaySelection;
use rebound_sim::scenario::programs::sockets::{EndpointAction, ProgramEndpoint};
use rebound_sim::scenario::programs::{EXIT_GRACE, NO_SCENARIO, ProgramEvent, ProgramReport};

use super::connections::ProgramConnectionTable;
use super::routes::{ProgramRoute, ProgramRoutes};
use super::{ListedProgram, advice, trust};
use crate::addresses::{ServerAddresses, host_name_variables};
use crate::config::SessionConfig;
use crate::control::CONTROL_ADDRESS;
use crate::observer::InvalidCallLine;

const SIGTERM: i32 = 15;

/// A shell or a JVM that a signal ends exits with this code plus the signal's number.
const SIGNAL_EXIT_BASE: i32 = 128;

/// A report keeps this many warnings about a program.
const MAX_WARNINGS: usize = 10;

/// The state of a program after a turn.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum ProgramStatus {
    Running,
    Ended,
    /// It outlived the scenario, and had to be killed.
    Overdue,
}

/// A running program. Dropping it kills its processes.
pub(super) struct ProgramInstance<'a> {
    pub machine: ProgramMachine,
    pub is_paused: bool,
    /// True if another execution replaces this one, which then leaves no files and no summary.
    is_discarded: bool,
    /// The configuration with its own group.
    config: SessionConfig,
    routes: ProgramRoutes,
    program: &'a ListedProgram,
    index: usize,
    /// The time of its first turn, until it has had it.
    starts_at: Option<Time>,
    /// The end of its grace period, once it has received `SIGTERM`.
    kill_at: Option<Time>,
    has_outlived_scenario: bool,
    /// The resolver's answers that are on their way, each with its arrival time.
    dns_answers: Vec<(Time, ProgramSocket, Vec<u8>)>,
    /// Its open connections to the control address.
    control_sockets: BTreeSet<ProgramSocket>,
}

impl<'a> ProgramInstance<'a> {
    /// Starts the program with this index, once the deployment is ready for clients.
    pub(super) fn start(
        config: &'a SessionConfig,
        (index, program): (usize, &'a ListedProgram),
        now: Time,
        seed: u64,
        wall_clock: Option<Duration>,
        delays: Option<DelaySelection>,
    ) -> Result<ProgramInstance<'a>, ProgramError> {
        let starts_at = now.max(config.start_time());
        let program_config = SessionConfig {
            group: config.group + index,
            ..config.clone()
        };

        // The environment tells the program where the servers and Rebound's own services are.
        let mut options = ProgramMachineOptions::new(seed, program_ip(index));
        options.host_name = config.plan.program_name(index).to_owned();
        // Without a scenario, the program starts its own servers.
        options.is_self_contained = config.plan.name == NO_SCENARIO;
        if options.is_self_contained {
            options.is_slow = config.plan.document.slow_machine;
            options.keeps_journal =
                config.plan.execution.keeps_journal || program.ended.keeps_files();
            options.delays = delays;
            options.held_request = config.plan.held_request();
        } else {
            options.variables =
                ServerAddresses::of(&program_config, starts_at, 1.0).variables(&config.plan);
        }
        options
            .variables
            .push(("REBOUND_CALLS".to_owned(), CALLS_FILE.to_owned()));
        program.caller().restart();
        if config.plan.dns.is_configured {
            options
                .variables
                .extend(host_name_variables(&program_config));
        }
        if config.plan.is_on_request {
            options
                .variables
                .push(("REBOUND_CONTROL".to_owned(), CONTROL_ADDRESS.to_string()));
        }
        if config.plan.tls().is_some() {
            let ca_files = program.report().tls_ca_files.clone();
            trust::add_authority(&mut options, &program.command, &ca_files)
                .map_err(|error| ProgramError::caused_by(&error))?;
        }

        options.wall_clock = wall_clock.unwrap_or(Duration::millis(config.unix_ms.unsigned_abs()));
        Ok(ProgramInstance {
            machine: ProgramMachine::start(&program.command, options)?,
            is_paused: false,
            is_discarded: false,
            config: program_config,
            routes: ProgramRoutes::new(config),
            program,
            index,
            starts_at: Some(starts_at),
            kill_at: None,
            has_outlived_scenario: false,
            dns_answers: Vec::new(),
            control_sockets: BTreeSet::new(),
        })
    }

    /// Returns when it needs its next turn. The time may be in the past.
    pub(super) fn next_turn(&self) -> Time {
        let signal_at = self.kill_at.unwrap_or(self.config.plan.program_deadline());
        if self.is_paused {
            return signal_at;
        }
        let own = self.starts_at.unwrap_or_else(|| self.machine.next_turn());
        let answers = self.dns_answers.iter().map(|(at, ..)| *at);
        answers.fold(own.min(signal_at), Time::min)
    }

    /// Sends `SIGTERM`, and schedules `SIGKILL`.
    pub(super) fn terminate(&mut self, now: Time, grace: Duration) {
        let latest = self
            .kill_at
            .unwrap_or(self.config.plan.program_deadline() + EXIT_GRACE);
        self.kill_at = Some(latest.min(now + grace));
        self.machine.terminate();
    }

    /// Kills the program, because its run starts over.
    pub(super) fn discard(mut self) {
        self.is_discarded = true;
        self.program.command.report_start_over();
    }

    pub(super) fn queue_dns_answer(&mut self, at: Time, socket: ProgramSocket, bytes: Vec<u8>) {
        self.dns_answers.push((at, socket, bytes));
    }

    /// Runs the program until it blocks, and queues its steps in `table`.
    pub(super) fn run_turn(
        &mut self,
        now: Time,
        table: &mut ProgramConnectionTable,
    ) -> Result<ProgramStatus, ProgramError> {
        if self.starts_at.take().is_some() {
            self.log("starts", table);
        }
        if self.kill_at.is_some_and(|at| at <= now) {
            self.log("is killed at the end of its grace period", table);
            return Ok(self.status_when_stopped(now));
        }
        if self.kill_at.is_none() && now >= self.config.plan.program_deadline() {
            self.log("receives SIGTERM, because the scenario is over", table);
            self.has_outlived_scenario = true;
            self.terminate(now, EXIT_GRACE);
        }
        for (_, socket, bytes) in self.dns_answers.extract_if(.., |(at, ..)| *at <= now) {
            self.machine.answer_dns(socket, &bytes);
        }
        let outputs = self.machine.run(now)?;
        self.read_calls(now, &outputs)
            .map_err(|error| ProgramError::caused_by(&error))?;
        Ok(self.queue_steps(now, outputs, table))
    }

    fn read_calls(&self, now: Time, outputs: &[ProgramOutput]) -> Result<(), InvalidCallLine> {
        for output in outputs {
            if let ProgramOutput::CallLine { process, bytes } = output {
                self.program.caller().on_call_line(now, *process, bytes)?;
            }
        }
        Ok(())
    }

    /// Takes the connection between programs with this number.
    pub(super) fn accept(&mut self, now: Time, number: u32, table: &mut ProgramConnectionTable) {
        let dial = table.peer_dials[number as usize];
        if let Some(socket) = self.machine.accept(dial.port, program_ip(dial.from)) {
            self.machine.limit_send_buffer(socket);
            table.insert((self.index, socket), ProgramEndpoint::FromPeer(number));
            self.queue_steps(now, self.machine.initial_options(socket), table);
        }
    }

    /// Passes the program's outputs on to its connections, and returns its status after them.
    fn queue_steps(
        &mut self,
        now: Time,
        outputs: Vec<ProgramOutput>,
        table: &mut ProgramConnectionTable,
    ) -> ProgramStatus {
        let index = self.index;
        let is_stopping = self.kill_at.is_some();
        // A `Thread` output names the thread of those that follow it.
        let mut thread = 0;

        for output in outputs {
            if self.divert_to_control(&output, table) {
                continue;
            }

            match output {
                ProgramOutput::Thread { thread: next, .. } => thread = next,
                ProgramOutput::Read { socket, count } => table.read((index, socket), count),
                ProgramOutput::TimeLimits(socket, limits) => {
                    table.push_action((index, socket), EndpointAction::SetTimeLimits(limits))
                }
                ProgramOutput::Connect {
                    socket,
                    to,
                    process,
                } => self.connect(socket, to, process, table),
                ProgramOutput::Wrote { socket, bytes } => {
                    table.write(now, (index, socket), thread, bytes);
                }
                ProgramOutput::Keepalive(socket, options) => {
                    table.push_action((index, socket), EndpointAction::SetKeepalive(options))
                }
                ProgramOutput::HalfClosed(socket) => {
                    table.half_close(now, (index, socket), is_stopping)
                }
                ProgramOutput::Closed { socket, reset } => {
                    table.close((index, socket), reset, is_stopping)
                }
                ProgramOutput::DnsQuery {
                    socket: ProgramSocket(socket),
                    bytes,
                } => table.push_event(index, ProgramEvent::DnsQuery { socket, bytes }),
                ProgramOutput::Line(line) => {
                    if advice::mentions_future_certificate(&line) {
                        self.warn(advice::SIMULATED_DATE.to_owned());
                    }
                    self.log(format!("prints: {line}"), table);
                    self.program.caller().printed.push((now, line));
                }
                ProgramOutput::Exited(exit) => return self.judge_exit(now, exit, table),
                ProgramOutput::ServerExec { .. } | ProgramOutput::CallLine { .. } => {}
            }
        }
        ProgramStatus::Running
    }

    /// Handles an output if it concerns the control address, and returns whether it does.
    fn divert_to_control(
        &mut self,
        output: &ProgramOutput,
        table: &mut ProgramConnectionTable,
    ) -> bool {
        let own = &mut self.control_sockets;
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "the caller handles all others"
        )]
        let (ProgramSocket(socket), bytes) = match *output {
            ProgramOutput::Connect { socket, to, .. }
                if to == CONTROL_ADDRESS && self.config.plan.is_on_request =>
            {
                self.machine.complete_connect(socket);
                return own.insert(socket);
            }
            ProgramOutput::Wrote { socket, ref bytes }
                if own.contains(&socket) && !bytes.is_empty() =>
            {
                (socket, bytes.clone())
            }
            ProgramOutput::HalfClosed(socket) if own.contains(&socket) => (socket, Vec::new()),
            ProgramOutput::Closed { socket, .. } if own.remove(&socket) => (socket, Vec::new()),
            _ => return false,
        };
        table.push_event(self.index, ProgramEvent::Control { socket, bytes });
        true
    }

    pub(super) fn receive_control_reply(&mut self, socket: ProgramSocket, bytes: &[u8]) {
        if bytes.is_empty() && self.control_sockets.remove(&socket) {
            self.machine.end_input(socket);
        } else if self.control_sockets.contains(&socket) {
            self.machine.receive(socket, bytes);
        }
    }

    fn log(&self, text: impl Into<String>, table: &mut ProgramConnectionTable) {
        table.push_event(self.index, ProgramEvent::Log(text.into()));
    }

    fn connect(
        &mut self,
        socket: ProgramSocket,
        to: SocketAddrV4,
        process: u32,
        table: &mut ProgramConnectionTable,
    ) {
        let Some(route) = self.routes.find(self.index, to) else {
            self.machine.fail_connect(socket, ConnectFailure::Refused);
            return self.warn(advice::unknown_address(&self.config, to));
        };
        if let ProgramRoute::Program { index, port } = route {
            self.log(
                format!("dials {}:{port}", self.config.plan.program_name(index)),
                table,
            );
        }
        self.machine.limit_send_buffer(socket);
        table.connect((self.index, socket), route, process);
        self.program.ended.on_dial(route);
    }

    pub(super) fn warn_of_unknown_name(&self, name: &str) {
        self.warn(advice::unknown_name(&self.config, name));
    }

    fn warn(&self, warning: String) {
        let warnings = &mut self.program.report().warnings;
        warnings.insert(warning);
        // Dropping the last in sort order keeps the set independent of the order of runs.
        if warnings.len() > MAX_WARNINGS {
            warnings.pop_last();
        }
    }

    fn status_when_stopped(&self, now: Time) -> ProgramStatus {
        if now >= self.config.plan.program_deadline() {
            ProgramStatus::Overdue
        } else {
            ProgramStatus::Ended
        }
    }

    /// Logs an exit, and reports it as a finding unless it is a success or the simulation caused it.
    fn judge_exit(
        &self,
        now: Time,
        exit: ProgramExit,
        table: &mut ProgramConnectionTable,
    ) -> ProgramStatus {
        let (how, is_sigterm) = match exit {
            ProgramExit::Code(code) => (
                format!("with code {code}"),
                code == SIGNAL_EXIT_BASE + SIGTERM,
            ),
            ProgramExit::Signal(signal) => (format!("on signal {signal}"), signal == SIGTERM),
        };
        self.log(format!("exits {how}"), table);

        // Without a scenario, the program is a test, and its exit code is the verdict.
        let is_test = self.config.plan.name == NO_SCENARIO;
        if is_test && self.kill_at.is_some() {
            // A test that had to be stopped has not passed, whatever its exit code.
            return self.status_when_stopped(now);
        }
        if is_sigterm && self.kill_at.is_some() {
            // That is how a daemon ends.
            return ProgramStatus::Ended;
        }

        if exit != ProgramExit::Code(0) {
            let subject = if is_test {
                "The program".to_owned()
            } else {
                format!("The program {}", self.config.plan.program_name(self.index))
            };
            let test_failure = if is_test {
                self.machine.first_test_failure()
            } else {
                None
            };
            let (heading, message) = match (test_failure, self.machine.last_message()) {
                (Some(lines), _) => ("Its first failure was: ", escape(&lines)),
                (_, Some(line)) => ("Its last message was: ", escape(&line)),
                (None, None) => ("It printed no message.", String::new()),
            };

            // The names of a test's temporary files change with its schedule.
            let mut words = message.split(' ').collect::<Vec<_>>();
            words.retain(|word| !(is_test && word.contains('/')));

            let failed = ProgramEvent::Failed {
                by_signal: matches!(exit, ProgramExit::Signal(_)),
                why: format!("{subject} exited {how}. {heading}{message}"),
                site: FindingDetail::site_of_exit(&format!("{subject} {exit}"), &words.join(" ")),
            };
            table.push_event(self.index, failed);
        }
        ProgramStatus::Ended
    }
}

impl Drop for ProgramInstance<'_> {
    fn drop(&mut self) {
        if self.is_discarded {
            return;
        }

        let calls = self.machine.unsupported_calls();
        self.program.report().unsupported_calls.extend(calls);
        self.program
            .report()
            .approximated_calls
            .extend(self.machine.approximations());
        let name = self.config.plan.program_name(self.index);
        let mut summary = self.machine.summarize();
        summary.dependencies.has_outlived_scenario = self.has_outlived_scenario;
        let not_kept = self.program.ended.add(name, summary, &mut self.machine);
        if self.machine.exposes_rdrand() {
            self.warn(ProgramReport::RDRAND_WARNING.to_owned());
        }
        for warning in not_kept {
            self.warn(warning);
        }
    }
}

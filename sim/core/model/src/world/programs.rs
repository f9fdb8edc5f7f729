//! The hosts of the user's programs: their start, their faults, and their events other than traffic.

use rebound_engine::{Duration, RandomChooser, RandomStreamName, StopReason, StreamId};
use rebound_net::HostId;
use rebound_scenario::results::FindingDetail;
use rebound_scenario::results::{Cause, Owner};
use rebound_scenario::scenario::programs::journal::{DelaySelection, NamedDelay};
use rebound_scenario::scenario::programs::{NO_SCENARIO, OPERATOR, ProgramEvent, ProgramInput};
use rebound_scenario::scenario::{Plan, ProgramAction, RequiredProcessState};

use super::control::ControlInput;
use super::faults::FaultUndo;
use super::process_faults::{AnyProcessId, ProcessLife};
use super::steps::TimelineStepProblem;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::check::RawFinding;
use crate::trace::Annotation;

/// The number of seeds that a program's machine can have.
const MACHINE_SEEDS: u64 = 1 << 32;

/// The machine of a program.
pub(super) struct ProgramHost {
    stream: StreamId,
    pub(super) life: ProcessLife,
}

impl ProgramHost {
    /// Creates the hosts of a plan's programs, and registers their random streams.
    pub(super) fn all(plan: &Plan, chooser: &mut RandomChooser) -> Vec<ProgramHost> {
        let groups = plan
            .programs()
            .map(|programs| &plan.groups[programs.first_group..]);
        let names = groups.into_iter().flatten().map(|group| &group.name);
        let streams = names.map(|name| RandomStreamName::new("program", name, "start"));
        streams
            .map(|name| ProgramHost::new(chooser.stream(name)))
            .collect()
    }

    fn new(stream: StreamId) -> ProgramHost {
        ProgramHost {
            stream,
            life: ProcessLife::default(),
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        *self = ProgramHost::new(self.stream);
    }
}

/// Returns the delays that a schedule gives to a machine. A seed gives it none but its own.
fn choose_delays(chooser: &mut RandomChooser, stream: StreamId) -> Option<DelaySelection> {
    const MAX_NAMED: u64 = 100;
    const LONGEST: Duration = Duration::secs(3_600);

    if chooser.number(stream, DelaySelection::IS_CALM, 1, |_| 0) == 0 {
        return None;
    }

    let departures = chooser.number(stream, DelaySelection::DEPARTURES, u64::MAX, |_| 0);
    let count = chooser.number(stream, DelaySelection::COUNT, MAX_NAMED, |_| 0);
    let named = (0..count).map(|_| NamedDelay {
        place: chooser.number(stream, DelaySelection::PLACE, u64::MAX, |_| 0),
        length: chooser.between(stream, DelaySelection::LENGTH, Duration::ZERO, LONGEST),
    });
    Some(DelaySelection {
        departures,
        named: named.collect(),
    })
}

impl ActiveRun<'_> {
    /// Schedules the start of each program, as that of its first client.
    pub(super) fn plan_programs(&mut self, sched: &mut Scheduler) {
        let plan = &self.state.plan;
        for (program, host) in self.state.programs.iter().enumerate() {
            let client = plan.first_client_of_program(program);
            let (from, to) = plan.groups[plan.group_of(client.0).0].arrive;
            let at = sched.chooser.time(host.stream, "arrival", from, to);
            sched.schedule(at, ScheduledEvent::ClientStart(client).into());
        }
        if self.has_controller() {
            sched.schedule(sched.now(), ScheduledEvent::ControlTick.into());
        }
    }

    /// Starts a program, unless it is running or its machine is down.
    #[cold]
    pub(super) fn start_program(&mut self, program: usize, sched: &mut Scheduler) {
        let host = &mut self.state.programs[program];
        if !host.life.can_start() {
            return;
        }
        host.life.alive = true;
        let seed = sched
            .chooser
            .below(host.stream, "machine-seed", MACHINE_SEEDS);
        let delays = if self.state.plan.is_self_contained() {
            choose_delays(&mut sched.chooser, host.stream)
        } else {
            None
        };

        let start = ProgramInput::Start {
            seed,
            wall_clock: self.real_wall_clock(),
            delays,
        };
        self.control_program(program, start, sched);
    }

    pub(super) fn program_host(&self, program: usize) -> HostId {
        let plan = &self.state.plan;
        plan.client_host(plan.first_client_of_program(program))
    }

    fn program_of_group(&self, group: usize) -> Option<usize> {
        group.checked_sub(self.state.plan.programs()?.first_group)
    }

    pub(super) fn control_program(
        &mut self,
        program: usize,
        input: ProgramInput,
        sched: &Scheduler,
    ) {
        if let Some(clients) = &mut self.external {
            clients
                .external
                .control_program(sched.now(), program, input);
        }
    }

    pub(super) fn log_program(&mut self, program: usize, text: &str, sched: &Scheduler) {
        let host = self.program_host(program);
        self.state.recorder.hash.absorb_log(sched.now(), host, text);
        self.sink.log(sched.now(), host, text);
    }

    /// Tells the controller of a program's event, and then carries it out.
    pub(super) fn apply_program_event(
        &mut self,
        program: usize,
        event: ProgramEvent,
        sched: &mut Scheduler,
    ) {
        let now = sched.now();
        self.notify_controller(ControlInput::Program(program, &event), sched);

        match event {
            ProgramEvent::Control { .. } => {}
            ProgramEvent::Log(text) => self.log_program(program, &text, sched),
            ProgramEvent::DialPeer(peer) => self.dial_peer(program, peer, sched),
            ProgramEvent::Socket(endpoint, action) => {
                self.apply_endpoint_action(endpoint, action, sched)
            }
            ProgramEvent::DnsQuery { socket, bytes } => {
                self.answer_program_query(program, socket, &bytes, sched)
            }
            ProgramEvent::Exited => _ = self.state.programs[program].life.end(),
            ProgramEvent::Failed {
                by_signal,
                why,
                site,
            } => {
                let cause = if by_signal {
                    Cause::FatalSignal
                } else {
                    Cause::ExitCode
                };
                let found = || {
                    RawFinding::of_nodes(cause, now, why).with_details([FindingDetail::Site(site)])
                };
                let owner = match self.state.plan.program_name(program) {
                    // A program that starts its own servers may be testing either side.
                    _ if self.state.plan.name == NO_SCENARIO => Owner::Unknown,
                    // This program administers the servers, and is not one of their clients.
                    OPERATOR => Owner::Servers,
                    _ => Owner::Client,
                };
                self.state
                    .recorder
                    .checks
                    .findings
                    .add_owned(cause, owner, found);
            }
            // The launcher returns the error, so this reason is never reported.
            ProgramEvent::Broken => sched.stop(StopReason::Deadline),
        }
    }

    /// Answers a program's DNS query after the resolver's latency, unless the resolver is silent.
    fn answer_program_query(
        &mut self,
        program: usize,
        socket: u32,
        datagram: &[u8],
        sched: &Scheduler,
    ) {
        let now = sched.now();
        let host = self.program_host(program);
        let Some(query) = self.state.resolver.answer_program(now, host, datagram) else {
            return;
        };

        if query.asks_for_ipv4 {
            if let Some(address) = query.address {
                let answer = query.response.as_ref().map(|(answer, _)| answer.clone());
                self.annotate(now, host, &Annotation::Lookup(address, answer));
            } else if !query.is_known {
                self.control_program(program, ProgramInput::UnknownName(query.name), sched);
            }
        }

        if let Some((answer, bytes)) = query.response {
            let at = now + answer.latency;
            self.control_program(
                program,
                ProgramInput::DnsAnswer { at, socket, bytes },
                sched,
            );
        }
        self.log_dns_notes(now);
    }

    /// Returns the reason why an action on a group's program would change nothing, if there is one.
    pub(super) fn program_obstacle(
        &self,
        group: usize,
        required: Option<RequiredProcessState>,
    ) -> Option<TimelineStepProblem> {
        let Some(program) = self.program_of_group(group) else {
            return Some(TimelineStepProblem::ProgramState(group, "is not a program"));
        };

        let life = &self.state.programs[program].life;
        let must_be_dead = required? == RequiredProcessState::Dead;
        let state = if must_be_dead && life.alive {
            "was still running"
        } else if must_be_dead && life.is_down() {
            "was on a host that was down"
        } else if !must_be_dead && !life.alive {
            "was not running"
        } else {
            return None;
        };
        Some(TimelineStepProblem::ProgramState(group, state))
    }

    /// Carries out an action on a group's program. `lasts` overrides the action's own duration.
    #[cold]
    pub(super) fn apply_program_action(
        &mut self,
        group: usize,
        action: ProgramAction,
        lasts: Option<Duration>,
        sched: &mut Scheduler,
    ) {
        let Some(program) = self.program_of_group(group) else {
            return;
        };

        let process = AnyProcessId::Program(program);
        match action {
            ProgramAction::Restart => self.start_program(program, sched),
            ProgramAction::HostDown(duration) => self.power_off(process, duration, lasts, sched),
            // The other actions need a running process.
            _ if !self.state.programs[program].life.alive => {}
            ProgramAction::Pause(duration) => self.pause(process, lasts.unwrap_or(duration), sched),
            ProgramAction::Terminate(grace) => {
                self.log_program(program, "receives SIGTERM", sched);
                self.control_program(program, ProgramInput::Terminate(grace), sched);
            }
            ProgramAction::Crash(restart_after) => {
                self.crash(process, sched);
                if let Some(duration) = restart_after {
                    self.schedule_undo(
                        FaultUndo::RestartProgram(program),
                        lasts.unwrap_or(duration),
                        sched,
                    );
                }
            }
        }
    }
}

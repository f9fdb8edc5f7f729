//! One running script: its machine, its connections and its DNS queries.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use rebound_engine::Time;
use rebound_formats::script_folder::IMAGE_DIRECTORY;
use rebound_kernel::FileId;
use rebound_net::ConnectFailure;
use rebound_sim::real::{Context, Effect, Input};
use rebound_sim::results::{Cause, FindingDetail};
use rebound_sim::scenario::{Plan, truncate};
use rebound_sim::sentinel;

use super::missing_files::missing_name;
use crate::addresses;
use crate::hosted::launch::{RealServers, RunClock};
use crate::hosted::observe::{Observers, annotations};
use crate::hosted::relay::Relay;
use crate::programs::{ProgramError, ProgramExit, ProgramMachine, ProgramOutput, ProgramSocket};

/// The parts of a deployment that a script of the node at `index` uses.
pub(crate) struct ScriptHost<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) index: usize,
    pub(crate) servers: &'a mut RealServers,
    pub(crate) observers: &'a mut Observers,
    pub(crate) relay: &'a mut Relay,
}

impl ScriptHost<'_> {
    /// Adds a line to the node's log file and to the trace.
    pub(super) fn log(&mut self, line: &str, effects: &mut Vec<Effect>) {
        self.servers[self.index].annotate_log(line);
        let text = addresses::with_names(self.plan, line);
        effects.push(Effect::Log { text, hashed: true });
    }

    /// Returns the listener that a script means. As in a pod, the loopback address is the node's
    /// own. Sentinel N is a sidecar of node N, unless a machine or a folder of scripts says otherwise.
    fn destination(&self, mut to: SocketAddrV4) -> SocketAddrV4 {
        if to.ip().is_loopback() {
            to.set_ip(*self.servers[self.index].address.ip());
        }

        let has_pods = self.servers.binaries.script_folder.is_some();
        if to.port() != sentinel::PORT || has_pods || self.servers.destination_of(to).is_some() {
            return to;
        }

        let nodes = self.servers.iter().take(self.plan.nodes.len());
        let mut pods = nodes.zip(self.servers.iter().skip(self.plan.nodes.len()));
        let pod = pods.find(|(node, _)| node.address.ip() == to.ip() && node.address != to);
        pod.map_or(to, |(_, sidecar)| sidecar.address)
    }
}

/// The last thing that a script does.
pub(super) enum ScriptEnd {
    /// It has executed the server with these arguments, of which the first is the server's name.
    ServerExec(Vec<String>),
    Exited(ProgramExit),
}

/// The part that a script plays in the life of its server.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum ScriptPhase {
    Init,
    Start,
    PreStop,
    /// A sidecar, a post-start hook, or the rest of a start script. Nothing waits for it.
    Background,
}

/// A running script. Dropping it kills its processes.
pub(super) struct ScriptProcess {
    pub(super) phase: ScriptPhase,
    /// Its name in reports, such as `start script`.
    pub(super) label: String,
    /// The files and programs that its shell has not found.
    missing: Vec<String>,
    pub(super) machine: ProgramMachine,
    pub(super) started_at: Time,
    /// True if it has been sent `SIGTERM`.
    pub(super) is_terminated: bool,
    /// The relay's ID for each open socket.
    sockets: BTreeMap<ProgramSocket, FileId>,
    /// The DNS responses on their way, each with its arrival time.
    dns_responses: Vec<(Time, ProgramSocket, Vec<u8>)>,
    last_line: Option<String>,
}

impl ScriptProcess {
    pub(super) fn new(
        phase: ScriptPhase,
        label: String,
        machine: ProgramMachine,
        now: Time,
    ) -> ScriptProcess {
        ScriptProcess {
            phase,
            label,
            missing: Vec::new(),
            machine,
            started_at: now,
            is_terminated: false,
            sockets: BTreeMap::new(),
            dns_responses: Vec::new(),
            last_line: None,
        }
    }

    /// Returns the sentences that report a failure. `what` continues the script's name.
    pub(super) fn describe_failure(&self, node: &str, what: &str) -> String {
        let mut text = format!("The {} of {node} {what}.", self.label);
        if let Some(line) = &self.last_line {
            text += &format!(
                " Its last output was {:?}.",
                truncate(line, 200).to_string()
            );
        }
        let calls = self.machine.unsupported_calls();
        if !calls.is_empty() {
            text += &format!(
                " Rebound does not simulate its calls of {}.",
                calls.join(", ")
            );
        }
        text
    }

    /// Returns the effect that reports a failure.
    pub(super) fn violation(&self, cause: Cause, node: &str, what: &str) -> Effect {
        let message = self.last_line.as_deref().unwrap_or_default();
        let site = FindingDetail::site_of_exit(&format!("{} {what}", self.label), message);
        Effect::DetailedViolation(
            cause,
            self.describe_failure(node, what),
            vec![FindingDetail::Site(site)],
        )
    }

    /// Describes the files and programs that the script of the server at `index` has lacked, if any.
    pub(super) fn describe_missing(&self, servers: &RealServers, index: usize) -> Option<String> {
        self.missing.first()?;
        let advice = match &servers.binaries.script_folder {
            Some(folder) => format!(
                "Copy each file from the container's image to the same path below {}",
                folder.path.join(IMAGE_DIRECTORY).display()
            ),
            None => "Install what is missing, or run the deployment with --scripts".to_owned(),
        };
        Some(format!(
            "The {} of {} did not find {}. {advice}.",
            self.label,
            servers[index].quoted_name,
            self.missing.join(", ")
        ))
    }

    fn note_missing(&mut self, line: &str) {
        const MAX_NAMES: usize = 8;
        // A file on a volume would be missing in the real deployment too.
        if let Some(name) = missing_name(line).filter(|name| !self.machine.is_mounted(name)) {
            let name = format!("{:?}", truncate(name, 200));
            if self.missing.len() < MAX_NAMES && !self.missing.contains(&name) {
                self.missing.push(name);
            }
        }
    }

    /// Returns the world's time of its next turn.
    pub(super) fn next_turn(&self, clock: RunClock) -> Time {
        let arrivals = self.dns_responses.iter().map(|(at, ..)| *at);
        arrivals.fold(clock.world_time(self.machine.next_turn()), Time::min)
    }

    /// Handles a network event for the socket `id`.
    pub(super) fn handle(
        &mut self,
        host: &mut ScriptHost<'_>,
        id: FileId,
        input: Input,
        context: &mut Context<'_>,
    ) {
        let Some((&socket, _)) = self.sockets.iter().find(|(_, file)| **file == id) else {
            return;
        };

        if let Input::Connected(_) = input {
            self.machine.complete_connect(socket);
        } else if let Input::ConnectFailed(_, why) = input {
            self.machine.fail_connect(socket, why);
        } else if let Input::Closed(_, how) = input {
            self.machine.close(socket, how);
        } else if let Input::Received(_, message) = input {
            let links = &mut host.relay.links;
            let effects = &mut *context.effects;
            if let Some(bytes) = links.on_message_arrived(
                host.servers,
                host.observers,
                id,
                message,
                context.now,
                effects,
            ) {
                links.acknowledge(host.servers, host.observers, id, bytes.len(), effects);
                self.machine.receive(socket, &bytes);
            }
        }
    }

    /// Runs the script until it waits, and returns the first way in which it has ended.
    pub(super) fn run(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<Option<ScriptEnd>, ProgramError> {
        for (_, socket, response) in self
            .dns_responses
            .extract_if(.., |(at, ..)| *at <= context.now)
        {
            self.machine.answer_dns(socket, &response);
        }
        let mut end = None;
        for output in self
            .machine
            .run(host.servers.clock.kernel_time(context.now))?
        {
            end = end.or(self.carry_out(host, output, context));
        }
        Ok(end)
    }

    pub(super) fn close_connections(
        &mut self,
        host: &mut ScriptHost<'_>,
        effects: &mut Vec<Effect>,
    ) {
        while let Some(&socket) = self.sockets.keys().next() {
            self.close(host, socket, false, effects);
        }
    }

    /// Carries out one output of the script's machine. Returns the script's end, if it is that.
    fn carry_out(
        &mut self,
        host: &mut ScriptHost<'_>,
        output: ProgramOutput,
        context: &mut Context<'_>,
    ) -> Option<ScriptEnd> {
        let effects = &mut *context.effects;
        match output {
            ProgramOutput::Connect { socket, to, .. } => self.connect(host, socket, to, effects),
            ProgramOutput::Wrote { socket, bytes } => {
                let id = *self.sockets.get(&socket)?;
                host.relay
                    .links
                    .send(host.servers, host.observers, id, &bytes, true, effects);
            }
            ProgramOutput::Keepalive(socket, options) => {
                effects.push(Effect::Keepalive(
                    self.sockets.get(&socket)?.0.into(),
                    options,
                ));
            }
            ProgramOutput::HalfClosed(socket) => host
                .relay
                .links
                .half_close(*self.sockets.get(&socket)?, effects),
            ProgramOutput::Closed { socket, reset } => self.close(host, socket, reset, effects),
            ProgramOutput::DnsQuery { socket, bytes } => {
                let from = host.plan.names().party_host(host.servers[host.index].id);
                let (latency, response) =
                    context
                        .resolver
                        .answer_datagram(context.now, from, &bytes)?;
                self.dns_responses
                    .push((context.now + latency, socket, response));
            }
            ProgramOutput::Line(line) => {
                self.note_missing(&line);
                let text = format!("{}: {line}", self.label);
                if let Some(annotation) = annotations::of_log_line(host.plan, &text) {
                    effects.push(Effect::Annotate(annotation));
                }
                host.log(&text, effects);
                self.last_line = Some(addresses::with_names(host.plan, &line));
            }
            ProgramOutput::ServerExec { arguments } => {
                return Some(ScriptEnd::ServerExec(arguments));
            }
            ProgramOutput::Exited(exit) => return Some(ScriptEnd::Exited(exit)),
            ProgramOutput::Thread { .. }
            | ProgramOutput::Read { .. }
            | ProgramOutput::CallLine { .. }
            | ProgramOutput::TimeLimits(..) => {}
        }
        None
    }

    fn connect(
        &mut self,
        host: &mut ScriptHost<'_>,
        socket: ProgramSocket,
        to: SocketAddrV4,
        effects: &mut Vec<Effect>,
    ) {
        let id = host.servers[host.index].new_script_socket();
        let to = host.destination(to);

        let links = &mut host.relay.links;
        links.dial(host.servers, id, to, effects);
        if links.contains(id) {
            self.sockets.insert(socket, id);
        } else {
            self.machine.fail_connect(socket, ConnectFailure::Refused);
        }
    }

    fn close(
        &mut self,
        host: &mut ScriptHost<'_>,
        socket: ProgramSocket,
        resets: bool,
        effects: &mut Vec<Effect>,
    ) {
        if let Some(id) = self.sockets.remove(&socket) {
            host.relay.links.remove(host.servers, id);
            // As for a server, a reset precedes the close.
            if resets {
                effects.push(Effect::Abort(id.0.into()));
            }
            effects.push(Effect::Close(id.0.into()));
        }
    }
}

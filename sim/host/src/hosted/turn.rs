//! One event-loop iteration of a real server: running it, observing it, and routing its output.
//!
//! Observation uses only the server's own commands, on a loopback connection. Any change of role,
//! link or failover state writes a log line, so after a turn that has logged, the server runs one
//! more iteration at the same virtual instant to answer `INFO`. Triggers therefore fire before the
//! turn's output reaches the network. The warm-up has no triggers, and polls the status instead.

use rebound_engine::Duration;
use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::scenario::{Plan, RealServerTrigger, Trigger};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{CommandKind, ErrorKind, LinkState, ProcessEvent, Reply, ServerEvent};

use super::addresses;
use super::clients::{DecodedReplyBatch, translate};

use super::deployment::RealServerDeployment;
use super::exercise::ExerciseReply;
use super::final_state::operator_changes_keys;
use super::log::{self, LogLine};
use super::operator::{InFlightOperatorCommand, WaitCommandContext};
use super::padding::{PADDED_FILES, SLOW_LOAD, SLOW_SAVE, padding_bytes, startup_load};
use super::sanitizer;
use super::server::{RunningServerHandles, StatusQueryKind};
use super::status::{self, NodeStatus};
use crate::kernel::{EmulatedKernelError, FileId, KernelOutput, ProcessExit, ServerDiskOrLogEvent};
use crate::reply::Resp;

/// The most extra iterations in one turn. Opening the observer's connection takes one.
const OBSERVATIONS: usize = 4;

/// The output of a turn that is handled only once the server's new state is known.
#[derive(Default)]
struct DeferredServerOutput {
    sockets: Vec<KernelOutput>,
    statuses: Vec<NodeStatus>,
    operator_replies: Vec<(InFlightOperatorCommand, Resp)>,
    exercise_replies: Vec<ExerciseReply>,
    /// The conditions that were met. Each has suspended the thread that met it.
    conditions: Vec<u16>,
    exit: Option<ProcessExit>,
}

fn meets(plan: &Plan, condition: &RealServerTrigger, activity: ServerDiskOrLogEvent<'_>) -> bool {
    // A temporary file counts when it is renamed, because a restart ignores it until then.
    let names = |file: &str, wanted: &str| {
        let is_temporary = ["temp", "tmp", ".conf."]
            .iter()
            .any(|mark| file.contains(mark));
        file.contains(wanted) && !is_temporary
    };
    match (condition, activity) {
        (RealServerTrigger::Logs(wanted), ServerDiskOrLogEvent::Logged(raw)) => {
            let text = LogLine::parse(raw).text;
            text.contains(wanted) || addresses::with_names(plan, text).contains(wanted)
        }
        (RealServerTrigger::Writes(wanted), ServerDiskOrLogEvent::Writing(file))
        | (RealServerTrigger::Wrote(wanted), ServerDiskOrLogEvent::Wrote(file)) => {
            names(file, wanted)
        }
        _ => false,
    }
}

/// Returns whether a primary that loses a slot loses its writes too. The ledger does not see keys
/// that the operator migrates or removes first.
fn lost_slots_lose_writes(plan: &Plan) -> bool {
    let mut commands = plan.operators_commands();
    !operator_changes_keys(plan)
        && commands.all(|command| command.kind() != CommandKind::ClusterMigrateSlots)
}

impl RealServerDeployment {
    fn running(&mut self, index: usize) -> &mut RunningServerHandles {
        self.servers[index]
            .process
            .as_mut()
            .expect("a turn needs a process")
    }

    /// Runs a turn of the server at `index` and returns its virtual duration.
    pub(super) fn run_turn(
        &mut self,
        index: usize,
        context: &mut Context<'_>,
    ) -> Result<Duration, ServerError> {
        let start = context.now + self.origin;
        self.send_exercise(index, context);
        let server = &mut self.servers[index];
        let Some(process) = &mut server.process else {
            return Ok(Duration::ZERO);
        };
        let (before, was_primary) = (process.monitor.belief(), process.monitor.is_primary());
        let started = process.machine.now().max(start);
        // The kernel reports the observer first, so the offset is that before this turn's writes.
        let asks_offset = was_primary
            && process.open_writes > 0
            && process.observer.is_idle()
            && process.machine.is_polling();
        if asks_offset {
            process.observer.send(&["ROLE"], StatusQueryKind::Offset);
        }
        let mut turn = DeferredServerOutput::default();
        self.iterate(index, asks_offset, &mut turn, context)?;
        for round in 1..=OBSERVATIONS {
            if turn.exit.is_some() || !turn.conditions.is_empty() {
                break;
            }
            // The last round is kept for the status, which the iteration before may have changed.
            if !(self.observe(index) || round < OBSERVATIONS && self.sample_data(index, context)) {
                break;
            }
            self.iterate(index, false, &mut turn, context)?;
        }
        let after = self.running(index).monitor.belief();
        let mut replies = DecodedReplyBatch {
            beliefs: [before, after],
            ..DecodedReplyBatch::default()
        };
        self.flush_deferred(index, was_primary, &mut turn, &mut replies, context)?;
        if turn.exit.is_none() && turn.conditions.is_empty() && self.ask_about_pops(index) {
            self.iterate(index, false, &mut turn, context)?;
            self.flush_deferred(index, was_primary, &mut turn, &mut replies, context)?;
        }
        self.report_violations(index, context);
        self.watch_exercise(index, context);
        self.running(index).sampling.end_turn();
        let Some(process) = &self.servers[index].process else {
            return Ok(Duration::ZERO);
        };
        let config = &self.servers[index].config;
        // A loop that reads the clock advances it by an amount that depends on the real processor.
        let computed = if matches!(turn.exit, Some(ProcessExit::Spun(_))) {
            Duration::ZERO
        } else {
            process.machine.now().since(started)
        };
        let takes = config.turn_time + config.service_time.times(replies.count) + computed;
        let triggers = turn.conditions.into_iter().map(Trigger::Real);
        context.effects.extend(triggers.map(Effect::Trigger));
        if let Some(exit) = turn.exit {
            self.handle_exit(index, exit, context)?;
        }
        Ok(takes)
    }

    /// Asks for the status if it may have changed. Returns whether the server has a query to answer
    /// and can do so now.
    fn observe(&mut self, index: usize) -> bool {
        let queries = status::queries(&self.plan);
        let process = self.running(index);
        if process.status_is_stale && process.observer.is_idle() && process.machine.is_polling() {
            (process.status_is_stale, process.streamed) = (false, 0);
            for (number, query) in (1..).zip(queries) {
                process.observer.send(
                    query,
                    StatusQueryKind::Status {
                        last: number == queries.len(),
                    },
                );
            }
            process.observer.flush(&mut process.machine.files);
        }
        let unread = process
            .observer
            .socket()
            .is_some_and(|socket| process.machine.files.has_input(socket));
        unread && process.machine.is_polling()
    }

    /// Runs one iteration of the event loop. Handles the log and the observer's replies at once.
    fn iterate(
        &mut self,
        index: usize,
        asked_offset: bool,
        turn: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let (plan, in_run) = (&*self.plan, self.in_run);
        let server = &mut self.servers[index];
        let (party, disk) = (server.party, server.streams.disk);
        let process = server.process.as_mut().expect("a turn needs a process");
        process.operator.flush(&mut process.machine.files);
        process.observer.flush(&mut process.machine.files);
        process.machine.files.first = process.observer.socket();
        process.machine.fork_delay = if in_run {
            server.config.snapshot_save
        } else {
            Duration::ZERO
        };
        process.machine.child_output = (process.machine.fork_delay >= SLOW_SAVE)
            .then(|| padding_bytes(plan))
            .flatten();
        let load = match process.monitor.status {
            None => startup_load(&server.config),
            // These nodes read a snapshot only to send it.
            Some(_) if process.monitor.is_primary() => Duration::ZERO,
            Some(_) if process.monitor.belief().link == LinkState::Up => Duration::ZERO,
            Some(_) => server.config.snapshot_load,
        };
        let chooser = &mut *context.chooser;
        let mut delays = |activity: ServerDiskOrLogEvent<'_>| {
            if !in_run {
                return Duration::ZERO;
            }
            let mut delay = Duration::ZERO;
            for (number, (whose, condition)) in (0..).zip(&plan.real.conditions) {
                if *whose == party && meets(plan, condition, activity) {
                    turn.conditions.push(number);
                    delay = Duration(1);
                }
            }
            match (activity, party, &plan.sentinel) {
                (ServerDiskOrLogEvent::Read { name, bytes, size }, ..)
                    if (name.ends_with(".rdb") || name.ends_with(PADDED_FILES[0]))
                        && load >= SLOW_LOAD =>
                {
                    Duration(load.as_nanos() / size.max(1) * bytes)
                }
                (
                    ServerDiskOrLogEvent::Writing(super::config::CONFIG_FILE),
                    InstanceId::Sentinel(_),
                    Some(sentinels),
                ) => delay + chooser.sample(disk, "disk", &sentinels.config.config_write),
                _ => delay,
            }
        };
        let result = process.machine.run(context.now + self.origin, &mut delays);
        let mut outputs = std::mem::take(&mut process.machine.files.output);
        self.watch_run(index, context.now);
        for output in outputs.drain(..) {
            self.watch_output(index, &output);
            let handled = self.route_output(index, output, asked_offset, turn, context);
            handled.map_err(|why| {
                self.servers[index].failure(&format!("broke the protocol: {why}"))
            })?;
        }
        self.watch_pause(index);
        match result {
            // A crash handler may do anything, and the crash is what the user wants to hear about.
            Err(_) if self.running(index).crash_report.is_some() => {
                turn.exit = Some(ProcessExit::Unknown)
            }
            Err(EmulatedKernelError::Spinning(seconds))
                if in_run && self.servers[index].has_listened =>
            {
                turn.exit = Some(ProcessExit::Spun(seconds));
            }
            Err(error) => return Err(self.servers[index].kernel_failure(&error)),
            Ok(()) => {}
        }
        self.report_durability(index, context);
        let process = self.running(index);
        // The list keeps its capacity for the next iteration.
        outputs.append(&mut process.machine.files.output);
        process.machine.files.output = outputs;
        // Commands that waited for the server to listen make it ready for another turn.
        process.operator.flush(&mut process.machine.files);
        Ok(())
    }

    fn route_output(
        &mut self,
        index: usize,
        output: KernelOutput,
        asked_offset: bool,
        turn: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        let is_node = matches!(self.servers[index].party, InstanceId::Node(_));
        let in_run = self.in_run;
        let output = self.close_if_client_sees_end(output);
        self.check_durability(index, &output, context);
        let process = self.running(index);
        let (observer, operator) = (process.observer.socket(), process.operator.socket());
        match output {
            KernelOutput::Log(line) => self.handle_log_line(index, &line, context),
            KernelOutput::Renamed => process.status_is_stale |= is_node && in_run,
            KernelOutput::Received { .. } => {}
            KernelOutput::Wrote { socket, bytes, .. } if Some(socket) == observer => {
                process.machine.files.acknowledge(socket, bytes.len());
                for (query, reply) in process.observer.receive(&bytes)? {
                    self.handle_observer_reply(index, query, reply, asked_offset, turn, context);
                }
            }
            KernelOutput::Wrote { socket, bytes, .. } if Some(socket) == operator => {
                process.machine.files.acknowledge(socket, bytes.len());
                turn.operator_replies
                    .extend(process.operator.receive(&bytes)?);
                process.status_is_stale |= is_node;
            }
            KernelOutput::Wrote { socket, bytes, .. } if process.exercise.owns(socket) => {
                process.machine.files.acknowledge(socket, bytes.len());
                turn.exercise_replies
                    .extend(process.exercise.receive(socket, &bytes)?);
            }
            KernelOutput::Closed(socket) if process.exercise.owns(socket) => {
                process.exercise.close(socket)
            }
            KernelOutput::Closed(socket) if Some(socket) == observer => {
                process.sampling.forget_replies();
                process.status_is_stale |= !process.observer.is_idle();
                process.status_text.clear();
                process.observer.reset();
            }
            KernelOutput::Closed(socket) if Some(socket) == operator => {
                process.operator.reset();
                process.session = WaitCommandContext::default();
            }
            KernelOutput::Exited { child: false, exit } => turn.exit = Some(exit),
            KernelOutput::Exited { child: true, exit } => {
                // `SIGKILL` and `SIGUSR1` are how a server cancels a child.
                let is_fatal =
                    matches!(exit, ProcessExit::Signal(..9 | 11..) | ProcessExit::Unknown);
                // A sanitizer reports an error and then exits with a code.
                let report = process.crash_report.take();
                if is_fatal || (report.is_some() && matches!(exit, ProcessExit::Code(_))) {
                    let what = format!("A child process of {} {exit}.", self.servers[index].name);
                    context.effects.push(self.crashed(index, &what, report));
                }
            }
            KernelOutput::Listening { .. }
            | KernelOutput::Connect { .. }
            | KernelOutput::Keepalive(..)
            | KernelOutput::Wrote { .. }
            | KernelOutput::Read { .. }
            | KernelOutput::Disk(_)
            | KernelOutput::HalfClosed(_)
            | KernelOutput::Reset(_)
            | KernelOutput::Closed(_) => {
                turn.sockets.push(output);
            }
        }
        Ok(())
    }

    fn handle_log_line(&mut self, index: usize, raw: &str, context: &mut Context<'_>) {
        let (plan, server) = (&*self.plan, &mut self.servers[index]);
        server.log.extend([raw, "\n"]);
        let (line, Some(process)) = (LogLine::parse(raw), &mut server.process) else {
            return;
        };
        if line.text.contains("BUG REPORT START") {
            process.crash_report = Some(Vec::new());
        } else if sanitizer::error_line(raw).is_some() {
            process.crash_report.get_or_insert_default();
        }
        if let Some(report) = &mut process.crash_report {
            report.push(line.text.to_owned());
        }
        if line.text.is_empty() {
            return;
        }
        let source = if line.from_child && server.has_listened {
            "child: "
        } else {
            ""
        };
        context.effects.push(Effect::Log {
            text: format!("{source}{}", addresses::with_names(plan, line.text)),
            hashed: process.crash_report.is_none(),
        });
        let event = match server.party {
            _ if !line.is_notice || process.crash_report.is_some() => None,
            InstanceId::Node(node) => {
                process.status_is_stale |= self.in_run;
                process.sampling.has_logged = self.in_run;
                let fact = log::node_event(plan, node, line.text);
                (fact.and_then(|fact| process.monitor.read(plan, fact)))
                    .map(|note| Event::Node(node, note))
            }
            InstanceId::Sentinel(by) => {
                log::sentinel_event(plan, by, line.text).map(|(what, about)| {
                    let announced = line
                        .text
                        .strip_prefix("+new-epoch ")
                        .and_then(|epoch| epoch.parse().ok());
                    process.epoch = announced.unwrap_or(process.epoch);
                    Event::Sentinel {
                        by,
                        what,
                        about,
                        epoch: process.epoch,
                    }
                })
            }
        };
        context.effects.extend(event.map(Effect::Record));
    }

    /// Handles a reply to the observer.
    fn handle_observer_reply(
        &mut self,
        index: usize,
        query: StatusQueryKind,
        reply: Resp,
        asked_offset: bool,
        turn: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) {
        let server = &mut self.servers[index];
        let (InstanceId::Node(node), Some(process)) = (server.party, &mut server.process) else {
            return;
        };
        match query {
            // A reply that a pause has delayed may come after other writes, and is no lower bound.
            StatusQueryKind::Offset => {
                if let Resp::Array(fields) = reply
                    && let [_, Resp::Int(offset), ..] = fields[..]
                    && asked_offset
                {
                    self.ledger.advance(node, offset.unsigned_abs());
                }
            }
            StatusQueryKind::Status { last } => {
                process.status_text += &reply.text().unwrap_or_default();
                if last
                    && let Some(status) = NodeStatus::parse(
                        &self.plan,
                        node,
                        &std::mem::take(&mut process.status_text),
                    )
                {
                    turn.statuses
                        .extend((!status.loading).then(|| status.clone()));
                    let notes =
                        process
                            .monitor
                            .update(&self.plan, node, status.clone(), &mut self.ids);
                    let events = notes.into_iter().map(|note| Event::Node(node, note));
                    context.effects.extend(events.map(Effect::Record));
                    self.watch_status(node, &status);
                    if !status.loading {
                        self.probe_promised_writes(index, status.belief.role);
                    }
                }
            }
            StatusQueryKind::WaitProbe(wait) => self.waits[wait].answer(node, &reply),
            StatusQueryKind::BlockedClients => self.confirm_pops(index, node, &reply, context),
            StatusQueryKind::ReplicaOffset => process.sampling.offset = status::role_offset(&reply),
            StatusQueryKind::Snapshot { last } => self.receive_snapshot(node, reply, last, context),
            StatusQueryKind::PromisedWrite(key, write) => {
                self.judge_promised_write(index, key, write, &reply);
            }
            StatusQueryKind::Ignored => {}
            StatusQueryKind::Other => process.replies.push(reply),
        }
    }

    /// Handles the output that had to wait for the server's new state.
    fn flush_deferred(
        &mut self,
        index: usize,
        was_primary: bool,
        turn: &mut DeferredServerOutput,
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        // A write belongs before a demotion in the same turn, and after a promotion.
        if !was_primary {
            self.update_ledger(index, turn, context);
        }
        for (command, reply) in std::mem::take(&mut turn.operator_replies) {
            self.handle_operator_reply(index, command, &reply, context);
        }
        let (first_network_effect, mut read) = (context.effects.len(), Vec::new());
        for output in std::mem::take(&mut turn.sockets) {
            let handled = self.socket_output(index, output, replies, &mut read, context);
            handled.map_err(|why| {
                self.servers[index].failure(&format!("broke the protocol: {why}"))
            })?;
        }
        for reply in std::mem::take(&mut turn.exercise_replies) {
            self.handle_exercise_reply(index, reply, context);
        }
        self.update_ledger(index, turn, context);
        let InstanceId::Node(node) = self.servers[index].party else {
            return Ok(());
        };
        let commands = std::mem::take(&mut replies.released);
        let released = (commands > 0).then_some(ServerEvent::Released { commands });
        let notes = released.into_iter().chain(replies.notes.drain(..));
        let events = notes.map(|note| Effect::Record(Event::Node(node, note)));
        context
            .effects
            .splice(first_network_effect..first_network_effect, events);
        if self.running(index).machine.is_polling() {
            for socket in read {
                context
                    .effects
                    .extend(self.postponed(node, socket, replies.beliefs[1]));
            }
        }
        Ok(())
    }

    /// Tells the ledger of the turn's statuses.
    fn update_ledger(
        &mut self,
        index: usize,
        turn: &mut DeferredServerOutput,
        context: &Context<'_>,
    ) {
        if let InstanceId::Node(node) = self.servers[index].party {
            for status in turn.statuses.drain(..) {
                if let Some(cluster) = &self.plan.cluster
                    && lost_slots_lose_writes(&self.plan)
                {
                    self.ledger
                        .observe_slots(context.now, node, &status, cluster.keys_per_tag);
                }
                self.ledger.observe(context.now, node, &status);
            }
        }
    }

    fn socket_output(
        &mut self,
        index: usize,
        output: KernelOutput,
        replies: &mut DecodedReplyBatch,
        read: &mut Vec<FileId>,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        match output {
            KernelOutput::Listening { port, up } => {
                self.servers[index].has_listened = true;
                let host = self.hosts(index).find(|(_, own)| *own == port);
                context
                    .effects
                    .extend(host.map(|(host, _)| Effect::Listen(host, up)));
            }
            KernelOutput::Connect { socket, to } => self.dial(socket, to, context.effects),
            KernelOutput::Wrote { socket, bytes, .. } if self.clients.contains_key(&socket) => {
                self.client_output(socket, &bytes, replies, context)?;
                self.watch_pop(socket);
            }
            KernelOutput::Wrote {
                socket,
                bytes,
                nodelay,
            } => self.send_on_link(socket, &bytes, nodelay, context.effects),
            KernelOutput::Read { socket, count } => match self.clients.get_mut(&socket) {
                Some(connection) => {
                    connection.unread = connection.unread.saturating_sub(count);
                    read.push(socket);
                    self.watch_pop(socket);
                }
                None => self.read_on_link(socket, count, context.effects),
            },
            KernelOutput::Keepalive(socket, options) => {
                context
                    .effects
                    .push(Effect::Keepalive(socket.0.into(), options));
            }
            KernelOutput::HalfClosed(socket) => self.half_close_link(socket, context.effects),
            KernelOutput::Reset(socket) => context.effects.push(Effect::Abort(socket.0.into())),
            KernelOutput::Closed(socket) => {
                if let Some(connection) = self.clients.remove(&socket) {
                    self.running(index).open_writes -= connection.open_writes();
                }
                self.drop_link(socket);
                context.effects.push(Effect::Close(socket.0.into()));
            }
            KernelOutput::Disk(event) => self.mark_aof_append(index, &event),
            KernelOutput::Log(_)
            | KernelOutput::Received { .. }
            | KernelOutput::Renamed
            | KernelOutput::Exited { .. } => {}
        }
        Ok(())
    }

    /// Records a node's reply to a command that the model knows.
    pub(super) fn operator_reply(
        &mut self,
        index: usize,
        command: CommandKind,
        frame: &Resp,
        context: &mut Context<'_>,
    ) {
        let server = &self.servers[index];
        let (InstanceId::Node(node), Some(process)) = (server.party, &server.process) else {
            return;
        };
        let reply = translate(
            &self.plan,
            command,
            frame,
            process.monitor.belief(),
            context,
        )
        .unwrap_or(Reply::Ok);
        if let (Reply::Error(ErrorKind::Other), Resp::Error(error)) = (reply, frame) {
            let text = format!(
                "(the reply to the operator's {} is -{error})",
                command.name()
            );
            context.effects.push(Effect::Log { text, hashed: true });
        }
        let status = process.monitor.status.as_ref();
        let event = ServerEvent::Operator {
            command,
            reply,
            claim: status.and_then(|status| status.claim(node)),
        };
        context
            .effects
            .push(Effect::Record(Event::Node(node, event)));
    }

    fn crashed(&self, index: usize, what: &str, report: Option<Vec<String>>) -> Effect {
        let why = match report.map(|report| self.servers[index].crash_summary(&report)) {
            Some(summary) if !summary.is_empty() => {
                format!(
                    "{what} Its crash report says: {summary} `rebound replay --kind log` prints all of it."
                )
            }
            Some(_) => format!("{what} The story has its crash report."),
            None => format!("{what} Its log ends: {}", self.servers[index].log_tail()),
        };
        Effect::Crashed(why)
    }

    /// Handles the end of a server's own process.
    fn handle_exit(
        &mut self,
        index: usize,
        exit: ProcessExit,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let process = self.running(index);
        let (report, lagging) = (
            process.crash_report.take(),
            process.monitor.lagging_replicas,
        );
        let server = &self.servers[index];
        if !self.in_run || !server.has_listened {
            let summary = report.map(|report| server.crash_summary(&report));
            return Err(match summary {
                Some(summary) => server.failure(&format!("crashed at start-up: {summary}")),
                None => server.failure_with_log(&format!("{exit} at start-up")),
            });
        }
        if self.excuse_exit(index, exit, report.as_deref(), context) {
            context.effects.push(Effect::Exited(false));
            return Ok(());
        }
        let server = &self.servers[index];
        let orderly = exit == ProcessExit::Code(0) && report.is_none();
        if !orderly {
            let what = format!("{} {exit}.", server.name);
            context.effects.push(self.crashed(index, &what, report));
        } else if let InstanceId::Node(node) = server.party {
            let note = ServerEvent::Process(ProcessEvent::ShutsDown { lagging });
            context
                .effects
                .push(Effect::Record(Event::Node(node, note)));
        }
        context.effects.push(Effect::Exited(orderly));
        Ok(())
    }
}

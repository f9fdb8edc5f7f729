//! One event-loop iteration of a real server: running it, observing it, and routing its output.
//!
//! Observation uses only the server's own commands, on a loopback connection. Any change of role,
//! link or failover state writes a log line, so after a turn that has logged, the server runs one
//! more iteration at the same virtual instant to answer `INFO`. Triggers therefore fire before the
//! turn's output reaches the network. The warm-up has no triggers, and polls the status instead.

mod delays;

use rebound_engine::{Duration, Time};
use rebound_kernel::{EmulatedKernel, FileId, KernelError, KernelOutput, ProcessExit};
use rebound_sim::real::reshard::{ReshardReply, ReshardRequest, ReshardingId};
use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::scenario::{Plan, Trigger};
use rebound_sim::text::mask_secrets;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{ProcessEvent, ServerEvent, WriteDuplicateStatus};

use super::checks::Checks;
use super::checks::exchanges::ExchangeConnection;
use super::checks::surplus_replies::{ReplyRecipient, SurplusOutput};
use super::exercise::{ExerciseReply, ExerciseState};
use super::launch::{RealServerInstance, RealServers};
use super::observe::status::NodeStatus;
use super::observe::{ObserverQuery, Observers, ProcessObserver};
use super::relay::{
    DecodedReplyBatch, OperatorCommand, OperatorConnectionId, OperatorConnections, Relay,
    ReplyOutcome, reshard,
};
use crate::addresses;
use crate::hosted::observe::annotations;
use crate::reply::Resp;
use crate::server_log::LogLine;

/// The most extra iterations in one turn. Opening the observer's connection takes one.
const MAX_OBSERVATIONS: usize = 4;

/// The output of a turn that is handled only once the server's new state is known.
#[derive(Default)]
struct DeferredServerOutput {
    /// The output for the network, and the changes to the disk in their order with it.
    network: Vec<KernelOutput>,
    statuses: Vec<NodeStatus>,
    operator_replies: Vec<(OperatorCommand, Resp)>,
    /// The reshardings whose connections the server has closed.
    closed_reshardings: Vec<ReshardingId>,
    exercise_replies: Vec<ExerciseReply>,
    /// The connections that the server has closed after those replies.
    closed: Vec<ExchangeConnection>,
    /// All sockets that it has closed.
    closed_sockets: Vec<FileId>,
    surplus_replies: Vec<SurplusOutput>,
    /// The conditions that were met. Each has suspended the thread that met it.
    conditions: Vec<u16>,
    exit: Option<ProcessExit>,
}

impl DeferredServerOutput {
    /// Returns whether the server must not run again in this turn.
    fn has_stopped(&self) -> bool {
        self.exit.is_some() || !self.conditions.is_empty()
    }
}

fn written_socket(output: &KernelOutput) -> Option<FileId> {
    let KernelOutput::Wrote { socket, .. } = *output else {
        return None;
    };
    Some(socket)
}

/// The parts of a deployment that one turn of the server at `index` uses.
pub(super) struct Turn<'a> {
    pub(super) plan: &'a Plan,
    pub(super) index: usize,
    pub(super) servers: &'a mut RealServers,
    pub(super) observers: &'a mut Observers,
    pub(super) relay: &'a mut Relay,
    pub(super) operator: &'a mut OperatorConnections,
    pub(super) checks: &'a mut Checks,
    pub(super) exercise: &'a mut ExerciseState,
}

impl Turn<'_> {
    fn server(&mut self) -> &mut RealServerInstance {
        &mut self.servers[self.index]
    }

    fn observer(&mut self) -> &mut ProcessObserver {
        &mut self.observers[self.index]
    }

    /// Returns the process's kernel with its observer and the operator's connection.
    fn process(
        &mut self,
    ) -> (
        &mut EmulatedKernel,
        &mut ProcessObserver,
        &mut OperatorConnections,
    ) {
        let kernel = self.servers[self.index]
            .kernel_mut()
            .expect("a turn needs a process");
        (kernel, &mut self.observers[self.index], self.operator)
    }

    fn kernel(&mut self) -> &mut EmulatedKernel {
        self.process().0
    }

    /// Returns whether the server would answer a new query of the observer in its next iteration.
    fn can_be_asked(&mut self) -> bool {
        self.observer().is_idle() && self.server().is_polling()
    }

    fn protocol_failure(&self, why: &str) -> ServerError {
        self.servers[self.index].server_error(&format!("broke the protocol: {why}"))
    }

    /// Runs the turn and returns its virtual duration.
    pub(super) fn run(mut self, context: &mut Context<'_>) -> Result<Duration, ServerError> {
        if !self.server().is_running() {
            return Ok(Duration::ZERO);
        }

        let index = self.index;
        self.observer().connection.begin_turn(context.now);
        self.operator.begin_turn(context.now);
        self.send_exercise_batches(context.now);

        let before = self.observer().replication_status();
        let was_primary = self.observer().is_primary();
        let start = self
            .servers
            .clock
            .kernel_time(context.now)
            .max(self.kernel().now());

        // The kernel reports the observer first, so the offset is that before this turn's writes.
        // An ambiguous write is a real client's request whose reply does not say whether it wrote.
        // The change count, `rdb_changes_since_last_save`, decides that.
        let counts_changes =
            self.relay.has_ambiguous_writes(index) || self.checks.awaits_change_count(index);
        let has_writes = counts_changes || self.relay.clients.has_open_writes(index);
        let asks_offset = was_primary && has_writes && self.can_be_asked();
        if asks_offset {
            self.observer().send(&["ROLE"], ObserverQuery::Offset);
        }
        if !was_primary || !counts_changes {
            self.checks.forget_change_count(index);
        } else if asks_offset {
            self.request_change_count();
        }

        let mut deferred = DeferredServerOutput::default();
        self.run_iteration(asks_offset, &mut deferred, context)?;
        self.observe(&mut deferred, context)?;

        let mut replies = DecodedReplyBatch::new(before, self.observer().replication_status());
        self.flush(was_primary, &mut deferred, &mut replies, context)?;
        // Only now has the relay seen which pops the server has read without answering them.
        if !deferred.has_stopped()
            && self.relay.clients.has_waiting_pops(index)
            && self.can_be_asked()
        {
            self.observer()
                .send(&["INFO", "clients"], ObserverQuery::BlockedClients);
            self.run_iteration(false, &mut deferred, context)?;
            self.flush(was_primary, &mut deferred, &mut replies, context)?;
        }
        if !deferred.has_stopped() && self.checks.awaits_change_count(index) && self.can_be_asked()
        {
            self.request_change_count();
            self.run_iteration(false, &mut deferred, context)?;
            self.flush(was_primary, &mut deferred, &mut replies, context)?;
        }

        if let Some(external) = &mut context.external {
            external.end_server_turn(replies.replicated());
        }
        self.checks.surplus_replies[index].add_turn(
            context.now,
            deferred.surplus_replies,
            &deferred.closed_sockets,
        );
        self.checks.end_turn(self.servers, index, context);
        self.exercise
            .end_turn(self.servers, self.observers, index, context);

        // A loop that reads the clock advances it by an amount that depends on the real processor.
        let computed = if matches!(deferred.exit, Some(ProcessExit::Spun(_))) {
            Duration::ZERO
        } else {
            self.kernel().now().since(start)
        };
        let config = &self.server().config;
        let duration = config.turn_time + config.service_time.times(replies.count) + computed;

        for condition in deferred.conditions {
            context
                .effects
                .push(Effect::Trigger(Trigger::Real(condition)));
        }
        if let Some(exit) = deferred.exit {
            self.handle_exit(exit, context)?;
        }
        Ok(duration)
    }

    /// Sends the batches of `exercise` that are due, and records their commands for the checks.
    fn send_exercise_batches(&mut self, now: Time) {
        let index = self.index;
        self.exercise
            .begin_turn(self.servers, self.observers, index, now);
        for (connection, database, words) in self.exercise.clients_mut(index).newly_sent.drain(..) {
            let connection = ExchangeConnection::Exercise(connection);
            let exchanges = &mut self.checks.exchanges;
            exchanges.blocked[index].select(connection, database);
            exchanges.on_sent(self.servers, index, connection, &words, now);
        }
    }

    fn request_change_count(&mut self) {
        self.observer()
            .send(&["INFO", "persistence"], ObserverQuery::ChangeCount);
    }

    /// Runs the extra iterations in which the server answers the observer.
    fn observe(
        &mut self,
        deferred: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        for round in 1..=MAX_OBSERVATIONS {
            if deferred.has_stopped() {
                break;
            }

            let plan = self.plan;
            let index = self.index;
            let (kernel, observer, _) = self.process();
            let has_query = observer.request_status(plan, kernel) || {
                let is_exercised = self.exercise.is_running(index);
                // The last round is kept for the status, which the iteration before may have changed.
                round < MAX_OBSERVATIONS
                    && self.checks.sample_data(
                        self.servers,
                        self.observers,
                        index,
                        is_exercised,
                        context.now,
                    )
            };
            if !has_query {
                break;
            }

            // A server that resumes from a stop could not be asked at the start of the turn, and
            // reads its waiting clients only now.
            if self.observer().is_primary()
                && self.relay.has_ambiguous_writes(index)
                && !self.checks.has_change_count(index)
            {
                self.request_change_count();
            }
            self.run_iteration(false, deferred, context)?;
        }
        Ok(())
    }

    /// Runs one iteration of the event loop. Handles the log and the observer's replies at once.
    fn run_iteration(
        &mut self,
        asked_offset: bool,
        deferred: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let index = self.index;
        let clock = self.servers.clock;
        let (kernel, observer, operator) = self.process();
        operator.flush(&mut kernel.files);
        observer.flush(&mut kernel.files);
        kernel.files.priority_socket = observer.connection.socket;

        let server = &mut self.servers[index];
        let observer = &self.observers[index];
        let result = delays::run_kernel(
            self.plan,
            server,
            observer,
            clock,
            &mut deferred.conditions,
            context,
        );

        let mut outputs = std::mem::take(&mut self.kernel().files.output);
        self.checks
            .begin_iteration(self.servers, index, context.now);
        for output in outputs.drain(..) {
            let output = self.relay.close_if_client_sees_end(self.servers, output);
            self.checks
                .judge_output(self.servers, self.relay, index, &output, context);
            if let KernelOutput::Closed(socket) = output {
                deferred.closed_sockets.push(socket);
            }

            let written = written_socket(&output);
            self.route_output(output, asked_offset, deferred, context)
                .map_err(|why| self.protocol_failure(&why))?;
            let surplus = written.and_then(|socket| self.take_surplus(socket));
            deferred.surplus_replies.extend(surplus);
        }
        self.checks
            .end_iteration(self.servers, self.observers, index, context.effects);

        match result {
            // A crash handler may do anything, and the crash is what the user wants to hear about.
            Err(_) if self.server().is_crashing() => deferred.exit = Some(ProcessExit::Unknown),
            Err(KernelError::Spinning(seconds))
                if clock.in_scenario() && self.server().has_listened =>
            {
                deferred.exit = Some(ProcessExit::Spun(seconds));
            }
            Err(error) => return Err(self.server().kernel_failure(&error)),
            Ok(()) => {}
        }

        let (kernel, _, operator) = self.process();
        // The list keeps its capacity for the next iteration.
        outputs.append(&mut kernel.files.output);
        kernel.files.output = outputs;
        // Commands that waited for the server to listen make it ready for another turn.
        operator.flush(&mut kernel.files);
        Ok(())
    }

    /// Returns a reply without a request, if the owner of `socket` has just read one.
    fn take_surplus(&mut self, socket: FileId) -> Option<SurplusOutput> {
        let (recipient, reply) = if self.observer().connection.socket == Some(socket) {
            (
                ReplyRecipient::Observer,
                self.observer().connection.take_surplus()?,
            )
        } else if let Some((number, reply)) = self.operator.take_surplus(socket) {
            (ReplyRecipient::Operator(number), reply)
        } else if let Some((client, reply)) = self.relay.clients.take_surplus(socket) {
            (ReplyRecipient::Client(client), reply)
        } else {
            let clients = self.exercise.clients_mut(self.index);
            (ReplyRecipient::Exercise, clients.take_surplus(socket)?)
        };

        Some(SurplusOutput {
            socket,
            recipient,
            reply,
        })
    }

    /// Passes one output of the kernel to the owner of its socket. What must wait for the server's
    /// new state goes to `deferred`.
    fn route_output(
        &mut self,
        output: KernelOutput,
        asked_offset: bool,
        deferred: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        let observer = self.observer().connection.socket;
        let exercise = self.exercise.clients_mut(self.index);
        match output {
            KernelOutput::Log(line) => self.handle_log_line(&line, context),
            // A cluster node can change its view without logging, but then it saves `nodes.conf`.
            KernelOutput::Renamed if self.servers.clock.in_scenario() => {
                self.observer().mark_stale()
            }
            KernelOutput::Renamed
            | KernelOutput::Received { .. }
            | KernelOutput::DnsQuery { .. } => {}
            KernelOutput::Wrote { socket, bytes, .. } if Some(socket) == observer => {
                self.kernel().files.acknowledge(socket, bytes.len());
                for (query, reply) in self.observer().connection.receive(&bytes)? {
                    self.handle_observer_reply(query, reply, asked_offset, deferred, context);
                }
            }
            KernelOutput::Wrote { socket, bytes, .. } if self.operator.owns(socket) => {
                self.kernel().files.acknowledge(socket, bytes.len());
                let replies = self.operator.receive(socket, &bytes)?;
                // A command on the operator's connection 0 may have changed the node's state. The
                // others stand for clients, and a status after each reply would double their cost.
                let changes_state = |command: &OperatorCommand| match command.resharding() {
                    Some((_, request)) => matches!(
                        request,
                        ReshardRequest::SetSlot(..) | ReshardRequest::Migrate(..)
                    ),
                    None => command.connection == 0,
                };
                if replies.iter().all(|(command, _)| changes_state(command)) {
                    self.observer().mark_stale();
                }
                deferred.operator_replies.extend(replies);
            }
            KernelOutput::Wrote { socket, bytes, .. } if exercise.owns(socket) => {
                deferred
                    .exercise_replies
                    .extend(exercise.receive(socket, &bytes)?);
                self.kernel().files.acknowledge(socket, bytes.len());
            }
            KernelOutput::Closed(socket) if exercise.owns(socket) => {
                if let Some(connection) = exercise.close(socket) {
                    deferred
                        .closed
                        .push(ExchangeConnection::Exercise(connection));
                }
            }
            KernelOutput::Closed(socket) if Some(socket) == observer => {
                self.checks.observer_disconnected(self.index);
                self.observer().disconnect(context.now);
            }
            KernelOutput::Closed(socket) if self.operator.owns(socket) => {
                if let Some(connection) = self.operator.disconnect(socket, context.now) {
                    if let OperatorConnectionId::Reshard(id) = connection {
                        deferred.closed_reshardings.push(id);
                    }
                    let number = connection.for_checks();
                    self.checks.operator_disconnected(self.index, number);
                    deferred.closed.push(ExchangeConnection::Operator(number));
                }
            }
            KernelOutput::Exited { child: false, exit } => deferred.exit = Some(exit),
            KernelOutput::Exited { child: true, exit } => {
                // `SIGKILL` and `SIGUSR1` are how a server cancels a child.
                let is_fatal =
                    matches!(exit, ProcessExit::Signal(..9 | 11..) | ProcessExit::Unknown);
                // A sanitizer reports an error and then exits with a code.
                let report = self.server().take_crash_report();
                if is_fatal || (report.is_some() && matches!(exit, ProcessExit::Code(_))) {
                    let what = format!("A child process of {} {exit}.", self.server().quoted_name);
                    context
                        .effects
                        .push(self.server().crash_effect(&what, exit, report));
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
                deferred.network.push(output);
            }
        }
        Ok(())
    }

    /// Adds a line to the server's log and to the trace, unless it is folded.
    fn show_log_line(&mut self, raw: &str, line: LogLine<'_>, context: &mut Context<'_>) {
        let server = &mut self.servers[self.index];
        if server.fold_log_line(context.now, raw, line) {
            return;
        }
        if let Some(text) = server.note_folded_lines() {
            context.effects.push(Effect::Log { text, hashed: true });
        }
        server.append_to_log(raw, line);
        if line.text.is_empty() {
            return;
        }
        let source = if line.from_child && server.has_listened {
            "child: "
        } else {
            ""
        };
        let text = format!("{source}{}", mask_secrets(line.text));
        let annotation = annotations::of_log_line(self.plan, &text);
        if let Some(annotation) = annotation {
            context.effects.push(Effect::Annotate(annotation));
        }
        context.effects.push(Effect::Log {
            text: addresses::with_names(self.plan, &text),
            // A crash report has registers and raw memory, which can differ between two runs.
            hashed: !server.is_crashing(),
        });
    }

    fn handle_log_line(&mut self, raw: &str, context: &mut Context<'_>) {
        let line = LogLine::parse(raw);
        self.show_log_line(raw, line, context);
        if line.text.is_empty() || !line.is_notice || self.servers[self.index].is_crashing() {
            return;
        }
        let observer = &mut self.observers[self.index];
        if self.servers.clock.in_scenario() {
            observer.mark_stale();
            self.checks.on_log_line(self.index);
        }
        let event = observer.read_log_line(self.plan, self.servers, line.text);
        if let Some(event) = event {
            context.effects.push(Effect::Record(event));
        }
    }

    /// Handles a node's reply to a query of its observer.
    fn handle_observer_reply(
        &mut self,
        query: ObserverQuery,
        reply: Resp,
        asked_offset: bool,
        deferred: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) {
        let Some(node) = self.server().node() else {
            return;
        };

        match query {
            // A reply that a pause has delayed may come after other writes, and is no lower bound.
            ObserverQuery::Offset => {
                if let Resp::Array(fields) = reply
                    && let [_, Resp::Int(offset), ..] = fields[..]
                    && asked_offset
                {
                    self.checks
                        .record_primary_offset(node, offset.unsigned_abs());
                }
            }
            ObserverQuery::Status { last } => {
                if last && self.plan.cluster.is_some() {
                    let incarnation = self.servers[self.index].incarnation;
                    let table = reply.text().unwrap_or_default();
                    self.servers.cluster_ids.learn(node, incarnation, &table);

                    // The table shows when unanswered PINGs were sent, which starts failure timers.
                    let time_zero =
                        self.servers[self.index].wall_clock(self.servers.clock, Time::ZERO);
                    let pings =
                        annotations::of_node_table(&table, &self.servers.cluster_ids, time_zero);
                    context.effects.extend(pings.map(Effect::Annotate));
                }

                let ids = &self.servers.cluster_ids;
                if let Some(status) =
                    self.observers
                        .receive_status(ids, node, &reply, last, context.effects)
                {
                    self.checks
                        .on_status(self.servers, self.observers, node, &status);
                    if !status.loading {
                        deferred.statuses.push(status);
                    }
                }
            }
            ObserverQuery::BlockedClients => {
                let info = reply.text().unwrap_or_default();
                let replication = self.observer().replication_status();
                let others = self.exercise.clients_mut(self.index).count_blocked();
                for event in self
                    .relay
                    .clients
                    .confirm_pops(self.index, &info, others, replication)
                {
                    context
                        .effects
                        .push(Effect::Record(Event::Node(node, event)));
                }
            }
            ObserverQuery::WaitProbe(_)
            | ObserverQuery::AwaitedKey(_)
            | ObserverQuery::ChangeCount
            | ObserverQuery::ReplicaOffset
            | ObserverQuery::Snapshot { .. }
            | ObserverQuery::RecoveredData { .. }
            | ObserverQuery::PromisedWrite(..) => {
                self.checks.on_observer_reply(
                    self.servers,
                    self.observers,
                    node,
                    query,
                    reply,
                    context,
                );
            }
            ObserverQuery::Ignored => {}
            ObserverQuery::Other => self.observer().replies.push(reply),
        }
    }

    /// Handles the output that had to wait for the server's new state.
    fn flush(
        &mut self,
        was_primary: bool,
        deferred: &mut DeferredServerOutput,
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let index = self.index;
        // A write belongs before a demotion in the same turn, and after a promotion.
        if !was_primary {
            self.place_node(deferred, context);
        }
        self.handle_operator_replies(deferred, context);

        let first_network_effect = context.effects.len();
        let mut events = Vec::new();
        let mut read_sockets = Vec::new();
        for output in deferred.network.drain(..) {
            let written = written_socket(&output);
            if let KernelOutput::Disk(event) = &output {
                self.checks
                    .disk_changed(&self.servers[index], &self.observers[index], event);
            } else if let KernelOutput::Read { socket, .. } = output {
                read_sockets.push(socket);
            }
            (self.relay.send_output(
                self.servers,
                self.observers,
                index,
                output,
                replies,
                context,
            ))
            .map_err(|why| self.protocol_failure(&why))?;
            self.judge_replies(replies, &mut events, context);
            let surplus = written.and_then(|socket| self.take_surplus(socket));
            deferred.surplus_replies.extend(surplus);
        }

        for reply in deferred.exercise_replies.drain(..) {
            self.exercise.handle_reply(
                self.servers,
                self.observers,
                self.checks,
                index,
                reply,
                context,
            );
        }
        for connection in deferred.closed.drain(..) {
            self.checks.exchanges.on_closed(index, connection);
        }
        self.place_node(deferred, context);

        let Some(node) = self.server().node() else {
            return Ok(());
        };
        let record = |event| Effect::Record(Event::Node(node, event));
        // The trace shows a command's verdict before the reply that carries it.
        let events = replies.take_released().into_iter().chain(events);
        context.effects.splice(
            first_network_effect..first_network_effect,
            events.map(record),
        );

        // A server that has stopped within an iteration may still answer what it has read.
        if self.server().is_polling() {
            let [_, after] = replies.replication;
            let postponed = read_sockets
                .into_iter()
                .filter_map(|socket| self.relay.clients.postpone(socket, after));
            context.effects.extend(postponed.map(record));
        }
        Ok(())
    }

    /// Records the deferred replies to the operator, and passes them to the checks.
    fn handle_operator_replies(
        &mut self,
        deferred: &mut DeferredServerOutput,
        context: &mut Context<'_>,
    ) {
        let index = self.index;
        let id = self.server().id;
        let node = self.server().node();
        for (command, reply) in deferred.operator_replies.drain(..) {
            self.checks.exchanges.on_reply(
                self.servers,
                self.observers,
                index,
                ExchangeConnection::Operator(command.connection),
                &reply,
                context,
            );

            let annotations = self.operator.annotate(&command, &reply);
            context.effects.extend(annotations);
            command.record_reply(self.plan, id, &self.observers[index], &reply, context);

            if let Some(node) = node {
                self.checks.on_operator_reply(
                    self.servers,
                    self.observers,
                    node,
                    &command,
                    &reply,
                    context,
                );
            }

            if let Some((resharding, request)) = command.resharding() {
                if let ReshardRequest::ListKeys(_) = request {
                    self.operator
                        .listed_keys
                        .insert(resharding, reshard::listed_keys(&reply));
                }
                let reply =
                    reshard::decode_reply(self.plan, &self.servers.cluster_ids, request, &reply);
                context
                    .effects
                    .push(Effect::ReshardReply(resharding, reply));
            }
        }

        for resharding in deferred.closed_reshardings.drain(..) {
            context
                .effects
                .push(Effect::ReshardReply(resharding, ReshardReply::Closed));
        }
    }

    /// Tells the checks of the writes in a node's latest replies, and collects the replies' events.
    fn judge_replies(
        &mut self,
        replies: &mut DecodedReplyBatch,
        events: &mut Vec<ServerEvent>,
        context: &mut Context<'_>,
    ) {
        let node = self.server().node();
        let replication = replies.replication;
        for outcome in replies.drain_outcomes() {
            match (outcome, node) {
                (_, None) => {}
                (ReplyOutcome::Event(event), Some(_)) => events.push(event),
                (ReplyOutcome::ExternalRequest(call, write), Some(node)) => {
                    self.checks
                        .external_request_answered(node, call, write, context);
                }
                (ReplyOutcome::Executed(peer, op), Some(node)) => {
                    let duplicate = self.checks.write_acknowledged(
                        self.servers,
                        self.observers,
                        node,
                        op,
                        replication,
                        context.now,
                    );
                    if let WriteDuplicateStatus::Again { changed } = duplicate
                        && let Some(write) = op.write()
                    {
                        events.push(ServerEvent::Repeated {
                            peer,
                            write,
                            changed,
                        });
                    }
                }
            }
        }
    }

    /// Places the node in its replication history by the statuses that have not been used for that.
    fn place_node(&mut self, deferred: &mut DeferredServerOutput, context: &Context<'_>) {
        if let Some(node) = self.server().node() {
            for status in deferred.statuses.drain(..) {
                self.checks.place_node(node, &status, context.now);
            }
        }
    }

    /// Handles the end of a server's own process.
    fn handle_exit(
        &mut self,
        exit: ProcessExit,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let in_scenario = self.servers.clock.in_scenario();
        let server = &mut self.servers[self.index];
        let observer = &self.observers[self.index];
        let report = server.take_crash_report();
        if !in_scenario || !server.has_listened {
            let summary = report.map(|report| server.crash_summary(&report));
            return Err(match summary {
                Some(summary) => server.server_error(&format!("crashed at start-up: {summary}")),
                None => server.failure_with_log(&format!("{exit} at start-up")),
            });
        }

        let is_loading_strictly = observer.status().is_none_or(|status| status.loading)
            && !self.checks.durability.loads_truncated_aof(self.index);
        // Valkey documents some exits after a disk fault, and those are not crashes.
        if server.excuse_exit(
            exit,
            report.as_deref(),
            is_loading_strictly,
            context.effects,
        ) {
            context.effects.push(Effect::Exited(false));
            return Ok(());
        }

        let orderly = exit == ProcessExit::Code(0) && report.is_none();
        if !orderly {
            let what = format!("{} {exit}.", server.quoted_name);
            context
                .effects
                .push(server.crash_effect(&what, exit, report));
        } else if let Some(node) = server.node() {
            let lagging = observer.state.lagging_replicas;
            let event = ServerEvent::Process(ProcessEvent::ShutsDown { lagging });
            context
                .effects
                .push(Effect::Record(Event::Node(node, event)));
        }
        context.effects.push(Effect::Exited(orderly));
        Ok(())
    }
}

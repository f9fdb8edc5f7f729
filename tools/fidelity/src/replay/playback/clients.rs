//! Replays the recorded client commands against the model's servers.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_harness::{ClientHandle, Harness};
use rebound_sim::valkey::{CommandKind, NodeId, Reply};

use super::{RedirectResendTiming, ReplayPlan, ReplayedClientTiming};
use crate::replay::clients::RedirectReply;
use crate::replay::replies;
use crate::replay::time_map::RecordedToModelTimeMap;

/// The time that recorded clients wait after a failure before they try the next node.
const AFTER_FAILURE: Duration = Duration::millis(20);

/// The turnaround of a client that follows a redirect immediately.
const IMMEDIATE_TURNAROUND: Duration = Duration::micros(300);

/// Limit on a command's redirects in the model, in addition to four times the recorded number. By
/// then the two sides differ anyway, and a redirect loop would never end.
const MAX_REDIRECTS: u32 = 1_000;
/// More redirects than any recorded command had. A larger count means that the recording is
/// damaged.
const MAX_PLAUSIBLE_REDIRECTS: u32 = 10_000;

/// The replies to one command in the model.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplayedCommandReplies {
    pub redirects: Vec<RedirectReply>,
    /// The number of failed attempts.
    pub failures: u32,
    /// The time of the last attempt.
    pub sent: Time,
    /// The node, time and text of the final reply.
    pub answer: Option<(NodeId, Time, String)>,
}

/// The replies on one probe connection in the model.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RawClientReplies {
    /// The time and text of each item, and whether it is a reply and not a Pub/Sub message.
    pub received: Vec<(Time, String, bool)>,
    /// The time at which the server closed the connection.
    pub closed: Option<Time>,
}

/// A scheduled client action. The first field is the index of the command or probe.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ScheduledClientAction {
    /// Sends a command to this node.
    Issue(usize, NodeId),
    /// Opens a probe's connection.
    Connect(usize),
    /// Sends a probe's next command.
    SendNext(usize),
    /// Closes a probe's connection.
    Leave(usize),
}

/// The command or probe that a connection belongs to.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum ReplayConnectionPurpose {
    /// A command's index, and the number of replies to setup commands that are still due.
    Op(usize, usize),
    Probe(usize),
}

#[derive(Clone, Default)]
struct RawClientReplayState {
    client: Option<ClientHandle>,
    sent_count: usize,
    answers: usize,
}

pub(super) struct ClientReplayer<'a> {
    plan: &'a ReplayPlan,
    time_map: &'a RecordedToModelTimeMap,
    shift: ReplayedClientTiming,
    tasks: BTreeSet<(Time, ScheduledClientAction)>,
    owners: BTreeMap<ClientHandle, (ReplayConnectionPurpose, NodeId)>,
    probe_states: Vec<RawClientReplayState>,
    /// Clients whose connection the server closed after replying. Recorded clients reuse their
    /// connection for the next command.
    lost: BTreeMap<&'a str, NodeId>,
    pub(super) ops: Vec<ReplayedCommandReplies>,
    pub(super) probes: Vec<RawClientReplies>,
}

impl<'a> ClientReplayer<'a> {
    /// Schedules each supported command, and each raw client's connect and close, in model time.
    pub(super) fn new(
        plan: &'a ReplayPlan,
        time_map: &'a RecordedToModelTimeMap,
        shift: ReplayedClientTiming,
    ) -> ClientReplayer<'a> {
        let mut clients = ClientReplayer {
            plan,
            time_map,
            shift,
            tasks: BTreeSet::new(),
            owners: BTreeMap::new(),
            probe_states: vec![RawClientReplayState::default(); plan.clients.probes.len()],
            lost: BTreeMap::new(),
            ops: vec![ReplayedCommandReplies::default(); plan.clients.ops.len()],
            probes: vec![RawClientReplies::default(); plan.clients.probes.len()],
        };

        for (index, op) in plan.clients.ops.iter().enumerate() {
            if op.command.is_ok() {
                let issued = match shift.pace {
                    RedirectResendTiming::AsRecorded | RedirectResendTiming::AtOnce => op.issued,
                    RedirectResendTiming::Late => op.issued_late(),
                };
                let at = clients.to_model_time(issued);
                clients.schedule(at, ScheduledClientAction::Issue(index, op.start));
            }
        }

        for (index, probe) in plan.clients.probes.iter().enumerate() {
            let at = clients.to_model_time(probe.opened_at);
            clients.schedule(at, ScheduledClientAction::Connect(index));
            if let Some(left) = probe.left {
                let at = clients.to_model_time(left).max(at);
                clients.schedule(at, ScheduledClientAction::Leave(index));
            }
        }

        clients
    }

    /// Converts a recorded time to the model's, with the shift applied.
    fn to_model_time(&self, recorded: Time) -> Time {
        let at = self.time_map.to_model_time(recorded).0;
        Time(at.saturating_add_signed(self.shift.by))
    }

    fn schedule(&mut self, at: Time, action: ScheduledClientAction) {
        self.tasks.insert((at, action));
    }

    pub(super) fn next_due(&self) -> Time {
        self.tasks.first().map_or(Time::NEVER, |(at, _)| *at)
    }

    /// Runs the tasks that are due.
    pub(super) fn run_due(&mut self, harness: &mut Harness) {
        while let Some((at, task)) = self.tasks.first().copied() {
            if at > harness.now {
                return;
            }
            self.tasks.remove(&(at, task));
            match task {
                ScheduledClientAction::Issue(op, node) => self.issue(op, node, harness),
                ScheduledClientAction::Connect(probe) => {
                    let planned = &self.plan.clients.probes[probe];
                    let client = harness.try_connect(planned.node);
                    if let Some(client) = client {
                        let owner = (ReplayConnectionPurpose::Probe(probe), planned.node);
                        self.owners.insert(client, owner);
                    }
                    self.probe_states[probe].client = client;
                    self.schedule_next(probe, harness.now);
                }
                ScheduledClientAction::SendNext(probe) => self.send_next(probe, harness),
                ScheduledClientAction::Leave(probe) => {
                    if let Some(client) = self.probe_states[probe].client.take() {
                        harness.hang_up(client);
                        self.owners.remove(&client);
                    }
                }
            }
        }
    }

    fn issue(&mut self, index: usize, node: NodeId, harness: &mut Harness) {
        let op = &self.plan.clients.ops[index];
        let Ok(command) = op.command else { return };
        self.ops[index].sent = harness.now;
        let op_who = op.who.as_str();
        if self.lost.get(op_who) == Some(&node) {
            // The client notices the closed connection only by using it.
            self.lost.remove(op_who);
            self.retry_elsewhere(index, node, harness.now);
            return;
        }
        let Some(client) = harness.try_connect(node) else {
            self.retry_elsewhere(index, node, harness.now);
            return;
        };
        let preamble = op.kind.preamble();
        for setup in preamble {
            harness.submit(client, *setup);
        }
        harness.submit(client, command);
        let owner = (ReplayConnectionPurpose::Op(index, preamble.len()), node);
        self.owners.insert(client, owner);
    }

    fn retry_elsewhere(&mut self, index: usize, node: NodeId, now: Time) {
        self.ops[index].failures += 1;
        let to = self.plan.servers.next_node(node);
        self.schedule(now + AFTER_FAILURE, ScheduledClientAction::Issue(index, to));
    }

    /// Schedules a probe's next command, once it has as many replies as it had at that point of the
    /// recording.
    fn schedule_next(&mut self, index: usize, now: Time) {
        let state = &self.probe_states[index];
        let requests = &self.plan.clients.probes[index].requests;
        if let Some(send) = requests.get(state.sent_count)
            && send.after <= state.answers
        {
            let at = self.to_model_time(send.at).max(now);
            self.schedule(at, ScheduledClientAction::SendNext(index));
        }
    }

    fn send_next(&mut self, index: usize, harness: &mut Harness) {
        let state = &mut self.probe_states[index];
        let send = &self.plan.clients.probes[index].requests[state.sent_count];
        state.sent_count += 1;
        if let (Some(client), Ok(command)) = (state.client, &send.command) {
            harness.submit(client, *command);
        }
        self.schedule_next(index, harness.now);
    }

    /// Handles the replies and closes on these connections.
    pub(super) fn receive(&mut self, harness: &mut Harness, readable: &[ClientHandle]) {
        for client in readable {
            let Some((owner, node)) = self.owners.get(client).copied() else {
                continue;
            };
            let replies = harness.replies(*client);
            let open = harness.is_open(*client);
            match owner {
                ReplayConnectionPurpose::Op(index, before) => {
                    self.handle_command_replies(index, before, node, *client, &replies, harness);
                    if !open && self.owners.remove(client).is_some() {
                        self.retry_elsewhere(index, node, harness.now);
                    }
                }
                ReplayConnectionPurpose::Probe(index) => {
                    self.handle_probe_replies(index, &replies, harness.now);
                    if !open {
                        self.probes[index].closed = Some(harness.now);
                        self.probe_states[index].client = None;
                        self.owners.remove(client);
                    }
                }
            }
        }
    }

    /// Handles the replies on a command's connection, after `setup_replies` to its setup commands.
    /// A redirect schedules the next attempt, and any other reply ends the command.
    fn handle_command_replies(
        &mut self,
        index: usize,
        mut setup_replies: usize,
        node: NodeId,
        client: ClientHandle,
        replies: &[Reply],
        harness: &mut Harness,
    ) {
        for reply in replies {
            if setup_replies > 0 {
                setup_replies -= 1;
                self.owners.insert(
                    client,
                    (ReplayConnectionPurpose::Op(index, setup_replies), node),
                );
                continue;
            }

            self.owners.remove(&client);
            if !harness.is_open(client) {
                let who = &self.plan.clients.ops[index].who;
                self.lost.insert(who, node);
            }
            harness.hang_up(client);

            let text = replies::format_model_reply(reply, &self.plan.reader, &self.plan.servers);
            let received = &mut self.ops[index];
            match replies::target(&text, &self.plan.servers) {
                Some(to) => {
                    let op = &self.plan.clients.ops[index];
                    let pace = match self.shift.pace {
                        RedirectResendTiming::AtOnce => IMMEDIATE_TURNAROUND,
                        RedirectResendTiming::AsRecorded => op.pace(received.redirects.len()),
                        RedirectResendTiming::Late => op.late(received.redirects.len()),
                    };
                    received.redirects.push(RedirectReply {
                        at: harness.now,
                        by: node,
                        text,
                    });
                    let max_redirects = MAX_REDIRECTS + 4 * op.count.min(MAX_PLAUSIBLE_REDIRECTS);
                    if received.redirects.len() < max_redirects as usize {
                        self.schedule(harness.now + pace, ScheduledClientAction::Issue(index, to));
                    }
                }
                None => received.answer = Some((node, harness.now, text)),
            }
            return;
        }
    }

    fn handle_probe_replies(&mut self, index: usize, replies: &[Reply], now: Time) {
        for reply in replies {
            let answers = !matches!(reply, Reply::Published(_));
            let requests = &self.plan.clients.probes[index].requests;
            let asked = requests.get(self.probe_states[index].answers);
            let kind = asked.and_then(|send| send.command.as_ref().ok());
            let kind = kind.map_or(CommandKind::Ping, |command| command.kind());
            let text = replies::answer(reply, kind, &self.plan.reader, &self.plan.servers);
            self.probes[index].received.push((now, text, answers));
            if answers {
                let state = &mut self.probe_states[index];
                state.answers += 1;
                let next = requests.get(state.sent_count);
                // A command that did not wait for this reply is scheduled already.
                if next.is_some_and(|send| send.after == state.answers) {
                    self.schedule_next(index, now);
                }
            }
        }
    }
}

//! The failed attempts and the long waits of a client during one outage, found in its traffic.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::events::ClientOutage;
use rebound_client::{CommandOutcome, WaitReason};
use rebound_engine::{CompactSort, Duration, Time};
use rebound_net::{ConnId, ConnectFailure, HostId};
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ErrorKind, NodeId, Reply};

use super::redirects::{FollowedRedirects, RedirectLeg};
use crate::state::recording::{ClientChange, OpenCommand};
use crate::state::traffic::{IssuedCommand, PeerConnection, TrafficEvent, is_refusal};

/// The way in which an attempt failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AttemptFailure {
    /// The host refused a connection.
    Refused(HostId),
    /// The host did not answer a connection attempt in time.
    NotAccepted(HostId),
    /// The host did not answer a request in time.
    Unanswered(HostId),
    /// The connection to the host ended.
    Disconnected(HostId),
    Rejected(HostId, ErrorKind),
    /// The client did not follow this redirect.
    Redirected(RedirectLeg),
    /// The client followed these redirects back to the first node.
    Looped(Vec<RedirectLeg>),
    /// The library failed a command that it had not sent.
    Unsent,
}

/// One failed attempt.
#[derive(Clone, Debug)]
pub(super) struct FailedAttempt {
    /// The time from which it explains the client's state.
    pub(super) at: Time,
    /// The time at which the server decided on it. For a loop, that of its earliest leg.
    pub(super) decided_at: Time,
    pub(super) failure: AttemptFailure,
}

impl FailedAttempt {
    fn new(at: Time, decided_at: Time, failure: AttemptFailure) -> FailedAttempt {
        FailedAttempt {
            at,
            decided_at,
            failure,
        }
    }
}

/// The number of attempts that failed in one way.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FailureCount {
    pub(crate) all: u64,
    pub(crate) reads: u64,
    pub(crate) writes: u64,
}

impl FailureCount {
    /// Classifies the attempts, all of which ended in `failure`.
    pub(crate) fn pattern(self, failure: &AttemptFailure) -> AttemptPattern {
        if self.all == 1 {
            AttemptPattern::Single
        } else if failure.is_dial() {
            AttemptPattern::Dials
        } else if self.all == self.writes {
            AttemptPattern::Writes
        } else if self.all == self.reads {
            AttemptPattern::Reads
        } else {
            AttemptPattern::Mixed
        }
    }
}

/// The kind of the attempts that failed in one way.
#[derive(Copy, Clone, Debug)]
pub(crate) enum AttemptPattern {
    Single,
    Dials,
    Writes,
    Reads,
    Mixed,
}

/// A wait for the reply to a command, longer than a healthy system needs.
#[derive(Copy, Clone, Debug)]
pub(super) struct ReplyWait {
    command: u32,
    pub(super) since: Time,
    pub(super) until: Time,
    pub(super) over: PeerConnection,
    pub(super) is_blocking: bool,
}

/// The attempts of one client to use one shard.
#[derive(Default)]
pub(super) struct Attempts {
    /// In order of time.
    pub(super) failed: Vec<FailedAttempt>,
    /// The time and the kind of command of each failure. A command that loops counts once.
    occurrences: BTreeMap<AttemptFailure, Vec<(Time, Option<ReadOrWrite>)>>,
    /// In order of their start.
    pub(super) waits: Vec<ReplyWait>,
    /// By Sentinel: the times of the dials and requests to it.
    pub(super) sentinel_contacts: BTreeMap<HostId, Vec<Time>>,
    /// The time at which the client learned of the last failure.
    pub(super) last_failure_at: Time,
    /// See [`find_silence`].
    pub(super) silence: Option<Range<Time>>,
}

/// The progress of an open command that has been sent.
struct CommandProgress {
    command: IssuedCommand,
    /// The connection and the send time, until the attempt fails.
    in_flight: Option<(PeerConnection, Time)>,
    redirects: FollowedRedirects,
    /// The last redirect, until the client acts on it.
    unfollowed: Option<FailedAttempt>,
    /// The time and the failure of its last error reply.
    rejection: Option<(Time, AttemptFailure)>,
    /// The loops for which it has been counted.
    loops: Vec<AttemptFailure>,
}

/// The state of one pass over a client's traffic.
struct AttemptScan<'a> {
    plan: &'a Plan,
    /// The first owner of the commands' slots, and the shard that has them during the outage.
    shard: NodeId,
    current_shard: usize,
    is_external: bool,
    latency: Duration,
    /// Earlier failures are ignored.
    since: Time,
    /// See [`ClientOutage::only_reads`].
    only_reads: bool,
    open: &'a [OpenCommand],
    commands: BTreeMap<u32, CommandProgress>,
    /// An external client's dials and own requests, as the failures that they are without an answer.
    unanswered: BTreeMap<ConnId, (Time, AttemptFailure)>,
    found: Attempts,
}

impl Attempts {
    /// Counts a failure in the sorted `periods`. A phase without one is named after the nearest.
    pub(super) fn count(&self, failure: &AttemptFailure, periods: &[Range<Time>]) -> FailureCount {
        let mut count = FailureCount::default();
        for (at, kind) in &self.occurrences[failure] {
            let period = periods.get(periods.partition_point(|period| period.end < *at));
            if period.is_some_and(|period| period.start <= *at) {
                count.all += 1;
                count.reads += u64::from(*kind == Some(ReadOrWrite::Read));
                count.writes += u64::from(*kind == Some(ReadOrWrite::Write));
            }
        }
        count.all = count.all.max(1);
        count
    }

    /// Finds the attempts from `since` to the end of `outage`. `latency` is that of a healthy system.
    pub(super) fn scan(
        plan: &Plan,
        changes: &[(Time, ClientChange)],
        outage: &ClientOutage,
        shard: NodeId,
        current_shard: usize,
        since: Time,
        latency: Duration,
    ) -> Attempts {
        let mut scan = AttemptScan {
            plan,
            shard,
            current_shard,
            is_external: plan.is_external(outage.client),
            latency,
            since,
            only_reads: outage.only_reads,
            open: &[],
            commands: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            found: Attempts::default(),
        };

        for (at, change) in changes.iter().take_while(|(at, _)| *at <= outage.until) {
            let failures = scan.found.failed.len();
            match change {
                ClientChange::Open(open) => scan.on_open_commands(*at, open),
                ClientChange::Traffic(event) => scan.on_traffic(*at, *event),
                ClientChange::Lookup(..) => {}
            }
            if scan.found.failed.len() > failures {
                scan.found.last_failure_at = *at;
            }
        }

        // Whatever is still open has waited until the end of the outage.
        for mut progress in std::mem::take(&mut scan.commands).into_values() {
            scan.end_wait(outage.until, &mut progress);
        }
        while let Some(conn) = scan.unanswered.keys().next().copied() {
            scan.settle(outage.until, conn);
        }

        scan.found.failed.compact_sort_by_key(|attempt| attempt.at);
        scan.found.silence = find_silence(&scan.found.failed, outage.until);

        // A request that was left behind in an earlier outage does not explain this one. It was
        // overtaken when the client was served again, which the recording of real clients shows.
        if let Some(clients) = &plan.visit {
            scan.found.waits.retain(|wait| {
                let overtaken_at = clients.overtaken_at(outage.client, wait.command);
                overtaken_at.is_none_or(|at| at > outage.since)
            });
        }

        scan.found.waits.compact_sort_by_key(|wait| wait.since);
        scan.found
    }
}

/// Returns the time after a failure in which the client did not keep up its pace of attempts: a pause
/// that is long, and over twice as long as any other until `end`.
fn find_silence(failed: &[FailedAttempt], end: Time) -> Option<Range<Time>> {
    let times: Vec<Time> = failed
        .iter()
        .map(|attempt| attempt.at)
        .chain([end])
        .collect();
    let length = |pause: &Range<Time>| pause.end.since(pause.start);

    let mut pauses: Vec<_> = times.windows(2).map(|pair| pair[0]..pair[1]).collect();
    pauses.compact_sort_by_key(length);
    let longest = pauses.pop()?;
    let usual = pauses.last().map(length).unwrap_or_default();

    (length(&longest) > usual.max(ClientOutage::LONGEST_SILENCE).times(2)).then_some(longest)
}

impl<'a> AttemptScan<'a> {
    fn add(&mut self, attempt: FailedAttempt, kind: Option<ReadOrWrite>) {
        if attempt.at >= self.since {
            let kind = match kind {
                Some(_) if self.only_reads => Some(ReadOrWrite::Read),
                other => other,
            };
            let alike = self.found.occurrences.entry(attempt.failure.clone());
            alike.or_default().push((attempt.at, kind));
            self.found.failed.push(attempt);
        }
    }

    fn fail(&mut self, at: Time, failure: AttemptFailure, kind: Option<ReadOrWrite>) {
        self.add(FailedAttempt::new(at, at, failure), kind);
    }

    /// Removes an attempt that has turned out to be no failure.
    fn withdraw(&mut self, at: Time, failure: &AttemptFailure) {
        let found = &mut self.found;
        let is_same = |attempt: &FailedAttempt| attempt.at == at && attempt.failure == *failure;
        if let Some(index) = found.failed.iter().rposition(is_same) {
            found.failed.remove(index);
        }
        if let Some(alike) = found.occurrences.get_mut(failure)
            && let Some(index) = alike.iter().rposition(|(time, _)| *time == at)
        {
            alike.remove(index);
        }
    }

    fn is_in_shard(&self, host: HostId) -> bool {
        let plan = self.plan;
        (plan.node_at(host)).is_some_and(|node| plan.shard_of(node) == self.current_shard)
    }

    /// Returns whether a command may need the connection that is being made. Libraries also
    /// reconnect in the background.
    fn needs_connection(&self, peer: HostId) -> bool {
        let is_awaited = |command: &OpenCommand| {
            let WaitReason::Connection(address) = command.wait_reason else {
                return false;
            };
            let node = self.plan.addresses.node(address);
            command.shard == self.shard
                && node.map_or(self.is_in_shard(peer), |node| {
                    self.plan.node_host(node) == peer
                })
        };
        (self.is_external && self.is_in_shard(peer)) || self.open.iter().any(is_awaited)
    }

    /// Records the connection attempts that a modelled client has abandoned. The trace has no
    /// event for that, so it is inferred from a command that stops waiting without being sent.
    fn on_open_commands(&mut self, at: Time, open: &'a [OpenCommand]) {
        for command in std::mem::replace(&mut self.open, open) {
            let WaitReason::Connection(address) = command.wait_reason else {
                continue;
            };

            let is_sent = |later: &OpenCommand| {
                later.number == command.number
                    && matches!(
                        later.wait_reason,
                        WaitReason::Reply(_) | WaitReason::Element(_) | WaitReason::Turn(_)
                    )
            };
            let is_abandoned = command.shard == self.shard
                && !open.iter().any(|later| later == command || is_sent(later))
                && at > command.waiting_since + self.latency;
            let is_explained = self
                .found
                .failed
                .last()
                .is_some_and(|last| last.at >= at && last.failure != AttemptFailure::Unsent);

            if is_abandoned
                && !is_explained
                && let Some(node) = self.plan.addresses.node(address)
            {
                let failure = AttemptFailure::NotAccepted(self.plan.node_host(node));
                self.add(FailedAttempt::new(at, command.waiting_since, failure), None);
            }
        }
    }

    fn on_traffic(&mut self, at: Time, event: TrafficEvent) {
        if let TrafficEvent::Dialled(over) | TrafficEvent::Sent(over, _) = event
            && self.plan.node_at(over.peer).is_none()
        {
            let contacts = self.found.sentinel_contacts.entry(over.peer);
            contacts.or_default().push(at);
        }

        match event {
            TrafficEvent::Dialled(over) => {
                self.expect_answer(at, over, AttemptFailure::NotAccepted(over.peer))
            }
            // A request without a command is the library's own, such as a handshake.
            TrafficEvent::Sent(over, None) => {
                self.expect_answer(at, over, AttemptFailure::Unanswered(over.peer))
            }
            TrafficEvent::Connected(over) => self.settle(at, over.id),
            TrafficEvent::ConnectFailed(peer, why) => self.on_connect_failed(at, peer, why),
            TrafficEvent::Closed(over) => self.on_closed(at, over),
            TrafficEvent::Sent(over, Some(command)) => self.on_sent(at, over, command),
            TrafficEvent::Replied {
                over,
                command: None,
                reply,
                ..
            } if is_refusal(reply) => self.on_refusal(at, over),
            TrafficEvent::Replied {
                over,
                command,
                reply,
                sent_at,
            } => {
                self.settle(at, over.id);
                if let Some(mut progress) =
                    command.and_then(|command| self.commands.remove(&command.number))
                {
                    self.on_reply(at, sent_at, reply, &mut progress);
                    self.commands.insert(progress.command.number, progress);
                }
            }
            TrafficEvent::Ended(command, outcome) => self.on_ended(at, command, outcome),
        }
    }

    fn expect_answer(&mut self, at: Time, over: PeerConnection, otherwise: AttemptFailure) {
        if self.is_external && self.is_in_shard(over.peer) {
            self.unanswered.entry(over.id).or_insert((at, otherwise));
        }
    }

    /// Ends the wait for an answer on `conn`.
    fn settle(&mut self, at: Time, conn: ConnId) {
        if let Some((since, failure)) = self.unanswered.remove(&conn)
            && at > since + self.latency
        {
            self.fail(since, failure, None);
        }
    }

    fn on_connect_failed(&mut self, at: Time, peer: HostId, why: ConnectFailure) {
        if why != ConnectFailure::Refused || !self.needs_connection(peer) {
            return;
        }
        // The event names no connection.
        let dials = self.unanswered.iter();
        let dials = dials.filter(|(_, (_, failure))| *failure == AttemptFailure::NotAccepted(peer));
        if let Some((&conn, _)) = dials.max_by_key(|(_, (since, _))| *since) {
            self.settle(at, conn);
        }
        self.fail(at, AttemptFailure::Refused(peer), None);
    }

    /// Records that a node is at `maxclients`. That, and not the close that follows, fails the
    /// commands on the connection.
    fn on_refusal(&mut self, at: Time, refused: PeerConnection) {
        self.settle(at, refused.id);
        self.end_waits_on(at, refused.id);
        if self.is_in_shard(refused.peer) {
            let failure = AttemptFailure::Rejected(refused.peer, ErrorKind::MaxClients);
            self.fail(at, failure, None);
        }
    }

    fn on_closed(&mut self, at: Time, closed: PeerConnection) {
        self.settle(at, closed.id);
        let is_first_failure =
            self.is_external && self.found.failed.is_empty() && self.is_in_shard(closed.peer);
        if self.end_waits_on(at, closed.id) || is_first_failure {
            self.fail(at, AttemptFailure::Disconnected(closed.peer), None);
        }
    }

    /// Ends the attempts that are in flight on `conn`, and returns whether there were any.
    fn end_waits_on(&mut self, at: Time, conn: ConnId) -> bool {
        let mut commands = std::mem::take(&mut self.commands);
        let mut has_ended_any = false;
        for progress in commands.values_mut() {
            if progress.in_flight.is_some_and(|(over, _)| over.id == conn) {
                self.end_wait(at, progress);
                has_ended_any = true;
            }
        }
        self.commands = commands;
        has_ended_any
    }

    /// Ends the attempt that is in flight, and returns its connection and its send time.
    fn end_wait(
        &mut self,
        until: Time,
        progress: &mut CommandProgress,
    ) -> Option<(PeerConnection, Time)> {
        let (over, since) = progress.in_flight.take()?;
        if until > since + self.latency {
            let is_blocking = progress.command.is_blocking;
            self.found.waits.push(ReplyWait {
                command: progress.command.number,
                since,
                until,
                over,
                is_blocking,
            });
        }
        Some((over, since))
    }

    /// Starts an attempt of `command` on the connection `over`.
    fn on_sent(&mut self, at: Time, over: PeerConnection, command: IssuedCommand) {
        if command.shard != self.shard {
            return;
        }

        let mut progress = self
            .commands
            .remove(&command.number)
            .unwrap_or(CommandProgress {
                command,
                in_flight: None,
                redirects: FollowedRedirects::default(),
                unfollowed: None,
                rejection: None,
                loops: Vec::new(),
            });

        // The requests of a transaction are one attempt.
        if progress
            .in_flight
            .is_none_or(|(earlier, _)| earlier.id != over.id)
        {
            self.end_wait(at, &mut progress);
            progress.in_flight = Some((over, at));
            if progress.unfollowed.is_none() {
                progress.redirects = FollowedRedirects::default();
            }
        }

        // A redirect counts as a failed attempt if the client resends the command somewhere else.
        if let Some(redirect) = progress.unfollowed.take() {
            let is_followed = progress.redirects.resend(self.plan, over);
            let is_in_order = self
                .found
                .failed
                .last()
                .is_none_or(|last| last.at <= redirect.at);
            if !is_followed && is_in_order {
                self.add(redirect, Some(command.kind));
            }
        }

        self.commands.insert(command.number, progress);
    }

    /// Records an error reply as a failed attempt, and a redirect once it closes a loop.
    fn on_reply(
        &mut self,
        at: Time,
        decided_at: Time,
        reply: Reply,
        progress: &mut CommandProgress,
    ) {
        if !matches!(reply, Reply::Error(_) | Reply::Redirect(_)) {
            return;
        }
        let Some((over, _)) = self.end_wait(at, progress) else {
            return;
        };

        let kind = Some(progress.command.kind);
        if let Reply::Error(error) = reply {
            progress.redirects = FollowedRedirects::default();
            let failure = AttemptFailure::Rejected(over.peer, error);
            progress.rejection = Some((at, failure.clone()));
            self.add(FailedAttempt::new(at, decided_at, failure), kind);
        } else if let Reply::Redirect(redirect) = reply
            && let Some(from) = self.plan.node_at(over.peer)
        {
            let leg = RedirectLeg::new(from, redirect);
            let failure = AttemptFailure::Redirected(leg);
            progress.unfollowed = Some(FailedAttempt::new(at, decided_at, failure));

            let Some((since, legs)) = progress.redirects.push(decided_at, leg) else {
                return;
            };
            let failure = AttemptFailure::Looped(legs);
            let attempt = FailedAttempt::new(since.max(self.since), since, failure);

            if at < self.since {
                return;
            }
            // A command counts once for each loop, however often it goes round.
            if progress.loops.contains(&attempt.failure) {
                self.found.failed.push(attempt);
            } else {
                progress.loops.push(attempt.failure.clone());
                self.add(attempt, kind);
            }
        }
    }

    /// Records the failure with which a command ends, unless an earlier attempt accounts for it.
    fn on_ended(&mut self, at: Time, command: IssuedCommand, outcome: CommandOutcome) {
        let kind = Some(command.kind);
        let Some(mut progress) = self.commands.remove(&command.number) else {
            // The command was never sent.
            let is_explained = self.found.failed.last().is_some_and(|last| {
                last.at >= command.issued_at && last.failure != AttemptFailure::Unsent
            });
            if command.shard == self.shard && outcome != CommandOutcome::Served && !is_explained {
                self.fail(at, AttemptFailure::Unsent, kind);
            }
            return;
        };

        // An error that the client overcomes at once is a healthy server's answer, as is `NOSCRIPT`
        // before a script is loaded.
        if let Some((rejected_at, failure)) = progress.rejection.take()
            && outcome == CommandOutcome::Served
            && failure.error() == Some(ErrorKind::Other)
            && at <= rejected_at + self.latency.times(2)
        {
            self.withdraw(rejected_at, &failure);
        }

        if let Some((over, sent_at)) = self.end_wait(at, &mut progress) {
            let (decided_at, failure) = match outcome {
                CommandOutcome::Served | CommandOutcome::Redirect => return,
                CommandOutcome::Error(error) => (at, AttemptFailure::Rejected(over.peer, error)),
                CommandOutcome::TimedOut
                | CommandOutcome::Disconnected
                | CommandOutcome::Unreachable => (sent_at, AttemptFailure::Unanswered(over.peer)),
            };
            self.add(FailedAttempt::new(at, decided_at, failure), kind);
        } else if let Some(redirect) = progress.unfollowed
            && outcome == CommandOutcome::Redirect
            && progress.loops.is_empty()
        {
            // The client gave up on the last redirect instead of following it.
            self.add(redirect, kind);
        }
    }
}

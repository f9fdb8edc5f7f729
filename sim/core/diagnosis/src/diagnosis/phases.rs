//! Splits an outage into phases, by replaying the recorded events and client states in order.

use std::ops::Range;

use crate::events::ClientOutage;
use crate::state::service::{Demand, Route};
use rebound_client::{CommandOutcome, WaitReason};
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Owner, ReadOrWrite};
use rebound_server::valkey::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::attempts::{AttemptFailure, Attempts, FailureCount, ReplyWait};
use super::detection::FailureTimers;
use super::failover_delays;
use super::knowledge::answer_expiries;
use super::obstacle::{ClientActivity, Obstacle, OutagePhaseCause};
use super::subscribers::silence_of;
use super::view::{AvailableServers, ClientView};
use crate::state::recording::{ClientChange, OpenCommand, OutageRecorder};
use crate::state::traffic::TrafficEvent;

use crate::state::DeploymentState;

/// The round trips within which a healthy system answers, including a new connection.
const ROUND_TRIPS: u64 = 8;

/// A period with one obstacle. It has none while a node can serve and the client sends nothing.
struct Segment {
    since: Time,
    obstacle: Option<Obstacle>,
    /// The node that has last served the client could do so again.
    is_served: bool,
}

/// Returns the command whose wait explains the outage of `kind` at `shard`. A client that is blocked
/// in a command of the other kind would fare no better with this one.
fn representative_command(
    open: &[OpenCommand],
    kind: ReadOrWrite,
    shard: NodeId,
) -> Option<&OpenCommand> {
    open.iter()
        .filter(|command| command.shard == shard)
        .min_by_key(|command| command.kind != kind)
}

/// Returns the shard of the oldest command that is open at the end of an outage.
fn stuck_shard(changes: &[(Time, ClientChange)], outage: &ClientOutage) -> Option<NodeId> {
    let within = changes.iter().rev().filter(|(at, _)| *at <= outage.until);
    let mut commands = within.flat_map(|(_, change)| match change {
        ClientChange::Open(open) => &open[..],
        ClientChange::Traffic(_) | ClientChange::Lookup(..) => &[],
    });
    Some(commands.find(|command| command.kind == outage.kind)?.shard)
}

/// Returns the shard of the node at which an unsharded subscriber lost its connection or its
/// messages.
fn subscribed_shard(recorder: &OutageRecorder<'_>, outage: &ClientOutage) -> Option<NodeId> {
    let plan = recorder.plan;
    let changes = &recorder.clients[&outage.client].changes;
    if let Some(silence) = silence_of(plan, outage) {
        let (_, node) = silence.subscriptions.first()?;
        return Some(plan.root_of(*node));
    }

    let mut at_start = changes.iter().filter(|(at, _)| *at == outage.since);
    let node = at_start.find_map(|(_, change)| match change {
        ClientChange::Traffic(TrafficEvent::Closed(over)) => plan.node_at(over.peer),
        ClientChange::Traffic(_) | ClientChange::Open(_) | ClientChange::Lookup(_) => None,
    })?;
    outage.of_consumer.then(|| plan.root_of(node))
}

/// Returns the shard that had the slot of the first command in `outage`. A migration may have moved
/// it away from `first_owner`.
fn current_shard(
    recorder: &OutageRecorder<'_>,
    outage: &ClientOutage,
    first_owner: NodeId,
) -> usize {
    let changes = recorder.clients[&outage.client].changes.iter();
    let mut within = changes.filter(|(at, _)| (outage.since..=outage.until).contains(at));

    let first = within.find_map(|(_, change)| {
        let ClientChange::Traffic(
            TrafficEvent::Sent(_, Some(command)) | TrafficEvent::Ended(command, _),
        ) = change
        else {
            return None;
        };
        let is_affected = command.kind == outage.kind && command.shard == first_owner;
        let is_keyed = command.demand.route != Route::AnyNode;
        if is_affected && is_keyed {
            command.current_shard
        } else {
            None
        }
    });
    first.unwrap_or(recorder.plan.shard_of(first_owner))
}

/// An outage of one client, split into phases.
pub struct DiagnosedOutage {
    pub(crate) outage: ClientOutage,
    /// The first primary of the shard that had the affected slot.
    pub(crate) shard: NodeId,
    /// The time at which service was lost. The client may have noticed later.
    pub(crate) since: Time,
    /// The part of `outage` that counts, which may end before a silence of the client.
    pub(crate) measured: ClientOutage,
    pub spread: Option<OutageSpread>,
    /// For an outage of writes, the length of a slightly longer one of reads that it stands for.
    pub longer_reads_ns: Option<u64>,
    pub(crate) phases: Vec<(Range<Time>, Obstacle, Owner)>,
}

/// The longest outages of all clients in a group.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OutageSpread {
    /// The size of the group.
    pub clients: usize,
    /// The median in nanoseconds. A client without an outage counts as zero.
    pub median_ns: u64,
}

impl DiagnosedOutage {
    /// Returns the length that counts as harm.
    pub fn length_ns(&self) -> u64 {
        self.measured.length().0
    }

    pub fn is_without_recovery(&self) -> bool {
        self.measured.is_without_recovery()
    }

    /// Returns whether two outages differ in their clients and in their longest phases' obstacles.
    pub fn is_independent_of(&self, other: &DiagnosedOutage) -> bool {
        self.outage.client != other.outage.client && self.main_obstacle() != other.main_obstacle()
    }

    fn main_obstacle(&self) -> Option<Obstacle> {
        let phases = self.phases.iter();
        let (_, obstacle, _) = phases.max_by_key(|(period, ..)| period.end.since(period.start))?;
        let mut obstacle = obstacle.clone();
        obstacle.set_count(|_| FailureCount::default());
        Some(obstacle)
    }

    /// Like [`new`](Self::new), but also explains the silence that follows `outage`.
    pub fn including_silence(
        recorder: &OutageRecorder<'_>,
        outage: &ClientOutage,
    ) -> DiagnosedOutage {
        DiagnosedOutage {
            measured: *outage,
            ..DiagnosedOutage::new(recorder, &outage.including_silence())
        }
    }

    /// Splits `outage`, which `recorder` must have watched.
    pub fn new(recorder: &OutageRecorder<'_>, outage: &ClientOutage) -> DiagnosedOutage {
        let changes = &recorder.clients[&outage.client].changes;
        // A shard is identified by its initial primary. Node 0 stands in if none is known.
        let shard = outage
            .shard
            .or_else(|| stuck_shard(changes, outage))
            .or_else(|| subscribed_shard(recorder, outage))
            .unwrap_or(NodeId(0));
        let current_shard = current_shard(recorder, outage, shard);

        let (mut segments, attempts) = obstacle_segments(recorder, outage, shard, current_shard);
        attribute_idle_time(&mut segments);
        let segments = since_loss_of_service(&segments, outage);

        let mut phases = join_segments(segments, outage.until);
        if !recorder.plan.is_external(outage.client) {
            mark_think_time(&mut phases, outage.kind);
        }
        count_failures(&mut phases, &attempts);

        DiagnosedOutage {
            outage: ClientOutage {
                of_consumer: outage.of_consumer || silence_of(recorder.plan, outage).is_some(),
                ..*outage
            },
            shard: NodeId(current_shard as u16),
            since: segments.first().map_or(outage.since, |first| first.since),
            measured: *outage,
            spread: None,
            longer_reads_ns: None,
            phases: assign_owners(recorder, outage, &phases),
        }
    }
}

/// Returns the segments from the loss of service, which the client may have noticed only later, at
/// the start of `outage`.
fn since_loss_of_service<'a>(segments: &'a [Segment], outage: &ClientOutage) -> &'a [Segment] {
    use OutagePhaseCause::{ClientDelay, Idle, RedirectLoop, Unexplained};
    let may_have_service = |segment: &Segment| {
        let cause = segment.obstacle.as_ref().map(Obstacle::cause);
        segment.is_served
            || matches!(
                cause,
                None | Some(RedirectLoop | Idle | ClientDelay | Unexplained)
            )
    };

    let noticed = segments.partition_point(|segment| segment.since < outage.since);
    let last_served = segments[..noticed].iter().rposition(may_have_service);
    &segments[last_served.map_or(0, |last| last + 1)..]
}

/// Joins consecutive segments with the same obstacle into phases. The last one lasts until `end`.
fn join_segments(segments: &[Segment], end: Time) -> Vec<(Range<Time>, Obstacle)> {
    let mut phases: Vec<(Range<Time>, Obstacle)> = Vec::new();
    let ends = segments.iter().skip(1).map(|next| next.since).chain([end]);
    for (segment, until) in segments.iter().zip(ends) {
        if let Some(obstacle) = &segment.obstacle
            && segment.since < until
        {
            match phases.last_mut() {
                Some((period, last)) if last == obstacle => period.end = until,
                Some(_) | None => phases.push((segment.since..until, obstacle.clone())),
            }
        }
    }
    phases
}

/// Marks the long pauses of a modelled client.
fn mark_think_time(phases: &mut [(Range<Time>, Obstacle)], kind: ReadOrWrite) {
    use ClientActivity::{Idle, IdleAfter, NoDemand, ThinkTime};
    for (period, obstacle) in phases {
        if matches!(obstacle, Obstacle::Delay(Idle | IdleAfter(_) | NoDemand(_)))
            && period.end > period.start + ClientOutage::LONGEST_SILENCE
        {
            *obstacle = Obstacle::Delay(ThinkTime(kind));
        }
    }
}

/// Gives each obstacle the number of failures in its own phases, which reports join into one row.
fn count_failures(phases: &mut [(Range<Time>, Obstacle)], attempts: &Attempts) {
    let mut remaining: Vec<_> = phases.iter_mut().collect();
    while let Some(mut obstacle) = remaining.first().map(|(_, obstacle)| obstacle.clone()) {
        let alike: Vec<_> = remaining
            .extract_if(.., |(_, other)| *other == obstacle)
            .collect();
        let periods: Vec<_> = alike.iter().map(|(period, _)| period.clone()).collect();

        obstacle.set_count(|failure| attempts.count(failure, &periods));
        for (_, uncounted) in alike {
            *uncounted = obstacle.clone();
        }
    }
}

/// Returns the service that the client lacked during `outage`.
fn demand_of(recorder: &OutageRecorder<'_>, outage: &ClientOutage) -> Demand {
    let changes = recorder.clients[&outage.client].changes.iter().rev();
    // An outage without a shard is one of commands without a key, such as the last of its kind.
    let last_route = changes
        .filter(|(at, _)| *at <= outage.until)
        .find_map(|(_, change)| {
            let ClientChange::Traffic(TrafficEvent::Sent(_, Some(command))) = change else {
                return None;
            };
            (command.kind == outage.kind).then_some(command.demand.route)
        });

    let route = outage
        .shard
        .map(Route::Shard)
        .or(silence_of(recorder.plan, outage).map(|_| Route::AnyNode))
        .or(last_route.filter(|route| *route == Route::AnyNode));

    Demand {
        client: outage.client,
        route: route.unwrap_or(Route::UnknownShard),
        writes: outage.kind == ReadOrWrite::Write,
    }
}

/// Gives each phase its owner, and splits a phase whose owner changes.
fn assign_owners(
    recorder: &OutageRecorder<'_>,
    outage: &ClientOutage,
    phases: &[(Range<Time>, Obstacle)],
) -> Vec<(Range<Time>, Obstacle, Owner)> {
    let demand = demand_of(recorder, outage);
    let since = phases
        .first()
        .map_or(outage.since, |(period, _)| period.start);
    let spans = recorder
        .service
        .owners_over(demand, since..outage.until, outage.has_ended);

    let mut owned: Vec<(Range<Time>, Obstacle, Owner)> = Vec::new();
    for (period, obstacle) in phases {
        for (span, owner) in &spans {
            let part = period.start.max(span.start)..period.end.min(span.end);
            let owner = recorder.service.owner_of_phase(
                demand,
                obstacle,
                *owner,
                part.end,
                recorder.clients[&outage.client].other_errors,
            );
            match owned.last_mut() {
                _ if part.is_empty() => {}
                Some((last_period, last_obstacle, last_owner))
                    if last_obstacle == obstacle && *last_owner == owner =>
                {
                    last_period.end = part.end
                }
                Some(_) | None => owned.push((part, obstacle.clone(), owner)),
            }
        }
    }
    owned
}

/// Gives an obstacle to the segments in which the client sent nothing. If its next command goes to
/// the wrong node, an earlier one would have gone there too.
fn attribute_idle_time(segments: &mut [Segment]) {
    let idle = Obstacle::Delay(ClientActivity::Idle);
    let mut next: Option<&Obstacle> = None;
    for segment in segments.iter_mut().rev() {
        let stale =
            next.filter(|next| next.cause() == OutagePhaseCause::StaleClient && !segment.is_served);
        let obstacle = (segment.obstacle).get_or_insert_with(|| stale.unwrap_or(&idle).clone());
        next = Some(obstacle);
    }
}

/// Returns the time of the client's last success before `outage`, or else of its first change. It is
/// never later than the start of the outage.
fn replay_start(changes: &[(Time, ClientChange)], outage: &ClientOutage, shard: NodeId) -> Time {
    let is_success = |change: &ClientChange| {
        matches!(change, ClientChange::Traffic(TrafficEvent::Ended(command, CommandOutcome::Served))
            if command.kind == outage.kind && command.shard == shard)
    };
    let served = changes
        .iter()
        .rfind(|(at, change)| *at <= outage.since && is_success(change));
    let start = served
        .or(changes.first())
        .map_or(outage.since, |(at, _)| *at);
    start.min(outage.since)
}

/// Returns, in order, the instants from `start` to the end of `outage` at which the obstacle can
/// change.
fn replay_instants(
    recorder: &OutageRecorder<'_>,
    outage: &ClientOutage,
    timers: &FailureTimers,
    start: Time,
) -> Vec<Time> {
    let changes = &recorder.clients[&outage.client].changes;
    let mut times = vec![outage.since];
    times.extend(recorder.events.iter().map(|record| record.at));
    times.extend(changes.iter().map(|(at, _)| *at));
    times.extend(recorder.annotations.iter().map(|(at, ..)| *at));
    times.extend(answer_expiries(recorder, outage));
    for (_, change) in changes {
        if let ClientChange::Traffic(TrafficEvent::Dialled(over) | TrafficEvent::Sent(over, _)) =
            change
            && recorder.plan.is_external(outage.client)
        {
            times.extend(over.end(recorder.plan));
        }
    }
    times.extend(recorder.full_at);
    times.extend(timers.instants());
    times.extend(failover_delays::instants(recorder));
    if let Some(silence) = silence_of(recorder.plan, outage) {
        for (period, _) in &silence.subscriptions {
            times.extend([period.start, period.end]);
        }
    }

    times.retain(|at| (start..outage.until).contains(at));
    times.sort_unstable();
    times.dedup();
    times
}

/// Returns the obstacles from the client's last success before `outage` until its end. One segment
/// starts with the outage.
fn obstacle_segments(
    recorder: &OutageRecorder<'_>,
    outage: &ClientOutage,
    shard: NodeId,
    current_shard: usize,
) -> (Vec<Segment>, Attempts) {
    let plan = recorder.plan;
    let changes = &recorder.clients[&outage.client].changes[..];
    let (group, _) = plan.group_of(outage.client.0);
    let latency = plan.longest_round_trip(group).times(ROUND_TRIPS);
    let start = replay_start(changes, outage, shard);
    let timers = FailureTimers::new(recorder);
    // A silence is an outage in which a subscriber missed published messages.
    let silence = silence_of(plan, outage);
    let attempts = Attempts::scan(plan, changes, outage, shard, current_shard, start, latency);

    let mut client = ClientView::new(recorder, outage, current_shard, &attempts, latency);
    let mut cursor = recorder.cursor();
    let mut servers = cursor.state.servers_of(client.requests);
    let mut able_since = Time::ZERO;
    // These two shrink to what the replay has not yet passed.
    let mut changes = changes;
    let mut waits = &attempts.waits[..];

    let mut segments: Vec<Segment> = Vec::new();
    for now in replay_instants(recorder, outage, &timers, start) {
        // Bring the deployment up to `now`.
        let has_changed = cursor.advance(now);
        let state = &cursor.state;
        if has_changed {
            let before = std::mem::replace(&mut servers, state.servers_of(client.requests));
            // The first node is the newest primary.
            if before.ok().map(|nodes| nodes[0]) != servers.as_ref().ok().map(|nodes| nodes[0]) {
                able_since = now;
            }
        }

        // Bring the client up to `now`.
        client.now = now;
        let (due, later) = changes.split_at(changes.partition_point(|(at, _)| *at <= now));
        changes = later;
        for (at, change) in due {
            client.apply(state, shard, *at, change);
        }
        if let Some((last, _)) = due.last() {
            client.is_stalled =
                changes.first().map_or(outage.until, |(next, _)| *next) > *last + latency;
        }
        while waits.first().is_some_and(|wait| wait.until <= now) {
            waits = &waits[1..];
        }

        // The client's conduct matters only while a node can serve it.
        let mut is_served = false;
        let obstacle = match &servers {
            Err(obstacle) => {
                let mut obstacle = obstacle.clone();
                timers.refine(&mut obstacle, state, now);
                failover_delays::refine(recorder, &mut obstacle, now);
                Some(Obstacle::Servers(obstacle))
            }
            Ok(_) if recorder.full_at.is_some_and(|full_at| full_at <= now) => {
                Some(Obstacle::Unrecorded)
            }
            Ok(nodes) => {
                let available = AvailableServers {
                    nodes,
                    since: able_since,
                };
                is_served = now < outage.since && client.could_be_served(state, &available);
                let start = &plan.groups[group].start;
                if let Some(obstacle) = client.proxy_obstacle(state, &available, start) {
                    Some(obstacle)
                } else if client.policy.is_some() {
                    // Only a modelled client has a policy.
                    let command = representative_command(client.open, outage.kind, shard);
                    let wait = command
                        .map(|command| (command, wait_length(changes, command, outage.until)));
                    modelled_obstacle(&client, state, &available, now, wait)
                } else {
                    external_obstacle(&client, state, &available, outage, waits)
                }
            }
        };

        // A subscriber that misses messages is explained by that, whatever else holds.
        let primary = servers.as_ref().ok().map(|nodes| nodes[0]);
        let mut obstacle = silence
            .and_then(|silence| client.delivery_obstacle(state, silence, primary))
            .or(obstacle);
        if let Some(obstacle) = &mut obstacle {
            failover_delays::refine_wait(recorder, obstacle, now);
        }

        let is_new = |last: &Segment| last.obstacle != obstacle || last.is_served != is_served;
        if now == outage.since || segments.last().is_none_or(is_new) {
            segments.push(Segment {
                since: now,
                obstacle,
                is_served,
            });
        }
    }
    (segments, attempts)
}

/// Explains a modelled client that a node could serve. `wait` is its open command, with the length
/// of its wait.
fn modelled_obstacle(
    client: &ClientView<'_>,
    state: &DeploymentState,
    available: &AvailableServers<'_>,
    now: Time,
    wait: Option<(&OpenCommand, Duration)>,
) -> Option<Obstacle> {
    let kind = client.requests.kind;
    if wait.is_none_or(|(command, _)| command.kind != kind) && client.has_found(state, available) {
        return Some(Obstacle::Delay(ClientActivity::NoDemand(kind)));
    }

    let failure = client.failure_if_attempted_now(state, available, now);
    let charge = |failure| client.failure_obstacle(state, available, failure);
    let Some((command, length)) = wait else {
        return failure
            .map(charge)
            .or_else(|| client.idle_after_failure_obstacle());
    };

    // The last failure explains a backoff, and a brief wait before another failure.
    let is_backoff = matches!(
        command.wait_reason,
        WaitReason::Redirect { .. } | WaitReason::Retry { .. } | WaitReason::Redial { .. }
    );
    let fails_again = now < client.attempts.last_failure_at;
    let failure = failure.filter(|failure| {
        // An open command's wait says why it is not sent.
        **failure != AttemptFailure::Unsent
            && (is_backoff || (length <= client.latency && fails_again))
    });
    Some(failure.map_or_else(
        || client.find_obstacle(state, available, command, length),
        charge,
    ))
}

/// Explains a real client that a node could serve. `waits` begins with its oldest unfinished wait.
fn external_obstacle(
    client: &ClientView<'_>,
    state: &DeploymentState,
    available: &AvailableServers<'_>,
    outage: &ClientOutage,
    waits: &[ReplyWait],
) -> Option<Obstacle> {
    let now = client.now;
    let [last_failure, next_failure] = client.failures_around(now);

    let begun = waits.iter().take_while(|wait| wait.since <= now);
    let mut unanswered = begun.filter(|wait| now < wait.until);
    // A client that has closed a connection awaits no reply on it.
    let is_awaited = |wait: &&ReplyWait| wait.over.is_open_at(&state.plan, now);
    let mut current = unanswered.clone().filter(is_awaited);
    if let Some(obstacle) = current.find_map(|wait| client.reply_obstacle(state, available, wait)) {
        return Some(obstacle);
    }

    // Without a failover, a client needs no Sentinel to find the primary again.
    let has_new_primary = state.node(available.nodes[0]).promoted_at > Time::ZERO;
    if has_new_primary && let Some(obstacle) = client.frozen_sentinel_obstacle(state, available) {
        return Some(obstacle);
    }

    // A consumer is the part of a client that pops or subscribes. If its outage goes on without
    // further failures or dials, it has stopped, and any traffic is that of the other parts.
    let may_be_dialling = last_failure
        .is_some_and(|attempt| matches!(attempt.failure, AttemptFailure::NotAccepted(_)))
        && !client.has_found(state, available);
    if outage.of_consumer && next_failure.is_none() && !may_be_dialling {
        return Some(client.stopped_consumer_obstacle(state, available));
    }

    if let Some(failure) = client.failure_if_attempted_now(state, available, now) {
        let obstacle = client.failure_obstacle(state, available, failure);
        if !client.contradicts_silence(&obstacle) {
            return Some(obstacle);
        }
    }

    let has_work_under_way = client.last_contact.is_some() || !client.peers.is_empty();
    if has_work_under_way && !client.is_stalled {
        return Some(Obstacle::Delay(ClientActivity::ConnectingOrSending));
    }

    // A DNS lookup, a dial or a handshake may explain the delay.
    let has_given_up = unanswered.any(|wait| !is_awaited(&wait));
    client
        .preparation_obstacle(state, available)
        .or_else(|| client.idle_after_failure_obstacle())
        .or(has_given_up.then_some(Obstacle::Delay(ClientActivity::Idle)))
}

/// Returns for how long `command` waits for one thing in all, given the client's `later` changes.
fn wait_length(later: &[(Time, ClientChange)], command: &OpenCommand, end: Time) -> Duration {
    /// A wait that outlasts this many changes of the client counts as lasting to the end.
    const LOOKAHEAD: usize = 1_000;
    let is_over = |(_, change): &&(Time, ClientChange)| matches!(change, ClientChange::Open(open) if !open.contains(command));
    let over = later.iter().take(LOOKAHEAD).find(is_over);
    let until = over.map_or(end, |(at, _)| end.min(*at));
    Duration(until.0.saturating_sub(command.waiting_since.0))
}

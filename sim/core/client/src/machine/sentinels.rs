//! The client's use of Sentinel: queries for the primary and the subscription to `+switch-master`.

use super::discovery::PrimaryLookupReason;
use super::node_checks::NodeCheckState;
use super::{Client, LibraryRequestKind};
use crate::event::CommandOutcome;
use crate::interface::Context;
use crate::policy::{
    Backoff, DisconnectAction, PrimaryAddressQuery, SentinelClientPolicy, SentinelQueryOrder,
};
use crate::spec::ClientSpec;
use crate::tables::batches::{AfterBackoffAction, BatchState, BatchWaitReason};
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::{Duration, Time};
use rebound_server::sentinel::{EVENTS, SentinelEvent, SentinelQuery, SentinelReply};
use rebound_server::valkey::{Addr, AddressBook, Command};

/// The wait before resubscribing to Sentinel events.
const RESUBSCRIBE_DELAY: Duration = Duration::secs(1);

/// A client's state for querying Sentinels.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct SentinelDiscovery {
    /// The index of the Sentinel that answered last.
    pub(super) last_responder: u16,
    /// The number of Sentinels queried in this round.
    pub(super) queried_count: u16,
    confidence: PrimaryConfidence,
    /// The time at which to subscribe to events, if a subscription is needed.
    subscribe_at: Option<Time>,
    pub(super) node_checks: NodeCheckState,
}

impl SentinelDiscovery {
    /// Selects the next Sentinel.
    fn advance(&mut self, spec: &ClientSpec) {
        self.last_responder = (self.last_responder + 1) % spec.sentinels.1.max(1);
    }
}

/// A client's confidence in the primary that a Sentinel named.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
enum PrimaryConfidence {
    #[default]
    Unknown,
    /// A connection to that primary has since failed.
    Doubted,
    Trusted,
}

impl Client {
    /// Selects the client's start address if it is a Sentinel, else the first Sentinel, and
    /// schedules the subscription to events if the policy has one.
    pub(super) fn start_sentinel_discovery(
        &mut self,
        spec: &ClientSpec,
        policy: &SentinelClientPolicy,
        now: Time,
    ) {
        if spec.is_sentinel(self.primary) {
            self.sentinels.last_responder = self.primary.0 - spec.sentinels.0.0;
        }
        self.sentinels.subscribe_at = policy.on_switch.map(|_| now);
    }

    pub(super) fn sentinel_events_due(&self) -> Time {
        self.sentinels.subscribe_at.unwrap_or(Time::NEVER)
    }

    /// Dials the current Sentinel for its events, if that is due.
    pub(super) fn run_sentinel_events(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if self.sentinel_events_due() <= ctx.now {
            self.sentinels.subscribe_at = None;
            let sentinel = spec.sentinel_addr(self.sentinels.last_responder);
            self.dial(spec, ctx, ConnectionPurpose::Events, sentinel);
        }
    }

    /// Subscribes to events on a ready connection.
    pub(super) fn subscribe_to_events(&mut self, ctx: &mut Context<'_>, slot: u32) {
        let subscribe = Command::Subscribe(EVENTS);
        self.send(ctx, slot, LibraryRequestKind::Events.tag(), subscribe);
    }

    /// Schedules a subscription at the next Sentinel, unless the client is draining.
    pub(super) fn on_events_lost(&mut self, now: Time) {
        self.sentinels.last_responder += 1;
        self.sentinels.subscribe_at = (!self.draining).then(|| now + RESUBSCRIBE_DELAY);
    }

    /// Handles a Sentinel event. `None` confirms the subscription, and counts as a switch because
    /// one may have been missed.
    pub(super) fn on_sentinel_event(
        &mut self,
        spec: &ClientSpec,
        now: Time,
        answer: Option<SentinelReply>,
    ) {
        let switched = match answer {
            Some(SentinelReply::Event { what, .. }) => what == SentinelEvent::SwitchPrimary,
            Some(SentinelReply::PrimaryDown { .. } | SentinelReply::Primary { .. }) => false,
            None => true,
        };
        let Some(SentinelClientPolicy {
            on_switch: Some(wait),
            checks_nodes,
            ..
        }) = spec.policy.sentinel
        else {
            return;
        };

        if switched && !self.draining {
            self.probe.refresh_at = self.probe.refresh_at.min(now + wait);
        }
        if checks_nodes && let Some(SentinelReply::Event { what, .. }) = answer {
            self.sentinels.node_checks.on_event(what, now + wait);
        }
    }

    /// Returns true if the client must query a Sentinel before it connects to the primary.
    #[inline]
    pub(super) fn needs_discovery(&self, spec: &ClientSpec) -> bool {
        spec.policy.sentinel.is_some()
            && match self.sentinels.confidence {
                PrimaryConfidence::Unknown => true,
                PrimaryConfidence::Doubted => !self.is_connected_to_primary(),
                PrimaryConfidence::Trusted => false,
            }
    }

    /// Parks a batch and searches for the primary.
    pub(super) fn discover_primary(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        batch: u16,
    ) {
        let entry = self.batches.batch_mut(batch);
        entry.cause = CommandOutcome::Unreachable;
        self.batches.park(batch, BatchWaitReason::Primary);
        self.clear_results(batch);
        let (attempts, backoff) = match spec.policy.on_disconnect {
            DisconnectAction::Redial => (1, Backoff::NONE),
            DisconnectAction::Rediscover { attempts, backoff } => (attempts, backoff),
        };
        self.start_search(spec, ctx, attempts, backoff);
    }

    fn is_connected_to_primary(&self) -> bool {
        let mut pool = self.conns.pooled_conns();
        let internal = [ConnectionPurpose::Queries, ConnectionPurpose::Check];
        pool.any(|(_, conn)| conn.addr == self.primary && !internal.contains(&conn.class))
    }

    /// Marks the primary as doubtful after a connection to it has failed, if the policy queries
    /// before every reconnect.
    pub(super) fn requery_before_reconnect(&mut self, spec: &ClientSpec, addr: Addr) {
        let queries = (spec.policy.sentinel.as_ref()).is_some_and(|policy| policy.each_connection);
        if queries {
            self.require_primary_query(addr);
        }
    }

    /// Makes the next command that has no connection query a Sentinel, if `addr` is the primary.
    pub(super) fn require_primary_query(&mut self, addr: Addr) {
        if addr == self.primary && self.sentinels.confidence == PrimaryConfidence::Trusted {
            self.sentinels.confidence = PrimaryConfidence::Doubted;
        }
    }

    /// Starts a round, and returns the first node or Sentinel to query.
    pub(super) fn first_probe_target(&mut self, spec: &ClientSpec) -> Addr {
        self.sentinels.queried_count = 0;
        match spec.policy.sentinel {
            Some(_) => spec.sentinel_addr(self.sentinels.last_responder),
            None => Addr(0),
        }
    }

    /// Returns the node or Sentinel to query after `last` has failed, or `None` at the end of the
    /// round. For most libraries the round also ends when the node that a Sentinel named fails.
    pub(super) fn next_probe_target(&mut self, spec: &ClientSpec, last: Addr) -> Option<Addr> {
        let Some(policy) = &spec.policy.sentinel else {
            return (last.0 + 1 < spec.nodes).then_some(Addr(last.0 + 1));
        };
        if !spec.is_sentinel(last) && policy.order != SentinelQueryOrder::UntilConfirmed {
            return None;
        }
        self.sentinels.advance(spec);
        self.sentinels.queried_count += 1;
        let is_left = self.sentinels.queried_count < spec.sentinels.1;
        is_left.then(|| spec.sentinel_addr(self.sentinels.last_responder))
    }

    /// Returns the query for `addr`: a `SENTINEL` subcommand or `ROLE`.
    pub(super) fn probe_query(spec: &ClientSpec, addr: Addr) -> Command {
        match &spec.policy.sentinel {
            Some(policy) if spec.is_sentinel(addr) => Command::Sentinel(match policy.ask {
                PrimaryAddressQuery::Address => SentinelQuery::PrimaryAddress,
                PrimaryAddressQuery::Masters | PrimaryAddressQuery::Settled => {
                    SentinelQuery::Primaries
                }
            }),
            Some(_) | None => Command::Role,
        }
    }

    /// Handles a Sentinel's reply to the query for the primary.
    pub(super) fn on_sentinel_reply(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        answer: SentinelReply,
    ) {
        let SentinelReply::Primary {
            node,
            down,
            failing_over,
        } = answer
        else {
            return self.on_probe_failed(spec, ctx);
        };
        let Some(policy) = &spec.policy.sentinel else {
            return self.on_probe_failed(spec, ctx);
        };

        let refused = down || (failing_over && policy.ask == PrimaryAddressQuery::Settled);
        // Pointing the probe at the node makes a failure end the round; see `next_probe_target`.
        if !refused || policy.order == SentinelQueryOrder::Same {
            self.probe.addr = AddressBook::of(node);
        }
        if refused {
            return self.on_probe_failed(spec, ctx);
        }

        if policy.order == SentinelQueryOrder::InTurn {
            self.sentinels.advance(spec);
        }
        // Some libraries dial every node now, and delay the switch if the old primary seems up.
        if policy.checks_nodes && self.check_nodes(spec, ctx) {
            self.finish_probe(spec, ctx.now);
        } else if policy.check_role {
            self.schedule_probe(ctx, Backoff::NONE);
        } else {
            self.adopt_primary(spec, ctx);
        }
    }

    /// Fails the batches that wait for a connection to `addr`, or for its reply.
    fn fail_waiting(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, addr: Addr) {
        for batch in 0..self.batches.table.len() as u16 {
            let entry = self.batches.batch_mut(batch);
            let is_queued = entry.state == BatchState::Queued;
            let is_backing_off = matches!(
                entry.state,
                BatchState::Sleeping(
                    AfterBackoffAction::Dial
                        | AfterBackoffAction::Resend
                        | AfterBackoffAction::TimeOut
                )
            );
            if entry.addr != addr || !(is_queued || is_backing_off) {
                continue;
            }
            entry.deadline = Time::NEVER;
            if is_queued {
                let slot = entry.slot;
                self.conns.stop_waiting(slot, batch);
            }
            self.fail(ctx, batch, CommandOutcome::Disconnected);
        }

        // The queues are empty by now, so the end of a transaction sends nothing more.
        for batch in 0..self.batches.table.len() as u16 {
            let entry = self.batches.batch_mut(batch);
            if entry.addr == addr && entry.state == BatchState::Sent {
                self.fail_unanswered(spec, ctx, batch, CommandOutcome::Disconnected);
            }
        }
    }

    /// Ends the probe and adopts its address as the primary.
    pub(super) fn adopt_primary(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let old = std::mem::replace(&mut self.primary, self.probe.addr);
        let searched = matches!(self.probe.goal, PrimaryLookupReason::Search { .. });
        self.sentinels.confidence = PrimaryConfidence::Trusted;
        self.finish_probe(spec, ctx.now);
        self.probe_named_primary(spec, ctx);
        if searched {
            self.finish_search(spec, ctx, true);
        }
        self.leave_primary(spec, ctx, old);
    }

    /// Moves a Sentinel client's commands away from `old`, unless that is still its primary.
    pub(super) fn leave_primary(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, old: Addr) {
        // A client that starts at a Sentinel has no former primary, and keeps its subscription.
        if old != self.primary && spec.policy.sentinel.is_some() && !spec.is_sentinel(old) {
            if spec
                .policy
                .sentinel
                .is_some_and(|policy| policy.fails_waiting)
            {
                self.fail_waiting(spec, ctx, old);
            }
            self.abandon_node(spec, ctx, old);

            // Batches that were backing off from the old primary can proceed immediately.
            for batch in 0..self.batches.table.len() {
                let entry = &mut self.batches.table[batch];
                if let BatchState::Sleeping(
                    next @ (AfterBackoffAction::Dial | AfterBackoffAction::TimeOut),
                ) = &mut entry.state
                {
                    *next = AfterBackoffAction::Dial;
                    self.batches.set_deadline(batch as u16, ctx.now);
                }
            }
        }
    }
}

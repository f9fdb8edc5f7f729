//! Describes the commands of findings to the `ServiceHistory`, which decides their owners.

use std::ops::Range;

use rebound_client::{ClientEvent, ClientId, CommandOutcome};
use rebound_diagnosis::diagnosis::owners::{FailureKind, UnservedRequest};
use rebound_diagnosis::events::Annotation;
use rebound_diagnosis::state::service::Demand;
use rebound_diagnosis::words::Wording;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{CommandKind, HashSlot};

use super::chains::RedirectChain;
use super::{CheckState, Checks, Findings, RawFinding};
use crate::check::observed::{Attribution, ObservedRun};
use crate::trace::Event;

/// Returns whether a client did not go where a redirect led, or went there without `ASKING`.
pub(super) fn is_mishandled(plan: &Plan, client: ClientId, chain: &RedirectChain) -> bool {
    if let Some(run) = ObservedRun::of(plan)
        && plan.is_external(client)
    {
        return run.commands.mishandles_redirect(client, chain.command);
    }

    // The preset of a modelled client always sends `ASKING`.
    chain
        .hops
        .windows(2)
        .all(|pair| pair[0].from == pair[1].from)
}

/// Returns the period for which a client followed redirects in a circle.
fn loop_period(
    plan: &Plan,
    client: ClientId,
    chain: &RedirectChain,
    end: Time,
) -> Option<Range<Time>> {
    let is_loop = chain.hops.last()?.bounce && !is_mishandled(plan, client, chain);
    is_loop.then(|| chain.hops[0].at..end)
}

impl CheckState {
    /// Returns the service that a command needs. `key` is that of a modelled client's command.
    pub(super) fn demand_of(
        &self,
        (client, number, kind): (ClientId, u32, CommandKind),
        key: Option<u32>,
    ) -> Demand {
        let shard = self.plan.cluster.as_ref().and_then(|cluster| {
            let slot = if self.plan.is_external(client) {
                self.plan.visit.as_ref()?.command_slot(client, number)?
            } else if kind.is_sharded_pubsub() {
                return None;
            } else {
                HashSlot::of_key(key?, cluster.keys_per_tag)
            };
            cluster.initial_owner(slot)
        });
        Demand::new(client, kind, shard)
    }

    /// Adds the stall or the refusal that has decided a finding about an unserved client or node.
    pub(super) fn with_deciding_fact(&self, mut found: RawFinding) -> RawFinding {
        let client = found.command.map(|(client, ..)| client).or(found.client);
        let host = match client {
            Some(client) => Some(self.plan.client_host(client)),
            None => found.node.map(|node| self.plan.node_host(node)),
        };
        let (since, until) = found.period;
        let Some(fact) = self.service.deciding_fact(host, &(since..until)) else {
            return found;
        };

        found.why.push(' ');
        found.why += &Wording(&self.plan).deciding_fact(&fact);
        found.with_details([fact.detail()])
    }

    /// Describes the command that `event` ends, if that has failed.
    pub(super) fn failed_request(&self, now: Time, event: &Event) -> Option<UnservedRequest> {
        let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                kind,
                outcome,
                took,
                from,
                key,
                ..
            },
        ) = *event
        else {
            return None;
        };
        let text = self
            .plan
            .visit
            .as_ref()
            .and_then(|clients| clients.command_error(client, command));
        Some(UnservedRequest {
            kind: FailureKind::of(outcome, text)?,
            demand: self.demand_of((client, command, kind), Some(key)),
            period: Time(now.0 - took.0)..now,
            node: self.node_at(&self.plan, from, now),
        })
    }

    /// Learns from the end of a command that a node refuses all clients, or that redirects loop.
    #[inline(always)]
    pub(super) fn observe_outcome(&mut self, now: Time, event: &Event) {
        if let Event::Client(
            client,
            ClientEvent::Ended {
                outcome, bounces, ..
            },
        ) = *event
            && (outcome != CommandOutcome::Served || bounces > 0)
        {
            self.observe_setback(now, event, client, bounces > 0);
        }
    }

    #[cold]
    fn observe_setback(&mut self, now: Time, event: &Event, client: ClientId, has_bounced: bool) {
        if let Some(request) = self.failed_request(now, event)
            && request.kind == FailureKind::Refused
            && let Some(node) = request.node
        {
            self.service.interrupt(self.plan.node_host(node), now..now);
        }

        // Outside a cluster, the roles already show that nobody serves.
        if has_bounced
            && self.plan.cluster.is_some()
            && let Some(period) = self
                .chains
                .ended()
                .and_then(|chain| loop_period(&self.plan, client, chain, now))
        {
            self.service
                .interrupt(self.plan.client_host(client), period);
        }
    }

    pub(super) fn observe_unfinished_loops(&mut self, end: Time) {
        for (client, chain) in self.chains.unfinished_chains() {
            if let Some(period) = loop_period(&self.plan, client, chain, end) {
                self.service
                    .interrupt(self.plan.client_host(client), period);
            }
        }
    }

    /// Adds the findings that the observer of real clients has made.
    pub(super) fn add_observed_findings(&self, findings: &mut Findings) {
        let Some(run) = ObservedRun::of(&self.plan) else {
            return;
        };
        for published_at in &run.lost_messages {
            findings.count_lost_message(*published_at);
        }

        for (found, attribution) in &run.findings {
            if let Some((client, ..)) = found.command {
                findings.mark_affected(found.cause, client);
            }
            let owner = match attribution {
                Attribution::To(owner) => *owner,
                Attribution::MissedMessages { gap, abandoned } => {
                    self.service.owner_of_missed_messages(gap, *abandoned)
                }
            };
            findings.add_owned(found.cause, owner, || found.clone());
        }
    }
}

impl Checks {
    pub(crate) fn annotate(&mut self, now: Time, host: HostId, annotation: &Annotation) {
        self.state.service.annotate(now, host, annotation);
    }
}

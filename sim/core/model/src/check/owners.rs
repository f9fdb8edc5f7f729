//! Describes the commands of findings to the `ServiceHistory`, which decides their owners.

use std::ops::Range;

use rebound_client::{ClientEvent, ClientId, CommandOutcome};
use rebound_diagnosis::diagnosis::findings::RedirectLoopDiagnosis;
use rebound_diagnosis::diagnosis::owners::{FailureKind, UnservedRequest};
use rebound_diagnosis::events::Annotation;
use rebound_diagnosis::state::service::{Demand, REACTION_TIME};
use rebound_diagnosis::words::Wording;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::Owner;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::FailoverState::InProgress;
use rebound_server::valkey::{CommandKind, HashSlot};

use super::chains::{RedirectChain, TrackedRedirect};
use super::redirects::RedirectChainAnalysis;
use super::{CheckState, Checks, Findings, RawFinding};
use crate::check::observed::{Attribution, ObservedRun};
use crate::trace::Event;

/// Returns whether a client did not go where a redirect led, or went there without `ASKING`.
fn is_mishandled(plan: &Plan, client: ClientId, chain: &RedirectChain) -> bool {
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

/// Returns whether a real client's chain is too long only with its uncertain hops.
fn rests_on_guess(plan: &Plan, client: ClientId, chain: &RedirectChain) -> bool {
    let hops = plan.observed_hops(client, chain.command);
    let max_hops = plan.checks.bounce.max_hops as usize;

    // The redirect at which a client gave up has no resend, and is as certain as the one before.
    let is_certain = |index: usize| hops.get(index).is_none_or(|hop| hop.is_certain);
    let certainties: Vec<bool> = (0..chain.hops.len()).map(is_certain).collect();
    let mut certain_parts = certainties.split(|is_certain| !is_certain);
    certain_parts.all(|part| part.len() <= max_hops)
}

impl CheckState {
    /// Returns the owner of a chain that has lasted until `end` for this `reason`.
    pub(super) fn owner_of_bounce(
        &self,
        client: ClientId,
        chain: &RedirectChain,
        reason: &RedirectLoopDiagnosis<'_>,
        end: Time,
    ) -> Owner {
        let demand = self.demand_of((client, chain.command, chain.kind), None);
        let period = chain.hops[0].at..end;
        let is_mishandled = is_mishandled(&self.plan, client, chain);
        let owner = self
            .service
            .owner_of_chain(reason, demand, period, is_mishandled);

        // A chain that only a guess has joined may be several commands, so it blames no client.
        if owner == Owner::Client && rests_on_guess(&self.plan, client, chain) {
            return Owner::Unknown;
        }
        owner
    }

    /// Returns the owner of a command that was still bouncing at the end of its `wait`. Its error
    /// or its lateness is then a part of the bounce, and has no owner of its own.
    pub(super) fn owner_if_bouncing(&self, number: u32, wait: &UnservedRequest) -> Option<Owner> {
        let client = wait.demand.client;
        let Range { start, end } = wait.period;
        let (chain, is_open) = self.chains.of_command(client, number)?;
        let last_followed = chain.hops.iter().rfind(|hop| hop.is_followed)?;
        if end.since(last_followed.at) > REACTION_TIME {
            return None;
        }

        // A library that gives up this early is at fault, unless it has met the loop of a hand-over.
        if !chain.is_longer_before_giving_up(self.plan.checks.bounce.max_hops) {
            let is_in_hand_over = |hop: &TrackedRedirect| hop.status.failover == InProgress;
            let is_loop = chain.hops.iter().any(is_in_hand_over)
                || wait
                    .node
                    .is_some_and(|node| self.service.is_handing_over(node));
            return (wait.kind == FailureKind::Redirected && is_loop).then_some(Owner::Servers);
        }

        let analysis = RedirectChainAnalysis {
            state: self,
            hops: &chain.hops,
            issued_at: (!is_open).then_some(start),
        };
        Some(self.owner_of_bounce(client, chain, &analysis.diagnose(), end))
    }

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
            node: self.node_at(from, now),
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

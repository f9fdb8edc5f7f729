//! The `bounce` check: a command was redirected, or forwarded, more than `max_hops` times in a row.

use std::sync::Arc;

use super::chains::{RedirectChain, TrackedRedirect};
use super::event_kind::{EventKind, EventKinds};
use super::forwards::{ForwardChain, ForwardChains, observe_forward};
use super::redirects::RedirectChainAnalysis;
use super::{Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId};
use rebound_diagnosis::words::Wording;
use rebound_engine::Time;
use rebound_scenario::results::{
    BouncedClient, Cause, CommandFate, Owner, RedirectChainHop, RedirectEndpoints,
};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::wire_evidence::HopRoute;

#[derive(Default)]
pub(super) struct BounceCheck {
    max_hops: u32,
    /// Indexed by client. It ends at the last bounced one, so a clean run allocates nothing.
    clients: Vec<ClientBounceTally>,
    forwards: ForwardChains,
}

/// The totals of one client's bounced commands.
#[derive(Copy, Clone)]
struct ClientBounceTally {
    commands: u64,
    max_chain: usize,
    since: Time,
    until: Time,
}

impl ClientBounceTally {
    const EMPTY: ClientBounceTally = ClientBounceTally {
        commands: 0,
        max_chain: 0,
        since: Time::NEVER,
        until: Time::ZERO,
    };
}

impl Check for BounceCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Ended, EventKind::ForwardGate]);

    fn new(plan: &Plan) -> BounceCheck {
        BounceCheck {
            max_hops: plan.checks.bounce.max_hops,
            clients: Vec::new(),
            forwards: ForwardChains::new(),
        }
    }

    #[inline(always)]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                hops,
                took,
                outcome,
                ..
            },
        ) = event
        else {
            return observe_forward(&mut self.forwards, now, event, &state.plan, self.max_hops);
        };
        let fate = || {
            outcome
                .code()
                .map_or(CommandFate::Served, CommandFate::Failed)
        };

        if *hops > 0
            && let Some(chain) = state.chains.ended()
        {
            let issued = Time(now.0 - took.0);
            self.judge(now, (*client, chain), Some(issued), fate(), state, findings);
        }
        if !self.forwards.is_empty()
            && let Some(chain) = self.forwards.remove(&(*client, *command))
        {
            self.judge_forwards(now, (*client, *command), &chain, fate(), state, findings);
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        for chain in state.chains.unfinished_chains() {
            self.judge(
                ending.at,
                chain,
                None,
                CommandFate::Unfinished,
                state,
                findings,
            );
        }
        for (command, chain) in std::mem::take(&mut self.forwards) {
            let fate = CommandFate::Unfinished;
            self.judge_forwards(ending.at, command, &chain, fate, state, findings);
        }
    }
}

impl BounceCheck {
    pub(super) fn client_ids(&self) -> impl Iterator<Item = ClientId> {
        let clients = (0..).map(ClientId).zip(&self.clients);
        clients.filter_map(|(client, tally)| (tally.commands > 0).then_some(client))
    }

    /// Returns every client that has a finding, in the scenario's order.
    pub(super) fn bounced_clients(&self, plan: &Plan) -> Vec<BouncedClient> {
        (0..)
            .zip(&self.clients)
            .filter(|(_, tally)| tally.commands > 0)
            .map(|(client, tally)| BouncedClient {
                client: plan.client_name(ClientId(client)),
                commands: tally.commands,
                max_chain: tally.max_chain as u64,
                since_ns: tally.since.nanos(),
                until_ns: tally.until.nanos(),
            })
            .collect()
    }

    /// Counts a bounced command, whose `hops` took place from `since` to `until`.
    fn count(&mut self, client: ClientId, hops: usize, since: Time, until: Time) {
        let index = client.0 as usize;
        if self.clients.len() <= index {
            self.clients.resize(index + 1, ClientBounceTally::EMPTY);
        }

        // A client's concurrent commands can end in any order.
        let tally = &mut self.clients[index];
        tally.commands += 1;
        tally.max_chain = tally.max_chain.max(hops);
        tally.since = tally.since.min(since);
        tally.until = tally.until.max(until);
    }

    /// Reports a command that nodes have forwarded too often.
    #[cold]
    fn judge_forwards(
        &mut self,
        at: Time,
        (client, number): (ClientId, u32),
        chain: &ForwardChain,
        fate: CommandFate,
        state: &CheckState,
        findings: &mut Findings,
    ) {
        if chain.hops <= self.max_hops {
            return;
        }
        self.count(client, chain.hops as usize, chain.since, chain.until);

        let cause = Cause::Forwarded;
        findings.mark_affected(cause, client);
        findings.add_with_fate(cause, Owner::Servers, Some(fate), || {
            let why = chain.describe(&state.plan);
            let found = RawFinding::of_command(cause, at, (client, number, chain.kind), why);
            found.about_node(chain.nodes[0]).during(chain.since, at)
        });
    }

    /// Reports `chain` if it is too long. `issued` is `None` if the command is unfinished.
    fn judge(
        &mut self,
        at: Time,
        (client, chain): (ClientId, &RedirectChain),
        issued: Option<Time>,
        fate: CommandFate,
        state: &CheckState,
        findings: &mut Findings,
    ) {
        if !chain.is_longer_than(self.max_hops) {
            return;
        }
        let hops = &chain.hops;
        self.count(client, hops.len(), hops[0].at, hops[hops.len() - 1].at);

        let redirects = RedirectChainAnalysis {
            state,
            hops: &chain.hops,
            issued_at: issued,
        };
        let reason = redirects.diagnose();
        let cause = reason.cause();
        findings.mark_affected(cause, client);
        let owner = state.owner_of_bounce(client, chain, &reason, at);
        let observed = state.plan.observed_hops(client, chain.command);

        findings.add_with_fate(cause, owner, Some(fate), || {
            let mut path = chain.hops.clone();
            for (hop, observed) in path.iter_mut().zip(observed) {
                if observed.route != HopRoute::Followed {
                    hop.to = observed.receiver;
                }
            }

            let wording = Wording(&state.plan);
            let mut why = wording.redirect_chain(&path, &reason);
            if let Some((wait, at)) = redirects.unapplied_setslot() {
                why += &wording.unapplied_setslot(wait, at);
            }
            why += &wording.observed_hops(observed);
            if issued.is_none() {
                why.push_str(" The command is unfinished.");
            }
            let mut found =
                RawFinding::of_command(cause, at, (client, chain.command, chain.kind), why);
            found.chain = describe(&state.plan, &path);
            let first = &chain.hops[0];
            state.with_deciding_fact(found.about_node(first.from).during(first.at, at))
        });
    }
}

/// Converts a chain for the report. Hops that differ only in time share one `RedirectEndpoints`.
fn describe(plan: &Plan, hops: &[TrackedRedirect]) -> Vec<RedirectChainHop> {
    let mut different: Vec<(&TrackedRedirect, Arc<RedirectEndpoints>)> = Vec::new();
    let described = hops.iter().map(|hop| {
        let alike = different
            .iter()
            .position(|(other, _)| hop.same_except_time(other));
        let place = alike.unwrap_or_else(|| {
            different.push((hop, Arc::new(redirect_endpoints(plan, hop))));
            different.len() - 1
        });
        RedirectChainHop {
            at_ns: hop.at.0,
            what: Arc::clone(&different[place].1),
        }
    });
    described.collect()
}

fn redirect_endpoints(plan: &Plan, hop: &TrackedRedirect) -> RedirectEndpoints {
    RedirectEndpoints {
        node: plan.node_name(hop.from).to_owned(),
        to: plan.addresses.text(hop.to),
        via: hop.via.slot().map(|_| hop.via.to_string()),
        bounce: hop.bounce,
        belief: hop.status.to_string(),
    }
}

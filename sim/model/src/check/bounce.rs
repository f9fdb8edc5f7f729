//! `bounce`: a command was redirected more often than `max_hops` times in a row.

use std::sync::Arc;

use super::chains::{Chain, Hop};
use super::redirects::Redirects;
use super::topic::{Topic, Topics};
use super::{Check, Ending, Findings, Found, Known};
use crate::trace::Event;
use rebound_client::{ClientId, Note as ClientNote};
use rebound_engine::Time;
use rebound_scenario::results::{ChainHop, Redirection};
use rebound_scenario::scenario::Plan;

pub(super) struct Bounce {
    plan: Arc<Plan>,
    max_hops: u32,
}

impl Check for Bounce {
    const LISTENS: Topics = Topics::of(&[Topic::Ended]);

    fn new(plan: &Arc<Plan>) -> Bounce {
        Bounce {
            plan: plan.clone(),
            max_hops: plan.checks.bounce.max_hops,
        }
    }

    fn reset(&mut self) {}

    #[inline]
    fn observe(&mut self, now: Time, event: &Event, known: &Known, findings: &mut Findings) {
        if let Event::Client(client, ClientNote::Ended { hops, took, .. }) = event
            && *hops > 0
            && let Some(chain) = known.chains.ended()
        {
            let issued = Time(now.0 - took.0);
            self.judge(now, (*client, chain), Some(issued), known, findings);
        }
    }

    fn end(&mut self, ending: &Ending<'_>, known: &Known, findings: &mut Findings) {
        for chain in known.chains.unfinished() {
            self.judge(ending.at, chain, None, known, findings);
        }
    }
}

impl Bounce {
    /// Reports `chain` if it is too long. `issued` is `None` if the command is unfinished.
    fn judge(
        &self,
        at: Time,
        (client, chain): (ClientId, &Chain),
        issued: Option<Time>,
        known: &Known,
        findings: &mut Findings,
    ) {
        if !chain.is_longer_than(self.max_hops) {
            return;
        }
        let redirects = Redirects {
            plan: &self.plan,
            known,
            hops: &chain.hops,
            issued,
        };
        let reason = redirects.why();
        let cause = reason.cause();
        findings.harmed(cause, client);
        findings.add(cause, || {
            let mut why = redirects.in_words(&reason);
            if issued.is_none() {
                why.push_str(" The command is unfinished.");
            }
            let mut found = Found::of_command(cause, at, (client, chain.command, chain.kind), why);
            found.chain = self.in_words(&chain.hops);
            let first = &chain.hops[0];
            found.about(first.from).during(first.at, at)
        });
    }

    /// Converts a chain for the report. Hops that differ only in time share one `Redirection`.
    fn in_words(&self, hops: &[Hop]) -> Vec<ChainHop> {
        let mut different: Vec<(&Hop, Arc<Redirection>)> = Vec::new();
        let told = hops.iter().map(|hop| {
            let alike = different.iter().position(|(other, _)| hop.is_like(other));
            let place = alike.unwrap_or_else(|| {
                different.push((hop, Arc::new(self.hop_in_words(hop))));
                different.len() - 1
            });
            ChainHop {
                at_ns: hop.at.0,
                what: Arc::clone(&different[place].1),
            }
        });
        told.collect()
    }

    fn hop_in_words(&self, hop: &Hop) -> Redirection {
        Redirection {
            node: self.plan.node_name(hop.from).to_owned(),
            to: self.plan.addresses.text(hop.to),
            via: hop.via.slot().map(|_| hop.via.to_string()),
            bounce: hop.bounce,
            belief: hop.belief.to_string(),
        }
    }
}

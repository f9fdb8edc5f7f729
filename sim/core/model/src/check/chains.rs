//! Tracks the redirect chain of each pending command, for the `bounce` check and for reports.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId};
pub(crate) use rebound_diagnosis::diagnosis::findings::TrackedRedirect;
use rebound_engine::{Time, memory};
use rebound_scenario::results::BounceCounts;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::external_clients::RecordedClients;
use rebound_scenario::scenario::wire_evidence::HopRoute;
use rebound_server::valkey::{CommandKind, GateVerdict, ServerEvent};

/// The redirects of one command.
#[derive(Debug)]
pub(crate) struct RedirectChain {
    client: ClientId,
    pub(super) command: u32,
    pub(super) kind: CommandKind,
    /// Each has the address that its redirect named, wherever the client went.
    pub(crate) hops: Vec<TrackedRedirect>,
    /// The hops that do not count towards the limit. See [`HopRoute::Restarted`].
    restarts: u32,
}

impl RedirectChain {
    pub(super) fn is_longer_than(&self, max_hops: u32) -> bool {
        self.bounces(max_hops) > 0
    }

    /// Returns whether the chain is too long even without the redirect at which its client gave up.
    pub(super) fn is_longer_before_giving_up(&self, max_hops: u32) -> bool {
        let has_given_up = self.hops.last().is_some_and(|hop| !hop.is_followed);
        self.is_longer_than(max_hops.saturating_add(has_given_up.into()))
    }

    fn bounces(&self, max_hops: u32) -> u64 {
        bounces_among(self.hops.len() as u64, max_hops, self.restarts)
    }
}

/// Returns the bounces of a command that has received `hops` redirects: those after its first, if
/// it has more than the `bounce` check allows. Every count of bounces has this definition.
pub fn count_bounces(plan: &Plan, client: ClientId, command: u32, hops: u32) -> u64 {
    let first = plan.observed_hops(client, command).first();
    let is_restarted = first.is_some_and(|hop| hop.route == HopRoute::Restarted);
    bounces_among(
        hops.into(),
        plan.checks.bounce.max_hops,
        is_restarted.into(),
    )
}

fn bounces_among(hops: u64, max_hops: u32, restarts: u32) -> u64 {
    if hops > u64::from(max_hops) + u64::from(restarts) {
        // With a limit of zero, a single redirect is a bounce.
        (hops - 1).max(1)
    } else {
        0
    }
}

/// Binary-searches a client's chains for that of `command`.
fn find_chain(chains: &VecDeque<RedirectChain>, command: u32) -> Result<usize, usize> {
    chains.binary_search_by_key(&command, |chain| chain.command)
}

/// The redirect chains of all open commands.
pub(super) struct RedirectChains {
    max_hops: u32,
    real_clients: Option<Arc<dyn RecordedClients>>,
    /// Indexed by client, and sorted by command number.
    pub(super) open_chains: Vec<VecDeque<RedirectChain>>,
    /// The total number of hops in `open_chains`.
    redirects: usize,
    /// The chain of the command that ended last, or `None` if that command was not redirected.
    last_ended: Option<RedirectChain>,
    /// Allocations of finished chains, for reuse.
    spare: Vec<Vec<TrackedRedirect>>,
    /// Indexed by client: `true` if one of its commands exceeded `max_hops`.
    flagged_clients: Vec<bool>,
    /// The bounces of the commands that have ended, and of all others once the run has.
    pub(super) bounces: BounceCounts,
}

impl RedirectChains {
    pub(super) fn new(plan: &Plan) -> RedirectChains {
        let clients = plan.clients() as usize;
        RedirectChains {
            max_hops: plan.checks.bounce.max_hops,
            real_clients: plan.visit.clone(),
            open_chains: (0..clients).map(|_| VecDeque::new()).collect(),
            redirects: 0,
            last_ended: None,
            spare: Vec::new(),
            flagged_clients: vec![false; clients],
            bounces: BounceCounts::default(),
        }
    }

    pub(super) fn reset(&mut self) {
        self.forget_ended();
        for chains in &mut self.open_chains {
            self.spare.extend(chains.drain(..).map(|chain| chain.hops));
        }
        self.redirects = 0;
        self.flagged_clients.fill(false);
        self.bounces = BounceCounts::default();
    }

    /// Returns the bytes that the open chains use.
    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<TrackedRedirect>(self.redirects)
    }

    /// Extends a chain on a redirect, and closes it when its command ends.
    #[inline(always)]
    pub(super) fn observe(&mut self, now: Time, event: &Event) {
        match *event {
            Event::Client(
                client,
                ClientEvent::Hop {
                    command,
                    kind,
                    from,
                    to,
                    via,
                    bounce,
                    belief: status,
                    hops,
                    is_followed,
                },
            ) => {
                let hop = TrackedRedirect {
                    at: now,
                    from,
                    to,
                    via,
                    bounce,
                    status,
                    is_followed,
                };
                self.add(client, command, kind, hops, hop);
            }
            Event::Client(client, ClientEvent::Ended { command, hops, .. }) => {
                if hops > 0 {
                    self.close(client, command);
                } else if self.last_ended.is_some() {
                    // Otherwise `ended` would return an earlier command's chain for this one.
                    self.forget_ended();
                }
            }
            Event::Client(
                _,
                ClientEvent::Issued { .. }
                | ClientEvent::Ignored { .. }
                | ClientEvent::Element { .. }
                | ClientEvent::Heard { .. }
                | ClientEvent::SubscriptionLost { .. },
            )
            | Event::Net(_)
            | Event::Node(..)
            | Event::Sentinel { .. }
            | Event::Fault { .. } => {}
        }
    }

    /// Counts the bounces of a forwarded command. Its forwards are a chain of their own.
    #[cold]
    pub(super) fn count_forward(&mut self, plan: &Plan, event: &Event) {
        if let Event::Node(_, ServerEvent::Gate { peer, verdict, .. }) = *event
            && let GateVerdict::Forwarded { hops, .. } = verdict
            && let Some(client) = plan.client_at(peer)
        {
            let [before, bounces] =
                [hops - 1, hops].map(|hops| bounces_among(hops.into(), self.max_hops, 0));
            self.bounces.total += bounces - before;
            self.bounces.max = self.bounces.max.max(bounces);
            self.flagged_clients[client.0 as usize] |= bounces > 0;
        }
    }

    /// Adds the hop with this `number`, counting from one. Only the first can be a restart.
    #[inline(never)]
    fn add(
        &mut self,
        client: ClientId,
        command: u32,
        kind: CommandKind,
        number: u32,
        mut hop: TrackedRedirect,
    ) {
        self.redirects += 1;
        let mut restarts = 0;
        if let Some(clients) = &self.real_clients
            && let Some(observed) = clients
                .command_hops(client, command)
                .get(number as usize - 1)
        {
            hop.to = observed.named;
            restarts = u32::from(observed.route == HopRoute::Restarted);
        }

        let chains = &mut self.open_chains[client.0 as usize];
        // A bouncing command is usually its client's only one.
        if let Some(last) = chains.back_mut().filter(|last| last.command == command) {
            return last.hops.push(hop);
        }
        match find_chain(chains, command) {
            Ok(position) => chains[position].hops.push(hop),
            Err(position) => {
                let mut hops = self.spare.pop().unwrap_or_default();
                hops.clear();
                hops.push(hop);
                let chain = RedirectChain {
                    client,
                    command,
                    kind,
                    hops,
                    restarts,
                };
                chains.insert(position, chain);
            }
        }
    }

    #[cold]
    fn close(&mut self, client: ClientId, command: u32) {
        self.forget_ended();
        let chains = &mut self.open_chains[client.0 as usize];
        let Some(chain) = find_chain(chains, command)
            .ok()
            .and_then(|position| chains.remove(position))
        else {
            return;
        };
        self.redirects -= chain.hops.len();
        let bounces = chain.bounces(self.max_hops);
        self.flagged_clients[client.0 as usize] |= bounces > 0;
        self.bounces.add_command(bounces);
        self.last_ended = Some(chain);
    }

    fn forget_ended(&mut self) {
        self.spare
            .extend(self.last_ended.take().map(|chain| chain.hops));
    }

    /// Counts the chains that are still open at the end of the run.
    pub(super) fn end(&mut self) {
        for (chains, flagged) in self.open_chains.iter().zip(&mut self.flagged_clients) {
            for chain in chains {
                let bounces = chain.bounces(self.max_hops);
                *flagged |= bounces > 0;
                self.bounces.add_command(bounces);
            }
        }
    }

    /// Returns the chain of the command that ended last, if it was redirected.
    #[inline]
    pub(super) fn ended(&self) -> Option<&RedirectChain> {
        self.last_ended.as_ref()
    }

    /// Returns the chain of a command that is open or has just ended, and whether it is open.
    pub(super) fn of_command(
        &self,
        client: ClientId,
        command: u32,
    ) -> Option<(&RedirectChain, bool)> {
        let open = &self.open_chains[client.0 as usize];
        if let Ok(position) = find_chain(open, command) {
            return Some((&open[position], true));
        }
        let ended = self.ended()?;
        (ended.client == client && ended.command == command).then_some((ended, false))
    }

    /// Returns the chains of unfinished commands, in client order.
    pub(super) fn unfinished_chains(&self) -> impl Iterator<Item = (ClientId, &RedirectChain)> {
        (0..).zip(&self.open_chains).flat_map(|(client, chains)| {
            let client = ClientId(client);
            chains.iter().map(move |chain| (client, chain))
        })
    }

    /// Returns the number of hops in each open chain.
    pub(super) fn open(&self) -> impl Iterator<Item = u32> {
        let chains = self.open_chains.iter().flatten();
        chains.map(|chain| chain.hops.len() as u32)
    }

    /// Returns the number of clients with a command that exceeded `max_hops`.
    pub(super) fn flagged(&self) -> u64 {
        self.flagged_clients
            .iter()
            .filter(|flagged| **flagged)
            .count() as u64
    }
}

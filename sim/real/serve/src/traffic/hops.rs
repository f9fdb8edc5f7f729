//! The path of each redirected command. A hop leads to the node that received the resend, or to the
//! redirect's target if the command was not resent.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_sim::client::{ClientEvent, is_bounce};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::{AskingPlace, HopRoute, ObservedHop};
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{NodeId, Redirect, RedirectKind};

use super::commands::{ClientCommands, ObservedCommand};
use crate::observer::{AttemptId, AttemptOutcome};

/// The resends of one command after redirects.
#[derive(Debug, Default)]
pub(super) struct RedirectPath {
    pub hops: Vec<ObservedHop>,
    /// True if the client did not go where a redirect led, or went there without `ASKING`.
    pub is_mishandled: bool,
}

/// A redirect, and the resend that it caused.
struct RedirectedResend {
    earlier: AttemptId,
    later: AttemptId,
    from: NodeId,
    redirect: Redirect,
}

/// The redirects of all commands. A command is identified by its last attempt.
#[derive(Default)]
pub(super) struct FoundRedirects {
    /// The commands that were resent after a redirect.
    pub paths: BTreeMap<AttemptId, RedirectPath>,
    pub counts: BTreeMap<AttemptId, ReceivedRedirects>,
    /// The trace record of each hop, after the attempt that was redirected.
    pub records: Vec<(AttemptId, Record)>,
}

/// The redirects that one command has received, whether or not it was resent after the last.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct ReceivedRedirects {
    pub hops: u32,
    pub bounces: u32,
}

pub(super) fn find(plan: &Plan, all: &ClientCommands) -> FoundRedirects {
    let mut found = FoundRedirects::default();
    for command in &all.commands {
        let is_redirected = matches!(
            all.facts.attempt(command.last).outcome,
            AttemptOutcome::Redirected(_)
        );
        if command.first == command.last && !is_redirected {
            continue;
        }

        let (path, received) = trace_path(plan, all, command, &mut found.records);
        if !path.hops.is_empty() {
            found.paths.insert(command.last, path);
        }
        if received.hops > 0 {
            found.counts.insert(command.last, received);
        }
    }
    found
}

fn trace_path(
    plan: &Plan,
    all: &ClientCommands,
    command: &ObservedCommand,
    records: &mut Vec<(AttemptId, Record)>,
) -> (RedirectPath, ReceivedRedirects) {
    let (client, number, _) = all.identify(command);
    let mut received = ReceivedRedirects::default();
    let mut record_hop = |id: AttemptId, from: NodeId, redirect: Redirect, bounce, is_followed| {
        let attempt = all.facts.attempt(id);
        received.hops += 1;
        received.bounces += u32::from(bounce);

        let hop = ClientEvent::Hop {
            command: number,
            kind: attempt.kind,
            from,
            to: redirect.to,
            via: redirect.kind,
            hops: received.hops,
            bounce,
            belief: redirect.belief,
            is_followed,
        };
        let record = Record {
            at: attempt.ended,
            event: Event::Client(client, hop),
        };
        records.push((id, record));
    };

    let resends = redirected_resends(all, command);
    let mut path = RedirectPath::default();
    let mut redirected_by = BTreeSet::new();

    for (index, resend) in resends.iter().enumerate() {
        let receiver = all.connection_of(all.facts.attempt(resend.later));
        let redirect = resend.redirect;

        let is_repeated_and_followed = |next: &RedirectedResend| {
            next.redirect.to == redirect.to && next.is_followed(plan, all)
        };
        let route = if resend.is_followed(plan, all) {
            HopRoute::Followed
        } else if index == 0 && resends.get(1).is_some_and(is_repeated_and_followed) {
            HopRoute::Restarted
        } else {
            HopRoute::Diverted
        };

        // A library that retries a pipelined command on its own starts a new chain of redirects, so
        // the first redirect does not count towards a bounce.
        if route != HopRoute::Restarted {
            redirected_by.insert(resend.from);
            path.is_mishandled |= resend.is_mishandled(all);
        }
        let bounce = is_bounce(receiver.node, |node| redirected_by.contains(&node));
        path.hops.push(ObservedHop {
            from: resend.from,
            code: redirect.kind.code(),
            named: redirect.to,
            receiver: receiver.server(),
            route,
            is_certain: all.resends[&resend.later].is_certain,
            asking: resend.asking(all),
        });

        let taken = Redirect {
            to: receiver.server(),
            ..redirect
        };
        record_hop(resend.earlier, resend.from, taken, bounce, true);
    }

    let last = all.facts.attempt(command.last);
    if let AttemptOutcome::Redirected(index) = last.outcome
        && let Some(from) = all.connection_of(last).node
    {
        let redirect = all.facts.redirects[index as usize];
        redirected_by.insert(from);
        let target = plan.addresses.node(redirect.to);
        let bounce = is_bounce(target, |node| redirected_by.contains(&node));
        record_hop(command.last, from, redirect, bounce, false);
    }
    (path, received)
}

fn redirected_resends(all: &ClientCommands, command: &ObservedCommand) -> Vec<RedirectedResend> {
    let pairs = all.attempts_of(command).into_iter().tuple_windows();
    let resends = pairs.filter_map(|(earlier, later)| {
        let attempt = all.facts.attempt(earlier);
        let AttemptOutcome::Redirected(index) = attempt.outcome else {
            return None;
        };
        // A resend that began before the redirect arrived was not caused by it.
        if all.facts.attempt(later).begun < attempt.ended {
            return None;
        }

        Some(RedirectedResend {
            earlier,
            later,
            from: all.connection_of(attempt).node?,
            redirect: all.facts.redirects[index as usize],
        })
    });
    resends.collect()
}

impl RedirectedResend {
    /// Returns whether the resend certainly went where the redirect led. An older connection to a
    /// name may lead to the name's former target.
    fn has_reached_target(&self, all: &ClientCommands) -> bool {
        let connection = all.connection_of(all.facts.attempt(self.later));
        let is_new = connection.opened_at >= all.facts.attempt(self.earlier).ended;
        connection.server() == self.redirect.to
            || (connection.address == self.redirect.to && is_new)
    }

    /// Returns false if the resend certainly went elsewhere. A name may lead to any other node.
    fn is_followed(&self, plan: &Plan, all: &ClientCommands) -> bool {
        let connection = all.connection_of(all.facts.attempt(self.later));
        let may_be_named =
            connection.address == self.redirect.to || plan.dns_name_at(self.redirect.to).is_some();
        self.has_reached_target(all) || (may_be_named && connection.node != Some(self.from))
    }

    /// Returns the place of `ASKING` in the resend, if the redirect called for one.
    fn asking(&self, all: &ClientCommands) -> Option<AskingPlace> {
        let is_ask = matches!(self.redirect.kind, RedirectKind::Ask(_));
        is_ask.then(|| all.facts.attempt(self.later).asking)
    }

    fn is_mishandled(&self, all: &ClientCommands) -> bool {
        let asking = self.asking(all);
        asking.is_some_and(|place| place != AskingPlace::Before) || !self.has_reached_target(all)
    }
}

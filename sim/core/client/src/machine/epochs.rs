//! Detection of stale redirects by their epoch: the client's side of the `epoch-redirect` fix.
//!
//! Only servers with that remedy attach an epoch, and only for clients that declare support. The
//! client remembers the epoch and address of the last redirect that it followed. A redirect with a
//! lower epoch, or with the same epoch and another address, comes from a node that is behind. The
//! client waits and resends to that node.

use super::Client;
use super::in_flight::LastReplyKind;

use crate::event::ClientEvent;
use crate::interface::{Context, Effect};
use crate::policy::{Backoff, RedirectEpochPolicy};
use crate::spec::ClientSpec;
use rebound_engine::Duration;
use rebound_server::valkey::{Addr, Epoch, NodeId, Redirect};

/// The number of consecutive redirects that a command may ignore. The next one is followed and its
/// epoch adopted, so a client that knows an epoch which all nodes have forgotten (after the loss of
/// a disk) is not stuck forever. With [`Backoff::GUARD`] this takes six seconds on average.
pub(crate) const MAX_IGNORED_REDIRECTS: u32 = 32;

impl Client {
    /// Returns the redirect's epoch and the client's, if the redirect must be ignored as stale.
    pub(super) fn stale_epochs(
        &mut self,
        spec: &ClientSpec,
        batch: u16,
        redirect: Redirect,
    ) -> Option<(Epoch, Epoch)> {
        match spec.policy.epochs {
            RedirectEpochPolicy::Compare => {}
            RedirectEpochPolicy::Ignore => return None,
        }

        let redirect_epoch = redirect.epoch?;
        let (known_epoch, primary) = self.known_epoch?;
        let contradicts_known = redirect_epoch == known_epoch && redirect.to != primary;
        let is_stale = redirect_epoch < known_epoch || contradicts_known;
        let may_ignore = self.batches.batch_mut(batch).ignored_redirects < MAX_IGNORED_REDIRECTS;
        (is_stale && may_ignore).then_some((redirect_epoch, known_epoch))
    }

    /// Adopts the epoch of a redirect that is being followed.
    pub(super) fn adopt_epoch(&mut self, batch: u16, redirect: Redirect) {
        self.batches.batch_mut(batch).ignored_redirects = 0;
        if let Some(epoch) = redirect.epoch {
            self.known_epoch = Some((epoch, redirect.to));
        }
    }

    /// Records an ignored redirect, and returns the wait before the command is resent.
    pub(super) fn ignore_redirect(
        &mut self,
        ctx: &mut Context<'_>,
        batch: u16,
        sender: Addr,
        (said, known): (Epoch, Epoch),
    ) -> Duration {
        let from = node_of(ctx, sender);
        let entry = &mut self.batches.table[usize::from(batch)];
        for index in &entry.members[entry.first..] {
            let member = &self.in_flight[*index as usize];
            let LastReplyKind::Redirected(redirect) = member.answer else {
                continue;
            };
            ctx.effects.push(Effect::Note(ClientEvent::Ignored {
                command: member.number,
                kind: member.kind,
                from,
                to: redirect.to,
                said,
                known,
            }));
        }
        let before = entry.ignored_redirects;
        entry.ignored_redirects += 1;
        Backoff::GUARD.wait(before, "epoch-wait", ctx)
    }
}

/// Returns the node that listens at the address from which a reply came.
pub(super) fn node_of(ctx: &Context<'_>, addr: Addr) -> NodeId {
    ctx.addresses.node(addr).unwrap_or(NodeId(addr.0))
}

//! `CLIENT UNBLOCK`.

use super::client::Blocked;
use super::{ConnSlot, Effect, Server, Turn};
use crate::valkey::behaviour::PostponedUnblock;
use crate::valkey::command::UnblockReason;
use crate::valkey::error::ErrorKind;
use crate::valkey::message::Reply;

impl Server {
    /// `CLIENT UNBLOCK` (8.0.1, networking.c:3483 `clientCommand`) replies 1 if the client was
    /// blocked, and 0 otherwise. Returns `None` if the process panics.
    pub(super) fn client_unblock(
        &mut self,
        target: ConnSlot,
        reason: UnblockReason,
        turn: &mut Turn<'_>,
    ) -> Option<Reply> {
        let Some(client) = self.clients.get(target.0 as usize) else {
            return Some(Reply::Int(0));
        };
        if !client.is_open() || client.closing {
            return Some(Reply::Int(0));
        }
        let (tag, timed_out) = match client.blocked {
            Blocked::No | Blocked::Released(_) => return Some(Reply::Int(0)),
            Blocked::List { tag, .. } | Blocked::Stream { tag, .. } => (tag, Reply::Nil),
            Blocked::Wait { tag, offset, .. } => (tag, Reply::Int(self.acknowledged(offset))),
            Blocked::Postponed(request) => {
                match (turn.behaviour.postponed_unblock, reason) {
                    (PostponedUnblock::Refused, UnblockReason::Timeout | UnblockReason::Error) => {
                        return Some(Reply::Int(0));
                    }
                    (PostponedUnblock::Panics, UnblockReason::Timeout) => {
                        turn.effects.push(Effect::Panic);
                        return None;
                    }
                    (PostponedUnblock::Panics, UnblockReason::Error) => {}
                }
                (request.tag, Reply::Nil)
            }
        };
        let reply = match reason {
            UnblockReason::Timeout => timed_out,
            UnblockReason::Error => Reply::Error(ErrorKind::UnblockedByClient),
        };
        self.unblock(target, tag, reply, turn);
        Some(Reply::Int(1))
    }
}

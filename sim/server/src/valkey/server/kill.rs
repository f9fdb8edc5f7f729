//! `CLIENT KILL TYPE`: connections ended by an administrator's command.

use super::client::Client;
use super::{ConnSlot, Server};
use crate::valkey::command::ClientType;

impl Client {
    /// `getClientType` (8.0.1, networking.c).
    fn kind(&self) -> ClientType {
        if self.replica {
            ClientType::Replica
        } else if self.subscriptions > 0 {
            ClientType::PubSub
        } else {
            ClientType::Normal
        }
    }
}

impl Server {
    /// `CLIENT KILL TYPE` (8.0.1, networking.c `clientKillCommand`) closes every connection of a
    /// type, except the caller's and the operator's, and returns their number. Their postponed or
    /// blocked commands never run, even if the same transaction continues with `CLIENT UNPAUSE`.
    ///
    /// Replies from earlier in this turn are still sent, whereas `freeClient` drops unwritten
    /// output.
    pub(super) fn client_kill(&mut self, me: ConnSlot, kind: ClientType) -> u32 {
        let mut killed = 0;
        for index in 0..self.clients.len() as u32 {
            let slot = ConnSlot(index);
            let client = &mut self.clients[index as usize];
            let spared = slot == me || slot == ConnSlot::OPERATOR;
            if spared || !client.is_open() || client.closing || client.kind() != kind {
                continue;
            }
            killed += 1;
            client.input.clear();
            client.discard();
            let replica = client.replica;
            self.stop_waiting(slot);
            self.subscribers.forget(slot);
            self.close_asap(slot);
            if replica {
                self.replica_lost(slot);
            }
        }
        killed
    }
}

//! The forwarding of a client's commands to the node's primary, under a stated rule. No release has
//! this; Valkey PR 2265 proposes it.
//!
//! The node opens a connection for each client connection, and forwards one command or transaction
//! at a time. It never resends one. If the connection fails meanwhile, the outcome is unknown, so the
//! node closes the client's connection too.

use std::collections::BTreeMap;

use super::client::BlockingOperation;
use super::{ConnSlot, Effect, EventLoopTurn, Input, PrimaryLinkId, Server};
use crate::valkey::{Addr, Command, Message, Reply, Request, RequestTag};
use rebound_net::HostId;

/// The first link ID of forwarding. The IDs of `MIGRATE` are higher, and all others lower.
const FIRST_LINK: u32 = 1 << 30;

/// The forwarding connections of one process.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct ForwardLinks {
    links: BTreeMap<PrimaryLinkId, ForwardLink>,
    /// The number of connections opened.
    dials: u32,
}

impl ForwardLinks {
    /// Returns whether an outgoing connection was opened for forwarding.
    pub(super) fn owns(link: PrimaryLinkId) -> bool {
        (FIRST_LINK..2 * FIRST_LINK).contains(&link.0)
    }
}

#[derive(Clone, Debug, Hash)]
struct ForwardLink {
    client: ConnSlot,
    to: Addr,
    /// The requests that wait for the connection, or `None` once it is established.
    unsent: Option<Vec<Request>>,
    /// The replies that are still due. The client gets the last one.
    replies_due: usize,
}

impl Server {
    /// Sends a command to `to`, or the whole transaction if it is `EXEC`, and blocks its client.
    #[cold]
    pub(super) fn forward(
        &mut self,
        slot: ConnSlot,
        request: Request,
        to: Addr,
        hops: u16,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let client = &mut self.clients[slot.0 as usize];
        let mut requests = vec![Request {
            tag: RequestTag::ahead_of(request.tag.number().unwrap_or(0)),
            command: Command::ForwardedFor {
                client: client.peer.expect("an open connection has a peer"),
                capa: client.capa,
                hops,
            },
        }];
        if client.in_multi {
            let multi = (request.tag, Command::Multi);
            let queued = std::iter::once(multi).chain(client.queue.iter().copied());
            requests.extend(queued.map(|(tag, command)| Request { tag, command }));
            self.discard_transaction(slot);
        }
        requests.push(request);
        self.clients[slot.0 as usize].blocked = BlockingOperation::Forwarded;

        let id = self.forward_link(slot, to, turn);
        let link = self.forwards.links.get_mut(&id).expect("an open link");
        // `ForwardedFor` has no reply.
        link.replies_due = requests.len() - 1;
        match &mut link.unsent {
            Some(unsent) => *unsent = requests,
            None => send_all(id, requests, turn),
        }
    }

    /// Makes the node treat the commands on a forwarding connection as those of their client.
    pub(super) fn set_origin(&mut self, slot: ConnSlot, origin: HostId, capa: bool, hops: u16) {
        let client = &mut self.clients[slot.0 as usize];
        client.peer = Some(origin);
        client.capa = capa;
        client.forwarded_hops = hops;
    }

    /// Returns the client's link to `to`, which it opens if necessary.
    fn forward_link(
        &mut self,
        slot: ConnSlot,
        to: Addr,
        turn: &mut EventLoopTurn<'_>,
    ) -> PrimaryLinkId {
        if let Some(id) = self.clients[slot.0 as usize].forward_link
            && self.forwards.links[&id].to == to
        {
            return id;
        }
        self.close_forward_link(slot, turn);

        self.forwards.dials += 1;
        let id = PrimaryLinkId(FIRST_LINK + self.forwards.dials % FIRST_LINK);
        let link = ForwardLink {
            client: slot,
            to,
            unsent: Some(Vec::new()),
            replies_due: 0,
        };
        self.forwards.links.insert(id, link);
        self.clients[slot.0 as usize].forward_link = Some(id);
        turn.effects.push(Effect::Dial(id, to));
        id
    }

    /// Closes the client's link, if it has one. A command in flight on it may still be executed.
    pub(super) fn close_forward_link(&mut self, slot: ConnSlot, turn: &mut EventLoopTurn<'_>) {
        if let Some(id) = self.clients[slot.0 as usize].forward_link.take() {
            self.forwards.links.remove(&id);
            turn.effects.push(Effect::LinkClose(id));
        }
    }

    /// Handles an event of the link `id`.
    #[cold]
    pub(super) fn handle_forward_input(
        &mut self,
        id: PrimaryLinkId,
        input: Input,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let Some(link) = self.forwards.links.get_mut(&id) else {
            return;
        };
        let slot = link.client;

        if let Input::LinkConnected(_) = input {
            send_all(id, link.unsent.take().unwrap_or_default(), turn);
        } else if let Input::LinkMessage(_, Message::Reply { tag, reply }) = input {
            link.replies_due -= 1;
            if link.replies_due == 0 {
                let to = link.to;
                self.relay(slot, tag, reply, to, turn);
            }
        } else {
            if link.replies_due > 0 {
                self.close_asap(slot);
            }
            self.close_forward_link(slot, turn);
        }
    }

    /// Passes the reply of `from` to the client.
    fn relay(
        &mut self,
        slot: ConnSlot,
        tag: RequestTag,
        reply: Reply,
        from: Addr,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.commands_this_turn += 1;
        self.unblock(slot, tag, reply, turn);
        // In 8.0.0-rc1, a redirected `EXEC` leaves its transaction open.
        if reply.is_redirect() || self.primary != Some(from) {
            self.close_forward_link(slot, turn);
        }
    }
}

fn send_all(link: PrimaryLinkId, requests: Vec<Request>, turn: &mut EventLoopTurn<'_>) {
    let messages = requests.into_iter().map(Message::Request);
    (turn.effects).extend(messages.map(|message| Effect::LinkSend(link, message)));
}

//! The harness's replication links, which can be delayed, held, cut or refused.

use std::collections::VecDeque;

use rebound_engine::{Duration, Time};
use rebound_net::{CloseReason, ConnectFailure, HostId};
use rebound_server::valkey::{Addr, Command, ConnSlot, Input, Message, NodeId, PrimaryLinkId};

use super::Harness;

/// An item in flight on a link.
#[derive(Copy, Clone)]
enum InFlightLinkMessage {
    Message(Message),
    /// The sender has closed the connection.
    End,
}

/// A connection between servers.
pub(super) struct HarnessServerLink {
    pub(super) from: NodeId,
    number: PrimaryLinkId,
    pub(super) to: NodeId,
    slot: ConnSlot,
    /// Items in flight towards `to`, with their arrival times.
    forward: VecDeque<(Time, InFlightLinkMessage)>,
    backward: VecDeque<(Time, InFlightLinkMessage)>,
    opener_open: bool,
    accepter_open: bool,
    /// Set while `REPLCONF listening-port` or its reply is travelling without delay.
    skipping_delay: bool,
}

impl HarnessServerLink {
    fn queue_mut(&mut self, forward: bool) -> &mut VecDeque<(Time, InFlightLinkMessage)> {
        if forward {
            &mut self.forward
        } else {
            &mut self.backward
        }
    }

    /// Returns whether both ends have closed the link.
    pub(super) fn is_over(&self) -> bool {
        !self.opener_open && !self.accepter_open
    }
}

/// A timestamped event on a connection between servers.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TimedServerLinkEvent {
    /// The time of sending.
    pub at: Time,
    /// The node that opened the connection.
    pub from: NodeId,
    /// The node that accepted the connection.
    pub to: NodeId,
    /// The opener's number for the connection.
    pub link: PrimaryLinkId,
    /// The event.
    pub what: WireEvent,
}

/// The kinds of event on a connection between servers.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WireEvent {
    /// The connection was established.
    Made,
    /// The connection was refused.
    Refused,
    /// The opener sent a message.
    Sent(Message),
    /// The accepter sent a message.
    Answered(Message),
}

impl Harness {
    fn record_wire(&mut self, index: usize, what: WireEvent) {
        let link = &self.links[index];
        self.wire.push(TimedServerLinkEvent {
            at: self.now,
            from: link.from,
            to: link.to,
            link: link.number,
            what,
        });
    }

    /// Sets the latency in one direction of the connections that `from` opens to `to`.
    pub fn delay(&mut self, from: NodeId, to: NodeId, forward: bool, delay: Duration) {
        self.delays.insert((from, to, forward), delay);
    }

    fn delay_of(&self, index: usize, forward: bool) -> Duration {
        let link = &self.links[index];
        let delay = self.delays.get(&(link.from, link.to, forward));
        delay.copied().unwrap_or(Duration::ZERO)
    }

    /// Models a handshake whose first write after `PING` is acknowledged before its reply arrives,
    /// so that Nagle's algorithm delays none of the following writes. That first write then takes
    /// no time, because nothing waits for it.
    pub fn acknowledge_early(&mut self, from: NodeId, to: NodeId) {
        self.early.push((from, to));
    }

    fn skips_delay(&mut self, index: usize, forward: bool, what: InFlightLinkMessage) -> bool {
        let link = &mut self.links[index];
        if !self.early.contains(&(link.from, link.to)) {
            return false;
        }
        let address = match what {
            InFlightLinkMessage::Message(Message::Request(request)) => {
                matches!(request.command, Command::ReplConfAddress(_))
            }
            InFlightLinkMessage::Message(_) | InFlightLinkMessage::End => false,
        };
        if forward {
            link.skipping_delay |= address;
            return address;
        }
        std::mem::take(&mut link.skipping_delay)
    }

    fn enqueue(&mut self, index: usize, forward: bool, what: InFlightLinkMessage) {
        let delay = if self.skips_delay(index, forward, what) {
            Duration::ZERO
        } else {
            self.delay_of(index, forward)
        };
        let at = self.now + delay;
        self.links[index].queue_mut(forward).push_back((at, what));
    }

    /// Opens a node's link to its primary at once, unless the primary is down, refuses it or resets
    /// it.
    pub(super) fn dial(&mut self, node: NodeId, number: PrimaryLinkId, to: Addr) {
        let refused = Input::LinkFailed(number, ConnectFailure::Refused);
        let Some(to) = self.addresses.node(to) else {
            return self.server_mut(node).deliver(refused);
        };

        let reachable = self.nodes[usize::from(to.0)].running && !self.refusing_nodes.contains(&to);
        self.wire.push(TimedServerLinkEvent {
            at: self.now,
            from: node,
            to,
            link: number,
            what: if reachable {
                WireEvent::Made
            } else {
                WireEvent::Refused
            },
        });

        if !reachable {
            return self.server_mut(node).deliver(refused);
        }
        if self.resetting_nodes.contains(&to) {
            let server = self.server_mut(node);
            server.deliver(Input::LinkConnected(number));
            server.deliver(Input::LinkClosed(number));
            return;
        }

        let entry = &mut self.nodes[usize::from(to.0)];
        let slot = entry
            .server
            .accept(HostId(u32::from(node.0)), &entry.config);
        let slot = slot.expect("room for a connection");
        self.links.push(HarnessServerLink {
            from: node,
            number,
            to,
            slot,
            forward: VecDeque::new(),
            backward: VecDeque::new(),
            opener_open: true,
            accepter_open: true,
            skipping_delay: false,
        });
        self.server_mut(node).deliver(Input::LinkConnected(number));
    }

    fn find_accepted_link(&self, node: NodeId, slot: ConnSlot) -> Option<usize> {
        let is =
            |link: &HarnessServerLink| link.to == node && link.slot == slot && link.accepter_open;
        self.links.iter().position(is)
    }

    fn find_opened_link(&self, node: NodeId, number: PrimaryLinkId) -> Option<usize> {
        let is = |link: &HarnessServerLink| {
            link.from == node && link.number == number && link.opener_open
        };
        self.links.iter().position(is)
    }

    pub(super) fn send_from_accepter(&mut self, node: NodeId, slot: ConnSlot, message: Message) {
        let Some(index) = self.find_accepted_link(node, slot) else {
            return;
        };
        if matches!(message, Message::Reply { .. }) {
            self.record_wire(index, WireEvent::Answered(message));
        }
        self.enqueue(index, false, InFlightLinkMessage::Message(message));
    }

    pub(super) fn send_from_opener(
        &mut self,
        node: NodeId,
        number: PrimaryLinkId,
        message: Message,
    ) {
        if let Message::Request(request) = message
            && !matches!(
                request.command,
                Command::ReplConfAck(_) | Command::ReplNewline
            )
        {
            let name = if let Command::Psync { failover: true, .. } = request.command {
                "PSYNC FAILOVER".to_owned()
            } else {
                request.command.kind().name().to_owned()
            };
            self.handshake.push((node, name));
        }
        let Some(index) = self.find_opened_link(node, number) else {
            return;
        };
        self.record_wire(index, WireEvent::Sent(message));
        self.enqueue(index, true, InFlightLinkMessage::Message(message));
    }

    /// Closes the accepter's end. Data that it sent earlier arrives first.
    pub(super) fn link_closed_by_accepter(&mut self, node: NodeId, slot: ConnSlot) {
        let Some(index) = self.find_accepted_link(node, slot) else {
            return;
        };
        self.links[index].accepter_open = false;
        self.enqueue(index, false, InFlightLinkMessage::End);
        if self.delay_of(index, false) == Duration::ZERO {
            self.deliver(index, false);
        }
    }

    pub(super) fn link_closed_by_opener(&mut self, node: NodeId, number: PrimaryLinkId) {
        let Some(index) = self.find_opened_link(node, number) else {
            return;
        };
        let link = &mut self.links[index];
        link.opener_open = false;
        let HarnessServerLink { from, to, .. } = *link;

        if self.is_held(from, to, true) && self.delay_of(index, true) == Duration::ZERO {
            // Held data is lost with the connection.
            self.links[index].forward.clear();
        }

        self.enqueue(index, true, InFlightLinkMessage::End);
        if self.delay_of(index, true) == Duration::ZERO {
            self.deliver(index, true);
        }
    }

    pub(super) fn is_held(&self, from: NodeId, to: NodeId, forward: bool) -> bool {
        self.held_directions.contains(&(from, to, forward))
    }

    /// Delivers the due items in one direction of a link, and returns whether there were any.
    pub(super) fn deliver(&mut self, index: usize, forward: bool) -> bool {
        let now = self.now;
        self.deliver_until(index, forward, now)
    }

    /// Delivers one direction's messages that are due by `until`. Returns whether there were any.
    fn deliver_until(&mut self, index: usize, forward: bool, until: Time) -> bool {
        let link = &mut self.links[index];
        let HarnessServerLink {
            from,
            to,
            slot,
            number,
            ..
        } = *link;
        let in_flight = link.queue_mut(forward);
        let due = in_flight.iter().take_while(|(at, _)| *at <= until).count();
        let arrived: Vec<InFlightLinkMessage> =
            in_flight.drain(..due).map(|(_, message)| message).collect();

        for message in &arrived {
            let link = &mut self.links[index];
            match (forward, *message) {
                (true, _) if !link.accepter_open => {}
                (false, _) if !link.opener_open => {}
                (true, InFlightLinkMessage::Message(Message::Request(request))) => {
                    self.server_mut(to).deliver(Input::Request(slot, request));
                }
                (true, InFlightLinkMessage::Message(_)) => {}
                (false, InFlightLinkMessage::Message(message)) => {
                    self.server_mut(from)
                        .deliver(Input::LinkMessage(number, message));
                }
                (true, InFlightLinkMessage::End) => {
                    link.accepter_open = false;
                    self.server_mut(to)
                        .deliver(Input::Closed(slot, CloseReason::Fin));
                }
                (false, InFlightLinkMessage::End) => {
                    link.opener_open = false;
                    self.server_mut(from).deliver(Input::LinkClosed(number));
                }
            }
        }

        !arrived.is_empty()
    }

    /// Returns the next arrival time on any direction that is not held.
    pub(super) fn next_on_wire(&self) -> Time {
        let heads = self.links.iter().flat_map(|link| {
            [true, false].into_iter().filter_map(move |forward| {
                let way = if forward {
                    &link.forward
                } else {
                    &link.backward
                };
                let head = way.front()?.0;
                (!self.is_held(link.from, link.to, forward)).then_some(head)
            })
        });
        heads.min().unwrap_or(Time::NEVER)
    }

    /// Holds one direction of the connections that `from` opens to `to`.
    pub fn hold(&mut self, from: NodeId, to: NodeId, forward: bool) {
        self.held_directions.push((from, to, forward));
    }

    /// Releases a held direction.
    pub fn release(&mut self, from: NodeId, to: NodeId, forward: bool) {
        self.held_directions
            .retain(|held| *held != (from, to, forward));
        self.settle();
    }

    /// Delivers the data now in flight in a held direction, and keeps holding it.
    pub fn pass(&mut self, from: NodeId, to: NodeId, forward: bool) {
        for index in 0..self.links.len() {
            if self.links[index].from == from && self.links[index].to == to {
                self.deliver_until(index, forward, Time::NEVER);
            }
        }
        self.settle();
    }

    /// Delivers all that `to` has sent on connections opened by `from`, unless it is held. Used
    /// when `to` shuts down cleanly.
    pub(super) fn flush(&mut self, from: NodeId, to: NodeId) {
        for index in 0..self.links.len() {
            if self.links[index].from == from
                && self.links[index].to == to
                && !self.is_held(from, to, false)
            {
                self.deliver_until(index, false, Time::NEVER);
            }
        }
    }

    /// Delivers at once the data between two servers that is due by `until` and is not held.
    pub fn deliver_early(&mut self, from: NodeId, to: NodeId, until: Time) {
        for index in 0..self.links.len() {
            if self.links[index].from == from && self.links[index].to == to {
                for forward in [true, false] {
                    if !self.is_held(from, to, forward) {
                        self.deliver_until(index, forward, until);
                    }
                }
            }
        }
        self.settle();
    }

    /// Breaks the connections that `from` has opened to `to`. Data in flight is lost.
    pub fn cut(&mut self, from: NodeId, to: NodeId) {
        for index in (0..self.links.len()).rev() {
            if self.links[index].from == from && self.links[index].to == to {
                self.cut_link(index);
                self.links.remove(index);
            }
        }
        self.settle();
    }

    pub(super) fn cut_link(&mut self, index: usize) {
        let HarnessServerLink {
            from,
            number,
            to,
            slot,
            opener_open,
            accepter_open,
            ..
        } = self.links[index];
        if opener_open {
            self.server_mut(from).deliver(Input::LinkClosed(number));
        }
        if accepter_open {
            self.server_mut(to)
                .deliver(Input::Closed(slot, CloseReason::Reset));
        }
    }
}

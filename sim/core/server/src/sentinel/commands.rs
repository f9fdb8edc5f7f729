//! Commands that Sentinel serves to other Sentinels and to clients (`sentinelCommand`, 8.0.1).

use super::hello::HelloRoute;
use super::interface::{Context, Effect, IncomingConnSlot};
use super::{EVENTS, InstanceId, Sentinel, SentinelEvent, SentinelQuery, SentinelReply};
use crate::valkey::{Command, ConnSlot, ErrorKind, Reply, Request, RequestTag};

impl Sentinel {
    /// Handles a request on an incoming connection.
    pub(super) fn handle_request(
        &mut self,
        peer: IncomingConnSlot,
        request: Request,
        ctx: &mut Context<'_>,
    ) {
        let command = request.command;
        let reply = if command == Command::Ping {
            Reply::Pong
        } else if let Command::Hello(hello) = command {
            // `sentinelPublishCommand`: a hello message sent directly by a peer.
            let hello = ctx.hellos.get(hello);
            self.process_hello(hello, HelloRoute::Direct, ctx);
            Reply::Int(1)
        } else if command == Command::Subscribe(EVENTS) {
            // `EVENTS` stands for all channels (`PSUBSCRIBE *`).
            self.set_subscriber(peer, true);
            Reply::Subscribed
        } else if !self.monitors
            && matches!(
                command,
                Command::Sentinel(SentinelQuery::PrimaryAddress | SentinelQuery::Primaries)
            )
        {
            // After `SENTINEL REMOVE` there is no primary to report.
            Reply::Nil
        } else if let Command::Sentinel(query) = command {
            Reply::Sentinel(self.answer_query(query, ctx))
        } else {
            Reply::Error(ErrorKind::UnknownCommand)
        };

        ctx.effects.push(Effect::Answer(peer, request.tag, reply));
    }

    fn answer_query(&mut self, query: SentinelQuery, ctx: &mut Context<'_>) -> SentinelReply {
        let primary = &self.instances[self.primary_index()];
        match query {
            SentinelQuery::IsPrimaryDown {
                primary: asked,
                epoch,
                candidate,
            } => {
                let is_monitored = self.monitors && asked == self.primary;
                let down = is_monitored && primary.is_sdown && self.tilt.is_none();
                let vote = match candidate {
                    Some(candidate) if is_monitored => self.vote_for(epoch, candidate, ctx),
                    _ => None,
                };
                SentinelReply::PrimaryDown { down, vote }
            }
            SentinelQuery::PrimaryAddress => SentinelReply::Primary {
                node: self.current_primary(),
                down: false,
                failing_over: false,
            },
            SentinelQuery::Primaries => SentinelReply::Primary {
                node: self.primary,
                down: primary.is_sdown || self.objectively_down,
                failing_over: self.failover.is_in_progress(),
            },
        }
    }

    /// Subscribes a connection to Sentinel's events, or unsubscribes it.
    pub fn set_subscriber(&mut self, peer: IncomingConnSlot, subscriber: bool) {
        self.subscribers.remove(ConnSlot(peer.0));
        if subscriber {
            self.subscribers.add(ConnSlot(peer.0), EVENTS);
        }
    }

    /// Sends an event to all subscribers.
    pub(super) fn publish(&self, kind: SentinelEvent, about: InstanceId, ctx: &mut Context<'_>) {
        let event = Reply::Sentinel(SentinelReply::Event {
            what: kind,
            primary: self.primary,
            about,
            number: if kind == SentinelEvent::ObjectivelyDown {
                self.count_down_reports()
            } else {
                self.epoch
            },
        });
        let peers = self
            .subscribers
            .clients_of(EVENTS)
            .map(|slot| IncomingConnSlot(slot.0));
        ctx.effects
            .extend(peers.map(|peer| Effect::Answer(peer, RequestTag::PUSHED, event)));
    }
}

//! Asking Sentinels for the primary, and hearing from them that it has changed.

use super::discover::Aim;
use super::note::CommandOutcome;
use super::policy::DisconnectAction;
use super::pool::Class;
use super::sentinel_policy::{SentinelOrder, SentinelPolicy, SentinelQuestion};
use super::spec::ClientSpec;
use super::state::{Client, Own, own_tag};
use super::units::{Awaited, Next, Progress};
use super::{Backoff, Context};
use rebound_engine::{Duration, Time};
use rebound_server::sentinel::{Answer, EVENTS, Note as SentinelNote, Query};
use rebound_server::valkey::{Addr, AddressBook, Command};

/// Before it subscribes to a Sentinel again.
const LISTEN_AGAIN: Duration = Duration::secs(1);

/// What a client remembers of Sentinels.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Informants {
    /// The place of the one that has answered last.
    pub(super) last: u16,
    /// How many were asked since the last pause.
    pub(super) asked: u16,
    /// What it knows of the primary.
    known: Known,
    /// When it subscribes to their events; none if it has.
    listen_at: Option<Time>,
}

impl Informants {
    /// Makes it the next Sentinel's turn.
    fn advance(&mut self, spec: &ClientSpec) {
        self.last = (self.last + 1) % spec.sentinels.1.max(1);
    }
}

/// What a client knows of the primary from Sentinels.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
enum Known {
    #[default]
    Nothing,
    /// It was told, and has had trouble with that node since.
    Doubted,
    Told,
}

impl ClientSpec {
    /// Whether an address is a Sentinel's.
    pub(super) fn is_sentinel(&self, addr: Addr) -> bool {
        let (first, count) = self.sentinels;
        (first.0..first.0 + count).contains(&addr.0)
    }

    fn sentinel(&self, place: u16) -> Addr {
        let (first, count) = self.sentinels;
        Addr(first.0 + place % count.max(1))
    }
}

impl Client {
    /// Begins with the Sentinel where it starts, or else with the first, and listens if the library
    /// does.
    pub(super) fn meet_sentinels(&mut self, spec: &ClientSpec, policy: &SentinelPolicy, now: Time) {
        if spec.is_sentinel(self.primary) {
            self.informants.last = self.primary.0 - spec.sentinels.0.0;
        }
        self.informants.listen_at = policy.on_switch.map(|_| now);
    }

    pub(super) fn listening_due(&self) -> Time {
        self.informants.listen_at.unwrap_or(Time::NEVER)
    }

    /// Subscribes to the events of the Sentinel that has answered last.
    pub(super) fn run_listening(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if self.listening_due() <= ctx.now {
            self.informants.listen_at = None;
            let sentinel = spec.sentinel(self.informants.last);
            self.dial(spec, ctx, Class::Events, sentinel);
        }
    }

    /// The connection is there on which it listens.
    pub(super) fn listen(&mut self, ctx: &mut Context<'_>, slot: u32) {
        let subscribe = Command::Subscribe(EVENTS);
        self.send(ctx, slot, own_tag(Own::Events), subscribe);
    }

    /// It listens no more: to another Sentinel soon, unless the run ends.
    pub(super) fn stopped_listening(&mut self, now: Time) {
        self.informants.last += 1;
        self.informants.listen_at = (!self.draining).then(|| now + LISTEN_AGAIN);
    }

    /// A Sentinel tells of something. What was missed before the subscription counts as told by it.
    pub(super) fn event_told(&mut self, spec: &ClientSpec, now: Time, answer: Option<Answer>) {
        let switched = match answer {
            Some(Answer::Event { what, .. }) => what == SentinelNote::SwitchPrimary,
            Some(Answer::PrimaryDown { .. } | Answer::Primary { .. }) => false,
            None => true,
        };
        let policy = spec.policy.sentinel.as_ref();
        if let Some(wait) = policy.and_then(|policy| policy.on_switch)
            && switched
            && !self.draining
        {
            self.probe.refresh_at = self.probe.refresh_at.min(now + wait);
        }
    }

    /// Whether the client must ask who the primary is before it connects to one.
    pub(super) fn must_ask(&self, spec: &ClientSpec) -> bool {
        spec.policy.sentinel.is_some()
            && match self.informants.known {
                Known::Nothing => true,
                Known::Doubted => !self.is_connected_to_primary(),
                Known::Told => false,
            }
    }

    /// Asks for the primary, and has a unit wait for the answer.
    pub(super) fn ask_for(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16) {
        let work = self.units.at(unit);
        work.cause = CommandOutcome::Unreachable;
        self.units.park(unit, Awaited::Primary);
        self.forget_answers(unit);
        // How often it asks in vain, and how long it waits in between.
        let (attempts, backoff) = match spec.policy.on_disconnect {
            DisconnectAction::Redial => (1, Backoff::NONE),
            DisconnectAction::Rediscover { attempts, backoff } => (attempts, backoff),
        };
        self.search(spec, ctx, attempts, backoff);
    }

    fn is_connected_to_primary(&self) -> bool {
        let mut pool = self.conns.pooled();
        pool.any(|(_, conn)| conn.addr == self.primary && conn.class != Class::Questions)
    }

    /// A connection could not be made or is over: it asks again, if the library does.
    pub(super) fn doubt(&mut self, spec: &ClientSpec, addr: Addr) {
        let asks = (spec.policy.sentinel.as_ref()).is_some_and(|policy| policy.each_connection);
        if asks && addr == self.primary && self.informants.known == Known::Told {
            self.informants.known = Known::Doubted;
        }
    }

    /// Who is asked first.
    pub(super) fn first_asked(&mut self, spec: &ClientSpec) -> Addr {
        self.informants.asked = 0;
        match spec.policy.sentinel {
            Some(_) => spec.sentinel(self.informants.last),
            None => Addr(0),
        }
    }

    /// Who is asked after that one has not helped; none if all have been asked. For most
    /// libraries, an attempt also ends when the node that a Sentinel named is no good.
    pub(super) fn next_asked(&mut self, spec: &ClientSpec, last: Addr) -> Option<Addr> {
        let Some(policy) = &spec.policy.sentinel else {
            return (last.0 + 1 < spec.nodes).then_some(Addr(last.0 + 1));
        };
        if !spec.is_sentinel(last) && policy.order != SentinelOrder::UntilConfirmed {
            return None;
        }
        self.informants.advance(spec);
        self.informants.asked += 1;
        let is_left = self.informants.asked < spec.sentinels.1;
        is_left.then(|| spec.sentinel(self.informants.last))
    }

    /// How the one is asked whose turn it is.
    pub(super) fn question(spec: &ClientSpec, addr: Addr) -> Command {
        match &spec.policy.sentinel {
            Some(policy) if spec.is_sentinel(addr) => Command::Sentinel(match policy.ask {
                SentinelQuestion::Address => Query::PrimaryAddress,
                SentinelQuestion::Masters | SentinelQuestion::Settled => Query::Primaries,
            }),
            Some(_) | None => Command::Role,
        }
    }

    /// A Sentinel names the primary.
    pub(super) fn primary_named(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        answer: Answer,
    ) {
        let (
            Answer::Primary {
                node,
                down,
                failing_over,
            },
            Some(policy),
        ) = (answer, &spec.policy.sentinel)
        else {
            return self.probe_failed(spec, ctx);
        };
        let refused = down || (failing_over && policy.ask == SentinelQuestion::Settled);
        // Once it is the node's turn, a failure ends the attempt.
        if !refused || policy.order == SentinelOrder::Same {
            self.probe.addr = AddressBook::of(node);
        }
        if refused {
            return self.probe_failed(spec, ctx);
        }
        if policy.order == SentinelOrder::InTurn {
            self.informants.advance(spec);
        }
        if policy.check_role {
            self.probe_again(ctx, Backoff::NONE);
        } else {
            self.primary_found(spec, ctx);
        }
    }

    /// The search is over: what is asked from now on goes there.
    pub(super) fn primary_found(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let old = std::mem::replace(&mut self.primary, self.probe.addr);
        let searched = matches!(self.probe.aim, Aim::Search { .. });
        self.informants.known = Known::Told;
        self.probe_over(spec, ctx.now);
        if searched {
            self.search_over(spec, ctx, true);
        }
        if old != self.primary && spec.policy.sentinel.is_some() {
            self.leave(spec, ctx, old);
            // What was about to dial the old one again has nothing to wait for.
            for unit in 0..self.units.table.len() {
                if self.units.table[unit].state == Progress::Sleeping(Next::Dial) {
                    self.units.set_deadline(unit as u16, ctx.now);
                }
            }
        }
    }
}

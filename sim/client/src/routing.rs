//! Where a command is sent: to the primary, or in a cluster by the client's map of slots or a
//! redirect.

use super::cluster_policy::{OwnAddress, ReadFrom, SendTo, Trouble};
use super::policy::Scope;
use super::pool::Stage;
use super::redirect::{Source, is_readonly};
use super::spec::ClientSpec;
use super::state::Client;
use super::units::{Awaited, Progress};
use super::{ConnSlot, Context, Effect};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, CommandKind, ErrorKind, HashSlot, Redirect, RedirectKind};

/// Whether the client asks for no map.
pub(super) fn has_no_map(spec: &ClientSpec) -> bool {
    let cluster = spec.policy.cluster.as_ref();
    cluster.is_some_and(|policy| policy.send_to == SendTo::PresentNode)
}

/// Whether a command has no address of its own. Who asks Sentinels is redirected by nobody.
fn sends_all_to_primary(spec: &ClientSpec) -> bool {
    spec.policy.scope == Scope::Client || spec.policy.sentinel.is_some()
}

/// What a command is routed by: its number, its kind and the slot of its keys.
type Routed = (u32, CommandKind, Option<HashSlot>);

impl Client {
    /// Where [`dispatch`](Self::dispatch) would send a new command, unless that waits for a map.
    #[inline(always)]
    pub(super) fn first_destination(
        &self,
        spec: &ClientSpec,
        ctx: &Context<'_>,
        command: Routed,
    ) -> Option<Addr> {
        match self.topology.as_ref().filter(|_| !has_no_map(spec)) {
            Some(topology) if !topology.slots.is_filled() => None,
            Some(_) if !sends_all_to_primary(spec) => Some(self.by_map(spec, ctx, command)),
            Some(_) | None => Some(self.primary),
        }
    }

    /// Sends a unit as soon as there is a connection for it.
    pub(super) fn dispatch(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16) {
        if !self.route(spec, ctx, unit) {
            return;
        }
        let primary = self.primary;
        let work = self.units.at(unit);
        if sends_all_to_primary(spec) {
            work.addr = primary;
        }
        if self.must_ask(spec) {
            return self.ask_for(spec, ctx, unit);
        }
        let work = self.units.at(unit);
        let (class, addr) = (work.class, work.addr);
        self.forget_answers(unit);
        let slot = self.connection_to(spec, ctx, class, addr);
        let conn = self.conns.at(slot);
        if conn.stage == Stage::Ready && !conn.held {
            self.transmit(spec, ctx, unit, slot);
        } else {
            conn.waiting.push_back(unit);
            let work = self.units.at(unit);
            work.state = Progress::Queued;
            work.slot = slot;
            let late = spec.policy.unsent_until(work.issued_at);
            self.units.set_deadline(unit, late);
        }
    }

    /// Finds out where a unit goes. It waits if the client knows nothing of the cluster yet; then
    /// the answer is false. A pipeline's parts for other nodes are sent off on their own.
    #[inline]
    pub(super) fn route(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16) -> bool {
        let Some(topology) = &self.topology else {
            return true;
        };
        let work = self.units.at(unit);
        if work.redirected {
            return true;
        }
        if has_no_map(spec) {
            work.addr = self.primary;
            return true;
        }
        if !topology.slots.is_filled() {
            work.deadline = Time::NEVER;
            self.units.park(unit, Awaited::Map);
            self.forget_answers(unit);
            return false;
        }
        let first = work.members[work.first];
        let addr = self.destination(spec, ctx, first);
        let work = self.units.at(unit);
        work.addr = addr;
        if work.members.len() - work.first > 1 {
            self.split(spec, ctx, unit, addr);
        }
        true
    }

    /// The node that the map says a command goes to. A command without keys goes to any node, and
    /// so does one whose slot nobody serves, as far as the client knows.
    fn destination(&self, spec: &ClientSpec, ctx: &Context<'_>, flight: u32) -> Addr {
        let flight = &self.flights[flight as usize];
        self.by_map(spec, ctx, (flight.number, flight.kind, flight.slot))
    }

    fn by_map(&self, spec: &ClientSpec, ctx: &Context<'_>, (number, kind, slot): Routed) -> Addr {
        let Some(topology) = &self.topology else {
            return self.primary;
        };
        let reads = matches!(kind, CommandKind::Get | CommandKind::MGet);
        let from = spec.policy.cluster.as_ref().map(|policy| policy.read_from);
        let slots = &topology.slots;
        let known = slot.and_then(|slot| match from {
            Some(ReadFrom::Replicas) if reads => slots.reader(slot, number, ctx.topologies),
            Some(ReadFrom::Replicas | ReadFrom::Primary) | None => {
                slots.owner(slot, ctx.topologies)
            }
        });
        known.unwrap_or_else(|| slots.nth(number % slots.count()))
    }

    /// Sends off those parts of a pipeline that do not go to `addr`.
    fn split(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16, addr: Addr) {
        let Some(topology) = &mut self.topology else {
            return;
        };
        let mut parts = std::mem::take(&mut topology.parts);
        parts.clear();
        let mut place = self.units.at(unit).first + 1;
        while let Some(flight) = self.units.at(unit).members.get(place).copied() {
            let to = self.destination(spec, ctx, flight);
            if to == addr {
                place += 1;
                continue;
            }
            self.units.at(unit).members.remove(place);
            if let Some((_, part)) = parts.iter().find(|(other, _)| *other == to) {
                self.join(*part, flight);
            } else {
                let part = self.detach(unit, flight);
                let (resends, dial_failures) = {
                    let whole = self.units.at(unit);
                    (whole.resends, whole.dial_failures)
                };
                let own = self.units.at(part);
                own.resends = resends;
                own.dial_failures = dial_failures;
                parts.push((to, part));
            }
        }
        for (_, part) in &parts {
            self.dispatch(spec, ctx, *part);
        }
        if let Some(topology) = &mut self.topology {
            topology.parts = parts;
        }
    }

    /// What the client learns from a redirect of a cluster, whether it follows or not.
    pub(super) fn on_redirect(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        redirect: Redirect,
        source: Source,
    ) {
        let Some(policy) = &spec.policy.cluster else {
            return;
        };
        let refresh = match redirect.kind {
            RedirectKind::Redirect => return,
            RedirectKind::Ask(_) => policy.on_ask,
            RedirectKind::Moved(moved) => {
                if policy.send_to == SendTo::PresentNode {
                    self.primary = redirect.to;
                } else if let Some(topology) = &mut self.topology {
                    let slots = &mut topology.slots;
                    let promoted =
                        policy.moved_promotes && slots.promote(moved, redirect.to, ctx.topologies);
                    if policy.moved_corrects && !promoted {
                        slots.correct(moved, redirect.to);
                    }
                }
                policy.on_moved
            }
        };
        let own = redirect.to == source.addr;
        if own && policy.own_address == OwnAddress::Reconnect && !source.stale {
            self.replace(spec, ctx, source);
        }
        self.refresh(spec, ctx, refresh, Some(source.addr));
    }

    /// What the client learns from an error of a cluster.
    pub(super) fn on_error(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, kind: ErrorKind) {
        let sign = if kind.is_cluster_down() {
            Trouble::Clusterdown
        } else if is_readonly(kind) {
            Trouble::Readonly
        } else if kind == ErrorKind::TryAgain {
            Trouble::Tryagain
        } else if kind.is_loading() {
            Trouble::Loading
        } else {
            return;
        };
        self.troubled(spec, ctx, sign);
    }

    /// Leaves the connection on which a reply has come, so that the next command opens a new one.
    pub(super) fn replace(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, source: Source) {
        let slot = source.slot;
        let conn = self.conns.at(slot);
        if conn.generation != source.generation || conn.abandoned {
            return;
        }
        let mut homeless = self.take_waiting(slot);
        let asks = std::mem::take(&mut self.conns.at(slot).asks_topology);
        self.conns.leave_pool(slot);
        let conn = self.conns.at(slot);
        conn.abandoned = true;
        if conn.load == 0 {
            ctx.effects.push(Effect::Close(ConnSlot(slot)));
            self.conns.release(slot);
            self.topology_lost(spec, ctx, slot, asks, Trouble::LostConnection);
        } else if spec.policy.linger > Duration::ZERO {
            let until = ctx.now + spec.policy.linger;
            self.conns
                .lingering
                .push_back((until, slot, source.generation));
        }
        for unit in homeless.drain(..) {
            self.units.at(unit).state = Progress::Idle;
            self.dispatch(spec, ctx, unit);
        }
        self.conns.scratch = homeless;
    }
}

//! What becomes of replies: served, an error to be retried, a redirect to be followed.

use super::epochs::node_of;
use super::flight::{Answer, Body};
use super::note::{CommandOutcome, Note, Saw};
use super::policy::{Application, Batch, ErrorAction, Reach, RedirectAction, Scope};
use super::pool::Class;
use super::spec::ClientSpec;
use super::state::Client;
use super::subscriptions::Subscription;
use super::units::{Awaited, Next, Progress};
use super::{Context, Effect};
use rebound_engine::Time;
use rebound_server::valkey::{
    Addr, Command, ErrorKind, NodeId, Redirect, RedirectKind, Reply, Value,
};

/// Where a reply came from.
#[derive(Copy, Clone, Debug)]
pub(super) struct Source {
    pub slot: u32,
    /// Tells the connection from a later one in the same slot.
    pub generation: u32,
    pub addr: Addr,
    /// The address of the node behind it.
    pub node: Addr,
    /// The client had left the connection by then.
    pub stale: bool,
}

/// A move of the whole client in progress: the dial that concurrent redirects share.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct Moving {
    pub slot: u32,
    pub to: Addr,
    /// The unit that began it.
    pub leader: u16,
}

#[inline(always)]
pub(super) fn answer_of(reply: Reply) -> Answer {
    match reply {
        Reply::Error(kind) => Answer::Failed(kind),
        Reply::Redirect(redirect) => Answer::Redirected(redirect),
        Reply::Ok
        | Reply::Pong
        | Reply::Queued
        | Reply::Nil
        | Reply::Int(_)
        | Reply::Value(_)
        | Reply::Array(_)
        | Reply::Elements(_)
        | Reply::Subscribed
        | Reply::Published(_)
        | Reply::Info { .. }
        | Reply::Continue { .. }
        | Reply::FullResync { .. }
        | Reply::NewLine
        | Reply::Topology(_)
        | Reply::Reset
        | Reply::ConfigEpoch { .. }
        | Reply::Encoding(_)
        | Reply::Sentinel(_)
        | Reply::Module(_)
        | Reply::DualChannelSync => Answer::Served,
    }
}

/// What a reply says about the data.
#[inline(always)]
pub(super) fn saw_in(reply: Reply) -> Saw {
    match reply {
        Reply::Nil => Saw::Value(Value::Absent),
        Reply::Int(number) => Saw::Value(Value::Number(number)),
        Reply::Value(write) => Saw::Value(Value::Text(write)),
        Reply::Elements(elements) => Saw::Elements(elements),
        Reply::Ok
        | Reply::Pong
        | Reply::Queued
        | Reply::Array(_)
        | Reply::Subscribed
        | Reply::Published(_)
        | Reply::Error(_)
        | Reply::Redirect(_)
        | Reply::Info { .. }
        | Reply::Continue { .. }
        | Reply::FullResync { .. }
        | Reply::NewLine
        | Reply::Topology(_)
        | Reply::Reset
        | Reply::ConfigEpoch { .. }
        | Reply::Encoding(_)
        | Reply::Sentinel(_)
        | Reply::Module(_)
        | Reply::DualChannelSync => Saw::Nothing,
    }
}

/// Whether an error says that a write reached a replica.
pub(super) fn is_readonly(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::ReadOnly
            | ErrorKind::ExecAbortReadOnly
            | ErrorKind::ScriptReadOnly
            | ErrorKind::ScriptReadOnlyUnnamed
    )
}

/// What a library does with an error of this kind.
fn action_on(spec: &ClientSpec, kind: ErrorKind) -> ErrorAction {
    let policy = &spec.policy;
    if let Some(cluster) = &policy.cluster {
        if kind == ErrorKind::TryAgain {
            return cluster.on_tryagain;
        }
        if kind.is_cluster_down() {
            return cluster.on_clusterdown;
        }
    }
    let is = |kinds: &[ErrorKind]| kinds.contains(&kind);
    if is_readonly(kind) {
        policy.on_readonly
    } else if is(&[ErrorKind::NoReplicas, ErrorKind::ExecAbortNoReplicas]) {
        policy.on_noreplicas
    } else if is(&[ErrorKind::MasterDown, ErrorKind::ExecAbortMasterDown]) {
        policy.on_masterdown.unwrap_or(policy.on_transient)
    } else if kind.is_loading() {
        policy.on_loading.unwrap_or(policy.on_transient)
    } else if kind == ErrorKind::Unblocked {
        policy.on_transient
    } else {
        ErrorAction::Surface
    }
}

impl Client {
    /// A reply to a unit's request.
    pub(super) fn answered(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        unit: u16,
        reply: Reply,
    ) {
        let work = self.units.at(unit);
        if work.state != Progress::Sent || work.slot != slot {
            return;
        }
        let position = work.received;
        work.received += 1;
        let complete = work.received == work.expected;
        let conn = self.conns.at(slot);
        let source = Source {
            slot,
            generation: conn.generation,
            addr: conn.addr,
            node: conn.node,
            stale: conn.abandoned,
        };
        if work.transaction {
            self.transaction_answered(spec, ctx, unit, source, complete, reply);
            return;
        }
        let flight = work.members[work.first + position as usize];
        let (each, alone) = (work.each, work.expected == 1);
        let answered = &mut self.flights[flight as usize];
        answered.answer = answer_of(reply);
        answered.from = source.node;
        answered.saw = saw_in(reply);
        if complete {
            self.release_connection(spec, ctx, unit);
        }
        if !each {
            if complete {
                self.batch_answered(spec, ctx, unit, source);
            }
            return;
        }
        self.settle(spec, ctx, unit, flight, source, alone);
        if complete && !alone {
            self.units.release(unit);
        }
    }

    /// Deals with one member's answer. It gets a unit of its own if it is not finished and not
    /// `alone` in its unit.
    #[inline(always)]
    fn settle(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        flight: u32,
        source: Source,
        alone: bool,
    ) {
        let answer = self.flights[flight as usize].answer;
        if let Answer::Failed(kind) = answer {
            self.on_error(spec, ctx, kind);
        }
        let outcome = match answer {
            Answer::None => return,
            Answer::Served => CommandOutcome::Served,
            Answer::Failed(kind) if action_on(spec, kind) == ErrorAction::Surface => {
                CommandOutcome::Error(kind)
            }
            Answer::Failed(kind) => {
                let own = if alone {
                    unit
                } else {
                    self.detach(unit, flight)
                };
                self.failed(spec, ctx, own, kind, source);
                return;
            }
            Answer::Redirected(redirect) => {
                let own = if alone {
                    unit
                } else {
                    self.detach(unit, flight)
                };
                self.redirected(spec, ctx, own, redirect, source);
                return;
            }
        };
        if let Body::Single(Command::Subscribe(channel)) = self.flights[flight as usize].body
            && outcome == CommandOutcome::Served
        {
            self.subscriptions.push(Subscription {
                channel,
                slot: source.slot,
                generation: source.generation,
            });
        }
        self.end(ctx, flight, outcome);
        if alone {
            self.units.release(unit);
        }
    }

    /// All replies to a pipeline are there that is dealt with as a whole.
    fn batch_answered(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        source: Source,
    ) {
        let work = &self.units.table[usize::from(unit)];
        let redirect = work.members[work.first..]
            .iter()
            .enumerate()
            .find_map(
                |(place, flight)| match self.flights[*flight as usize].answer {
                    Answer::Redirected(redirect) => Some((work.first + place, redirect)),
                    Answer::None | Answer::Served | Answer::Failed(_) => None,
                },
            );
        let (begin, end) = match (redirect, spec.policy.batch) {
            (None, _) => (work.first, work.members.len()),
            (Some((place, _)), Batch::FromFirst) => (work.first, place),
            (Some(_), Batch::Whole | Batch::Each) => (0, 0),
        };
        for place in begin..end {
            let flight = self.units.at(unit).members[place];
            self.settle(spec, ctx, unit, flight, source, false);
        }
        if let Some((_, redirect)) = redirect {
            let work = self.units.at(unit);
            work.first = work.first.max(end);
            self.redirected(spec, ctx, unit, redirect, source);
        } else {
            self.units.release(unit);
        }
    }

    /// A reply to MULTI, to a command inside, or to EXEC.
    fn transaction_answered(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        source: Source,
        complete: bool,
        reply: Reply,
    ) {
        let answer = answer_of(reply);
        let work = self.units.at(unit);
        let (slot, flight) = (work.slot, work.members[0]);
        if !complete {
            if let Answer::Redirected(redirect) = answer {
                work.inner_redirect.get_or_insert(redirect);
            }
            return;
        }
        let inner = work.inner_redirect;
        if matches!(answer, Answer::Redirected(..)) {
            self.conns.at(slot).dirty = true;
        }
        self.release_connection(spec, ctx, unit);
        // Release candidate 1 drops a redirected command silently and executes the rest: a
        // library that looks at EXEC's reply alone takes that for success.
        let blind = spec.policy.batch == Batch::Each && answer == Answer::Served;
        self.flights[flight as usize].from = source.node;
        self.flights[flight as usize].answer = match inner {
            Some(redirect) if !blind && !matches!(answer, Answer::Redirected(..)) => {
                Answer::Redirected(redirect)
            }
            Some(_) | None => answer,
        };
        self.settle(spec, ctx, unit, flight, source, true);
    }

    /// An error that the library does not simply report.
    fn failed(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        kind: ErrorKind,
        source: Source,
    ) {
        let late = self.is_late(spec, ctx.now, unit);
        let work = self.units.at(unit);
        work.cause = CommandOutcome::Error(kind);
        let tries = work.error_retries;
        work.error_retries += 1;
        match action_on(spec, kind) {
            ErrorAction::Retry { attempts, backoff } if tries < attempts && !late => {
                let wait = backoff.wait(tries, "error-wait", ctx);
                self.sleep(spec, ctx, unit, wait, Next::Retry);
            }
            ErrorAction::Reconnect { attempts, backoff } if tries < attempts && !late => {
                let wait = backoff.wait(tries, "error-wait", ctx);
                self.replace(spec, ctx, source);
                self.sleep(spec, ctx, unit, wait, Next::Retry);
            }
            ErrorAction::Rediscover { attempts, backoff } if tries < attempts && !late => {
                self.units.park(unit, Awaited::Primary);
                self.search(spec, ctx, attempts, backoff);
            }
            ErrorAction::Leave => {
                self.replace(spec, ctx, source);
                self.doubt(spec, source.addr);
                self.fail(ctx, unit, CommandOutcome::Error(kind));
            }
            ErrorAction::Surface
            | ErrorAction::Retry { .. }
            | ErrorAction::Reconnect { .. }
            | ErrorAction::Rediscover { .. } => {
                self.fail(ctx, unit, CommandOutcome::Error(kind));
            }
        }
    }

    fn is_late(&mut self, spec: &ClientSpec, now: Time, unit: u16) -> bool {
        let since = now.since(self.units.at(unit).issued_at);
        spec.policy
            .redirect_deadline
            .is_some_and(|limit| since > limit)
    }

    /// A unit, some of whose members were redirected, is to go where the first of the redirects
    /// points.
    fn redirected(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        redirect: Redirect,
        source: Source,
    ) {
        let to = redirect.to;
        let policy = &spec.policy;
        if policy.cluster.is_some() {
            self.units.at(unit).asking = matches!(redirect.kind, RedirectKind::Ask(_));
            self.on_redirect(spec, ctx, redirect, source);
        }
        let late = self.is_late(spec, ctx.now, unit);
        let work = self.units.at(unit);
        let follows = policy.redirect == RedirectAction::Follow
            && (policy.follow_transactions || !work.transaction)
            && (policy.follow_pipelines || !work.piped);
        if !follows {
            let tries = work.application_retries;
            work.application_retries += 1;
            match policy.application {
                Application::Retry { attempts, backoff } if tries < attempts => {
                    self.note_hops(spec, ctx, unit, source);
                    let wait = backoff.wait(tries, "application-wait", ctx);
                    self.sleep(spec, ctx, unit, wait, Next::Follow(to));
                }
                Application::GiveUp | Application::Retry { .. } => {
                    self.fail(ctx, unit, CommandOutcome::Redirect);
                }
            }
            return;
        }
        let stale = source.stale && policy.stale_filter;
        if !stale
            && !late
            && let Some(epochs) = self.stale_epochs(spec, unit, redirect)
        {
            let wait = self.ignore(ctx, unit, source, epochs);
            self.sleep(spec, ctx, unit, wait, Next::Retry);
            return;
        }
        let work = self.units.at(unit);
        let follow = work.redirects;
        let most = match policy.max_transaction_redirects {
            Some(most) if work.transaction => Some(most),
            Some(_) | None => policy.max_redirects,
        };
        if late || most.is_some_and(|most| follow >= most) {
            self.fail(ctx, unit, CommandOutcome::Redirect);
            // The pool is renewed before the attempts are counted.
            if policy.reach == Reach::NewPool && !stale {
                self.renew_pool(spec, ctx, to);
            }
            return;
        }
        work.redirects += 1;
        if stale {
            self.dispatch(spec, ctx, unit);
            return;
        }
        self.believe(unit, redirect);
        let bounces = self.note_hops(spec, ctx, unit, source);
        let mut wait = policy.redirect_delay.wait(follow, "redirect-wait", ctx);
        if let (Some(guard), Some(bounces)) = (policy.bounce_guard, bounces) {
            wait += guard.wait(bounces - 1, "guard-wait", ctx);
        }
        self.sleep(spec, ctx, unit, wait, Next::Follow(to));
    }

    /// Notes down the redirects of a unit's members that are followed. The most bounces that
    /// one of those sent back has seen, if any was.
    #[inline(always)]
    fn note_hops(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        source: Source,
    ) -> Option<u32> {
        let work = &self.units.table[usize::from(unit)];
        let node = ctx.addresses.node(source.node);
        let from = node_of(ctx, source.node);
        let bit = |node: NodeId| 1_u64 << (node.0 % 64);
        let mut most = None;
        for place in &work.members[work.first..] {
            let flight = &mut self.flights[*place as usize];
            let Answer::Redirected(Redirect {
                to,
                kind: via,
                belief,
                ..
            }) = flight.answer
            else {
                continue;
            };
            flight.hops += 1;
            let from_bit = node.map_or(0, bit);
            // Where a name has led shows in who answers.
            let came_back =
                flight.by_name == Some(source.addr) && flight.redirected_by & from_bit != 0;
            flight.redirected_by |= from_bit;
            let target = if spec.policy.same_node_only {
                node
            } else {
                ctx.addresses.node(to)
            };
            flight.by_name = target.is_none().then_some(to);
            let goes_back = target.is_some_and(|target| flight.redirected_by & bit(target) != 0);
            let bounce = goes_back || came_back;
            if bounce {
                flight.bounces += 1;
                most = most.max(Some(flight.bounces));
            }
            ctx.effects.push(Effect::Note(Note::Hop {
                command: flight.number,
                kind: flight.kind,
                from,
                to,
                via,
                hops: flight.hops,
                bounce,
                belief,
            }));
        }
        most
    }

    /// Goes where a redirect points.
    #[inline(always)]
    pub(super) fn follow(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16, to: Addr) {
        let policy = &spec.policy;
        let work = self.units.at(unit);
        let to = if policy.same_node_only { work.addr } else { to };
        match (policy.scope, policy.reach) {
            (Scope::Command, _) => {
                work.addr = to;
                work.redirected = true;
                self.dispatch(spec, ctx, unit);
            }
            (Scope::Client, Reach::Warm) => {
                self.primary = to;
                self.dispatch(spec, ctx, unit);
            }
            (Scope::Client, Reach::NewPool) => {
                self.renew_pool(spec, ctx, to);
                self.dispatch(spec, ctx, unit);
            }
            (Scope::Client, Reach::Dial) => {
                self.units.park(unit, Awaited::Move);
                self.forget_answers(unit);
                if self.moving.is_none() {
                    let slot = self.dial(spec, ctx, Class::Next, to);
                    self.moving = Some(Moving {
                        slot,
                        to,
                        leader: unit,
                    });
                }
            }
        }
    }

    fn renew_pool(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, to: Addr) {
        self.primary = to;
        self.abandon_pool(spec, ctx, None);
    }

    /// The connection to the new primary is ready: the client moves there.
    pub(super) fn moved(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(moving) = self.moving.take() else {
            return;
        };
        self.primary = moving.to;
        self.conns.share(moving.slot);
        self.abandon_pool(spec, ctx, Some(moving.slot));
        let mut left = self.units.all();
        while let Some(unit) = self.units.unpark(&mut left, Awaited::Move) {
            self.dispatch(spec, ctx, unit);
        }
    }

    /// The new primary cannot be reached: the unit that dialled backs off, those that waited
    /// with it go back to the old one at once.
    pub(super) fn move_failed(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let Some(moving) = self.moving.take() else {
            return;
        };
        let mut left = self.units.all();
        while let Some(unit) = self.units.unpark(&mut left, Awaited::Move) {
            if unit == moving.leader {
                self.unreachable(spec, ctx, unit);
            } else {
                self.dispatch(spec, ctx, unit);
            }
        }
    }
}

//! How commands are issued, sent and ended.

use super::cluster_policy::Trouble;
use super::flight::{Answer, Body, Flight};
use super::generate::{Generated, generate, inner_command};
use super::note::CommandOutcome;
use super::policy::{Batch, RedirectAction, TimeoutAction};
use super::pool::Class;
use super::spec::ClientSpec;
use super::state::Client;
use super::units::{Next, Progress};
use super::{Context, Effect};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Command, Tag};

/// No worker: the command belongs to an open loop.
pub(super) const NO_WORKER: u16 = u16::MAX;

impl Client {
    /// Issues a worker's next command or pipeline.
    pub(super) fn issue(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        worker: u16,
        wanted_at: Time,
    ) {
        let id = self.id;
        self.issue_as(spec, ctx, worker, wanted_at, |ctx| generate(spec, id, ctx));
    }

    /// How many commands its application has yet to issue.
    #[inline]
    pub(super) fn commands_left(&self, spec: &ClientSpec) -> u64 {
        let left = |most: u64| most.saturating_sub(self.issued - self.renewed);
        spec.workload.commands.map_or(u64::MAX, left)
    }

    /// [`issue`](Self::issue), of the commands that `next` makes.
    #[inline]
    pub(super) fn issue_as(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        worker: u16,
        wanted_at: Time,
        next: impl Fn(&mut Context<'_>) -> Generated,
    ) {
        let count = u64::from(spec.workload.pipeline).min(self.commands_left(spec));
        if count == 0 || self.draining {
            return;
        }
        let unit = self.units.take(Class::Shared, self.primary, ctx.now);
        for index in 0..count {
            let made = next(ctx);
            if index == 0 && worker != NO_WORKER {
                let own = &mut self.workers[usize::from(worker)];
                own.remaining = count as u16;
                own.think = made.think;
            }
            self.add(spec, ctx, unit, made, worker, wanted_at);
            if count == 1 {
                self.units.at(unit).class = Class::of(made.kind);
            }
        }
        let work = self.units.at(unit);
        work.piped = count > 1;
        work.each = count == 1
            || spec.policy.batch == Batch::Each
            || spec.policy.redirect == RedirectAction::Surface
            || !spec.policy.follow_pipelines;
        self.dispatch(spec, ctx, unit);
    }

    /// Issues a command as a member of a unit.
    #[inline(always)]
    pub(super) fn add(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        made: Generated,
        worker: u16,
        wanted_at: Time,
    ) {
        let flight = Flight {
            queued: ctx.now.since(wanted_at),
            ..Flight::new(self.issued as u32, &made, worker, ctx.now, self.primary)
        };
        self.issued += 1;
        self.open += 1;
        ctx.effects.push(Effect::Note(flight.issued(spec)));
        self.enter(unit, flight);
    }

    /// Enters the latest command in the tables, as a member of a unit.
    #[inline(always)]
    pub(super) fn enter(&mut self, unit: u16, flight: Flight) {
        self.numbers.issue(unit, flight.number);
        let place = self.store(flight);
        let work = self.units.at(unit);
        work.members.push(place);
        work.transaction = matches!(flight.body, Body::Transaction { .. });
    }

    #[inline(always)]
    fn store(&mut self, flight: Flight) -> u32 {
        if let Some(place) = self.free_flights.pop() {
            self.flights[place as usize] = flight;
            place
        } else {
            self.flights.push(flight);
            self.flights.len() as u32 - 1
        }
    }

    /// Gives a member of a pipeline a unit of its own.
    pub(super) fn detach(&mut self, unit: u16, flight: u32) -> u16 {
        let old = self.units.at(unit);
        let (class, addr, issued_at, piped) = (old.class, old.addr, old.issued_at, old.piped);
        let own = self.units.take(class, addr, issued_at);
        let work = self.units.at(own);
        work.piped = piped;
        self.join(own, flight);
        own
    }

    /// Puts a command that was in another unit at the end of this one.
    pub(super) fn join(&mut self, unit: u16, flight: u32) {
        self.units.at(unit).members.push(flight);
        let number = self.flights[flight as usize].number;
        self.numbers.move_to(unit, number);
    }

    /// What was answered counts no more: the unit is on its way again.
    pub(super) fn forget_answers(&mut self, unit: u16) {
        let work = &self.units.table[usize::from(unit)];
        for place in &work.members[work.first..] {
            self.flights[*place as usize].answer = Answer::None;
        }
    }

    /// Sends a unit on a ready connection.
    pub(super) fn transmit(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        slot: u32,
    ) {
        self.clean(ctx, slot);
        let work = &mut self.units.table[usize::from(unit)];
        if std::mem::take(&mut work.asking) {
            let first = work.members[work.first];
            let request = rebound_server::valkey::Request {
                tag: Tag::ahead_of(self.flights[first as usize].number),
                command: Command::Asking,
            };
            ctx.effects
                .push(Effect::Send(super::ConnSlot(slot), request));
        }
        let mut limit = spec.policy.reply_limit();
        let mut expected = 0;
        for place in &work.members[work.first..] {
            let flight = &self.flights[*place as usize];
            let tag = Tag::command(flight.number);
            let mut say = |command| {
                expected += 1;
                ctx.effects.push(Effect::Send(
                    super::ConnSlot(slot),
                    rebound_server::valkey::Request { tag, command },
                ));
            };
            match flight.body {
                Body::Single(command) => {
                    if let Command::BlPop { timeout_ms, .. } = command {
                        limit = match timeout_ms {
                            0 => Duration(u64::MAX),
                            ms => limit + Duration::millis(u64::from(ms)),
                        };
                    }
                    say(command);
                }
                Body::Transaction { keys, at, first } => {
                    say(Command::Multi);
                    for index in 0..spec.workload.transaction_size {
                        say(inner_command(&spec.workload, keys, at, first, index));
                    }
                    say(Command::Exec);
                }
            }
        }
        self.await_replies(unit, slot, expected, ctx.now + limit);
    }

    /// A unit has been sent.
    #[inline(always)]
    pub(super) fn await_replies(&mut self, unit: u16, slot: u32, expected: u32, deadline: Time) {
        let work = self.units.at(unit);
        work.state = Progress::Sent;
        work.slot = slot;
        work.received = 0;
        work.expected = expected;
        work.inner_redirect = None;
        work.redirected = false;
        let conn = self.conns.at(slot);
        conn.held = work.transaction;
        self.units.load(unit, conn);
        self.units.set_deadline(unit, deadline);
    }

    /// Lets a unit wait before it goes on.
    #[inline]
    pub(super) fn sleep(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        unit: u16,
        wait: Duration,
        next: Next,
    ) {
        if wait == Duration::ZERO {
            self.go_on(spec, ctx, unit, next);
        } else {
            self.units.at(unit).state = Progress::Sleeping(next);
            self.units.set_deadline(unit, ctx.now + wait);
        }
    }

    #[inline(always)]
    fn go_on(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16, next: Next) {
        match next {
            Next::Follow(to) => self.follow(spec, ctx, unit, to),
            Next::Resend => self.resend(spec, ctx, unit),
            Next::Retry | Next::Dial => self.dispatch(spec, ctx, unit),
        }
    }

    /// A unit's replies have not come in time.
    fn reply_late(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, unit: u16) {
        let work = self.units.at(unit);
        let slot = work.slot;
        if spec.policy.on_timeout == TimeoutAction::Close || work.class != Class::Shared {
            self.hang_up(spec, ctx, slot, Some(unit));
            return;
        }
        if work.each && !work.transaction {
            work.first += work.received as usize;
        }
        // Nobody will look at what EXEC replies: it may leave the server in MULTI.
        self.conns.at(slot).dirty |= work.transaction;
        self.release_connection(spec, ctx, unit);
        self.fail(ctx, unit, CommandOutcome::TimedOut);
        self.troubled(spec, ctx, Trouble::Timeout);
    }

    /// Ends a unit: those of its members that have an answer by that, the others with
    /// `otherwise`.
    pub(super) fn fail(&mut self, ctx: &mut Context<'_>, unit: u16, otherwise: CommandOutcome) {
        let first = self.units.at(unit).first;
        for place in first..self.units.at(unit).members.len() {
            let flight = self.units.at(unit).members[place];
            let outcome = match self.flights[flight as usize].answer {
                Answer::Served => CommandOutcome::Served,
                Answer::Failed(kind) => CommandOutcome::Error(kind),
                Answer::None | Answer::Redirected(..) => otherwise,
            };
            self.end(ctx, flight, outcome);
        }
        self.units.release(unit);
    }

    /// Ends a logical command.
    pub(super) fn end(&mut self, ctx: &mut Context<'_>, flight: u32, outcome: CommandOutcome) {
        let ended = &self.flights[flight as usize];
        ctx.effects
            .push(Effect::Note(ended.ended(ctx.now, outcome)));
        self.free_flights.push(flight);
        self.numbers.end(ended.number);
        self.open -= 1;
        if ended.worker != NO_WORKER {
            let worker = &mut self.workers[usize::from(ended.worker)];
            worker.remaining -= 1;
            if worker.remaining == 0 && !self.draining {
                let at = ctx.now + worker.think;
                self.thinking.push(at, ended.worker);
            }
        }
    }

    /// Wakes units whose sleep is over or whose reply is late.
    #[inline]
    pub(super) fn run_units(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        if self.units.earliest <= ctx.now {
            self.wake_units(spec, ctx);
        }
    }

    #[inline(never)]
    fn wake_units(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let mut left = self.units.all();
        while let Some(unit) = self.units.next_due(&mut left, ctx.now) {
            let work = self.units.at(unit);
            match work.state {
                Progress::Sent => self.reply_late(spec, ctx, unit),
                Progress::Queued => {
                    let slot = work.slot;
                    self.conns.stop_waiting(slot, unit);
                    self.fail(ctx, unit, CommandOutcome::TimedOut);
                }
                Progress::Sleeping(next) => {
                    work.state = Progress::Idle;
                    self.go_on(spec, ctx, unit, next);
                }
                Progress::Free | Progress::Idle | Progress::Parked(_) => {}
            }
        }
        self.units.update_earliest();
    }
}

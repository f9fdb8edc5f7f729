//! The routine of a client with one worker: it thinks, sends a command over an idle connection, is
//! served, and thinks again.
//!
//! Most inputs of most runs are such steps. They need none of the client's tables, so they are taken
//! here, in a fraction of the time and memory. TCP does the same, as header prediction. No policy is
//! applied here: at any other input the tables are brought up to date, and the general rules take
//! it. The effects are the same either way, which `tests/random.rs` checks for every preset.

use super::flight::{Answer, Body, Flight};
use super::generate::{Generated, generate};
use super::pool::{Class, Stage};
use super::redirect::{answer_of, saw_in};
use super::spec::ClientSpec;
use super::state::{Client, Worker};
use super::{CommandOutcome, ConnSlot, Context, Effect, Input, Note, Pending, Waits};
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, Reply, Request, Tag};

/// The only worker.
const WORKER: u16 = 0;

/// What a client in its routine has not entered in its tables.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct Routine {
    /// When the first of the client's other timers is due.
    other_timers: Time,
    /// The earliest deadline that one of its commands has had.
    earliest_deadline: Time,
    /// When the worker issues its next command, or has issued the open one.
    issue_at: Time,
    /// The command that waits for its reply.
    open: Option<Generated>,
    /// The connection of the latest command.
    over: Option<Idle>,
}

/// A connection that is ready, and that nothing else uses.
#[derive(Copy, Clone, Debug, Hash)]
struct Idle {
    slot: ConnSlot,
    addr: Addr,
    node: Addr,
}

/// All effects of a step of the routine, in their order.
pub struct Step {
    pub note: Note,
    pub send: Option<(ConnSlot, Request)>,
    pub wake_at: Option<Time>,
}

impl Routine {
    /// When the first timer is due that is not the worker's.
    #[inline(always)]
    fn until(&self) -> Time {
        self.other_timers.min(self.earliest_deadline)
    }

    /// When the client has something to do, whatever comes.
    #[inline(always)]
    pub(super) fn next_due(&self) -> Time {
        match self.open {
            Some(_) => self.until(),
            None => self.until().min(self.issue_at),
        }
    }

    #[inline(always)]
    fn flight(&self, number: u32, made: &Generated, from: Addr) -> Flight {
        Flight::new(number, made, WORKER, self.issue_at, from)
    }
}

impl Client {
    /// How many of its first bytes the routine needs.
    pub const ROUTINE_BYTES: usize = std::mem::offset_of!(Client, renewed);

    /// Whether its next input is likely to need more than those.
    #[inline(always)]
    pub fn needs_tables(&self) -> bool {
        (self.routine.as_ref()).is_none_or(|routine| routine.over.is_none())
    }

    /// Takes up the routine, if the client has nothing to do but let its only worker think.
    #[inline]
    pub(super) fn begin_routine(&mut self, spec: &ClientSpec) {
        if self.open == 0
            && self.workers.len() == 1
            && spec.workload.pipeline == 1
            && self.subscriptions.is_empty()
            && !self.draining
            && !self.must_ask(spec)
            && let Some((issue_at, _)) = self.thinking.pop_due(Time::NEVER)
        {
            let earliest_deadline = std::mem::replace(&mut self.units.earliest, Time::NEVER);
            self.routine = Some(Routine {
                other_timers: self.next_due(),
                earliest_deadline,
                issue_at,
                open: None,
                over: None,
            });
        }
    }

    /// Enters in the tables what the general rules would have by now.
    #[inline(never)]
    pub(super) fn end_routine(&mut self, spec: &ClientSpec) {
        let Some(routine) = self.routine.take() else {
            return;
        };
        self.units.earliest = routine.earliest_deadline;
        let Some((made, over)) = routine.open.zip(routine.over) else {
            return self.thinking.push(routine.issue_at, WORKER);
        };
        self.workers[usize::from(WORKER)] = Worker {
            remaining: 1,
            think: made.think,
        };
        let unit = self.units.take(Class::Shared, over.addr, routine.issue_at);
        self.enter(
            unit,
            routine.flight(self.latest_number(), &made, self.primary),
        );
        let deadline = routine.issue_at + spec.policy.reply_limit();
        self.await_replies(unit, over.slot.0, 1, deadline);
    }

    /// [`handle`](Self::handle), but the effects of a step of the routine are returned, and not
    /// added to the context's: a driver can carry them out without a list in between.
    #[inline(always)]
    pub fn step(&mut self, spec: &ClientSpec, input: Input, ctx: &mut Context<'_>) -> Option<Step> {
        if let Some(routine) = &self.routine
            && ctx.now < routine.until()
        {
            if let Input::Reply(slot, tag, reply) = &input {
                if let Some(step) = self.served_in_routine(ctx.now, *slot, *tag, reply) {
                    return Some(step);
                }
            } else if matches!(input, Input::Wake)
                && routine.open.is_none()
                && routine.issue_at == ctx.now
                && self.commands_left(spec) > 0
            {
                self.wakes.passed(ctx.now);
                let made = generate(spec, self.id, ctx);
                let step = self.issue_in_routine(spec, ctx, &made);
                if step.is_none() {
                    self.issue_out_of_routine(spec, ctx, made);
                }
                return step;
            }
        }
        if !(matches!(input, Input::Wake) && self.pass_deadline(ctx)) {
            self.follow_rules(spec, input, ctx);
        }
        None
    }

    /// Takes a wake-up while the worker thinks and no other timer is due: it was for the deadline of a
    /// command that has long been served. Whether it is one.
    #[inline(always)]
    fn pass_deadline(&mut self, ctx: &mut Context<'_>) -> bool {
        let Some(routine) = self.routine.as_mut().filter(|routine| {
            routine.open.is_none()
                && routine.earliest_deadline <= ctx.now
                && ctx.now < routine.other_timers.min(routine.issue_at)
        }) else {
            return false;
        };
        routine.earliest_deadline = Time::NEVER;
        self.wakes.passed(ctx.now);
        let due = routine.next_due();
        ctx.effects
            .extend(self.wakes.want(due).then_some(Effect::WakeAt(due)));
        true
    }

    #[inline(always)]
    fn issue_in_routine(
        &mut self,
        spec: &ClientSpec,
        ctx: &Context<'_>,
        made: &Generated,
    ) -> Option<Step> {
        let (Body::Single(command), Class::Shared) = (made.body, Class::of(made.kind)) else {
            return None;
        };
        let number = self.issued as u32;
        let addr = self.first_destination(spec, ctx, (number, made.kind, made.slot))?;
        let over = match self.routine.as_ref()?.over {
            Some(over) if over.addr == addr => over,
            Some(_) | None => self.idle_connection(addr)?,
        };
        let routine = self.routine.as_mut()?;
        let deadline = ctx.now + spec.policy.reply_limit();
        routine.earliest_deadline = routine.earliest_deadline.min(deadline);
        routine.open = Some(*made);
        routine.over = Some(over);
        self.issued += 1;
        self.open += 1;
        let (tag, until) = (Tag::command(number), routine.until());
        Some(Step {
            note: routine.flight(number, made, self.primary).issued(spec),
            send: Some((over.slot, Request { tag, command })),
            wake_at: self.wakes.want(until).then_some(until),
        })
    }

    /// The command that was drawn needs the general rules.
    #[cold]
    fn issue_out_of_routine(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, made: Generated) {
        self.end_routine(spec);
        self.thinking.clear();
        self.issue_as(spec, ctx, WORKER, ctx.now, |_| made);
        self.finish_input(spec, ctx);
    }

    #[inline(always)]
    fn served_in_routine(
        &mut self,
        now: Time,
        slot: ConnSlot,
        tag: Tag,
        reply: &Reply,
    ) -> Option<Step> {
        let number = self.latest_number();
        let routine = self.routine.as_mut()?;
        let (made, over) = (routine.open.as_ref()?, routine.over?);
        let is_awaited = slot == over.slot && tag.part_of() == Some(number);
        if !is_awaited
            || !matches!(answer_of(*reply), Answer::Served)
            || made.think == Duration::ZERO
        {
            return None;
        }
        let flight = Flight {
            saw: saw_in(*reply),
            ..routine.flight(number, made, over.node)
        };
        routine.issue_at = now + made.think;
        routine.open = None;
        self.open -= 1;
        let due = routine.next_due();
        Some(Step {
            note: flight.ended(now, CommandOutcome::Served),
            send: None,
            wake_at: self.wakes.want(due).then_some(due),
        })
    }

    /// The connection that a command to this address gets, if it can be sent there without more ado.
    #[inline(never)]
    fn idle_connection(&self, addr: Addr) -> Option<Idle> {
        let mut pool = self.conns.pooled();
        let (slot, conn) =
            pool.find(|(_, conn)| conn.addr == addr && conn.class == Class::Shared)?;
        let is_used = !conn.is_idle() || conn.held || conn.dirty;
        (conn.stage == Stage::Ready && !is_used).then_some(Idle {
            slot: ConnSlot(slot),
            addr,
            node: conn.node,
        })
    }

    /// The routine's unfinished command.
    pub(super) fn pending_in_routine(&self) -> Option<Pending> {
        let routine = self.routine.as_ref()?;
        let (made, over) = routine.open.zip(routine.over)?;
        Some(Pending {
            command: self.latest_number(),
            kind: made.kind,
            issued_at: routine.issue_at,
            queued: Duration::ZERO,
            waits: Waits::Reply(over.addr),
            over: Some(over.slot.0),
        })
    }

    #[inline(always)]
    fn latest_number(&self) -> u32 {
        (self.issued as u32).wrapping_sub(1)
    }
}

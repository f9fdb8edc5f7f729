//! Detects programs that repeat a refused request or connection attempt without a pause.
//!
//! Such a loop makes thousands of requests in each virtual second, so it must be found while the run
//! proceeds. A high rate of refusals alone is no loop: many callers that each back off have one too,
//! and so has a fast client that follows a redirect for each request. A loop's refusals therefore
//! have to outnumber the work that its program begins by itself, or completes.

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Addr, CommandKind, ExternalRequestId};
use rebound_trial::site::failover_time;

/// Computation takes next to no virtual time, so a program that sends later than this after its
/// latest input has waited for a timer.
const REACTION_TIME: Duration = Duration::micros(100);

/// The longest time between two refusals of a loop. It leaves room for a query to a Sentinel and
/// for a new connection with its handshakes.
const LONGEST_GAP: Duration = Duration::millis(12);

/// The refusals after which they are compared with the program's other work.
const BLOCK: u64 = 100;

/// The most requests that a loop's program may begin by itself, or complete, during one block.
const OTHER_WORK_PER_BLOCK: u64 = 25;

/// A pipeline or a queue of waiting requests is refused within less time.
const SHORTEST_LOOP: Duration = Duration::millis(500);

/// `test` keeps its load for 8 s after the faults, and `stuck-client` waits for 10 s by default. A
/// loop gets this much less, so that no second, longer run is needed to establish it.
const PATIENCE_SAVED: Duration = Duration::secs(3);

/// The refused connection attempts after which a storm may end the run.
const ENOUGH_DIALS: u64 = 10_000;

/// The time after the faults have healed in which a server may begin to listen again.
const RESTART_TIME: Duration = Duration::secs(1);

/// The system calls for each refusal that make a loop too costly to follow for its whole patience.
/// A library that buffers its input needs a handful.
const COSTLY_CALLS: u64 = 30;

/// The time after the failover in which even a costly loop may end by itself.
const LEAST_PATIENCE: Duration = Duration::secs(2);

/// The action that a program repeats.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RepeatedAction {
    /// A read, a write or a subscription, at any server.
    Command(CommandKind),
    /// Any other request, such as a login.
    Housekeeping,
    Dial(Addr),
}

/// One refused request or connection attempt.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Refusal {
    pub at: Time,
    pub connection: u32,
    /// The request, and the part of it that got the error. `None` for a connection attempt.
    pub requests: Option<(ExternalRequestId, ExternalRequestId)>,
    /// True if the server has said that it is still recovering.
    pub is_loading: bool,
}

/// Refusals of one action that follow each other closely.
#[derive(Copy, Clone, Debug)]
pub(crate) struct RefusalStreak {
    pub since: Time,
    pub repeats: u64,
    pub last: Refusal,
}

impl RefusalStreak {
    fn length(&self) -> Duration {
        self.last.at.since(self.since)
    }
}

#[derive(Debug)]
struct OpenStreak {
    all: RefusalStreak,
    /// The part whose blocks have passed the comparison.
    confirmed: Option<RefusalStreak>,
    /// The value of [`ProgramWork::other_than`] at the start of the current block.
    other_work: u64,
    /// The system calls that all programs had made at its start.
    earlier_calls: u64,
    /// The start of its last part in which the program used one connection, and dialled no other.
    unchanged_since: Time,
    /// The value of [`ProgramWork::connections`] then.
    connections: u64,
}

impl OpenStreak {
    fn new(first: Refusal, other_work: u64, earlier_calls: u64) -> OpenStreak {
        OpenStreak {
            all: RefusalStreak {
                since: first.at,
                repeats: 0,
                last: first,
            },
            confirmed: None,
            other_work,
            earlier_calls,
            unchanged_since: first.at,
            connections: 0,
        }
    }

    fn as_loop(&self) -> Option<RefusalStreak> {
        self.confirmed
            .filter(|streak| streak.length() >= SHORTEST_LOOP)
    }
}

/// The counts of one program.
#[derive(Debug, Default)]
struct ProgramWork {
    last_input_at: Time,
    /// True from a prompt read of that input until the next output.
    is_reading: bool,
    /// The arrival of the resolver's latest answer, which may be in the future.
    dns_answer_at: Time,
    /// The requests, lookups and connection attempts that were no reaction to an input.
    unprompted: u64,
    served: BTreeMap<CommandKind, u64>,
    last_served_at: Time,
    connections: u64,
}

impl ProgramWork {
    /// Returns the count of the work that speaks against a loop of `action`.
    fn other_than(&self, action: RepeatedAction) -> u64 {
        let served = match action {
            // Each round of a loop may have other commands that succeed, such as a read.
            RepeatedAction::Command(kind) => self.served.get(&kind).copied().unwrap_or(0),
            RepeatedAction::Housekeeping | RepeatedAction::Dial(_) => self.served.values().sum(),
        };
        self.unprompted + served
    }
}

/// The conditions on which a loop ends its run. A loop that ends with the failover meets none.
#[derive(Debug, Default)]
pub(super) struct LoopLimits {
    healed_at: Time,
    /// The longest fault of the timeline, or `None` if faults can outlast their steps otherwise.
    longest_fault: Option<Duration>,
    /// The time at which the last fault ends, once all steps have run.
    faults_end_at: Option<Time>,
    failover_time: Duration,
    /// The limit of `stuck-client`, if that is checked.
    patience: Option<Duration>,
    /// The attempts and the interval of `connection-storm`, if that is checked.
    storm: Option<(u64, Duration)>,
}

impl LoopLimits {
    pub(super) fn of(plan: &Plan) -> LoopLimits {
        if !plan.may_end_at_loop() {
            return LoopLimits::default();
        }

        let stuck = &plan.checks.stuck_client;
        let storm = &plan.checks.connection_storm;
        let has_only_steps = plan.faults.specs.is_empty() && plan.reshardings().next().is_none();
        let lengths = plan
            .timeline
            .iter()
            .filter_map(|step| step.action.duration());

        LoopLimits {
            healed_at: plan.limits.heal_at,
            longest_fault: has_only_steps.then(|| lengths.max().unwrap_or_default()),
            faults_end_at: None,
            failover_time: failover_time(plan).unwrap_or_default(),
            patience: stuck.enabled.then_some(stuck.within),
            storm: (storm.enabled).then_some((storm.max_opened.into(), storm.within)),
        }
    }

    /// Returns the cause of the finding with which a loop ends the run, if it does.
    fn verdict(
        &self,
        action: RepeatedAction,
        streak: &RefusalStreak,
        work: &ProgramWork,
    ) -> Option<Cause> {
        let failed_over_at = streak.since + self.failover_time;

        // A needless attempt to connect or to log in does not make a served program stuck.
        let is_served = work.last_served_at > failed_over_at;
        if is_served && !matches!(action, RepeatedAction::Command(_)) {
            let is_dial = matches!(action, RepeatedAction::Dial(_));
            let outlasts_faults = streak.last.at > self.healed_at + RESTART_TIME;
            if is_dial && outlasts_faults && self.is_storm(streak, work) {
                return Some(Cause::DialLoop);
            }
            if streak.last.at <= work.last_served_at + self.patience? {
                return None;
            }
        }

        let patience = self.patience?;
        let after_faults = Duration(
            patience
                .0
                .saturating_sub(PATIENCE_SAVED.0)
                .max(patience.0 / 2),
        );
        let overdue_at = (failed_over_at + patience).max(self.healed_at + after_faults);
        (streak.last.at > overdue_at && !streak.last.is_loading).then_some(Cause::BusyLoop)
    }

    /// Returns whether the cause of a loop can no longer change: the faults and the failover are
    /// over, and the program has since stayed with one connection to a server that refuses it.
    fn is_final(&self, streak: &OpenStreak) -> bool {
        let last = &streak.all.last;
        let faults_end_at = self.faults_end_at.unwrap_or(Time::NEVER);
        let settled_at = faults_end_at.min(self.healed_at) + self.failover_time;

        self.patience.is_some()
            && !last.is_loading
            && last.at > settled_at.max(streak.unchanged_since) + LEAST_PATIENCE
    }

    /// The check also allows a client's usual connections, which are at most all that it has opened.
    fn is_storm(&self, streak: &RefusalStreak, work: &ProgramWork) -> bool {
        let Some((allowed, within)) = self.storm else {
            return false;
        };
        let in_interval = streak.repeats.saturating_mul(within.0) / streak.length().0;
        streak.repeats >= ENOUGH_DIALS
            && in_interval.min(streak.repeats) > allowed + work.connections
    }
}

/// The loops of all programs of a run.
#[derive(Debug, Default)]
pub(crate) struct LoopDetector {
    limits: LoopLimits,
    work: BTreeMap<usize, ProgramWork>,
    open: BTreeMap<(usize, RepeatedAction), OpenStreak>,
    ended: Vec<RefusalStreak>,
    /// The system calls that all programs have made.
    pub system_calls: u64,
    /// The loop that ends the run.
    pub established: Option<(Cause, RefusalStreak)>,
}

impl LoopDetector {
    pub(super) fn new(limits: LoopLimits) -> LoopDetector {
        LoopDetector {
            limits,
            ..LoopDetector::default()
        }
    }

    fn work(&mut self, program: usize) -> &mut ProgramWork {
        self.work.entry(program).or_default()
    }

    /// Records that bytes, or the opening or close of a connection, have reached a program.
    pub(crate) fn on_input(&mut self, program: usize, now: Time) {
        self.work(program).last_input_at = now;
    }

    /// Records that a program has read from a socket. One that reads a reply in many small pieces is
    /// reacting to it for as long as that takes.
    pub(super) fn on_read(&mut self, program: usize, now: Time) {
        let work = self.work(program);
        work.is_reading |= now <= work.last_input_at + REACTION_TIME;
        if work.is_reading {
            work.last_input_at = now;
        }
    }

    /// Records that every step of the timeline has run.
    pub(crate) fn on_last_step(&mut self, now: Time) {
        if let Some(length) = self.limits.longest_fault {
            self.limits.faults_end_at.get_or_insert(now + length);
        }
    }

    pub(crate) fn on_dns_answer(&mut self, program: usize, arrives_at: Time) {
        self.work(program).dns_answer_at = arrives_at;
    }

    /// Records a request, a lookup or a connection attempt.
    pub(crate) fn on_output(&mut self, program: usize, now: Time) {
        let work = self.work(program);
        work.is_reading = false;
        let follows = |input: Time| input <= now && now <= input + REACTION_TIME;
        if !follows(work.last_input_at) && !follows(work.dns_answer_at) {
            work.unprompted += 1;
        }
    }

    pub(super) fn on_connected(&mut self, program: usize) {
        self.work(program).connections += 1;
    }

    pub(super) fn on_served(&mut self, program: usize, kind: CommandKind, now: Time) {
        let work = self.work(program);
        *work.served.entry(kind).or_default() += 1;
        work.last_served_at = now;
    }

    pub(super) fn on_refusal(&mut self, program: usize, action: RepeatedAction, refusal: Refusal) {
        let work = self.work.entry(program).or_default();
        let other_work = work.other_than(action);
        let system_calls = self.system_calls;
        let fresh = || OpenStreak::new(refusal, other_work, system_calls);
        let streak = self.open.entry((program, action)).or_insert_with(fresh);

        if refusal.at.since(streak.all.last.at) > LONGEST_GAP {
            self.ended.extend(streak.as_loop());
            *streak = fresh();
        }
        if refusal.connection != streak.all.last.connection
            || work.connections != streak.connections
        {
            streak.unchanged_since = refusal.at;
            streak.connections = work.connections;
        }
        streak.all.repeats += 1;
        streak.all.last = refusal;
        if !streak.all.repeats.is_multiple_of(BLOCK) {
            return;
        }

        if other_work - streak.other_work > OTHER_WORK_PER_BLOCK {
            self.ended.extend(streak.as_loop());
            *streak = fresh();
            return;
        }
        streak.other_work = other_work;
        streak.confirmed = Some(streak.all);

        // A cheap loop gets the whole patience, in which a timer of the program may still end it.
        let is_costly = system_calls - streak.earlier_calls > COSTLY_CALLS * streak.all.repeats;
        let is_command = matches!(action, RepeatedAction::Command(_));
        let ends_early = is_costly && is_command && self.limits.is_final(streak);
        let early_verdict = ends_early.then_some(Cause::BusyLoop);

        if self.established.is_none()
            && let Some(found) = streak.as_loop()
            && let Some(cause) = early_verdict.or(self.limits.verdict(action, &found, work))
        {
            self.established = Some((cause, found));
            self.open.remove(&(program, action));
        }
    }

    /// Returns every loop except the [established](Self::established) one.
    pub(crate) fn other_loops(&self) -> impl Iterator<Item = RefusalStreak> {
        let open = self.open.values().filter_map(OpenStreak::as_loop);
        self.ended.iter().copied().chain(open)
    }

    /// Returns a loop that is going on at `now`.
    pub(crate) fn current_loop(&self, now: Time) -> Option<RefusalStreak> {
        let streaks = self.open.values();
        let mut current = streaks.filter(|streak| now <= streak.all.last.at + LONGEST_GAP);
        current.find_map(OpenStreak::as_loop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SET: RepeatedAction = RepeatedAction::Command(CommandKind::Set);
    const DIAL: RepeatedAction = RepeatedAction::Dial(Addr(0));

    /// One round trip of a program, from 2 s on. The faults heal at 5 s.
    struct Round {
        action: RepeatedAction,
        pause: Duration,
        /// The program completes one `SET` in this many rounds.
        served_every: u64,
        until_secs: u64,
        system_calls: u64,
        reconnects: bool,
    }

    const BUSY: Round = Round {
        action: SET,
        pause: Duration::ZERO,
        served_every: u64::MAX,
        until_secs: 20,
        system_calls: 4,
        reconnects: false,
    };

    /// Returns whether the rounds are a loop, and the cause and the second with which they end the run.
    fn detect(round: &Round) -> (bool, Option<(Cause, u64)>) {
        let mut detector = LoopDetector::new(LoopLimits {
            healed_at: Time::ZERO + Duration::secs(5),
            longest_fault: Some(Duration::secs(1)),
            faults_end_at: None,
            failover_time: Duration::secs(3),
            patience: Some(Duration::secs(10)),
            storm: Some((1000, Duration::secs(1))),
        });

        let mut now = Time::ZERO + Duration::secs(2);
        detector.on_last_step(now);
        let mut count = 0;
        while now < Time::ZERO + Duration::secs(round.until_secs) {
            detector.on_output(0, now);
            now += Duration::micros(500);
            detector.on_input(0, now);
            detector.system_calls += round.system_calls;
            if round.reconnects {
                detector.on_connected(0);
            }

            let refusal = Refusal {
                at: now,
                connection: 0,
                requests: None,
                is_loading: false,
            };
            detector.on_refusal(0, round.action, refusal);
            count += 1;
            if count % round.served_every == 0 {
                detector.on_served(0, CommandKind::Set, now);
            }

            if let Some((cause, _)) = detector.established {
                return (true, Some((cause, now.0 / Duration::secs(1).0)));
            }
            now += round.pause;
        }
        (detector.other_loops().next().is_some(), None)
    }

    #[test]
    fn only_a_loop_that_outlasts_the_failover_ends_the_run() {
        assert_eq!(detect(&BUSY), (true, Some((Cause::BusyLoop, 15))));

        let until_secs = 14;
        assert_eq!(detect(&Round { until_secs, ..BUSY }), (true, None));
    }

    #[test]
    fn a_costly_loop_ends_as_soon_as_its_cause_cannot_change() {
        let costly = Round {
            system_calls: 60,
            ..BUSY
        };
        assert_eq!(detect(&costly), (true, Some((Cause::BusyLoop, 8))));

        let searching = Round {
            reconnects: true,
            ..costly
        };
        assert_eq!(detect(&searching), (true, Some((Cause::BusyLoop, 15))));
    }

    #[test]
    fn a_pause_or_a_served_request_after_each_refusal_is_no_loop() {
        let pause = Duration::millis(1);
        assert_eq!(detect(&Round { pause, ..BUSY }), (false, None));

        for action in [SET, DIAL] {
            let fast = Round {
                action,
                served_every: 1,
                ..BUSY
            };
            assert_eq!(detect(&fast), (false, None));
        }
    }

    #[test]
    fn a_served_program_with_a_loop_of_dials_is_a_storm_and_is_not_stuck() {
        let unserved = Round {
            action: DIAL,
            ..BUSY
        };
        assert_eq!(detect(&unserved), (true, Some((Cause::BusyLoop, 15))));

        let served = Round {
            served_every: 200,
            ..unserved
        };
        assert_eq!(detect(&served), (true, Some((Cause::DialLoop, 7))));
    }
}

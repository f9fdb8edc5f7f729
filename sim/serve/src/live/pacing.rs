//! Keeps virtual time in step with the wall clock, and gives each action its instant.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};

use rebound_engine::Time;
use rebound_net::Closing;

use super::Options;
use super::commentary::{Audience, OfClients};
use super::sockets::Sockets;
use crate::bridge::{Outside, Status};
use crate::setting::Setting;
use crate::step::{Action, End, Step};
use crate::transcript::{Connection, Exchange};

/// How long nobody is asked whether to stop at most.
pub(super) const LONGEST_SLEEP: Duration = Duration::from_millis(20);
/// How long the sockets are left alone at most, while the model catches up with the clock.
const LONGEST_SPURT: Duration = Duration::from_millis(2);
/// How long after its last request a client's FIN is held back. A real server answers what it has read
/// before it sees the FIN, which `echo PING | nc` relies on.
const LINGER: rebound_engine::Duration = rebound_engine::Duration::millis(10);

/// Real clients, as they come.
pub(super) struct Live<'a> {
    pub setting: &'a Setting,
    pub options: Options,
    pub sockets: Sockets,
    pub audience: &'a Audience<'a>,
    pub ends: &'a mut dyn FnMut() -> Option<End>,
    /// When the first connection came, by the wall clock and in the scenario.
    pub started: (Instant, Time),
    pub progress: Progress,
}

/// How far a session has come.
#[derive(Default)]
pub(super) struct Progress {
    /// When the sockets, or an action of theirs, had their last turn.
    turned: Option<Instant>,
    /// When the actions came that are not steps yet.
    came: Time,
    /// The last request of each connection that waits for a reply, and FINs that are held back.
    waiting: BTreeMap<u32, Time>,
    lingering: BTreeSet<(Time, u32)>,
    /// Why the session ends, and when: what is on its way may still arrive.
    ending: Option<(End, Time)>,
    commentary: OfClients,
    pub steps: Vec<Step>,
    /// How far virtual time was behind the clock at most.
    pub late: rebound_engine::Duration,
    pub failure: Option<io::Error>,
}

impl Live<'_> {
    /// What the wall clock says, in virtual time.
    fn clock(&self) -> Time {
        let (started, lead) = self.started;
        Time(lead.nanos() + started.elapsed().mul_f64(self.options.pace).as_nanos() as u64)
    }

    /// Ports follow their processes. A name's stays open.
    fn follow(&mut self, listening: &[bool]) -> io::Result<()> {
        let plan = &self.setting.plan;
        for (address, _) in self.setting.listeners() {
            let node = plan
                .addresses
                .node(address)
                .map(|node| plan.node_host(node));
            let host = node.or_else(|| Some(plan.sentinel_host(plan.sentinel_listening(address)?)));
            let open = host.is_none_or(|host| listening[host.0 as usize]);
            self.sockets.set_open(address.0.into(), open)?;
        }
        Ok(())
    }

    /// Gives the sockets a turn that lasts until `until` at most.
    fn turn(&mut self, until: Time, status: &Status) -> io::Result<()> {
        // Before clients hear that a process is gone: they dial again at once.
        self.follow(status.listening)?;
        let wait = Duration::from_nanos(until.since(self.clock()).as_nanos());
        self.sockets
            .turn(wait.div_f64(self.options.pace).min(LONGEST_SLEEP))?;
        let (clock, progress) = (self.clock(), &mut self.progress);
        (progress.came, progress.turned) = (clock, Some(Instant::now()));
        for on in self.sockets.finished.drain(..) {
            let due = progress
                .waiting
                .remove(&on)
                .map_or(Time::ZERO, |sent| sent + LINGER);
            progress.lingering.insert((due, on));
        }
        let reached = clock.min(until);
        while let Some(&(_, on)) = progress
            .lingering
            .first()
            .filter(|(due, _)| *due <= reached)
        {
            progress.lingering.pop_first();
            self.sockets.close(on);
        }
        if let Some(end) = self.end(reached, status) {
            self.sockets.actions.push_back(Action::End(end));
        }
        Ok(())
    }

    fn end(&mut self, reached: Time, status: &Status) -> Option<End> {
        let is_over = reached >= self.setting.plan.limits.load_until && !status.is_busy;
        if status.is_full {
            return Some(End::Full);
        }
        if is_over && !self.options.stays {
            return Some(End::Over);
        }
        let progress = &mut self.progress;
        let ending = progress
            .ending
            .or_else(|| Some(((self.ends)()?, reached + LINGER)));
        let (end, due) = *progress.ending.insert(ending?);
        (due <= reached).then_some(end)
    }
}

impl Outside for Live<'_> {
    fn next_step(&mut self, now: Time, until: Time, status: &Status) -> Option<Time> {
        let now = now.max(self.started.1);
        if now >= until {
            return None;
        }
        loop {
            if !self.sockets.actions.is_empty() {
                return Some(self.progress.came.clamp(now, Time(until.0 - 1)));
            }
            let clock = self.clock();
            self.progress.late = self.progress.late.max(clock.since(until));
            if clock >= until
                && self
                    .progress
                    .turned
                    .is_none_or(|at| at.elapsed() < LONGEST_SPURT)
            {
                return None;
            }
            if let Err(error) = self.turn(until, status) {
                self.progress.failure = Some(error);
                self.sockets.actions.push_back(Action::End(End::Stopped));
            }
        }
    }

    fn take_step(&mut self, now: Time) -> Action {
        let action = self.sockets.actions.pop_front().expect("it was announced");
        match action {
            Action::Send { on, .. } => drop(self.progress.waiting.insert(on, now)),
            Action::End(_) => self.audience.set(None),
            Action::Open { .. } | Action::Garble { .. } | Action::Close { .. } => {}
        }
        self.progress.turned = Some(Instant::now());
        self.progress.steps.push(Step {
            at_ns: now.nanos(),
            action: action.clone(),
        });
        action
    }

    fn send(&mut self, connection: u32, bytes: &[u8]) {
        self.sockets.send(connection, bytes);
    }

    fn hang_up(&mut self, connection: u32, how: Closing) {
        self.sockets.hang_up(connection, how);
    }

    fn answered(&mut self, connection: &Connection, exchange: &Exchange) {
        if connection.unanswered.is_empty() {
            self.progress.waiting.remove(&exchange.connection);
        }
        if let Some(tell) = self.audience.get()
            && let Some(line) = self
                .progress
                .commentary
                .line(self.setting, connection, exchange)
        {
            tell(line);
        }
    }
}

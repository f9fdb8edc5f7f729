//! Keeps virtual time in step with the wall clock while real clients are served, and timestamps
//! each of their actions.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};

use rebound_engine::Time;
use rebound_net::CloseReason;

use super::ServeOptions;
use super::commentary::{LineSink, RateLimitedReplyPrinter};
use super::sockets::SocketTable;
use crate::bridge::{DeliveredReply, RealClientIo, SimStateForClientIo};
use crate::config::SessionConfig;
use crate::observer::TrafficObserver;
use crate::step::{BridgeStep, ClientAction, ServeEndReason, TimedClientSocketAction};

/// The longest interval between checks for a request to stop.
pub(super) const MAX_SLEEP: Duration = Duration::from_millis(20);
/// The longest interval between polls of the sockets while the model catches up with the clock.
const MAX_CATCH_UP: Duration = Duration::from_millis(2);
/// The time after a client's last request for which its FIN is held back. A real server answers
/// what it has read before it sees the FIN, which `echo PING
/// nc` relies on.
const LINGER: rebound_engine::Duration = rebound_engine::Duration::millis(10);

/// The frontend for real clients on live sockets.
pub(super) struct SocketClientIo<'a> {
    pub config: &'a SessionConfig,
    pub options: ServeOptions,
    pub sockets: SocketTable,
    pub line_sink: &'a LineSink<'a>,
    pub should_end: &'a mut dyn FnMut() -> Option<ServeEndReason>,
    /// The wall-clock and virtual times of the first connection.
    pub started_at: (Instant, Time),
    pub progress: RealTimePacingState,
}

/// The state that a live session accumulates.
#[derive(Default)]
pub(super) struct RealTimePacingState {
    /// The wall-clock time of the last poll or step.
    last_poll: Option<Instant>,
    /// The arrival time of the actions that are not yet steps.
    arrived_at: Time,
    /// The time of the last request of each connection that awaits a reply.
    waiting_since: BTreeMap<u32, Time>,
    lingering: BTreeSet<(Time, u32)>,
    /// The reason for the end, and its time, which is delayed so that replies in flight can arrive.
    ending: Option<(ServeEndReason, Time)>,
    commentary: RateLimitedReplyPrinter,
    pub steps: Vec<TimedClientSocketAction>,
    /// The largest lag of virtual time behind the wall clock.
    pub max_lag: rebound_engine::Duration,
    pub failure: Option<io::Error>,
}

impl SocketClientIo<'_> {
    /// Returns the wall clock as virtual time.
    fn clock(&self) -> Time {
        let (started, start_time) = self.started_at;
        Time(start_time.nanos() + started.elapsed().mul_f64(self.options.pace).as_nanos() as u64)
    }

    /// Opens or closes each port to match its process. The port of a host name stays open.
    fn sync_ports(&mut self, listening: &[bool]) -> io::Result<()> {
        let plan = &self.config.plan;
        for (address, _) in self.config.listeners() {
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

    /// Polls the sockets, waiting until the virtual time `until` at the latest.
    fn poll(&mut self, until: Time, status: &SimStateForClientIo) -> io::Result<()> {
        // Close a port before its clients learn that the process is gone, since they redial
        // immediately.
        self.sync_ports(status.listening)?;
        let wait = Duration::from_nanos(until.since(self.clock()).as_nanos());
        self.sockets
            .poll(wait.div_f64(self.options.pace).min(MAX_SLEEP))?;

        let clock = self.clock();
        let progress = &mut self.progress;
        progress.arrived_at = clock;
        progress.last_poll = Some(Instant::now());

        // A half-closed connection lingers while it waits for a reply, and is then closed.
        for conn in self.sockets.half_closed.drain(..) {
            let due = progress
                .waiting_since
                .remove(&conn)
                .map_or(Time::ZERO, |sent| sent + LINGER);
            progress.lingering.insert((due, conn));
        }
        let reached = clock.min(until);
        while let Some(&(due, conn)) = progress.lingering.first()
            && due <= reached
        {
            progress.lingering.pop_first();
            self.sockets.close(conn);
        }

        if let Some(end) = self.end(reached, status) {
            self.sockets.actions.push_back(ClientAction::End(end));
        }
        Ok(())
    }

    fn end(&mut self, reached: Time, status: &SimStateForClientIo) -> Option<ServeEndReason> {
        let is_over = reached >= self.config.plan.limits.load_until && !status.is_busy;
        if status.is_full {
            return Some(ServeEndReason::Full);
        }
        if is_over && !self.options.stays {
            return Some(ServeEndReason::Over);
        }
        let progress = &mut self.progress;
        let ending = progress
            .ending
            .or_else(|| Some(((self.should_end)()?, reached + LINGER)));
        let (end, due) = *progress.ending.insert(ending?);
        (due <= reached).then_some(end)
    }
}

impl RealClientIo for SocketClientIo<'_> {
    fn next_step(&mut self, now: Time, until: Time, status: &SimStateForClientIo) -> Option<Time> {
        let now = now.max(self.started_at.1);
        if now >= until {
            return None;
        }
        loop {
            if !self.sockets.actions.is_empty() {
                return Some(self.progress.arrived_at.clamp(now, Time(until.0 - 1)));
            }
            let clock = self.clock();
            self.progress.max_lag = self.progress.max_lag.max(clock.since(until));
            let last_poll = self.progress.last_poll;
            if clock >= until && last_poll.is_none_or(|at| at.elapsed() < MAX_CATCH_UP) {
                return None;
            }
            if let Err(error) = self.poll(until, status) {
                self.progress.failure = Some(error);
                self.sockets
                    .actions
                    .push_back(ClientAction::End(ServeEndReason::Stopped));
            }
        }
    }

    fn take_step(&mut self, now: Time) -> BridgeStep {
        let action = self.sockets.actions.pop_front().expect("it was announced");
        match action {
            ClientAction::Send { on: conn, .. } => {
                self.progress.waiting_since.insert(conn, now);
            }
            ClientAction::End(_) => self.line_sink.set(None),
            ClientAction::Open { .. }
            | ClientAction::Garble { .. }
            | ClientAction::Close { .. } => {}
        }
        self.progress.last_poll = Some(Instant::now());
        self.progress.steps.push(TimedClientSocketAction {
            at_ns: now.nanos(),
            action: action.clone(),
        });
        BridgeStep::Client(action)
    }

    fn send(&mut self, connection: u32, bytes: &[u8]) {
        self.sockets.send(connection, bytes);
    }

    fn hang_up(&mut self, connection: u32, how: CloseReason) {
        self.sockets.hang_up(connection, how);
    }

    fn on_reply(&mut self, facts: &TrafficObserver, delivered: &DeliveredReply) {
        if delivered.is_last {
            self.progress.waiting_since.remove(&delivered.connection);
        }
        let commentary = &mut self.progress.commentary;
        if let Some(emit_line) = self.line_sink.get()
            && let Some(line) = commentary.story_line(self.config, facts, delivered)
        {
            emit_line(line);
        }
    }
}

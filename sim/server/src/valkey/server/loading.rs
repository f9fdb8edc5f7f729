//! The loading phase (`server.loading`), in which a server runs without its data.
//!
//! The event loop is blocked. Valkey reads from connections after every 2 MB
//! (`processEventsWhileBlocked`, 8.0.1, networking.c:4598) and replies `-LOADING`. `serverCron`
//! does not run, and `beforeSleep` only writes replies and frees connections (8.0.1,
//! server.c:1595).

use super::primary_link::ReplState;
use super::{Effect, EventLoopTurn, Server};
use crate::valkey::{ErrorKind, ErrorWording, LoadedFrom, ProcessEvent, ServerEvent};
use rebound_engine::{Duration, Time};

/// The time to load the 2 MB after which a server polls for events
/// (`loading-process-events-interval-bytes`, 8.0.1, `rdbLoadProgressCallback`). Small keys load at
/// 10 to 40 MB a second.
const LOADED_BETWEEN_EVENTS: Duration = Duration::millis(50);

/// A load in progress.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct DatasetLoad {
    since: Time,
    pub(super) until: Time,
    from: LoadedFrom,
}

impl Server {
    /// Starts loading. A short load never polls for events, so clients wait and none sees
    /// `-LOADING`.
    pub(super) fn start_loading(
        &mut self,
        from: LoadedFrom,
        takes: Duration,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if takes < LOADED_BETWEEN_EVENTS {
            self.stalled = takes;
            self.finish_loading(turn);
            return;
        }
        let until = turn.now + takes;
        self.loading = Some(DatasetLoad {
            since: turn.now,
            until,
            from,
        });
        self.next_cron = self.next_cron.max(until);
        let loads = ProcessEvent::Loads { from, takes };
        turn.effects.push(Effect::Note(ServerEvent::Process(loads)));
    }

    /// Returns whether the server is loading at startup. Meanwhile a cluster node accepts no bus
    /// connections (`clusterAcceptHandler`, 8.0.1, cluster_legacy.c:1403). The kernel completes
    /// them, and their data wait.
    pub(super) fn loads_from_disk(&self) -> bool {
        (self.loading).is_some_and(|loading| loading.from == LoadedFrom::Disk)
    }

    /// Ends loading. After a full resync the link is up, and the first ACK starts the stream. If
    /// the connection closed meanwhile, the replica notices now and can resync partially from the
    /// loaded offset.
    pub(super) fn finish_loading(&mut self, turn: &mut EventLoopTurn<'_>) {
        if let Some(loading) = self.loading.take() {
            // `whileBlockedCron` (8.0.1, server.c:1519) counts the skipped ticks.
            let period = 1_000_000_000 / u64::from(turn.config.hz);
            self.cron_loops += turn.now.since(loading.since).0.div_ceil(period);
        }
        if let ReplState::Received { closed, .. } = self.link.repl_state {
            self.link.repl_state = ReplState::Connected;
            self.link.last_io = turn.now;
            if closed {
                self.link_lost(self.link.number, turn);
                return;
            }
            self.send_ack(turn);
        }
        self.trace_role(turn);
        while let Some(input) = self.unaccepted.pop_front() {
            self.handle(input, turn);
        }
    }
}

/// Returns the version's `-LOADING` error.
pub(super) fn loading_error(wording: ErrorWording) -> ErrorKind {
    match wording {
        ErrorWording::V6_2 | ErrorWording::V7_2 => ErrorKind::LoadingRedis,
        ErrorWording::V8 | ErrorWording::V9_0 | ErrorWording::V9_1 => ErrorKind::Loading,
    }
}

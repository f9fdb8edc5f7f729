//! Loading (`server.loading`): the time in which a server is there and its data are not.
//!
//! The event loop stands still. Valkey only looks for what can be read after each 2 MB
//! (`processEventsWhileBlocked`, 8.0.1, networking.c:4598), and answers `-LOADING`: there is no
//! `serverCron`, and of `beforeSleep` only what writes replies and frees connections
//! (8.0.1, server.c:1595).

use super::handshake::ReplState;
use super::{Effect, Server, Turn};
use crate::valkey::behaviour::Wording;
use crate::valkey::error::ErrorKind;
use crate::valkey::note::{LoadedFrom, Note, ProcessEvent};
use rebound_engine::{Duration, Time};

/// How long a server loads before it looks for events: it does so after each 2 MB
/// (`loading-process-events-interval-bytes`, 8.0.1, `rdbLoadProgressCallback`). Small keys take a
/// second for some 10 to 40 MB.
const LOADED_BETWEEN_EVENTS: Duration = Duration::millis(50);

/// Data are being loaded.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Loading {
    since: Time,
    pub(super) until: Time,
    from: LoadedFrom,
}

impl Server {
    /// The server begins to load its data. One that loads little does nothing else meanwhile: who
    /// asks it something waits, and nobody hears `-LOADING`.
    pub(super) fn start_loading(&mut self, from: LoadedFrom, takes: Duration, turn: &mut Turn<'_>) {
        if takes < LOADED_BETWEEN_EVENTS {
            self.stalled = takes;
            self.finish_loading(turn);
            return;
        }
        let until = turn.now + takes;
        self.loading = Some(Loading {
            since: turn.now,
            until,
            from,
        });
        self.next_cron = self.next_cron.max(until);
        let loads = ProcessEvent::Loads { from, takes };
        turn.effects.push(Effect::Note(Note::Process(loads)));
    }

    /// Whether the server loads what it had on disk. Until it has, a node of a cluster accepts no
    /// connection on the bus (`clusterAcceptHandler`, 8.0.1, cluster_legacy.c:1403): the kernel
    /// does, and what comes on them waits.
    pub(super) fn loads_from_disk(&self) -> bool {
        (self.loading).is_some_and(|loading| loading.from == LoadedFrom::Disk)
    }

    /// Loaded. From its primary: the link is up, and the first acknowledgement starts the stream.
    /// If the connection has ended meanwhile, the replica notices it now, and can go on from what it
    /// has loaded.
    pub(super) fn finish_loading(&mut self, turn: &mut Turn<'_>) {
        if let Some(loading) = self.loading.take() {
            // `whileBlockedCron` (8.0.1, server.c:1519) counts the ticks that are left out.
            let period = 1_000_000_000 / u64::from(turn.config.hz);
            self.cron_loops += turn.now.since(loading.since).0.div_ceil(period);
        }
        if let ReplState::Received { over, .. } = self.link.repl_state {
            self.link.repl_state = ReplState::Connected;
            self.link.last_io = turn.now;
            if over {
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

/// What a server that loads its data answers.
pub(super) fn loading_error(wording: Wording) -> ErrorKind {
    match wording {
        Wording::V6_2 | Wording::V7_2 => ErrorKind::LoadingRedis,
        Wording::V8 | Wording::V9_0 | Wording::V9_1 => ErrorKind::Loading,
    }
}

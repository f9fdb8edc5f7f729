//! A server's handling of clients while it loads its dataset (`server.loading`).
//!
//! The event loop is blocked. Valkey reads from connections after every 2 MB
//! (`processEventsWhileBlocked`, 8.0.1, networking.c:4598) and replies `-LOADING`. `serverCron`
//! does not run, and `beforeSleep` only writes replies and frees connections (8.0.1,
//! server.c:1595).

use super::primary_link::ReplState;
use super::{Effect, EventLoopTurn, Server};
use crate::valkey::{
    Command, CommandKind, DatasetOrigin, ErrorKind, ErrorWording, Flags, LinkState, ProcessEvent,
    ServerEvent,
};
use rebound_engine::{Duration, Time};

/// The time to load the 2 MB after which a server polls for events
/// (`loading-process-events-interval-bytes`, 8.0.1, `rdbLoadProgressCallback`). Small keys load at
/// 10 to 40 MB a second.
pub(super) const LOADED_BETWEEN_EVENTS: Duration = Duration::millis(50);

/// The time between two polls for events during a load from a file: 2 MB at 100 MB a second. Real
/// servers in the simulator are given the same interval.
const POLL_INTERVAL: Duration = Duration::millis(20);

/// The shortest read timeout during a load. The model sends a snapshot in one part per second,
/// whereas a real primary sends continuously, so a shorter timeout would expire between parts.
const PARTS_APART: Duration = Duration::millis(1_500);

/// A load in progress.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct DatasetLoad {
    since: Time,
    /// The end of the load. While a snapshot is still arriving, this is its `repl-timeout`.
    pub(super) until: Time,
    source: DatasetLoadSource,
    /// The time of the next newline to the primary.
    next_newline: Time,
    /// The time at which `serverCron` was due when the load began. A load that ends earlier does
    /// not move that timer (`processTimeEvents`, 8.0.1, ae.c).
    cron_due: Time,
}

/// The place from which a server reads its data.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
enum DatasetLoadSource {
    File(DatasetOrigin),
    /// The link to the primary (`repl-diskless-load`).
    Socket {
        serves_old_data: bool,
    },
}

impl DatasetLoad {
    pub(super) fn next_wake(self) -> Time {
        self.until.min(self.next_newline)
    }

    /// Returns whether a command gets `-LOADING`. A server that serves its old data refuses only
    /// the commands with `NO_ASYNC_LOADING` (`processCommand`, 8.0.1, server.c).
    pub(super) fn refuses(self, kind: CommandKind, flags: Flags) -> bool {
        if self.source
            != (DatasetLoadSource::Socket {
                serves_old_data: true,
            })
        {
            return !flags.any(Flags::LOADING);
        }
        matches!(
            kind,
            CommandKind::ReplicaOf
                | CommandKind::Psync
                | CommandKind::ClusterFailover
                | CommandKind::ClusterSetSlot
                | CommandKind::ClusterBumpEpoch
                | CommandKind::ClusterMeet
                | CommandKind::ClusterForget
                | CommandKind::ClusterReplicate
        )
    }
}

impl Server {
    /// Returns the first time from `at` on at which the server reads its input. While it loads a
    /// file, it does so only periodically (`rdbLoadProgressCallback`, 8.0.1, rdb.c:2923).
    #[inline(always)]
    pub fn next_poll(&self, at: Time) -> Time {
        match self.loading {
            Some(loading) if at < loading.until && !self.loads_from_socket() => {
                let polls = at.since(loading.since).0.div_ceil(POLL_INTERVAL.0);
                (loading.since + POLL_INTERVAL.times(polls)).min(loading.until)
            }
            Some(_) | None => at,
        }
    }

    /// Starts loading. A short load never polls for events, so clients wait and none sees
    /// `-LOADING`.
    pub(super) fn start_loading(
        &mut self,
        from: DatasetOrigin,
        takes: Duration,
        turn: &mut EventLoopTurn<'_>,
    ) {
        if takes < LOADED_BETWEEN_EVENTS {
            self.extra_turn_time = takes;
            self.finish_loading(turn);
            return;
        }
        let until = turn.now + takes;
        self.loading = Some(DatasetLoad {
            since: turn.now,
            until,
            source: DatasetLoadSource::File(from),
            next_newline: match from {
                DatasetOrigin::Disk => Time::NEVER,
                DatasetOrigin::Primary => turn.now + LOADED_BETWEEN_EVENTS,
            },
            cron_due: self.next_cron,
        });
        self.next_cron = self.next_cron.max(until);
        let loads = ProcessEvent::Loads { from, takes };
        turn.effects.push(Effect::Note(ServerEvent::Process(loads)));
    }

    /// Starts loading a snapshot from the link. Call [`Self::continue_socket_load`] next.
    pub(super) fn start_socket_load(
        &mut self,
        serves_old_data: bool,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.loading = Some(DatasetLoad {
            since: turn.now,
            until: turn.now,
            source: DatasetLoadSource::Socket { serves_old_data },
            next_newline: turn.now + LOADED_BETWEEN_EVENTS,
            cron_due: self.next_cron,
        });
        let loads = ProcessEvent::LoadsFromSocket { serves_old_data };
        turn.effects.push(Effect::Note(ServerEvent::Process(loads)));
    }

    /// Handles more bytes of the snapshot. Loading overlaps the transfer, and a read times out after
    /// `repl-timeout` (`connRecvTimeout`, 8.0.1, replication.c:2228).
    pub(super) fn continue_socket_load(&mut self, more_follow: bool, turn: &EventLoopTurn<'_>) {
        if let Some(loading) = &mut self.loading {
            loading.until = if more_follow {
                turn.now + turn.config.repl_timeout.max(PARTS_APART)
            } else {
                turn.now.max(loading.since + turn.config.snapshot_load)
            };
            self.next_cron = loading.until.max(loading.cron_due);
        }
    }

    /// Ends a load from the link, if there is one, and returns whether there was.
    pub(super) fn abandon_socket_load(&mut self, turn: &EventLoopTurn<'_>) -> bool {
        let was_loading = self.loads_from_socket();
        if was_loading {
            self.loading = None;
            self.next_cron = turn.now + Duration(1);
        }
        was_loading
    }

    pub(super) fn loads_from_socket(&self) -> bool {
        (self.loading)
            .is_some_and(|loading| matches!(loading.source, DatasetLoadSource::Socket { .. }))
    }

    /// `replicationSendNewlineToPrimary` (8.0.1, replication.c): a replica that loads a snapshot
    /// sends a newline every second, so that its primary does not time it out.
    #[cold]
    pub(super) fn keep_link_alive(&mut self, turn: &mut EventLoopTurn<'_>) {
        if let Some(loading) = &mut self.loading
            && loading.next_newline <= turn.now
        {
            loading.next_newline = turn.now + Duration::secs(1);
            if self.link.state() == LinkState::Sync {
                self.send_primary(Command::ReplNewline, turn);
            }
        }
    }

    /// Returns whether the server is loading at startup. Meanwhile a cluster node accepts no bus
    /// connections (`clusterAcceptHandler`, 8.0.1, cluster_legacy.c:1403). The kernel completes
    /// them, and their data wait.
    pub(super) fn loads_from_disk(&self) -> bool {
        (self.loading)
            .is_some_and(|loading| loading.source == DatasetLoadSource::File(DatasetOrigin::Disk))
    }

    /// Ends loading. After a full resync the link is up, and the first ACK starts the stream. If
    /// the connection closed meanwhile, the replica notices now and can resync partially from the
    /// loaded offset.
    #[cold]
    pub(super) fn finish_loading(&mut self, turn: &mut EventLoopTurn<'_>) {
        let from_file = !self.loads_from_socket();
        if !from_file {
            if let ReplState::Transfer(..) = self.link.repl_state {
                // The read has timed out.
                turn.effects.push(Effect::LinkClose(self.link.number));
                return self.link_lost(self.link.number, turn);
            }
            self.install_snapshot(false, turn);
        }

        if let Some(loading) = self.loading.take() {
            // `whileBlockedCron` (8.0.1, server.c:1519) counts the skipped ticks.
            let period = 1_000_000_000 / u64::from(turn.config.hz);
            self.cron_loops += turn.now.since(loading.since).0.div_ceil(period);
        }

        if let ReplState::Received { closed, .. } = self.link.repl_state {
            self.rewrite_after_resync(from_file, turn);
            self.link.repl_state = ReplState::Connected;
            self.link.last_io = turn.now;
            if closed {
                self.link_lost(self.link.number, turn);
                return;
            }
            self.send_ack(turn);
        }

        self.trace_role(turn);
        // A node that loads at startup accepts no bus connections, so their data have waited.
        while let Some(input) = self.deferred_bus_input.pop_front() {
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

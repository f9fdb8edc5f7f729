//! Serves a simulated deployment on loopback ports in real time. No other module of this crate uses
//! sockets or the wall clock.

#![expect(
    clippy::disallowed_types,
    reason = "the clock decides only when steps come, and that is recorded"
)]

mod commentary;
mod listener;
mod pacing;
mod peers;
mod sockets;

use std::io;
use std::time::{Instant, SystemTime};

use rebound_engine::Duration;
use rebound_view::StoryLine;

use self::commentary::{LineSink, ServerEventPrinter};
use self::pacing::{MAX_SLEEP, RealTimePacingState, SocketClientIo};
use self::sockets::SocketTable;
use crate::addresses::ServerAddresses;
use crate::bridge::RealClientBridge;
use crate::config::SessionConfig;
use crate::session::RealClientRecording;
use crate::step::{ClientAction, ServeEndReason};

/// Options for serving a scenario.
#[derive(Copy, Clone, Debug)]
pub struct ServeOptions {
    /// The first of a range of consecutive ports, or `None` for any free ports.
    pub port: Option<u16>,
    /// Virtual seconds per real second. Must be positive.
    pub pace: f64,
    /// The limit on simultaneous connections to all ports.
    pub max_connections: usize,
    /// If true, serving continues after the load ends, until it is stopped or the scenario's
    /// deadline.
    pub stays: bool,
}

/// The result of a live session.
#[derive(Debug)]
pub struct ServeOutcome {
    /// The recorded session.
    pub session: RealClientRecording,
    /// The number of connections rejected because of [`ServeOptions::max_connections`].
    pub turned_away: u64,
    /// The largest lag of the servers behind the wall clock, in virtual time.
    pub late: Duration,
}

/// A scenario's servers, listening on loopback. Their clock starts with the first connection.
#[derive(Debug)]
pub struct SimServersOnLoopback {
    config: SessionConfig,
    options: ServeOptions,
    sockets: SocketTable,
}

impl SimServersOnLoopback {
    /// Opens the ports.
    ///
    /// # Errors
    /// If a port is unavailable.
    pub fn bind(
        mut config: SessionConfig,
        options: ServeOptions,
    ) -> io::Result<SimServersOnLoopback> {
        let count = config.ports.len();
        let ports: Vec<u16> = match options.port {
            Some(first) => (first..=u16::MAX).take(count).collect(),
            None => vec![0; count],
        };
        if ports.len() < count {
            return Err(io::Error::other(format!(
                "the scenario needs {count} consecutive ports, so the first must be {} or lower",
                (1 << 16) - count
            )));
        }
        let sockets = SocketTable::new(&ports, options.max_connections, config.version)?;
        config.ports = sockets.ports();
        Ok(SimServersOnLoopback {
            config,
            options,
            sockets,
        })
    }

    /// Returns the addresses that it listens on.
    pub fn addresses(&self) -> ServerAddresses {
        ServerAddresses::of(&self.config, self.config.start_time(), self.options.pace)
    }

    /// Serves until the scenario is over or `ends` returns a reason to stop, then closes all ports
    /// and connections. `emit_line` receives a story line for each notable event.
    ///
    /// # Errors
    /// If a port cannot be reopened, or polling the sockets fails.
    pub fn serve(
        self,
        ends: &mut dyn FnMut() -> Option<ServeEndReason>,
        emit_line: &dyn Fn(StoryLine),
    ) -> io::Result<ServeOutcome> {
        let SimServersOnLoopback {
            mut config,
            options,
            mut sockets,
        } = self;

        // The scenario starts with the first action of a client.
        while sockets.actions.is_empty() {
            sockets.poll(MAX_SLEEP)?;
            if sockets.actions.is_empty()
                && let Some(reason) = ends()
            {
                sockets.actions.push_back(ClientAction::End(reason));
            }
        }

        // Set the servers' wall clock so that it shows the real date at the start.
        let start_time = config.start_time();
        let date = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        config.unix_ms =
            (date.as_nanos().saturating_sub(start_time.nanos().into()) / 1_000_000) as i64;

        let line_sink = LineSink::new(Some(emit_line));
        let live = SocketClientIo {
            config: &config,
            options,
            sockets,
            line_sink: &line_sink,
            should_end: ends,
            started_at: (Instant::now(), start_time),
            progress: RealTimePacingState::default(),
        };
        let mut printer = ServerEventPrinter::new(&config, &line_sink, start_time);
        let bridge = RealClientBridge::run(&config, live, &mut printer);

        let digest = bridge.digest();
        let mut live = bridge.frontend;
        live.sockets.flush();
        if let Some(error) = live.progress.failure {
            return Err(error);
        }

        Ok(ServeOutcome {
            session: RealClientRecording {
                setting: SessionConfig {
                    processes: live.sockets.processes,
                    ..config.clone()
                },
                steps: live.progress.steps,
                digest,
            },
            turned_away: live.sockets.turned_away,
            late: live.progress.max_lag,
        })
    }
}

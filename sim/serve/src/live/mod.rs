//! A session while it happens: ports on loopback, and the wall clock. Nothing else in this crate has
//! either.

#![expect(
    clippy::disallowed_types,
    reason = "the clock decides only when steps come, and that is recorded"
)]

mod commentary;
mod doors;
mod pacing;
mod sockets;

use std::io;
use std::net::SocketAddr;
use std::time::{Instant, SystemTime};

use rebound_engine::Duration;
use rebound_view::StoryLine;
use schemars::JsonSchema;
use serde::Serialize;

use self::commentary::{Audience, OfServers};
use self::pacing::{LONGEST_SLEEP, Live, Progress};
use self::sockets::Sockets;
use crate::bridge::Bridge;
use crate::session::Session;
use crate::setting::Setting;
use crate::step::{Action, End};

/// How a scenario is served.
#[derive(Copy, Clone, Debug)]
pub struct Options {
    /// The first of the ports, which follow each other; none for any that are free.
    pub port: Option<u16>,
    /// Seconds of the scenario in a real one; more than zero.
    pub pace: f64,
    /// Connections at once, to all ports together.
    pub max_connections: usize,
    /// Whether it goes on after the load's end, until it is ended or the scenario's deadline comes.
    pub stays: bool,
}

/// Where clients find the servers.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Addresses {
    /// `standalone`, `cluster` or `sentinel`.
    pub mode: &'static str,
    /// The node or name at which clients start.
    pub start: SocketAddr,
    /// The nodes.
    pub nodes: Vec<Listener>,
    /// The scenario's names, which lead to nodes.
    pub names: Vec<Listener>,
    /// The Sentinels.
    pub sentinels: Vec<Listener>,
    /// For how many real seconds from the first connection the scenario wants commands.
    pub seconds: f64,
}

/// Somebody with a port.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Listener {
    /// As the scenario says.
    pub name: String,
    /// On loopback.
    pub address: SocketAddr,
}

/// A session that has just ended.
#[derive(Debug)]
pub struct Served {
    /// What the clients did.
    pub session: Session,
    /// Connections above [`Options::max_connections`].
    pub turned_away: u64,
    /// How far the servers were behind the wall clock at most, in virtual time.
    pub late: Duration,
}

/// A scenario's servers, listening. Their clock starts with the first connection.
#[derive(Debug)]
pub struct Server {
    setting: Setting,
    options: Options,
    sockets: Sockets,
}

impl Server {
    /// Opens the ports.
    ///
    /// # Errors
    /// If one cannot be had.
    pub fn bind(mut setting: Setting, options: Options) -> io::Result<Server> {
        let count = setting.ports.len();
        let ports: Vec<u16> = match options.port {
            Some(first) => (first..=u16::MAX).take(count).collect(),
            None => vec![0; count],
        };
        if ports.len() < count {
            return Err(io::Error::other(format!(
                "the scenario needs {count} ports: expected {} or lower as the first",
                (1 << 16) - count
            )));
        }
        let sockets = Sockets::new(&ports, options.max_connections)?;
        setting.ports = sockets.ports();
        Ok(Server {
            setting,
            options,
            sockets,
        })
    }

    /// Where it listens.
    pub fn addresses(&self) -> Addresses {
        let (setting, plan) = (&self.setting, &self.setting.plan);
        let mut all = setting.listeners().map(|(address, name)| Listener {
            name: name.to_owned(),
            address: setting.socket(address),
        });
        let load = plan.limits.load_until.since(setting.lead());
        Addresses {
            mode: match (&plan.cluster, &plan.sentinel) {
                (Some(_), _) => "cluster",
                (None, Some(_)) => "sentinel",
                (None, None) => "standalone",
            },
            start: setting.socket(setting.start()),
            nodes: all.by_ref().take(plan.nodes.len()).collect(),
            names: all.by_ref().take(plan.names.len()).collect(),
            sentinels: all.collect(),
            seconds: load.as_nanos() as f64 / 1e9 / self.options.pace,
        }
    }

    /// Serves until the scenario is over, or `ends` says why not any longer, and closes all ports and
    /// connections. Meanwhile `tell` gets a line for each event worth telling.
    ///
    /// # Errors
    /// If a port is lost, or the system cannot wait for sockets.
    pub fn serve(
        self,
        ends: &mut dyn FnMut() -> Option<End>,
        tell: &dyn Fn(StoryLine),
    ) -> io::Result<Served> {
        let Server {
            mut setting,
            options,
            mut sockets,
        } = self;
        while sockets.actions.is_empty() {
            sockets.turn(LONGEST_SLEEP)?;
            if sockets.actions.is_empty() {
                sockets.actions.extend(ends().map(Action::End));
            }
        }
        let lead = setting.lead();
        let date = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        setting.unix_ms = (date.as_nanos().saturating_sub(lead.nanos().into()) / 1_000_000) as i64;
        let audience = Audience::new(Some(tell));
        let live = Live {
            setting: &setting,
            options,
            sockets,
            audience: &audience,
            ends,
            started: (Instant::now(), lead),
            progress: Progress::default(),
        };
        let bridge = Bridge::run(
            &setting,
            live,
            &mut OfServers::new(&setting, &audience, lead),
        );
        let (
            digest,
            Live {
                mut sockets,
                progress,
                ..
            },
        ) = (bridge.digest(), bridge.outside);
        sockets.flush();
        progress.failure.map_or(Ok(()), Err)?;
        Ok(Served {
            session: Session {
                setting: setting.clone(),
                steps: progress.steps,
                digest,
            },
            turned_away: sockets.turned_away,
            late: progress.late,
        })
    }
}

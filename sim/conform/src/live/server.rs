//! A real server: its process, its folder, its configuration and its log.

use std::fmt::Write;
use std::fs::File;
use std::io::Read;
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::SystemTime;

use rebound_sim::scenario::{NodePlan, Plan};
use rebound_sim::valkey::{Command, NodeId, Persistence};
use rustix::process::{Pid, Signal, kill_process};

use super::binary::Binary;
use super::error::LiveError;
use super::{become_server, formation, orphans};

/// Where a server listens, and the address that others use for it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Ports {
    /// Its own port.
    pub own: u16,
    /// Its proxy's, which it announces.
    pub proxy: u16,
    /// The address from which it dials, if servers are told apart by that.
    pub from: Option<Ipv4Addr>,
    /// Its end of the cluster bus, if there is one.
    pub bus: Option<BusPorts>,
}

/// Where a server's end of the cluster bus listens, and the port that others use for it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct BusPorts {
    /// Its own port.
    pub own: u16,
    /// Its proxy's, which it announces.
    pub proxy: u16,
}

/// What a server knows of the others when it is started first.
#[derive(Clone, Debug)]
pub enum Begins {
    /// Who listens at this port is its primary; none for a primary.
    Following(Option<u16>),
    /// This is its `nodes.conf`.
    InCluster(String),
}

/// A real server. Its process ends with this.
#[derive(Debug)]
pub struct Server {
    /// The node's name.
    pub name: String,
    /// Where it listens.
    pub ports: Ports,
    binary: PathBuf,
    folder: PathBuf,
    persistence: Persistence,
    child: Option<Child>,
    /// Arguments of its first start.
    at_first: Vec<String>,
    /// Arguments of every start.
    always: Vec<String>,
    /// Whether its last process ended by itself.
    died: bool,
    read: u64,
}

/// Where servers and their proxies listen: below the ports that systems give to connections which
/// are opened (from 32768 on), so that who is started again finds its port free.
const PORTS: std::ops::Range<u16> = 12_000..22_000;

/// How far above a server's own port its end of the cluster bus is, before there was
/// `cluster-port` (7.0).
const BUS_ABOVE: u16 = 10_000;

/// A port on which nobody listens at the moment, and which this process has not given to another.
///
/// # Errors
/// If there is none.
pub(crate) fn free_port() -> Result<u16, LiveError> {
    free_port_if(|_| true)
}

/// Two such ports that are as far apart as a server's own and that of its bus.
///
/// # Errors
/// If there are none.
pub(crate) fn free_ports_apart() -> Result<(u16, u16), LiveError> {
    let own = free_port_if(|port| is_free(port + BUS_ABOVE))?;
    Ok((own, own + BUS_ABOVE))
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

fn free_port_if(fits: impl Fn(u16) -> bool) -> Result<u16, LiveError> {
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    let all = PORTS.len() as u32;
    // Other processes begin elsewhere.
    let start = std::process::id().wrapping_mul(997);
    for _ in PORTS {
        let next = start.wrapping_add(GIVEN.fetch_add(1, Ordering::Relaxed));
        let port = PORTS.start + (next % all) as u16;
        if is_free(port) && fits(port) {
            return Ok(port);
        }
    }
    let message = format!("no free port from {} to {}", PORTS.start, PORTS.end - 1);
    Err(LiveError::new(message))
}

impl Server {
    /// A server that does not run yet, with its folder and its configuration.
    ///
    /// # Errors
    /// If its folder cannot be made.
    pub fn new(
        binary: &Binary,
        (plan, node): (&Plan, NodeId),
        root: &std::path::Path,
        ports: Ports,
        begins: Begins,
    ) -> Result<Server, LiveError> {
        let saves = is_told_to_end(plan);
        let plan = &plan.nodes[usize::from(node.0)];
        let folder = root.join(&plan.name);
        let failed = |error: std::io::Error| {
            LiveError::new(format!("cannot write {}: {error}", folder.display()))
        };
        std::fs::create_dir_all(&folder).map_err(failed)?;
        let mut lines = configuration(plan, &folder, ports, binary.is_at_least(7, 0));
        if saves && plan.config.persistence != Persistence::None {
            // Never reached: a server that has save points saves when it is told to end.
            lines.push("save 1000000000 1000000000".to_owned());
        }
        // Replicas are synchronized soon; then the configured delay is set.
        let mut at_first = vec!["--repl-diskless-sync-delay".to_owned(), "0".to_owned()];
        match (begins, ports.bus) {
            (Begins::Following(Some(primary)), _) => {
                lines.push(format!("replicaof 127.0.0.1 {primary}"));
            }
            (Begins::InCluster(nodes), Some(bus)) => {
                lines.extend(formation::directives(&plan.config, ports, bus, binary));
                at_first.extend(formation::patience(&plan.config));
                std::fs::write(folder.join("nodes.conf"), nodes).map_err(failed)?;
            }
            (Begins::Following(None), _) | (Begins::InCluster(_), None) => {}
        }
        let text = lines.join("\n") + "\n";
        std::fs::write(folder.join("server.conf"), text).map_err(failed)?;
        Ok(Server {
            name: plan.name.clone(),
            ports,
            binary: binary.path.clone(),
            folder,
            persistence: plan.config.persistence,
            child: None,
            at_first,
            always: Vec::new(),
            died: false,
            read: 0,
        })
    }

    /// A Sentinel that does not run yet, with its folder and these lines of configuration.
    ///
    /// # Errors
    /// If its folder cannot be made.
    pub(super) fn sentinel(
        binary: &Binary,
        name: String,
        root: &std::path::Path,
        ports: Ports,
        lines: &[String],
    ) -> Result<Server, LiveError> {
        let folder = root.join(&name);
        let mut text = lines.join("\n") + "\n";
        let _ = writeln!(text, "dir {}", quoted(&folder));
        let made = std::fs::create_dir_all(&folder)
            .and_then(|()| std::fs::write(folder.join("server.conf"), text));
        made.map_err(|error| {
            LiveError::new(format!("cannot write {}: {error}", folder.display()))
        })?;
        Ok(Server {
            name,
            ports,
            binary: binary.path.clone(),
            folder,
            persistence: Persistence::None,
            child: None,
            at_first: Vec::new(),
            always: vec!["--sentinel".to_owned()],
            died: false,
            read: 0,
        })
    }

    /// Starts its process.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn start(&mut self) -> Result<(), LiveError> {
        let failed = |error: std::io::Error| {
            LiveError::new(format!(
                "server {} cannot be started: {error}",
                self.binary.display()
            ))
        };
        if self.persistence == Persistence::None {
            // It is not there the first time.
            let _ = std::fs::remove_file(self.folder.join("dump.rdb"));
        }
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.log_path())
            .map_err(failed)?;
        let errors = log.try_clone().map_err(failed)?;
        let mut arguments = vec![self.folder.join("server.conf").into_os_string()];
        arguments.extend(self.at_first.drain(..).map(Into::into));
        arguments.extend(self.always.iter().map(Into::into));
        let mut command = become_server::command(&self.binary, &arguments).map_err(failed)?;
        command.stdin(Stdio::null()).stdout(log).stderr(errors);
        self.child = Some(orphans::spawn(&mut command).map_err(failed)?);
        self.died = false;
        Ok(())
    }

    fn log_path(&self) -> PathBuf {
        self.folder.join("log")
    }

    fn process(&self) -> Option<Pid> {
        self.child.as_ref().map(orphans::pid)
    }

    /// Whether its process runs, or is stopped.
    pub fn runs(&mut self) -> bool {
        let ended = match &mut self.child {
            None => return false,
            Some(child) => !matches!(child.try_wait(), Ok(None)),
        };
        if ended && let Some(process) = self.process() {
            orphans::ended(process);
            self.child = None;
            self.died = true;
        }
        !ended
    }

    /// Whether its process has ended without being killed by the script, and nobody has taken note.
    pub(crate) fn died(&mut self) -> bool {
        !self.runs() && std::mem::take(&mut self.died)
    }

    /// Stops its process, or lets it go on.
    pub fn stop(&mut self, stopped: bool) {
        let signal = if stopped { Signal::STOP } else { Signal::CONT };
        if self.runs()
            && let Some(process) = self.process()
        {
            // It may have died on its own, which is reported elsewhere.
            let _ = kill_process(process, signal);
        }
    }

    /// Kills its process.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let process = orphans::pid(&child);
            // It may have ended already.
            let _ = child.kill();
            let _ = child.wait();
            orphans::ended(process);
        }
    }

    /// What its log has that was not read before, line by line, and how long ago each was written.
    pub(crate) fn new_log_lines(&mut self) -> Vec<(std::time::Duration, String)> {
        let text = self.log_from(self.read);
        let Some(end) = text.rfind('\n') else {
            return Vec::new();
        };
        self.read += end as u64 + 1;
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let now = now.unwrap_or_default();
        text[..end]
            .lines()
            .map(|line| match stamped(line) {
                Some((at, text)) => (since(at, now), text.to_owned()),
                None => (std::time::Duration::ZERO, line.to_owned()),
            })
            .filter(|(_, line)| !line.is_empty())
            .collect()
    }

    fn log_from(&self, from: u64) -> String {
        use std::io::{Seek, SeekFrom};
        let mut text = Vec::new();
        if let Ok(mut file) = File::open(self.log_path())
            && file.seek(SeekFrom::Start(from)).is_ok()
        {
            let _ = file.read_to_end(&mut text);
        }
        String::from_utf8_lossy(&text).into_owned()
    }

    /// The last lines of its log, for messages.
    pub(crate) fn last_words(&self) -> String {
        let text = self.log_from(0);
        let lines: Vec<&str> = text
            .lines()
            .filter(|line| !line.trim().is_empty())
            .collect();
        let last = &lines[lines.len().saturating_sub(8)..];
        if last.is_empty() {
            return format!("{} has written no log", self.name);
        }
        let mut told = format!("the last lines of {}'s log:", self.name);
        for line in last {
            let _ = write!(told, "\n  {line}");
        }
        told
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

/// All time zones have the same minutes and seconds within this many of them.
const QUARTER: u64 = 15 * 60;

/// A line of the log, `12:M 24 Nov 2026 18:00:00.123 * Ready`, as the time since the last quarter of
/// an hour and its text.
fn stamped(line: &str) -> Option<(std::time::Duration, &str)> {
    let mut parts = line.splitn(7, ' ');
    parts.next().filter(|first| first.contains(':'))?;
    let (time, text) = (parts.nth(3)?, parts.nth(1)?);
    let (seconds, millis) = time.split_once('.')?;
    let mut seconds = seconds.rsplit(':').map(|part| part.parse::<u64>().ok());
    let (seconds, minutes) = (seconds.next()??, seconds.next()??);
    let at = (minutes * 60 + seconds) % QUARTER;
    let at = std::time::Duration::from_millis(at * 1_000 + millis.parse::<u64>().ok()?);
    Some((at, text))
}

/// How long ago that was, if it is this time since the epoch.
fn since(at: std::time::Duration, now: std::time::Duration) -> std::time::Duration {
    let quarter = std::time::Duration::from_secs(QUARTER);
    let now = now.as_nanos() % quarter.as_nanos();
    let ago = (now + quarter.as_nanos() - at.as_nanos()) % quarter.as_nanos();
    // A clock that was set back makes no line old.
    let ago = u64::try_from(ago).map_or(quarter, std::time::Duration::from_nanos);
    if ago > quarter / 2 {
        std::time::Duration::ZERO
    } else {
        ago
    }
}

/// Whether the operator tells a server to shut down.
fn is_told_to_end(plan: &Plan) -> bool {
    plan.operators_commands()
        .any(|command| matches!(command, Command::Shutdown(_)))
}

/// The lines of a server's configuration file, but for whom it follows. Redis 6.2 lacks some of the
/// options of 7.0, and dies of what it does not know.
fn configuration(
    plan: &NodePlan,
    folder: &std::path::Path,
    ports: Ports,
    since_7_0: bool,
) -> Vec<String> {
    let mut lines = vec![
        match ports.from {
            // It dials from the first address on which it listens.
            Some(from) if !since_7_0 => format!("bind {from} 127.0.0.1"),
            Some(_) | None => "bind 127.0.0.1".to_owned(),
        },
        format!("port {}", ports.own),
        "protected-mode no".to_owned(),
        "save \"\"".to_owned(),
        "appendonly no".to_owned(),
        format!("dir {}", quoted(folder)),
        "replica-announce-ip 127.0.0.1".to_owned(),
        format!("replica-announce-port {}", ports.proxy),
    ];
    lines.extend(rebound_host::config_files::node_settings(
        &plan.config,
        since_7_0,
    ));
    if since_7_0 {
        lines.push("enable-debug-command no".to_owned());
        lines.extend(ports.from.map(|from| format!("bind-source-addr {from}")));
    }
    lines
}

/// A path as a configuration file has it.
fn quoted(path: &std::path::Path) -> String {
    format!(
        "\"{}\"",
        path.display()
            .to_string()
            .replace('\\', "\\\\")
            .replace('"', "\\\"")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_engine::Duration;
    use rebound_sim::valkey::Config;

    fn written(config: Config, since_7_0: bool) -> Vec<String> {
        let plan = NodePlan {
            name: "a".to_owned(),
            replica_of: None,
            behaviour: None,
            config,
        };
        let ports = Ports {
            own: 7001,
            proxy: 7002,
            from: Some(Ipv4Addr::new(127, 0, 0, 2)),
            bus: None,
        };
        configuration(&plan, std::path::Path::new("/tmp/a"), ports, since_7_0)
    }

    /// Logs have local time, which may be another than the program's.
    #[test]
    fn a_line_of_the_log_says_when_it_was_written() {
        let line = "12:M 24 Nov 2026 18:16:01.250 * Ready to accept connections";
        let (at, text) = stamped(line).expect("a stamp");
        assert_eq!(text, "Ready to accept connections");
        let millis = std::time::Duration::from_millis;
        assert_eq!(at, millis(61_250));
        let five_hours = 5 * 3_600_000;
        assert_eq!(since(at, millis(five_hours + 61_300)), millis(50));
        assert_eq!(since(millis(899_990), millis(five_hours + 10)), millis(20));
        assert_eq!(since(at, millis(five_hours + 61_240)), millis(0));
        assert_eq!(stamped("no stamp"), None);
    }

    /// The file has what the scenario says from the first start on: a restarted server reads it.
    #[test]
    fn a_server_is_configured_as_the_scenario_says() {
        let config = Config {
            repl_diskless_sync_delay: Duration::secs(3),
            timeout: Duration::secs(7),
            replica_read_only: false,
            ..Config::default()
        };
        let lines = written(config, true);
        for line in [
            "repl-diskless-sync-delay 3",
            "timeout 7",
            "replica-read-only no",
            "port 7001",
            "replica-announce-port 7002",
        ] {
            assert!(
                lines.iter().any(|own| own == line),
                "no `{line}` in {lines:#?}"
            );
        }
    }

    /// It would end with an error if it found an option that it does not know.
    #[test]
    fn an_old_server_gets_no_newer_options() {
        let lines = written(Config::default(), false);
        assert!(lines.iter().any(|own| own == "bind 127.0.0.2 127.0.0.1"));
        let newer = ["enable-debug-command", "shutdown-timeout", "bind-source"];
        let found = |own: &&String| newer.iter().any(|option| own.starts_with(option));
        assert_eq!(lines.iter().find(found), None);
    }
}

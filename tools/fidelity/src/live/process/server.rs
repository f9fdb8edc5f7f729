//! A real server's process, directory, configuration file and log.

use std::fmt::Write;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::SystemTime;

use rebound_conform::ServerBinary;
use rebound_host::server_log::LogLine;
use rebound_host::trampoline;
use rebound_sim::scenario::{NodePlan, Plan, quote_config_word};
use rebound_sim::valkey::{Command, NodeId, Persistence};
use rustix::process::{Signal, kill_process};

use super::ports::ServerPorts;
use super::{cleanup, cluster_config};
use crate::live::error::LiveError;
use crate::live::release::is_at_least;

/// A server's place in the topology at its first start.
#[derive(Clone, Debug)]
pub enum InitialServerRole {
    /// The port of its primary, or `None` if it is a primary.
    Following(Option<u16>),
    /// The content of its `nodes.conf`.
    InCluster(String),
}

/// A real server or Sentinel. Dropping this kills the process.
#[derive(Debug)]
pub struct LiveProcess {
    /// The node's name.
    pub name: String,
    pub ports: ServerPorts,
    binary: PathBuf,
    folder: PathBuf,
    persistence: Persistence,
    child: Option<Child>,
    /// Arguments for the first start only.
    first_arguments: Vec<String>,
    /// Arguments for every start.
    extra_arguments: Vec<String>,
    /// True if the last process exited without being killed.
    died: bool,
    read: u64,
}

impl LiveProcess {
    /// Creates a server's directory and configuration, without starting it.
    pub fn new(
        binary: &ServerBinary,
        (plan, node): (&Plan, NodeId),
        root: &Path,
        ports: ServerPorts,
        initial_role: InitialServerRole,
    ) -> Result<LiveProcess, LiveError> {
        let saves = has_shutdown(plan);
        let plan = &plan.nodes[usize::from(node.0)];
        let folder = root.join(rebound_sim::scenario::portable_file_name(&plan.name));

        let mut lines = server_config_lines(plan, &folder, ports, is_at_least(binary, 7, 0));
        if saves && plan.config.persistence != Persistence::None && plan.config.save.is_none() {
            // This save point is never reached, but having one makes `SHUTDOWN` save.
            lines.push("save 1000000000 1000000000".to_owned());
        }

        // Speed up the initial sync. The configured delay is set afterwards.
        let mut first_arguments = vec!["--repl-diskless-sync-delay".to_owned(), "0".to_owned()];
        match (initial_role, ports.bus) {
            (InitialServerRole::Following(Some(primary)), _) => {
                lines.push(format!("replicaof 127.0.0.1 {primary}"));
            }
            (InitialServerRole::InCluster(nodes), Some(bus)) => {
                lines.extend(cluster_config::cluster_directives(
                    &plan.config,
                    ports,
                    bus,
                    binary,
                ));
                first_arguments.extend(cluster_config::startup_arguments(&plan.config));
                write_file(&folder, "nodes.conf", &nodes)?;
            }
            (InitialServerRole::Following(None), _) | (InitialServerRole::InCluster(_), None) => {}
        }

        write_file(&folder, "server.conf", &(lines.join("\n") + "\n"))?;
        Ok(LiveProcess {
            name: plan.name.clone(),
            ports,
            binary: binary.path.clone(),
            folder,
            persistence: plan.config.persistence,
            child: None,
            first_arguments,
            extra_arguments: Vec::new(),
            died: false,
            read: 0,
        })
    }

    /// Creates a Sentinel's directory with this configuration, without starting it.
    pub(crate) fn prepare_sentinel(
        binary: &ServerBinary,
        name: String,
        root: &Path,
        ports: ServerPorts,
        lines: &[String],
    ) -> Result<LiveProcess, LiveError> {
        let folder = root.join(&name);
        let mut text = lines.join("\n") + "\n";
        let _ = writeln!(text, "dir {}", quote_config_word(&folder.to_string_lossy()));
        write_file(&folder, "server.conf", &text)?;
        Ok(LiveProcess {
            name,
            ports,
            binary: binary.path.clone(),
            folder,
            persistence: Persistence::None,
            child: None,
            first_arguments: Vec::new(),
            extra_arguments: vec!["--sentinel".to_owned()],
            died: false,
            read: 0,
        })
    }

    /// Starts the process.
    pub fn start(&mut self) -> Result<(), LiveError> {
        let failed = |error: std::io::Error| {
            LiveError::new(format!(
                "server {} cannot be started: {error}",
                self.binary.display()
            ))
        };
        if self.persistence == Persistence::None {
            // The files need not exist. Before 7.0 the append-only file has no directory.
            let _ = std::fs::remove_file(self.folder.join("dump.rdb"));
            let _ = std::fs::remove_file(self.folder.join("appendonly.aof"));
            let _ = std::fs::remove_dir_all(self.folder.join("appendonlydir"));
        }
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.log_path())
            .map_err(failed)?;
        let errors = log.try_clone().map_err(failed)?;
        let mut arguments = vec![self.folder.join("server.conf").into_os_string()];
        arguments.extend(self.first_arguments.drain(..).map(Into::into));
        arguments.extend(self.extra_arguments.iter().map(Into::into));
        let mut command = trampoline::command(&self.binary, &arguments).map_err(failed)?;
        command.stdin(Stdio::null()).stdout(log).stderr(errors);
        self.child = Some(cleanup::spawn(&mut command).map_err(failed)?);
        self.died = false;
        Ok(())
    }

    fn log_path(&self) -> PathBuf {
        self.folder.join("log")
    }

    /// Returns whether the process exists, even if it is stopped.
    pub fn is_running(&mut self) -> bool {
        let Some(child) = &mut self.child else {
            return false;
        };
        let ended = !matches!(child.try_wait(), Ok(None));
        if ended {
            cleanup::ended(cleanup::pid(child));
            self.child = None;
            self.died = true;
        }
        !ended
    }

    /// Returns true once after the process has exited without being killed.
    pub(crate) fn take_unexpected_exit(&mut self) -> bool {
        !self.is_running() && std::mem::take(&mut self.died)
    }

    /// Sends `SIGSTOP` or `SIGCONT`.
    pub fn stop(&mut self, stopped: bool) {
        let signal = if stopped { Signal::STOP } else { Signal::CONT };
        if self.is_running()
            && let Some(child) = &self.child
        {
            // The process may have died, which is reported elsewhere.
            let _ = kill_process(cleanup::pid(child), signal);
        }
    }

    /// Kills and reaps the process.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let process = cleanup::pid(&child);
            // It may have exited already.
            let _ = child.kill();
            let _ = child.wait();
            cleanup::ended(process);
        }
    }

    /// Returns the log lines since the last call, each with its age.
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
            .map(|line| match split_timestamp(line) {
                Some((at, text)) => (timestamp_age(at, now), text.to_owned()),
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

    /// Returns the last lines of the log, for error messages.
    pub(crate) fn log_tail(&self) -> String {
        let text = self.log_from(0);
        let lines: Vec<&str> = text
            .lines()
            .filter(|line| !line.trim().is_empty())
            .collect();
        let last = &lines[lines.len().saturating_sub(8)..];
        if last.is_empty() {
            return format!("{} has written no log", self.name);
        }
        let mut tail = format!("the last lines of {}'s log:", self.name);
        for line in last {
            let _ = write!(tail, "\n  {line}");
        }
        tail
    }
}

impl Drop for LiveProcess {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Writes a file in a process's directory, which is created if necessary.
fn write_file(folder: &Path, name: &str, text: &str) -> Result<(), LiveError> {
    let written =
        std::fs::create_dir_all(folder).and_then(|()| std::fs::write(folder.join(name), text));
    written.map_err(|error| LiveError::new(format!("cannot write {}: {error}", folder.display())))
}

/// Seconds in a quarter of an hour. Logs use local time, and all time zones agree modulo this.
const QUARTER: u64 = 15 * 60;

/// Splits a log line such as `12:M 24 Nov 2026 18:00:00.123 * Ready` into its time within the
/// quarter of an hour and its text.
fn split_timestamp(line: &str) -> Option<(std::time::Duration, &str)> {
    let LogLine { text, time, .. } = LogLine::parse(line);
    let (seconds, millis) = time?.split_once('.')?;
    let mut parts = seconds.rsplit(':').map(|part| part.parse::<u64>().ok());
    let seconds = parts.next()??;
    let minutes = parts.next()??;
    let at = (minutes * 60 + seconds) % QUARTER;
    let at = std::time::Duration::from_millis(at * 1_000 + millis.parse::<u64>().ok()?);
    Some((at, text))
}

/// Returns the age of the timestamp `at`, given the time since the Unix epoch.
fn timestamp_age(at: std::time::Duration, now: std::time::Duration) -> std::time::Duration {
    let quarter = std::time::Duration::from_secs(QUARTER);
    let now = now.as_nanos() % quarter.as_nanos();
    let ago = (now + quarter.as_nanos() - at.as_nanos()) % quarter.as_nanos();
    // A timestamp slightly in the future, after the clock was set back, counts as new.
    let ago = u64::try_from(ago).map_or(quarter, std::time::Duration::from_nanos);
    if ago > quarter / 2 {
        std::time::Duration::ZERO
    } else {
        ago
    }
}

/// Returns whether the operator sends `SHUTDOWN` to any server.
fn has_shutdown(plan: &Plan) -> bool {
    plan.operators_commands()
        .any(|command| matches!(command, Command::Shutdown(_)))
}

/// Returns a server's configuration, except `replicaof`. Redis 6.2 lacks some options of 7.0 and
/// exits on an unknown option.
fn server_config_lines(
    plan: &NodePlan,
    folder: &Path,
    ports: ServerPorts,
    since_7_0: bool,
) -> Vec<String> {
    let mut lines = vec![
        match ports.from {
            // Before 7.0, the first bound address is also the source address.
            Some(from) if !since_7_0 => format!("bind {from} 127.0.0.1"),
            Some(_) | None => "bind 127.0.0.1".to_owned(),
        },
        format!("port {}", ports.own),
        "protected-mode no".to_owned(),
        "save \"\"".to_owned(),
        format!("dir {}", quote_config_word(&folder.to_string_lossy())),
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

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use rebound_engine::Duration;
    use rebound_sim::valkey::Config;

    fn written(config: Config, since_7_0: bool) -> Vec<String> {
        let plan = NodePlan {
            name: "a".to_owned(),
            replica_of: None,
            version: None,
            config,
        };
        let ports = ServerPorts {
            own: 7001,
            proxy: 7002,
            from: Some(Ipv4Addr::new(127, 0, 0, 2)),
            bus: None,
        };
        server_config_lines(&plan, std::path::Path::new("/tmp/a"), ports, since_7_0)
    }

    /// Logs use local time, which may differ from the driver's.
    #[test]
    fn a_line_of_the_log_says_when_it_was_written() {
        let line = "12:M 24 Nov 2026 18:16:01.250 * Ready to accept connections";
        let (at, text) = split_timestamp(line).expect("a stamp");
        assert_eq!(text, "Ready to accept connections");
        let millis = std::time::Duration::from_millis;
        assert_eq!(at, millis(61_250));
        let five_hours = 5 * 3_600_000;
        assert_eq!(timestamp_age(at, millis(five_hours + 61_300)), millis(50));
        assert_eq!(
            timestamp_age(millis(899_990), millis(five_hours + 10)),
            millis(20)
        );
        assert_eq!(timestamp_age(at, millis(five_hours + 61_240)), millis(0));
        assert_eq!(split_timestamp("no stamp"), None);
    }

    /// The file holds the scenario's settings from the start, because a restarted server reads it.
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

    /// An old server exits on an unknown option.
    #[test]
    fn an_old_server_gets_no_newer_options() {
        let lines = written(Config::default(), false);
        assert!(lines.iter().any(|own| own == "bind 127.0.0.2 127.0.0.1"));
        let newer = ["enable-debug-command", "shutdown-timeout", "bind-source"];
        let found = |own: &&String| newer.iter().any(|option| own.starts_with(option));
        assert_eq!(lines.iter().find(found), None);
    }
}

//! Conversion of a Sentinel recording to a scenario with the same actions and clients.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::scenario::{MONITORED, quoted};
use rebound_sim::sentinel::SentinelEvent;
use rebound_sim::valkey::Behaviour;
use serde_json::{Value, json};

use super::history::LIBRARIES;
use super::logs::SentinelLogNameMap;
use crate::observe::statistics::Millis;
use crate::recording::error::RecordingError;
use crate::recording::{ProxyDirection, RecordedEvent, RecordingFileLine, paired_time};

/// The recorder reacts to an event within this time.
const REACTION_TIME: Millis = 300.0;
/// Mean think time of a model client. Recorded clients always wait 30 ms, and a random think time
/// should seldom exceed that by much.
const THINK_TIME: &str = "15ms";
/// The pause of a recorded library's application after an error. In the model it follows every
/// command.
const ERROR_PAUSE: &str = "100ms";
/// Latency between recorded Sentinels, which connect through proxies. It can matter whether another
/// Sentinel replies before a node does: see `last_pub_time`.
const PROXY_LATENCY: &str = "300us";

/// The `SENTINEL` subcommands that do not affect the run.
const READ_ONLY_SUBCOMMANDS: [&str; 10] = [
    "CKQUORUM",
    "FLUSHCONFIG",
    "GET-MASTER-ADDR-BY-NAME",
    "MASTER",
    "MASTERS",
    "MYID",
    "PRIMARY",
    "REPLICAS",
    "SENTINELS",
    "SLAVES",
];

/// The script of a Sentinel recording.
pub struct RecordedSentinelScenario {
    /// The time of the first action, in milliseconds since the start of the recording.
    pub(super) began: Millis,
    /// The Sentinels' uptime at the first action.
    uptime: Millis,
    duration: Millis,
    pub(super) names: SentinelLogNameMap,
    sentinel: Value,
    nodes: Vec<String>,
    /// The replica that the recorder acted on as soon as a Sentinel selected it.
    selected_replica: Option<String>,
    /// Each client, with the time of its first command.
    clients: BTreeMap<String, Millis>,
    timeline: Vec<Value>,
    diskless_delay: Millis,
}

impl RecordedSentinelScenario {
    /// Reads the script of a recording.
    ///
    /// # Errors
    /// Fails if the recording has no action, or one that the model does not support.
    pub fn of(recording: &[RecordingFileLine]) -> Result<RecordedSentinelScenario, RecordingError> {
        let mark = recording
            .iter()
            .find(|line| matches!(line.event, RecordedEvent::Mark { .. }));
        let Some(mark) = mark else {
            return Err(RecordingError::whole(
                "no action",
                "a \"mark\" line where the script begins",
            ));
        };
        let mut script = RecordedSentinelScenario {
            began: mark.t,
            uptime: 0.0,
            duration: 0.0,
            names: SentinelLogNameMap::default(),
            sentinel: Value::Null,
            nodes: Vec::new(),
            selected_replica: None,
            clients: BTreeMap::new(),
            timeline: Vec::new(),
            diskless_delay: 0.0,
        };
        let paired_at = paired_time(recording);
        for (index, line) in recording.iter().enumerate() {
            script.read(recording, index, line.t >= paired_at)?;
        }
        Ok(script)
    }

    /// Adds what the line at `index` says about the deployment, the actions or the clients.
    /// `running` is false for the lines of the startup, which hold no actions.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    fn read(
        &mut self,
        recording: &[RecordingFileLine],
        index: usize,
        running: bool,
    ) -> Result<(), RecordingError> {
        let line = &recording[index];
        let at = line.t - self.began;
        match &line.event {
            RecordedEvent::Meta { label, .. } => self.sentinel = json!({"version": release(label)}),
            RecordedEvent::Sentinels {
                sentinels,
                quorum,
                down_after,
                failover_timeout,
                parallel_syncs,
            } => {
                let version = self.sentinel["version"].clone();
                self.sentinel = json!({
                    // With `new`, the Sentinels must first discover the replicas and each other.
                    "new": true, "version": version, "count": sentinels, "quorum": quorum,
                    "down_after": format!("{down_after}ms"),
                    "failover_timeout": format!("{failover_timeout}ms"),
                    "parallel_syncs": parallel_syncs,
                    // The recorded time from a Sentinel's `+try-failover` to its own vote.
                    "config_write": {"log_normal": {"median": "9ms", "p99": "150ms"}},
                });
            }
            RecordedEvent::Start { node, port, .. } if !running => {
                // A Sentinel announces its proxy's port, which is its own plus ten.
                let is_sentinel = node.starts_with('s');
                let port = if is_sentinel {
                    port.saturating_add(10)
                } else {
                    *port
                };
                self.names.ports.insert(port, node.to_lowercase());
                if !is_sentinel {
                    self.nodes.push(node.to_lowercase());
                }
            }
            RecordedEvent::Log { line: text } => {
                if let Some(id) = text.strip_prefix("Sentinel ID is ") {
                    self.names.ids.insert(id.to_owned(), line.who.clone());
                    // A Sentinel logs its ID as it starts, and `at` counts from the first action.
                    self.uptime = self.uptime.max(-at);
                }
            }
            RecordedEvent::Start { node, .. } => {
                self.add_step(at, json!({"restart": {"node": self.model_name(node)}}))
            }
            RecordedEvent::Signal { node, sig } if running => {
                self.add_signal(recording, index, node, sig)?
            }
            RecordedEvent::Tx { node, cmd } if running && line.who == "admin" => {
                self.add_command(at, node, cmd)?;
            }
            RecordedEvent::PxHold { dirs, from } if running => {
                self.add_clog(recording, index, dirs, from.as_deref());
            }
            RecordedEvent::Op { t0, .. } => {
                self.clients
                    .entry(line.who.clone())
                    .or_insert(t0 - self.began);
            }
            RecordedEvent::End { .. } => self.duration = at,
            _ => {}
        }
        Ok(())
    }

    /// Translates a recorded name of a node or Sentinel to the model's.
    fn model_name(&self, recorded: &str) -> String {
        match recorded
            .strip_prefix('s')
            .and_then(|n| n.parse::<u32>().ok())
        {
            Some(number) => format!("sentinel/{}", number.saturating_sub(1)),
            None => recorded.to_lowercase(),
        }
    }

    fn add_step(&mut self, at: Millis, action: Value) {
        let at = format!("{:.0}us", (self.uptime + at).max(0.0) * 1e3);
        self.timeline.push(json!({"at": at, "do": action}));
    }

    /// Adds the action for a signal. If a Sentinel has just selected the target, or the target has
    /// just been elected leader, that event becomes the action's trigger.
    fn add_signal(
        &mut self,
        recording: &[RecordingFileLine],
        index: usize,
        node: &str,
        sig: &str,
    ) -> Result<(), RecordingError> {
        let line = &recording[index];
        let at = line.t - self.began;
        let mut name = self.model_name(node);

        let recent = recording[..index]
            .iter()
            .rev()
            .take_while(|before| line.t - before.t < REACTION_TIME);
        let mut recent_events = recent.filter_map(|before| {
            let RecordedEvent::Log { line: text } = &before.event else {
                return None;
            };
            let (what, about) = self.names.parse_event(text)?;
            self.is_sentinel(&before.who)
                .then(|| (before.who.clone(), what, about))
        });
        let cause = recent_events.find(|(by, what, about)| {
            let is_elected = *what == SentinelEvent::ElectedLeader && by == node;
            let is_selected =
                *what == SentinelEvent::Selected && about.as_ref() == Some(&node.to_lowercase());
            is_elected || is_selected
        });

        let action = match sig {
            "SIGKILL" => {
                if cause.is_some() && self.is_sentinel(node) {
                    "sentinel/leader".clone_into(&mut name);
                }
                json!({"crash": {"node": name}})
            }
            "SIGSTOP" => {
                let resumes =
                    |line: &&RecordingFileLine| line.signal_target("SIGCONT") == Some(node);
                let until = recording[index..].iter().find(resumes);
                let lasts = until.map_or(1_000.0, |until| until.t - line.t);
                json!({"pause": {"node": name, "lasts": format!("{lasts:.0}ms")}})
            }
            "SIGCONT" => return Ok(()),
            other => {
                let found = format!("the signal {}", quoted(other));
                return Err(RecordingError::whole(found, "SIGKILL, SIGSTOP or SIGCONT"));
            }
        };

        // The recorder kills the old primary as soon as it sees another one.
        let follows_promotion = recording[..index].iter().rev().any(|before| {
            let promoted =
                |d: &serde_json::Map<String, Value>| d.get("role") == Some(&json!("master"));
            matches!(&before.event, RecordedEvent::Info { d } if promoted(d) && before.who != node)
                && line.t - before.t < REACTION_TIME
        });

        if let Some((_, what, _)) = cause {
            if what == SentinelEvent::Selected {
                self.selected_replica = Some(node.to_lowercase());
            }
            let when = json!({"node": "sentinel", "says": what.name()});
            self.timeline.push(json!({"when": when, "do": action}));
        } else if follows_promotion {
            // The model may promote any of the replicas.
            for replica in self.nodes.iter().filter(|name| *name != "a") {
                let when = json!({"node": replica, "becomes": "primary"});
                self.timeline
                    .push(json!({"when": when, "after": "15ms", "do": action}));
            }
        } else {
            self.add_step(at, action);
        }
        Ok(())
    }

    /// Adds the step for an operator's command, unless it only reads or sets the diskless sync delay.
    fn add_command(&mut self, at: Millis, node: &str, cmd: &str) -> Result<(), RecordingError> {
        let words: Vec<&str> = cmd.split(' ').collect();
        let name = self.model_name(node);
        let run = match words[..] {
            ["SENTINEL", "FAILOVER", _, ref rest @ ..] => {
                [&["SENTINEL", "FAILOVER", MONITORED], rest]
                    .concat()
                    .join(" ")
            }
            ["SENTINEL", "RESET", _] => "SENTINEL RESET *".to_owned(),
            ["CONFIG", "SET", "repl-diskless-sync-delay", seconds] => {
                self.diskless_delay = seconds.parse::<f64>().unwrap_or(0.0);
                return Ok(());
            }
            // Read-only commands do not affect the run.
            ["SENTINEL", subcommand, ..] if READ_ONLY_SUBCOMMANDS.contains(&subcommand) => {
                return Ok(());
            }
            ["PING" | "ROLE" | "SCARD" | "SMEMBERS" | "INFO", ..] | ["CONFIG", "GET", ..] => {
                return Ok(());
            }
            ["SENTINEL", ..] => {
                let found = format!("the operator's {}", quoted(cmd));
                let expected = "a command that the model's Sentinels know";
                return Err(RecordingError::whole(found, expected));
            }
            // A sleeping server does nothing else, like a stopped one.
            ["DEBUG", "SLEEP", seconds] => {
                let pause = json!({"pause": {"node": name, "lasts": format!("{seconds}s")}});
                self.add_step(at, pause);
                return Ok(());
            }
            // The scenario parser rejects any command that the model does not support.
            _ => self.with_node_names(&words).join(" "),
        };

        self.add_step(at, json!({"command": {"node": name, "run": [run]}}));
        Ok(())
    }

    /// Replaces the addresses in a command's words by node names.
    fn with_node_names(&self, words: &[&str]) -> Vec<String> {
        let mut renamed: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
        for (index, word) in words.iter().enumerate().skip(1) {
            let port = word.parse().ok();
            if let Some(name) = port.and_then(|port| self.names.ports.get(&port)) {
                renamed[index - 1].clone_from(name);
                "6379".clone_into(&mut renamed[index]);
            }
        }
        renamed
    }

    /// Adds a clog for the time in which a Sentinel's proxy holds data.
    fn add_clog(
        &mut self,
        recording: &[RecordingFileLine],
        index: usize,
        dirs: &[ProxyDirection],
        from: Option<&str>,
    ) {
        let line = &recording[index];
        let Some(to) = line.who.strip_prefix('P').filter(|to| self.is_sentinel(to)) else {
            return;
        };
        let released = |later: &&RecordingFileLine| {
            later.who == line.who && matches!(later.event, RecordedEvent::PxRelease { .. })
        };
        let until = recording[index..].iter().find(released);
        let until = until.or(recording.last()).map_or(line.t, |until| until.t);
        let mut clog = json!({
            "from": from.map_or_else(|| "sentinel".to_owned(), |from| self.model_name(from)),
            "to": self.model_name(to),
            "lasts": format!("{:.0}ms", (until - line.t).max(1.0)),
        });
        match dirs {
            [ProxyDirection::C2s] => clog["direction"] = json!("forward"),
            [ProxyDirection::S2c] => clog["direction"] = json!("backward"),
            _ => {}
        }
        self.add_step(line.t - self.began, json!({"clog": clog}));
    }

    pub(super) fn is_sentinel(&self, who: &str) -> bool {
        who.starts_with('s') && who[1..].parse::<u8>().is_ok()
    }

    /// Returns whether `who` is a Sentinel-aware client: a library, or a name such as `a0`.
    pub(super) fn is_client(&self, who: &str) -> bool {
        let is_plain_client = || who.starts_with('a') && who[1..].parse::<u8>().is_ok();
        LIBRARIES.contains(&who) || is_plain_client()
    }

    /// Returns the scenario's client groups.
    fn client_groups(&self) -> Vec<Value> {
        let group = |name: &str, count: usize, policy: Value, begun: Millis, think: &str| {
            json!({
                "name": name, "count": count, "start": "a", "library": policy,
                "arrive": format!("{:.0}ms", (self.uptime + begun).max(0.0)),
                "workload": {"mix": {"set": 1}, "pace": {"closed": {"workers": 1, "think": think}}},
            })
        };

        let known = self.clients.iter().filter(|(who, _)| self.is_client(who));
        let (libraries, plain_clients): (Vec<_>, Vec<_>) =
            known.partition(|(who, _)| LIBRARIES.contains(&who.as_str()));
        let libraries = libraries.into_iter().map(|(who, begun)| {
            let policy = json!(format!("{who}-sentinel"));
            group(who, 1, policy, *begun, ERROR_PAUSE)
        });
        let mut groups: Vec<Value> = libraries.collect();

        if let Some(begun) = plain_clients
            .iter()
            .map(|(_, begun)| **begun)
            .reduce(Millis::min)
        {
            let policy = json!({
                "preset": "sentinel-aware", "command_timeout": "1s", "dial_timeout": "1s",
            });
            groups.push(group("app", plain_clients.len(), policy, begun, THINK_TIME));
        }
        groups
    }

    /// Returns the model's time of the first action, which gives its Sentinels the recorded uptime.
    pub(super) fn first_action_time(&self) -> Time {
        Time((self.uptime * 1e6) as u64)
    }

    /// Returns the scenario as JSON.
    pub fn scenario(&self) -> Value {
        let node = |name: &String| {
            // The lowest number wins, so the model's Sentinels select the recorded replica.
            let priority = if self.selected_replica.as_ref() == Some(name) {
                10
            } else {
                100
            };
            let mut node = json!({"name": name, "config": {"replica-priority": priority}});
            if name != "a" {
                node["replica_of"] = json!("a");
            }
            node
        };

        let nodes: Vec<Value> = self.nodes.iter().map(node).collect();
        let end = self.uptime + self.duration;
        json!({
            "name": "recorded",
            "nodes": nodes,
            "config": {
                "repl-diskless-sync-delay": format!("{}ms", self.diskless_delay * 1e3),
                "persistence": "none", "boot": "25ms",
            },
            "clients": self.client_groups(),
            "network": {"paths": [{"from": "sentinel", "to": "sentinel", "latency": PROXY_LATENCY}]},
            "sentinel": self.sentinel,
            "timeline": self.timeline,
            "phases": {"faults_until": format!("{:.0}ms", end - 1.0), "load_until": format!("{end:.0}ms")},
            "checks": {"lost-write": {}},
        })
    }
}

/// Returns the model's Sentinel release for a server version.
fn release(label: &str) -> &'static str {
    let server = Behaviour::of_server(label).unwrap_or_else(Behaviour::newest);
    server.name
}

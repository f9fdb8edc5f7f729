//! Conversion of any cluster recording to a scenario with the same topology, actions and client
//! load.

use std::collections::{BTreeMap, BTreeSet};

use rebound_conform::statistics::min_median_max;
use rebound_sim::scenario::quoted;
use serde_json::{Value, json};

use crate::observe::statistics::Millis;
use crate::recording::error::RecordingError;
use crate::recording::{RecordedEvent, RecordingFileLine, end_time, paired_time};

/// The script of a cluster recording.
pub struct RecordedClusterScenario {
    /// The time of the first action, in milliseconds since the start of the recording.
    pub begins: Millis,
    /// The time and description of each line that is unknown or cannot be reproduced.
    pub skipped: Vec<(Millis, String)>,
    /// False if a skipped line affects the cluster.
    pub is_complete: bool,
    nodes: Vec<Value>,
    timeline: Vec<(Millis, Value)>,
    /// Extra bus latency towards one node or towards all.
    delays: Vec<(String, Millis)>,
    clients: Vec<Value>,
    config: Value,
    /// `cluster-node-timeout`.
    timeout: Millis,
    /// The time from the first action to the end.
    duration: Millis,
}

/// Latency of loopback.
const LATENCY: Millis = 0.05;
/// The longest time that a recorded node took to save `nodes.conf`.
const NODES_CONF_WRITE: Millis = 40.0;
/// Minimum uptime of the model's cluster at the first action.
const MIN_UPTIME: Millis = 3_000.0;
/// Limit on the one-shot clients that stand in for one recorded client.
const MAX_ARRIVALS: usize = 200;
/// A client with a shorter think time sends so much that one model client is enough.
const BUSY_THINK_TIME: Millis = 5.0;
/// Time within which the recorder closes the connections of a server that it has killed.
const CLOSE_AFTER_KILL: Millis = 50.0;
/// A server's startup time, if the recording does not show it.
const BOOT: Millis = 25.0;

/// Returns whether a recording describes its cluster's topology in `node` lines.
pub fn has_topology(recording: &[RecordingFileLine]) -> bool {
    let mut lines = recording.iter();
    lines.any(|line| matches!(line.event, RecordedEvent::Node { .. }))
}

impl RecordedClusterScenario {
    /// Reads the script of a recording.
    ///
    /// # Errors
    /// Fails if the recording has no action on the cluster.
    pub fn of(recording: &[RecordingFileLine]) -> Result<RecordedClusterScenario, RecordingError> {
        let paired = paired_time(recording);
        let mut running = recording.iter().filter(|line| line.t >= paired);
        let Some(begins) = running.find(|line| is_action(line)) else {
            return Err(RecordingError::whole(
                "no action on the cluster",
                "a signal to a server, or the operator's CLUSTER FAILOVER",
            ));
        };

        let begins = begins.t;
        let lasts = end_time(recording).unwrap_or(0.0) - begins;
        let mut script = RecordedClusterScenario {
            begins,
            skipped: Vec::new(),
            is_complete: true,
            nodes: Vec::new(),
            timeline: Vec::new(),
            delays: Vec::new(),
            clients: Vec::new(),
            config: Value::Null,
            // Valkey's default `cluster-node-timeout`, unless a `config` line states another.
            timeout: 15_000.0,
            duration: lasts,
        };

        for (index, line) in recording.iter().enumerate() {
            script.read(recording, index, line.t >= paired);
        }
        script.configure(recording);
        script.clients = client_groups(recording, begins, begins + lasts);
        Ok(script)
    }

    /// Adds what the line at `index` says about the topology or the actions. `running` is true once
    /// the servers are paired, so that their first start is not taken for an action.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    fn read(&mut self, recording: &[RecordingFileLine], index: usize, running: bool) {
        let line = &recording[index];
        let at = line.t - self.begins;
        match &line.event {
            RecordedEvent::Config { node_timeout } => self.timeout = Millis::from(*node_timeout),
            RecordedEvent::Node {
                node,
                primary,
                slots,
                ..
            } => {
                let ranges = slots.iter().flat_map(|slots| slots.chunks_exact(2));
                let ranges: Vec<String> = ranges
                    .map(|ends| format!("{}-{}", ends[0], ends[1]))
                    .collect();
                self.nodes.push(match primary {
                    Some(primary) => json!({
                        "name": node.to_lowercase(), "replica_of": primary.to_lowercase(),
                    }),
                    None => json!({"name": node.to_lowercase(), "slots": ranges}),
                });
            }
            RecordedEvent::Signal { node, sig } if running => {
                self.read_signal(&recording[index..], &node.to_lowercase(), sig);
            }
            RecordedEvent::Start { node, .. } if running => {
                self.add_step(at, json!({"restart": {"node": node.to_lowercase()}}));
            }
            RecordedEvent::Tx { node, cmd } if running && line.who == "admin" => {
                if is_failover(cmd) || cmd == "CLUSTER BUMPEPOCH" {
                    let node = node.to_lowercase();
                    self.add_step(at, json!({"command": {"node": node, "run": [cmd]}}));
                } else {
                    let what = format!("the operator's {}", quoted(cmd));
                    self.skip(line, what, cmd.starts_with("CLUSTER"));
                }
            }
            // A bus proxy is named `bus` plus its node, or `bus*` for all. Its delay becomes a
            // latency for the whole run, so it must have begun by the first action.
            RecordedEvent::PxDelay { ms, .. } => match line.who.strip_prefix("bus") {
                Some("*") if at <= 0.0 => self.delays.push(("bus".to_owned(), *ms)),
                Some(node) if at <= 0.0 && !node.is_empty() => {
                    self.delays.push((node.to_lowercase() + "@bus", *ms));
                }
                Some(_) | None => self.skip(line, "a delay that begins later".to_owned(), true),
            },
            RecordedEvent::Probe { .. } => {
                let what = "commands whose redirects are not followed (`probe`)".to_owned();
                self.skip(line, what, false);
            }
            RecordedEvent::PxHold {
                from: Some(from),
                dirs,
            } if dirs.len() == 2 => {
                self.add_clog(at, from, &recording[index..]);
            }
            RecordedEvent::PxRelease { from: Some(_), .. } => {}
            // These follow from the crash of the server behind the proxy.
            RecordedEvent::PxCut { .. } | RecordedEvent::PxRefuse
                if follows_kill(&recording[..index]) => {}
            RecordedEvent::PxHold { .. }
            | RecordedEvent::PxRelease { .. }
            | RecordedEvent::PxReject { .. }
            | RecordedEvent::PxRefuse
            | RecordedEvent::PxListen
            | RecordedEvent::PxCut { .. } => {
                let what = format!("what the proxy {} does", quoted(&line.who));
                self.skip(line, what, true);
            }
            _ => {}
        }
    }

    /// Adds the step for a signal to `node`. `lines` begins with the signal's line.
    fn read_signal(&mut self, lines: &[RecordingFileLine], node: &str, signal: &str) {
        let line = &lines[0];
        let at = line.t - self.begins;
        match signal {
            "SIGKILL" => self.add_step(at, json!({"crash": {"node": node}})),
            "SIGSTOP" => {
                // The pause lasts until the node's next `SIGCONT`, or the end of the recording.
                let resumption = lines.iter().find(|later| {
                    let target = later.signal_target("SIGCONT");
                    target.is_some_and(|target| target.to_lowercase() == node)
                });
                let remaining = self.duration - at;
                let lasts = resumption.map_or(remaining, |resumption| resumption.t - line.t);
                let lasts = format_millis(lasts.min(remaining));
                self.add_step(at, json!({"pause": {"node": node, "lasts": lasts}}));
            }
            "SIGCONT" => {}
            other => {
                let what = format!("the signal {}", quoted(other));
                self.skip(line, what, true);
            }
        }
    }

    /// Adds a clog for the `px_hold` in `lines[0]`, by which a bus proxy holds both directions of
    /// the connections that `from` opens.
    fn add_clog(&mut self, at: Millis, from: &str, lines: &[RecordingFileLine]) {
        let Some(to) = lines[0].who.strip_prefix("bus") else {
            let what = format!("what the proxy {} does", quoted(&lines[0].who));
            return self.skip(&lines[0], what, true);
        };
        let released = lines.iter().find(|line| {
            let of = |whose: &Option<String>| whose.as_deref() == Some(from);
            let released = matches!(&line.event, RecordedEvent::PxRelease { from, .. } if of(from));
            released && line.who == lines[0].who
        });
        let lasts = released.map_or(Millis::INFINITY, |line| line.t - lines[0].t);
        let [from, to] = [from, to].map(|node| format!("{}@bus", node.to_lowercase()));
        let lasts = format_millis(lasts.min(self.duration - at));
        self.add_step(
            at,
            json!({"clog": {"from": from, "to": to, "lasts": lasts}}),
        );
    }

    fn add_step(&mut self, at: Millis, what: Value) {
        self.timeline.push((at, what));
    }

    /// Records a skipped line. `matters` means that the line affects the cluster.
    fn skip(&mut self, line: &RecordingFileLine, what: String, matters: bool) {
        self.skipped.push((line.t, what));
        self.is_complete &= !matters;
    }

    /// Infers the servers' configuration from their behaviour. For example, a node that reports
    /// `cluster_state:ok` while slots have failed does not require full coverage.
    fn configure(&mut self, recording: &[RecordingFileLine]) {
        let mut latest_info: BTreeMap<&str, BTreeMap<&str, &Value>> = BTreeMap::new();
        let mut serves_partial_coverage = false;
        for line in recording {
            let RecordedEvent::ClusterInfo { d } = &line.event else {
                continue;
            };
            let info = latest_info.entry(&line.who).or_default();
            info.extend(d.iter().map(|(field, value)| (field.as_str(), value)));
            let is =
                |field: &str, value: &str| info.get(field).is_some_and(|known| **known == value);
            serves_partial_coverage |= is("cluster_state", "ok") && !is("cluster_slots_fail", "0");
        }

        // The boot time is the longest time from a restart to the node's first reply to a poll.
        let boot_times = recording.iter().filter_map(|line| {
            let RecordedEvent::Start { node, .. } = &line.event else {
                return None;
            };
            let answers = |other: &&RecordingFileLine| {
                other.t > line.t
                    && other.who == *node
                    && matches!(
                        other.event,
                        RecordedEvent::Info { .. } | RecordedEvent::Nodes { .. }
                    )
            };
            let first = recording.iter().find(answers)?;
            (line.t > self.begins).then_some(first.t - line.t)
        });
        let boot = boot_times.reduce(Millis::max).unwrap_or(BOOT);

        self.config = json!({
            "cluster-node-timeout": format_millis(self.timeout),
            "cluster-require-full-coverage": !serves_partial_coverage,
            "persistence": "none",
            "boot": format_millis(boot),
        });
    }

    /// Returns the time of the first action in a model run. Nodes ping each other in turn, so this
    /// time matters. It differs between runs, spread evenly over at least one node timeout.
    pub(crate) fn start(&self, run: u64) -> Millis {
        let part = (run * 618 % 1_000) as Millis / 1e3;
        MIN_UPTIME.max(self.timeout) + part * self.timeout.max(1_000.0)
    }

    /// Returns whether bus packets went through delaying proxies.
    pub(crate) fn is_proxied(&self) -> bool {
        !self.delays.is_empty()
    }

    /// Returns the bus paths of a run. Every other run delays the packets to one node or to all,
    /// because real nodes save `nodes.conf` before they send.
    fn bus_paths(&self, run: u64) -> Vec<Value> {
        let mut paths = Vec::new();
        let mut slowest: Millis = 0.0;
        for (to, delay) in &self.delays {
            slowest = slowest.max(*delay);
            paths.push(json!({"from": "bus", "to": to, "latency": format_millis(delay + LATENCY)}));
        }

        if run % 2 == 1 {
            let names = self.nodes.iter().map(|node| node["name"].as_str());
            let names: Vec<&str> = names.flatten().collect();
            let to = names.get(run as usize / 2 % (names.len() + 1));
            let least = format_millis(slowest + LATENCY);
            let most = format_millis(slowest + NODES_CONF_WRITE);
            paths.push(json!({
                "from": "bus",
                "to": to.map_or("bus".to_owned(), |node| format!("{node}@bus")),
                "latency": {"uniform": {"low": least, "high": most}},
                "backward": {"latency": least},
            }));
        }
        paths
    }

    /// Returns the scenario of a run as JSON.
    pub(crate) fn scenario_json(&self, run: u64) -> Value {
        let start = self.start(run);
        let end = format_millis(start + self.duration);
        let timeline = self.timeline.iter();
        let timeline =
            timeline.map(|(at, what)| json!({"at": format_millis(start + at), "do": what}));
        let mut clients = self.clients.clone();
        for group in &mut clients {
            if let Some(from) = group["arrive"].get("from").and_then(Value::as_f64) {
                group["arrive"] = json!({"from": format_millis(start + from), "to": end});
            }
        }
        json!({
            "name": "recorded",
            "cluster": {},
            "allow_several_primaries": true,
            "config": self.config,
            "nodes": self.nodes,
            "network": {"latency": format_millis(LATENCY), "paths": self.bus_paths(run)},
            "clients": clients,
            "timeline": timeline.collect::<Vec<Value>>(),
            "phases": {"faults_until": end, "load_until": end, "settle_within": "1s"},
        })
    }
}

fn format_millis(millis: Millis) -> String {
    format!("{}us", (millis * 1e3).round().max(0.0))
}

/// Returns whether a server was killed just before.
fn follows_kill(before: &[RecordingFileLine]) -> bool {
    let now = before.last().map_or(0.0, |line| line.t);
    let lines = before.iter().rev();
    let mut recent = lines.take_while(|line| line.t > now - CLOSE_AFTER_KILL);
    recent.any(|line| line.signal_target("SIGKILL").is_some())
}

fn is_failover(command: &str) -> bool {
    command.starts_with("CLUSTER FAILOVER")
}

/// Returns whether a line is an action on a server.
fn is_action(line: &RecordingFileLine) -> bool {
    if let RecordedEvent::Tx { cmd, .. } = &line.event {
        return line.who == "admin" && is_failover(cmd);
    }
    matches!(line.event, RecordedEvent::Signal { .. })
}

/// The commands of one recorded client, in summary.
struct RecordedClientStats<'a> {
    readonly: bool,
    /// The nodes to which it sent a command first.
    starts: BTreeSet<&'a str>,
    redirected: usize,
    commands: usize,
    /// The pause before each command, which is NaN for the first.
    think_times: Vec<Millis>,
    /// The end of its latest command.
    last: Millis,
}

/// Returns client groups that imitate the recorded clients. A client that stays where it was served
/// becomes a closed-loop group. A client that sends every command to the same node first becomes
/// one one-shot client for each command.
fn client_groups(recording: &[RecordingFileLine], begins: Millis, end: Millis) -> Vec<Value> {
    let groups = client_stats(recording, begins, end)
        .into_iter()
        .map(|(name, client)| client_group(name, client));

    // After a failure, a recorded client continues at any node.
    let nodes = recording.iter().filter_map(|line| {
        let RecordedEvent::Node { node, .. } = &line.event else {
            return None;
        };
        Some(node.to_lowercase())
    });
    let anywhere = json!({
        "name": "anywhere",
        "count": MAX_ARRIVALS,
        "start": nodes.collect::<Vec<String>>(),
        "arrive": {"from": -100.0},
        "library": one_shot_policy(),
        "workload": {"keys": 1, "own_keys": true, "commands": 1},
    });
    groups.chain([anywhere]).collect()
}

/// Sums up the commands that were recorded from `begins` to `end`, by client.
fn client_stats(
    recording: &[RecordingFileLine],
    begins: Millis,
    end: Millis,
) -> BTreeMap<&str, RecordedClientStats<'_>> {
    let mut clients = BTreeMap::new();
    for line in recording {
        let RecordedEvent::Op {
            kind,
            start,
            t0,
            lat,
            red,
            ..
        } = &line.event
        else {
            continue;
        };
        if line.t < begins || line.t > end {
            continue;
        }

        let client = clients
            .entry(line.who.as_str())
            .or_insert(RecordedClientStats {
                readonly: kind.ends_with("+ro"),
                starts: BTreeSet::new(),
                redirected: 0,
                commands: 0,
                think_times: Vec::new(),
                // The first command has no think time. `client_group` drops the resulting NaN.
                last: Millis::NAN,
            });
        client.starts.insert(start);
        client.redirected += usize::from(*red > 0);
        client.commands += 1;
        client.think_times.push(t0 - client.last);
        client.last = t0 + lat;
    }

    clients
}

/// Returns the group that imitates one recorded client.
fn client_group(name: &str, mut client: RecordedClientStats<'_>) -> Value {
    let first = client
        .starts
        .first()
        .map_or(String::new(), |node| node.to_lowercase());

    let has_fixed_start = client.starts.len() == 1;
    if has_fixed_start && (client.readonly || client.redirected > 0) {
        let mix = if client.readonly {
            json!({"get": 1})
        } else {
            json!({"get": 1, "set": 1})
        };
        return json!({
            "name": name,
            "count": client.commands.clamp(1, MAX_ARRIVALS),
            "start": first,
            // Arrivals are spread from 100 ms before the first action to the end of the run.
            "arrive": {"from": -100.0},
            "readonly": client.readonly,
            "library": one_shot_policy(),
            "workload": {"keys": 1, "own_keys": true, "commands": 1, "mix": mix},
        });
    }

    client.think_times.retain(|time| !time.is_nan());
    let median = min_median_max(&client.think_times).map(|[_, median, _]| median);
    let think = median.unwrap_or(20.0).max(0.5);
    json!({
        "name": name,
        // Each client has one key, so several are needed to cover whichever slots fail.
        "count": if think < BUSY_THINK_TIME { 1 } else { 6 },
        "start": first,
        "library": {"preset": "warm-cluster", "command_timeout": "1s"},
        "workload": {
            "keys": 1,
            "own_keys": true,
            "pace": {"closed": {"workers": 1, "think": format_millis(think)}},
        },
    })
}

/// Returns the policy of a client that follows redirects and never retries.
fn one_shot_policy() -> Value {
    json!({
        "preset": "valkey-cli-cluster",
        "max_redirects": 16,
        "dial_attempts": 1,
        "command_timeout": "1s",
        "timeout_resends": 0,
    })
}

//! The file format for recorded runs of real servers: one JSON object per line, in time order.
//!
//! `t` is in milliseconds since the start of the run. `who` names the source of the line:
//! - `lab` is the recorder that runs the script, and `admin` is its operator.
//! - `A`, `B`, … are servers.
//! - `PA`, `PB`, … are the proxies in front of them. Everything but a client connects to a server
//!   through its proxy.
//! - `busA`, `busB`, … or `bus*` are the proxies of the cluster bus, and `s1`, … are Sentinels.
//! - Any other name is a client. It starts with `c` (declared `CLIENT CAPA redirect`), `r` (also
//!   `READONLY`), `p` (neither) or `n` (sends one command).
//!
//! The first line is `meta`, and one line is `end`. Lines may be up to 50 ms out of order, and a
//! recording may last an hour. Unknown fields are ignored.

pub(crate) mod error;
pub(crate) mod node_table;
pub(crate) mod parser;
pub(crate) mod traffic;

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One line of a recording.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecordingFileLine {
    /// Milliseconds since the start.
    pub t: f64,
    /// The source of the line.
    pub who: String,
    /// The event.
    #[serde(flatten)]
    pub event: RecordedEvent,
}

impl RecordingFileLine {
    /// Returns every timestamp in the line, `t` first.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "most lines have no other timestamp"
    )]
    pub(crate) fn timestamps_mut(&mut self) -> Vec<&mut f64> {
        let mut instants = vec![&mut self.t];
        match &mut self.event {
            RecordedEvent::Probe { t0, .. } => instants.push(t0),
            RecordedEvent::Op { t0, hops, errs, .. } => {
                instants.push(t0);
                instants.extend(hops.iter_mut().map(|RecordedRedirect(_, at, _)| at));
                instants.extend(errs.iter_mut().map(|FailedCommandAttempt(_, at, _)| at));
            }
            _ => {}
        }
        instants
    }

    /// Returns the target node if this line sends the signal `name`.
    pub(crate) fn signal_target(&self, name: &str) -> Option<&str> {
        let RecordedEvent::Signal { node, sig } = &self.event else {
            return None;
        };
        (sig == name).then_some(node)
    }

    /// Returns the latency of an `op` or `probe` line, and zero for any other.
    pub(crate) fn latency(&self) -> f64 {
        if let RecordedEvent::Op { lat, .. } | RecordedEvent::Probe { lat, .. } = self.event {
            lat
        } else {
            0.0
        }
    }
}

/// A direction through a proxy.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProxyDirection {
    /// From the connecting side to the server behind the proxy.
    C2s,
    /// From the server to the connecting side.
    S2c,
}

/// A redirect that a command received: the node, the time and the reply.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecordedRedirect(pub String, pub f64, pub String);

/// A failed attempt of a command: the node, the time and the error.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailedCommandAttempt(pub String, pub f64, pub String);

/// One entry of `CLUSTER NODES`: flags such as `master,fail`, the primary or `-`, the config epoch,
/// the link state and the slots.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterNodesEntry(pub String, pub String, pub u64, pub String, pub String);

/// Deserializes a name, with `null` as the empty string.
fn null_as_empty<'de, D: serde::Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// The content of a line, tagged by `ev`. Each variant's description starts with its source, if
/// that is fixed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::VariantNames)]
#[serde(tag = "ev", rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum RecordedEvent {
    /// `lab`: the first line, which identifies the recording.
    Meta {
        /// Short name of the version, such as `8.1.8`.
        label: String,
        /// The version line that the server printed.
        version: String,
        /// The family of the script.
        scenario: String,
        /// The name of the script within its family.
        variant: String,
        /// The number of this run of the script.
        n: u32,
    },
    /// `lab`: a server is started.
    Start {
        /// The server.
        node: String,
        /// The server's own port. By default its proxy listens on this port plus ten.
        port: u16,
        /// The port of its proxy, which the server announces, if that is not the default.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        announced: Option<u16>,
    },
    /// `lab`: the configuration of a cluster's servers.
    Config {
        /// `cluster-node-timeout`, in milliseconds.
        #[serde(rename = "cluster-node-timeout")]
        node_timeout: u32,
    },
    /// `lab`: the number and configuration of the Sentinels. These fields may also appear in
    /// `meta`.
    Sentinels {
        /// The number of Sentinels.
        sentinels: u8,
        /// `quorum`
        quorum: u32,
        /// `down-after-milliseconds`
        down_after: u32,
        /// `failover-timeout`, in milliseconds.
        failover_timeout: u32,
        /// `parallel-syncs`
        parallel_syncs: u32,
    },
    /// `lab`, at the end: acknowledged writes that a node lacks.
    Lost {
        /// The node.
        node: String,
        /// The number of acknowledged writes.
        acked: u64,
        /// The number of those that are missing.
        missing: u64,
    },
    /// `lab`: a process has exited without being killed.
    Exited {
        /// The process's node.
        node: String,
    },
    /// A Sentinel: polled changes in its `SENTINEL MASTER`.
    Sentinel {
        /// The changed fields.
        d: serde_json::Map<String, Value>,
    },
    /// A server: a command that a Sentinel sent to it.
    Slowlog {},
    /// A client library: its identity.
    Lib {
        /// The library's version.
        version: String,
    },
    /// A client library: an error that it returned to its application.
    Error {},
    /// A client library: an event that it emitted.
    Event {},
    /// `lab`: a cluster node at the start of the script.
    Node {
        /// The node.
        node: String,
        /// Its cluster node ID, which logs use.
        id: String,
        /// Its primary, if it is a replica.
        #[serde(default)]
        primary: Option<String>,
        /// Its slots, as the first and last slot of each range in turn.
        #[serde(default)]
        slots: Option<Vec<u16>>,
    },
    /// `lab`: the replicas are in sync and the script starts.
    Paired,
    /// `lab`: a named position in the script.
    Mark {
        /// The name.
        what: String,
    },
    /// `lab`: a condition that the script waited for has become true.
    Reached {
        /// The node that the condition is about.
        #[serde(default)]
        node: String,
        /// The condition.
        what: String,
    },
    /// `lab`: the wait for a condition has timed out, and the script continues.
    NotReached {
        /// The node that the condition is about.
        node: String,
        /// The condition.
        what: String,
    },
    /// `lab`: a signal is sent to a server's process.
    Signal {
        /// The server.
        node: String,
        /// `SIGSTOP`, `SIGCONT` or `SIGKILL`.
        sig: String,
    },
    /// `lab`: this recording was compacted: it lacks some repetitive lines, and the others are unchanged.
    Dropped {
        /// The number of dropped lines for each `ev`.
        lines: BTreeMap<String, u64>,
    },
    /// `lab`: the end of the run. A few lines may follow.
    End {
        /// The recorder's largest lag, in milliseconds.
        loop_maxlag_ms: f64,
    },
    /// A client or the operator connects.
    Connect {
        /// The target node.
        node: String,
        /// The target port.
        port: u16,
        /// The local port.
        lport: u16,
    },
    /// A command is sent.
    Tx {
        /// The target node.
        node: String,
        /// The command, its words joined by spaces.
        cmd: String,
    },
    /// A reply is received.
    Rx {
        /// The node that replied.
        node: String,
        /// The reply as RESP2 without line ends: `+OK`, `:1`, `-ERR …`, `$value`, or `$-1` for nil.
        /// An array is a JSON array.
        reply: Value,
    },
    /// A client or the operator closes its connection.
    Close {
        /// The node at the other end.
        node: String,
    },
    /// A complete command of a client that follows redirects. Its single requests are not recorded.
    /// The commands of a real client library have no kind and no redirects.
    Op {
        /// `plain`, `capa` (sent `CLIENT CAPA redirect`) or `capa+ro` (also sent `READONLY`).
        #[serde(default)]
        kind: String,
        /// The command.
        cmd: String,
        /// The time of issue.
        t0: f64,
        /// The node that it was first sent to.
        #[serde(default)]
        start: String,
        /// The node that sent the final reply. Empty if the library does not expose it.
        #[serde(default, deserialize_with = "null_as_empty")]
        node: String,
        /// The final reply, or null if there was none.
        #[serde(rename = "final")]
        last: Value,
        /// The number of consecutive redirects.
        #[serde(default)]
        red: u32,
        /// The number of those that led to a node which had already been asked.
        #[serde(default)]
        back: u32,
        /// The first twelve redirects.
        #[serde(default)]
        hops: Vec<RecordedRedirect>,
        /// A sample of the failed attempts.
        #[serde(default)]
        errs: Vec<FailedCommandAttempt>,
        /// The total number of failed attempts.
        nerr: u32,
        /// Milliseconds from issue to end.
        lat: f64,
    },
    /// A single command on its own connection, whose redirect is not followed.
    Probe {
        /// The part of the script in which it was sent.
        phase: String,
        /// The target node.
        node: String,
        /// As in [`RecordedEvent::Op`].
        kind: String,
        /// The command.
        cmd: String,
        /// The reply, or null if there was none before the end.
        reply: Value,
        /// The reason, if the connection ended before a reply.
        closed: Option<String>,
        /// The time of sending.
        t0: f64,
        /// Milliseconds from sending to the reply.
        lat: f64,
    },
    /// A subscriber receives a message.
    Push {
        /// The node that sent it.
        node: String,
        /// As in [`RecordedEvent::Rx`].
        reply: Value,
    },
    /// A client switches to another node after a failure.
    Fallback {
        /// The error.
        err: String,
        /// The node that failed.
        frm: String,
        /// The node that is tried next.
        to: String,
    },
    /// A server closes a client's connection.
    ClosedByServer {
        /// The server.
        node: String,
    },
    /// A server: fields of `INFO replication`, all at first and then only changes. They are polled,
    /// so short states can be missing.
    Info {
        /// The changed fields.
        d: serde_json::Map<String, Value>,
    },
    /// A cluster node: polled changes in its `CLUSTER NODES`.
    Nodes {
        /// The changed entries, by node.
        d: BTreeMap<String, ClusterNodesEntry>,
    },
    /// A cluster node: polled changes in its `CLUSTER INFO`.
    ClusterInfo {
        /// The changed fields.
        d: serde_json::Map<String, Value>,
    },
    /// A cluster node: its `CLUSTER SLOTS`, after a change.
    Slots {
        /// The ranges.
        reply: Value,
    },
    /// A cluster node: its `CLUSTER SHARDS`, after a change.
    Shards {
        /// The shards.
        reply: Value,
    },
    /// A server: a poll has failed.
    InfoErr {
        /// The error.
        err: String,
    },
    /// A server: a line of its log.
    Log {
        /// The text, without time and level.
        line: String,
    },
    /// A proxy: it accepts a connection for its server.
    PxAccept {
        /// The number of the connection.
        link: u32,
        /// The connecting node, unless there is only one other node.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy: bytes arrive. They are forwarded at once unless they are held or delayed.
    Px {
        /// The connection.
        link: u32,
        /// The direction.
        dir: ProxyDirection,
        /// The number of bytes.
        n: u64,
        /// The first bytes, one character each.
        data: String,
    },
    /// A proxy: it forwards bytes that were held or delayed.
    PxFwd {
        /// The connection.
        link: u32,
        /// The direction.
        dir: ProxyDirection,
        /// The number of bytes.
        n: u64,
        /// The first bytes, one character each.
        data: String,
    },
    /// A proxy: it sets its extra latency in each direction.
    PxDelay {
        /// The extra latency in milliseconds.
        ms: f64,
        /// The node whose connections are affected. Absent for all nodes.
        #[serde(default, rename = "frm", skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy: it starts to hold arriving bytes.
    PxHold {
        /// The held directions.
        dirs: Vec<ProxyDirection>,
        /// The node whose connections are affected. Absent for all nodes.
        #[serde(default, rename = "frm", skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy: it forwards the held bytes and stops holding.
    PxRelease {
        /// The released directions.
        dirs: Vec<ProxyDirection>,
        /// The node whose connections are affected. Absent for all nodes.
        #[serde(default, rename = "frm", skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy: it cuts a connection.
    PxCut {
        /// The connection.
        link: u32,
        /// `cut` if data in flight is lost, or `cutbefore` if the last recorded bytes were not
        /// forwarded either.
        why: String,
    },
    /// A proxy: it resets a connection as soon as it is established. No other line mentions that
    /// connection.
    PxReject {
        /// The connecting node, unless there is only one other node.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy: it stops listening.
    PxRefuse,
    /// A proxy: it listens again.
    PxListen,
    /// A proxy: one side has closed a connection.
    PxClose {
        /// The connection.
        link: u32,
        /// The direction in which the close travels.
        dir: ProxyDirection,
    },
    /// A proxy: it cannot connect to its server.
    PxTargetError {
        /// The connection.
        link: u32,
        /// The error.
        err: String,
    },
    /// A single redirect of a client that records no `op` lines.
    Redirect {
        /// The node that redirected.
        node: String,
        /// The target.
        to: String,
    },
}

/// Converts a recording's milliseconds to a time, rounded to nanoseconds.
pub(crate) fn time_from_millis(ms: f64) -> Time {
    // The cast saturates, so any float is safe.
    Time((ms.max(0.0) * 1e6).round() as u64)
}

/// Converts a recording's milliseconds to a duration.
pub(crate) fn length(ms: f64) -> Duration {
    Duration(time_from_millis(ms).0)
}

/// Converts a time to milliseconds.
pub(crate) fn to_millis(at: Time) -> f64 {
    at.0 as f64 / 1e6
}

/// Returns a client's group: its name without the trailing digits.
pub(crate) fn client_group(who: &str) -> &str {
    who.trim_end_matches(|c: char| c.is_ascii_digit())
}

/// Returns the recording's version, script and run number.
pub(crate) fn run_name(recording: &[RecordingFileLine]) -> String {
    match recording.first().map(|line| &line.event) {
        Some(RecordedEvent::Meta {
            label, variant, n, ..
        }) => format!("{label}, {variant} {n}"),
        Some(_) | None => "a recording".to_owned(),
    }
}

/// Returns the time of the `paired` line, or zero if there is none.
pub(crate) fn paired_time(recording: &[RecordingFileLine]) -> f64 {
    let is_paired = |line: &&RecordingFileLine| line.event == RecordedEvent::Paired;
    recording.iter().find(is_paired).map_or(0.0, |line| line.t)
}

/// Returns the time of the `end` line.
pub(crate) fn end_time(recording: &[RecordingFileLine]) -> Option<f64> {
    let is_end = |line: &&RecordingFileLine| matches!(line.event, RecordedEvent::End { .. });
    recording.iter().find(is_end).map(|line| line.t)
}

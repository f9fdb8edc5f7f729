//! The format of recordings: one JSON object per line, in the order of time.
//!
//! `t` is in milliseconds since the run's start, `who` says whose line it is: the bench that
//! carries out the script (`lab`), its operator (`admin`), a server (`A`, `B`, …), the proxy in
//! front of a server (`PA`, `PB`, …: whoever dials that server dials its proxy, except clients),
//! and everybody else is a client. See `docs/reference/recording-format.md`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The script's family of runs in which a scenario was driven on real servers.
pub const DRIVEN: &str = "live";

/// A line.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Line {
    /// Milliseconds since the start.
    pub t: f64,
    /// Whose line it is.
    pub who: String,
    /// What happened.
    #[serde(flatten)]
    pub event: Event,
}

impl Line {
    /// All instants that it names, its own first.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "most lines name no other instant"
    )]
    pub(crate) fn instants(&mut self) -> Vec<&mut f64> {
        let mut instants = vec![&mut self.t];
        match &mut self.event {
            Event::Probe { t0, .. } => instants.push(t0),
            Event::Op { t0, hops, errs, .. } => {
                instants.push(t0);
                instants.extend(hops.iter_mut().map(|Hop(_, at, _)| at));
                instants.extend(errs.iter_mut().map(|Failure(_, at, _)| at));
            }
            _ => {}
        }
        instants
    }

    /// How long what it tells of took.
    pub(crate) fn took(&self) -> f64 {
        if let Event::Op { lat, .. } | Event::Probe { lat, .. } = self.event {
            lat
        } else {
            0.0
        }
    }
}

/// A direction through a proxy: from who dialled to the server behind it, or back.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Way {
    /// From who dialled to the server.
    C2s,
    /// From the server to who dialled.
    S2c,
}

/// A redirect on a command's way: who sent it, when, and its text.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hop(pub String, pub f64, pub String);

/// A failed try on a command's way: at which node, when, and what went wrong.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Failure(pub String, pub f64, pub String);

/// How a node of a cluster sees another, or itself: flags such as `master,fail`, its primary or `-`,
/// its epoch, the link to it, and its slots.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeSeen(pub String, pub String, pub u64, pub String, pub String);

/// A name, or an empty one for `null`.
fn or_nobody<'de, D: serde::Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// What a line says.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "ev", rename_all = "snake_case")]
pub enum Event {
    /// `lab`, first: what this is a recording of.
    Meta {
        /// What the version is called, such as `8.1.8`.
        label: String,
        /// What the server's binary says of itself.
        version: String,
        /// The script's family.
        scenario: String,
        /// The script's name in it.
        variant: String,
        /// Which run of it.
        n: u32,
    },
    /// `lab`: a server is started.
    Start {
        /// Which.
        node: String,
        /// The port that it listens on itself; its proxy listens on this and ten.
        port: u16,
        /// The port of its proxy, which it announces, where that is another.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        announced: Option<u16>,
    },
    /// `lab`: what the servers of a cluster are configured with.
    Config {
        /// `cluster-node-timeout`, in milliseconds.
        #[serde(rename = "cluster-node-timeout")]
        node_timeout: u32,
    },
    /// `lab`: the Sentinels of the run, and what they are configured with. In a recording's `meta` as
    /// well.
    Sentinels {
        /// How many.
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
        /// Which.
        node: String,
        /// How many were acknowledged.
        acked: u64,
        /// How many of them are missing.
        missing: u64,
    },
    /// `lab`: a process has ended by itself.
    Exited {
        /// Whose.
        node: String,
    },
    /// A Sentinel: what has changed in its `SENTINEL MASTER`. Polled.
    Sentinel {
        /// Field by field.
        d: serde_json::Map<String, Value>,
    },
    /// A server: something that a Sentinel had it do.
    Slowlog {},
    /// A client library: which it is.
    Lib {
        /// Its version.
        version: String,
    },
    /// A client library: an error that its application was given.
    Error {},
    /// A client library: an event of its own.
    Event {},
    /// `lab`: a node of a cluster as it is when the script begins.
    Node {
        /// Which.
        node: String,
        /// By which id logs call it.
        id: String,
        /// Whose replica it is.
        #[serde(default)]
        primary: Option<String>,
        /// Its slots: the first and the last of each range, one after the other.
        #[serde(default)]
        slots: Option<Vec<u16>>,
    },
    /// `lab`: the replicas are synchronized; the script begins.
    Paired,
    /// `lab`: a place in the script.
    Mark {
        /// Its name.
        what: String,
    },
    /// `lab`: what the script waited for is the case.
    Reached {
        /// Of which node.
        #[serde(default)]
        node: String,
        /// What.
        what: String,
    },
    /// `lab`: what the script waited for has not become the case in time; it went on.
    NotReached {
        /// Of which node.
        node: String,
        /// What.
        what: String,
    },
    /// `lab`: a signal is sent to a server's process.
    Signal {
        /// Which server's.
        node: String,
        /// `SIGSTOP`, `SIGCONT`, `SIGKILL`.
        sig: String,
    },
    /// `lab`: lines that have been left out of this recording, so as to keep it short. What
    /// remains is as it was.
    Dropped {
        /// How many, by their `ev`.
        lines: BTreeMap<String, u64>,
    },
    /// `lab`, near the end.
    End {
        /// How late the recorder was at most.
        loop_maxlag_ms: f64,
    },
    /// A client or the operator connects.
    Connect {
        /// To which node.
        node: String,
        /// At which port.
        port: u16,
        /// From which port.
        lport: u16,
    },
    /// A command is sent.
    Tx {
        /// To which node.
        node: String,
        /// The command, its words joined by spaces.
        cmd: String,
    },
    /// A reply.
    Rx {
        /// From which node.
        node: String,
        /// As RESP2 without line ends: `+OK`, `:1`, `-ERR …`; `$value`, `$-1` for nil; an array
        /// is an array.
        reply: Value,
    },
    /// A connection is closed by who opened it.
    Close {
        /// To which node it led.
        node: String,
    },
    /// A whole command of a client that follows redirects; its single requests are left out.
    /// One of a real client library has neither a kind nor redirects.
    Op {
        /// `plain`, `capa` (said `CLIENT CAPA redirect`), `capa+ro` (and `READONLY`).
        #[serde(default)]
        kind: String,
        /// The command.
        cmd: String,
        /// When it was issued.
        t0: f64,
        /// Where it was sent first.
        #[serde(default)]
        start: String,
        /// Who gave the last reply; nobody knows it of some libraries.
        #[serde(default, deserialize_with = "or_nobody")]
        node: String,
        /// The last reply; null if there was none.
        #[serde(rename = "final")]
        last: Value,
        /// Redirects in a row.
        #[serde(default)]
        red: u32,
        /// Of those, to a node that had already been asked.
        #[serde(default)]
        back: u32,
        /// The first twelve redirects.
        #[serde(default)]
        hops: Vec<Hop>,
        /// Failed attempts, only as many as are of interest.
        #[serde(default)]
        errs: Vec<Failure>,
        /// How many tries failed.
        nerr: u32,
        /// From issue to end.
        lat: f64,
    },
    /// A single command on a connection of its own, not followed anywhere.
    Probe {
        /// In which part of the script it was sent.
        phase: String,
        /// To which node.
        node: String,
        /// As in [`Event::Op`].
        kind: String,
        /// The command.
        cmd: String,
        /// The reply; null if there was none before the end.
        reply: Value,
        /// Why the connection ended before a reply came.
        closed: Option<String>,
        /// When it was sent.
        t0: f64,
        /// From there to the reply.
        lat: f64,
    },
    /// A message that a subscriber was sent.
    Push {
        /// By which node.
        node: String,
        /// As in [`Event::Rx`].
        reply: Value,
    },
    /// A client gives up on a node after a failure and goes on at another.
    Fallback {
        /// What went wrong.
        err: String,
        /// From where.
        frm: String,
        /// To where.
        to: String,
    },
    /// A server closed a client's connection.
    ClosedByServer {
        /// Which.
        node: String,
    },
    /// A server: fields of `INFO replication`, all of them the first time and then what changed.
    /// Polled, so short states can be missing.
    Info {
        /// Field by field.
        d: serde_json::Map<String, Value>,
    },
    /// A server of a cluster: what has changed in its `CLUSTER NODES`, by node. Polled as well.
    Nodes {
        /// Node by node.
        d: BTreeMap<String, NodeSeen>,
    },
    /// A server of a cluster: what has changed in its `CLUSTER INFO`.
    ClusterInfo {
        /// Field by field.
        d: serde_json::Map<String, Value>,
    },
    /// A server of a cluster: its `CLUSTER SLOTS`, if that has changed.
    Slots {
        /// The ranges.
        reply: Value,
    },
    /// A server of a cluster: its `CLUSTER SHARDS`, if that has changed.
    Shards {
        /// The shards.
        reply: Value,
    },
    /// A server: its poll failed.
    InfoErr {
        /// Why.
        err: String,
    },
    /// A server: a line of its log.
    Log {
        /// Without time and level.
        line: String,
    },
    /// A proxy: somebody dials the server behind it.
    PxAccept {
        /// The number of the connection.
        link: u32,
        /// Which node, where that is not the only other one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy: bytes come in. They go on at once, unless they are held or delayed.
    Px {
        /// The connection.
        link: u32,
        /// Which way.
        dir: Way,
        /// How many bytes.
        n: u64,
        /// The first of them.
        data: String,
    },
    /// A proxy: bytes that were held or delayed go on.
    PxFwd {
        /// The connection.
        link: u32,
        /// Which way.
        dir: Way,
        /// How many bytes.
        n: u64,
        /// The first of them.
        data: String,
    },
    /// A proxy: from here on everything takes this much longer, each way.
    PxDelay {
        /// Milliseconds.
        ms: f64,
        /// Whose connections, where not all are meant.
        #[serde(default, rename = "frm", skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy holds whatever comes in from here on.
    PxHold {
        /// Which ways.
        dirs: Vec<Way>,
        /// Whose connections, where not all are meant.
        #[serde(default, rename = "frm", skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy lets go what it holds, and holds nothing more.
    PxRelease {
        /// Which ways.
        dirs: Vec<Way>,
        /// Whose connections, where not all are meant.
        #[serde(default, rename = "frm", skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy cuts a connection.
    PxCut {
        /// The connection.
        link: u32,
        /// `cut`: data in flight is lost; `cutbefore`: the bytes that were seen last have
        /// not gone on either.
        why: String,
    },
    /// A proxy: somebody dials, and its connection is reset as soon as it is made. No other line
    /// tells of it.
    PxReject {
        /// Which node, where that is not the only other one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// A proxy stops listening.
    PxRefuse,
    /// A proxy listens again.
    PxListen,
    /// A proxy: one side has closed a connection.
    PxClose {
        /// The connection.
        link: u32,
        /// The way that the end travels.
        dir: Way,
    },
    /// A proxy cannot reach the server behind it.
    PxTargetError {
        /// The connection.
        link: u32,
        /// Why.
        err: String,
    },
    /// A single redirect of a client that keeps no whole commands.
    Redirect {
        /// By which node.
        node: String,
        /// To where.
        to: String,
    },
}

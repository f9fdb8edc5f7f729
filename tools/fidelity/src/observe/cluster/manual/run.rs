//! The observations of a manual cluster failover, in one form for recordings and model runs.

use itertools::Itertools;
use rebound_sim::valkey::ClusterFailover;

use crate::observe::statistics::Millis;

/// One run of a manual cluster failover. Times count from `CLUSTER FAILOVER` unless stated
/// otherwise.
#[derive(Clone, Debug)]
pub struct ManualFailoverHistory {
    /// The name of the run in reports.
    pub name: String,
    /// The mode of `CLUSTER FAILOVER`.
    pub how: ClusterFailover,
    /// The time of the command since the start of the run.
    pub start: Millis,
    /// The reply to `CLUSTER FAILOVER`.
    pub reply: String,
    /// The text of a redirect, without its address.
    pub redirect: String,
    /// The numbers of commands with zero, one, two, and three or more redirects.
    pub redirects: [u64; 4],
    /// The events at the servers.
    pub marks: Vec<ManualFailoverMilestone>,
    /// The client commands around the failover.
    pub ops: Vec<CommandWithReplies>,
    /// The smallest gap at which a mark and a request can be ordered.
    pub blur: Millis,
    /// The error of a server's timestamps.
    pub clock: Millis,
}

/// An event at a server during a manual failover.
#[derive(Clone, Debug)]
pub struct ManualFailoverMilestone {
    /// The time of the event.
    pub at: Millis,
    /// The node and the event, such as `b won`.
    pub what: String,
    /// An epoch, an offset or a delay.
    pub number: Option<u64>,
}

/// A client command with every reply on its route.
#[derive(Clone, Debug)]
pub struct CommandWithReplies {
    /// `SET` or `GET`.
    pub command: &'static str,
    /// The time at which it was first sent.
    pub sent: Millis,
    /// The replies in order, ending with the final one.
    pub steps: Vec<CommandHopReply>,
}

/// One reply on a command's route.
#[derive(Clone, Debug)]
pub struct CommandHopReply {
    /// The node that replied.
    pub node: char,
    /// `moved a`, `ok`, `value`, or an error's code.
    pub answer: String,
    /// The time of the reply.
    pub at: Millis,
}

impl CommandWithReplies {
    /// Returns the nodes that the command visited, such as `a>b`.
    pub fn path(&self) -> String {
        self.steps.iter().map(|step| step.node).join(">")
    }
}

impl ManualFailoverHistory {
    /// Returns a run without events, with the accuracy of a recording.
    pub(super) fn new(name: String, how: ClusterFailover, start: Millis) -> ManualFailoverHistory {
        ManualFailoverHistory {
            name,
            how,
            start,
            reply: String::new(),
            redirect: String::new(),
            redirects: [0; 4],
            marks: Vec::new(),
            ops: Vec::new(),
            blur: 3.0,
            clock: 1.0,
        }
    }

    /// Returns the time of the first mark called `what`.
    pub fn at(&self, what: &str) -> Option<Millis> {
        let mark = self.marks.iter().find(|mark| mark.what == what);
        mark.map(|mark| mark.at)
    }

    /// Returns the time from `first` to `then`, if both occurred.
    pub fn between(&self, first: &str, then: &str) -> Option<Millis> {
        Some(self.at(then)? - self.at(first)?)
    }

    /// Returns the numbers of all marks called `what`.
    pub fn numbers(&self, what: &str) -> Vec<u64> {
        let marks = self.marks.iter().filter(|mark| mark.what == what);
        marks.filter_map(|mark| mark.number).collect()
    }

    /// Returns each reply, keyed by failover phase, command and node. Requests that span a phase
    /// change are skipped.
    pub fn answers(&self) -> Vec<(String, String)> {
        // `a` is the old primary, and `b` is the replica that takes over.
        let (Some(won), Some(demoted)) = (self.at("b won"), self.at("a demoted")) else {
            return Vec::new();
        };

        // The primary pauses writes only in a coordinated failover.
        let paused = match (self.how, self.at("a paused")) {
            (ClusterFailover::Agreed, Some(paused)) => paused,
            (ClusterFailover::Agreed, None) => return Vec::new(),
            (ClusterFailover::Force | ClusterFailover::Takeover, _) => won,
        };

        let blur = self.blur;
        let mut answers = Vec::new();
        for op in &self.ops {
            let mut sent = op.sent;
            for step in &op.steps {
                let inside = |from: Millis, to: Millis| sent > from + blur && step.at < to - blur;
                let is_held_by_old_primary = step.node == 'a'
                    && sent > paused + blur
                    && sent < demoted - blur
                    && step.at >= demoted - blur;
                let phase = if step.at < paused - blur {
                    Some("before")
                } else if inside(paused, won) {
                    Some("paused")
                } else if inside(won, demoted) {
                    Some("promoted")
                } else if is_held_by_old_primary {
                    Some("held till the end of the pause")
                } else if sent > demoted + PROPAGATION_DELAY {
                    Some("after")
                } else {
                    None
                };

                if let Some(phase) = phase {
                    let cell = format!("{phase}, {} at {}", op.command, step.node);
                    answers.push((cell, step.answer.clone()));
                }
                sent = step.at;
            }
        }
        answers
    }

    /// Returns the writes that `a` held until it became a replica.
    pub fn held(&self) -> impl Iterator<Item = &CommandWithReplies> {
        let demoted = self.at("a demoted").unwrap_or(Millis::INFINITY);
        self.ops.iter().filter(move |op| {
            let late = |step: &CommandHopReply| step.node == 'a' && step.at >= demoted - self.clock;
            op.command == "SET" && op.sent < demoted && op.steps.iter().any(late)
        })
    }

    /// Returns the longest latency of a held write.
    pub(crate) fn longest_hold(&self) -> Millis {
        let took = |op: &CommandWithReplies| op.steps.last().map_or(0.0, |step| step.at) - op.sent;
        self.held().map(took).fold(0.0, f64::max)
    }
}

/// Time by which other nodes may learn of the new primary later than the old primary does. Linux
/// may delay a bus packet until the previous one is acknowledged, which takes up to 40 ms.
const PROPAGATION_DELAY: Millis = 50.0;

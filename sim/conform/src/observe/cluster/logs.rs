//! Extracts a cluster's event history from the recorded logs and status polls of real servers.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::valkey::{ElectionReset, HashSlot, VoteRefusal};

use super::history::{ClusterHistory, ClusterMilestoneKind, ClusterNodeEvent, ShardWriteTimes};
use crate::observe::statistics::Millis;
use crate::recording::{
    ClusterNodesEntry, FailedCommandAttempt, RecordedEvent, RecordedRedirect, RecordingFileLine,
};

/// The beginnings of log lines that name a milestone without further details.
const PLAIN_LINES: [(&str, ClusterMilestoneKind); 15] = {
    use ClusterMilestoneKind::{
        Accepts, Demoted, Down, Expires, GoesOn, Moves, Promoted, StartsOver, TimesOut, Up,
    };
    [
        ("Cluster state changed: ok", Up),
        ("Cluster state changed: fail", Down),
        ("Replica rank updated to ", Moves),
        ("Failed primary rank updated to ", Moves),
        ("Myself become the best ranked replica", Moves),
        (
            "Currently unable to failover: Failover attempt expired",
            Expires,
        ),
        ("Manual failover user request accepted", Accepts),
        ("Forced failover user request accepted", Accepts),
        ("Forced failover primary request accepted", Accepts),
        ("Taking over the primary", Accepts),
        ("Manual failover timed out", TimesOut),
        ("Setting secondary replication ID to ", Promoted),
        ("Before turning into a replica", Demoted),
        ("Successful partial resynchronization with primary", GoesOn),
        ("Full resync from primary", StartsOver),
    ]
};

/// Prefixes of log lines, each with its parser. The texts are from `cluster_legacy.c` and
/// `replication.c`, 8.0 to 9.2.
const LOG_PARSERS: [(&str, LogParser); 13] = [
    ("NODE ", |log| {
        log.peer(0).map(ClusterMilestoneKind::Suspects)
    }),
    ("FAIL message received from ", |log| {
        log.peer(1).map(ClusterMilestoneKind::Fails)
    }),
    ("Marking node ", |log| {
        log.peer(0).map(ClusterMilestoneKind::Fails)
    }),
    ("Clear FAIL state for node ", |log| {
        log.peer(0).map(ClusterMilestoneKind::TakesBack)
    }),
    ("Start of election delayed for ", |log| {
        Some(ClusterMilestoneKind::Plans {
            delay: log.number("delayed for ")? as Millis,
            rank: log.number("(rank #")?,
            primaries: log.number("primary rank #").unwrap_or(0),
        })
    }),
    ("Starting a failover election for epoch ", |log| {
        log.number("for epoch ").map(ClusterMilestoneKind::Asks)
    }),
    ("Failover auth granted to ", |log| {
        let (to, epoch) = (log.peer(0)?, log.number("for epoch ")?);
        Some(ClusterMilestoneKind::Votes(to, epoch))
    }),
    ("Failover auth denied to ", |log| {
        Some(ClusterMilestoneKind::Refuses(log.peer(0)?, log.refusal()?))
    }),
    ("configEpoch set to ", |log| {
        log.number("set to ").map(ClusterMilestoneKind::Wins)
    }),
    ("New configEpoch set to ", |log| {
        log.number("set to ").map(ClusterMilestoneKind::TakesEpoch)
    }),
    ("configEpoch collision with node ", |log| {
        log.number("set to ").map(ClusterMilestoneKind::TakesEpoch)
    }),
    ("Failover election in progress for epoch ", |log| {
        Some(ClusterMilestoneKind::GivesUp(
            if log.text.contains("manual failover") {
                ElectionReset::ManualFailover
            } else if log.text.contains("a claim from node") {
                ElectionReset::EpochTaken
            } else {
                ElectionReset::Refused
            },
        ))
    }),
    ("Manual failover requested by replica ", |log| {
        log.peer(0).map(ClusterMilestoneKind::Pauses)
    }),
];

/// Parses a log line. Returns `None` if a node ID, number or reason in it is unknown.
type LogParser = fn(&ClusterLogLine<'_>) -> Option<ClusterMilestoneKind>;

/// Phrases with which the log explains a denied vote.
const REFUSALS: [(&str, VoteRefusal); 8] = [
    ("its primary is up", VoteRefusal::PrimaryIsUp),
    ("already voted", VoteRefusal::AlreadyVoted),
    (
        "can't vote about this primary before",
        VoteRefusal::VotedLately,
    ),
    ("not safe to vote", VoteRefusal::JustStarted),
    ("it is a primary", VoteRefusal::NotAReplica),
    ("I don't know its primary", VoteRefusal::NotAReplica),
    ("): slot ", VoteRefusal::OldSlots),
    ("): reqEpoch (", VoteRefusal::OldEpoch),
];

/// A log line, with the node names by cluster node ID.
struct ClusterLogLine<'a> {
    text: &'a str,
    ids: &'a BTreeMap<&'a str, String>,
}

impl ClusterLogLine<'_> {
    /// Returns the name of the `nth` node that the line mentions.
    fn peer(&self, nth: usize) -> Option<String> {
        let words = self.text.split(|c: char| !c.is_ascii_alphanumeric());
        words
            .filter_map(|word| self.ids.get(word))
            .nth(nth)
            .cloned()
    }

    /// Returns the number that follows `before`.
    fn number(&self, before: &str) -> Option<u64> {
        let (_, rest) = self.text.split_once(before)?;
        let digits = rest.split(|c: char| !c.is_ascii_digit()).next()?;
        digits.parse().ok()
    }

    fn refusal(&self) -> Option<VoteRefusal> {
        let known = REFUSALS.iter().find(|(words, _)| self.text.contains(words));
        known.map(|(_, why)| *why)
    }
}

/// The first and last slot of a range, and its initial owner.
type SlotRange = ((u16, u16), String);

/// Time by which a log timestamp may precede the action that caused the line.
const CLOCK_SKEW: Millis = 5.0;

impl ClusterHistory {
    /// Reads the history of a recording from `since` (milliseconds) on. `name_of` maps a recorded
    /// server name to the model's.
    ///
    /// Also returns the log lines that have a known prefix but could not be parsed.
    pub fn recorded(
        name: String,
        recording: &[RecordingFileLine],
        since: Millis,
        name_of: impl Fn(&str) -> String,
    ) -> (ClusterHistory, Vec<(Millis, String)>) {
        let mut history = ClusterHistory {
            name,
            ..ClusterHistory::default()
        };
        let (ids, slots) = history.read_topology(recording, &name_of);
        let mut unparsed = Vec::new();
        let mut served = ShardWriteTimes::new(&slots);
        history.end = Millis::INFINITY;
        let mut asked = false;
        let mut had: BTreeSet<(String, String)> = BTreeSet::new();
        for line in recording {
            let at = line.t - since;
            let node = name_of(&line.who);
            let mut record = |what| {
                history.milestones.push(ClusterNodeEvent {
                    at,
                    node: node.clone(),
                    what,
                });
            };
            #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
            match &line.event {
                RecordedEvent::Log { line: text } if at > -CLOCK_SKEW => {
                    // Logs before 8.0 say "master".
                    let text = &text.replace("master", "primary");
                    let starts = |start: &str| text.starts_with(start);
                    if let Some((_, what)) = PLAIN_LINES.into_iter().find(|(s, _)| starts(s)) {
                        record(what);
                        continue;
                    }
                    let Some((_, parse)) = LOG_PARSERS.iter().find(|(s, _)| starts(s)) else {
                        continue;
                    };
                    match parse(&ClusterLogLine { text, ids: &ids }) {
                        Some(what) => record(what),
                        None => unparsed.push((line.t, format!("{}: {text}", line.who))),
                    }
                }
                RecordedEvent::Nodes { d } => {
                    for (peer, ClusterNodesEntry(flags, _, _, _, own_slots)) in d {
                        let peer = name_of(peer);
                        if at > 0.0 {
                            record(if flags.contains("fail") {
                                ClusterMilestoneKind::Suspects(peer.clone())
                            } else {
                                ClusterMilestoneKind::TakesBack(peer.clone())
                            });
                        }
                        let pair = (node.clone(), peer.clone());
                        if own_slots.is_empty() {
                            had.remove(&pair);
                        } else if had.insert(pair) && at > 0.0 {
                            record(ClusterMilestoneKind::Learns(peer));
                        }
                    }
                }
                RecordedEvent::Op {
                    cmd, t0, last, lat, ..
                } if *t0 > since => {
                    history.add_replies(&line.event, &name_of);
                    if cmd.starts_with("SET ") && last.as_str() == Some("+OK") {
                        let key = cmd.split(' ').nth(1).unwrap_or_default();
                        served.add(HashSlot::of(key.as_bytes()).0, t0 + lat - since);
                    }
                }
                RecordedEvent::Tx { cmd, .. } if line.who == "admin" => {
                    asked = cmd.starts_with("CLUSTER FAILOVER") && at >= 0.0;
                }
                RecordedEvent::Rx { node, reply } if line.who == "admin" && asked => {
                    let reply = reply.as_str().unwrap_or_default().to_owned();
                    history.replies.push((name_of(node), reply));
                }
                RecordedEvent::End { loop_maxlag_ms } => {
                    history.late = *loop_maxlag_ms;
                    history.end = at;
                }
                _ => {}
            }
        }
        history.outages = served.outages(&history.nodes);
        history.normalize();
        (history, unparsed)
    }

    /// Fills in the topology. Returns the node names by cluster node ID, and the slot ranges.
    fn read_topology<'a>(
        &mut self,
        recording: &'a [RecordingFileLine],
        name_of: &impl Fn(&str) -> String,
    ) -> (BTreeMap<&'a str, String>, Vec<SlotRange>) {
        let mut ids = BTreeMap::new();
        let mut slots = Vec::new();
        for line in recording {
            if let RecordedEvent::Node {
                node,
                id,
                primary,
                slots: own_slots,
            } = &line.event
            {
                ids.insert(id.as_str(), name_of(node));
                (self.nodes).insert(name_of(node), primary.as_deref().map(name_of));
                let ranges = own_slots.iter().flatten().copied().collect::<Vec<u16>>();
                let ranges = ranges.chunks_exact(2).map(|pair| (pair[0], pair[1]));
                slots.extend(ranges.map(|range| (range, name_of(node))));
            }
        }
        (ids, slots)
    }

    /// Adds every reply that a client's command received on its route.
    fn add_replies(&mut self, command: &RecordedEvent, name_of: &impl Fn(&str) -> String) {
        let RecordedEvent::Op {
            kind,
            cmd,
            node,
            last,
            hops,
            errs,
            nerr,
            ..
        } = command
        else {
            return;
        };
        let verb = verb(kind, cmd);
        let redirects = hops
            .iter()
            .map(|RecordedRedirect(by, _, text)| (by, &**text));
        let failures = errs
            .iter()
            .map(|FailedCommandAttempt(by, _, text)| (by, &**text));
        let errors = failures.filter(|(_, text)| text.starts_with('-'));
        let last = last.as_str().map(|text| (node, text));
        let describe = |(by, text): (&String, &str)| (name_of(by), describe_reply(&verb, text));
        let replies = redirects.chain(errors).chain(last);
        self.words.extend(replies.map(describe));
        // A recording may omit failed attempts, and then the chain length is unknown.
        if errs.len() as u32 == *nerr {
            self.redirects = self.redirects.max(longest_chain(hops, errs));
        }
    }
}

/// Returns the command's name, followed by `after READONLY` if its client sent that.
fn verb(kind: &str, command: &str) -> String {
    let verb = command.split(' ').next().unwrap_or_default();
    let readonly = kind.ends_with("+ro");
    format!("{verb}{}", if readonly { " after READONLY" } else { "" })
}

/// Describes a reply by its error code, without addresses or numbers.
fn describe_reply(verb: &str, text: &str) -> String {
    let error = text
        .strip_prefix('-')
        .and_then(|text| text.split(' ').next());
    format!("{verb}: {}", error.unwrap_or("served"))
}

/// Returns the longest chain of redirects without a failed attempt in between.
fn longest_chain(hops: &[RecordedRedirect], errs: &[FailedCommandAttempt]) -> u32 {
    let hops = hops.iter().map(|RecordedRedirect(_, at, _)| (*at, true));
    let mut steps: Vec<(f64, bool)> = hops
        .chain(
            errs.iter()
                .map(|FailedCommandAttempt(_, at, _)| (*at, false)),
        )
        .collect();
    steps.sort_by(|a, b| a.0.total_cmp(&b.0));
    let rows = steps.split(|(_, redirect)| !redirect);
    rows.map(|row| row.len() as u32).max().unwrap_or(0)
}

//! Extraction of a cluster history from a recording's server logs and polls.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::valkey::{ElectionReset, HashSlot, VoteRefusal};

use super::history::{Milestone, Story, What, Writes};
use crate::observe::statistics::Millis;
use crate::recording::{Event, Failure, Hop, Line, NodeSeen};

/// Prefixes of log lines, each with its parser. The texts are from `cluster_legacy.c` and
/// `replication.c`, 8.0 to 9.2.
const LOG: [(&str, Tells); 28] = [
    ("NODE ", |log| log.peer(0).map(What::Suspects)),
    ("FAIL message received from ", |log| {
        log.peer(1).map(What::Fails)
    }),
    ("Marking node ", |log| log.peer(0).map(What::Fails)),
    ("Clear FAIL state for node ", |log| {
        log.peer(0).map(What::TakesBack)
    }),
    ("Cluster state changed: ok", |_| Some(What::Up)),
    ("Cluster state changed: fail", |_| Some(What::Down)),
    ("Start of election delayed for ", |log| {
        Some(What::Plans {
            delay: log.number("delayed for ")? as Millis,
            rank: log.number("(rank #")?,
            primaries: log.number("primary rank #").unwrap_or(0),
        })
    }),
    ("Replica rank updated to ", |_| Some(What::Moves)),
    ("Failed primary rank updated to ", |_| Some(What::Moves)),
    ("Myself become the best ranked replica", |_| {
        Some(What::Moves)
    }),
    ("Starting a failover election for epoch ", |log| {
        log.number("for epoch ").map(What::Asks)
    }),
    ("Failover auth granted to ", |log| {
        Some(What::Votes(log.peer(0)?, log.number("for epoch ")?))
    }),
    ("Failover auth denied to ", |log| {
        Some(What::Refuses(log.peer(0)?, log.refusal()?))
    }),
    ("configEpoch set to ", |log| {
        log.number("set to ").map(What::Wins)
    }),
    ("New configEpoch set to ", |log| {
        log.number("set to ").map(What::TakesEpoch)
    }),
    ("configEpoch collision with node ", |log| {
        log.number("set to ").map(What::TakesEpoch)
    }),
    ("Failover election in progress for epoch ", |log| {
        Some(What::GivesUp(if log.text.contains("manual failover") {
            ElectionReset::ManualFailover
        } else if log.text.contains("a claim from node") {
            ElectionReset::EpochTaken
        } else {
            ElectionReset::Refused
        }))
    }),
    (
        "Currently unable to failover: Failover attempt expired",
        |_| Some(What::Expires),
    ),
    ("Manual failover user request accepted", |_| {
        Some(What::Accepts)
    }),
    ("Forced failover user request accepted", |_| {
        Some(What::Accepts)
    }),
    ("Forced failover primary request accepted", |_| {
        Some(What::Accepts)
    }),
    ("Taking over the primary", |_| Some(What::Accepts)),
    ("Manual failover requested by replica ", |log| {
        log.peer(0).map(What::Pauses)
    }),
    ("Manual failover timed out", |_| Some(What::TimesOut)),
    ("Setting secondary replication ID to ", |_| {
        Some(What::Promoted)
    }),
    ("Before turning into a replica", |_| Some(What::Demoted)),
    ("Successful partial resynchronization with primary", |_| {
        Some(What::GoesOn)
    }),
    ("Full resync from primary", |_| Some(What::StartsOver)),
];

/// Parses a log line. Returns `None` if a node ID, number or reason in it is unknown.
type Tells = fn(&Log<'_>) -> Option<What>;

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
struct Log<'a> {
    text: &'a str,
    ids: &'a BTreeMap<&'a str, String>,
}

impl Log<'_> {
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
type Range = ((u16, u16), String);

/// Time by which a log timestamp may precede the action that caused the line.
const BEFORE: Millis = 5.0;

impl Story {
    /// Reads the history of a recording from `since` (milliseconds) on. `called` maps a recorded
    /// server name to the model's.
    ///
    /// Also returns the log lines that have a known prefix but could not be parsed.
    pub fn recorded(
        name: String,
        recording: &[Line],
        since: Millis,
        called: impl Fn(&str) -> String,
    ) -> (Story, Vec<(Millis, String)>) {
        let mut story = Story {
            name,
            ..Story::default()
        };
        let (ids, slots) = story.layout(recording, &called);
        let mut unread = Vec::new();
        let mut served = Writes::new(&slots);
        story.end = Millis::INFINITY;
        let mut asked = false;
        let mut had: BTreeSet<(String, String)> = BTreeSet::new();
        for line in recording {
            let at = line.t - since;
            let node = called(&line.who);
            let mut happens = |what| {
                story.milestones.push(Milestone {
                    at,
                    node: node.clone(),
                    what,
                });
            };
            #[expect(
                clippy::wildcard_enum_match_arm,
                reason = "of many kinds of lines a few tell of the cluster"
            )]
            match &line.event {
                Event::Log { line: text } if at > -BEFORE => {
                    // Logs before 8.0 say "master".
                    let text = &text.replace("master", "primary");
                    let Some((_, tells)) = LOG.iter().find(|(start, _)| text.starts_with(start))
                    else {
                        continue;
                    };
                    match tells(&Log { text, ids: &ids }) {
                        Some(what) => happens(what),
                        None => unread.push((line.t, format!("{}: {text}", line.who))),
                    }
                }
                Event::Nodes { d } => {
                    for (peer, NodeSeen(flags, _, _, _, its)) in d {
                        let peer = called(peer);
                        if at > 0.0 {
                            happens(if flags.contains("fail") {
                                What::Suspects(peer.clone())
                            } else {
                                What::TakesBack(peer.clone())
                            });
                        }
                        let place = (node.clone(), peer.clone());
                        if its.is_empty() {
                            had.remove(&place);
                        } else if had.insert(place) && at > 0.0 {
                            happens(What::Learns(peer));
                        }
                    }
                }
                Event::Op {
                    cmd, t0, last, lat, ..
                } if *t0 > since => {
                    story.answers(&line.event, &called);
                    if cmd.starts_with("SET ") && last.as_str() == Some("+OK") {
                        let key = cmd.split(' ').nth(1).unwrap_or_default();
                        served.took(HashSlot::of(key.as_bytes()).0, t0 + lat - since);
                    }
                }
                Event::Tx { cmd, .. } if line.who == "admin" => {
                    asked = cmd.starts_with("CLUSTER FAILOVER") && at >= 0.0;
                }
                Event::Rx { node, reply } if line.who == "admin" && asked => {
                    let reply = reply.as_str().unwrap_or_default().to_owned();
                    story.replies.push((called(node), reply));
                }
                Event::End { loop_maxlag_ms } => {
                    story.late = *loop_maxlag_ms;
                    story.end = at;
                }
                _ => {}
            }
        }
        story.outages = served.outages(&story.nodes);
        story.put_in_order();
        (story, unread)
    }

    /// Fills in the topology. Returns the node names by cluster node ID, and the slot ranges.
    fn layout<'a>(
        &mut self,
        recording: &'a [Line],
        called: &impl Fn(&str) -> String,
    ) -> (BTreeMap<&'a str, String>, Vec<Range>) {
        let mut ids = BTreeMap::new();
        let mut slots = Vec::new();
        for line in recording {
            if let Event::Node {
                node,
                id,
                primary,
                slots: its,
            } = &line.event
            {
                ids.insert(id.as_str(), called(node));
                (self.nodes).insert(called(node), primary.as_deref().map(called));
                let ranges = its.iter().flatten().copied().collect::<Vec<u16>>();
                let ranges = ranges.chunks_exact(2).map(|pair| (pair[0], pair[1]));
                slots.extend(ranges.map(|range| (range, called(node))));
            }
        }
        (ids, slots)
    }

    /// Adds every reply that a client's command received on its route.
    fn answers(&mut self, command: &Event, called: &impl Fn(&str) -> String) {
        let Event::Op {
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
        for Hop(from, _, text) in hops {
            self.words.insert((called(from), said(&verb, text)));
        }
        for Failure(from, _, text) in errs {
            if text.starts_with('-') {
                self.words.insert((called(from), said(&verb, text)));
            }
        }
        if let Some(text) = last.as_str() {
            (self.words).insert((called(node), said(&verb, text)));
        }
        // A recording may omit failed attempts, and then the chain length is unknown.
        if errs.len() as u32 == *nerr {
            self.redirects = self.redirects.max(in_a_row(hops, errs));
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
fn said(verb: &str, text: &str) -> String {
    let error = text
        .strip_prefix('-')
        .and_then(|text| text.split(' ').next());
    format!("{verb}: {}", error.unwrap_or("served"))
}

/// Returns the longest chain of redirects without a failed attempt in between.
fn in_a_row(hops: &[Hop], errs: &[Failure]) -> u32 {
    let hops = hops.iter().map(|Hop(_, at, _)| (*at, true));
    let mut steps: Vec<(f64, bool)> = hops
        .chain(errs.iter().map(|Failure(_, at, _)| (*at, false)))
        .collect();
    steps.sort_by(|a, b| a.0.total_cmp(&b.0));
    let rows = steps.split(|(_, redirect)| !redirect);
    rows.map(|row| row.len() as u32).max().unwrap_or(0)
}

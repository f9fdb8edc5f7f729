//! What servers' logs and polls tell of a cluster's run.

use std::collections::{BTreeMap, BTreeSet};

use super::run::Millis;
use super::story::{Milestone, Story, What, shard};
use crate::recording::{Event, Failure, Hop, Line, NodeSeen};
use rebound_sim::valkey::{ElectionReset, HashSlot, VoteRefusal};

/// Lines of logs that begin like this, and what they tell. The texts are those of
/// `cluster_legacy.c` and `replication.c` from 8.0 to 9.2.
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

/// What a line of a log tells; nothing if a name, a number or a reason in it is unknown.
type Tells = fn(&Log<'_>) -> Option<What>;

/// Words by which logs say why a vote is refused.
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

/// A line of a log, and how the servers are called whose ids may be in it.
struct Log<'a> {
    text: &'a str,
    ids: &'a BTreeMap<&'a str, String>,
}

impl Log<'_> {
    /// The name of the nth server that is mentioned.
    fn peer(&self, nth: usize) -> Option<String> {
        let words = self.text.split(|c: char| !c.is_ascii_alphanumeric());
        words
            .filter_map(|word| self.ids.get(word))
            .nth(nth)
            .cloned()
    }

    /// The number behind these words.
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

/// The first and the last slot of a range, and who has it at the start.
type Range = ((u16, u16), String);

/// How much earlier than something was done a server's clock may put what follows from it.
const BEFORE: Millis = 5.0;

impl Story {
    /// What a recording tells from `since` on, in milliseconds since its start. `called` is how the
    /// model calls a server of the recording. Also says which lines of logs begin like one that
    /// is known and cannot be understood.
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
                    // What is a primary now was called so before 8.0.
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

    /// Reads who is who; how the servers are called whose ids logs have, and who has which slots.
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

    /// What servers answer to a client's command on its way.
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
        // Not all failed tries are in the recording.
        if errs.len() as u32 == *nerr {
            self.redirects = self.redirects.max(in_a_row(hops, errs));
        }
    }
}

/// How a command is called: `SET`, or `GET` by a client that said `READONLY`.
fn verb(kind: &str, command: &str) -> String {
    let verb = command.split(' ').next().unwrap_or_default();
    let readonly = kind.ends_with("+ro");
    format!("{verb}{}", if readonly { " after READONLY" } else { "" })
}

/// What was answered to it, without addresses and numbers.
fn said(verb: &str, text: &str) -> String {
    let error = text
        .strip_prefix('-')
        .and_then(|text| text.split(' ').next());
    format!("{verb}: {}", error.unwrap_or("served"))
}

/// The most redirects without a failed try between them.
fn in_a_row(hops: &[Hop], errs: &[Failure]) -> u32 {
    let hops = hops.iter().map(|Hop(_, at, _)| (*at, true));
    let mut steps: Vec<(f64, bool)> = hops
        .chain(errs.iter().map(|Failure(_, at, _)| (*at, false)))
        .collect();
    steps.sort_by(|a, b| a.0.total_cmp(&b.0));
    let rows = steps.split(|(_, redirect)| !redirect);
    rows.map(|row| row.len() as u32).max().unwrap_or(0)
}

/// When writes were served, by whose slots they went to at the start.
pub(super) struct Writes<'a> {
    slots: &'a [((u16, u16), String)],
    at: BTreeMap<&'a str, Vec<Millis>>,
    last: Millis,
}

impl<'a> Writes<'a> {
    pub(super) fn new(slots: &'a [((u16, u16), String)]) -> Writes<'a> {
        Writes {
            slots,
            at: BTreeMap::new(),
            last: 0.0,
        }
    }

    pub(super) fn took(&mut self, slot: u16, at: Millis) {
        let has = |((first, last), _): &&((u16, u16), String)| (*first..=*last).contains(&slot);
        if let Some((_, owner)) = self.slots.iter().find(has) {
            self.at.entry(owner).or_default().push(at);
            self.last = self.last.max(at);
        }
    }

    /// The longest time between two writes to the slots of each node, from the first thing that was
    /// done on and up to the last write to any.
    pub(super) fn outages(
        mut self,
        nodes: &BTreeMap<String, Option<String>>,
    ) -> BTreeMap<String, Millis> {
        let last = self.last;
        let longest = self.at.iter_mut().map(|(owner, at)| {
            at.retain(|at| *at > 0.0);
            at.extend([0.0, last]);
            at.sort_by(f64::total_cmp);
            let gaps = at.windows(2).map(|pair| pair[1] - pair[0]);
            (shard(nodes, owner).to_owned(), gaps.fold(0.0, Millis::max))
        });
        longest.collect()
    }
}

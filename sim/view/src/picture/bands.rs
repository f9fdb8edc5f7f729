//! What nodes and Sentinels are over time, as bands along their lanes.

use super::shape::{Band, BandKind};
use super::texts::Texts;
use crate::run::{Node, NodeState};
use crate::words;
use rebound_engine::Time;
use rebound_sim::check::Shard;
use rebound_sim::scenario::Names;
use rebound_sim::valkey::{FailoverState, LinkState, NodeId};

/// A band that has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Open {
    kind: BandKind,
    since: Time,
    words: String,
    /// The most commands that were postponed meanwhile.
    most: u64,
}

/// The bands of all lanes.
pub(super) struct Bands {
    /// By lane.
    open: Vec<Vec<Open>>,
    /// The nodes of a shard that accept writes beside each other, and since when.
    rivals: Vec<(Shard, Vec<NodeId>, Time)>,
    closed: Vec<(u32, Open, Time)>,
}

impl Bands {
    pub(super) fn new(lanes: usize) -> Bands {
        Bands {
            open: vec![Vec::new(); lanes],
            rivals: Vec::new(),
            closed: Vec::new(),
        }
    }

    /// The node's state is this from `at` on.
    pub(super) fn note(&mut self, id: NodeId, node: &Node, state: &NodeState, at: Time) {
        self.keep(u32::from(id.0), wanted(node, state), state.postponed, at);
    }

    /// From `at` on a lane has these bands.
    pub(super) fn keep(
        &mut self,
        lane: u32,
        wanted: Vec<(BandKind, String)>,
        postponed: u64,
        at: Time,
    ) {
        let mut kept = Vec::new();
        for mut open in std::mem::take(&mut self.open[lane as usize]) {
            let goes_on = |(kind, words): &&(BandKind, String)| {
                // How many are postponed changes all the time.
                *kind == open.kind && (*kind == BandKind::Holding || *words == open.words)
            };
            if wanted.iter().any(|band| goes_on(&band)) {
                open.most = open.most.max(postponed);
                kept.push(open);
            } else if open.since < at {
                self.closed.push((lane, open, at));
            }
        }
        for (kind, words) in wanted {
            let there = |open: &Open| {
                open.kind == kind && (kind == BandKind::Holding || open.words == words)
            };
            if !kept.iter().any(there) {
                kept.push(Open {
                    kind,
                    since: at,
                    words,
                    most: postponed,
                });
            }
        }
        self.open[lane as usize] = kept;
    }

    /// From `at` on, these nodes of a shard accept writes.
    pub(super) fn note_accepting(
        &mut self,
        shard: Shard,
        accepting: &[NodeId],
        at: Time,
        names: Names<'_>,
    ) {
        if let Some(place) = self.rivals.iter().position(|(of, ..)| *of == shard) {
            if self.rivals[place].1 == accepting {
                return;
            }
            let (_, rivals, since) = self.rivals.swap_remove(place);
            self.close_rivals(&rivals, since, at, names);
        }
        if accepting.len() > 1 {
            self.rivals.push((shard, accepting.to_vec(), at));
        }
    }

    fn close_rivals(&mut self, rivals: &[NodeId], since: Time, until: Time, names: Names<'_>) {
        if since == until {
            return;
        }
        for node in rivals {
            let others = rivals.iter().filter(|other| *other != node);
            let others: Vec<String> = others.map(|node| names.node(*node).to_owned()).collect();
            let verb = if others.len() == 1 {
                "accepts"
            } else {
                "accept"
            };
            let open = Open {
                kind: BandKind::TwoPrimaries,
                since,
                words: format!("{} {verb} writes, too", words::listed(&others)),
                most: 0,
            };
            self.closed.push((u32::from(node.0), open, until));
        }
    }

    pub(super) fn finish(mut self, end: Time, names: Names<'_>, texts: &mut Texts) -> Vec<Band> {
        for (_, rivals, since) in std::mem::take(&mut self.rivals) {
            self.close_rivals(&rivals, since, end, names);
        }
        for (index, open) in std::mem::take(&mut self.open).into_iter().enumerate() {
            let open = open.into_iter();
            self.closed
                .extend(open.map(|open| (index as u32, open, end)));
        }
        let mut bands: Vec<_> = self
            .closed
            .into_iter()
            .map(|(lane, open, until)| {
                let words = match open.kind {
                    BandKind::Holding if open.most == 1 => "1 command postponed".to_owned(),
                    BandKind::Holding => format!("up to {} commands postponed", open.most),
                    BandKind::Primary
                    | BandKind::PrimaryDown
                    | BandKind::Replica
                    | BandKind::LinkDown
                    | BandKind::Synchronizing
                    | BandKind::Absent
                    | BandKind::WaitingForSync
                    | BandKind::InProgress
                    | BandKind::ManualFailover
                    | BandKind::Election
                    | BandKind::TwoPrimaries
                    | BandKind::Doubted
                    | BandKind::SeesDown
                    | BandKind::Fault => open.words,
                };
                Band {
                    lane,
                    kind: open.kind,
                    from: open.since.nanos(),
                    until: until.nanos(),
                    text: texts.whole(&words),
                }
            })
            .collect();
        bands.sort_by_key(|band| (band.lane, band.from, band.kind, band.until));
        bands
    }
}

/// The bands that a state shows.
fn wanted(node: &Node, state: &NodeState) -> Vec<(BandKind, String)> {
    let mut bands = Vec::new();
    let of = |role: &str| match &state.replica_of {
        Some(primary) => format!("{role} of {primary}"),
        None => role.to_owned(),
    };
    bands.push(if node.up {
        match node.is.link {
            LinkState::None => primary(state),
            LinkState::Up => (BandKind::Replica, of("replica")),
            LinkState::Sync => (
                BandKind::Synchronizing,
                format!("{}, synchronizing", of("replica")),
            ),
            LinkState::Down => (BandKind::LinkDown, format!("{}, link down", of("replica"))),
        }
    } else {
        (BandKind::Absent, "down".to_owned())
    });
    let towards = match &state.target {
        Some(target) => format!("{} to {target}", state.failover),
        None => state.failover.clone(),
    };
    match node.failover {
        FailoverState::NoFailover => {}
        FailoverState::WaitForSync => bands.push((BandKind::WaitingForSync, towards)),
        FailoverState::InProgress => bands.push((BandKind::InProgress, towards)),
    }
    if node.manual_failover() {
        bands.push((
            BandKind::ManualFailover,
            "manual failover: writes paused".to_owned(),
        ));
    }
    if let Some(cluster) = &state.cluster {
        let election = cluster.election.clone();
        bands.extend(election.map(|words| (BandKind::Election, words)));
        bands.extend(cluster.doubts().map(|words| (BandKind::Doubted, words)));
    }
    if state.postponed > 0 {
        bands.push((BandKind::Holding, String::new()));
    }
    for fault in &state.faults {
        bands.push((BandKind::Fault, fault.words.clone()));
    }
    bands
}

/// The band of a primary; in a cluster, what it claims stands there.
fn primary(state: &NodeState) -> (BandKind, String) {
    let Some(cluster) = &state.cluster else {
        return (BandKind::Primary, "primary".to_owned());
    };
    let slots = match cluster.slots {
        0 => "no slots".to_owned(),
        slots => words::count(slots.into(), "slot"),
    };
    match &cluster.down {
        None => {
            let words = format!("primary, {slots}, epoch {}", cluster.epoch);
            (BandKind::Primary, words)
        }
        Some(why) => {
            let words = format!("primary, cluster down: {why}");
            (BandKind::PrimaryDown, words)
        }
    }
}

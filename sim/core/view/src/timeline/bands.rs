//! Bands: the intervals during which a node or Sentinel is in some state.

use super::data::{StateBandKind, TimelineStateBand};
use super::templates::TextTemplateTable;
use crate::format;
use crate::run::{NodeStateReport, TrackedNodeState};
use rebound_engine::{CompactSort, Time};
use rebound_sim::check::Shard;
use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::{FailoverState, LinkState, NodeId};

/// A band that has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
struct OpenStateBand {
    kind: StateBandKind,
    since: Time,
    words: String,
    /// The peak number of postponed commands during the band.
    peak_postponed: u64,
}

impl OpenStateBand {
    fn matches(&self, kind: StateBandKind, words: &str) -> bool {
        // The number of postponed commands changes constantly and must not split the band.
        self.kind == kind && (kind == StateBandKind::Holding || self.words == words)
    }
}

/// The bands of all lanes.
pub(super) struct StateBandTracker {
    /// Indexed by lane.
    open: Vec<Vec<OpenStateBand>>,
    /// For each shard with several writable nodes: those nodes, and the start of the overlap.
    writers: Vec<(Shard, Vec<NodeId>, Time)>,
    closed: Vec<(u32, OpenStateBand, Time)>,
    /// The lane of each node.
    node_lanes: Vec<u32>,
}

impl StateBandTracker {
    pub(super) fn new(lanes: usize, node_lanes: Vec<u32>) -> StateBandTracker {
        StateBandTracker {
            open: vec![Vec::new(); lanes],
            writers: Vec::new(),
            closed: Vec::new(),
            node_lanes,
        }
    }

    /// Updates a node's bands to its state at `at`.
    pub(super) fn update_node(
        &mut self,
        id: NodeId,
        node: &TrackedNodeState,
        state: &NodeStateReport,
        at: Time,
    ) {
        self.set_bands(
            self.node_lanes[usize::from(id.0)],
            node_bands(node, state),
            state.postponed,
            at,
        );
    }

    /// Sets the bands of a lane from `at` on. Bands that are unchanged stay open.
    pub(super) fn set_bands(
        &mut self,
        lane: u32,
        wanted: Vec<(StateBandKind, String)>,
        postponed: u64,
        at: Time,
    ) {
        // A band that ends at the instant at which it began is dropped.
        let mut kept = Vec::new();
        for mut open in std::mem::take(&mut self.open[lane as usize]) {
            if wanted
                .iter()
                .any(|(kind, words)| open.matches(*kind, words))
            {
                open.peak_postponed = open.peak_postponed.max(postponed);
                kept.push(open);
            } else if open.since < at {
                self.closed.push((lane, open, at));
            }
        }

        for (kind, words) in wanted {
            if !kept.iter().any(|open| open.matches(kind, &words)) {
                kept.push(OpenStateBand {
                    kind,
                    since: at,
                    words,
                    peak_postponed: postponed,
                });
            }
        }
        self.open[lane as usize] = kept;
    }

    /// Sets the nodes of a shard that accept writes from `at` on.
    pub(super) fn set_writers(
        &mut self,
        shard: Shard,
        accepting: &[NodeId],
        at: Time,
        names: DisplayNames<'_>,
    ) {
        if let Some(place) = self.writers.iter().position(|(of, ..)| *of == shard) {
            if self.writers[place].1 == accepting {
                return;
            }
            let (_, writers, since) = self.writers.swap_remove(place);
            self.close_overlap(&writers, since, at, names);
        }
        if accepting.len() > 1 {
            self.writers.push((shard, accepting.to_vec(), at));
        }
    }

    fn close_overlap(
        &mut self,
        writers: &[NodeId],
        since: Time,
        until: Time,
        names: DisplayNames<'_>,
    ) {
        if since == until {
            return;
        }
        for node in writers {
            let others = writers.iter().filter(|other| *other != node);
            let others: Vec<String> = others.map(|node| names.node(*node).to_owned()).collect();
            let verb = if others.len() == 1 {
                "accepts"
            } else {
                "accept"
            };
            let open = OpenStateBand {
                kind: StateBandKind::TwoPrimaries,
                since,
                words: format!("{} {verb} writes, too", format::join_names(&others)),
                peak_postponed: 0,
            };
            let lane = self.node_lanes[usize::from(node.0)];
            self.closed.push((lane, open, until));
        }
    }

    /// Closes all open bands at `end`, and returns the bands in order of lane and time.
    pub(super) fn finish(
        mut self,
        end: Time,
        names: DisplayNames<'_>,
        texts: &mut TextTemplateTable,
    ) -> Vec<TimelineStateBand> {
        for (_, writers, since) in std::mem::take(&mut self.writers) {
            self.close_overlap(&writers, since, end, names);
        }
        for (lane, bands) in std::mem::take(&mut self.open).into_iter().enumerate() {
            for open in bands {
                self.closed.push((lane as u32, open, end));
            }
        }

        let mut bands: Vec<_> = self
            .closed
            .into_iter()
            .map(|(lane, open, until)| {
                let words = if open.kind != StateBandKind::Holding {
                    open.words
                } else if open.peak_postponed == 1 {
                    "1 command postponed".to_owned()
                } else {
                    format!("up to {} commands postponed", open.peak_postponed)
                };
                TimelineStateBand {
                    lane,
                    kind: open.kind,
                    from: open.since.nanos(),
                    until: until.nanos(),
                    text: texts.intern(&words),
                }
            })
            .collect();
        bands.compact_sort_by_key(|band| (band.lane, band.from, band.kind, band.until));
        bands
    }
}

/// Returns the kind and label of each band that a node's state calls for.
fn node_bands(node: &TrackedNodeState, state: &NodeStateReport) -> Vec<(StateBandKind, String)> {
    let mut bands = Vec::new();
    let of = |role: &str| match &state.replica_of {
        Some(primary) => format!("{role} of {primary}"),
        None => role.to_owned(),
    };
    bands.push(if node.up {
        match node.is.link {
            LinkState::None => primary_band(state),
            LinkState::Up => (StateBandKind::Replica, of("replica")),
            LinkState::Sync => (
                StateBandKind::Synchronizing,
                format!("{}, synchronizing", of("replica")),
            ),
            LinkState::Down => (
                StateBandKind::LinkDown,
                format!("{}, link down", of("replica")),
            ),
        }
    } else {
        (StateBandKind::Absent, "down".to_owned())
    });

    let towards = match &state.target {
        Some(target) => format!("{} to {target}", state.failover),
        None => state.failover.clone(),
    };
    match node.failover {
        FailoverState::NoFailover => {}
        FailoverState::WaitForSync => bands.push((StateBandKind::WaitingForSync, towards)),
        FailoverState::InProgress => bands.push((StateBandKind::InProgress, towards)),
    }

    if node.manual_failover() {
        bands.push((
            StateBandKind::ManualFailover,
            "manual failover: writes paused".to_owned(),
        ));
    }
    if let Some(cluster) = &state.cluster {
        if let Some(words) = &cluster.election {
            bands.push((StateBandKind::Election, words.clone()));
        }
        if let Some(words) = cluster.describe_flags() {
            bands.push((StateBandKind::Doubted, words));
        }
    }

    if state.postponed > 0 {
        // `finish` words this band, once its peak is known.
        bands.push((StateBandKind::Holding, String::new()));
    }
    for fault in &state.faults {
        bands.push((StateBandKind::Fault, fault.words.clone()));
    }
    bands
}

/// Returns a primary's band, which in a cluster also shows its slots and epoch.
fn primary_band(state: &NodeStateReport) -> (StateBandKind, String) {
    let Some(cluster) = &state.cluster else {
        return (StateBandKind::Primary, "primary".to_owned());
    };
    let slots = match cluster.slots {
        0 => "no slots".to_owned(),
        slots => format::count(slots.into(), "slot"),
    };
    match &cluster.down {
        None => {
            let words = format!("primary, {slots}, epoch {}", cluster.epoch);
            (StateBandKind::Primary, words)
        }
        Some(why) => {
            let words = format!("primary, cluster down: {why}");
            (StateBandKind::PrimaryDown, words)
        }
    }
}

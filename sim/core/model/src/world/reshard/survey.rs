//! The check of the cluster with which `valkey-cli --cluster reshard` begins
//! (`clusterManagerLoadInfoFromNode` and `clusterManagerCheckCluster`, 8.0.1, valkey-cli.c:5338 and
//! 6312). The source is the node on the tool's command line.

use std::collections::VecDeque;

use crate::real::reshard::{ClusterNodesEntry, ClusterNodesView, ReshardReply, ReshardRequest};
use rebound_scenario::scenario::Resharding;
use rebound_server::valkey::{HASH_SLOTS, HashSlot, NodeId, SlotRange};

/// The reason why the tool moves no slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::world) enum ReshardRefusal {
    /// These slots are migrating or importing on some node.
    OpenSlots(Vec<HashSlot>),
    /// These two nodes list different owners, or the second did not answer.
    Disagreement(NodeId, NodeId),
    /// No reachable node owns this slot.
    Uncovered(HashSlot),
    /// The source does not list this node, cannot be reached, or considers it failed.
    Unreachable(NodeId),
    NotPrimary(NodeId),
    /// The source does not own this slot.
    NotOwner(HashSlot),
}

/// The work that the check has allowed.
pub(super) struct ApprovedResharding {
    pub(super) slots: Vec<HashSlot>,
    pub(super) other_primaries: Vec<NodeId>,
}

/// A node that has described itself.
struct LoadedNode {
    node: NodeId,
    /// `true` if the node or the source says so.
    is_replica: bool,
    slots: Vec<SlotRange>,
    open_slots: Vec<HashSlot>,
}

impl LoadedNode {
    fn new(node: NodeId, view: &ClusterNodesView, is_listed_as_replica: bool) -> LoadedNode {
        let own = || {
            view.members
                .iter()
                .filter(move |entry| entry.node == node && !entry.is_failed)
        };
        LoadedNode {
            node,
            is_replica: is_listed_as_replica || own().any(|entry| entry.is_replica),
            slots: own()
                .flat_map(|entry| entry.slots.iter().copied())
                .collect(),
            open_slots: view.open_slots.clone(),
        }
    }

    fn owns(&self, slot: HashSlot) -> bool {
        self.slots.iter().any(|range| range.contains(slot))
    }
}

/// The owners in one node's view (`clusterManagerGetConfigSignature`).
type ConfigSignature = Vec<(NodeId, Vec<SlotRange>)>;

fn signature_of(view: ClusterNodesView) -> ConfigSignature {
    let owners = view
        .members
        .into_iter()
        .filter(|entry| !entry.slots.is_empty());
    let mut signature: ConfigSignature = owners.map(|entry| (entry.node, entry.slots)).collect();
    signature.sort_by_key(|(node, _)| *node);
    signature
}

/// The check in progress. It asks each node twice: for its own state, and then for its view.
pub(super) struct ClusterSurvey {
    source: NodeId,
    has_info: bool,
    /// The nodes that the source has listed, and that are yet to be asked.
    unasked: VecDeque<ClusterNodesEntry>,
    /// The source, and then the others.
    loaded: Vec<LoadedNode>,
    /// The number of loaded nodes whose views have been compared.
    compared: usize,
    first_signature: ConfigSignature,
    /// The first node whose view differs from the source's.
    dissenter: Option<NodeId>,
}

impl ClusterSurvey {
    pub(super) fn new(source: NodeId) -> ClusterSurvey {
        ClusterSurvey {
            source,
            has_info: false,
            unasked: VecDeque::new(),
            loaded: Vec::new(),
            compared: 0,
            first_signature: Vec::new(),
            dissenter: None,
        }
    }

    /// Returns the next command with its node, or `None` if the survey is complete.
    pub(super) fn request(&self) -> Option<(NodeId, ReshardRequest)> {
        if !self.has_info {
            return Some((self.source, ReshardRequest::Info));
        }
        let node = if self.loaded.is_empty() {
            self.source
        } else if let Some(entry) = self.unasked.front() {
            entry.node
        } else if self.dissenter.is_none() {
            self.loaded.get(self.compared)?.node
        } else {
            return None;
        };
        Some((node, ReshardRequest::Nodes))
    }

    /// Takes the reply to the current [request](Self::request).
    ///
    /// # Errors
    /// With the source's error, or without one if its connection has ended.
    pub(super) fn handle(&mut self, reply: ReshardReply) -> Result<(), Option<String>> {
        let view = match reply {
            ReshardReply::Error(error) if self.loaded.is_empty() => return Err(Some(error)),
            ReshardReply::Closed if self.loaded.is_empty() => return Err(None),
            ReshardReply::Nodes(view) => Some(view),
            ReshardReply::Ok
            | ReshardReply::Count(_)
            | ReshardReply::ServedSlots(_)
            | ReshardReply::Error(_)
            | ReshardReply::Closed => None,
        };

        if !self.has_info {
            self.has_info = true;
        } else if self.loaded.is_empty() {
            let view = view.unwrap_or_default();
            self.loaded.push(LoadedNode::new(self.source, &view, false));
            let others = view.members.into_iter();
            self.unasked = others.filter(|entry| entry.node != self.source).collect();
        } else if let Some(entry) = self.unasked.pop_front() {
            // The tool goes on without a node that does not answer, or that is flagged as failed.
            if let Some(view) = view
                && !entry.is_failed
            {
                self.loaded
                    .push(LoadedNode::new(entry.node, &view, entry.is_replica));
            }
        } else {
            self.compare(view);
        }
        Ok(())
    }

    /// `clusterManagerIsConfigConsistent` stops at the first node that differs.
    fn compare(&mut self, view: Option<ClusterNodesView>) {
        match view.map(signature_of) {
            Some(signature) if self.compared == 0 => self.first_signature = signature,
            Some(signature) if signature == self.first_signature => {}
            Some(_) | None => self.dissenter = Some(self.loaded[self.compared].node),
        }
        self.compared += 1;
    }

    /// Judges a complete survey.
    ///
    /// # Errors
    /// If the tool would refuse to start.
    pub(super) fn approve(
        &self,
        arguments: &Resharding,
    ) -> Result<ApprovedResharding, ReshardRefusal> {
        let mut open: Vec<HashSlot> = self
            .loaded
            .iter()
            .flat_map(|node| node.open_slots.clone())
            .collect();
        open.sort_unstable();
        open.dedup();
        if !open.is_empty() && !arguments.resume {
            return Err(ReshardRefusal::OpenSlots(open));
        }
        if let Some(dissenter) = self.dissenter {
            return Err(ReshardRefusal::Disagreement(self.source, dissenter));
        }
        if let Some(slot) = self.first_uncovered_slot()
            && !arguments.resume
        {
            return Err(ReshardRefusal::Uncovered(slot));
        }

        let source = self.primary(arguments.source)?;
        let target = self.primary(arguments.target)?;
        let is_left = |slot: &HashSlot| !(arguments.resume && target.owns(*slot));
        let slots: Vec<HashSlot> = arguments.each_slot().filter(is_left).collect();
        if let Some(foreign) = slots.iter().find(|slot| !source.owns(**slot)) {
            return Err(ReshardRefusal::NotOwner(*foreign));
        }

        let primaries = self
            .loaded
            .iter()
            .filter(|node| !node.is_replica)
            .map(|node| node.node);
        let other_primaries = primaries
            .filter(|node| ![source.node, target.node].contains(node))
            .collect();
        Ok(ApprovedResharding {
            slots,
            other_primaries,
        })
    }

    /// `clusterNodeForResharding`
    fn primary(&self, node: NodeId) -> Result<&LoadedNode, ReshardRefusal> {
        match self.loaded.iter().find(|loaded| loaded.node == node) {
            None => Err(ReshardRefusal::Unreachable(node)),
            Some(loaded) if loaded.is_replica => Err(ReshardRefusal::NotPrimary(node)),
            Some(loaded) => Ok(loaded),
        }
    }

    /// `clusterManagerGetCoveredSlots`
    fn first_uncovered_slot(&self) -> Option<HashSlot> {
        let mut ranges: Vec<&SlotRange> = self.loaded.iter().flat_map(|node| &node.slots).collect();
        ranges.sort_by_key(|range| range.first);

        let mut next = 0;
        for range in ranges {
            if range.first.0 > next {
                break;
            }
            next = next.max(range.last.0 + 1);
        }
        (next < HASH_SLOTS).then_some(HashSlot(next))
    }
}

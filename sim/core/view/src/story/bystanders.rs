//! Groups similar events of a large cluster, so that each group is printed as one line.
//!
//! An event joins a group if a node outside the [`ClusterFocus`] is its subject or its object.
//! Faults of paths, connections between nodes and failure flags always do, because they repeat.

use std::collections::{BTreeMap, BTreeSet};

use super::phrases::{self, SummaryPhrase};
use super::{StoryLine, hosts_involved, render_line};
use crate::focus::ClusterFocus;
use crate::format;
use crate::large_cluster::is_routine_bus_event;
use crate::run::RunState;
use rebound_engine::{Duration, Time};
use rebound_net::{HostId, TcpEvent};
use rebound_sim::scenario::DisplayNames;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{ClusterEvent, Message, ServerEvent};

/// A group ends after this long without a new member.
const QUIET: Duration = Duration::secs(3);
/// The most hosts that a summary names. It counts more.
const NAMED_HOSTS: usize = 2;

/// The number of a group, in the order of their first events.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EventGroupId(u64);

/// The way in which a view of a large cluster shows a record.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum EventGroupingDecision {
    /// As in a small cluster.
    Alone,
    /// As the first member of a new group.
    Opens(EventGroupId),
    /// Not by itself: it is routine, or has joined a group.
    Hidden,
}

/// The hosts on one side of a group's sentence.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum EventGroupHosts {
    /// A client, or a node in focus.
    One(HostId),
    /// Nodes outside the focus.
    Others,
    /// Any hosts, or none.
    Any,
}

type EventGroupKey = (EventGroupHosts, SummaryPhrase, EventGroupHosts);

/// Similar events that are close in time.
pub(crate) struct EventGroup {
    key: EventGroupKey,
    first_line: StoryLine,
    last_at: Time,
    /// The latest time at which an event can join.
    open_until: Time,
    events: u64,
    subjects: BTreeSet<HostId>,
    objects: BTreeSet<HostId>,
}

/// The groups of a run.
pub(crate) struct EventGrouper {
    pub(crate) focus: ClusterFocus,
    /// Whether a client's connections to nodes outside the focus are grouped too.
    groups_clients: bool,
    latest: BTreeMap<EventGroupKey, EventGroupId>,
    groups: BTreeMap<EventGroupId, EventGroup>,
    next: EventGroupId,
}

impl EventGrouper {
    pub(crate) fn new(focus: ClusterFocus, groups_clients: bool) -> EventGrouper {
        EventGrouper {
            focus,
            groups_clients,
            latest: BTreeMap::new(),
            groups: BTreeMap::new(),
            next: EventGroupId(0),
        }
    }

    /// Returns whether `host` belongs to a node outside the focus.
    pub(crate) fn is_outside(&self, run: &RunState, host: HostId) -> bool {
        (run.plan().node_at(host)).is_some_and(|node| !self.focus.contains(node))
    }

    /// Returns whether a message is left out: it passes between two nodes outside the focus, or on
    /// the bus of one.
    pub(crate) fn hides_message(
        &self,
        run: &RunState,
        ends: [HostId; 2],
        message: &Message,
    ) -> bool {
        let [from, to] = ends.map(|host| self.is_outside(run, host));
        (from && to) || ((from || to) && matches!(message, Message::Bus(_)))
    }

    /// Places a record that `run` has just observed. It joins no group unless it `is_selected` by
    /// the view's filter.
    pub(crate) fn place_record(
        &mut self,
        run: &RunState,
        record: &Record,
        is_selected: bool,
    ) -> EventGroupingDecision {
        if is_routine_bus_event(run.plan(), &record.event) {
            return EventGroupingDecision::Hidden;
        }

        // Events share a group if they have the same phrase, and the same hosts on each side.
        let (subject, object) = subject_and_object(run, &record.event);
        let side_of = |host| {
            if self.is_outside(run, host) {
                EventGroupHosts::Others
            } else {
                EventGroupHosts::One(host)
            }
        };
        let subjects = side_of(subject);
        let mut objects = object.map_or(EventGroupHosts::Any, side_of);

        let has_outsider =
            subjects == EventGroupHosts::Others || objects == EventGroupHosts::Others;
        let is_client = |host| run.client_at(host).is_some();
        let has_client = is_client(subject) || object.is_some_and(is_client);
        // `quiet` is the time for which the group stays open without a new member.
        let (is_grouped, quiet) = match record.event {
            Event::Net(TcpEvent::Delivered {
                from, to, message, ..
            }) => (self.hides_message(run, [from, to], &message), QUIET),
            Event::Net(_) => (!has_client || (has_outsider && self.groups_clients), QUIET),
            Event::Node(
                _,
                ServerEvent::Cluster(
                    ClusterEvent::PossiblyFailing { .. }
                    | ClusterEvent::Failed { .. }
                    | ClusterEvent::Reachable { .. },
                ),
            ) if subjects != EventGroupHosts::Others => {
                // In a partition, every node in focus flags most of the others in focus.
                objects = EventGroupHosts::Any;
                (true, QUIET)
            }
            Event::Node(..) => (has_outsider && !has_client, QUIET),
            Event::Fault { .. } => {
                objects = EventGroupHosts::Any;
                (has_outsider || object.is_some(), Duration::ZERO)
            }
            Event::Client(..) | Event::Sentinel { .. } => (false, QUIET),
        };
        if !is_grouped {
            return EventGroupingDecision::Alone;
        }

        // A fault also hits the path from a node to its own bus port.
        if !is_selected || object == Some(subject) {
            return EventGroupingDecision::Hidden;
        }
        let Some(phrase) = SummaryPhrase::of(run, &record.event) else {
            return EventGroupingDecision::Hidden;
        };

        let (id, placement) = self.group_for((subjects, phrase, objects), run, record);
        if let Some(group) = self.groups.get_mut(&id) {
            group.last_at = record.at;
            group.open_until = record.at + quiet;
            group.events += 1;
            group.subjects.insert(subject);
            if let Some(object) = object {
                group.objects.insert(object);
            }
        }
        placement
    }

    /// Returns the open group with this key, or opens one.
    fn group_for(
        &mut self,
        key: EventGroupKey,
        run: &RunState,
        record: &Record,
    ) -> (EventGroupId, EventGroupingDecision) {
        if let Some(id) = self.latest.get(&key)
            && self.is_open(*id, record.at)
        {
            return (*id, EventGroupingDecision::Hidden);
        }
        let id = self.next;
        self.next.0 += 1;
        self.latest.insert(key, id);
        let group = EventGroup {
            key,
            first_line: render_line(run, record),
            last_at: record.at,
            open_until: record.at,
            events: 0,
            subjects: BTreeSet::new(),
            objects: BTreeSet::new(),
        };
        self.groups.insert(id, group);
        (id, EventGroupingDecision::Opens(id))
    }

    /// Returns whether an event at `now` could still join a group.
    pub(crate) fn is_open(&self, id: EventGroupId, now: Time) -> bool {
        (self.groups.get(&id)).is_some_and(|group| now <= group.open_until)
    }

    /// Ends a group and returns it.
    pub(crate) fn take(&mut self, id: EventGroupId) -> Option<EventGroup> {
        self.groups.remove(&id)
    }
}

/// Returns the subject and the object of an event. A bus port counts as its node.
fn subject_and_object(run: &RunState, event: &Event) -> (HostId, Option<HostId>) {
    let plan = run.plan();
    let (subject, mut object) = hosts_involved(run, event);
    if let Event::Node(node, ServerEvent::Cluster(event)) = *event {
        object = phrases::peer_of_event(node, event).map(|peer| plan.node_host(peer));
    }
    let owner = |host| plan.node_at(host).map_or(host, |node| plan.node_host(node));
    (owner(subject), object.map(owner))
}

impl EventGroup {
    /// Returns the line for the whole group, at the time of its first event.
    pub(crate) fn into_line(self, run: &RunState) -> StoryLine {
        let mut line = self.summary(run);
        let is_one_pair = self.subjects.len() == 1 && self.objects.len() <= 1;
        if self.last_at.nanos() > line.at_ns {
            if is_one_pair {
                line.words += &format!(", {}", format::count(self.events, "time"));
            }
            line.words += &format!(", until {}", self.last_at);
        }
        line
    }

    /// Like [`into_line`](Self::into_line), without the end of the period.
    pub(crate) fn summary(&self, run: &RunState) -> StoryLine {
        if self.events == 1 {
            return self.first_line.clone();
        }
        let (subject, phrase, object) = self.key;
        let objects = |names| name_hosts(run, names, &self.objects, object);
        StoryLine {
            who: name_hosts(run, run.names(), &self.subjects, subject),
            words: phrase.sentence(self.subjects.len() > 1, &objects(run.names().quoted())),
            other: (self.objects.len() == 1).then(|| objects(run.names())),
            outcome: None,
            target: None,
            ..self.first_line.clone()
        }
    }

    /// Returns the number of subjects, if the summary counts them as "other nodes".
    pub(crate) fn other_node_count(&self, run: &RunState) -> Option<usize> {
        let (side, ..) = self.key;
        let count = self.subjects.len();
        (count > NAMED_HOSTS && are_other_nodes(run, side, count)).then_some(count)
    }
}

/// Returns whether `count` nodes on a `side` are called "other nodes". All of a cluster's are not.
fn are_other_nodes(run: &RunState, side: EventGroupHosts, count: usize) -> bool {
    side == EventGroupHosts::Others && count < run.plan().nodes.len()
}

/// Names a few hosts, or counts many: `3 other nodes and 2 clients`.
fn name_hosts(
    run: &RunState,
    names: DisplayNames<'_>,
    hosts: &BTreeSet<HostId>,
    side: EventGroupHosts,
) -> String {
    if hosts.len() <= NAMED_HOSTS {
        let named: Vec<_> = hosts.iter().map(|host| names.host(*host)).collect();
        return named.join(" and ");
    }

    let is_node = |host: &&HostId| run.plan().node_at(**host).is_some();
    let nodes = hosts.iter().filter(is_node).count();
    let noun = if are_other_nodes(run, side, nodes) {
        "other node"
    } else {
        "node"
    };
    let counts: Vec<String> = [(nodes, noun), (hosts.len() - nodes, "client")]
        .into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, noun)| format::count(count as u64, noun))
        .collect();
    counts.join(" and ")
}

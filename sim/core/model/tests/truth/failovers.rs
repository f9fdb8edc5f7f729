//! Sentences about replicas without a primary.

use rebound_sim::results::CheckId;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{LinkState, ProcessEvent, Role, ServerEvent};

use crate::truth::claims::Claim;
use crate::truth::sentences::Sentence;

pub const SENTENCES: &[Sentence] = &[
    (
        &[CheckId::OrphanedReplica],
        r"{a} still follows {b}, at an address that it has left\. The primary was {p} from {t} to the end of the run\.",
        |c| {
            let followed = c.node("b")?;
            let moved = c.seen.events().any(|(_, event)| {
                matches!(event, Event::Node(node, ServerEvent::Process(ProcessEvent::Moves { .. })) if *node == followed)
            });
            let (since, role) = c.seen.since(c.node("p")?, c.seen.end)?;
            let was_primary = role == Some(Role::Primary) && since.0 <= c.finding.at_ns;
            Some(moved && was_primary && c.last_link()?.1 != LinkState::Up)
        },
    ),
    (
        &[CheckId::OrphanedReplica],
        r"{a} still follows {b}, which is not running\. The primary was {p} from {t} to the end of the run\.",
        |c| {
            let at_end = |node| c.seen.standing(node, c.seen.end, true);
            let is_dead = c.node("b").is_none_or(|node| !at_end(node).is_up);
            let (since, role) = c.seen.since(c.node("p")?, c.seen.end)?;
            let was_primary = role == Some(Role::Primary) && since.0 <= c.finding.at_ns;
            Some(c.last_link()?.0 == c.text("b") && is_dead && was_primary)
        },
    ),
    (
        &[CheckId::OrphanedReplica],
        r"{a} never finished syncing with {b}: its link was not up from {t} to the end of the run\.",
        |c| {
            let node = c.node("a")?;
            let came_up = c.seen.events().any(|(at, event)| {
                at.0 > c.finding.at_ns
                    && matches!(event, Event::Node(of, ServerEvent::Role { link: LinkState::Up, .. }) if *of == node)
            });
            let (primary, link) = c.last_link()?;
            Some(primary == c.text("b") && link != LinkState::Up && !came_up)
        },
    ),
    (
        &[CheckId::OrphanedReplica],
        r"It cannot load snapshots of RDB version {n}\.",
        |c| {
            let replica = c.seen.node(c.finding.why.split(' ').next()?)?;
            let rdb_version = u8::try_from(c.number("n")?).ok()?;
            let rejection = ProcessEvent::SnapshotRejected { rdb_version };
            Some(c.seen.events().any(|(_, event)| {
                matches!(*event, Event::Node(node, ServerEvent::Process(what)) if node == replica && what == rejection)
            }))
        },
    ),
    (
        &[CheckId::OrphanedReplica],
        r"It started at least {n} full resyncs without a fault between them\.",
        |c| {
            let replica = c.seen.node(c.finding.why.split(' ').next()?)?;
            let (mut resyncs, mut previous) = (0, LinkState::None);
            for (_, event) in c.seen.events() {
                if matches!(event, Event::Fault { .. }) {
                    resyncs = 0;
                } else if let Event::Node(node, ServerEvent::Role { link, .. }) = *event
                    && node == replica
                {
                    resyncs += u64::from(link == LinkState::Sync && previous != link);
                    previous = link;
                }
            }
            Some(resyncs >= c.number("n")?)
        },
    ),
];

impl Claim<'_> {
    /// Returns the primary and the link that node `a` reported last.
    fn last_link(&self) -> Option<(String, LinkState)> {
        let node = self.node("a")?;
        self.seen.events().rev().find_map(|(_, event)| {
            let Event::Node(of, ServerEvent::Role { primary, link, .. }) = *event else {
                return None;
            };
            let primary = primary.filter(|_| of == node)?;
            Some((self.seen.names().listener(primary), link))
        })
    }
}

//! Sentences about the failover events that explain a finding, and about replicas without a primary.

use rebound_sim::results::CheckId;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    ClusterEvent, FailoverEnd, LinkState, ManualFailoverOutcome, ProcessEvent, Reply, Role,
    ServerEvent,
};

use crate::truth::claims::Claim;
use crate::truth::seen::Seen;
use crate::truth::sentences::Sentence;

const ANY: &[CheckId] = &CheckId::ALL;

pub const SENTENCES: &[Sentence] = &[
    (ANY, r"The operator ran {c} on {a} at {t}\.", |c| {
        c.noted(|note| {
            matches!(note, ServerEvent::Operator { command, reply: Reply::Ok, .. } if command.name() == c.text("c"))
        })
    }),
    (ANY, r"The failover on {a} was aborted at {t}\.", |c| {
        c.noted(|note| {
            matches!(
                note,
                ServerEvent::Failover {
                    how: FailoverEnd::Aborted,
                    ..
                }
            )
        })
    }),
    (ANY, r"The primary {a} went down at {t}\.", |c| {
        c.became(Role::Primary, None)
    }),
    (ANY, r"{a} was promoted at {t}\.", |c| {
        c.became(Role::Replica, Some(Role::Primary))
    }),
    (ANY, r"{a} was demoted to a replica of {b} at {t}\.", |c| {
        let follows = c.noted(|note| {
            matches!(note, ServerEvent::Role { primary: Some(addr), .. } if c.seen.names().listener(*addr) == c.text("b"))
        });
        Some(follows? && c.became(Role::Primary, Some(Role::Replica))?)
    }),
    (
        ANY,
        r"Sentinel (?:(?:considered|marked|started a failover of|selected|turned|stopped monitoring) (?P<a>[^ ]+)(?: down, without a quorum,| down| for promotion| into a replica)?|found no replica to promote and aborted|elected no leader and aborted|timed out and aborted the failover|was reset and forgot the replicas) at {t} \({e} on {s}\)\.",
        |c| {
            Some(c.seen.at(c.text("t"), |event| {
                matches!(*event, Event::Sentinel { by, what, about: InstanceId::Node(node), .. }
                    if what.name() == c.text("e")
                        && c.seen.names().sentinel(by) == c.text("s")
                        && c.node("a").is_none_or(|named| named == node))
            }))
        },
    ),
    (ANY, r"{a} marked {b} FAIL at {t}\.", |c| {
        c.in_cluster(ClusterEvent::Failed { peer: c.node("b")? })
    }),
    (ANY, r"{a} started a manual failover at {t}\.", |c| {
        c.in_cluster(ClusterEvent::ManualFailoverStarted {
            replica: c.node("a")?,
        })
    }),
    (ANY, r"The manual failover of {a} timed out at {t}\.", |c| {
        c.in_cluster(ClusterEvent::ManualFailoverEnded {
            how: ManualFailoverOutcome::TimedOut,
        })
    }),
    (ANY, r"{a} won the election of epoch {n} at {t}\.", |c| {
        c.in_cluster(ClusterEvent::ElectionWon {
            epoch: c.number("n")?,
        })
    }),
    (
        ANY,
        r"{a} took over with epoch {n} and no election at {t}\.",
        |c| {
            c.noted(|note| {
            matches!(note, ServerEvent::Cluster(ClusterEvent::EpochTaken { epoch, .. }) if Some(*epoch) == c.number("n"))
        })
        },
    ),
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
    /// Returns whether node `a` has a matching record at time `t`.
    fn noted(&self, matches: impl Fn(&ServerEvent) -> bool) -> Option<bool> {
        let node = self.node("a")?;
        let is_it =
            |event: &Event| matches!(event, Event::Node(of, note) if *of == node && matches(note));
        Some(self.seen.at(self.text("t"), is_it))
    }

    fn in_cluster(&self, event: ClusterEvent) -> Option<bool> {
        self.noted(|note| *note == ServerEvent::Cluster(event))
    }

    /// Returns whether node `a` went from one role to another, or died, at time `t`.
    fn became(&self, from: Role, to: Option<Role>) -> Option<bool> {
        let node = self.node("a")?;
        let mut role = None;
        for (at, event) in self.seen.events() {
            let Some((_, now)) = Seen::becomes(event).filter(|(of, _)| *of == node) else {
                continue;
            };
            if (role, now) == (Some(from), to) && self.is_printed("t", *at) {
                return Some(true);
            }
            role = now.or(role);
        }
        Some(false)
    }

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

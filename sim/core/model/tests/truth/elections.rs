//! Oracles for the sentences about votes and epochs.

use rebound_engine::Time;
use rebound_sim::results::CheckId;
use rebound_sim::sentinel::{InstanceId, SentinelEvent};
use rebound_sim::trace::Event;
use rebound_sim::valkey::{ClusterEvent, NodeId, ServerEvent};

use crate::truth::claims::Claim;
use crate::truth::sentences::Sentence;

impl Claim<'_> {
    /// Returns whether `node` has a matching cluster event at exactly `at`.
    fn then(&self, node: NodeId, at: Time, what: impl Fn(&ClusterEvent) -> bool) -> bool {
        self.seen.events().any(|(when, event)| {
            *when == at
                && matches!(event, Event::Node(of, ServerEvent::Cluster(is)) if *of == node && what(is))
        })
    }

    /// Returns whether the stated number of nodes had voted for `to` in `epoch` by the finding's
    /// time.
    fn votes(&self, to: NodeId, epoch: u64, told: &str) -> bool {
        let until = Time(self.finding.at_ns);
        let vote = ClusterEvent::Voted { to, epoch };
        let votes = self.seen.events().filter(|(at, event)| {
            *at <= until && matches!(event, Event::Node(_, ServerEvent::Cluster(is)) if *is == vote)
        });
        let told = match told.split(' ').next() {
            Some("no" | "nobody") => Some(0),
            first => first.and_then(|first| first.parse().ok()),
        };
        told == Some(votes.count())
    }

    /// Returns whether the replica named before each such sentence started `more` + 3 elections
    /// during the outage.
    fn tried(&self, more: u64) -> Option<bool> {
        let why = &self.finding.why;
        let since = Time(self.finding.at_ns - self.seen.plan.checks.no_primary.allowed_for.0);
        let (lasted, _) = why.split_once(" for ")?.1.split_once(": from ")?;
        let until = *self.seen.after(since, lasted).last()?;
        let mut places = why.match_indices(&self.words[0]);
        Some(places.all(|(place, _)| {
            let before = why[..place].rsplit_once(" the election of epoch ");
            let named = before.and_then(|(before, _)| {
                let name = before.strip_suffix(" did not win");
                name.or(before.strip_suffix(" won"))?.rsplit(' ').next()
            });
            let node = named.and_then(|name| self.seen.node(name));
            let stood = self.seen.events().filter(|(at, event)| {
                since <= *at
                    && *at <= until
                    && matches!(event, Event::Node(of, ServerEvent::Cluster(ClusterEvent::ElectionStarted { .. })) if Some(*of) == node)
            });
            stood.count() as u64 == more + 3
        }))
    }

    /// Returns the last time up to the finding at which `quorum` Sentinels considered `node` down.
    fn last_quorum(&self, node: NodeId, quorum: u64) -> Option<Time> {
        let (mut down, mut last) = (std::collections::BTreeSet::new(), None);
        for (at, event) in self
            .seen
            .events()
            .filter(|(at, _)| at.0 <= self.finding.at_ns)
        {
            let Event::Sentinel {
                by, what, about, ..
            } = *event
            else {
                continue;
            };
            if down.len() as u64 >= quorum {
                last = Some(*at);
            }
            let forgets = matches!(
                what,
                SentinelEvent::SwitchPrimary
                    | SentinelEvent::Reset
                    | SentinelEvent::Dies
                    | SentinelEvent::HostDown
            );
            if (what, about) == (SentinelEvent::Down, InstanceId::Node(node)) {
                down.insert(by);
            } else if forgets || (what, about) == (SentinelEvent::Up, InstanceId::Node(node)) {
                down.remove(&by);
            }
        }
        last
    }

    /// The node that a finding begins with.
    fn first(&self) -> Option<NodeId> {
        self.seen.node(self.finding.why.split(' ').next()?)
    }
}

pub const SENTENCES: &[Sentence] = &[
    (
        &[CheckId::FalseQuorum],
        r"It had earlier marked {a} objectively down\.",
        |c| {
            let (leader, node) = (c.finding.why.split(' ').next()?, c.node("a")?);
            Some(c.seen.events().any(|(at, event)| {
                matches!(*event, Event::Sentinel { by, what: SentinelEvent::ObjectivelyDown, about: InstanceId::Node(of), .. }
                    if at.0 < c.finding.at_ns && of == node && c.seen.names().sentinel(by) == leader)
            }))
        },
    ),
    (
        &[CheckId::FalseQuorum],
        r"{s} marked {a} objectively down at {t} and replaced it while it was running, although a quorum of {q} Sentinels had (?:last considered it down together at {u}|never considered it down together)\.",
        |c| {
            let (node, quorum, now) = (c.node("a")?, c.number("q")?, Time(c.finding.at_ns));
            let logs = |event: &Event, wanted| matches!(event, Event::Sentinel { by, what, .. } if *what == wanted && c.seen.names().sentinel(*by) == c.text("s"));
            let declared = c.seen.at(c.text("t"), |event| {
                logs(event, SentinelEvent::ObjectivelyDown)
            });
            let promoted = (c.seen.events())
                .any(|(at, event)| *at == now && logs(event, SentinelEvent::Promoted));
            let history = match c.last_quorum(node, quorum) {
                Some(at) => c.words.name("u").is_some() && c.is_printed("u", at),
                None => c.words.name("u").is_none(),
            };
            let configured = c.seen.plan.sentinel.as_ref()?.config.quorum;
            let running = c.seen.standing(node, now, true).is_up;
            Some(declared && promoted && history && running && quorum == u64::from(configured))
        },
    ),
    (
        &[CheckId::UndoneMigration],
        r"{b} had taken slots {s} from {a} at {t}, and lost them to {x}, although no migration had moved them there\.",
        |c| {
            let (a, b, x) = (c.node("a")?, c.node("b")?, c.node("x")?);
            let moved = |event: &Event, to: NodeId| matches!(event, Event::Node(of, ServerEvent::Cluster(ClusterEvent::SlotsMoved { to: is, .. })) if *of == b && *is == to);
            let took = c.seen.at(c.text("t"), |event| moved(event, b));
            let then = Time(c.finding.at_ns);
            let mut events = c.seen.events();
            let lost = events.any(|(at, event)| *at == then && moved(event, x));
            let source = &c.seen.plan.cluster.as_ref()?.slots[usize::from(a.0)];
            let (first, last) = c.text("s").split_once('-')?;
            let (first, last): (u16, u16) = (first.parse().ok()?, last.parse().ok()?);
            let had = source
                .iter()
                .any(|(from, to)| from.0 <= first && last <= to.0);
            Some(took && lost && had && x != b)
        },
    ),
    (&[CheckId::NoPrimary], r"It tried {n} more times?\.", |c| {
        c.tried(c.number("n")?)
    }),
    (
        &[CheckId::UnvotedElection],
        r"{a} won the election of epoch {e} with (?P<v>no vote|1 vote|\d+ votes) of that epoch(?:; a majority of {s} shards is {m})?\.",
        |c| {
            let (node, epoch) = (c.node("a")?, c.number("e")?);
            let at = Time(c.finding.at_ns);
            let won = c.then(node, at, |is| *is == ClusterEvent::ElectionWon { epoch });
            let few = match c.words.name("s") {
                Some(_) => {
                    let slots = &c.seen.plan.cluster.as_ref()?.slots;
                    let shards = slots.iter().filter(|own| !own.is_empty()).count() as u64;
                    let given = c.text("v").split(' ').next()?.parse().unwrap_or(0);
                    c.number("s")? == shards
                        && c.number("m")? == shards / 2 + 1
                        && given * 2 <= shards
                }
                None => c.text("v") == "no vote",
            };
            Some(won && few && c.votes(node, epoch, c.text("v")))
        },
    ),
    (
        &[CheckId::UnvotedElection],
        r"In epoch {d} it had received (?P<v>1 vote|\d+ votes)\.",
        |c| Some(c.votes(c.first()?, c.number("d")?, c.text("v"))),
    ),
    (
        &[CheckId::TwoInOneEpoch],
        r"{b} (?P<now>won the election of epoch|bumped its config epoch to) {e}, though {a} had (?P<had>won it|bumped to that epoch) at {t}\.",
        |c| {
            let epoch = c.number("e")?;
            let gets = |is: &ClusterEvent, won| {
                if won {
                    *is == ClusterEvent::ElectionWon { epoch }
                } else {
                    matches!(is, ClusterEvent::EpochTaken { epoch: taken, .. } if *taken == epoch)
                }
            };
            let (a, b) = (c.node("a")?, c.node("b")?);
            let first = c.text("had") == "won it";
            let had = c.seen.at(c.text("t"), |event| {
                matches!(event, Event::Node(of, ServerEvent::Cluster(is)) if *of == a && gets(is, first))
            });
            let second = c.text("now").starts_with("won");
            Some(a != b && had && c.then(b, Time(c.finding.at_ns), |is| gets(is, second)))
        },
    ),
    (
        &[CheckId::TwoInOneEpoch],
        r"In that epoch (?P<n>nobody|1 node|\d+ nodes) had voted for {a}, and (?P<m>nobody|1 node|\d+ nodes) for {b}\.",
        |c| {
            let (_, epoch) = c.finding.why.split_once(" epoch ")?;
            let epoch = epoch
                .trim_start_matches("to ")
                .split(',')
                .next()?
                .parse()
                .ok()?;
            let (a, b) = (c.node("a")?, c.node("b")?);
            Some(c.votes(a, epoch, c.text("n")) && c.votes(b, epoch, c.text("m")))
        },
    ),
];

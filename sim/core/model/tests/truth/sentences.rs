//! Every sentence that a finding may contain, with the condition on the trace that makes it true.

use std::sync::LazyLock;

use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::results::{CheckId, Finding};
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    ClusterEvent, FailoverState, MigrationStep, NodeId, ProcessEvent, Role, ServerEvent,
};
use regex::Regex;

use crate::truth::applications;
use crate::truth::claims::Claim;
use crate::truth::deciding;
use crate::truth::elections;
use crate::truth::failovers;
use crate::truth::forwards;
use crate::truth::seen::{Seen, Standing};

/// The checks that use a sentence, its pattern, and its oracle. The oracle returns `None` if the
/// sentence names something that does not exist.
pub type Sentence = (
    &'static [CheckId],
    &'static str,
    fn(&Claim<'_>) -> Option<bool>,
);

const SENTENCES: &[Sentence] = &[
    (
        &[CheckId::Bounce],
        r"The command got {n} redirects in a row \((?P<path>[^)]+)\)\.",
        |c| {
            let chain = &c.finding.chain;
            let path: Vec<&str> = c.text("path").split(" → ").collect();
            let (end, senders) = path.split_last()?;
            let starts_right = senders
                .iter()
                .zip(chain)
                .all(|(name, hop)| *name == hop.what.node);
            let ends_right = if senders.len() < chain.len() {
                *end == "…"
            } else {
                c.host(end) == c.host(&chain.last()?.what.to)
            };
            Some(c.number("n")? == c.hops() && starts_right && ends_right)
        },
    ),
    (
        &[CheckId::Bounce],
        r"{a} had demoted itself for a failover that was still in progress, and {b} had not promoted itself yet: both were replicas, and each sent the client to the other\.",
        |c| {
            let (old, new) = (c.text("a"), c.text("b"));
            let in_progress = FailoverState::InProgress.name();
            let demoted = |hop: &str| hop.starts_with("replica") && hop.contains(in_progress);
            Some(c.sent(old, new, demoted) && c.sent(new, old, |hop| hop.starts_with("replica")))
        },
    ),
    (
        &[CheckId::Bounce],
        r"{a} sent the client to {b}, which resolved to {c} itself\.",
        |c| {
            let names_no_node = c.seen.node(c.host(c.text("b"))).is_none();
            let mut pairs = c.finding.chain.windows(2);
            let came_back = pairs.any(|hops| {
                hops.iter().all(|hop| hop.what.node == c.text("a"))
                    && hops[0].what.to == c.text("b")
            });
            Some(names_no_node && came_back && c.text("a") == c.text("c"))
        },
    ),
    (
        &[CheckId::Bounce],
        r"{a} sent the client to {b}, which had led to {c} since {t}, but the client came back to {d}\.",
        |c| {
            let target = c.node("c")?;
            let was_repointed = c.seen.events().any(|(at, event)| {
                matches!(*event, Event::Node(node, ServerEvent::Process(ProcessEvent::ReachedBy { .. })) if node == target)
                    && c.is_printed("t", *at)
            });
            let mut pairs = c.finding.chain.windows(2);
            let came_back = pairs.any(|hops| hops.iter().all(|hop| hop.what.node == c.text("d")));
            Some(came_back && (was_repointed || c.is_printed("t", Time::ZERO)))
        },
    ),
    (
        &[CheckId::Bounce],
        r"The target {a} was a {c}, and answered MOVED {b}\.",
        |c| Some(c.sent(c.text("a"), c.text("b"), |hop| hop.starts_with(c.text("c")))),
    ),
    (
        &[CheckId::Bounce],
        r"{a} and {b} were replicas of each other outside any failover, so each sent the client to the other\.",
        |c| {
            let outside = |hop: &str| hop.starts_with("replica") && !hop.contains("failover");
            let (a, b) = (c.text("a"), c.text("b"));
            Some(c.sent(a, b, outside) && c.sent(b, a, outside))
        },
    ),
    (
        &[CheckId::Bounce],
        r"The client retried at {a}, which sent {n} consecutive redirects, the last one to {b}(?:, which had been down since {t})?\.",
        |c| {
            let count = usize::try_from(c.number("n")?).ok().filter(|n| *n > 1)?;
            let mut series = c.finding.chain.windows(count);
            let series =
                series.rfind(|hops| hops.iter().all(|hop| hop.what.node == c.text("a")))?;
            let last = series.last()?;
            let was_down = c.text("t").is_empty() || {
                let (at, role) = c.seen.since(c.node("b")?, Time(last.at_ns))?;
                role.is_none() && c.is_printed("t", at)
            };
            Some(was_down && c.host(&last.what.to) == c.host(c.text("b")))
        },
    ),
    (&[CheckId::Bounce], r"Meanwhile {*changes}\.", |c| {
        let parts = c.text("changes").replace(" and ", ", ");
        Some(
            parts
                .split(", ")
                .all(|part| c.change(part).unwrap_or(false)),
        )
    }),
    (
        &[CheckId::Bounce],
        r"{a} still followed {b}, which was a replica itself\.",
        |c| {
            let mut chain = c.finding.chain.iter();
            let are_replicas = chain.all(|hop| hop.what.belief.starts_with("replica"));
            Some(are_replicas && c.sent(c.text("a"), c.host(c.text("b")), |_| true))
        },
    ),
    (
        &[CheckId::Bounce],
        r"Slot {n} was being moved from {a}, which redirected commands for keys that it did not have \(ASK\)\.",
        |c| {
            let ask = format!("ASK {}", c.text("n"));
            Some(
                c.finding.chain.iter().any(|hop| {
                    hop.what.node == c.text("a") && hop.what.via.as_deref() == Some(&*ask)
                }),
            )
        },
    ),
    (
        &[CheckId::Bounce],
        r"{a} considered {b} the owner of slot {n}, and {c} considered {d} the owner\.",
        |c| {
            let (a, b) = (c.text("a"), c.text("b"));
            let there = (a, b) == (c.text("d"), c.text("c"));
            Some(there && c.sent(a, b, |_| true) && c.sent(b, a, |_| true))
        },
    ),
    (
        &[CheckId::Bounce],
        r"{a} sent the client to {b}, though {o} had taken slot {n} with CLUSTER SETSLOT at {t}\.",
        |c| {
            let was_sent = c.sent(c.text("a"), c.host(c.text("b")), |_| true);
            Some(was_sent && c.text("b") != c.text("o") && c.has_set_slot("o")?)
        },
    ),
    (
        &[CheckId::Bounce],
        r"{a} sent the client to {b}, which had not taken slot {n}: CLUSTER SETSLOT had named it the owner on {o} at {t}\.",
        |c| Some(c.sent(c.text("a"), c.host(c.text("b")), |_| true) && c.has_set_slot("o")?),
    ),
    (
        &[CheckId::Bounce],
        r"Each redirect was correct when it was sent: {a} took slot {n} with CLUSTER SETSLOT at {t}\.",
        |c| c.has_set_slot("a"),
    ),
    (
        &[CheckId::Bounce],
        r"{a} sent the client to {b}, though {o} had owned slot {n} since {t}( under epoch {e})?: its slot map was out of date\.",
        |c| {
            let since = c.time("t")?;
            let hop =
                c.finding.chain.iter().find(|hop| {
                    hop.what.node == c.text("a") && c.host(&hop.what.to) == c.text("b")
                })?;
            Some(c.text("b") != c.text("o") && since.0 < hop.at_ns && c.took_slots("o"))
        },
    ),
    (
        &[CheckId::Bounce],
        r"Each redirect was correct when it was sent: {a} took slot {n} at {t}\.",
        |c| Some(c.took_slots("a")),
    ),
    (
        &[CheckId::Bounce],
        r"Each redirect was correct when it was sent\.",
        |_| Some(true),
    ),
    (
        &[CheckId::Bounce],
        r"CLUSTER SETSLOT had been waiting on {a} since {*t} for {*replicas} to acknowledge it\.",
        |c| {
            let mut hops = c.finding.chain.iter();
            let has_redirected = hops.any(|hop| hop.what.node == c.text("a"));
            Some(has_redirected && !c.nodes("replicas")?.contains(&c.node("a")?))
        },
    ),
    (
        &[CheckId::Bounce],
        r"CLUSTER SETSLOT had failed on {a} at {*t} with NOREPLICAS, after waiting for {*replicas}\.",
        |c| c.has_set_slot("a"),
    ),
    (
        &[CheckId::LostWrite, CheckId::StaleRead],
        r"Its key then moved to {a}\.",
        |c| c.has_migrated("a"),
    ),
    (&[CheckId::Bounce], r"The command is unfinished\.", |c| {
        Some(c.command()?.1.is_none())
    }),
    (
        &[CheckId::LostWrite],
        r"({k} of its {n} writes are gone\. )?{a} acknowledged the command, and the reply reached the client at {t}\.",
        |c| {
            let (at, client_event) = c.command()?.1?;
            let ClientEvent::Ended {
                outcome: CommandOutcome::Served,
                from,
                writes,
                ..
            } = client_event
            else {
                return None;
            };
            let all = c
                .words
                .name("n")
                .is_none_or(|n| n.as_str() == writes.count.to_string());
            Some(all && c.is_printed("t", at) && c.seen.plan.addresses.node(*from) == c.node("a"))
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a}, a primary since {t}, never had it\.",
        |c| {
            let since = c.reigns("a")?;
            Some(c.is_printed("t", since) && since.0 <= c.finding.at_ns)
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a} became a primary at {t} without it(: {b} had forced the failover)?\.",
        |c| {
            let since = c.reigns("a")?;
            let by_force = match c.words.name("b") {
                Some(_) => c.seen.forced(c.node("b")?, Time(c.finding.at_ns), since),
                None => true,
            };
            Some(by_force && c.is_printed("t", since) && since.0 > c.finding.at_ns)
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a} discarded it at {t}, in a full resync from {b}(?:: its offset went from {n} to {m})?\.",
        |c| {
            let (a, after) = (c.node("a")?, c.number("m"));
            let loaded = c.seen.at(c.text("t"), |event| {
            matches!(event, Event::Node(of, ServerEvent::Role { offset, role: Role::Replica, .. }) if *of == a && after.is_none_or(|after| *offset == after))
        });
            Some(loaded && c.seen.snapshot(c.node("b")?, a, c.text("t")))
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a} discarded it at {t}, when it restarted(?:: its offset went from {n} to {m})?\.",
        |c| {
            let (a, after) = (c.node("a")?, c.number("m"));
            let mut later = c.seen.later(c.text("t")).iter();
            let offset = later.find_map(|(_, event)| match event {
                Event::Node(of, ServerEvent::Role { offset, .. }) if *of == a => Some(*offset),
                Event::Node(..)
                | Event::Net(_)
                | Event::Client(..)
                | Event::Sentinel { .. }
                | Event::Fault { .. } => None,
            });
            // What waited while it loaded is carried out before it says what it is.
            let loads = c.seen.at(c.text("t"), |event| {
                matches!(event, Event::Node(of, ServerEvent::Process(ProcessEvent::Loads { .. })) if *of == a)
            });
            let started = offset.is_some_and(|offset| {
                after.is_none_or(|after| offset == after || loads && offset > after)
            });
            Some(started && c.seen.restarted(a, c.text("t")))
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a} had deleted it by {t}, because the slot belonged to another shard\.",
        |c| {
            let a = c.node("a")?;
            let lost = |what: &ClusterEvent| {
                matches!(what, ClusterEvent::SlotsMoved { to, .. } if *to != a)
                    || matches!(
                        what,
                        ClusterEvent::SlotMigration {
                            step: MigrationStep::Fails(_),
                            ..
                        }
                    )
            };
            Some(c.seen.at(c.text("t"), |event| {
                matches!(event, Event::Node(of, ServerEvent::Cluster(what)) if *of == a && lost(what))
                    || matches!(event, Event::Node(of, ServerEvent::Role { role: Role::Primary, .. }) if *of == a)
            }))
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a} had been down since {t} when the write was made\.",
        |c| {
            let node = c.node("a")?;
            let (since, role) = c.seen.since(node, Time(c.finding.at_ns))?;
            Some(role.is_none() && c.is_printed("t", since))
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a} has it at the end, and is a replica\.",
        |c| {
            let now = c.seen.standing(c.node("a")?, c.seen.end, true);
            Some(now.is_up && now.role == Some(Role::Replica))
        },
    ),
    (
        &[CheckId::LostWrite],
        r"{a} went down at {t} with the write, and is still down\.",
        |c| c.died("a"),
    ),
    (
        &[CheckId::TwoPrimaries],
        r"{*all} were primaries(?: at the same time|, \d+ at a time,) for {d}, until (?:{x} (?P<how>became a replica|was down|stopped accepting writes)|the end of the run)\.",
        |c| {
            let since = Time(c.finding.at_ns);
            let until = c.ends("d", since);
            let nodes = c.nodes("all")?;
            let begins = nodes
                .iter()
                .filter(|node| c.seen.standing(**node, since, true).is_primary());
            let ends = match c.words.name("how").map(|how| how.as_str()) {
                None => until.contains(&c.seen.end),
                Some(how) => {
                    let node = c.node("x")?;
                    until.iter().any(|until| {
                        let Standing {
                            role,
                            is_up,
                            is_down,
                            is_paused,
                        } = c.seen.standing(node, *until, true);
                        match how {
                            "became a replica" => is_up && role == Some(Role::Replica),
                            "was down" => !is_up,
                            _ => is_down || is_paused,
                        }
                    })
                }
            };
            Some(begins.count() >= 2 && ends)
        },
    ),
    (
        &[CheckId::TwoPrimaries],
        r"No client had a write acknowledged in that time\.",
        |c| {
            let together = c.together()?;
            let nodes = (0..c.seen.plan.nodes.len() as u16).map(NodeId);
            let (primaries, _) = c.finding.why.split_once(" were primaries")?;
            let words = primaries.split([' ', ',']);
            let named = nodes.filter(|node| {
                let name = c.seen.plan.node_name(*node);
                words.clone().any(|word| word == name)
            });
            Some(
                named
                    .map(|node| *c.seen.acknowledged(node, &together).start())
                    .all(|least| least == 0),
            )
        },
    ),
    (
        &[CheckId::TwoPrimaries],
        r"Writes acknowledged to clients in that time: {*counts}\.",
        |c| {
            let together = c.together()?;
            let parts = c.text("counts").replace(" and ", ", ");
            Some(parts.split(", ").all(|part| {
                let Some((count, name)) = part.split_once(" by ") else {
                    return false;
                };
                let count = if count == "none" {
                    Some(0)
                } else {
                    count.replace(',', "").parse().ok()
                };
                let of = c
                    .seen
                    .node(name)
                    .map(|node| c.seen.acknowledged(node, &together));
                count.is_some_and(|count| of.is_some_and(|range| range.contains(&count)))
            }))
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"(?:The shard of {s} had|There was) no primary for {d}: from {t}(?:, when {a} (?P<how>died|became a replica))?, until (?:{u}(?:, when {b} became one)?|the end of the run); {w} is allowed\.",
        |c| {
            let since = Time(c.finding.at_ns - c.seen.plan.checks.no_primary.allowed_for.0);
            let until = c.ends("d", since);
            let until = match c.words.name("u") {
                Some(_) => until.into_iter().find(|until| c.is_printed("u", *until))?,
                None => until.into_iter().find(|until| *until == c.seen.end)?,
            };
            let cause = match c.words.name("how").map(|how| how.as_str()) {
                Some(how) => {
                    let node = c.node("a")?;
                    let now = c.seen.standing(node, since, true);
                    let is_promotion =
                        |event: &Event| Seen::becomes(event) == Some((node, Some(Role::Primary)));
                    let was_primary = c.seen.standing(node, since, false).is_primary()
                        || c.seen.at(c.text("t"), is_promotion);
                    was_primary && now.is_up == (how != "died") && !now.is_primary()
                }
                None => true,
            };
            let cure = match c.words.name("b") {
                Some(_) => c.seen.standing(c.node("b")?, until, true).is_primary(),
                None => true,
            };
            let begins = c.is_printed("t", since);
            Some(cause && cure && begins && c.nobody_served(since, until))
        },
    ),
    (&[CheckId::NoPrimary], r"It has no replica\.", |c| {
        let replicas = c
            .seen
            .plan
            .nodes
            .iter()
            .filter(|node| node.replica_of.is_some());
        Some(replicas.count() < c.seen.plan.nodes.len())
    }),
    (
        &[CheckId::NoPrimary],
        r"{a} won the election of epoch {e}\.",
        |c| {
            Some(c.elections("a")?.contains(&ClusterEvent::ElectionWon {
                epoch: c.number("e")?,
            }))
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"{a} did not win the election of epoch {e}: (?P<v>no|\d+) votes?(?:, refused by {*r})?\.",
        |c| {
            let (node, epoch) = (c.node("a")?, c.number("e")?);
            let own = c.elections("a")?;
            let stood = own.contains(&ClusterEvent::ElectionStarted { epoch });
            let won = own.contains(&ClusterEvent::ElectionWon { epoch });
            let voted = ClusterEvent::Voted { to: node, epoch };
            let votes = c.seen.events().filter(|(_, event)| matches!(event, Event::Node(_, ServerEvent::Cluster(what)) if *what == voted));
            let told = c.text("v").parse().unwrap_or(0);
            Some(stood && !won && votes.count() == told)
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"{a} came back as a primary at {t}\.",
        |c| {
            let node = c.node("a")?;
            Some(c.seen.events().any(|(at, event)| {
                Seen::becomes(event) == Some((node, Some(Role::Primary)))
                    && c.is_printed("t", *at)
                    && !c.seen.standing(node, *at, false).is_up
            }))
        },
    ),
    (&[CheckId::NoPrimary], r"{a} was down\.", |c| {
        Some(!c.seen.standing(c.node("a")?, c.seen.end, true).is_up)
    }),
    (
        &[CheckId::NoPrimary],
        r"{a} is not allowed to fail over \(cluster-replica-no-failover\)\.",
        |c| {
            Some(
                c.seen.plan.nodes[usize::from(c.node("a")?.0)]
                    .config
                    .cluster_replica_no_failover,
            )
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"{a} had scheduled an election for {t}\.",
        |c| {
            Some(
                c.elections("a")?
                    .iter()
                    .any(|what| matches!(what, ClusterEvent::ElectionPlanned { .. })),
            )
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"{a} did not start an election: {*why}\.",
        |c| {
            let said = |what: &ClusterEvent| matches!(what, ClusterEvent::CannotFailOver { why } if why.describe() == c.text("why"));
            Some(c.elections("a")?.iter().any(said))
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"{a} did not start an election\.",
        |c| {
            Some(
                !c.elections("a")?
                    .iter()
                    .any(|what| matches!(what, ClusterEvent::ElectionWon { .. })),
            )
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"{a} had not marked its primary as failed \(FAIL\)\.",
        |c| {
            let node = c.node("a")?;
            let primary_of = |node: NodeId| c.seen.plan.nodes[usize::from(node.0)].replica_of;
            // A demoted primary follows one of its former replicas.
            let follows =
                |peer: NodeId| primary_of(node) == Some(peer) || primary_of(peer) == Some(node);
            let events = c.elections_since("a", Time(c.finding.at_ns))?;
            let marks = |what: &ClusterEvent| matches!(what, ClusterEvent::Failed { peer } if follows(*peer));
            Some(!events.iter().any(marks))
        },
    ),
    (
        &[CheckId::NoPrimary],
        r"Meanwhile {*all} also served no commands, because (?:it|they) considered the cluster down\.",
        |c| c.idle("all"),
    ),
    (
        &[CheckId::NoPrimary],
        r"{*all} served no commands for up to {d}, from {t} on, because (?:it|they) considered the cluster down\.",
        |c| c.idle("all"),
    ),
    (
        &[CheckId::ConnectionStorm],
        r"(?P<who>The client|[^ ]+) opened {n} connections within {d}; {m} in {w} are allowed\.",
        |c| {
            let host = match (&c.finding.client, c.text("who")) {
                (Some(client), "The client") => c.seen.plan.client_host(c.seen.client(client)?),
                (_, name) => {
                    let mut hosts = (0..c.seen.plan.hosts()).map(HostId);
                    hosts.find(|host| c.seen.names().host(*host) == name)?
                }
            };
            let until = Time(c.finding.at_ns);
            let dialled = c.seen.events().filter(|(at, event)| {
                *at <= until
                    && matches!(event, Event::Net(TcpEvent::Dialled { from, .. }) if *from == host)
            });
            let times: Vec<Time> = dialled.map(|(at, _)| *at).collect();
            let first = times
                .len()
                .checked_sub(usize::try_from(c.number("n")?).ok()?)?;
            Some(until.since(times[first]).to_string() == c.text("d"))
        },
    ),
    (
        &[CheckId::StaleRedirect],
        r"{a} \({*belief}\) redirected the client to {b}(?: by {*via})?, (?P<was>which was a replica|which was not running|where no server of the scenario listens) when the client followed; (?P<others>.*)\.",
        |c| {
            let at = Time(c.finding.at_ns);
            let held = match c.text("was") {
                "which was a replica" => {
                    let now = c.seen.standing(c.node("b")?, at, true);
                    now.is_up && now.role == Some(Role::Replica)
                }
                "which was not running" => !c.seen.standing(c.node("b")?, at, true).is_up,
                _ => c.node("b").is_none(),
            };
            Some(held)
        },
    ),
    (
        &[CheckId::ThunderingHerd],
        r"{a} handled {n} requests (?:at one instant|within {d}); {m} in {w} are allowed\.",
        |c| Some(c.node("a").is_some() && c.number("n")? == c.number("m")? + 1),
    ),
    (
        &[CheckId::EarlyUnblock],
        r"{a} unblocked the client's blocked command with an error at {t}, when no other node was a primary: the client had no primary to retry on\.",
        |c| {
            let at = c.time("t").unwrap_or(Time(c.finding.at_ns));
            let nodes = (0..c.seen.plan.nodes.len() as u16).map(NodeId);
            let mut others = nodes.filter(|node| Some(*node) != c.node("a"));
            Some(!others.any(|node| c.seen.standing(node, at, false).is_primary()))
        },
    ),
    (
        &[CheckId::StaleRead],
        r"{a}(?: \({*belief}\))? returned (?:no value|the value of {*old}) for key {k}, although {*new} had overwritten it\. That write was acknowledged at {t}, {d} before this read was issued\.",
        |c| {
            let (issued, _) = c.command()?;
            let at = c.operation(c.text("new"))?.1?;
            Some(c.is_printed("t", at) && issued?.since(at).to_string() == c.text("d"))
        },
    ),
    (
        &[CheckId::Linearizability],
        r"The operations on key {k} are not linearizable: the {n} before this one can be ordered, but not together with this one\. (?:One of them shows it|{m} of them show it): {*told}\.$",
        |c| {
            static OPERATION: LazyLock<Regex> = LazyLock::new(|| {
                Regex::new(
                    r"(\w+ #\d+ of [^ ]+) \((?:([\d.]+s) to ([\d.]+s), at|from ([\d.]+s), never)",
                )
                .expect("right")
            });
            let operations = OPERATION.captures_iter(c.text("told")).map(|told| {
                let (issued, ended) = c.operation(told.get(1)?.as_str())?;
                let from = told.get(2).or(told.get(4))?.as_str();
                let until = told.get(3).map(|until| until.as_str().to_owned());
                Some(
                    issued.to_string() == from
                        && (until.is_none() || ended.map(|at| at.to_string()) == until),
                )
            });
            let operations: Vec<Option<bool>> = operations.collect();
            Some(!operations.is_empty() && operations.iter().all(|one| *one == Some(true)))
        },
    ),
    (
        &[CheckId::ServerCrash],
        r"{a} refused to start: its version cannot load its file of RDB version {n}\.",
        |claim| {
            // The trace does not show files, but the node must have run before and report no role now.
            let (node, at) = (claim.node("a")?, Time(claim.finding.at_ns));
            let (since, _) = claim.seen.since(node, claim.seen.end)?;
            Some(claim.seen.plan.changes_versions() && since <= at)
        },
    ),
    (&[CheckId::BudgetExceeded], r".*", |_| Some(true)),
];

fn all() -> impl Iterator<Item = &'static Sentence> {
    let others = applications::SENTENCES.iter().chain(elections::SENTENCES);
    let others = others.chain(deciding::SENTENCES).chain(forwards::SENTENCES);
    failovers::SENTENCES.iter().chain(others).chain(SENTENCES)
}

/// The patterns, made once: `{name}` is one word, `{*name}` several.
static PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let one = Regex::new(r"\{(\w+)\}").expect("right");
    let several = Regex::new(r"\{\*(\w+)\}").expect("right");
    let made = all().map(|(_, pattern, _)| {
        let pattern = one.replace_all(pattern, r"(?P<$1>[^ ]+?)");
        let pattern = several.replace_all(&pattern, "(?P<$1>.+?)");
        Regex::new(&format!("^{pattern}(?: |$)")).expect("a pattern")
    });
    made.collect()
});

/// Compares every sentence of a finding with the trace.
///
/// # Errors
/// Returns the first sentence that is unknown or false.
pub fn examine(seen: &Seen, finding: &Finding) -> Result<(), String> {
    // The trace has names without backticks.
    let mut unquoted = finding.clone();
    unquoted.why.retain(|char| char != '`');
    let finding = &unquoted;
    let mut rest = finding.why.as_str();
    while !rest.is_empty() {
        let candidates = all().zip(PATTERNS.iter());
        let mut candidates = candidates.filter(|((checks, ..), _)| checks.contains(&finding.check));
        let found =
            candidates.find_map(|((_, _, holds), pattern)| Some((holds, pattern.captures(rest)?)));
        let Some((holds, words)) = found else {
            return Err(format!("no oracle knows: {rest}"));
        };
        let length = words[0].len();
        let claim = Claim {
            seen,
            finding,
            words,
        };
        if holds(&claim) != Some(true) {
            return Err(format!("not so: {}", &rest[..length]));
        }
        rest = &rest[length..];
    }
    Ok(())
}

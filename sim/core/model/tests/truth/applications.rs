//! Oracles for the sentences about stuck commands, errors, lost messages and duplicate writes.

use rebound_engine::{Duration, Time};
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::results::{CheckId, ReadOrWrite};
use rebound_sim::trace::Event;
use rebound_sim::valkey::{CommandKind, MessageId, NodeId, ServerEvent, WriteId};

use crate::truth::claims::Claim;
use crate::truth::sentences::Sentence;

pub const SENTENCES: &[Sentence] = &[
    (
        &[CheckId::NotJudged],
        r"The model of \S+ lacks the defect that this scenario shows on real servers\. (?P<why>.+) Run the scenario with --server PATH(?: --set rule=none)?\.",
        |c| {
            if c.text("why") == "They crash on CLUSTER SETSLOT in a transaction." {
                let steps = c.seen.plan.written["timeline"].to_string();
                return Some(steps.split_once("MULTI")?.1.contains("SETSLOT"));
            }
            let mut expectations = c.seen.plan.written["expect"].as_array()?.iter();
            Some(expectations.any(|entry| {
                let reason = entry["reason"].as_str().unwrap_or_default();
                entry["servers"].is_array() && reason.replace('`', "") == c.text("why")
            }))
        },
    ),
    (
        &[CheckId::LongOutage],
        r"The client's (?P<kind>reads|writes) went unserved for {d}; {m} is allowed\.",
        |c| {
            let client = c.seen.client(c.finding.client.as_ref()?)?;
            let stated = Duration::parse(c.text("d")).ok()?;
            let allowed = Duration::parse(c.text("m")).ok()?;

            // A command was waiting at the time of the finding, or had failed since the outage began.
            let at = Time(c.finding.at_ns);
            let is_waiting = c.seen.events().rev().any(|(since, event)| {
                let Event::Client(id, ClientEvent::Issued { command, .. }) = event else {
                    return false;
                };
                let ends_later = || {
                    let (_, ended) = c.seen.command(client, *command);
                    ended.is_none_or(|(until, _)| at <= until)
                };
                *id == client && *since <= at && ends_later()
            });
            let outage = at.0 - allowed.0..=at.0;
            let has_failed = c.seen.events().any(|(when, event)| {
                let Event::Client(id, ClientEvent::Ended { kind, outcome, .. }) = event else {
                    return false;
                };
                let is_write = ReadOrWrite::of(*kind) == ReadOrWrite::Write;
                *id == client
                    && outage.contains(&when.0)
                    && is_write == (c.text("kind") == "writes")
                    && *outcome != CommandOutcome::Served
            });

            let fits_run = at.0 - allowed.0 + stated.0 / 100 * 99 <= c.seen.end.0;
            Some((is_waiting || has_failed) && stated >= allowed && fits_run)
        },
    ),
    (
        &[CheckId::StuckClient],
        r"The command took {d}(?:, and {w} of that after the fault phase ended, at {t})?; {m} is allowed\.",
        |c| {
            let (_, ended) = c.command()?;
            let (_, ClientEvent::Ended { took, .. }) = ended? else {
                return None;
            };
            Some(took.to_string() == c.text("d"))
        },
    ),
    (
        &[CheckId::StuckClient],
        r"The command was issued at {t} and is unfinished at the end, {d} after (?:the fault phase ended|that): it {*reason}\.",
        |c| {
            let (issued, ended) = c.command()?;
            Some(c.is_printed("t", issued?) && ended.is_none())
        },
    ),
    (
        &[CheckId::ErrorSurfaced],
        r#"(?:(?:The first|(?P<any>One)) of {n}|The only) (?P<part>(?:un|possibly )?avoidable |server-caused )?{code} errors?: the application got (?:"[^"]*"|an unfollowed redirect|a connection error|no reply in time|no connection)(?: from {a})?\."#,
        |c| {
            let code = &*c.text("code").replace("redirect", "REDIRECT");
            let failed = c.seen.events().filter(|(_, event)| {
            matches!(event, Event::Client(_, ClientEvent::Ended { outcome, .. }) if outcome.code() == Some(code))
        });
            let told = c
                .words
                .name("n")
                .map_or(Some(1), |n| n.as_str().replace(',', "").parse().ok())?;
            let failed: Vec<&(Time, Event)> = failed.collect();
            // The trace does not say which errors were avoidable, so their count is only bounded.
            let is_part = c.words.name("part").is_some();
            let is_first = c.words.name("any").is_none();
            let index = failed
                .iter()
                .position(|(at, _)| (is_first && !is_part) || at.0 == c.finding.at_ns)?;
            let (at, Event::Client(_, ClientEvent::Ended { from, .. })) = failed[index] else {
                return None;
            };
            let sender = c.words.name("a").map(|name| name.as_str());
            let is_sender = sender.is_none_or(|name| c.seen.names().listener(*from) == name);
            let is_count = if is_part {
                let earlier = if is_first { index } else { 0 };
                told + earlier.max(1) <= failed.len()
            } else {
                failed.len() == told
            };
            Some(is_count && at.0 == c.finding.at_ns && is_sender)
        },
    ),
    (
        &[CheckId::DuplicateWrite],
        r"The command was sent again, and {a} executed it although its dataset already contained it\.",
        |c| {
            let first = *c.repetitions()?.first()?;
            Some(first.0 == Time(c.finding.at_ns) && Some(first.1) == c.node("a"))
        },
    ),
    (
        &[CheckId::DuplicateWrite],
        r"That happened {n} times\.",
        |c| {
            let all = c.repetitions()?;
            let same = all.iter().filter(|one| one.2 == all[0].2);
            Some(same.count() as u64 == c.number("n")?)
        },
    ),
    (
        &[CheckId::DuplicateWrite],
        r"(?P<effect>The repetition left the dataset unchanged|The counter was incremented once per execution|The element was added to the list once per execution|One element was popped per execution, but the application received at most one|It undid other writes that had been made to its keys in between)\.",
        |c| {
            let changed = c.repetitions()?.iter().any(|one| one.3);
            let (_, ClientEvent::Ended { kind, .. }) = c.command()?.1? else {
                return None;
            };
            let effect = c.text("effect");
            let kinds: &[CommandKind] = match effect.split(' ').nth(1)? {
                "repetition" => return Some(!changed),
                "counter" => &[CommandKind::Incr],
                "element" if effect.contains("list") => &[CommandKind::LPush, CommandKind::RPush],
                "element" => &[CommandKind::BlPop],
                _ => &[CommandKind::Set, CommandKind::Del, CommandKind::Exec],
            };
            Some(changed && kinds.contains(kind))
        },
    ),
    (
        &[CheckId::LostMessage],
        r"The client believed it was subscribed to channel {c} from {s} (?:until {u}|to the end), and missed {m} of {n} messages\.",
        |c| {
            let missed = c.messages()?;
            let lost = missed.iter().filter(|(.., heard)| !heard);
            let told = c.number("m")? == lost.count() as u64;
            Some(told && c.number("n")? == missed.len() as u64)
        },
    ),
    (
        &[CheckId::LostMessage],
        r"When {a} accepted the first of them, the client was subscribed at {b}\.",
        |c| {
            let (at, name) = c.subscribed_before()?;
            let lost = c.connection_lost_before();
            Some(
                c.took_first_message()? && name == c.text("b") && lost.is_none_or(|lost| lost < at),
            )
        },
    ),
    (
        &[CheckId::LostMessage],
        r"When {a} accepted the first of them, the client had lost its (?:connection|subscription) at {t} and had not subscribed again\.",
        |c| {
            let (subscribed, _) = c.subscribed_before()?;
            let lost = c.connection_lost_before()?;
            Some(c.took_first_message()? && c.is_printed("t", lost) && subscribed <= lost)
        },
    ),
];

impl Claim<'_> {
    /// Returns the command's repeated executions: time, node, write, and whether the dataset
    /// changed.
    fn repetitions(&self) -> Option<Vec<(Time, NodeId, WriteId, bool)>> {
        let client = self.seen.client(self.finding.client.as_ref()?)?;
        let host = self.seen.plan.client_host(client);
        let of_command = |write: WriteId| match self.command().and_then(|life| life.1) {
            Some((_, ClientEvent::Ended { writes, .. })) => {
                writes.first <= write && write.0 - writes.first.0 < u32::from(writes.count)
            }
            _ => true,
        };
        let mut all = Vec::new();
        for (at, event) in self.seen.events() {
            if let Event::Node(
                node,
                ServerEvent::Repeated {
                    peer,
                    write,
                    changed,
                },
            ) = *event
                && peer == host
                && of_command(write)
            {
                all.push((*at, node, write, changed));
            }
        }
        Some(all)
    }

    fn listener(&self) -> Option<ClientId> {
        self.seen.client(self.finding.client.as_ref()?)
    }

    /// Returns the messages that the subscriber was owed, and whether it received each.
    fn messages(&self) -> Option<Vec<(MessageId, bool)>> {
        let listener = self.listener()?;
        let within = self.seen.plan.checks.lost_message.within;
        let until = self.time("u").unwrap_or(self.seen.end);
        let mut all = Vec::new();
        for (at, event) in self.seen.events() {
            if let Event::Node(
                _,
                ServerEvent::Published {
                    channel, message, ..
                },
            ) = *event
                && self.seen.names().channel(channel) == self.text("c")
                && self.time("s")? < *at
                && *at + within <= until
            {
                all.push((message, false));
            }
            if let Event::Client(client, ClientEvent::Heard { message }) = *event
                && client == listener
                && let Some(one) = all.iter_mut().find(|one| one.0 == message)
            {
                one.1 = true;
            }
        }
        Some(all)
    }

    fn took_first_message(&self) -> Option<bool> {
        let by = self.node("a")?;
        Some(self.seen.events().any(|(at, event)| {
            at.0 == self.finding.at_ns
                && matches!(event, Event::Node(node, ServerEvent::Published { .. }) if *node == by)
        }))
    }

    /// The subscriber's last successful `SUBSCRIBE` before the finding: when, and where.
    fn subscribed_before(&self) -> Option<(Time, String)> {
        let listener = self.listener()?;
        let mut before = self.seen.events().rev();
        before.find_map(|(at, event)| {
            let Event::Client(
                client,
                ClientEvent::Ended {
                    kind: CommandKind::Subscribe | CommandKind::SSubscribe,
                    outcome: CommandOutcome::Served,
                    from,
                    ..
                },
            ) = event
            else {
                return None;
            };
            let counts = *client == listener && at.0 < self.finding.at_ns;
            counts.then(|| (*at, self.seen.plan.addresses.entry(*from).host.clone()))
        })
    }

    fn connection_lost_before(&self) -> Option<Time> {
        let listener = self.listener()?;
        let mut before = self.seen.events().rev();
        let lost = before.find(|(at, event)| {
            at.0 < self.finding.at_ns
                && matches!(event, Event::Client(client, ClientEvent::SubscriptionLost { .. }) if *client == listener)
        });
        lost.map(|(at, _)| *at)
    }
}

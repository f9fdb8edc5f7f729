//! The `duplicate-write` check: a command was executed twice on the same dataset.
//!
//! A client that got no reply cannot know whether its command was executed. If it was, a retry
//! takes effect again. A retry is no duplicate if the first execution has been discarded, for
//! example by a full resync.

use std::collections::BTreeMap;

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, WriteRange};
use rebound_diagnosis::diagnosis::owners::owner_of_cause;
use rebound_engine::{Time, memory};
use rebound_scenario::results::Owner;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{CommandKind, NodeId, ServerEvent, WriteId};

/// One repeated execution of a write.
#[derive(Copy, Clone, Debug)]
struct RepeatedExecution {
    at: Time,
    node: NodeId,
    client: ClientId,
    write: WriteId,
    changed: bool,
}

/// The client, the write, and the sequence number of the repetition within the run.
type DuplicateWriteKey = (ClientId, WriteId, u64);

/// Sorts repetitions by the order in which they happened.
fn in_order(
    repeated: impl Iterator<Item = (DuplicateWriteKey, RepeatedExecution)>,
) -> Vec<RepeatedExecution> {
    let mut all: Vec<_> = repeated.collect();
    all.sort_by_key(|((.., number), _)| *number);
    all.into_iter().map(|(_, one)| one).collect()
}

#[derive(Default)]
pub(super) struct DuplicateWriteCheck {
    /// The repetitions of open commands.
    repeated: BTreeMap<DuplicateWriteKey, RepeatedExecution>,
    /// The number of repetitions so far.
    count: u64,
}

impl Check for DuplicateWriteCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Repeated, EventKind::Ended]);

    fn memory(&self) -> u64 {
        memory::of_list::<(DuplicateWriteKey, RepeatedExecution)>(self.repeated.len())
    }

    #[inline(always)]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        if let Event::Node(
            by,
            ServerEvent::Repeated {
                peer,
                write,
                changed,
            },
        ) = *event
            && let Some(client) = state.plan.client_at(peer)
            // The observer of real clients has judged their requests already.
            && !state.plan.is_observed(client)
        {
            self.count += 1;
            self.repeated.insert(
                (client, write, self.count),
                RepeatedExecution {
                    at: now,
                    node: by,
                    client,
                    write,
                    changed,
                },
            );
        }

        // Repeated executions are collected until their command ends, and judged together.
        if let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                kind,
                writes,
                ..
            },
        ) = *event
            && !self.repeated.is_empty()
        {
            self.judge(&state.plan, (client, command, kind), writes, findings);
        }
    }

    /// Reports the repetitions of commands that never ended, or that had ended before a server read
    /// their last attempts.
    fn end(&mut self, _ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        for repeated in &in_order(std::mem::take(&mut self.repeated).into_iter()) {
            let cause = classify_cause(&[*repeated]);
            findings.mark_affected(cause, repeated.client);
            findings.add(cause, || RawFinding {
                client: Some(repeated.client),
                ..RawFinding::of_nodes(cause, repeated.at, describe_retry(&state.plan, repeated))
                    .about_node(repeated.node)
            });
        }
    }
}

fn classify_cause(all: &[RepeatedExecution]) -> Cause {
    if all.iter().any(|one| one.changed) {
        Cause::EffectAgain
    } else {
        Cause::NoEffect
    }
}

impl DuplicateWriteCheck {
    /// Reports the repetitions, if any, of a command that has ended.
    #[cold]
    fn judge(
        &mut self,
        plan: &Plan,
        command: (ClientId, u32, CommandKind),
        writes: WriteRange,
        findings: &mut Findings,
    ) {
        let (client, _, kind) = command;
        let after = WriteId(writes.first.0.saturating_add(writes.count.into()));
        let own = (client, writes.first, 0)..(client, after, 0);
        let all = in_order(self.repeated.extract_if(own, |_, _| true));
        if let Some(first) = all.first() {
            let cause = classify_cause(&all);
            findings.mark_affected(cause, client);
            // A correct client may resend a command that only stores a value.
            let is_idempotent = matches!(
                kind,
                CommandKind::Set | CommandKind::MSet | CommandKind::Del
            );
            let owner = if is_idempotent {
                Owner::Scenario
            } else {
                owner_of_cause(cause)
            };
            findings.add_owned(cause, owner, || {
                RawFinding::of_command(cause, first.at, command, describe(plan, kind, &all))
                    .about_node(first.node)
            });
        }
    }
}

/// Describes the repetitions and their effect on the dataset.
fn describe(plan: &Plan, kind: CommandKind, all: &[RepeatedExecution]) -> String {
    let effect = if !all.iter().any(|one| one.changed) {
        "The repetition left the dataset unchanged."
    } else if kind == CommandKind::Incr {
        "The counter was incremented once per execution."
    } else if matches!(kind, CommandKind::LPush | CommandKind::RPush) {
        "The element was added to the list once per execution."
    } else if kind.is_blocking_pop() {
        "One element was popped per execution, but the application received at most one."
    } else if plan.is_external(all[0].client) {
        // A real client's transaction or script can do anything.
        "Each execution changed the dataset."
    } else {
        "It undid other writes that had been made to its keys in between."
    };
    let times = all.iter().filter(|one| one.write == all[0].write).count();
    let more = match times {
        1 => String::new(),
        times => format!(" That happened {times} times."),
    };
    format!("{}{more} {effect}", describe_retry(plan, &all[0]))
}

fn describe_retry(plan: &Plan, repeated: &RepeatedExecution) -> String {
    let name = plan.quoted_node(repeated.node);
    format!(
        "The command was sent again, and {name} executed it although its dataset already contained it."
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{plan, write};
    use crate::check::{CheckId, Checks};
    use rebound_net::HostId;

    fn repeated(number: u32) -> Event {
        let peer = HostId(2);
        let event = ServerEvent::Repeated {
            peer,
            write: WriteId(number),
            changed: true,
        };
        Event::Node(NodeId(1), event)
    }

    #[test]
    fn a_command_is_found_once_however_often_it_was_repeated() {
        let plan = plan("{}");
        let mut checks = Checks::new(&plan, |check| check == CheckId::DuplicateWrite);
        let mut records = write(CommandKind::Incr, 0, 7, Time(10), Some(Time(90)));
        records.extend([40, 60].map(|at| (Time(at), repeated(0))));
        records.sort_by_key(|(at, _)| *at);
        for (at, event) in &records {
            checks.observe(*at, event);
        }
        let found = checks.take_findings();
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].at, Time(40));
        assert_eq!(
            found[0].why,
            "The command was sent again, and `new` executed it although its dataset already contained it. That \
             happened 2 times. The counter was incremented once per execution."
        );
    }
}

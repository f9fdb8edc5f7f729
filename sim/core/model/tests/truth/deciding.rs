//! Sentences about the stall or the reply that has decided a finding.

use rebound_engine::{Duration, Time};
use rebound_net::TcpEvent;
use rebound_sim::results::CheckId;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{FailoverState, ServerEvent};

use crate::truth::claims::Claim;
use crate::truth::sentences::Sentence;

const UNSERVED: &[CheckId] = &[
    CheckId::Bounce,
    CheckId::StuckClient,
    CheckId::ErrorSurfaced,
    CheckId::NoPrimary,
    CheckId::OrphanedReplica,
];

pub const SENTENCES: &[Sentence] = &[
    (
        UNSERVED,
        r"FAILOVER stalled on {a} at {t}s: {b} had every write, but replication PINGs kept the offset ahead of its ACKs\. Only FAILOVER with TIMEOUT suspends those PINGs\.",
        |c| {
            let primary = c.node("a")?;
            let at = c.seconds("t")?;
            let mut earlier = c.seen.events().rev().filter(|(time, _)| *time <= at);
            let state = earlier.find_map(|(_, event)| {
                let Event::Node(node, ServerEvent::Failover { state, .. }) = *event else {
                    return None;
                };
                (node == primary).then_some(state)
            })?;
            let host = c.seen.plan.node_host(primary);
            let has_pinged = (c.seen.pings.iter())
                .any(|(time, from)| *from == host && *time <= at && at < *time + Duration::secs(2));
            Some(state == FailoverState::WaitForSync && has_pinged && c.node("b")? != primary)
        },
    ),
    (
        UNSERVED,
        r#"{a} refused the client with "?{*error}"?(?: \({setting}\))?, last at {t}s\."#,
        |c| {
            let plan = &c.seen.plan;
            let node = plan.node_host(c.node("a")?);
            let client = plan.client_host(c.seen.client(c.finding.client.as_ref()?)?);
            // The last reply may have been on its way when the connection or the run ended.
            let at = c.seconds("t")? + Duration::millis(100);
            Some(c.seen.errors.iter().any(|(sent_at, from, to, error)| {
                let is_named = error.text().contains(c.text("error"));
                *sent_at <= at && *from == node && *to == client && is_named
            }))
        },
    ),
    (
        UNSERVED,
        r#"{a} refused {b} with "ERR max number of clients reached" \(maxclients\), last at {t}s\."#,
        |c| {
            let node = c.seen.plan.node_host(c.node("a")?);
            let peer = c.seen.plan.node_host(c.node("b")?);
            let at = c.seconds("t")?;
            Some(c.seen.events().any(|(time, event)| {
                *time <= at
                    && matches!(*event, Event::Net(TcpEvent::Dialled { from, to, .. }) if from == peer && to == node)
            }))
        },
    ),
    (
        &[CheckId::LostWrite, CheckId::StaleRead],
        r"{a} had answered the commands inside MULTI with REDIRECT, which did not abort the transaction, so EXEC succeeded with an empty reply\.",
        |c| {
            let node = c.seen.plan.node_host(c.node("a")?);
            let mut replies = c
                .seen
                .empty_arrays
                .iter()
                .filter(|(from, ..)| *from == node);
            if c.finding.check == CheckId::StaleRead {
                return Some(replies.next().is_some());
            }
            let client = c.seen.client(c.finding.client.as_ref()?)?;
            let client = c.seen.plan.client_host(client);
            let number = c
                .finding
                .command
                .as_ref()?
                .strip_prefix("EXEC #")?
                .parse()
                .ok();
            Some(replies.any(|(_, to, answered)| *to == client && *answered == number))
        },
    ),
];

impl Claim<'_> {
    /// Parses seconds with six decimals, and returns the end of that microsecond.
    fn seconds(&self, name: &str) -> Option<Time> {
        let micros: u64 = self.text(name).replace('.', "").parse().ok()?;
        Some(Time(micros * 1_000 + 999))
    }
}

//! TUI breakpoints: parsing, and the search for the next trace record that hits one.

use rebound_engine::{Duration, Time};
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{DisplayNames, no_such};
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{Gate, GateVerdict, NodeId, ServerEvent};

use super::cursor::CursorPosition;
use super::recording::Recording;

/// The breakpoint syntax, for hints and errors.
pub const FORMS: &str = "client G/N, gate NAME, role [NODE], failover [NODE], \
                         finding [CHECK], bounce, fault, time T";

/// The keywords that start a breakpoint.
const KINDS: [&str; 8] = [
    "client", "gate", "role", "failover", "finding", "bounce", "fault", "time",
];

/// A condition on records at which "continue" stops.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum TraceBreakpoint {
    /// Any record about this client, except message deliveries.
    Client(ClientId),
    /// This gate redirects, postpones or rejects a command.
    Gate(Gate),
    /// This node, or any node, is promoted or demoted.
    Role(Option<NodeId>),
    /// The failover state of this node, or of any node, changes.
    Failover(Option<NodeId>),
    /// This check, or any check, has a finding.
    Finding(Option<CheckId>),
    /// A client follows a bounce.
    Bounce,
    /// A fault begins or ends.
    Fault,
    /// The first record at that time or later.
    Time(Time),
}

impl TraceBreakpoint {
    /// Parses a breakpoint in one of the [`FORMS`].
    ///
    /// # Errors
    /// Returns a message with the expected syntax, and the nearest name for a misspelled one.
    pub fn parse(text: &str, names: DisplayNames<'_>) -> Result<TraceBreakpoint, String> {
        let mut words = text.split_whitespace();
        let kind = words.next().unwrap_or_default();
        let argument = words.next();
        if kind.is_empty() {
            return Err(format!("expected {FORMS}"));
        }
        if let Some(more) = words.next() {
            return Err(format!("unexpected \"{more}\": expected {FORMS}"));
        }

        let needed = |example: &str| {
            argument
                .ok_or_else(|| format!("break on which {kind}? For example: \"{kind} {example}\""))
        };
        let node = || argument.map(|name| node_named(name, names)).transpose();
        let without_argument = |breakpoint| match argument {
            None => Ok(breakpoint),
            Some(more) => Err(format!("unexpected \"{more}\" after \"{kind}\"")),
        };

        match kind {
            "client" => {
                let name = needed("app/3")?;
                Ok(TraceBreakpoint::Client(names.client_named(name)?))
            }
            "gate" => Ok(TraceBreakpoint::Gate(gate_named(needed(
                "StandaloneRedirect",
            )?)?)),
            "role" => Ok(TraceBreakpoint::Role(node()?)),
            "failover" => Ok(TraceBreakpoint::Failover(node()?)),
            "finding" => Ok(TraceBreakpoint::Finding(
                argument.map(check_named).transpose()?,
            )),
            "bounce" => without_argument(TraceBreakpoint::Bounce),
            "fault" => without_argument(TraceBreakpoint::Fault),
            "time" => {
                let span = Duration::parse(needed("1.2s")?)?;
                Ok(TraceBreakpoint::Time(Time(span.as_nanos())))
            }
            unknown => Err(no_such("breakpoint", "they", unknown, &KINDS)),
        }
    }

    /// Formats the breakpoint in the syntax that [`parse`](Self::parse) accepts.
    pub fn words(self, names: DisplayNames<'_>) -> String {
        let with = |kind: &str, of: Option<&str>| match of {
            Some(of) => format!("{kind} {of}"),
            None => kind.to_owned(),
        };
        match self {
            TraceBreakpoint::Client(client) => with("client", Some(&names.client(client))),
            TraceBreakpoint::Gate(gate) => with("gate", Some(gate.name())),
            TraceBreakpoint::Role(node) => with("role", node.map(|node| names.node(node))),
            TraceBreakpoint::Failover(node) => with("failover", node.map(|node| names.node(node))),
            TraceBreakpoint::Finding(check) => with("finding", check.map(CheckId::name)),
            TraceBreakpoint::Bounce => "bounce".to_owned(),
            TraceBreakpoint::Fault => "fault".to_owned(),
            TraceBreakpoint::Time(time) => format!("time {time}"),
        }
    }

    /// Returns `true` if `record`, the last one before `index`, hits this breakpoint.
    pub fn is_hit_by(
        self,
        recording: &Recording<'_>,
        index: CursorPosition,
        record: &Record,
    ) -> bool {
        let is_node = |wanted: Option<NodeId>, node| wanted.is_none_or(|wanted| wanted == node);
        match (self, record.event) {
            (TraceBreakpoint::Client(client), _) => recording.concerns(record, client),
            // A gate is a test in `processCommand` that can redirect, postpone or reject a command.
            (TraceBreakpoint::Gate(wanted), Event::Node(_, ServerEvent::Gate { verdict, .. })) => {
                match verdict {
                    GateVerdict::Passed => false,
                    GateVerdict::Forwarded { .. } => wanted == Gate::StatedRule,
                    GateVerdict::Redirected(gate, _)
                    | GateVerdict::Postponed(gate)
                    | GateVerdict::Rejected(gate, _) => gate == wanted,
                }
            }
            (TraceBreakpoint::Role(wanted), Event::Node(node, ServerEvent::Role { .. })) => {
                is_node(wanted, node) && recording.changes_role_at(index)
            }
            (
                TraceBreakpoint::Failover(wanted),
                Event::Node(node, ServerEvent::Failover { .. }),
            ) => is_node(wanted, node),
            (TraceBreakpoint::Finding(wanted), _) => recording
                .findings_at(index)
                .any(|finding| wanted.is_none_or(|wanted| wanted == finding.check)),
            (TraceBreakpoint::Bounce, Event::Client(_, ClientEvent::Hop { bounce, .. })) => bounce,
            (TraceBreakpoint::Fault, Event::Fault { .. }) => true,
            (TraceBreakpoint::Time(time), _) => index == recording.at_time(time),
            (
                TraceBreakpoint::Gate(_)
                | TraceBreakpoint::Role(_)
                | TraceBreakpoint::Failover(_)
                | TraceBreakpoint::Bounce
                | TraceBreakpoint::Fault,
                _,
            ) => false,
        }
    }
}

fn node_named(name: &str, names: DisplayNames<'_>) -> Result<NodeId, String> {
    names.node_named(name).map_err(|_| {
        let all: Vec<_> = (0..names.nodes() as u16)
            .map(|node| names.node(NodeId(node)))
            .collect();
        no_such("node", "nodes", name, &all)
    })
}

fn gate_named(name: &str) -> Result<Gate, String> {
    let same = |gate: &Gate| gate.name().eq_ignore_ascii_case(name);
    Gate::ALL.into_iter().find(same).ok_or_else(|| {
        let all = Gate::ALL.map(Gate::name);
        no_such("gate", "gates", name, &all)
    })
}

fn check_named(name: &str) -> Result<CheckId, String> {
    let same = |check: &CheckId| check.name().eq_ignore_ascii_case(name);
    CheckId::ALL.into_iter().find(same).ok_or_else(|| {
        let all = CheckId::ALL.map(CheckId::name);
        no_such("check", "checks", name, &all)
    })
}

/// Deletes the breakpoint with this 1-based number, or `all`.
///
/// # Errors
/// Returns a message with the valid range.
pub fn delete(breakpoints: &mut Vec<TraceBreakpoint>, which: &str) -> Result<(), String> {
    if which == "all" {
        breakpoints.clear();
        return Ok(());
    }

    let last = breakpoints.len();
    match which.parse::<usize>() {
        Ok(number) if (1..=last).contains(&number) => {
            breakpoints.remove(number - 1);
            Ok(())
        }
        Ok(_) | Err(_) => Err(format!(
            "no breakpoint \"{which}\": expected 1 to {last}, or all"
        )),
    }
}

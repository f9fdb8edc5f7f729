//! Short labels for the arrows and notes of a sequence diagram.

use super::kinds::is_reconfiguration;
use super::{Arrow, ArrowStyle, NoteStyle};
use crate::format::{self, Describe};
use crate::run::RunState;
use rebound_engine::Duration;
use rebound_net::{CloseReason, ConnectFailure};
use rebound_sim::client::CommandOutcome;
use rebound_sim::scenario::DisplayNames;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{
    Addr, BusKind, ClusterEvent, ClusterHealth, Command, CommandKind, FailoverEnd, FailoverState,
    LinkState, ManualFailoverOutcome, Message, MigrationStep, NodeId, ProcessEvent, Redirect,
    ReplOp, Reply, Role,
};

/// Truncates `text` to [`Arrow::LABEL`] characters, ending in an ellipsis.
pub(super) fn truncate_label(text: String) -> String {
    if text.chars().count() <= Arrow::LABEL {
        return text;
    }
    let kept: String = text.chars().take(Arrow::LABEL - 1).collect();
    kept.trim_end().to_owned() + "…"
}

/// Formats a command as `GET #131`, or as `GET` if its number is unknown.
pub(super) fn command_label(kind: CommandKind, number: Option<u32>) -> String {
    number.map_or(kind.name().to_owned(), |n| format!("{} #{n}", kind.name()))
}

/// Returns the label and style of a message's arrow.
pub(super) fn message_label(
    names: DisplayNames<'_>,
    message: Message,
    number: Option<u32>,
    between_nodes: bool,
) -> (String, ArrowStyle) {
    let (label, style) = match message {
        Message::Request(request) => {
            let command = request.command;
            let label = if matches!(command, Command::Psync { failover: true, .. }) {
                "PSYNC … FAILOVER".to_owned()
            } else if between_nodes {
                command.kind().name().to_owned()
            } else if is_reconfiguration(command) {
                command.describe(names)
            } else {
                command_label(command.kind(), number)
            };
            (label, ArrowStyle::Request)
        }
        Message::Reply { reply, .. } => reply_label(names, reply),
        Message::Stream(entry) => (stream_op_label(entry.op).to_owned(), ArrowStyle::Reply),
        Message::Bytes { len, .. } => (format!("{len} bytes"), ArrowStyle::Reply),
        Message::Snapshot(id) if id.is_part() => ("snapshot part".to_owned(), ArrowStyle::Reply),
        Message::Snapshot(_) => ("a snapshot".to_owned(), ArrowStyle::Reply),
        Message::Bus(bus) => (bus_packet_label(bus.kind).to_owned(), ArrowStyle::Handshake),
    };

    let style = if between_nodes {
        ArrowStyle::Handshake
    } else {
        style
    };
    (truncate_label(label), style)
}

fn bus_packet_label(kind: BusKind) -> &'static str {
    match kind {
        BusKind::FailoverAuthRequest => "asks for a vote",
        BusKind::FailoverAuthAck => "a vote",
        BusKind::FailoverAuthNack => "vote refused",
        BusKind::Ping
        | BusKind::Pong
        | BusKind::Fail
        | BusKind::Update
        | BusKind::MfStart
        | BusKind::Meet
        | BusKind::Publish
        | BusKind::PublishShard => kind.name(),
    }
}

fn stream_op_label(op: ReplOp) -> &'static str {
    if matches!(op, ReplOp::HandOver(_)) {
        "a failover is in progress"
    } else if op == ReplOp::HandOverOff {
        "failover cancelled"
    } else if matches!(op, ReplOp::TakeOver(_)) {
        "take over"
    } else {
        "replication stream"
    }
}

fn reply_label(names: DisplayNames<'_>, reply: Reply) -> (String, ArrowStyle) {
    let label = match reply {
        Reply::Error(kind) => return (format!("-{}", kind.code()), ArrowStyle::Error),
        Reply::Redirect(Redirect { to, .. }) => {
            let label = format!("redirect to {}", names.listener(to));
            return (label, ArrowStyle::Redirect);
        }
        Reply::Value(_) => "a value".to_owned(),
        Reply::Elements(_) | Reply::Array(_) => "values".to_owned(),
        Reply::Subscribed => "subscribed".to_owned(),
        Reply::Unsubscribed(_) => "unsubscribed".to_owned(),
        Reply::Published(_) => "a message".to_owned(),
        Reply::Info { .. } => "INFO".to_owned(),
        Reply::Sentinel(_) => "SENTINEL".to_owned(),
        Reply::Continue { .. } => "+CONTINUE".to_owned(),
        Reply::FullResync { .. } => "+FULLRESYNC".to_owned(),
        Reply::NewLine => "keepalive".to_owned(),
        Reply::Topology(_) => "slots".to_owned(),
        Reply::Ok
        | Reply::Pong
        | Reply::Queued
        | Reply::Nil
        | Reply::Int(_)
        | Reply::Reset
        | Reply::ConfigEpoch { .. }
        | Reply::Encoding(_)
        | Reply::Module(_)
        | Reply::DualChannelSync => reply.describe(names),
    };
    (label, ArrowStyle::Reply)
}

/// Describes a message without a length limit.
pub(super) fn describe_message(run: &RunState, message: Message) -> String {
    let names = run.names().shortened();
    match message {
        Message::Request(request) => request.command.describe(names),
        Message::Reply { reply, .. } => reply.quote(names, &run.error_texts),
        Message::Stream(entry) => stream_op_label(entry.op).to_owned(),
        Message::Bytes { len, .. } => format!("{len} bytes"),
        Message::Snapshot(_) => "a snapshot".to_owned(),
        Message::Bus(message) => format!("{} on the cluster bus", message.kind.name()),
    }
}

/// Labels a redirect that a client follows.
pub(super) fn hop_label(names: DisplayNames<'_>, hops: u32, to: Addr, bounce: bool) -> String {
    let to = names.listener(to);
    truncate_label(if bounce {
        format!("BOUNCE {hops} to {to}")
    } else {
        format!("redirect {hops} to {to}")
    })
}

/// Labels a redirect after which a real client went to another address than the named one.
pub(super) fn diverted_hop_label(names: DisplayNames<'_>, hops: u32, to: Addr) -> String {
    truncate_label(format!("redirect {hops}, resent to {}", names.listener(to)))
}

pub(super) fn cannot_connect(why: ConnectFailure) -> &'static str {
    match why {
        ConnectFailure::Refused => "connect: refused",
        ConnectFailure::TimedOut => "connect: no answer",
    }
}

pub(super) fn closed_label(other: &str, how: CloseReason) -> String {
    match how {
        CloseReason::Fin => format!("connection to {other} closed"),
        CloseReason::Reset => format!("connection to {other} reset"),
        CloseReason::TimedOut => format!("connection to {other} timed out"),
    }
}

/// Labels a role change: `replica of new, link up`.
pub(super) fn role(
    names: DisplayNames<'_>,
    role: Role,
    primary: Option<Addr>,
    link: LinkState,
) -> String {
    let role = match (role, primary) {
        (Role::Primary, _) => "primary".to_owned(),
        (Role::Replica, Some(primary)) => format!("replica of {}", names.listener(primary)),
        (Role::Replica, None) => "replica".to_owned(),
    };
    match link.name() {
        Some(link) => format!("{role}, link {link}"),
        None => role,
    }
}

pub(super) fn failover_label(state: FailoverState, how: FailoverEnd) -> (&'static str, NoteStyle) {
    match how {
        FailoverEnd::Underway => (state.name(), NoteStyle::State),
        FailoverEnd::Forced => ("failover-in-progress by FORCE", NoteStyle::State),
        FailoverEnd::Success => ("failover succeeded", NoteStyle::Good),
        FailoverEnd::Aborted => ("failover aborted", NoteStyle::Bad),
        FailoverEnd::TimedOut => ("failover timed out", NoteStyle::Bad),
        FailoverEnd::Rejected => ("failover failed", NoteStyle::Bad),
    }
}

pub(super) fn cluster_event_label(
    names: DisplayNames<'_>,
    node: NodeId,
    what: ClusterEvent,
) -> String {
    match what {
        ClusterEvent::PossiblyFailing { peer } => format!("PFAIL {}", names.node(peer)),
        ClusterEvent::Failed { peer } => format!("FAIL {}", names.node(peer)),
        ClusterEvent::Reachable { peer } => format!("{} is back", names.node(peer)),
        ClusterEvent::State { state } => match state {
            ClusterHealth::Ok => "cluster ok",
            ClusterHealth::Starting => "cluster fail: just started",
            ClusterHealth::NotCovered => "cluster fail: slots unserved",
            ClusterHealth::InMinority => "cluster fail: in minority",
        }
        .to_owned(),
        ClusterEvent::CannotFailOver { .. } => "no election".to_owned(),
        ClusterEvent::ElectionPlanned { delay, .. } | ClusterEvent::ElectionMoved { delay } => {
            format!("election in {delay}")
        }
        ClusterEvent::ElectionReset { .. } => "abandons its election".to_owned(),
        ClusterEvent::ElectionStarted { epoch } => format!("asks for votes, epoch {epoch}"),
        ClusterEvent::ElectionWon { epoch } => format!("election won, epoch {epoch}"),
        ClusterEvent::Voted { to, .. } => format!("votes for {}", names.node(to)),
        ClusterEvent::VoteRefused { to, .. } => format!("no vote for {}", names.node(to)),
        ClusterEvent::ManualFailoverStarted { replica } if replica == node => {
            "manual failover".to_owned()
        }
        ClusterEvent::ManualFailoverStarted { .. } => "pauses writes".to_owned(),
        ClusterEvent::ManualFailoverEnded { how } => match how {
            ManualFailoverOutcome::Over => "manual failover over",
            ManualFailoverOutcome::TimedOut => "manual failover timed out",
        }
        .to_owned(),
        ClusterEvent::EpochTaken { epoch, .. } => format!("takes epoch {epoch}"),
        ClusterEvent::SlotsMoved { to, count, .. } => {
            let slots = format::count(u64::from(count), "slot");
            if to == node {
                format!("takes {slots}")
            } else {
                format!("{slots} now owned by {}", names.node(to))
            }
        }
        ClusterEvent::NodeMet { peer } => format!("knows {}", names.node(peer)),
        ClusterEvent::NodeForgotten { peer } => format!("forgets {}", names.node(peer)),
        ClusterEvent::ShardJoined { formed_by } if names.first_primary(formed_by).is_some() => {
            "moves to a new shard".to_owned()
        }
        ClusterEvent::ShardJoined { formed_by } => {
            format!("joins {}'s shard", names.node(formed_by))
        }
        ClusterEvent::SlotMigration { slots, step, .. } => match step {
            MigrationStep::Exports => format!("sends slots {slots}"),
            MigrationStep::Imports => format!("gets slots {slots}"),
            MigrationStep::Pauses => "pauses writes".to_owned(),
            MigrationStep::Grants => format!("releases slots {slots}"),
            MigrationStep::Succeeds => format!("slots {slots} have moved"),
            MigrationStep::Fails(_) => format!("slots {slots} stay"),
            MigrationStep::Undone => format!("loses slots {slots} again"),
        },
    }
}

pub(super) fn process_event_label(what: ProcessEvent) -> String {
    match what {
        ProcessEvent::Loads { takes, .. } => format!("loads for {takes}"),
        ProcessEvent::WaitsToShutDown { .. } => "waits to shut down".to_owned(),
        ProcessEvent::ShutsDown { .. } => "shuts down".to_owned(),
        ProcessEvent::Terminated { .. } => "SIGTERM".to_owned(),
        ProcessEvent::Moves { .. } => "gets a new address".to_owned(),
        ProcessEvent::ChangesVersion { to } => format!("changes to {to}"),
        ProcessEvent::ReachedBy { .. } => "address now points here".to_owned(),
        ProcessEvent::OutputBufferFull { .. } => "output buffer limit".to_owned(),
        ProcessEvent::SnapshotRejected { rdb_version } => format!("rejects RDB {rdb_version}"),
        ProcessEvent::LoadsFromSocket { .. } => "loads from the socket".to_owned(),
    }
}

/// Labels the start or end of a fault. `of` is the fault that `kind` ends, and `to` is the far end
/// of the affected path.
pub(super) fn fault_label(kind: FaultKind, of: FaultKind, to: Option<&str>) -> (String, NoteStyle) {
    let path = to.map_or("network".to_owned(), |to| format!("path to {to}"));
    // An orderly exit is traced as a `Crash` whose `of` is `Shutdown`, but is no fault.
    if of == FaultKind::Shutdown {
        return ("process ends".to_owned(), NoteStyle::State);
    }

    let text = match kind {
        FaultKind::Cut => format!("{path} cut"),
        FaultKind::Clog => format!("{path} clogged"),
        FaultKind::Spike => format!("{path} slow"),
        FaultKind::Loss => format!("{path} loses segments"),
        FaultKind::Reset => format!("{path} reset"),
        FaultKind::Refuse => "refuses connections".to_owned(),
        FaultKind::Pause => "process stopped".to_owned(),
        FaultKind::Slow => "process slow".to_owned(),
        FaultKind::Crash | FaultKind::Shutdown => "process crashes".to_owned(),
        FaultKind::HostDown => "host down".to_owned(),
        FaultKind::Restart => return ("process up again".to_owned(), NoteStyle::Healed),
        FaultKind::HostUp => return ("host up".to_owned(), NoteStyle::Healed),
        FaultKind::Healed => {
            let what = match of {
                FaultKind::Pause => "process resumes".to_owned(),
                FaultKind::Slow => "process fast again".to_owned(),
                FaultKind::Refuse => "accepts connections".to_owned(),
                FaultKind::Cut
                | FaultKind::Clog
                | FaultKind::Spike
                | FaultKind::Loss
                | FaultKind::Reset
                | FaultKind::Crash
                | FaultKind::Restart
                | FaultKind::HostDown
                | FaultKind::HostUp
                | FaultKind::Shutdown
                | FaultKind::Healed => format!("{path} healed"),
            };
            return (what, NoteStyle::Healed);
        }
    };
    (format!("FAULT: {text}"), NoteStyle::Fault)
}

/// Labels the outcome of a command that failed, or was redirected or postponed.
pub(super) fn outcome_label(outcome: CommandOutcome, took: Duration) -> (String, NoteStyle) {
    match outcome.code() {
        None => (format!("served after {took}"), NoteStyle::Good),
        Some(code) => (format!("fails: {code}"), NoteStyle::Bad),
    }
}

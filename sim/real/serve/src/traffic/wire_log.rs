//! Lists the traffic of a real client's process as it crossed the wire.

use std::collections::BTreeSet;

use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_log::{
    ClosingEnd, ConnectionEvent, DialOutcome, OperatorRequest, WireLog, WireRequest,
};
use rebound_sim::valkey::ExternalRequestId;

use super::commands::ClientCommands;
use crate::observer::{ConnectionCloseCause, ConnectionMark, ObservedConnection};

/// Returns the log of the process of `client`, or else of all real clients. The requests of
/// `command` are its subject.
pub(super) fn of(
    plan: &Plan,
    all: &ClientCommands,
    client: Option<ClientId>,
    command: Option<u32>,
) -> WireLog {
    let facts = &all.facts;
    let processes = client.map(|client| all.processes_of(client));
    let is_own = |connection: &ObservedConnection| {
        let process = (connection.program, connection.process);
        processes.as_ref().is_none_or(|own| own.contains(&process))
    };
    let subject = client
        .zip(command)
        .and_then(|(id, number)| all.numbered(id, number));
    let subject: BTreeSet<_> = subject
        .iter()
        .flat_map(|command| all.attempts_of(command))
        .collect();

    let mut log = WireLog::default();
    log.disturbed_at = facts.servers.disturbed_at.unwrap_or_default();
    log.recoveries.clone_from(&facts.servers.recoveries);
    log.operator_requests
        .clone_from(&facts.servers.operator_requests);
    let last_opened = facts
        .connections
        .iter()
        .rfind(|connection| is_own(connection));
    let exit = last_opened.and_then(|last| facts.next_exit(last, last.opened_at));
    log.ends_at = exit.unwrap_or(facts.now);

    let mut marks = facts.marks.iter().peekable();
    for id in (0..=facts.texts.next_id().0).map(ExternalRequestId) {
        while let Some((_, at, number, mark)) = marks.next_if(|(before, ..)| *before == id) {
            let connection = facts.connection(*number);
            if is_own(connection)
                && let Some(event) = describe_mark(connection, mark)
            {
                log.push(*at, server_name(plan, connection), *number, event);
            }
        }

        let Some((sent_at, replied_at)) = facts.texts.times(id) else {
            break;
        };
        let number = facts.texts.connection_of(id);
        let connection = facts.connection(number);
        if is_own(connection) {
            let ended_at = replied_at.min(facts.end_of(connection));
            let mut request = describe_request(all, id, connection);
            request.waited_ns = ended_at.since(sent_at).0;
            // The client may have left while the request was on its way.
            request.may_block |= connection.lost_at().is_none()
                && ended_at <= sent_at + facts.healthy_latency(number);
            let attempt = facts.texts.attempt_of(id);
            request.is_subject = attempt.is_some_and(|id| subject.contains(&id));
            log.push_request(sent_at, server_name(plan, connection), number, request);
        } else if facts.texts.key(id).is_none() {
            let WireRequest { request, reply, .. } = describe_request(all, id, connection);
            log.operator_requests.push(OperatorRequest {
                at_ns: sent_at.0,
                server: server_name(plan, connection),
                request,
                reply,
            });
        }
    }
    log
}

fn server_name(plan: &Plan, connection: &ObservedConnection) -> String {
    match (plan.sentinel_listening(connection.address), connection.node) {
        (Some(sentinel), _) => plan.names().sentinel(sentinel),
        (None, Some(node)) => plan.node_name(node).to_owned(),
        (None, None) => plan.names().address(connection.address),
    }
}

fn describe_mark(
    connection: &ObservedConnection,
    mark: &ConnectionMark,
) -> Option<ConnectionEvent> {
    let is_connected = connection.connected_at.is_some();
    Some(match mark {
        ConnectionMark::Dial if is_connected => ConnectionEvent::Dial(DialOutcome::Connected),
        ConnectionMark::Dial => {
            ConnectionEvent::Dial(connection.failure.map_or(DialOutcome::Pending, Into::into))
        }
        ConnectionMark::Push(text) => ConnectionEvent::Push(text.clone()),
        ConnectionMark::Close(cause) => ConnectionEvent::Close(match cause {
            ConnectionCloseCause::Client if is_connected => ClosingEnd::Client,
            ConnectionCloseCause::Server if is_connected => ClosingEnd::Server,
            ConnectionCloseCause::Client
            | ConnectionCloseCause::Server
            | ConnectionCloseCause::End => return None,
        }),
    })
}

fn describe_request(
    all: &ClientCommands,
    id: ExternalRequestId,
    connection: &ObservedConnection,
) -> WireRequest {
    let facts = &all.facts;
    let reply = facts.texts.reply(id).map(|text| {
        if facts.nested_errors.contains(&id) {
            format!("{}{text}", WireRequest::NESTED_ERROR)
        } else {
            text.to_owned()
        }
    });

    // A pop may rightly wait until its timeout.
    let attempt = facts.texts.attempt_of(id);
    let is_patient_pop = attempt.is_some_and(|id| {
        let is_overdue = facts.delays.contains_key(&id)
            || (reply.is_none() && facts.end_of(connection) > connection.held_until);
        facts.attempt(id).kind.is_blocking_pop() && !is_overdue
    });
    WireRequest {
        request: facts.texts.request(id).unwrap_or_default().to_owned(),
        reply,
        has_key: facts.texts.key(id).is_some(),
        may_block: is_patient_pop,
        ..WireRequest::default()
    }
}

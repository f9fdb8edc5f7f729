//! The `error-surfaced` check: an error caused by the failover reached an application.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::check::observed::{ObservedRun, SurfacedError, waited_until};
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, CommandOutcome};
use rebound_diagnosis::diagnosis::deciding::DecidingFact;
use rebound_diagnosis::diagnosis::owners::FailureKind;
use rebound_diagnosis::state::service::Demand;
use rebound_diagnosis::words::{Wording, count};
use rebound_engine::Time;
use rebound_scenario::results::{FindingDetail, Owner};
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::{CommandKind, ErrorKind, NodeId};

/// The occurrences of one error code that have one owner.
#[derive(Clone, Debug)]
struct ErrorCount {
    code: &'static str,
    /// The code that they all had on the wire. `code` is `ERR` for any that the model lacks.
    wire_code: Option<String>,
    owner: Owner,
    /// The clause that describes the first one.
    description: String,
    count: u64,
    first: (Time, (ClientId, u32, CommandKind)),
    /// The node that sent the first one, if it was a reply.
    node: Option<NodeId>,
    /// The stall or the refusal behind the first one.
    fact: Option<DecidingFact>,
    last_at: Time,
    is_stand_in: bool,
}

pub(super) struct ErrorSurfacedCheck {
    plan: Arc<Plan>,
    kinds: Vec<ErrorCount>,
    /// The time of each client's first failure since the deployment last changed.
    noticed: BTreeMap<Demand, Option<Time>>,
}

impl Check for ErrorSurfacedCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Ended]);

    fn new(plan: &Arc<Plan>) -> ErrorSurfacedCheck {
        ErrorSurfacedCheck {
            plan: Arc::clone(plan),
            kinds: Vec::new(),
            noticed: BTreeMap::new(),
        }
    }

    #[inline]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        if let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                kind,
                outcome,
                ..
            },
        ) = *event
            && outcome != CommandOutcome::Served
            && let Some(request) = state.failed_request(now, event)
            && ObservedRun::of(&self.plan).is_none_or(|run| !run.commands.reports_calls(client))
        {
            let error = SurfacedError {
                command: (client, command, kind),
                request,
                outcome: Some(outcome),
                message: None,
                is_stand_in: false,
            };
            self.add(&error, state, findings);
        }
    }

    fn end(&mut self, _ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        for error in ObservedRun::of(&state.plan)
            .iter()
            .flat_map(|run| &run.failed_calls)
        {
            self.add(error, state, findings);
        }

        for kind in &self.kinds {
            let (at, command) = kind.first;
            let cause = Cause::Error(kind.code);
            findings.add_owned(cause, kind.owner, || {
                RawFinding::of_command(cause, at, command, self.summarize(kind))
                    .without_command_if(kind.is_stand_in)
                    .about_node(kind.node)
                    .during(at, kind.last_at)
                    .with_details(kind.fact.as_ref().map(DecidingFact::detail))
            });
        }
    }
}

impl ErrorSurfacedCheck {
    /// Returns the sentence that counts the errors of `kind` and describes the first.
    fn summarize(&self, kind: &ErrorCount) -> String {
        // A cluster sends no error of that name, but `MOVED` and `ASK`.
        let is_cluster_redirect =
            self.plan.cluster.is_some() && CommandOutcome::Redirect.code() == Some(kind.code);
        let noun = match kind.code {
            Cause::FAILED_CALL => "failed call".to_owned(),
            _ if is_cluster_redirect => "redirect error".to_owned(),
            _ => kind
                .wire_code
                .as_ref()
                .map_or("error".to_owned(), |code| format!("{code} error")),
        };

        // Errors with one code but different owners are separate findings, and need telling apart.
        let is_shared = self
            .kinds
            .iter()
            .any(|other| other.code == kind.code && other.owner != kind.owner);
        let which = match kind.owner {
            Owner::Client if is_shared => "avoidable ",
            Owner::Unknown if is_shared => "possibly avoidable ",
            Owner::Scenario if is_shared => "unavoidable ",
            Owner::Client | Owner::Scenario | Owner::Servers | Owner::Unknown => "",
        };

        let mut summary = match kind.count {
            1 => format!("The only {which}{noun}: {}.", kind.description),
            count => format!(
                "The first of {} {which}{noun}s: {}.",
                grouped(count),
                kind.description
            ),
        };

        if !kind.is_stand_in {
            let (_, (client, number, _)) = kind.first;
            summary += &Wording(&self.plan).observed_hops(self.plan.observed_hops(client, number));
        }

        // The summary has already quoted a refusal that the application got. The one at `maxclients`
        // has the code of any error, so it is named all the same.
        let is_news = |fact: &&DecidingFact| {
            !matches!(fact.detail(), FindingDetail::Refusal(_, error)
                if error != ErrorKind::MaxClients && error.code() == kind.code)
        };
        match kind.fact.as_ref().filter(is_news) {
            Some(fact) => format!("{summary} {}", Wording(&self.plan).deciding_fact(fact)),
            None => summary,
        }
    }

    /// Counts `error` with the others of its code and owner, unless it is to be ignored.
    #[cold]
    fn add(&mut self, error: &SurfacedError, state: &CheckState, findings: &mut Findings) {
        let request = &error.request;
        let at = request.period.end;
        let code = error
            .outcome
            .and_then(|outcome| outcome.code())
            .unwrap_or(Cause::FAILED_CALL);

        // An application that uses one key as two types gets these with or without a failover.
        let is_application_error = matches!(
            error.outcome,
            Some(CommandOutcome::Error(
                ErrorKind::WrongType | ErrorKind::NotHyperLogLog
            ))
        );
        let ignore = &self.plan.checks.error_surfaced.ignore;
        if is_application_error || ignore.iter().any(|ignored| ignored == code) {
            return;
        }
        findings.mark_affected(Cause::Error(code), error.command.0);

        let mut wait = request.clone();
        // A call that a program has reported (it has a `message`) shows how long its caller really
        // waited. For any other request, the wait ends once the client is served again.
        if error.message.is_none() {
            wait.period.end = waited_until(&self.plan, error.command.0, error.command.1, at);
        }
        let owner = state
            .service
            .owner_of_error(&wait, self.noticed.entry(request.demand).or_default());

        let wire_code = recorded_reply(&self.plan, error)
            .and_then(|reply| reply.split(' ').next())
            .unwrap_or(code);

        if let Some(kind) = self
            .kinds
            .iter_mut()
            .find(|kind| kind.code == code && kind.owner == owner)
        {
            // The finding names the code on the wire only if all of its errors share it.
            if kind.wire_code.as_deref() != Some(wire_code) {
                kind.wire_code = None;
            }
            kind.count += 1;
            kind.last_at = at;
            return;
        }

        let node = if request.kind == FailureKind::Unanswered {
            None
        } else {
            request.node
        };
        let host = self.plan.client_host(error.command.0);
        self.kinds.push(ErrorCount {
            code,
            wire_code: Some(wire_code.to_owned()),
            owner,
            description: self.describe(error, node),
            count: 1,
            first: (at, error.command),
            node,
            fact: state.service.deciding_fact(Some(host), &wait.period),
            last_at: at,
            is_stand_in: error.is_stand_in,
        });
    }

    /// Says what the application got, as the end of a sentence.
    fn describe(&self, error: &SurfacedError, node: Option<NodeId>) -> String {
        let (client, number, _) = error.command;
        let hops = self.plan.observed_hops(client, number);
        let what = match (&error.message, error.outcome) {
            (Some(message), _) => return format!("the caller got \"{message}\""),
            (None, Some(CommandOutcome::Error(kind))) => {
                let reply = recorded_reply(&self.plan, error);
                &format!("\"{}\"", reply.unwrap_or(&kind.text()[1..]))
            }
            (None, Some(CommandOutcome::Redirect)) if !hops.is_empty() => "another redirect",
            (None, Some(CommandOutcome::Redirect)) => "an unfollowed redirect",
            (None, Some(CommandOutcome::TimedOut)) => "no reply in time",
            (None, Some(CommandOutcome::Disconnected)) => "a connection error",
            (None, Some(CommandOutcome::Unreachable)) => "no connection",
            (None, Some(CommandOutcome::Served) | None) => "an error",
        };

        let from = node.map_or(String::new(), |node| {
            format!(" from {}", self.plan.quoted_node(node))
        });
        if !self.plan.is_external(client) {
            return format!("the application got {what}{from}");
        }

        // The wire does not show what a real library has told its caller.
        let clients = self.plan.visit.as_ref();
        if clients.is_some_and(|clients| clients.is_broadcast_part(client, number)) {
            format!("the client got {what}{from}, and did not send the request to that shard again")
        } else if hops.is_empty()
            && clients.is_some_and(|clients| clients.is_followed_by_identical(client, number))
        {
            format!(
                "the client got {what}{from}. Its next identical request may be a resend or a new command"
            )
        } else if hops.is_empty() {
            format!("the client got {what}{from}, and did not send the request again")
        } else {
            let redirects = count(hops.len() as u64, "redirect");
            format!(
                "the client resent the request after {redirects}, then got {what}{from}, and gave up"
            )
        }
    }
}

/// Returns the text that a real client received, if the error is of no kind that the model names.
fn recorded_reply<'a>(plan: &'a Plan, error: &SurfacedError) -> Option<&'a str> {
    if error.outcome != Some(CommandOutcome::Error(ErrorKind::Other)) {
        return None;
    }
    let (client, number, _) = error.command;
    plan.visit.as_ref()?.command_error(client, number)
}

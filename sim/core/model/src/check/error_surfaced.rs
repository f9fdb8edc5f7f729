//! The `error-surfaced` check: an error caused by the failover reached an application.

use std::collections::BTreeMap;

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::check::observed::{ObservedRun, SurfacedError, waited_until};
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, CommandOutcome};
use rebound_diagnosis::diagnosis::deciding::DecidingFact;
use rebound_diagnosis::diagnosis::owners::{FailureKind, UnservedRequest};
use rebound_diagnosis::state::service::Demand;
use rebound_diagnosis::words::{Wording, count};
use rebound_engine::Time;
use rebound_scenario::results::{FindingDetail, Harm, HarmfulOutage, Owner, ReadOrWrite};
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::{CommandKind, ErrorKind, NodeId, Reply};

/// The occurrences of one error code that have one owner.
#[derive(Clone, Debug)]
struct ErrorCount {
    code: &'static str,
    owner: Owner,
    count: u64,
    first: ErrorExample,
    last_at: Time,
    /// The last one of each client.
    last_of_client: BTreeMap<ClientId, SurfacedError>,
}

/// The error by which a finding describes all that are like it.
#[derive(Clone, Debug)]
struct ErrorExample {
    at: Time,
    command: (ClientId, u32, CommandKind),
    /// The clause that describes it.
    description: String,
    /// The node that sent it, if it was a reply.
    node: Option<NodeId>,
    /// The stall or the refusal behind it.
    fact: Option<DecidingFact>,
    is_stand_in: bool,
}

impl ErrorCount {
    /// Returns an error of a client that never recovered, unless the first error is such a one.
    /// The finding is then behind that harm, so its command must have suffered it.
    fn error_without_recovery(&self, outages: &[HarmfulOutage]) -> Option<&SurfacedError> {
        let endless = outages
            .iter()
            .filter(|outage| outage.harm == Harm::NoRecovery);
        let is_part = |outage: &HarmfulOutage, (client, _, kind), at| {
            outage.includes(client, ReadOrWrite::of(kind), at)
        };

        let first = &self.first;
        if endless
            .clone()
            .any(|outage| is_part(outage, first.command, first.at))
        {
            return None;
        }
        endless.into_iter().find_map(|outage| {
            let last = self.last_of_client.get(&outage.client)?;
            is_part(outage, last.command, last.request.period.end).then_some(last)
        })
    }
}

#[derive(Default)]
pub(super) struct ErrorSurfacedCheck {
    kinds: Vec<ErrorCount>,
    /// The time of each client's first failure since the deployment last changed.
    noticed: BTreeMap<Demand, Option<Time>>,
}

impl Check for ErrorSurfacedCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Ended]);

    #[inline(always)]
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
            && ObservedRun::of(&state.plan).is_none_or(|run| !run.commands.reports_calls(client))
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
            let cause = Cause::Error(kind.code);
            findings.add_owned(cause, kind.owner, || {
                let later = kind.error_without_recovery(&state.harmful_outages);
                let later = later.map(|error| example(error, state));
                let example = later.as_ref().unwrap_or(&kind.first);
                let why = self.summarize(&state.plan, kind, example, later.is_none());

                RawFinding::of_command(cause, example.at, example.command, why)
                    .without_command_if(example.is_stand_in)
                    .about_node(example.node)
                    .during(kind.first.at, kind.last_at)
                    .with_details(example.fact.as_ref().map(DecidingFact::detail))
            });
        }
    }
}

impl ErrorSurfacedCheck {
    /// Returns the sentence that counts the errors of `kind` and describes one of them.
    fn summarize(
        &self,
        plan: &Plan,
        kind: &ErrorCount,
        example: &ErrorExample,
        is_first: bool,
    ) -> String {
        let is_real = plan.is_external(example.command.0);

        // A cluster sends no error of that name, but `MOVED` and `ASK`.
        let is_cluster_redirect =
            plan.cluster.is_some() && CommandOutcome::Redirect.code() == Some(kind.code);
        let noun = match kind.code {
            Cause::FAILED_CALL => "failed call".to_owned(),
            _ if is_cluster_redirect => "redirect error".to_owned(),
            // That code stands for any error that the model lacks.
            "ERR" if is_real => "error".to_owned(),
            code => format!("{code} error"),
        };

        // Errors with one code but different owners are separate findings, and need telling apart.
        let is_shared = self
            .kinds
            .iter()
            .any(|other| other.code == kind.code && other.owner != kind.owner);
        let which = match kind.owner {
            Owner::Servers if is_shared => "server-caused ",
            Owner::Client if is_shared => "avoidable ",
            Owner::Unknown if is_shared => "possibly avoidable ",
            Owner::Scenario if is_shared => "unavoidable ",
            Owner::Client | Owner::Scenario | Owner::Servers | Owner::Unknown => "",
        };

        let position = if is_first { "The first" } else { "One" };
        let mut summary = match kind.count {
            // The exchange counts each error by its text, whoever owns it.
            _ if is_real && (is_shared || kind.code == "ERR") => {
                format!("{position} {which}{noun}: {}.", example.description)
            }
            1 => format!("The only {which}{noun}: {}.", example.description),
            count => format!(
                "{position} of {} {which}{noun}s: {}.",
                grouped(count),
                example.description
            ),
        };

        if !example.is_stand_in {
            let (client, number, _) = example.command;
            summary += &Wording(plan).observed_hops(plan.observed_hops(client, number));
        }

        // The summary has already quoted a refusal that the application got. The one at `maxclients`
        // has the code of any error, so it is named all the same.
        let is_news = |fact: &&DecidingFact| {
            !matches!(fact.detail(), FindingDetail::Refusal(_, error)
                if error != ErrorKind::MaxClients && error.code() == kind.code)
        };
        match example.fact.as_ref().filter(is_news) {
            Some(fact) => format!("{summary} {}", Wording(plan).deciding_fact(fact)),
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
        let ignore = &state.plan.checks.error_surfaced.ignore;
        if is_application_error || ignore.iter().any(|ignored| ignored == code) {
            return;
        }
        findings.mark_affected(Cause::Error(code), error.command.0);

        let wait = wait_of(&state.plan, error);
        let noticed = self.noticed.entry(request.demand).or_default();
        let of_error = state.service.owner_of_error(&wait, noticed);
        let of_bounce = state.owner_if_bouncing(error.command.1, request);
        let owner = of_bounce.unwrap_or(of_error);

        if let Some(kind) = self
            .kinds
            .iter_mut()
            .find(|kind| kind.code == code && kind.owner == owner)
        {
            kind.count += 1;
            kind.last_at = at;
            kind.last_of_client.insert(error.command.0, error.clone());
            return;
        }

        self.kinds.push(ErrorCount {
            code,
            owner,
            count: 1,
            first: example(error, state),
            last_at: at,
            last_of_client: BTreeMap::new(),
        });
    }
}

fn example(error: &SurfacedError, state: &CheckState) -> ErrorExample {
    let request = &error.request;
    let node = if request.kind == FailureKind::Unanswered {
        None
    } else {
        request.node
    };
    let host = state.plan.client_host(error.command.0);
    let wait = wait_of(&state.plan, error).period;

    ErrorExample {
        at: request.period.end,
        command: error.command,
        description: describe(state, error, node),
        node,
        fact: state.service.deciding_fact(Some(host), &wait),
        is_stand_in: error.is_stand_in,
    }
}

/// Returns the request of `error`, with the period for which its caller waited.
fn wait_of(plan: &Plan, error: &SurfacedError) -> UnservedRequest {
    let (client, number, _) = error.command;
    let mut wait = error.request.clone();
    // A call that a program has reported (it has a `message`) shows how long its caller really
    // waited. For any other request, the wait ends once the client is served again.
    if error.message.is_none() {
        wait.period.end = waited_until(plan, client, number, wait.period.end);
    }
    wait
}

/// Says what the application got, as the end of a sentence.
fn describe(state: &CheckState, error: &SurfacedError, node: Option<NodeId>) -> String {
    let plan = &*state.plan;
    let (client, number, _) = error.command;
    let hops = plan.observed_hops(client, number);
    let what = match (&error.message, error.outcome) {
        (Some(message), _) => return format!("the caller got \"{message}\""),
        (None, Some(CommandOutcome::Error(kind))) => {
            let clients = plan.visit.as_ref();
            let recorded = clients.and_then(|all| all.command_error(client, number));
            let of_server = state.service.error_texts.get(Reply::Error(kind));
            let reply = recorded.or(of_server.map(|text| &text[1..]));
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
        format!(" from {}", plan.quoted_node(node))
    });
    if !plan.is_external(client) {
        return format!("the application got {what}{from}");
    }

    // The wire does not show what a real library has told its caller.
    let clients = plan.visit.as_ref();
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

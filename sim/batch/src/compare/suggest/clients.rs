//! Candidate changes to the parameters of modelled clients.

use rebound_engine::Duration;
use rebound_sim::client::{ErrorAction, Policy, SelfRedirectAction};
use rebound_sim::scenario::Plan;

use super::change::CandidateChange;

/// Returns the changes that apply to the clients of `plan`.
pub(super) fn candidate_changes(plan: &Plan, has_errors: bool) -> Vec<CandidateChange> {
    let mut all = client_timeouts(plan, has_errors);
    all.extend(client_discovery(plan));
    all
}

/// Returns the change that shortens a phase of an outage which `governing` governs, if there is one.
pub(super) fn for_phase(plan: &Plan, governing: &str) -> Option<CandidateChange> {
    let mut all = candidate_changes(plan, false);
    all.extend(client_setting(
        plan,
        "sentinel.on_switch=0s",
        |policy| {
            policy
                .sentinel
                .as_ref()
                .is_some_and(|sentinel| sentinel.on_switch.is_none())
        },
        (
            "Make clients subscribe to +switch-master, and leave the old primary at once.",
            "Not every library can. Each client keeps a connection to a Sentinel.",
        ),
    ));
    all.extend(client_setting(
        plan,
        "cluster.own_address=reconnect",
        |policy| {
            (policy.cluster.as_ref())
                .is_some_and(|cluster| cluster.own_address == SelfRedirectAction::Resend)
        },
        (
            "Make clients reconnect when a node redirects them to the address that they used.",
            "Not every library can. Each such redirect costs a lookup and a connection.",
        ),
    ));
    all.extend(client_setting(
        plan,
        "on_readonly=leave",
        |policy| {
            matches!(
                policy.on_readonly,
                ErrorAction::Surface | ErrorAction::Retry { .. }
            )
        },
        (
            "Make clients close a connection that answers READONLY.",
            "That command still fails, and the next one needs a new connection.",
        ),
    ));
    // An override has the form `GROUP:KEY=VALUE` or `KEY=VALUE`.
    let governs = |text: &String| {
        let key = text.rsplit_once('=').map_or("", |(key, _)| key);
        (key.rsplit(':').next()).is_some_and(|key| key.starts_with(governing))
    };
    all.into_iter()
        .find(|candidate| candidate.change.overrides.iter().any(governs))
}

/// Returns the change that applies `text` to the client groups whose policy `needs` it.
fn client_setting(
    plan: &Plan,
    text: &str,
    needs: impl Fn(&Policy) -> bool,
    (description, cost): (&str, &str),
) -> Option<CandidateChange> {
    let groups = plan
        .modelled_groups()
        .iter()
        .filter(|group| needs(&group.policy));
    let overrides: Vec<String> = groups
        .map(|group| format!("{}:{text}", group.name))
        .collect();
    (!overrides.is_empty())
        .then(|| CandidateChange::of_settings(text, overrides, description, cost))
}

fn client_timeouts(plan: &Plan, has_errors: bool) -> Vec<CandidateChange> {
    let second = Duration::secs(1);
    let all = [
        client_setting(
            plan,
            "command_timeout=2s",
            |policy| {
                policy
                    .command_timeout
                    .is_none_or(|timeout| timeout > Duration::secs(5))
            },
            (
                "Make clients give up sooner on a node that does not answer.",
                "A slow or paused command fails, or is sent again and may run twice.",
            ),
        ),
        client_setting(
            plan,
            "command_timeout=30s",
            |policy| {
                has_errors
                    && policy
                        .command_timeout
                        .is_some_and(|timeout| timeout <= Duration::secs(5))
            },
            (
                "Make clients wait longer for a reply.",
                "Requests pile up in the application while a node does not answer.",
            ),
        ),
        client_setting(
            plan,
            "dial_timeout=1s",
            |policy| policy.dial_timeout > Duration::secs(2),
            (
                "Make clients give up sooner on a connection attempt.",
                "One lost SYN fails the attempt.",
            ),
        ),
        client_setting(
            plan,
            "dial_backoff.high=1s",
            |policy| policy.dial_backoff.high > second,
            (
                "Limit the clients' delay between connection attempts.",
                "A node that is down receives more connection attempts.",
            ),
        ),
        client_setting(
            plan,
            "retry_budget.retries=20",
            |policy| {
                has_errors
                    && policy
                        .retry_budget
                        .is_some_and(|budget| budget.retries < 10)
            },
            (
                "Make clients retry a command more often.",
                "Commands take longer to fail, and a write that is sent again may run twice.",
            ),
        ),
    ];
    all.into_iter().flatten().collect()
}

fn client_discovery(plan: &Plan) -> Vec<CandidateChange> {
    let is_rare = |interval: Duration| interval > Duration::secs(2);
    let mut all = Vec::from_iter(client_setting(
        plan,
        "cluster.every=2s",
        |policy| {
            plan.cluster.is_some()
                && policy
                    .cluster
                    .as_ref()
                    .is_some_and(|cluster| cluster.every.is_none_or(is_rare))
        },
        (
            "Make clients refresh the cluster's topology periodically.",
            "Every client sends CLUSTER SLOTS at that interval, also while nothing changes.",
        ),
    ));
    all.extend(client_setting(
        plan,
        "refresh=2s",
        |policy| policy.refresh.is_some_and(is_rare),
        (
            "Make clients check their node's role more often.",
            "Every client sends ROLE at that interval, also while nothing changes.",
        ),
    ));
    let groups = plan.modelled_groups().iter().enumerate();
    let unaware =
        groups.filter(|(_, group)| plan.sentinel.is_some() && group.policy.sentinel.is_none());
    let presets = unaware.filter_map(|(index, group)| {
        let policy = plan.written_policy(index);
        let name = format!(
            "{}-sentinel",
            policy.as_str().or(policy["preset"].as_str())?
        );
        rebound_sim::client::preset(&name).map(|_| format!("{}:preset={name}", group.name))
    });
    let overrides: Vec<String> = presets.collect();
    if !overrides.is_empty() {
        all.push(CandidateChange::of_settings(
            "connect through Sentinel",
            overrides,
            "Make clients ask the Sentinels for the primary.",
            "Clients must be able to reach the Sentinels.",
        ));
    }
    all
}

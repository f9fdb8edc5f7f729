//! Lists the settings of a modelled client library, with the origin of each value.

use rebound_engine::Duration;
use serde_json::Value;

use super::{Citation, ClientLibraryPreset, preset};
use crate::policy::{
    Backoff, ConnectBackoffScope, InitialTargetNode, InternalQueryConnMode, Policy, RedirectAction,
    RedirectConnectionMode, RefreshPolicy, RetryTarget, RetryableCommands, SentinelQueryOrder,
    SubscribeReplyPolicy, SurfacedRedirectHandling,
};

/// A parameter of a preset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PresetParameter {
    /// The field of the policy, with a dotted name if nested (`cluster.every`).
    pub name: String,
    /// The value, in scenario syntax.
    pub value: Value,
    /// The provenance of the value.
    pub origin: ParameterOrigin,
}

/// The provenance of a parameter's value.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ParameterOrigin {
    /// Read at this place: a file and lines in the library's source, or a document.
    Read(&'static str),
    /// Not looked up. The value is the neutral client's, or a guess.
    NotLookedUp,
    /// Chosen freely, because the client is hypothetical.
    Chosen,
    /// Without effect: the feature is off, or other parameters make it irrelevant.
    Idle,
}

impl ClientLibraryPreset {
    /// Returns the parameters with their values and provenance.
    ///
    /// # Panics
    /// Never: a policy always serialises to an object.
    pub fn parameters(&self) -> Vec<PresetParameter> {
        let policy = self.policy();
        let Ok(Value::Object(mut fields)) = serde_json::to_value(&policy) else {
            unreachable!("a policy is an object");
        };
        let inner: Vec<(String, Value)> = ["cluster", "sentinel"]
            .into_iter()
            .flat_map(|part| {
                let inner = match fields.get(part) {
                    Some(Value::Object(inner)) => inner.clone(),
                    Some(_) | None => return Vec::new(),
                };
                fields.remove(part);
                let named = inner.into_iter();
                named
                    .map(|(name, value)| (format!("{part}.{name}"), value))
                    .collect()
            })
            .collect();
        let parameter = |(name, value): (String, Value)| PresetParameter {
            origin: self.parameter_origin(&policy, &name),
            name,
            value,
        };
        fields.into_iter().chain(inner).map(parameter).collect()
    }

    /// Returns the names of the parameters that were not looked up.
    pub fn not_looked_up(&self) -> Vec<String> {
        let parameters = self.parameters().into_iter();
        parameters
            .filter(|parameter| parameter.origin == ParameterOrigin::NotLookedUp)
            .map(|parameter| parameter.name)
            .collect()
    }

    fn parameter_origin(&self, policy: &Policy, name: &str) -> ParameterOrigin {
        for citation in self.read {
            if let Citation::At(place, parameters) = citation
                && parameters.split(' ').any(|parameter| parameter == name)
            {
                return ParameterOrigin::Read(place);
            }
        }
        if is_off(policy, name) || is_idle(policy, name) {
            return ParameterOrigin::Idle;
        }

        for citation in self.read {
            match citation {
                Citation::At(..) => {}
                Citation::OthersAt(place) => return ParameterOrigin::Read(place),
                Citation::SamePlacesAs(relative) => {
                    let relative = preset(relative).expect("a test checks each citation");
                    return relative.parameter_origin(policy, name);
                }
            }
        }
        match self.release {
            Some(_) => ParameterOrigin::NotLookedUp,
            None => ParameterOrigin::Chosen,
        }
    }
}

/// Returns true if the parameter's feature is off. No library supports epochs.
fn is_off(policy: &Policy, name: &str) -> bool {
    let cluster = policy.cluster.as_ref();
    let sentinel = policy.sentinel.as_ref();
    match name {
        "sentinel.close_replica" => sentinel.is_some_and(|sentinel| !sentinel.close_replica),
        "sentinel.order" => {
            sentinel.is_some_and(|sentinel| sentinel.order == SentinelQueryOrder::UntilNamed)
        }
        "sentinel.redial" => sentinel.is_some_and(|sentinel| !sentinel.redial),
        "cluster.moved_promotes" => cluster.is_some_and(|cluster| !cluster.moved_promotes),
        "cluster.ask_timeout" => cluster.is_some_and(|cluster| cluster.ask_timeout.is_none()),
        "sentinel.fails_waiting" => sentinel.is_some_and(|sentinel| !sentinel.fails_waiting),
        "sentinel.checks_nodes" => sentinel.is_some_and(|sentinel| !sentinel.checks_nodes),
        "sentinel.waits_forever" => sentinel.is_some_and(|sentinel| !sentinel.waits_forever),
        "cluster.ask_others" => cluster.is_some_and(|cluster| cluster.ask_others == 0),
        "cluster.ask_at_start" => cluster.is_some_and(|cluster| cluster.ask_at_start == 0),
        "cluster.refresh_cost" => {
            cluster.is_some_and(|cluster| cluster.refresh_cost == Duration::ZERO)
        }
        "cluster.subscriptions" => {
            cluster.is_some_and(|cluster| cluster.subscriptions == SubscribeReplyPolicy::Checked)
        }
        "application" => policy.application == SurfacedRedirectHandling::GiveUp,
        "dial_breaker" => policy.dial_breaker.is_none(),
        "dial_round" => policy.dial_round.is_none(),
        "subscriber_redial" => policy.subscriber_redial.is_none(),
        "ask_over" => policy.ask_over == InternalQueryConnMode::Shared,
        "bounce_guard" => policy.bounce_guard.is_none(),
        "epochs" => true,
        "keepalive" => policy.keepalive.is_none(),
        "max_transaction_redirects" => policy.max_transaction_redirects.is_none(),
        "on_loading" => policy.on_loading.is_none(),
        "on_masterdown" => policy.on_masterdown.is_none(),
        "on_tryagain" => policy.on_tryagain.is_none() || cluster.is_some(),
        "refresh" => policy.refresh.is_none(),
        "resend_delay" => policy.resend_delay == Backoff::NONE,
        "retry_budget" => policy.retry_budget.is_none(),
        "retry_commands" => policy.retry_commands == RetryableCommands::All,
        "dial_schedule" => policy.dial_schedule == ConnectBackoffScope::PerCommand,
        "cluster.retry_at" => cluster.is_some_and(|cluster| cluster.retry_at == RetryTarget::Owner),
        "same_node_only" => !policy.same_node_only,
        "stale_filter" => !policy.stale_filter,
        _ => false,
    }
}

/// Returns true if other parameters make this one irrelevant.
fn is_idle(policy: &Policy, name: &str) -> bool {
    /// Parameters that apply only to redirects.
    const REDIRECTS: &[&str] = &[
        "redirect",
        "follow_transactions",
        "follow_pipelines",
        "max_redirects",
        "max_transaction_redirects",
        "redirect_deadline",
        "redirect_delay",
        "bounce_guard",
        "epochs",
        "scope",
        "reach",
        "linger",
        "stale_filter",
        "same_node_only",
        "batch",
        "application",
    ];
    /// Parameters that are fixed in a cluster, or replaced by a cluster parameter.
    const CLUSTERS: &[&str] = &[
        "capa",
        "epochs",
        "scope",
        "reach",
        "batch",
        "stale_filter",
        "same_node_only",
        "on_disconnect",
        "refresh",
    ];
    /// Parameters that apply only if the library follows redirects.
    const FOLLOWING: &[&str] = &[
        "follow_transactions",
        "follow_pipelines",
        "max_redirects",
        "redirect_delay",
        "batch",
    ];
    /// Parameters that apply only to a client with a slot map.
    const SLOT_MAP: &[&str] = &["cluster.ask", "cluster.moved_corrects", "cluster.read_from"];

    let is_idle_in_mode = match &policy.cluster {
        Some(cluster) => {
            let lacks_slot_map = cluster.send_to == InitialTargetNode::PresentNode;
            let ignores_trouble = cluster.on_trouble == RefreshPolicy::Never;
            CLUSTERS.contains(&name)
                || (lacks_slot_map && SLOT_MAP.contains(&name))
                || (ignores_trouble && name == "cluster.trouble")
        }
        None => name == "cluster" || (!policy.capa && REDIRECTS.contains(&name)),
    };
    let surfaces_redirects = policy.redirect == RedirectAction::Surface;
    if is_idle_in_mode || (surfaces_redirects && FOLLOWING.contains(&name)) {
        return true;
    }

    match name {
        "sentinel" => true,
        "application" => {
            policy.redirect == RedirectAction::Follow
                && policy.follow_transactions
                && policy.follow_pipelines
        }
        "on_timeout" => policy.command_timeout.is_none(),
        "refresh_delay" => policy.refresh.is_none(),
        "linger" => policy.reach == RedirectConnectionMode::Warm && policy.cluster.is_none(),
        "dial_backoff" => policy.dial_attempts == Some(1),
        _ => false,
    }
}

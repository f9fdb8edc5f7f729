//! Where each parameter of a preset comes from.

use serde_json::Value;

use super::Preset;
use crate::{AskOver, Backoff, Policy, Reach, RedirectAction, SentinelOrder};

/// A parameter of a preset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// The policy's field; one of its parts about clusters and Sentinels as `cluster.every`.
    pub name: String,
    /// Its value, as a scenario would say it.
    pub value: Value,
    /// Where that comes from.
    pub origin: Origin,
}

/// Where a parameter's value comes from.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It was read there: a file and its lines in the library's source, or a document.
    Read(&'static str),
    /// Nobody has looked it up. The value is that of the neutral client, or a guess.
    NotLookedUp,
    /// It was chosen, since there is no such library.
    Chosen,
    /// It changes nothing: it stands for a feature that is off, or other values leave it no effect.
    Idle,
}

impl Preset {
    /// Its parameters by name.
    ///
    /// # Panics
    /// Never: a policy is always an object.
    pub fn parameters(&self) -> Vec<Parameter> {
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
        let parameter = |(name, value): (String, Value)| Parameter {
            origin: self.origin(&policy, &name),
            name,
            value,
        };
        fields.into_iter().chain(inner).map(parameter).collect()
    }

    /// The parameters that nobody has looked up.
    pub fn not_looked_up(&self) -> Vec<String> {
        let parameters = self.parameters().into_iter();
        parameters
            .filter(|parameter| parameter.origin == Origin::NotLookedUp)
            .map(|parameter| parameter.name)
            .collect()
    }

    /// Places and what was read there, a parameter each time.
    pub(crate) fn readings(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let lines = self.read.iter().filter_map(|line| line.split_once(": "));
        lines.flat_map(|(place, names)| names.split(' ').map(move |name| (place, name)))
    }

    fn origin(&self, policy: &Policy, name: &str) -> Origin {
        let mut readings = self.readings();
        if let Some((place, _)) = readings.find(|(_, parameter)| *parameter == name) {
            return Origin::Read(place);
        }
        if is_off(policy, name) || is_idle(policy, name) {
            return Origin::Idle;
        }
        match self.release {
            Some(_) => Origin::NotLookedUp,
            None => Origin::Chosen,
        }
    }
}

/// Whether a parameter stands for a feature that is off. Epochs are a remedy that no library knows.
fn is_off(policy: &Policy, name: &str) -> bool {
    let cluster = policy.cluster.as_ref();
    let sentinel = policy.sentinel.as_ref();
    match name {
        "sentinel.close_replica" => sentinel.is_some_and(|sentinel| !sentinel.close_replica),
        "sentinel.order" => {
            sentinel.is_some_and(|sentinel| sentinel.order == SentinelOrder::UntilNamed)
        }
        "sentinel.redial" => sentinel.is_some_and(|sentinel| !sentinel.redial),
        "cluster.moved_promotes" => cluster.is_some_and(|cluster| !cluster.moved_promotes),
        "cluster.ask_timeout" => cluster.is_some_and(|cluster| cluster.ask_timeout.is_none()),
        "ask_over" => policy.ask_over == AskOver::Shared,
        "bounce_guard" => policy.bounce_guard.is_none(),
        "epochs" => true,
        "max_transaction_redirects" => policy.max_transaction_redirects.is_none(),
        "on_loading" => policy.on_loading.is_none(),
        "on_masterdown" => policy.on_masterdown.is_none(),
        "refresh" => policy.refresh.is_none(),
        "resend_delay" => policy.resend_delay == Backoff::NONE,
        "same_node_only" => !policy.same_node_only,
        "stale_filter" => !policy.stale_filter,
        _ => false,
    }
}

/// Whether a parameter changes nothing beside the others.
fn is_idle(policy: &Policy, name: &str) -> bool {
    /// What is about redirects.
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
    /// What every client of a cluster has alike, or has another parameter for.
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
    let follows_all = policy.redirect == RedirectAction::Follow
        && policy.follow_transactions
        && policy.follow_pipelines;
    match &policy.cluster {
        Some(_) if CLUSTERS.contains(&name) => true,
        None if name == "cluster" => true,
        Some(_) | None if name == "sentinel" => true,
        None if !policy.capa && REDIRECTS.contains(&name) => true,
        Some(_) | None => {
            (name == "application" && follows_all)
                || (name == "refresh_delay" && policy.refresh.is_none())
                || (name == "linger" && policy.reach == Reach::Warm && policy.cluster.is_none())
                || (name == "dial_backoff" && policy.dial_attempts == Some(1))
        }
    }
}

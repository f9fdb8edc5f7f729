//! Compares recorded and replayed raw clients (probes), which follow no redirects: each reply and
//! its timing, the order of Pub/Sub messages, and whether the server closed the connection.

use std::collections::BTreeMap;

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::Time;

use super::commands::reply_came_in_phase;
use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay};
use crate::agreement::not_compared_reason;
use crate::recording::to_millis;
use crate::replay::clients::RecordedRawClient;
use crate::replay::playback::RawClientReplies;

/// The facts that no replay has reproduced yet, as (probe, index of the reply). The index after the
/// last reply stands for the way the connection ended.
pub(super) struct UnmatchedRawReplies {
    /// Each fact's result in the baseline replay.
    open: BTreeMap<(usize, usize), String>,
}

impl UnmatchedRawReplies {
    /// Collects the facts that the baseline replay does not reproduce.
    pub(super) fn new(cx: &CompareContext<'_>) -> UnmatchedRawReplies {
        let mut open = BTreeMap::new();
        for (index, probe) in cx.plan.clients.probes.iter().enumerate() {
            let model = &cx.run.playback.probes[index];
            for fact in 0..count_facts(probe) {
                if !probe_item_agrees(cx, &cx.run, probe, model, fact) {
                    open.insert((index, fact), describe_modelled(probe, model, fact));
                }
            }
        }
        UnmatchedRawReplies { open }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Removes the facts that `run` reproduces.
    pub(super) fn remove_matches(&mut self, cx: &CompareContext<'_>, run: &TimeAlignedReplay) {
        self.open.retain(|(index, fact), _| {
            let probe = &cx.plan.clients.probes[*index];
            !probe_item_agrees(cx, run, probe, &run.playback.probes[*index], *fact)
        });
    }

    /// Returns one observation for each probe, and one for each part of it that was skipped.
    pub(super) fn compared_aspects(self, cx: &CompareContext<'_>) -> Vec<ComparedAspect> {
        let mut observations = Vec::new();
        for (index, probe) in cx.plan.clients.probes.iter().enumerate() {
            let name = cx.plan.servers.name(probe.node);
            let what = format!("{} at {name}: replies", probe.who);
            let mut builder = ConformanceCheckBuilder::new(what.clone());
            builder.compared = count_facts(probe) as u32;
            for ((_, fact), model) in self.open.iter().filter(|((of, _), _)| *of == index) {
                let at = probe.received.get(*fact).or(probe.received.last());
                builder.add_mismatch(
                    at.map_or(probe.opened_at, |received| received.at),
                    describe_recorded(probe, *fact),
                    model.clone(),
                );
            }
            observations.push(builder.finish());
            let skipped = probe.skipped.iter();
            observations.extend(skipped.map(|why| not_compared_reason(what.clone(), why)));
            if let Some(why) = &probe.cut_short {
                observations.push(not_compared_reason(format!("{what}, the rest"), why));
            }
        }
        observations
    }
}

/// Counts the items that a probe received, and the end of its connection if that is compared.
fn count_facts(probe: &RecordedRawClient) -> usize {
    probe.received.len() + usize::from(probe.cut_short.is_none())
}

/// Returns the model's item for the probe's item at index `fact`. Replies and Pub/Sub messages are
/// counted separately, because their interleaving is arbitrary.
fn model_counterpart<'t>(
    probe: &RecordedRawClient,
    model: &'t RawClientReplies,
    fact: usize,
) -> Option<&'t (Time, String, bool)> {
    let answers = probe.received[fact].answers;
    let before = probe.received[..fact].iter();
    let nth = before
        .filter(|received| received.answers == answers)
        .count();
    let mut same = model.received.iter().filter(|(.., kind)| *kind == answers);
    same.nth(nth)
}

fn probe_item_agrees(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    probe: &RecordedRawClient,
    model: &RawClientReplies,
    fact: usize,
) -> bool {
    let Some(received) = probe.received.get(fact) else {
        let whole = model.received.len() == probe.received.len();
        return whole && (probe.closed.is_none() || model.closed.is_some());
    };
    let Some((at, text, _)) = model_counterpart(probe, model, fact) else {
        return false;
    };
    let same = *text == received.text || received.text == "anything";
    same && reply_came_in_phase(cx, run, received.at, *at)
}

fn request_text(probe: &RecordedRawClient, fact: usize) -> &str {
    let before = probe.received[..fact.min(probe.received.len())].iter();
    let nth = before.filter(|received| received.answers).count();
    probe.requests.get(nth).map_or("nothing", |send| &send.text)
}

fn describe_recorded(probe: &RecordedRawClient, fact: usize) -> String {
    match probe.received.get(fact) {
        Some(received) if received.answers => {
            format!("{}: {}", request_text(probe, fact), received.text)
        }
        Some(received) => received.text.clone(),
        None if probe.closed.is_some() => "closed by the server at the end".to_owned(),
        None => format!("{} replies and messages in all", probe.received.len()),
    }
}

fn describe_modelled(probe: &RecordedRawClient, model: &RawClientReplies, fact: usize) -> String {
    if fact >= probe.received.len() {
        let end = model.closed.map_or("open", |_| "closed");
        return format!("{} in all, {end} at the end", model.received.len());
    }
    match model_counterpart(probe, model, fact) {
        Some((at, text, _)) => format!("{text} at {:.1} ms of model time", to_millis(*at)),
        None => "nothing".to_owned(),
    }
}

//! Lists the remedies (proposed server fixes) in the output of `rebound versions`.

use rebound_sim::valkey::{Base, Behaviour, Remedy};
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::{Output, Style};
use crate::render::text::format::{faint, wrap};

/// A change of one rule, which can be added to a version.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RemedyEntry {
    /// The name in `BASE+REMEDY`.
    name: &'static str,
    /// The change that the remedy makes.
    summary: &'static str,
    /// The problems that it fixes.
    cures: &'static str,
    /// Its drawbacks.
    costs: &'static str,
    /// The problems that remain.
    leaves: &'static str,
    /// The issue or pull request that it comes from.
    source: &'static str,
    /// The versions that it can be added to.
    bases: Vec<&'static str>,
    /// Other remedies for the same rule; a behaviour can have only one of them.
    excludes: Vec<&'static str>,
}

impl From<Remedy> for RemedyEntry {
    fn from(remedy: Remedy) -> RemedyEntry {
        let excludes = |other: &Remedy| *other != remedy && other.axis() == remedy.axis();
        RemedyEntry {
            name: remedy.name(),
            summary: remedy.summary(),
            cures: remedy.cures(),
            costs: remedy.costs(),
            leaves: remedy.leaves(),
            source: remedy.source(),
            bases: base_names(remedy),
            excludes: Remedy::ALL
                .into_iter()
                .filter(excludes)
                .map(Remedy::name)
                .collect(),
        }
    }
}

fn base_names(remedy: Remedy) -> Vec<&'static str> {
    Base::ALL
        .into_iter()
        .filter(|base| base.behaviour().compatible_remedies().contains(&remedy))
        .map(Base::name)
        .collect()
}

/// The remedies of `combined`. Each removes a drawback of the other, so their own descriptions are
/// false of the pair.
const COMBINED: [Remedy; 2] = [Remedy::StateCheck, Remedy::PauseFirst];

/// Returns the paragraphs about the remedies of `version`.
pub(super) fn text_of_version(out: &Output, version: &Behaviour) -> String {
    let mut remedies: Vec<Remedy> = version.remedies.iter().collect();
    if !COMBINED.iter().all(|remedy| remedies.contains(remedy)) {
        return text(out, &remedies);
    }

    let mut combined = out.paint(Style::Bold, "state-check with pause-first") + "\n";
    combined += &describe_effects(
        "the bounce in a slow hand-over, without READONLY for writes",
        "reads from a demoted node, which can be stale",
        "bounces outside a failover",
    );

    remedies.retain(|remedy| !COMBINED.contains(remedy));
    if !remedies.is_empty() {
        combined += &format!("\n{}", text(out, &remedies));
    }
    combined
}

fn describe_effects(cures: &str, costs: &str, leaves: &str) -> String {
    [("Cures", cures), ("Costs", costs), ("Leaves", leaves)]
        .map(|(label, words)| wrap(&format!("{label}: {words}"), "  "))
        .concat()
}

/// Returns a paragraph for each remedy.
pub(super) fn text(out: &Output, remedies: &[Remedy]) -> String {
    let mut text = String::new();
    for remedy in remedies.iter().copied() {
        let entry = RemedyEntry::from(remedy);
        if !text.is_empty() {
            text.push('\n');
        }

        let mut heading = format!("{} (on {}", entry.name, entry.bases.join(", "));
        if !entry.excludes.is_empty() {
            heading.push_str(&format!("; not with {}", entry.excludes.join(", ")));
        }
        let heading = wrap(&(heading + ")"), "");
        text.push_str(&out.paint(Style::Bold, entry.name));
        text.push_str(&heading[entry.name.len()..]);
        text.push_str(&wrap(entry.summary, "  "));
        text.push_str(&describe_effects(entry.cures, entry.costs, entry.leaves));
        text.push_str(&faint(out, &format!("Source: {}", entry.source)));
    }
    text
}

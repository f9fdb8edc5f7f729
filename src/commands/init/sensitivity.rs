//! Varies each assumption between its extremes, and finds those on which an answer depends.

use std::collections::BTreeSet;

use itertools::Itertools;
use rebound_import::options::FailoverDrill;
use rebound_import::variation::AssumedRange;
use schemars::JsonSchema;
use serde::Serialize;

use super::harm::{DrillHarm, DrillRun, why_real_servers};
use super::rehearsal::Rehearsal;
use crate::exit::Failure;

/// The time of a cluster's run grows with the square of its size.
const MAX_NODES: usize = 12;
/// The seeds on each of which a variation must differ. Elections alone can move an outage by a second.
const SEEDS: u64 = 2;

/// An assumption that was varied on the model.
#[derive(Clone, Default, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VariedAssumption {
    /// A phrase such as "the boot time".
    pub subject: &'static str,
    /// Its entries in `assumptions`.
    pub assumptions: BTreeSet<String>,
    /// The drills that rest on it, but could not run with another value.
    pub untried_drills: Vec<String>,
    /// The drills that ran with another value.
    pub tried_drills: Vec<String>,
    /// The answers that change. Empty if none does.
    pub changes: Vec<ChangedAnswer>,
}

/// The answer of a drill at one extreme of an assumption.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangedAnswer {
    /// The drill's name.
    drill: String,
    /// The extreme, usually as options of `init`.
    with: String,
    /// The answer at the assumed value.
    assumed: DrillHarm,
    /// The answer at the extreme.
    varied: DrillHarm,
}

impl VariedAssumption {
    /// Describes the most serious change, if there is any.
    pub fn describe(&self) -> Option<String> {
        let worst = self.changes.iter().rev().max_by_key(|change| {
            (
                !change.varied.agrees_on_loss(change.assumed),
                change.varied.loses_old_data,
                change.varied.outage().max(change.assumed.outage()),
            )
        })?;
        let others = self
            .changes
            .iter()
            .map(|change| &change.drill)
            .filter(|drill| **drill != worst.drill)
            .unique()
            .join(", ");
        let others = if others.is_empty() {
            others
        } else {
            format!(" It also changes {others}.")
        };
        Some(format!(
            "The answer depends on {}. As assumed, {} {}. With {}, it {}.{others}",
            self.subject,
            worst.drill,
            worst.assumed.describe(),
            worst.with,
            worst.varied.describe()
        ))
    }
}

/// Returns the answer of `run` on the model, with all of its clients.
fn on_model(run: &DrillRun) -> Result<Option<DrillHarm>, Failure> {
    DrillRun {
        behaviour: run.plan.behaviour,
        ..run.clone()
    }
    .harm(0)
}

/// Returns the entry of `varied` for the subject of `range`, which is added if necessary.
fn entry_for<'a>(
    range: &AssumedRange,
    varied: &'a mut Vec<VariedAssumption>,
) -> &'a mut VariedAssumption {
    let index = varied
        .iter()
        .position(|known| known.subject == range.subject)
        .unwrap_or_else(|| {
            varied.push(VariedAssumption {
                subject: range.subject,
                ..VariedAssumption::default()
            });
            varied.len() - 1
        });
    varied[index].assumptions.insert(range.text.clone());
    &mut varied[index]
}

/// Adds the effects of `ranges` on `drill` to `varied`.
pub fn vary(
    rehearsal: &Rehearsal<'_>,
    drill: FailoverDrill,
    ranges: &[AssumedRange],
    varied: &mut Vec<VariedAssumption>,
) -> Result<(), Failure> {
    let prepare = |variations| {
        rehearsal
            .vary(drill, variations)
            .filter(|run| why_real_servers(&run.plan).is_none())
            .and_then(|run| Some((run.sketch()?, run)))
    };
    let Some((sketch, run)) =
        prepare(&[]).filter(|(sketch, _)| sketch.plan.nodes.len() <= MAX_NODES)
    else {
        for range in ranges.iter().unique_by(|range| range.subject) {
            entry_for(range, varied)
                .untried_drills
                .push(drill.to_string());
        }
        return Ok(());
    };
    let (mut usual, mut assumed) = (Vec::new(), None);
    for range in ranges.iter().unique_by(|range| range.subject) {
        let (mut changes, mut has_result) = (Vec::new(), false);
        'extremes: for extreme in &range.extremes {
            let Some((other_sketch, other)) = prepare(std::slice::from_ref(extreme)) else {
                continue;
            };
            for seed in 0..SEEDS {
                if usual.len() as u64 == seed {
                    usual.push(sketch.harm(seed)?);
                }
                let harm = other_sketch.harm(seed)?.filter(|_| usual[0].is_some());
                has_result |= harm.is_some();
                if !harm.is_some_and(|harm| {
                    usual
                        .iter()
                        .flatten()
                        .all(|usual| harm.differs_from(*usual))
                }) {
                    continue 'extremes;
                }
            }
            if assumed.is_none() {
                assumed = on_model(&run)?;
            }
            let answers = assumed
                .zip(on_model(&other)?)
                .filter(|(assumed, varied)| varied.differs_from(*assumed));
            changes.extend(answers.map(|(assumed, varied)| ChangedAnswer {
                drill: drill.to_string(),
                with: extreme.to_string(),
                assumed,
                varied,
            }));
        }
        let entry = entry_for(range, varied);
        entry.changes.extend(changes);
        if has_result {
            entry.tried_drills.push(drill.to_string());
        } else {
            entry.untried_drills.push(drill.to_string());
        }
    }
    Ok(())
}

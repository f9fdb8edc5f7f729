//! Varies each assumption between its extremes, and finds those on which an answer depends.

use std::collections::BTreeSet;

use itertools::Itertools;
use rebound_batch::Error;
use rebound_import::drill::approximate;
use rebound_import::options::FailoverKind;
use rebound_import::variation::AssumedRange;
use rebound_trial::measure::{Trial, why_real_servers};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::harm::DrillHarm;
use super::rehearsal::{Rehearsal, answer};

/// The time of a cluster's run grows with the square of its size.
pub const MAX_NODES: usize = 12;
/// The seeds on each of which a variation must differ. Elections alone can move an outage by a second.
const SEEDS: u64 = 2;

/// An assumption that was varied on the model.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VariedAssumption {
    /// A phrase such as "the boot time".
    pub subject: String,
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
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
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
                change.varied.measured.loses_old_data,
                change
                    .varied
                    .outage()
                    .worst(change.assumed.outage())
                    .severity(),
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
fn on_model(run: &Trial) -> Result<Option<DrillHarm>, Error> {
    let behaviour = run.plan.behaviour;
    answer(
        &Trial {
            behaviour,
            ..run.clone()
        },
        0,
    )
}

/// Joins the entries of several drills by their subjects, and keeps those that any drill could vary.
pub fn merge(entries: impl Iterator<Item = VariedAssumption>) -> Vec<VariedAssumption> {
    let mut all = Vec::<VariedAssumption>::new();
    for entry in entries {
        let Some(known) = all.iter_mut().find(|it| it.subject == entry.subject) else {
            all.push(entry);
            continue;
        };
        known.assumptions.extend(entry.assumptions);
        known.untried_drills.extend(entry.untried_drills);
        known.tried_drills.extend(entry.tried_drills);
        known.changes.extend(entry.changes);
    }
    all.retain(|entry| !entry.tried_drills.is_empty());
    all
}

/// Returns the effects of `ranges` on `drill`.
pub fn vary(
    rehearsal: &Rehearsal<'_>,
    drill: FailoverKind,
    ranges: &[AssumedRange],
) -> Result<Vec<VariedAssumption>, Error> {
    let ranges = ranges.iter().unique_by(|range| range.subject);
    let mut varied = Vec::from_iter(ranges.clone().map(|range| VariedAssumption {
        subject: range.subject.to_owned(),
        assumptions: [range.text.clone()].into(),
        untried_drills: vec![drill.drill_name().to_owned()],
        ..VariedAssumption::default()
    }));
    let prepare = |variations| {
        rehearsal
            .vary(drill, variations)
            .filter(|run| why_real_servers(&run.plan).is_none())
            .and_then(|run| Some((approximate(&run)?, run)))
    };
    let Some((cheap, run)) = prepare(&[]).filter(|(cheap, _)| cheap.plan.nodes.len() <= MAX_NODES)
    else {
        return Ok(varied);
    };
    let (mut usual, mut assumed) = (Vec::new(), None);
    for (range, entry) in ranges.zip(&mut varied) {
        'extremes: for extreme in &range.extremes {
            let Some((other_cheap, other)) = prepare(std::slice::from_ref(extreme)) else {
                continue;
            };
            for seed in 0..SEEDS {
                if usual.len() as u64 == seed {
                    usual.push(answer(&cheap, seed)?);
                }
                let harm = answer(&other_cheap, seed)?.filter(|_| usual[0].is_some());
                if harm.is_some() {
                    entry.tried_drills.append(&mut entry.untried_drills);
                }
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
            entry
                .changes
                .extend(answers.map(|(assumed, varied)| ChangedAnswer {
                    drill: drill.drill_name().to_owned(),
                    with: extreme.to_string(),
                    assumed,
                    varied,
                }));
        }
    }
    Ok(varied)
}

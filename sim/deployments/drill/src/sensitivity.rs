//! Varies each assumption between its extremes, and finds those on which an answer depends.

use std::collections::BTreeSet;

use itertools::Itertools;
use rebound_batch::memo::Memo;
use rebound_batch::pool::{Pool, ResultOrder};
use rebound_batch::{Error, unless_refused};
use rebound_import::drill::{approximate, with_light_load};
use rebound_import::options::FailoverKind;
use rebound_import::variation::{AssumedRange, AssumedSubject, Variation};
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::{Trial, why_real_servers};
use schemars::JsonSchema;
use serde::Serialize;

use crate::preparation::PreparedDrill;
use crate::rehearsal::Rehearsal;

/// The time of a cluster's run grows with the square of its size.
pub(crate) const MAX_NODES: usize = 12;
/// The seeds on each of which a variation must differ. Elections alone can move an outage by a second.
const SEEDS: u64 = 2;

/// An assumption that was varied.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VariedAssumption {
    /// A phrase such as "the boot time".
    #[schemars(with = "String")]
    pub subject: AssumedSubject,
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
    assumed: FailoverFigures,
    /// The answer at the extreme.
    varied: FailoverFigures,
}

impl VariedAssumption {
    /// Describes the most serious change, if there is any. Beside a table, which has the worst of
    /// several runs, it gives no second figure for the drill as assumed.
    pub fn describe(&self, has_table: bool) -> Option<String> {
        let worst = self.changes.iter().rev().max_by_key(|change| {
            (
                !change.varied.agrees_on_loss(&change.assumed),
                // An assumption that causes a loss in the table matters most to its reader.
                change.assumed.loses_old_data,
                change.varied.loses_old_data,
                change
                    .varied
                    .outage()
                    .worst(change.assumed.outage())
                    .severity(),
            )
        })?;

        let drills = self.changes.iter().map(|change| &change.drill).unique();
        let mut others = drills.filter(|drill| **drill != worst.drill).join(", ");
        if !others.is_empty() {
            others = format!(" It also changes {others}.");
        }

        let drill = &worst.drill;
        let assumed = if has_table {
            String::new()
        } else {
            format!(" As assumed, {drill} {}.", worst.assumed.describe())
        };
        Some(format!(
            "The answer depends on {}.{assumed} With {}, {drill} {}.{others}",
            self.subject.phrase(),
            worst.with,
            worst.varied.describe()
        ))
    }
}

/// Returns the effects of the assumptions on all drills that fit.
pub fn vary_all(
    rehearsal: &Rehearsal<'_>,
    drills: &[PreparedDrill],
) -> Result<Vec<VariedAssumption>, Error> {
    let pool = Pool::new(rehearsal.settings.threads, ResultOrder::OfJobs);
    let entries = pool.map(drills, |(drill, prepared)| match prepared {
        Ok((_, ranges)) => vary(rehearsal, *drill, ranges),
        Err(_) => Ok(Vec::new()),
    })?;
    Ok(merge(entries.into_iter().flatten()))
}

/// Joins the entries of several drills by their subjects, and keeps those that any drill could vary.
fn merge(entries: impl Iterator<Item = VariedAssumption>) -> Vec<VariedAssumption> {
    let mut all = Vec::<VariedAssumption>::new();
    for entry in entries {
        let Some(known) = all.iter_mut().find(|known| known.subject == entry.subject) else {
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
fn vary(
    rehearsal: &Rehearsal<'_>,
    drill: FailoverKind,
    ranges: &[AssumedRange],
) -> Result<Vec<VariedAssumption>, Error> {
    let name = drill.name();
    let runner = VariationRunner {
        rehearsal,
        drill,
        answers: Memo::default(),
    };

    let mut entries = Vec::new();
    for range in ranges.iter().unique_by(|range| range.subject) {
        let mut entry = VariedAssumption {
            subject: range.subject,
            assumptions: [range.text.clone()].into(),
            untried_drills: vec![name.to_owned()],
            tried_drills: Vec::new(),
            changes: Vec::new(),
        };

        for extreme in &range.extremes {
            let Some((assumed, varied)) = runner.compare(extreme)? else {
                continue;
            };
            // The drill counts as tried once any extreme could be compared.
            entry.tried_drills.append(&mut entry.untried_drills);
            if varied.differs_from(&assumed) {
                entry.changes.push(ChangedAnswer {
                    drill: name.to_owned(),
                    with: extreme.to_string(),
                    assumed,
                    varied,
                });
            }
        }
        entries.push(entry);
    }
    Ok(entries)
}

/// The answers as assumed and at an extreme, or `None` if either drill could not run.
type AnswerPair = Option<(FailoverFigures, FailoverFigures)>;

/// Runs one drill at the extremes of its assumptions.
struct VariationRunner<'a> {
    rehearsal: &'a Rehearsal<'a>,
    drill: FailoverKind,
    /// The model's answers so far, by the scenario's hash and the seed's offset.
    answers: Memo<(u128, u64), Result<Option<FailoverFigures>, Error>>,
}

impl VariationRunner<'_> {
    fn compare(&self, extreme: &Variation) -> Result<AnswerPair, Error> {
        let assumed = self.rehearsal.vary(self.drill, &[]);
        let varied = self
            .rehearsal
            .vary(self.drill, std::slice::from_ref(extreme));
        let Some((assumed, varied)) = assumed.zip(varied) else {
            return Ok(None);
        };

        let needs_servers = |trial: &Trial| why_real_servers(&trial.plan).is_some();
        if assumed.plan.nodes.len() > MAX_NODES {
            Ok(None)
        } else if matches!(extreme, Variation::FailedLookup(_)) {
            self.compare_on_real_servers(&assumed, &varied)
        } else if needs_servers(&assumed) || needs_servers(&varied) {
            Ok(None)
        } else {
            self.compare_on_model(&assumed, &varied)
        }
    }

    /// Screens with a light load, and confirms a difference with all clients.
    fn compare_on_model(&self, assumed: &Trial, varied: &Trial) -> Result<AnswerPair, Error> {
        let Some((light_assumed, light_varied)) = approximate(assumed).zip(approximate(varied))
        else {
            return Ok(None);
        };

        let mut usual_answers = Vec::new();
        for seed in 0..SEEDS {
            let usual = self.on_model(&light_assumed, seed)?;
            let Some((usual, harm)) = usual.zip(self.on_model(&light_varied, seed)?) else {
                return Ok(None);
            };

            usual_answers.push(usual);
            if let Some(alike) = usual_answers.iter().find(|usual| !harm.differs_from(usual)) {
                return Ok(Some((alike.clone(), harm)));
            }
        }

        Ok(self.on_model(assumed, 0)?.zip(self.on_model(varied, 0)?))
    }

    /// Real servers are slow, so each side gets one seed and a light load.
    fn compare_on_real_servers(
        &self,
        assumed: &Trial,
        varied: &Trial,
    ) -> Result<AnswerPair, Error> {
        let Some(version) = self.rehearsal.real_servers() else {
            return Ok(None);
        };

        let run = |trial: &Trial| {
            let Some(light) = with_light_load(trial) else {
                return Ok(None);
            };
            let trial = Trial { version, ..light };
            // The server in `PATH` may lack one of the settings.
            unless_refused(self.rehearsal.answer(&trial, 0, |_| {})).map(Option::flatten)
        };
        Ok(run(assumed)?.zip(run(varied)?))
    }

    fn on_model(&self, trial: &Trial, offset: u64) -> Result<Option<FailoverFigures>, Error> {
        let mut trial = trial.clone();
        trial.version = trial.plan.version;
        let run = || self.rehearsal.answer(&trial, offset, |_| {});
        self.answers.get((trial.plan.hash, offset), run)
    }
}

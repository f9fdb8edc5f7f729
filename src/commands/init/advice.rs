//! The conclusion of the drills: for each loss and for the worst outage, the smallest change that
//! helps, with its cost in all other drills.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_batch::Error;
use rebound_batch::pool::{Pool, ResultOrder};
use rebound_import::drill::approximate;
use rebound_trial::catalogue::{FailoverKind, TrialCommand::Init};
use rebound_trial::figures::OutageLength;
use rebound_trial::limits::HarmLimits;
use rebound_trial::measure::Trial;
use schemars::JsonSchema;
use serde::Serialize;

use super::Arguments;
use super::changes::{DrillChange, candidates};
use super::harm::{DrillHarm, SECOND};
use super::outcome::DrillOutcome;
use super::rehearsal::{Rehearsal, answer};
use super::sample::DrillSample;
use crate::arguments::RunArguments;
use crate::render::text::format::count;

/// The changes that run with all clients and seeds, if the better ones fail there.
const FINALISTS: usize = 5;

/// A harm and its remedy.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillAdvice {
    /// The kind of harm.
    worst: HarmKind,
    /// The drill that does it.
    pub drill: String,
    /// Its answer.
    harm: DrillHarm,
    /// The number of changes that were tried.
    tried: usize,
    /// The best of them. Null if none helped, unless it `is_withheld`.
    remedy: Option<DrillRemedy>,
    /// The reason why the most promising change is not the remedy, or why none was tried.
    obstacle: Option<String>,
    /// The inputs without which some changes were not tried, because their settings are a guess.
    missing_inputs: Vec<&'static str>,
}

/// A change, and its measured effect.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillRemedy {
    /// The change, as a phrase that follows "with".
    with: String,
    /// Its meaning and its cost, as sentences.
    details: String,
    /// The drill's answer after the change.
    harm: DrillHarm,
    /// The values of `--set` that are part of the change.
    set: Vec<String>,
    /// The other drills that it makes clearly worse.
    costs: Vec<RemedyCost>,
    /// The drills that cannot show its cost, because they have no firm answer.
    untried_drills: Vec<&'static str>,
    /// True if it changes nothing, because the remaining changes concern assumed settings.
    is_withheld: bool,
}

/// The answers of another drill without and with a remedy.
#[derive(Clone, Serialize, JsonSchema)]
struct RemedyCost {
    /// The drill's name.
    drill: &'static str,
    /// Its answer today.
    before: DrillHarm,
    /// Its answer after the change.
    after: DrillHarm,
}

/// A kind of harm.
#[derive(Copy, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum HarmKind {
    /// Lost writes.
    Loss,
    /// Time without service.
    Outage,
}

impl HarmKind {
    /// Returns whether `new` is clearly better than `old`. An isolated primary can keep its clients'
    /// writes only by refusing them, so the cure for a loss may stop service during a partition.
    fn improves(self, new: DrillHarm, old: DrillHarm) -> bool {
        let bearable = old.outage().worst(OutageLength::UntilHealed);
        match self {
            HarmKind::Loss => {
                new.loses_clearly_less_than(old) && new.outage().severity() <= bearable.severity()
            }
            HarmKind::Outage => new.recovers_clearly_before(old),
        }
    }

    /// Returns whether a change may have `cost` in order to reduce `harm`.
    ///
    /// A setting may trade an outage for a loss, but never the reverse, and it may not move the worst
    /// outage elsewhere. Later advice therefore cannot undo it. A deployment that begins to fail over
    /// gets the losses of a failover, so a structural change may cost recent writes.
    fn allows(self, cost: &RemedyCost, harm: DrillHarm, is_structural: bool) -> bool {
        let RemedyCost { before, after, .. } = *cost;
        let keeps_writes = !before.loses_clearly_less_than(after)
            || is_structural && !after.measured.loses_old_data;
        keeps_writes
            && (!before.recovers_clearly_before(after)
                || match self {
                    HarmKind::Loss => after.outage().ends(),
                    HarmKind::Outage => after.recovers_clearly_before(harm),
                })
    }
}

impl RemedyCost {
    fn describe(&self) -> String {
        let [before, after] = [self.before, self.after].map(DrillHarm::describe);
        format!("{} then {after}, whereas it now {before}", self.drill)
    }
}

fn ask_for<'a>(inputs: impl Iterator<Item = &'a &'static str>) -> Option<String> {
    let inputs = inputs.unique().join(", and ");
    (!inputs.is_empty())
        .then(|| format!("Settings that are only assumed get no advice: pass {inputs}."))
}

impl DrillRemedy {
    /// Returns the request for the inputs that `advice` lacks. Null would mean that no change helps.
    fn withheld(advice: &DrillAdvice) -> Option<DrillRemedy> {
        Some(DrillRemedy {
            with: "no change".to_owned(),
            details: ask_for(advice.missing_inputs.iter())?,
            harm: advice.harm,
            set: Vec::new(),
            costs: Vec::new(),
            untried_drills: Vec::new(),
            is_withheld: true,
        })
    }

    fn describe(&self) -> String {
        let mut text = format!(
            "With {}, it {}. {}",
            self.with,
            self.harm.describe(),
            self.details
        );
        text.truncate(text.trim_end().len());
        text.extend(
            self.costs
                .iter()
                .map(|it| format!(" Cost: {}.", it.describe())),
        );
        if !self.untried_drills.is_empty() {
            text += &format!(
                " Its cost in {} is unknown.",
                self.untried_drills.join(", ")
            );
        } else if self.costs.is_empty() {
            text += " No other drill gets clearly worse.";
        }
        text
    }
}

impl DrillAdvice {
    fn change(&self) -> Option<&DrillRemedy> {
        self.remedy.as_ref().filter(|it| !it.is_withheld)
    }

    pub fn is_for_loss(&self) -> bool {
        self.worst == HarmKind::Loss
    }

    /// Asks for the inputs that the harms without a remedy lack.
    pub fn request_inputs(all: &[DrillAdvice]) -> Option<String> {
        let open = all.iter().filter(|advice| advice.change().is_none());
        ask_for(open.flat_map(|advice| &advice.missing_inputs))
    }

    /// Describes the recommended change, or reports that the search found none.
    pub fn describe(&self) -> String {
        if let Some(remedy) = self.change() {
            return format!("The drill {}. {}", self.harm.describe(), remedy.describe());
        }

        let harm = match self.worst {
            HarmKind::Loss => "loss",
            HarmKind::Outage => "outage",
        };
        let mut text = match self.tried {
            0 => format!("No remedy was found for the {harm}."),
            tried => format!(
                "No remedy was found among {} for the {harm}.",
                count(tried as u64, "change")
            ),
        };
        text.extend(self.obstacle.iter().map(|it| format!(" {it}")));
        text
    }
}

/// Returns the advice for each loss and for the worst outage, the most serious first.
pub fn conclude(
    rehearsal: &Rehearsal<'_>,
    rows: &[DrillOutcome],
    arguments: &Arguments,
) -> Result<Vec<DrillAdvice>, Error> {
    let harms = rows
        .iter()
        .filter(|_| !arguments.no_advice)
        .filter_map(|row| Some((row, row.figures.as_ref()?.harm)));
    let losses = harms.clone().filter(|(_, harm)| harm.loss() > Some(0));
    // Of equal outages, that of the earlier drill counts, whose fault is the more common one.
    let outage = (harms.clone().rev())
        .filter(|(_, harm)| harm.outage().known_ns().is_none_or(|it| it > 2 * SECOND))
        .max_by_key(|(_, harm)| harm.outage().severity());
    let cases =
        (losses.map(|it| (HarmKind::Loss, it))).chain(outage.map(|it| (HarmKind::Outage, it)));
    let cases = cases.sorted_by_key(|(kind, (_, harm))| {
        Reverse(match kind {
            HarmKind::Loss => (harm.measured.loses_old_data, false, harm.loss()),
            HarmKind::Outage => (false, harm.outage().needs_repair(), None),
        })
    });
    let answers = harms.map(|(row, _)| {
        (
            key(&rehearsal.positions(row.failover, &[])),
            row.whole_harm(),
        )
    });
    let mut search = RemedySearch {
        rehearsal,
        arguments,
        answers: answers.collect(),
    };
    let mut advice: Vec<_> = cases
        .map(|(kind, (row, harm))| search.advise(kind, row, harm))
        .try_collect()?;
    advice.dedup_by(|next, last| {
        let remedies = next.change().zip(last.change());
        next.drill == last.drill
            && remedies.is_some_and(|(one, other)| one.describe() == other.describe())
    });
    Ok(advice)
}

fn key(positions: &[(usize, Trial)]) -> Vec<u128> {
    positions.iter().map(|(_, trial)| trial.plan.hash).collect()
}

struct RemedySearch<'a> {
    rehearsal: &'a Rehearsal<'a>,
    arguments: &'a Arguments,
    /// The answers so far, by [`key`]. Many changes leave most drills as they are.
    answers: BTreeMap<Vec<u128>, Option<DrillHarm>>,
}

impl RemedySearch<'_> {
    /// Measures a drill as the table does. It has no answer once a run is not firm or not `is_wanted`.
    fn measure(
        &self,
        drill: FailoverKind,
        positions: &[(usize, Trial)],
        is_wanted: impl Fn(DrillHarm) -> bool,
    ) -> Result<Option<DrillHarm>, Error> {
        if let Some(known) = self.answers.get(&key(positions)) {
            return Ok(known.filter(|harm| is_wanted(*harm)));
        }
        let mut is_firm = true;
        let sample = DrillSample::take(drill, positions, self.arguments.seeds, |run| {
            let row = DrillOutcome::of_run(drill, &run, HarmLimits::default());
            is_firm = row.whole_harm().is_some_and(&is_wanted);
            is_firm
        });
        match sample {
            // A real server may refuse a setting.
            Err(Error::Input(_)) => Ok(None),
            sample => Ok(sample?.worst().filter(|_| is_firm)),
        }
    }

    /// Screens the changes with a light load on the model, and confirms the best with all drills.
    fn advise(
        &mut self,
        kind: HarmKind,
        row: &DrillOutcome,
        harm: DrillHarm,
    ) -> Result<DrillAdvice, Error> {
        let mut advice = DrillAdvice {
            worst: kind,
            drill: row.drill.clone(),
            harm,
            tried: 0,
            remedy: None,
            obstacle: None,
            missing_inputs: Vec::new(),
        };
        if row.whole_harm().is_none() {
            advice.obstacle =
                Some("Changes are tried only once the drill has a firm answer.".into());
            return Ok(advice);
        }
        let mut screened = self.screen(row, &mut advice)?;
        for _ in 0..FINALISTS.min(screened.len()) {
            // A later candidate is a larger change, so it must halve the harm again.
            let halves = |new: DrillHarm, old: DrillHarm| {
                kind.improves(new, old)
                    && (kind == HarmKind::Loss
                        || new.outage().severity().0 < old.outage().severity().0 / 2)
            };
            let best = (1..screened.len()).fold(0, |best, next| {
                if halves(screened[next].1, screened[best].1) {
                    next
                } else {
                    best
                }
            });
            self.confirm(screened.remove(best).0, row.failover, &mut advice)?;
            if advice.remedy.is_some() {
                return Ok(advice);
            }
        }
        advice.remedy = DrillRemedy::withheld(&advice);
        Ok(advice)
    }

    /// Returns the changes that improve a cheap form of the worst run, each with its answer there.
    fn screen(
        &self,
        row: &DrillOutcome,
        advice: &mut DrillAdvice,
    ) -> Result<Vec<(DrillChange, DrillHarm)>, Error> {
        let (rehearsal, drill, kind) = (self.rehearsal, row.failover, advice.worst);
        let worst = row.sample.runs.iter().max_by_key(|it| {
            (
                it.harm.loss().filter(|_| kind == HarmKind::Loss),
                it.harm.outage().severity(),
            )
        });
        let cheap_form = |change: &DrillChange| {
            let positions = change.apply(rehearsal, drill).into_iter();
            approximate(
                &positions
                    .min_by_key(|it| Some(it.0) != worst.map(|run| run.position))?
                    .1,
            )
        };
        let (Some(worst), Some(cheap), Some(whole)) = (
            worst,
            cheap_form(&DrillChange::default()),
            rehearsal.vary(drill, &[]),
        ) else {
            advice.obstacle = Some("The model cannot try changes for this drill.".into());
            return Ok(Vec::new());
        };
        let offset = worst.seed - RunArguments::DEFAULT_SEED;
        // The cheap form has other counts, and may even miss the harm.
        let before =
            answer(&cheap, offset)?.filter(|it| kind == HarmKind::Loss && it.loss() > Some(0));
        let mut screened = Vec::new();
        for change in candidates(rehearsal, drill, &whole.plan, (&cheap, worst.seed))? {
            if let Some(input) = change.missing_input(rehearsal, drill) {
                if !advice.missing_inputs.contains(&input) {
                    advice.missing_inputs.push(input);
                }
            } else if let Some(trial) = cheap_form(&change) {
                advice.tried += 1;
                let result = answer(&trial, offset)?
                    .filter(|it| kind.improves(*it, before.unwrap_or(advice.harm)));
                screened.extend(result.map(|result| (change, result)));
            }
        }
        Ok(screened)
    }

    /// Runs all drills with `change`, and makes it the remedy unless one of them speaks against it.
    fn confirm(
        &mut self,
        change: DrillChange,
        target: FailoverKind,
        advice: &mut DrillAdvice,
    ) -> Result<(), Error> {
        let (rehearsal, kind, old) = (self.rehearsal, advice.worst, advice.harm);
        let positions = change.apply(rehearsal, target);
        let helps = |new| kind.improves(new, old) && !old.loses_clearly_less_than(new);
        let Some(harm) = self.measure(target, &positions, helps)? else {
            return Ok(());
        };
        self.answers.insert(key(&positions), Some(harm));
        let mut reject = |why: &str| {
            advice
                .obstacle
                .get_or_insert(format!("It improves with {}, but {why}.", change.with));
            Ok(())
        };
        let drills = FailoverKind::all_of(Init).filter(|it| it.is_default_in(Init));
        if drills
            .clone()
            .any(|it| rehearsal.warns_about(it, &change.variations))
        {
            return reject("init would warn about the result");
        }
        let others = drills.filter(|it| {
            *it != target && change.may_affect(*it) && rehearsal.build(*it, &[]).is_ok()
        });
        let pool = Pool::new(self.arguments.jobs.threads(), ResultOrder::OfJobs);
        let answers = pool.map(others, |drill| {
            let [before, after] = [&DrillChange::default(), &change].map(|change| {
                let positions = change.apply(rehearsal, drill);
                self.measure(drill, &positions, |_| true)
                    .map(|harm| (key(&positions), harm))
            });
            Ok((drill.drill_name(), [before?, after?]))
        })?;
        self.answers
            .extend(answers.iter().flat_map(|it| it.1.clone()));
        let (mut costs, mut untried_drills) = (Vec::new(), Vec::new());
        for (drill, [(_, before), (_, after)]) in answers {
            match (before, after) {
                (None, _) => untried_drills.push(drill),
                (Some(_), None) => return reject(&format!("{drill} then has no firm answer")),
                (Some(before), Some(after)) => costs.push(RemedyCost {
                    drill,
                    before,
                    after,
                }),
            }
        }
        costs.retain(|it| {
            it.before.loses_clearly_less_than(it.after)
                || it.before.recovers_clearly_before(it.after)
        });
        if let Some(cost) = costs
            .iter()
            .find(|it| !kind.allows(it, old, change.is_structural))
        {
            return reject(&cost.describe());
        }
        let set = Vec::from_iter(
            change
                .overrides()
                .iter()
                .map(|it| format!("{}={}", it.name(), it.value())),
        );
        let DrillChange { with, details, .. } = change;
        advice.remedy = Some(DrillRemedy {
            with,
            details,
            harm,
            set,
            costs,
            untried_drills,
            is_withheld: false,
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rebound_trial::figures::FailoverFigures;

    use super::HarmKind::{Loss, Outage};
    use super::*;

    fn harm(lost: u64, seconds: Option<u64>) -> DrillHarm {
        let outage = Some(seconds.map_or(OutageLength::UntilRestarted, |it| {
            OutageLength::Ns(it * SECOND)
        }));
        DrillHarm::from(FailoverFigures {
            lost_writes: Some(lost),
            write_outage: outage,
            read_outage: outage,
            ..FailoverFigures::default()
        })
    }

    #[test]
    fn a_remedy_may_cost_a_bounded_outage_and_only_a_structural_one_may_cost_writes() {
        for (kind, after, is_structural, expected) in [
            (Loss, harm(0, Some(40)), false, true),
            (Loss, harm(0, None), true, false),
            (Loss, harm(1, Some(5)), false, false),
            (Outage, harm(0, Some(10)), false, true),
            (Outage, harm(0, Some(30)), false, false),
            (Outage, harm(1, Some(5)), false, false),
            (Outage, harm(1, Some(5)), true, true),
        ] {
            let cost = RemedyCost {
                drill: "other",
                before: harm(0, Some(5)),
                after,
            };
            assert_eq!(
                kind.allows(&cost, harm(9, Some(30)), is_structural),
                expected,
                "{}",
                cost.describe()
            );
        }
    }
}

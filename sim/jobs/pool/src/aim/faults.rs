//! Aims that make one of the scenario's random faults happen, begin at a milestone, or last as long
//! or as briefly as it can.

use rebound_engine::{ChoiceValue, ChosenValue, Duration, Time};
use rebound_sim::scenario::{RandomFaultPlan, fault_names};

use super::coincidence::{Coincidence, Family, UnlikelyEvent, choose, one_in};
use super::milestones::Milestone;
use super::moments::{PRECISION, moments};
use super::survey::Survey;

/// A random fault, as the surveyed run has drawn it.
struct DrawnFault<'a> {
    name: &'a str,
    spec: &'a RandomFaultPlan,
    happens: bool,
    begins: Time,
}

/// Returns two families for each random fault: of its start, and of its other choices.
pub(super) fn families(survey: &Survey<'_>) -> Vec<Family> {
    let plan = survey.plan;
    let mut families = Vec::new();
    for (name, spec) in fault_names(plan).iter().zip(&plan.faults.specs) {
        let value_of = |what| Some(survey.first_choice(name, what)?.value);
        let Some(ChoiceValue::Time(begins)) = value_of("begins") else {
            continue;
        };
        let fault = DrawnFault {
            name,
            spec,
            happens: value_of("happens") == Some(ChoiceValue::Number(1)),
            begins: Time::ZERO + begins,
        };
        families.extend([fault.starts(survey), fault.extremes()]);
    }
    families
}

impl DrawnFault<'_> {
    fn starts(&self, survey: &Survey<'_>) -> Family {
        let (earliest, latest) = self.spec.between;
        let is_own = |milestone: &Milestone| self.happens && milestone.at == self.begins;

        let mut family = Vec::new();
        for moment in moments(survey.milestones, survey.seed, Duration::ZERO) {
            if (earliest..=latest).contains(&moment.at) && !is_own(&moment.milestone) {
                let begins = self.choose_span("begins", moment.at.since(Time::ZERO));
                let one_in = one_in(moment.width, latest.since(earliest));
                family.push(Coincidence {
                    at: moment.at,
                    milestone: Some(moment.milestone),
                    ..self.coincidence(Some(begins), one_in)
                });
            }
        }
        family
    }

    fn extremes(&self) -> Family {
        let mut family = Vec::new();
        if !self.happens {
            family.push(self.coincidence(None, 1));
        }

        let (shortest, longest) = self.spec.lasts;
        if shortest < longest {
            let one_in = one_in(PRECISION, longest - shortest);
            for length in [longest, shortest] {
                family.push(self.coincidence(Some(self.choose_span("lasts", length)), one_in));
            }
        }
        family
    }

    fn choose_span(&self, what: &str, span: Duration) -> ChosenValue {
        choose(self.name, what, 1, ChoiceValue::Time(span))
    }

    /// Returns the fault with a `detail`, which one of its occurrences in `one_in` has.
    fn coincidence(&self, detail: Option<ChosenValue>, one_in: u64) -> Coincidence {
        let mut choices = Vec::new();
        if !self.happens {
            choices.push(choose(self.name, "happens", 1, ChoiceValue::Number(1)));
        }
        choices.extend(detail);

        Coincidence {
            event: UnlikelyEvent::Fault(choices),
            at: self.begins,
            milestone: None,
            one_in: one_in.saturating_mul(self.spec.odds.one_in()),
        }
    }
}

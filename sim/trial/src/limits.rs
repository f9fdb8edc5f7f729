//! The limits that a user sets on the figures of a trial.

use rebound_engine::Duration;
use rebound_scenario::scenario::Plan;
use serde::Serialize;

use crate::figures::FailoverFigures;

/// The harm that fails a trial, whoever caused it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct HarmLimits {
    pub outage: Option<Duration>,
    pub failed_calls: Option<u64>,
    pub lost_writes: Option<u64>,
}

/// A limit that a trial has not been shown to meet.
pub struct UnmetLimit {
    pub option: &'static str,
    pub limit: String,
    /// False if the figure is unknown.
    pub is_exceeded: bool,
    pub why: String,
    /// The index of the run that shows it.
    pub run: usize,
}

impl HarmLimits {
    pub const OPTIONS: [&str; 3] = ["--max-outage", "--max-failed-calls", "--max-lost-writes"];

    /// Takes each missing limit from the test that saved `plan`.
    pub fn or_saved_in(self, plan: &Plan) -> HarmLimits {
        let saved = plan.extensions().saved_limits;
        HarmLimits {
            outage: self.outage.or(saved.outage),
            failed_calls: self.failed_calls.or(saved.failed_calls),
            lost_writes: self.lost_writes.or(saved.lost_writes),
        }
    }

    pub fn is_given(self) -> bool {
        self != HarmLimits::default()
    }

    pub fn unmet_by(self, figures: &FailoverFigures) -> Vec<UnmetLimit> {
        let mut unmet = Vec::new();
        let mut add = |option, limit: String, is_exceeded, fact: String| {
            let why = if is_exceeded {
                format!("{fact}, and the limit is {limit}.")
            } else {
                format!("{fact}, so the limit may be exceeded.")
            };
            unmet.push(UnmetLimit {
                option,
                limit,
                is_exceeded,
                why,
                run: 0,
            });
        };
        if let Some(limit) = self.outage {
            let outage = figures.outage();
            // A real fault can last longer than any limit.
            let is_exceeded = outage.known_ns().is_none_or(|nanos| nanos > limit.0);
            if is_exceeded || !outage.ends() {
                add(
                    "--max-outage",
                    limit.to_string(),
                    is_exceeded,
                    format!("The outage lasts {outage}"),
                );
            }
        }
        for (option, limit, figure, what) in [
            (
                "--max-failed-calls",
                self.failed_calls,
                figures.failed_calls,
                "failed calls",
            ),
            (
                "--max-lost-writes",
                self.lost_writes,
                figures.lost_writes,
                "lost writes",
            ),
        ] {
            if let Some(limit) = limit.filter(|limit| figure.is_none_or(|count| count > *limit)) {
                let count = figure.map_or("unknown".to_owned(), |count| count.to_string());
                add(
                    option,
                    limit.to_string(),
                    figure.is_some(),
                    format!("The number of {what} was {count}"),
                );
            }
        }
        if let Some(limit) = self
            .failed_calls
            .filter(|_| figures.outage().needs_repair())
            && figures
                .failed_calls
                .is_some_and(|count| (1..=limit).contains(&count))
        {
            let fact = "Calls fail for as long as the fault lasts";
            add(
                "--max-failed-calls",
                limit.to_string(),
                false,
                fact.to_owned(),
            );
        }
        // A probe's writes do not count, but they refute the claim that none can be lost.
        if figures.probe_lost_writes && [self.lost_writes, figures.lost_writes] == [Some(0); 2] {
            let fact = "A probe lost writes, and busier clients (--clients) would too";
            add("--max-lost-writes", "0".to_owned(), false, fact.to_owned());
        }
        unmet
    }
}

//! The figures as the answer of a drill: their words, and the comparison of two answers.

use rebound_diagnosis::words::short_span;
use rebound_engine::Duration;
use rebound_scenario::results::Margin;

use crate::figures::{FailoverFigures, OutageLength};

const SECOND: u64 = Duration::secs(1).0;

impl FailoverFigures {
    /// Returns the time that the lost writes cover, no more precisely than it is measured.
    pub fn lost_time(&self) -> Option<String> {
        let nanos = self.lost_span_ns?;
        if nanos < SECOND {
            return Some("under 1s".to_owned());
        }
        Some(short_span((nanos + SECOND / 2) / SECOND * SECOND))
    }

    /// Returns whether its outage is shorter by more than timing explains.
    pub fn recovers_clearly_before(&self, other: &FailoverFigures) -> bool {
        match (self.outage(), other.outage().known_ns()) {
            (OutageLength::Ns(length), Some(other)) => {
                Margin::OUTAGE_OF_DRILLS.is_worse(other, length)
            }
            (length, _) => length.ends(),
        }
    }

    pub fn agrees_on_loss(&self, other: &FailoverFigures) -> bool {
        let kind = |figures: &FailoverFigures| {
            (figures.loss().map(|lost| lost > 0), figures.loses_old_data)
        };
        kind(self) == kind(other)
    }

    pub fn differs_from(&self, other: &FailoverFigures) -> bool {
        !self.agrees_on_loss(other)
            || self.recovers_clearly_before(other)
            || other.recovers_clearly_before(self)
    }

    /// Returns the loss as the predicate of a sentence whose subject is the drill.
    pub fn describe_loss(&self) -> String {
        match (self.loss(), self.lost_time()) {
            _ if self.loses_old_data => "loses old data".to_owned(),
            (None, _) => "may or may not lose writes".to_owned(),
            (Some(0), _) if self.harm.writes_at_risk > 0 => "leaves writes at risk".to_owned(),
            (Some(0), _) => "loses no writes".to_owned(),
            (Some(_), Some(time)) => format!("loses {time} of writes"),
            (Some(_), None) => "loses writes".to_owned(),
        }
    }

    /// Returns the outage as such a predicate.
    pub fn describe_outage(&self) -> String {
        let outage = match self.outage() {
            OutageLength::Ns(0) => "has no outage",
            OutageLength::AtLeastNs(0) => "may or may not have an outage",
            length @ (OutageLength::Ns(_) | OutageLength::AtLeastNs(_)) => {
                &format!("has an outage of {length}")
            }
            OutageLength::UntilHealed => "leaves the service down until the network heals",
            OutageLength::UntilRestarted => "leaves the service down until the failed node returns",
            OutageLength::NeverEnds => "leaves the service down to the end",
        };
        outage.to_owned()
    }

    /// Returns both predicates.
    pub fn describe(&self) -> String {
        let loss = self.describe_loss();
        let outage = self.describe_outage();

        // The harm comes before the reassurance.
        if self.loss() == Some(0) && self.harm.writes_at_risk == 0 {
            return format!("{outage} and {loss}");
        }
        format!("{loss} and {outage}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_figure_is_not_zero() {
        let [unknown, none] =
            [None, Some(0)].map(|lost| FailoverFigures::new(lost, OutageLength::AtLeastNs(0)));
        assert_eq!(
            unknown.describe(),
            "may or may not lose writes and may or may not have an outage"
        );
        assert!(!unknown.agrees_on_loss(&none));
    }
}

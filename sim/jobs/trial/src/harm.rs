//! The harms that the figures of a trial show.

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_diagnosis::words::{count, short_span};
use rebound_scenario::results::Margin;

use crate::figures::FailoverFigures;

impl FailoverFigures {
    /// Returns whether any figure keeps a trial from being "ok".
    pub fn shows_harm(&self) -> bool {
        !self.harms().is_empty()
    }

    /// Returns a phrase for each such figure, the worst kind of harm first, as `run` ranks them.
    pub fn harms(&self) -> Vec<String> {
        let outage = self.outage();
        let mut harms = Vec::new();
        harms.extend(self.harm_of_loss());

        if outage.needs_repair() {
            harms.push(format!("down {outage}"));
        } else if !self.recovered {
            harms.push("ends before it recovers".to_owned());
        }

        if let Some(repeated @ 1..) = self.duplicates {
            harms.push(format!("repeats {}", count(repeated, "write")));
        }
        if self.lost_messages > 0 {
            harms.push(format!("loses {}", count(self.lost_messages, "message")));
        }

        if self.recovered && outage.known_ns() > Some(Margin::LONG_OUTAGE_OF_FAILOVER.0) {
            harms.push(format!("down for {outage}"));
        }
        if let Some(delay) = self.client_outage_ns
            && delay > REACTION_TIME.0
            && outage.ends()
        {
            harms.push(format!("the client adds {}", short_span(delay)));
        }
        harms
    }

    /// Returns the harm to acknowledged writes.
    fn harm_of_loss(&self) -> Option<String> {
        let loss = match self.harm.lost_writes {
            Some(lost @ 1..) => format!("loses {}", count(lost, "write")),
            // The user's clients may happen not to write at the wrong moment.
            _ if self.probe_lost_writes => "can lose writes".to_owned(),
            _ if self.harm.writes_at_risk > 0 => return Some("leaves writes at risk".to_owned()),
            _ => return None,
        };

        if self.loses_old_data {
            return Some(format!("{loss}, including old data"));
        }
        Some(loss)
    }
}

#[cfg(test)]
mod tests {
    use rebound_engine::Duration;

    use super::*;
    use crate::figures::OutageLength;

    #[test]
    fn harms_have_the_order_of_a_run() {
        let with_outage = |outage| FailoverFigures {
            duplicates: Some(1),
            ..FailoverFigures::new(Some(3), outage)
        };

        assert_eq!(
            with_outage(OutageLength::UntilHealed).harms(),
            [
                "loses 3 writes",
                "down until the fault ends",
                "repeats 1 write"
            ]
        );

        let long = OutageLength::Ns(Duration::secs(11).0);
        assert_eq!(
            with_outage(long).harms(),
            [
                "loses 3 writes",
                "repeats 1 write",
                &format!("down for {long}")
            ]
        );
    }
}

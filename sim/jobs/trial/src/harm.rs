//! The harms that the figures of a trial show.

use std::fmt;

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_diagnosis::words::{count, short_span};
use rebound_scenario::results::{Harm, Margin};

use crate::figures::{FailoverFigures, OutageLength};

/// A figure that keeps a trial from being "ok".
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverHarm {
    /// Writes from long before the fault were lost. The count is missing if they were a probe's.
    OldDataLost(Option<u64>),
    /// The same for writes from around the fault.
    RecentWritesLost(Option<u64>),
    WritesAtRisk,
    /// The outage lasts until a repair.
    NoRecovery(OutageLength),
    /// The run or the program ended during the outage.
    EndsUnrecovered,
    RepeatedWrites(u64),
    LostMessages(u64),
    LongOutage(OutageLength),
    /// A correct client would have been served for this many nanoseconds of the outage.
    ClientDelay(u64),
}

impl FailoverHarm {
    /// Returns the kind as which `run` would rank it.
    pub fn kind(self) -> Harm {
        match self {
            Self::OldDataLost(_) | Self::RecentWritesLost(_) | Self::WritesAtRisk => Harm::LostData,
            Self::NoRecovery(_) | Self::EndsUnrecovered => Harm::NoRecovery,
            Self::RepeatedWrites(_) | Self::LostMessages(_) => Harm::WrongData,
            Self::LongOutage(_) | Self::ClientDelay(_) => Harm::LongOutage,
        }
    }
}

/// Formats it as a phrase for the last cell of a row.
impl fmt::Display for FailoverHarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The user's clients may happen not to write at the wrong moment.
        let loss = |lost: Option<u64>| match lost {
            Some(lost) => format!("loses {}", count(lost, "write")),
            None => "can lose writes".to_owned(),
        };

        match *self {
            Self::OldDataLost(lost) => write!(f, "{}, including old data", loss(lost)),
            Self::RecentWritesLost(lost) => f.write_str(&loss(lost)),
            Self::WritesAtRisk => f.write_str("leaves writes at risk"),
            Self::NoRecovery(outage) => write!(f, "down {outage}"),
            Self::EndsUnrecovered => f.write_str("ends before it recovers"),
            Self::RepeatedWrites(writes) => write!(f, "repeats {}", count(writes, "write")),
            Self::LostMessages(messages) => write!(f, "loses {}", count(messages, "message")),
            Self::LongOutage(outage) => write!(f, "down for {outage}"),
            Self::ClientDelay(nanos) => write!(f, "the client adds {}", short_span(nanos)),
        }
    }
}

impl FailoverFigures {
    /// Returns whether any figure keeps a trial from being "ok".
    pub fn shows_harm(&self) -> bool {
        !self.harms().is_empty()
    }

    /// Returns each such figure, in the order of [`Harm`].
    pub fn harms(&self) -> Vec<FailoverHarm> {
        let mut harms = Vec::new();
        harms.extend(self.harm_of_loss());
        harms.extend(self.harm_of_outage());

        if let Some(repeated @ 1..) = self.duplicates {
            harms.push(FailoverHarm::RepeatedWrites(repeated));
        }
        if self.lost_messages > 0 {
            harms.push(FailoverHarm::LostMessages(self.lost_messages));
        }
        if let Some(delay) = self.client_outage_ns
            && delay > REACTION_TIME.0
            && self.outage().ends()
        {
            harms.push(FailoverHarm::ClientDelay(delay));
        }

        harms.sort_by_key(|harm| harm.kind());
        harms
    }

    /// Returns the harm to acknowledged writes.
    pub(crate) fn harm_of_loss(&self) -> Option<FailoverHarm> {
        let lost = self.harm.lost_writes.filter(|lost| *lost > 0);
        if lost.is_none() && !self.probe_lost_writes {
            (self.harm.writes_at_risk > 0).then_some(FailoverHarm::WritesAtRisk)
        } else if self.loses_old_data {
            Some(FailoverHarm::OldDataLost(lost))
        } else {
            Some(FailoverHarm::RecentWritesLost(lost))
        }
    }

    fn harm_of_outage(&self) -> Option<FailoverHarm> {
        let outage = self.outage();
        match outage.known_ns() {
            None => Some(FailoverHarm::NoRecovery(outage)),
            Some(_) if !self.recovered => Some(FailoverHarm::EndsUnrecovered),
            Some(nanos) if nanos > Margin::LONG_OUTAGE_OF_FAILOVER.0 => {
                Some(FailoverHarm::LongOutage(outage))
            }
            Some(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_scenario::results::RunHarm;

    use super::FailoverHarm::*;
    use super::*;

    #[test]
    fn harms_have_the_order_of_a_run() {
        let with_outage = |outage| FailoverFigures {
            recovered: true,
            harm: RunHarm {
                lost_writes: Some(3),
                ..RunHarm::default()
            },
            duplicates: Some(1),
            write_outage: Some(outage),
            ..FailoverFigures::default()
        };

        let endless = OutageLength::UntilHealed;
        assert_eq!(
            with_outage(endless).harms(),
            [
                RecentWritesLost(Some(3)),
                NoRecovery(endless),
                RepeatedWrites(1)
            ]
        );

        let long = OutageLength::Ns(Margin::LONG_OUTAGE_OF_FAILOVER.0 + 1);
        assert_eq!(
            with_outage(long).harms(),
            [
                RecentWritesLost(Some(3)),
                RepeatedWrites(1),
                LongOutage(long)
            ]
        );
    }
}

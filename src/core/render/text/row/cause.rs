//! The identity of a row's cause, which no wording affects.

use rebound_batch::explain::{ExplainedOutage, OutagePhase, OutagePhaseCause};
use rebound_sim::results::{CheckId, Owner};
use rebound_trial::judge::TrialResult;

/// The fields that tell findings apart.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct RowReasonKind {
    pub check: String,
    pub cause: String,
    pub subject: String,
}

/// Rows whose causes are equal share an explanation.
pub struct RowCause {
    result: TrialResult,
    reason: RowReasonKind,
    main_phase: Option<OutagePhase>,
    /// The code of the error that the client got, if the phase alone is too vague.
    error: Option<String>,
}

impl RowCause {
    /// Returns the cause of the first of a run's `reasons`, or `None` if it is too vague to show
    /// that another row has the same cause.
    pub fn new(
        result: TrialResult,
        reasons: impl IntoIterator<Item = RowReasonKind>,
        outage: Option<&ExplainedOutage>,
    ) -> Option<RowCause> {
        let mut reasons = reasons.into_iter().peekable();
        let reason = reasons.peek()?.clone();

        // The outage explains a wait or an error, but none of these.
        let is_independent = matches!(
            CheckId::named(&reason.check),
            Some(
                CheckId::Bounce
                    | CheckId::LostMessage
                    | CheckId::LostWrite
                    | CheckId::DuplicateWrite
                    | CheckId::StaleRead
                    | CheckId::NotSimulated
            )
        );
        let main_phase = if is_independent {
            None
        } else {
            outage.and_then(main_phase)
        };

        let mut error = None;
        let is_specific = match main_phase {
            None => !reason.cause.is_empty(),
            Some(phase) if names_its_obstacle(phase) => true,
            // Such a phase fits many causes, so an error code or a subject must tell them apart.
            Some(_) => {
                let surfaced = reasons.find(|other| {
                    other.check == CheckId::ErrorSurfaced.name() && !other.cause.is_empty()
                });
                error = surfaced.map(|other| other.cause);
                error.is_some() || !reason.subject.is_empty()
            }
        };
        is_specific.then(|| RowCause {
            result,
            reason,
            main_phase: main_phase.cloned(),
            error,
        })
    }
}

impl PartialEq for RowCause {
    fn eq(&self, other: &RowCause) -> bool {
        let is_same_kind = match (&self.main_phase, &other.main_phase) {
            // A check words one wait differently, depending on whether the run outlasted it.
            (Some(phase), Some(other)) => is_same_obstacle(phase, other),
            (None, None) => self.reason.cause == other.reason.cause,
            (Some(_), None) | (None, Some(_)) => false,
        };
        is_same_kind
            && self.error == other.error
            && self.result == other.result
            && self.reason.check == other.reason.check
            && self.reason.subject == other.reason.subject
    }
}

fn names_its_obstacle(phase: &OutagePhase) -> bool {
    phase.remedy.is_some()
        || phase.setting.is_some()
        || phase.cause == OutagePhaseCause::RedirectLoop
}

fn is_same_obstacle(phase: &OutagePhase, other: &OutagePhase) -> bool {
    phase.cause == other.cause
        && phase.owner == other.owner
        && phase.setting == other.setting
        && phase.remedy == other.remedy
}

/// Returns a phase of the obstacle that took the most time. The client's obstacles come first if
/// they took a fifth of the outage, because the remedies are for those.
pub fn main_phase(outage: &ExplainedOutage) -> Option<&OutagePhase> {
    // A program that ends at its first error meets the decisive obstacle only for a moment.
    let is_mostly_downtime = outage.owned_ns(Owner::Client) <= outage.length_ns() / 5;
    if !outage.ended
        && is_mostly_downtime
        && let Some(phase) = outage.final_obstacle()
    {
        return Some(phase);
    }

    let mut totals: Vec<(&OutagePhase, u64)> = Vec::new();
    for phase in &outage.phases {
        match totals
            .iter_mut()
            .find(|(first, _)| is_same_obstacle(first, phase))
        {
            Some((example, nanos)) => {
                *nanos = nanos.saturating_add(phase.length_ns);
                // A client's first failure is often brief, and shows less than its later ones.
                if phase.owner == Some(Owner::Client) && phase.length_ns > example.length_ns {
                    *example = phase;
                }
            }
            None => totals.push((phase, phase.length_ns)),
        }
    }

    if !is_mostly_downtime {
        totals.retain(|(phase, _)| phase.owner == Some(Owner::Client));
    }
    let (phase, _) = totals.into_iter().max_by_key(|(_, nanos)| *nanos)?;
    Some(phase)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn cause(check: &str, setting: Option<&str>, why: &str) -> Option<RowCause> {
        let outage = json!({
            "group": "app", "client": "app/0", "of_writes": true, "since_ns": 0, "until_ns": 9, "ended": true,
            "phases": [{"since_ns": 0, "length_ns": 9, "cause": "no-primary", "why": why, "setting": setting}],
        });
        let outage = serde_json::from_value(outage).unwrap();
        let reason = RowReasonKind {
            check: check.to_owned(),
            cause: "any".to_owned(),
            subject: String::new(),
        };
        RowCause::new(TrialResult::Harm, [reason], Some(&outage))
    }

    #[test]
    fn the_obstacle_tells_outages_apart_and_its_wording_does_not() {
        let detection = cause("outage", Some("down-after"), "a was down").unwrap();
        assert!(detection == cause("outage", Some("down-after"), "b was stopped").unwrap());
        assert!(detection != cause("outage", Some("failover-timeout"), "a was down").unwrap());
    }

    #[test]
    fn a_vague_obstacle_is_shared_only_with_an_error_code() {
        assert!(cause("error-surfaced", None, "a answered an error").is_some());
        assert!(cause("outage", None, "a was down").is_none());
    }

    #[test]
    fn the_outage_does_not_tell_losses_apart() {
        let loss = cause("lost-write", Some("down-after"), "a was down").unwrap();
        assert!(loss == cause("lost-write", None, "b was stopped").unwrap());
    }
}

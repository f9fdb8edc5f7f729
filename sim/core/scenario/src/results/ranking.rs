//! The order of a run's findings: by the harm that each is behind, whoever owns it.

use std::cmp::Reverse;

use rebound_client::ClientId;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::NodeId;

use super::{Cause, CheckId, CommandFate, Finding, Harm, ReadOrWrite, RunHarm, RunReport};

/// An outage that is a harm in itself, because it is long or because its client never recovered.
#[derive(Copy, Clone, Debug)]
pub struct HarmfulOutage {
    pub client: ClientId,
    pub kind: ReadOrWrite,
    /// The first primary of the shard that its commands needed, if that is known.
    pub shard: Option<NodeId>,
    pub since: Time,
    pub until: Time,
    /// [`Harm::NoRecovery`] or [`Harm::LongOutage`].
    pub harm: Harm,
}

impl HarmfulOutage {
    pub fn length(&self) -> Duration {
        self.until.since(self.since)
    }

    /// Returns whether a command that ended `at` a time was part of it. The run may end after a
    /// real client, so an outage without a recovery has no upper bound.
    pub fn includes(&self, client: ClientId, kind: ReadOrWrite, at: Time) -> bool {
        let is_in_time = self.since <= at && (at <= self.until || self.harm == Harm::NoRecovery);
        self.client == client && self.kind == kind && is_in_time
    }
}

/// The facts about a finding that decide which harm it is behind.
#[derive(Copy, Clone, Debug)]
struct RankedFacts {
    cause: Cause,
    /// The length of the state that it reports.
    length: Duration,
    lasts_to_the_end: bool,
    fate: Option<CommandFate>,
    /// The harm of the outage that its own command was part of.
    outage: Option<Harm>,
}

impl RankedFacts {
    /// Returns the facts of a finding, unless it was read from a file.
    fn of(finding: &Finding, end: Time, outages: &[HarmfulOutage]) -> Option<RankedFacts> {
        let data = finding.data.as_ref()?;
        let (since, until) = data.period.unwrap_or_default();

        // A call that sent nothing has a client, but no command.
        let suffered = outages.iter().filter(|outage| {
            let kind = data.command.map(|(_, kind)| ReadOrWrite::of(kind));
            let kind = kind.unwrap_or(outage.kind);
            data.client
                .is_some_and(|client| outage.includes(client, kind, Time(finding.at_ns)))
        });

        Some(RankedFacts {
            cause: data.cause,
            length: until.since(since),
            lasts_to_the_end: data.period.is_some() && until >= end,
            fate: data.fate,
            outage: suffered.map(|outage| outage.harm).min(),
        })
    }

    /// Returns the harm that the finding itself reports.
    fn own_harm(self) -> Harm {
        if self.cause.check() == CheckId::NoPrimary && self.lasts_to_the_end {
            Harm::NoRecovery
        } else if matches!(self.fate, Some(CommandFate::Failed(_))) {
            // A library that limits its redirects turns a loop into errors.
            Harm::FailedCommands
        } else {
            self.cause.harm()
        }
    }

    /// Returns the rank among the findings that are behind one harm.
    fn precedence(self, harm: Harm) -> Harm {
        // A Sentinel's wrong answer need not have misled the client that never recovered, so a
        // command of that client comes first.
        let is_indirect = self.cause.check() == CheckId::SentinelDisagreement;
        if is_indirect && harm == Harm::NoRecovery {
            Harm::Degradation
        } else {
            self.own_harm()
        }
    }

    /// Returns the worst harm of the run that the finding is behind.
    fn harm_in(self, harm: &RunHarm) -> Harm {
        let check = self.cause.check();
        let own = self.own_harm();

        // No write is gone yet, so the state that puts them at risk stands for them.
        let is_unsettled_role =
            matches!(check, CheckId::TwoPrimaries | CheckId::NoPrimary) && self.lasts_to_the_end;
        let is_unsettled = is_unsettled_role || check == CheckId::SentinelDisagreement;
        if harm.writes_at_risk > 0 && is_unsettled {
            return Harm::LostData;
        }

        // A client that fails or loops until the end has no finding of its own for that.
        let is_symptom = matches!(check, CheckId::ErrorSurfaced | CheckId::Bounce);
        let is_served = self.fate == Some(CommandFate::Served);
        if is_symptom && !is_served && self.outage == Some(Harm::NoRecovery) {
            return Harm::NoRecovery;
        }

        // A brief bounce does not explain a long outage.
        let is_long_bounce =
            check == CheckId::Bounce && self.length.times(2) > RunHarm::LONG_OUTAGE;
        if is_long_bounce && self.outage == Some(Harm::LongOutage) {
            return own.min(Harm::LongOutage);
        }

        // A bad state of the servers that the clients did not suffer from must not hide what they did.
        let is_unsuffered = Harm::OF_CLIENTS.contains(&own) && !harm.has(own);
        if is_unsuffered && check != CheckId::ProgramFailed {
            Harm::Degradation
        } else {
            own
        }
    }

    /// Returns the most failed commands that findings like this one can account for.
    fn count_errors(self, report: &RunReport) -> Option<u64> {
        if let Cause::Error(code) = self.cause {
            return report.errors.get(code).copied();
        }

        let Some(CommandFate::Failed(code)) = self.fate else {
            return None;
        };
        let errors = report.errors.get(code)?;
        let findings = report.findings_total.get(self.cause.check().name())?;
        Some(*errors.min(findings))
    }
}

impl RunHarm {
    /// Gives each finding of this run its harm, and sorts them so that the main one is first.
    pub fn rank_findings(&mut self, report: &mut RunReport, outages: &[HarmfulOutage]) {
        let end = Time(report.virtual_ns);
        let mut findings = std::mem::take(&mut report.findings);
        for finding in &mut findings {
            let facts = RankedFacts::of(finding, end, outages);
            if let Some(data) = &mut finding.data {
                data.harm = facts.map(|facts| facts.harm_in(self));
            }
        }

        findings.sort_by_cached_key(|finding| {
            let facts = RankedFacts::of(finding, end, outages)?;
            let own = facts.own_harm();

            // The periods of other findings do not measure their harm.
            let is_timed = own == Harm::LongOutage
                || matches!(
                    finding.check,
                    CheckId::Bounce | CheckId::NoPrimary | CheckId::TwoPrimaries
                );
            let length = if is_timed { facts.length.0 } else { 0 };

            // Of several errors, the commonest has failed the most commands. A bounce that accounts
            // for as many is their cause, and wins by its length.
            Some((
                finding.check.is_inconclusive(),
                finding.harm(),
                facts.precedence(finding.harm()),
                Reverse((facts.count_errors(report), length)),
                finding.owner(),
            ))
        });
        report.findings = findings;

        // Of several findings that are alike, the main one has the most redirects.
        let main = report.main_finding();
        self.of_main_finding = main.map(Finding::harm);
        let is_main = |finding: &Finding| main.is_some_and(|main| std::ptr::eq(main, finding));
        if let Some(index) = report.findings.iter().position(is_main) {
            report.findings[..=index].rotate_right(1);
        }
    }
}

impl Finding {
    /// Returns the worst harm of its run that it is behind. For a stored finding, it returns the
    /// usual harm of the check.
    pub(crate) fn harm(&self) -> Harm {
        let known = self.data.as_ref().and_then(|data| data.harm);
        known.unwrap_or(self.check.description().harm)
    }
}

impl RunReport {
    /// Returns the finding behind the worst harm, if the run is flagged.
    pub fn main_finding(&self) -> Option<&Finding> {
        let mut findings = self.worst_first().into_iter();
        findings.find(|finding| !finding.check.is_inconclusive())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn brief(cause: Cause) -> RankedFacts {
        RankedFacts {
            cause,
            length: Duration::secs(1),
            lasts_to_the_end: false,
            fate: None,
            outage: None,
        }
    }

    fn lasting(cause: Cause) -> RankedFacts {
        RankedFacts {
            lasts_to_the_end: true,
            ..brief(cause)
        }
    }

    #[test]
    fn only_a_state_that_lasts_is_behind_writes_at_risk() {
        let harm = RunHarm {
            writes_at_risk: 979,
            ..RunHarm::default()
        };
        assert_eq!(lasting(Cause::OneWritten).harm_in(&harm), Harm::LostData);
        assert_eq!(brief(Cause::OneWritten).harm_in(&harm), Harm::Unnoticed);
    }

    #[test]
    fn a_state_that_no_client_suffered_from_ranks_below_a_bounce() {
        let mut harm = RunHarm {
            repeated_redirects: 1,
            ..RunHarm::default()
        };
        let no_primary = lasting(Cause::PrimaryDied);
        assert!(no_primary.harm_in(&harm) > brief(Cause::HandOver).harm_in(&harm));

        harm.unrecovered_clients = 1;
        assert_eq!(no_primary.harm_in(&harm), Harm::NoRecovery);
    }

    #[test]
    fn a_bounce_is_behind_a_long_outage_only_if_it_is_long_itself() {
        let harm = RunHarm {
            repeated_redirects: 1,
            outage_ns: Duration::secs(8).0,
            ..RunHarm::default()
        };
        let within = RankedFacts {
            outage: Some(Harm::LongOutage),
            ..brief(Cause::RepeatedRedirect)
        };
        let long = RankedFacts {
            length: Duration::secs(5),
            ..within
        };
        let of_other_client = RankedFacts {
            outage: None,
            ..long
        };
        assert_eq!(long.harm_in(&harm), Harm::LongOutage);
        assert_eq!(within.harm_in(&harm), Harm::Bounces);
        assert_eq!(of_other_client.harm_in(&harm), Harm::Bounces);
    }

    #[test]
    fn a_bounce_is_behind_failed_commands_only_if_its_own_command_failed() {
        let harm = RunHarm {
            repeated_redirects: 1,
            failed_commands: Some(1),
            ..RunHarm::default()
        };
        let bounce = |fate| RankedFacts {
            fate: Some(fate),
            ..brief(Cause::MutualReplicas)
        };
        let failed = bounce(CommandFate::Failed("REDIRECT"));
        assert_eq!(failed.harm_in(&harm), Harm::FailedCommands);
        assert_eq!(bounce(CommandFate::Served).harm_in(&harm), Harm::Bounces);
    }

    #[test]
    fn a_command_that_never_recovered_precedes_a_sentinel_that_may_have_misled_it() {
        let disagreement = Cause::all().find(|it| it.check() == CheckId::SentinelDisagreement);
        let rank = |cause| brief(cause).precedence(Harm::NoRecovery);
        assert!(rank(Cause::Error("READONLY")) < rank(disagreement.unwrap()));
    }

    #[test]
    fn an_error_is_behind_a_lack_of_recovery_only_within_that_outage() {
        let harm = RunHarm {
            unrecovered_clients: 1,
            failed_commands: Some(1),
            ..RunHarm::default()
        };
        let error = brief(Cause::Error("READONLY"));
        let endless = RankedFacts {
            outage: Some(Harm::NoRecovery),
            ..error
        };
        assert_eq!(endless.harm_in(&harm), Harm::NoRecovery);
        assert_eq!(error.harm_in(&harm), Harm::FailedCommands);
    }
}

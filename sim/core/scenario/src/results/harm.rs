//! The one record of what the clients suffered in a run.

use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Cause, CheckId, ClientGroupReport, Harm, JudgedExtent, ReadOrWrite, RunReport};
use crate::scenario::check_config;

/// The harm to the clients in one run, whoever caused it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RunHarm {
    /// The worst kind of harm. Missing if the clients suffered none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst: Option<Harm>,
    /// The worst harm that the main finding is behind. It is less than `worst` if no check has a
    /// finding about that. Missing if the run is not flagged, or an earlier release wrote this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of_main_finding: Option<Harm>,
    /// The acknowledged writes that were gone at the end. It is final only if none is at risk. Null
    /// if none was seen to be lost, but the run could not be judged for that.
    pub lost_writes: Option<u64>,
    /// The acknowledged writes that a node lacks which may yet become the only primary of their
    /// shard, because the run ended before the roles had settled.
    pub writes_at_risk: u64,
    /// The state that puts them at risk, as a clause. Missing if none is at risk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<String>,
    /// The clients whose reads or writes had gone unserved for over two seconds when the run ended.
    pub unrecovered_clients: u64,
    /// The findings about wrong or repeated data.
    pub wrong_data: u64,
    /// The commands that ended with an error. Null if they were not counted.
    pub failed_commands: Option<u64>,
    /// The longest outage of any client, in nanoseconds: from a request that failed or waited until
    /// one of its kind was served. It leaves out a final pause of over a second in which the client
    /// had nothing to send, once a primary could serve it.
    pub outage_ns: u64,
    /// The longest outage of a client that recovered. Missing if that is `outage_ns`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered_outage_ns: Option<u64>,
    /// The redirects of each bounced command after its first: `bounces.total`, unless the `bounce`
    /// check is off.
    pub repeated_redirects: u64,
    /// The part of each client group, in the scenario's order.
    #[serde(skip)]
    pub groups: Vec<ClientGroupHarm>,
}

/// The harm to one group of clients.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientGroupHarm {
    pub lost_writes: u64,
    /// By [`ReadOrWrite`]: the longest outage of its clients, in nanoseconds.
    pub outage_ns: [u64; 2],
    /// By [`ReadOrWrite`]: whether some client's commands of that kind never recovered.
    pub is_unrecovered: [bool; 2],
    /// True if a check has found one of its clients stuck.
    pub is_stuck: bool,
    pub bounced_clients: u64,
}

impl ClientGroupHarm {
    pub fn has_recovered(&self) -> bool {
        !self.is_stuck && self.is_unrecovered == [false; 2]
    }
}

impl RunHarm {
    /// The length beyond which an outage is long.
    pub const LONG_OUTAGE: Duration = check_config::LONG_OUTAGE;

    /// Returns the part of the harm that a report shows. Only the run itself knows the writes at
    /// risk, and all clients that never recovered.
    pub fn of_report(report: &RunReport) -> RunHarm {
        let has_findings = !report.causes.is_empty();

        let has_bounced = report.causes.contains_key(CheckId::Bounce.name());

        let mut harm = RunHarm {
            lost_writes: JudgedExtent::of_run(CheckId::LostWrite, report).known(report.writes.lost),
            failed_commands: Some(report.commands.failed),
            outage_ns: report.outage_ns(),
            groups: vec![ClientGroupHarm::default(); report.groups.len()],
            ..RunHarm::default()
        };
        if has_findings {
            let causes = Cause::all().filter(|cause| cause.is_wrong_data());
            harm.wrong_data = causes.map(|cause| report.count_findings(cause)).sum();
        }
        if has_bounced {
            harm.repeated_redirects = report.bounces.total;
        }
        harm.update_worst();
        harm
    }

    /// Returns the longest outage of one kind of command. A stored record does not have it.
    pub fn outage_ns_of(&self, kind: ReadOrWrite) -> u64 {
        let of_groups = self
            .groups
            .iter()
            .map(|group| group.outage_ns[kind as usize]);
        of_groups.max().unwrap_or(0)
    }

    /// Returns the longest outages of each group, by [`ReadOrWrite`].
    pub fn group_outages_ns(&self) -> Vec<[u64; 2]> {
        self.groups.iter().map(|group| group.outage_ns).collect()
    }

    /// Raises each figure to that of `other`, if that is worse.
    pub fn merge(&mut self, other: &RunHarm) {
        let recovered_ns = |harm: &RunHarm| harm.recovered_outage_ns.unwrap_or(harm.outage_ns);
        let longest_recovered_ns = recovered_ns(self).max(recovered_ns(other));
        self.outage_ns = self.outage_ns.max(other.outage_ns);
        self.recovered_outage_ns = Some(longest_recovered_ns).filter(|ns| *ns < self.outage_ns);

        if other.writes_at_risk > self.writes_at_risk {
            self.writes_at_risk = other.writes_at_risk;
            self.risk.clone_from(&other.risk);
        }

        self.lost_writes = larger_count(self.lost_writes, other.lost_writes);
        self.unrecovered_clients = self.unrecovered_clients.max(other.unrecovered_clients);
        self.wrong_data = self.wrong_data.max(other.wrong_data);
        self.failed_commands = larger_count(self.failed_commands, other.failed_commands);
        self.repeated_redirects = self.repeated_redirects.max(other.repeated_redirects);
        self.of_main_finding = self
            .of_main_finding
            .into_iter()
            .chain(other.of_main_finding)
            .min();
        self.update_worst();
    }

    /// Derives `worst` from the figures.
    pub fn update_worst(&mut self) {
        self.worst = Harm::OF_CLIENTS.into_iter().find(|kind| self.has(*kind));
    }

    /// Returns the figure that measures one kind of harm, in its own unit, as far as it was seen.
    pub fn amount(&self, kind: Harm) -> u64 {
        match kind {
            Harm::LostData => self.lost_writes.unwrap_or(0) + self.writes_at_risk,
            // A group that still has one such client has not recovered.
            Harm::NoRecovery => {
                let groups = self.groups.iter().filter(|group| !group.has_recovered());
                (groups.count() as u64).max(self.unrecovered_clients.min(1))
            }
            Harm::WrongData => self.wrong_data,
            Harm::FailedCommands => self.failed_commands.unwrap_or(0),
            Harm::LongOutage => self.outage_ns,
            Harm::Bounces => self.repeated_redirects,
            Harm::ServerDefect | Harm::Degradation | Harm::Unnoticed => 0,
        }
    }

    /// Returns the extent to which `check` has judged this run. One that has not settled has no
    /// final count of lost writes.
    pub fn judged_extent(&self, check: CheckId, report: &RunReport) -> JudgedExtent {
        let extent = JudgedExtent::of_run(check, report);
        let is_open = check == CheckId::LostWrite && self.writes_at_risk > 0;
        if is_open && extent == JudgedExtent::Whole {
            JudgedExtent::Part
        } else {
            extent
        }
    }

    /// Returns whether the clients suffered this kind of harm.
    pub fn has(&self, kind: Harm) -> bool {
        if kind == Harm::LongOutage {
            self.outage_ns > Self::LONG_OUTAGE.0
        } else {
            self.amount(kind) > 0
        }
    }
}

/// Returns the larger of two counts. Zero in one run says nothing about a run whose count is unknown.
pub fn larger_count(one: Option<u64>, other: Option<u64>) -> Option<u64> {
    one.max(other).filter(|most| *most > 0 || one == other)
}

impl RunReport {
    /// Returns the number of findings with `cause`, including those that the report omits.
    pub fn count_findings(&self, cause: Cause) -> u64 {
        let of_check = self.causes.get(cause.check().name());
        let of_cause = of_check.and_then(|causes| causes.get(cause.name()));
        of_cause.map_or(0, |count| count.findings)
    }

    /// Returns the longest outage of any client's commands of one kind.
    pub fn longest_outage_ns(&self, kind: ReadOrWrite) -> u64 {
        let of_group = |group: &ClientGroupReport| match kind {
            ReadOrWrite::Read => group.reads.longest_outage_ns,
            ReadOrWrite::Write => group.writes.longest_outage_ns,
        };
        self.groups.iter().map(of_group).max().unwrap_or(0)
    }

    /// Returns the longest outage of any client.
    pub(super) fn outage_ns(&self) -> u64 {
        let reads = self.longest_outage_ns(ReadOrWrite::Read);
        reads.max(self.longest_outage_ns(ReadOrWrite::Write))
    }
}

impl Cause {
    /// Returns whether its findings count as wrong data. A program's exit code does not say what
    /// went wrong.
    pub fn is_wrong_data(self) -> bool {
        self.harm() == Harm::WrongData && self.check() != CheckId::ProgramFailed
    }

    /// Returns the harm of a typical finding with this cause.
    pub fn harm(self) -> Harm {
        match (self.check(), self) {
            (CheckId::DuplicateWrite, Cause::NoEffect | Cause::UnseenEffect) => Harm::Unnoticed,
            // The clients have lost nothing yet, or else `lost-write` has a finding.
            (CheckId::TwoPrimaries, Cause::SeveralWritten) => Harm::Degradation,
            (CheckId::StuckClient, Cause::EndedLate) => Harm::LongOutage,
            (check, _) => check.description().harm,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_harm_outranks_all_later_ones() {
        type Addition = fn(&mut RunHarm);
        let additions: [(Harm, Addition); 6] = [
            (Harm::Bounces, |harm| harm.repeated_redirects = 9_000),
            (Harm::LongOutage, |harm| harm.outage_ns = 5_000_000_001),
            (Harm::FailedCommands, |harm| harm.failed_commands = Some(1)),
            (Harm::WrongData, |harm| harm.wrong_data = 1),
            (Harm::NoRecovery, |harm| harm.unrecovered_clients = 1),
            (Harm::LostData, |harm| harm.writes_at_risk = 1),
        ];

        let mut harm = RunHarm {
            outage_ns: RunHarm::LONG_OUTAGE.0,
            ..RunHarm::default()
        };
        harm.update_worst();
        assert_eq!(harm.worst, None);

        for (expected, add) in additions {
            add(&mut harm);
            harm.update_worst();
            assert_eq!(harm.worst, Some(expected));
        }
    }
}

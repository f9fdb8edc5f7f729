//! The stored form of diagnosed outages and origins.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Owner, ReadOrWrite, RunReport};
use rebound_scenario::scenario::Plan;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use crate::diagnosis::OutagePhaseCause;
pub use crate::diagnosis::OutageSpread;
pub use crate::diagnosis::remedy::ClientRemedy;
use crate::diagnosis::{DiagnosedOutage, origins};
use crate::events::ClientOutage;
pub use crate::governing::GoverningSetting;
pub use crate::identity::ObstacleId;
use crate::state::recording::OutageRecorder;
use crate::words::Wording;

/// The party that caused a bad state of the servers, and the reason why the state lasted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FindingOrigin {
    /// The index in `findings`.
    pub finding: usize,
    /// The state as a clause, if it lasts until the end of the run and no outage shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub final_state: Option<String>,
    /// The explanation, in sentences.
    pub why: String,
}

/// The part of an explained outage that counts as harm.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MeasuredPeriod {
    /// The virtual time of the first request that failed or waited, in nanoseconds.
    pub since_ns: u64,
    /// The length in nanoseconds. The longest of a run is its `harm.outage_ns`.
    pub length_ns: u64,
    /// The time that follows, in which the client had nothing of this kind to send.
    pub idle_ns: u64,
    /// The length of the group's outage of reads, if that is longer and has no entry of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longer_reads_ns: Option<u64>,
}

/// An outage of one client, split into phases.
// `stored_outage` implements `Deserialize`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExplainedOutage {
    /// The client's group.
    pub group: String,
    /// The client, as `group/number`.
    pub client: String,
    /// True for an outage of writes, and false for one of reads.
    pub of_writes: bool,
    /// True if it concerns only the blocking pops or the subscriptions of a real client.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_consumer: bool,
    /// True if the client is one of several of a program, so that the others may have been served.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_peers: bool,
    /// The pattern of the affected requests, if a real client had others of this kind served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// The rest of the group, if most of it had a clearly shorter outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<OutageSpread>,
    /// In a cluster, the first primary of the affected shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<String>,
    /// The last time at which any shard served a real client, if the others have stopped too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_served_ns: Option<u64>,
    /// The virtual time at which it began, in nanoseconds.
    pub since_ns: u64,
    /// The virtual time at which it ended, or else the end of the run.
    pub until_ns: u64,
    /// False if the outage lasted until the end of the run.
    pub ended: bool,
    /// True if the client sent no further command of this kind to the shard. The run does not show
    /// whether such a client would have recovered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_retried: bool,
    /// The requests that never got a reply, although the client was served again on another
    /// connection. Missing if there were none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unanswered_requests: Option<NonZeroU64>,
    /// The part that the text and `harm` count, and the idle time that follows it. If it is missing,
    /// all of the outage counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured: Option<MeasuredPeriod>,
    /// Consecutive phases that cover the whole outage.
    pub phases: Vec<OutagePhase>,
}

impl ExplainedOutage {
    /// Returns the length in nanoseconds.
    pub fn length_ns(&self) -> u64 {
        self.until_ns.saturating_sub(self.since_ns)
    }

    /// Returns the name of its group, or that of its client if it says nothing about the others.
    pub fn subject(&self) -> &str {
        if self.has_peers {
            &self.client
        } else {
            &self.group
        }
    }

    /// Returns the nanoseconds for which `owner` is responsible.
    pub fn owned_ns(&self, owner: Owner) -> u64 {
        let owned = self
            .phases
            .iter()
            .filter(|phase| phase.owner == Some(owner));
        owned.map(|phase| phase.length_ns).sum()
    }

    /// Returns the outage without the time that does not count as harm.
    #[must_use]
    pub fn measured_part(&self) -> ExplainedOutage {
        let mut part = self.clone();
        let Some(period) = self.measured else {
            return part;
        };

        part.since_ns = period.since_ns;
        part.shorten_to(Time(period.since_ns.saturating_add(period.length_ns)));
        part.phases.retain_mut(|phase| {
            let early = period.since_ns.saturating_sub(phase.since_ns);
            phase.since_ns += early;
            phase.length_ns = phase.length_ns.saturating_sub(early);
            phase.length_ns > 0
        });
        part
    }

    /// Returns whether a [measured part](Self::measured_part) shows a client that never recovered.
    pub fn is_without_recovery(&self) -> bool {
        ClientOutage::lacks_recovery(self.ended || self.not_retried, Duration(self.length_ns()))
    }

    /// Returns the remedies that each address a fifth or more of the client's part, the best first.
    pub fn remedies(&self) -> Vec<ClientRemedy> {
        let mut saved = BTreeMap::<_, u64>::new();
        for phase in &self.phases {
            *saved.entry(phase.remedy).or_default() += phase.length_ns;
        }

        let mut remedies: Vec<ClientRemedy> = saved.keys().flatten().copied().collect();
        remedies.retain(|remedy| saved[&Some(*remedy)] >= self.owned_ns(Owner::Client) / 5);
        remedies.sort_by_key(|remedy| Reverse(saved[&Some(*remedy)]));
        remedies
    }

    /// Returns the phase that best explains why the client was not served after the servers had last
    /// recovered. A short delay, such as a new dial, is only its reaction to the obstacle.
    pub fn final_obstacle(&self) -> Option<&OutagePhase> {
        let is_reaction = |phase: &OutagePhase| {
            phase.cause == OutagePhaseCause::ClientDelay
                && phase.length_ns < ClientOutage::LONGEST_SILENCE.0
        };

        self.phases
            .iter()
            .rev()
            .filter(|phase| phase.length_ns > 0)
            .take_while(|phase| phase.cause != OutagePhaseCause::NoPrimary)
            .max_by_key(|phase| (!is_reaction(phase), phase.length_ns))
    }

    /// Cuts off the time after `end`, in which the client asked for nothing.
    pub fn shorten_to(&mut self, end: Time) {
        self.until_ns = end.0.max(self.since_ns);
        self.phases.retain(|phase| phase.since_ns < end.0);
        if let Some(last) = self.phases.last_mut() {
            last.length_ns = last.length_ns.min(end.0 - last.since_ns);
        }
    }

    /// Adds the time until `end`, in which the client had work and a connection, and sent nothing.
    pub fn extend_to(&mut self, end: Time) {
        self.phases.push(OutagePhase {
            since_ns: self.until_ns,
            length_ns: end.since(Time(self.until_ns)).0,
            cause: OutagePhaseCause::ClientDelay,
            obstacle: ObstacleId::unused_connection(),
            owner: Some(Owner::Client),
            why: Wording::unused_connection(self.subject()),
            setting: None,
            remedy: Some(ClientRemedy::RetrySooner),
            has_wrong_slot_map: false,
        });
        self.until_ns = end.0;
    }

    /// Returns the first phase of each obstacle, with the total length of all phases that have
    /// it and their number.
    pub fn totals(&self) -> Vec<(&OutagePhase, u64, u64)> {
        let mut totals: Vec<(&OutagePhase, u64, u64)> = Vec::new();
        // A change of owner splits a phase, but does not make two periods of it.
        for period in self
            .phases
            .chunk_by(|part, next| part.obstacle == next.obstacle)
        {
            let phase = &period[0];
            let length = period.iter().map(|part| part.length_ns).sum();
            match totals
                .iter_mut()
                .find(|(first, ..)| first.obstacle == phase.obstacle)
            {
                Some((_, nanos, count)) => {
                    *nanos += length;
                    *count += 1;
                }
                None => totals.push((phase, length, 1)),
            }
        }
        totals
    }
}

/// A part of an outage in which one thing prevented the next request from succeeding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OutagePhase {
    /// The virtual time at which it began, in nanoseconds.
    pub since_ns: u64,
    /// Its length in nanoseconds.
    pub length_ns: u64,
    /// The kind of obstacle.
    pub cause: OutagePhaseCause,
    /// An opaque identity, which the phases of one run share if they have the same obstacle. The
    /// results of earlier releases lack it.
    #[serde(default, skip_serializing_if = "ObstacleId::is_from_earlier_release")]
    #[schemars(with = "String")]
    pub obstacle: ObstacleId,
    /// The party that is responsible for this time. The results of earlier releases lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The party that was being waited for and the reason, as a clause.
    pub why: String,
    /// The setting whose timer or gate caused it. Earlier releases also name a client's parameters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setting: Option<String>,
    /// The change to the client that would shorten it, if the client owns it and the run shows one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<ClientRemedy>,
    /// True if the client had fetched the slot map again, and the server's answer was wrong.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_wrong_slot_map: bool,
}

impl OutagePhase {
    /// Returns the setting that governs its length.
    pub fn governing_setting(&self) -> Option<GoverningSetting> {
        self.setting.as_deref()?.parse().ok()
    }
}

impl DiagnosedOutage {
    /// Words the outage for a report.
    pub fn explain(&self, wording: Wording<'_>) -> ExplainedOutage {
        let plan = wording.0;
        let client = self.outage.client;
        let group = &plan.groups[plan.group_of(client.0).0].name;
        let subject = wording.subject(client);

        let phases = self.phases.iter().map(|(period, obstacle, owner)| {
            let clause = wording.obstacle(&subject, obstacle);
            let setting = clause
                .setting
                .filter(|setting| self.depends_on(*setting, period));
            let remedy = if *owner == Owner::Client {
                obstacle.remedy(&self.outage)
            } else {
                None
            };
            OutagePhase {
                since_ns: period.start.nanos(),
                length_ns: period.end.since(period.start).as_nanos(),
                cause: obstacle.cause(),
                obstacle: ObstacleId::of(obstacle, plan),
                owner: Some(*owner),
                why: clause.text,
                setting: setting.map(|setting| setting.to_string()),
                remedy,
                has_wrong_slot_map: obstacle.has_wrong_slot_map(),
            }
        });

        // If a real client's outage has no shard, `self.shard` may be just the default.
        let is_shard_known = self.outage.shard.is_some() || !plan.is_external(client);
        let names_shard = plan.cluster.is_some() && is_shard_known;
        ExplainedOutage {
            group: group.clone(),
            client: plan.client_name(client),
            of_writes: self.outage.is_of_writes(),
            of_consumer: self.outage.of_consumer,
            has_peers: plan.has_named_peers(client),
            request: self.affected_request(plan),
            spread: self.spread,
            shard: names_shard.then(|| plan.node_name(self.shard).to_owned()),
            last_served_ns: self.outage.last_served_at.map(Time::nanos),
            since_ns: self.since.nanos(),
            until_ns: self.outage.until.nanos(),
            ended: self.outage.has_ended,
            not_retried: self.measured.has_ended && !self.outage.has_ended,
            measured: Some(MeasuredPeriod {
                since_ns: self.measured.since.nanos(),
                length_ns: self.length_ns(),
                idle_ns: self.outage.until.since(self.measured.until).0,
                longer_reads_ns: self.longer_reads_ns,
            }),
            unanswered_requests: NonZeroU64::new(self.count_unanswered(plan)),
            phases: phases.collect(),
        }
    }

    /// Returns whether the harm depends on the setting of the phase in `period`. An earlier failover
    /// does not help a client that never recovers, or that takes longer than the detection to follow.
    fn depends_on(&self, setting: GoverningSetting, period: &Range<Time>) -> bool {
        use GoverningSetting::{ClusterNodeTimeout, DownAfterMilliseconds};
        if !matches!(setting, ClusterNodeTimeout | DownAfterMilliseconds) {
            return true;
        }

        let of_client = self
            .phases
            .iter()
            .filter(|(.., owner)| *owner == Owner::Client);
        let delay: u64 = of_client.map(|(own, ..)| own.end.since(own.start).0).sum();
        !self.is_without_recovery() && delay < period.end.since(period.start).0
    }

    fn affected_request(&self, plan: &Plan) -> Option<String> {
        let clients = plan.visit.as_ref()?;
        let request = clients.command_request(self.outage.client, self.outage.only_like?)?;
        Some(request.pattern())
    }

    fn count_unanswered(&self, plan: &Plan) -> u64 {
        let outage = &self.outage;
        let overtaken = plan
            .visit
            .iter()
            .flat_map(|clients| clients.overtaken_commands());
        let unanswered = overtaken.filter(|command| {
            !command.is_answered
                && command.client == outage.client
                && command.shard == outage.shard
                && ReadOrWrite::of(command.kind) == outage.kind
                && (outage.since..=outage.until).contains(&command.overtaken_at)
        });
        unanswered.count() as u64
    }
}

impl FindingOrigin {
    /// Returns the origins of the findings, as far as the run shows them and `outages` do not.
    pub fn all(
        recorder: &OutageRecorder<'_>,
        report: &RunReport,
        outages: &[DiagnosedOutage],
    ) -> Vec<FindingOrigin> {
        let wording = Wording(recorder.plan);
        let explain = |(index, finding)| {
            let (state, facts) = origins::find(recorder, finding, report, outages)?;
            let sentences: Vec<_> = facts.iter().map(|fact| wording.origin(fact)).collect();
            Some(FindingOrigin {
                finding: index,
                final_state: state.map(|state| wording.final_state(&state)),
                why: sentences.join(" "),
            })
        };
        (0..).zip(&report.findings).filter_map(explain).collect()
    }
}

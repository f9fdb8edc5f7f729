//! The sentences of a risk.

use itertools::Itertools;
use rebound_import::drill::{MOVED_NAME, SERVICE};
use rebound_sim::scenario::Plan;
use rebound_trial::figures::OutageLength;
use rebound_view::{count, short_span};

use super::{RiskExample, RiskKind};
use crate::cause::{RestartSource, RiskCause};
use crate::settings::SECOND;

pub(super) const MISCONFIGURED: &str = "As given, the configuration does not work.";
pub(super) const IN_DOUBT: &str = "As given, the configuration may not work.";

impl RiskExample<'_> {
    pub(super) fn title(&self, plan: &Plan) -> String {
        let subject = self.row.failover.properties().subject;
        let predicate = match self.kind {
            RiskKind::Misconfigured => return MISCONFIGURED.to_owned(),
            RiskKind::OldDataLost => self.old_data(plan),
            // A figure would describe a path that no input shows.
            RiskKind::RecentWritesLost if self.has_guessed_path(plan) => {
                "can lose writes".to_owned()
            }
            RiskKind::NoRecovery | RiskKind::LongOutage if self.has_guessed_path(plan) => {
                format!("can stop {}", self.stopped_requests())
            }
            RiskKind::RecentWritesLost => self.figures.describe_loss(),
            RiskKind::NoRecovery | RiskKind::LongOutage => self.outage(),
            RiskKind::Bounces => format!(
                "bounces commands, with {}",
                count(self.figures.harm.repeated_redirects, "repeated redirect")
            ),
            RiskKind::NoFailover => "promotes no replica".to_owned(),
            RiskKind::RepeatedFailovers => "causes repeated failovers".to_owned(),
        };
        format!("{subject} {predicate}.")
    }

    fn old_data(&self, plan: &Plan) -> String {
        let Some(RiskCause::Restart { source, .. }) = self.cause else {
            return "loses old data".to_owned();
        };

        let is_one_shard =
            plan.cluster.is_some() && self.row.failover.properties().is_single_crash();
        let data = if is_one_shard {
            "its shard's data"
        } else {
            "all data"
        };
        match source {
            RestartSource::NoVolume | RestartSource::NothingSaved => format!("erases {data}"),
            RestartSource::Snapshot => format!("erases {data} since the last snapshot"),
            RestartSource::AppendOnlyFile => "loses old data".to_owned(),
        }
    }

    /// Returns whether the clients follow a name that the drill has invented for a hand-over.
    fn has_guessed_path(&self, plan: &Plan) -> bool {
        let evidence = self.row.evidence.iter();
        let mut runs = evidence.filter_map(|evidence| evidence.run.as_ref());
        let has_assumed_name = runs.any(|run| {
            let first = run.plan.document.names.first();
            first.is_some_and(|entry| entry.name == SERVICE)
        });
        has_assumed_name && plan.platform.is_none()
    }

    fn stopped_requests(&self) -> &'static str {
        let [_, reads] = self.figures.outages();
        if reads == OutageLength::Ns(0) {
            "writes"
        } else {
            "the service"
        }
    }

    fn outage(&self) -> String {
        let object = self.stopped_requests();
        match self.figures.outage() {
            length @ (OutageLength::Ns(_) | OutageLength::AtLeastNs(_)) => {
                format!("stops {object} for {length}")
            }
            OutageLength::UntilHealed => format!("stops {object} until the network heals"),
            OutageLength::UntilRestarted if self.row.failover.properties().is_single_crash() => {
                format!("stops {object} until it is restarted")
            }
            OutageLength::UntilRestarted => format!("stops {object} until it returns"),
            OutageLength::NeverEnds => format!(
                "stops {object}, with no recovery in {}",
                short_span(self.figures.harm.outage_ns)
            ),
        }
    }

    pub(super) fn why(&self, plan: &Plan) -> String {
        let mut text = match &self.cause {
            Some(cause) => self.describe(cause),
            // The difference between the servers is then all that is known.
            None if self.deciding_primary().is_some() => String::new(),
            None => {
                "The runs do not show the cause. --verbose has their replay commands.".to_owned()
            }
        };

        // A failover would have saved the data, so the reason for its absence is part of the cause.
        if self.kind == RiskKind::OldDataLost
            && self.row.causes.lacks_failover
            && let Some(cause) = &self.row.causes.outage
            && cause.rules_out_failover()
        {
            text = format!("{text} {}", self.describe(cause));
        }

        // The harm of such a hand-over depends on how the clients find the new primary.
        if self.kind != RiskKind::Bounces && self.has_guessed_path(plan) {
            text = format!("{text} {MOVED_NAME}");
        }

        // Every seed shows the harm with that primary, so a share of all runs would mislead.
        if let Some(primary) = self.deciding_primary() {
            let server = &primary.server;
            let time = if primary.is_successor {
                format!("once a failover has made {server} the primary")
            } else {
                format!("while {server} is the primary")
            };
            let text = format!("{text} This happens {time}. {}", primary.difference);
            return text.trim().to_owned();
        }

        let runs = &self.row.sample.runs;
        let lengths = runs.iter().filter_map(|run| run.harm.outage().known_ns());
        let has_dns_cache = plan.platform.is_some()
            && plan.cluster.is_none()
            && runs.iter().any(|run| run.position > 0);
        if self.kind == RiskKind::LongOutage
            && has_dns_cache
            && let Some((least, most)) = lengths.minmax().into_option()
            && most > least + SECOND
        {
            let [least, most] = [least, most].map(short_span);
            text +=
                &format!(" It lasted {least} to {most}, at several ages of the cached DNS record.");
        }

        let alike = runs.iter().filter(|run| {
            if self.kind.is_loss() {
                run.harm.agrees_on_loss(self.figures)
            } else if self.kind == RiskKind::Bounces {
                run.harm.harm.repeated_redirects > 0
            } else {
                self.kind != RiskKind::NoRecovery || run.harm.outage().needs_repair()
            }
        });
        let alike = alike.count();
        if alike < runs.len() {
            text += &format!(" It happened in {alike} of {} runs.", runs.len());
        }
        text
    }

    fn describe(&self, cause: &RiskCause) -> String {
        let sentence = match cause {
            RiskCause::Restart { source, is_copied } => &describe_restart(*source, *is_copied),
            RiskCause::StalePrimary => {
                "A node that lacks the data becomes the primary, and the others copy it once they resync."
            }
            RiskCause::TwoPrimaries => {
                "The old primary still accepts writes while a replica takes over, and later discards them."
            }
            RiskCause::RivalPrimary => {
                "Two servers accept writes although no replica is promoted, and one of them later discards its own."
            }
            RiskCause::WritableReplica { replica } => &format!(
                "{replica} accepts writes while another server is the primary. With replica-read-only \
                 off, it does so even as a replica."
            ),
            RiskCause::Unreplicated => {
                "The primary dies before it has sent its last writes to the replica that takes over."
            }
            RiskCause::DetachedSuccessor {
                successor,
                followed,
            } => &describe_detachment(successor, followed.as_deref()),
            RiskCause::RepeatedFailovers { promotions } => {
                &format!("One run had {promotions} promotions in one shard.")
            }
            RiskCause::NewAddresses => {
                "Every node returns at a new address, and knows only the old ones of the others, \
                 until CLUSTER MEET introduces them."
            }
            RiskCause::SharedHost => {
                "All servers are lost together, so no replica is left to take over."
            }
            RiskCause::NoReplica => "The primary has no replica that could take over.",
            RiskCause::NoAutomaticFailover => {
                "Nothing promotes a replica: the inputs show no Sentinel and no cluster."
            }
            RiskCause::ImpossibleQuorum { quorum, sentinels } => &format!(
                "The quorum is {quorum}, so {} can never fail over.",
                count(*sentinels as u64, "Sentinel")
            ),
            RiskCause::FewVoters { voters: 1 } => {
                "One primary has all slots. Only primaries with slots vote, so none can elect its replica."
            }
            RiskCause::FewVoters { voters } => &format!(
                "Only {voters} primaries have slots, so no majority is left to elect a replica."
            ),
            RiskCause::Obstacle {
                clause,
                setting,
                is_of_client,
                ..
            } => {
                let setting = setting
                    .as_ref()
                    .map_or(String::new(), |name| format!(" ({name})"));
                &format!(
                    "{} {clause}{setting}.",
                    self.obstacle_opening(*is_of_client)
                )
            }
            RiskCause::Mistake { text } | RiskCause::Bounce { why: text, .. } => text,
        };
        sentence.to_owned()
    }

    fn obstacle_opening(&self, is_of_client: bool) -> String {
        let imposed = self.row.causes.imposed_outage_ns;
        if imposed > 0 {
            format!("After the fault's own {},", short_span(imposed))
        } else if is_of_client {
            "The servers were ready, but the client was not:".to_owned()
        } else if self.kind == RiskKind::NoRecovery {
            "It stayed down because".to_owned()
        } else {
            "In its longest phase,".to_owned()
        }
    }
}

fn describe_restart(source: RestartSource, is_copied: bool) -> String {
    let state = match source {
        RestartSource::NoVolume => "has no volume, and so returns empty",
        RestartSource::NothingSaved => "saves nothing, and so returns empty",
        RestartSource::Snapshot => "has no AOF, and returns with an old snapshot",
        RestartSource::AppendOnlyFile => "returns with an AOF that lacks those writes",
    };

    if is_copied {
        format!("It {state} before any failover. Its replicas copy it once they resync.")
    } else {
        format!("A server {state}.")
    }
}

fn describe_detachment(successor: &str, followed: Option<&str>) -> String {
    let state = match followed {
        Some(other) => format!("was a replica of {other} instead"),
        None => "had no link to it".to_owned(),
    };
    format!("When the primary stopped, {successor} {state}, and then took over without its writes.")
}

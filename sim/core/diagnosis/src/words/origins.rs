//! The sentences for the origin of a bad state of the servers.

use rebound_server::text::{grouped, truncate};
use rebound_server::valkey::{Addr, ErrorKind, NodeId};

use super::phrases::{count, join_with_and, times};
use super::{Wording, only_if};
use crate::diagnosis::failures::error_code;
use crate::diagnosis::origins::{FinalBadState, OriginFact, SentinelNeglect};
use crate::state::ReplicaOfSender::{Operator, Sentinel};
use crate::state::refusals::SyncAttempts;

/// The longest quotation from a log.
const MAX_QUOTED: usize = 200;

impl Wording<'_> {
    pub(crate) fn final_state(self, state: &FinalBadState) -> String {
        match state {
            FinalBadState::Primaries(nodes) => format!("{} were primaries", self.nodes(nodes)),
            FinalBadState::Orphan(id) => format!("{} did not replicate", self.node(*id)),
        }
    }

    pub(crate) fn origin(self, fact: &OriginFact) -> String {
        use OriginFact::*;
        let role = |primary: Option<Addr>, at| match primary {
            Some(primary) => format!("a replica of {} at {at}", self.host_at(primary)),
            None => format!("a primary at {at}"),
        };

        match *fact {
            FinalObstacle(ref why) => format!("At the end, {}.", self.server_obstacle(why).text),
            Started(id, to, at) => format!("{} started as {}.", self.node(id), role(to, at)),
            ChoseThemselves(ref nodes) => {
                let (plural, subject) = if nodes.len() > 1 {
                    ("s", "each")
                } else {
                    ("", "it")
                };
                format!(
                    "No Sentinel answered the start script{plural} of {}, and {subject} started \
                     as a primary.",
                    self.nodes(nodes)
                )
            }
            Reconfigured(id, to, at, Operator) => {
                format!("The operator made {} {}.", self.node(id), role(to, at))
            }
            Reconfigured(id, None, at, Sentinel { by, .. }) => {
                format!("{} promoted {} at {at}.", self.sentinel(by), self.node(id))
            }
            Reconfigured(id, to, at, Sentinel { by, event, .. }) => {
                let by = self.sentinel(by);
                let name = self.node(id);
                format!("{by} made {name} {} ({}).", role(to, at), event.name())
            }
            ListedTwice {
                node,
                by,
                event,
                has_moved,
            } => {
                let by = self.sentinel(by);
                let name = self.node(node);
                let event = event.name();
                let when = only_if(has_moved, " after its address changed");
                format!(
                    "{by} listed {name} as a replica of {name}{when}, and demoted it ({event})."
                )
            }
            StillMonitored(id, ref by) => {
                let sentinels: Vec<_> = by.iter().map(|id| self.sentinel(*id)).collect();
                let by = join_with_and(&sentinels);
                format!("{by} still monitored {} as the primary.", self.node(id))
            }
            NotDemoted(id, ref why) => self.neglect(id, why) + ", so none demotes it.",
            NotReconfigured(id, ref why) => self.neglect(id, why) + ", so none reconfigures it.",
            BufferOverflows(links) => format!(
                "Its link exceeded client-output-buffer-limit {}.",
                times(links)
            ),
            RejectedSyncs(replica, primary, attempts) => self.syncs(replica, primary, attempts),
            SlowHandOver(ref hand_over) => self.slow_hand_over(hand_over),
            Complaint(ref logged) => {
                let line = truncate(logged.line.trim_end_matches('.'), MAX_QUOTED);
                format!("{} logged \"{line}\".", self.host(logged.host))
            }
        }
    }

    fn neglect(self, id: NodeId, neglect: &SentinelNeglect) -> String {
        match *neglect {
            SentinelNeglect::NoneRunning => "No Sentinel was running".to_owned(),
            SentinelNeglect::Refused(ref refusal) => self.refusal(refusal),
            SentinelNeglect::MarkedDown { has_moved } => {
                format!("The Sentinels had {}", self.marked_down(id, has_moved))
            }
            SentinelNeglect::Unlisted {
                since,
                lacked_record,
            } => format!(
                "The Sentinels have not listed {} as a replica since {}{}",
                self.node(id),
                since.name(),
                only_if(lacked_record, ", when its name had no DNS record")
            ),
        }
    }

    fn syncs(self, replica: NodeId, primary: NodeId, attempts: SyncAttempts) -> String {
        let (error, rejected) = attempts.rejected.expect("some attempts were rejected");
        let all = count(attempts.dials, "attempt");
        let share = if rejected == attempts.dials && rejected > 1 {
            format!("all {all}")
        } else {
            format!("{} of {all}", grouped(rejected))
        };
        let hint = format!(": {} has no masterauth (primaryauth)", self.node(replica));
        let lacks_password = error == ErrorKind::NoAuth && !attempts.has_sent_password;
        format!(
            "{} refused {share} with {}{}{}.",
            self.node(primary),
            error_code(error),
            only_if(attempts.granted == 0, ", and began no resync"),
            only_if(lacks_password, &hint)
        )
    }
}

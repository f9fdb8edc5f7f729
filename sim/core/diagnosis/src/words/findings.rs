//! The sentences for redirect chains and elections.

use rebound_engine::Time;
use rebound_scenario::scenario::wire_evidence::{AskingPlace, HopRoute, ObservedHop};
use rebound_server::text::grouped;
use rebound_server::valkey::{HashSlot, NodeId};

use super::phrases::{count, count_votes, join_nodes};
use super::{Wording, only_if};
use crate::diagnosis::findings::{
    Candidacy, ElectionResult, RedirectLoopDiagnosis, TrackedRedirect,
};
use crate::diagnosis::unsettled::UnsettledRoles;
use crate::state::SlotAssignment;
use crate::state::setslot_waits::SetSlotWait;

impl Wording<'_> {
    /// Describes the path of a chain of `redirects`, and its diagnosis if that is known.
    pub fn redirect_chain(self, hops: &[TrackedRedirect], why: &RedirectLoopDiagnosis) -> String {
        let count = format!(
            "The command got {} redirects in a row ({}).",
            grouped(hops.len() as u64),
            self.redirect_path(hops)
        );
        match self.redirect_cause(hops, why) {
            Some(cause) => format!("{count} {cause}."),
            None => count,
        }
    }

    /// Says why a node had not applied `CLUSTER SETSLOT` at `time`. The sentence has a leading space.
    pub fn unapplied_setslot(self, wait: &SetSlotWait, time: Time) -> String {
        let node = self.node(wait.node);
        let replicas: Vec<_> = wait.replicas.iter().map(|id| self.node(*id)).collect();
        let replicas = join_nodes(&replicas);
        if time < wait.until {
            format!(
                " CLUSTER SETSLOT had been waiting on {node} since {} for {replicas} to acknowledge it.",
                wait.since
            )
        } else {
            format!(
                " CLUSTER SETSLOT had failed on {node} at {} with NOREPLICAS, after waiting for {replicas}.",
                wait.until
            )
        }
    }

    /// Says where a real client sent a command instead of following its redirects, and whether that
    /// is certain. Each sentence has a leading space.
    pub fn observed_hops(self, hops: &[ObservedHop]) -> String {
        let mut text = String::new();

        if let Some(hop) = hops.iter().find(|hop| hop.route != HopRoute::Followed) {
            let names = self.0.names().quoted();
            let is_same_node = self.0.addresses.node(hop.receiver) == Some(hop.from);
            text += &format!(
                " {} answered {} {}, but the client sent the command to {}{}.",
                self.node(hop.from),
                hop.code,
                names.listener(hop.named),
                names.listener(hop.receiver),
                only_if(is_same_node, " again")
            );
        }

        let mut followed = hops.iter().filter(|hop| hop.route == HopRoute::Followed);
        if followed.any(|hop| hop.asking == Some(AskingPlace::InsideTransaction)) {
            text += " The client sent ASKING after MULTI, but it only takes effect before MULTI.";
        }

        let uncertain = hops.iter().filter(|hop| !hop.is_certain).count() as u64;
        if uncertain > 0 {
            text += &format!(
                " The client repeats this request, so {} may be new instead.",
                count(uncertain, "resent command")
            );
        }
        text
    }

    /// Names the nodes that redirected a command, and then the last target.
    fn redirect_path(self, hops: &[TrackedRedirect]) -> String {
        const MAX_NAMED: usize = 3;
        let senders = hops.iter().take(MAX_NAMED);
        let mut path: Vec<String> = senders.map(|hop| self.node(hop.from).to_string()).collect();

        match hops.last() {
            Some(last) if hops.len() <= MAX_NAMED => {
                path.push(self.0.names().quoted().listener(last.to).to_string());
            }
            Some(_) | None => path.push("…".to_owned()),
        }
        path.join(" → ")
    }

    /// Says why writes are at risk. `lacking` is the node that may take over without them.
    pub fn risk(self, roles: &UnsettledRoles, lacking: Option<NodeId>) -> String {
        let Some(lacking) = lacking.map(|id| self.node(id)) else {
            return "every node of their shard is down".to_owned();
        };
        match roles {
            UnsettledRoles::Replaced(nodes) => format!(
                "they exist only on a primary that has been replaced ({}), and not on the new \
                 one ({lacking})",
                self.nodes(nodes)
            ),
            UnsettledRoles::SeveralPrimaries(nodes) => format!(
                "{} are still primaries at the end, and {lacking} lacks them",
                self.nodes(nodes)
            ),
            UnsettledRoles::NoPrimary => format!(
                "there is no primary at the end, and a node such as {lacking} may take over \
                 without them"
            ),
            UnsettledRoles::Contested(primary) => format!(
                "{} may still be replaced, and a node such as {lacking} may take over without them",
                self.node(*primary)
            ),
        }
    }

    fn redirect_cause(
        self,
        hops: &[TrackedRedirect],
        why: &RedirectLoopDiagnosis,
    ) -> Option<String> {
        use RedirectLoopDiagnosis::*;
        let names = self.0.names().quoted();
        let down_since = |at| format!(", which had been down since {at}");

        Some(match *why {
            OwnName(hop, elsewhere) => {
                let from = self.node(hop.from);
                let name = names.address(hop.to);
                let fate = elsewhere.map_or(format!("resolved to {from} itself"), |(id, since)| {
                    let to = self.node(id);
                    format!("had led to {to} since {since}, but the client came back to {from}")
                });
                format!("{from} sent the client to {name}, which {fate}")
            }
            HandOver(old, new) => {
                self.hand_over(old, &self.node(new))
                    + ": both were replicas, and each sent the client to the other"
            }
            MutualReplicas(first, second) => format!(
                "{} were replicas of each other outside any failover, so each sent the client to \
                 the other",
                self.nodes(&[first, second])
            ),
            Repeated(hops, death) => format!(
                "The client retried at {}, which sent {} consecutive redirects, the last one to \
                 {}{}",
                self.node(hops[0].from),
                grouped(hops.len() as u64),
                names.listener(hops[hops.len() - 1].to),
                death.map(down_since).unwrap_or_default()
            ),
            DeadTarget(ref senders, death) => {
                let senders = self.nodes(senders);
                let target = self.node(death.node);
                format!("{senders} redirected to {target}{}", down_since(death.at))
            }
            RoleChanges(ref changes) => format!("Meanwhile {}", self.role_changes(changes)),
            ReplicaChain => format!(
                "{} still followed {}, which was a replica itself",
                self.node(hops[0].from),
                names.listener(hops[0].to)
            ),
            SlotMigration(slot, from, refusal) => {
                let refusal = refusal.map_or(String::new(), |back| {
                    let target = self.node(back.from);
                    let to = self.0.names().listener(back.to);
                    let role = back.status.role.name();
                    format!(". The target {target} was a {role}, and answered MOVED {to}")
                });
                format!(
                    "Slot {} was being moved from {}, which redirected commands for keys that it \
                     did not have (ASK){refusal}",
                    slot.0,
                    self.node(from)
                )
            }
            OwnersDisagree(slot, first, second) => {
                let slot = slot.0;
                let first = self.node(first);
                let second = self.node(second);
                format!(
                    "{first} considered {second} the owner of slot {slot}, and {second} considered \
                     {first} the owner"
                )
            }
            SetSlot(slot, hop, assignment) => self.wrong_target(slot, hop, assignment),
            LateNews(slot, hop, owner) => format!(
                "{} sent the client to {}, though {} had owned slot {} since {}{}: its slot map \
                 was out of date",
                self.node(hop.from),
                names.listener(hop.to),
                self.node(owner.node),
                slot.0,
                owner.since,
                (owner.epoch).map_or(String::new(), |epoch| format!(" under epoch {epoch}"))
            ),
            SlotMoved(slot, owner) => format!(
                "Each redirect was correct when it was sent: {} took slot {}{} at {}",
                self.node(owner.node),
                slot.0,
                only_if(owner.by_set_slot, " with CLUSTER SETSLOT"),
                owner.since
            ),
            Unknown => return None,
        })
    }

    /// Says how a `CLUSTER SETSLOT` made a redirect lead to another node than the slot's owner.
    fn wrong_target(
        self,
        slot: HashSlot,
        hop: &TrackedRedirect,
        assignment: SlotAssignment,
    ) -> String {
        let from = self.node(hop.from);
        let to = self.0.names().quoted().listener(hop.to);
        let by = self.node(assignment.by);
        let slot = slot.0;
        let at = assignment.at;

        if assignment.by == assignment.owner {
            format!(
                "{from} sent the client to {to}, though {by} had taken slot {slot} with CLUSTER \
                 SETSLOT at {at}"
            )
        } else {
            format!(
                "{from} sent the client to {to}, which had not taken slot {slot}: CLUSTER SETSLOT \
                 had named it the owner on {by} at {at}"
            )
        }
    }

    /// Describes what each replica of a shard did. Each sentence has a leading space.
    pub fn elections(self, replicas: &[(NodeId, Candidacy)]) -> String {
        use Candidacy::*;
        let sentences = replicas.iter().map(|(id, candidacy)| {
            let name = self.node(*id);
            let predicate = match candidacy {
                Down => "was down".to_owned(),
                RestartedAsPrimary(at) => format!("came back as a primary at {at}"),
                OptedOut => "is not allowed to fail over (cluster-replica-no-failover)".to_owned(),
                Barred(why) => format!("did not start an election: {}", why.describe()),
                NotMarkedFailed => "had not marked its primary as failed (FAIL)".to_owned(),
                NotStarted => "did not start an election".to_owned(),
                Scheduled(at) => format!("had scheduled an election for {at}"),
                Stood(results, later) => {
                    let results: Vec<_> =
                        results.iter().map(|result| self.election(result)).collect();
                    let more = format!(". It tried {}", count(*later as u64, "more time"));
                    results.join(&format!(". {name} ")) + only_if(*later > 0, &more)
                }
            };
            format!(" {name} {predicate}.")
        });
        sentences.collect::<String>() + only_if(replicas.is_empty(), " It has no replica.")
    }

    fn election(self, result: &ElectionResult) -> String {
        let epoch = result.epoch;
        if result.is_won {
            return format!("won the election of epoch {epoch}");
        }

        let votes = count_votes(result.votes);
        let voters: Vec<_> = result
            .refusals
            .iter()
            .map(|(voter, why)| format!("{} ({})", self.node(*voter), why.describe()))
            .collect();
        let voters = join_nodes(&voters);
        let refused = only_if(!voters.is_empty(), ", refused by ");
        format!("did not win the election of epoch {epoch}: {votes}{refused}{voters}")
    }
}

//! The rules for granting a vote: "Primaries reply to replica vote request", and
//! `clusterSendFailoverAuthIfNeeded` (9.1.2, cluster_legacy.c:5316).

use std::sync::Arc;

use rebound_sim::results::Cause;

use super::bus::{ClusterNodeName, ParsedBusMessage};
use super::nodes_conf::SavedClusterView;
use super::unlogged::WitnessedAction;
use super::{ClusterNodePromises, ClusterNodeRules};
use crate::hosted::checks::safety::context::RuleContext;

/// The number of requests that are kept. A vote leaves long before this many others arrive.
const KEPT_REQUESTS: usize = 256;

/// A request for a vote, with the node's views around the iteration that read it.
#[derive(Debug)]
pub(super) struct ReadVoteRequest {
    message: ParsedBusMessage,
    before: Arc<SavedClusterView>,
    after: Option<Arc<SavedClusterView>>,
    /// True if a `FAIL` message about the candidate's primary came between `before` and the request.
    follows_fail: bool,
}

impl ReadVoteRequest {
    pub(super) fn advance_view(&mut self, view: &Arc<SavedClusterView>) {
        self.after.get_or_insert_with(|| Arc::clone(view));
    }
}

impl ClusterNodeRules {
    pub(super) fn read_vote_request(&mut self, message: ParsedBusMessage) {
        if self.requests.len() == KEPT_REQUESTS {
            self.requests.remove(0);
        }
        self.requests.push(ReadVoteRequest {
            follows_fail: (message.primary)
                .is_some_and(|node| self.failures.has_fail_message(node)),
            message,
            before: Arc::clone(&self.previous_view),
            after: None,
        });
    }

    /// Checks that a starting node's file still has its last vote.
    pub(super) fn judge_loaded_file(&mut self, context: &mut RuleContext) {
        let promised = self.promises.saved_vote;
        let loaded = self.previous_view.last_vote_epoch;
        if self.promises.name == Some(self.previous_view.me) && loaded < promised {
            let text = format!(
                "voted in epoch {promised}, but restarted with lastVoteEpoch {loaded} in nodes.conf."
            );
            context.report(Cause::UnsavedVote, text);
        }
    }

    /// Judges a vote that the node sends to `candidate`.
    pub(super) fn judge_vote(
        &mut self,
        vote: &ParsedBusMessage,
        candidate: Option<ClusterNodeName>,
        may_overtake_save: bool,
        context: &mut RuleContext,
    ) {
        let epoch = vote.current_epoch;
        // The promises that it made under another ID do not bind it.
        if self.promises.name != Some(vote.sender) {
            self.promises = ClusterNodePromises {
                name: Some(vote.sender),
                ..ClusterNodePromises::default()
            };
        }

        if !self.promises.votes.insert(epoch) {
            context.report(Cause::DoubleVote, format!("voted twice in epoch {epoch}."));
        }
        if !vote.is_from_voter() {
            let text = format!("voted in epoch {epoch}, although it is not a primary with slots.");
            context.report(Cause::IneligibleVoter, text);
        }

        // A vote must be saved before it is sent.
        let is_saved = self.saved.last_vote_epoch.min(self.saved.current_epoch) >= epoch;
        if is_saved {
            self.promises.saved_vote = self.promises.saved_vote.max(epoch);
        } else if !context.cannot_save {
            let text = format!(
                "sent its vote for epoch {epoch} while nodes.conf had currentEpoch {} and \
                 lastVoteEpoch {}. After a crash it could vote again in that epoch.",
                self.saved.current_epoch, self.saved.last_vote_epoch
            );
            let cause = if may_overtake_save {
                Cause::VoteOvertakesSave
            } else {
                Cause::UnsavedVote
            };
            context.report(cause, text);
        }

        // The vote is wrong only if every request that it may answer had to be refused.
        let answered = self.requests.iter().filter(|request| {
            request.message.current_epoch == epoch
                && candidate.is_none_or(|candidate| candidate == request.message.sender)
        });
        if let Some(request) = answered.clone().next() {
            // The trace takes the vote from here if the log lacks it.
            self.unlogged
                .witness(WitnessedAction::Vote(request.message.sender, epoch));
        }

        let objections: Vec<_> = answered
            .map(|request| self.reason_to_refuse(request))
            .collect();
        if objections.is_empty() {
            let text =
                format!("voted in epoch {epoch} for a node that had not asked in that epoch.");
            context.report(Cause::StaleVote, text);
        } else if is_saved
            && objections.iter().all(Option::is_some)
            && let Some(first) = objections.into_iter().flatten().next()
        {
            context.violations.push(first);
        }
    }

    /// Returns why the node had to refuse a request, if it had to.
    fn reason_to_refuse(&self, request: &ReadVoteRequest) -> Option<(Cause, String)> {
        let message = &request.message;
        let views = [
            &request.before,
            request.after.as_ref().unwrap_or(&self.saved),
        ];
        let candidate = message.sender;
        let epoch = message.current_epoch;

        // The candidate's primary must have failed, unless the failover is manual.
        let primaries = views.map(|view| view.primary_of(candidate));
        let mut primaries = primaries.into_iter().chain([message.primary]).flatten();
        let has_failed = primaries.any(|node| views.iter().any(|view| view.has_failed(node)));
        if !has_failed && !message.forced && !request.follows_fail {
            let text = format!(
                "voted for {candidate} in epoch {epoch}, although it had not marked that node's \
                 primary as FAIL and the failover was not manual."
            );
            return Some((Cause::VoteWithoutFailure, text));
        }

        // The candidate must not claim a slot that another primary has with a newer epoch.
        // Disclaimed slots are exempt, because any node may take a slot that its owner has dropped.
        let [before, after] = views.map(|view| {
            let mut newer = view
                .voters()
                .filter(|(_, node)| node.epoch > message.config_epoch);
            newer.find_map(|(name, node)| {
                let slot = node
                    .slots
                    .first_shared(&message.slots, &self.disclaimed_slots)?;
                Some((slot, *name, node.epoch))
            })
        });
        // The node may have judged the request by either view, so both must forbid the vote.
        if before != after {
            return None;
        }
        let (slot, owner, newer) = before?;
        let text = format!(
            "voted for {candidate} in epoch {epoch}, although that node claimed slot {slot} with \
             config epoch {}, and {owner} had it with config epoch {newer}.",
            message.config_epoch
        );
        Some((Cause::VoteForStaleClaim, text))
    }
}

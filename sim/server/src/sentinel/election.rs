//! Agreement that the primary is down (`ODOWN`), and the election of a leader to replace it.

use super::interface::{ConnSlot, Context};
use super::monitor::Mark;
use super::note::Note;
use super::talk::{Answer, Party, Query, SentinelId, Vote};
use super::{Sentinel, longer_ago};
use crate::valkey::Command;
use rebound_engine::{Calm, Duration, Time};

/// A Sentinel's latest vote and, for a peer, its latest report on the primary.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Ballot {
    /// `leader`
    pub(super) leader: Option<SentinelId>,
    /// `leader_epoch`
    pub(super) epoch: u32,
    /// `SRI_PRIMARY_DOWN`: the peer considers the primary down.
    pub(super) finds_down: bool,
    /// `last_primary_down_reply_time`
    pub(super) answered_at: Time,
}

impl Sentinel {
    /// `sentinelCheckObjectivelyDown`: each Sentinel counts its peers' recent reports on its own.
    /// There is no consensus.
    pub(super) fn check_objectively_down(&mut self, ctx: &mut Context<'_>) {
        let primary = self.primary_place();
        let down = self.instances[primary].down && self.finding_down() >= self.config.quorum;
        if down == self.objectively_down {
            return;
        }
        self.objectively_down = down;
        let what = if down {
            Note::ObjectivelyDown
        } else {
            Note::ObjectivelyUp
        };
        self.tell(what, Party::Node(self.primary), ctx);
    }

    /// Returns the number of Sentinels that consider the primary down, assuming that this one does.
    pub(super) fn finding_down(&self) -> u32 {
        1 + self.peers().filter(|peer| peer.ballot.finds_down).count() as u32
    }

    /// `sentinelAskPrimaryStateToOtherSentinels`: asks once a second while the primary is down, and
    /// at once (`forced`) when a failover starts. During a failover the query also requests a vote.
    /// Replies expire after five seconds.
    pub(super) fn ask_others(&mut self, forced: bool, ctx: &mut Context<'_>) {
        let down = self.instances[self.primary_place()].down;
        let query = Query::IsPrimaryDown {
            primary: self.primary,
            epoch: self.epoch,
            candidate: self.failover.is_under_way().then_some(self.id),
        };
        for place in 0..self.instances.len() {
            let instance = &mut self.instances[place];
            if !instance.is_sentinel() {
                continue;
            }
            let answered_at = instance.ballot.answered_at;
            if longer_ago(ctx.now, answered_at, self.config.timers.ask_period.times(5)) {
                instance.ballot.finds_down = false;
                instance.ballot.leader = None;
            }
            let lately = ctx.now.since(answered_at) < self.config.timers.ask_period;
            if down && instance.is_connected() && (forced || !lately) {
                self.send(place, Mark::Ask, Command::Sentinel(query), ctx);
            }
        }
    }

    /// `sentinelReceiveIsPrimaryDownReply`
    pub(super) fn told_of_primary(&mut self, slot: ConnSlot, answer: Answer, now: Time) {
        let Some(place) = self.place(slot.who()) else {
            return;
        };
        if let Answer::PrimaryDown { down, vote } = answer {
            let ballot = &mut self.instances[place].ballot;
            ballot.answered_at = now;
            ballot.finds_down = down;
            if let Some(vote) = vote {
                ballot.leader = Some(vote.leader);
                ballot.epoch = vote.epoch;
            }
        }
    }

    /// Adopts a peer's epoch if it is higher.
    pub(super) fn hear_epoch(&mut self, epoch: u32, ctx: &mut Context<'_>) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.save(ctx);
            self.tell(Note::NewEpoch, Party::Node(self.primary), ctx);
        }
    }

    /// `sentinelVoteLeader`: the first candidate to ask gets the epoch's vote, even if the voter
    /// considers the primary up. A Sentinel that votes for another starts no failover for twice
    /// `failover-timeout`.
    pub(super) fn vote_for(
        &mut self,
        epoch: u32,
        candidate: SentinelId,
        ctx: &mut Context<'_>,
    ) -> Option<Vote> {
        self.hear_epoch(epoch, ctx);
        if self.vote.epoch < epoch && self.epoch <= epoch {
            self.vote.leader = Some(candidate);
            self.vote.epoch = self.epoch;
            self.save(ctx);
            self.tell(Note::VoteForLeader, Party::Sentinel(candidate), ctx);
            if candidate != self.id {
                self.failover.started = Some(self.later(ctx));
            }
        }
        let epoch = self.vote.epoch;
        self.vote.leader.map(|leader| Vote { leader, epoch })
    }

    /// `sentinelGetLeader`: returns the Sentinel that has the votes of a majority of all known
    /// Sentinels, and at least the quorum. If this one has not voted yet, it votes for the
    /// front-runner, or else for itself.
    pub(super) fn leader_of(&mut self, epoch: u32, ctx: &mut Context<'_>) -> Option<SentinelId> {
        let voters = 1 + self.peers().count();
        let favourite = self.favourite();
        let candidate = favourite.map_or(self.id, |(candidate, _)| candidate);
        let own = self.vote_for(epoch, candidate, ctx);
        let own = own.filter(|vote| vote.epoch == epoch);
        let (winner, votes) = match (favourite, own) {
            (None, None) => return None,
            (Some(favourite), None) => favourite,
            (favourite, Some(Vote { leader, .. })) => {
                let votes = self.votes_for(leader) + 1;
                favourite
                    .filter(|(_, most)| *most >= votes)
                    .unwrap_or((leader, votes))
            }
        };
        let enough = votes > voters / 2 && votes >= self.config.quorum as usize;
        enough.then_some(winner)
    }

    /// Returns the number of peers that have voted for `candidate` in the current epoch.
    fn votes_for(&self, candidate: SentinelId) -> usize {
        let voted =
            |ballot: &Ballot| ballot.leader == Some(candidate) && ballot.epoch == self.epoch;
        self.peers().filter(|peer| voted(&peer.ballot)).count()
    }

    /// Returns the candidate with the most votes from peers, and their number. Valkey iterates over
    /// a hash table, so it breaks ties arbitrarily.
    fn favourite(&self) -> Option<(SentinelId, usize)> {
        let mut favourite: Option<(SentinelId, usize)> = None;
        for candidate in self.peers().filter_map(|peer| peer.ballot.leader) {
            let votes = self.votes_for(candidate);
            if votes > favourite.map_or(0, |(_, most)| most) {
                favourite = Some((candidate, votes));
            }
        }
        favourite
    }

    /// Returns a random time within the next second, so that Sentinels that start a failover
    /// together do not collide again.
    pub(super) fn later(&self, ctx: &mut Context<'_>) -> Time {
        let most = self.config.timers.max_desync.as_nanos() / 1_000_000;
        let apart = Calm::Always(self.part_of(most));
        let wait = (ctx.chooser).one_of(ctx.desync_stream, "election-wait", most, apart);
        ctx.now + Duration::millis(wait)
    }
}

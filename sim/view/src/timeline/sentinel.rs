//! The bands of a Sentinel's lane.

use super::data::BandKind;
use rebound_sim::scenario::Names;
use rebound_sim::sentinel::{Note, Party};

/// A Sentinel's state, reconstructed from its events.
#[derive(Clone, Debug, Default)]
pub(super) struct SentinelView {
    /// The hosts that it considers down, with `true` for `ODOWN` and `false` for `SDOWN`.
    down: Vec<(Party, bool)>,
    /// A description of its part in the current failover.
    failover: Option<String>,
    /// The active fault of its own process or host.
    fault: Option<(BandKind, &'static str)>,
    tilt: bool,
}

impl SentinelView {
    /// Applies an event that the Sentinel logged `about` a host.
    pub(super) fn observe(&mut self, what: Note, about: Party, epoch: u32, names: Names<'_>) {
        let who = names.party(about);
        match what {
            Note::Down => self.down.push((about, false)),
            Note::Up => self.down.retain(|(other, _)| *other != about),
            Note::ObjectivelyDown | Note::ObjectivelyUp => {
                let here = self.down.iter_mut().find(|(other, _)| *other == about);
                if let Some((_, agreed)) = here {
                    *agreed = what == Note::ObjectivelyDown;
                }
            }
            Note::TryFailover => {
                self.failover = Some(format!("asks for votes to fail {who} over, epoch {epoch}"));
            }
            Note::ElectedLeader => {
                self.failover = Some(format!("leads the failover of {who}: looks for a replica"));
            }
            Note::Selected => self.failover = Some(format!("leads the failover to {who}")),
            Note::NoGoodReplica
            | Note::PrimaryTimeout
            | Note::ReplicaTimeout
            | Note::NotElected
            | Note::FailoverEnd => self.failover = None,
            // Sentinel resets its state for the primary and its replicas.
            Note::SwitchPrimary | Note::Reset => {
                self.failover = None;
                self.down
                    .retain(|(other, _)| matches!(other, Party::Sentinel(_)));
            }
            Note::TiltBegins => self.tilt = true,
            Note::TiltEnds => self.tilt = false,
            Note::Stopped => self.fault = Some((BandKind::Fault, "its process is stopped")),
            Note::Dies => {
                *self = SentinelView {
                    fault: Some((BandKind::Absent, "down")),
                    ..SentinelView::default()
                };
            }
            Note::HostDown => self.fault = Some((BandKind::Absent, "its host is down")),
            Note::GoesOn | Note::StartsAgain | Note::HostUp => self.fault = None,
            Note::WaitPromotion
            | Note::Promoted
            | Note::ReconfSent
            | Note::ReconfSentBestEffort
            | Note::ReconfSentTimeout
            | Note::ReconfInProgress
            | Note::ReconfDone
            | Note::FailoverEndTimeout
            | Note::ConvertToReplica
            | Note::FixReplica
            | Note::RefusedInProgress
            | Note::RefusedNoGoodReplica
            | Note::Reboot
            | Note::NewEpoch
            | Note::VoteForLeader
            | Note::ConfigUpdateFrom
            | Note::MetSentinel
            | Note::MetReplica => {}
        }
    }

    /// Returns the kind and label of each current band.
    pub(super) fn bands(&self, names: Names<'_>) -> Vec<(BandKind, String)> {
        let agreed = |wanted| {
            let those = self.down.iter().filter(|(_, agreed)| *agreed == wanted);
            those
                .map(|(party, _)| names.party(*party))
                .collect::<Vec<_>>()
        };
        let (alone, with_others) = (agreed(false), agreed(true));
        let mut down = Vec::new();
        if !with_others.is_empty() {
            let who = crate::format::join_names(&with_others);
            down.push(format!("sees {who} down (odown)"));
        }
        if !alone.is_empty() {
            let who = crate::format::join_names(&alone);
            down.push(format!("sees {who} down (sdown)"));
        }
        let fault = self.fault.map(|(kind, words)| (kind, words.to_owned()));
        let tilt = self
            .tilt
            .then(|| (BandKind::Fault, "in TILT mode".to_owned()));
        let failover = self
            .failover
            .clone()
            .map(|words| (BandKind::Election, words));
        let down = (!down.is_empty()).then(|| (BandKind::SeesDown, down.join("; ")));
        fault
            .into_iter()
            .chain(tilt)
            .chain(failover)
            .chain(down)
            .collect()
    }
}

//! A Sentinel's states over time, as bands on the timeline.

use super::data::StateBandKind;
use rebound_sim::scenario::DisplayNames;
use rebound_sim::sentinel::{InstanceId, SentinelEvent};

/// A Sentinel's state, reconstructed from its events.
#[derive(Clone, Debug, Default)]
pub(super) struct TrackedSentinelState {
    /// The hosts that it considers down, with `true` for `ODOWN` and `false` for `SDOWN`.
    down_instances: Vec<(InstanceId, bool)>,
    /// A description of its part in the current failover.
    failover: Option<String>,
    /// The active fault of its own process or host.
    fault: Option<(StateBandKind, &'static str)>,
    tilt: bool,
}

impl TrackedSentinelState {
    /// Returns the state of a Sentinel without a process, which has no view of other hosts.
    fn absent(why: &'static str) -> TrackedSentinelState {
        TrackedSentinelState {
            fault: Some((StateBandKind::Absent, why)),
            ..TrackedSentinelState::default()
        }
    }

    /// Applies an event that the Sentinel logged `about` a host.
    pub(super) fn observe(
        &mut self,
        what: SentinelEvent,
        about: InstanceId,
        epoch: u32,
        names: DisplayNames<'_>,
    ) {
        let instance = names.party(about);
        match what {
            SentinelEvent::Down => self.down_instances.push((about, false)),
            SentinelEvent::Up => self.down_instances.retain(|(other, _)| *other != about),
            SentinelEvent::ObjectivelyDown | SentinelEvent::ObjectivelyUp => {
                let entry = self
                    .down_instances
                    .iter_mut()
                    .find(|(other, _)| *other == about);
                if let Some((_, agreed)) = entry {
                    *agreed = what == SentinelEvent::ObjectivelyDown;
                }
            }
            SentinelEvent::TryFailover => {
                self.failover = Some(format!(
                    "asks for votes to fail {instance} over, epoch {epoch}"
                ));
            }
            SentinelEvent::ElectedLeader => {
                self.failover = Some(format!(
                    "leads the failover of {instance}: looks for a replica"
                ));
            }
            SentinelEvent::Selected => {
                self.failover = Some(format!("leads the failover to {instance}"))
            }
            SentinelEvent::NoGoodReplica
            | SentinelEvent::PrimaryTimeout
            | SentinelEvent::ReplicaTimeout
            | SentinelEvent::NotElected
            | SentinelEvent::FailoverEnd => self.failover = None,
            // Sentinel resets its state for the primary and its replicas.
            SentinelEvent::SwitchPrimary | SentinelEvent::Reset | SentinelEvent::Removed => {
                self.failover = None;
                self.down_instances
                    .retain(|(other, _)| matches!(other, InstanceId::Sentinel(_)));
            }
            SentinelEvent::TiltBegins => self.tilt = true,
            SentinelEvent::TiltEnds => self.tilt = false,
            SentinelEvent::Stopped => {
                self.fault = Some((StateBandKind::Fault, "its process is stopped"))
            }
            // The host is back before its process.
            SentinelEvent::Dies | SentinelEvent::HostUp => *self = Self::absent("down"),
            SentinelEvent::HostDown => *self = Self::absent("its host is down"),
            SentinelEvent::GoesOn | SentinelEvent::StartsAgain => self.fault = None,
            SentinelEvent::WaitPromotion
            | SentinelEvent::Promoted
            | SentinelEvent::ReconfSent
            | SentinelEvent::ReconfSentBestEffort
            | SentinelEvent::ReconfSentTimeout
            | SentinelEvent::ReconfInProgress
            | SentinelEvent::ReconfDone
            | SentinelEvent::FailoverEndTimeout
            | SentinelEvent::ConvertToReplica
            | SentinelEvent::FixReplica
            | SentinelEvent::RefusedInProgress
            | SentinelEvent::Monitor
            | SentinelEvent::Set
            | SentinelEvent::RefusedDuplicate
            | SentinelEvent::RefusedNoSuchName
            | SentinelEvent::RefusedNoGoodReplica
            | SentinelEvent::Reboot
            | SentinelEvent::NewEpoch
            | SentinelEvent::VoteForLeader
            | SentinelEvent::ConfigUpdateFrom
            | SentinelEvent::MetSentinel
            | SentinelEvent::MetReplica => {}
        }
    }

    /// Returns the kind and label of each current band.
    pub(super) fn current_bands(&self, names: DisplayNames<'_>) -> Vec<(StateBandKind, String)> {
        let down_names = |is_agreed| {
            self.down_instances
                .iter()
                .filter(|(_, agreed)| *agreed == is_agreed)
                .map(|(instance, _)| names.party(*instance))
                .collect::<Vec<_>>()
        };
        let subjectively_down = down_names(false);
        let objectively_down = down_names(true);
        let mut down = Vec::new();
        if !objectively_down.is_empty() {
            let instances = crate::format::join_names(&objectively_down);
            down.push(format!("sees {instances} down (odown)"));
        }
        if !subjectively_down.is_empty() {
            let instances = crate::format::join_names(&subjectively_down);
            down.push(format!("sees {instances} down (sdown)"));
        }

        let mut bands = Vec::new();
        if let Some((kind, words)) = self.fault {
            bands.push((kind, words.to_owned()));
        }
        if self.tilt {
            bands.push((StateBandKind::Fault, "in TILT mode".to_owned()));
        }
        if let Some(words) = &self.failover {
            bands.push((StateBandKind::Election, words.clone()));
        }
        if !down.is_empty() {
            bands.push((StateBandKind::SeesDown, down.join("; ")));
        }
        bands
    }
}

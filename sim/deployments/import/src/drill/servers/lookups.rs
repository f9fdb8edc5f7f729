//! The lookups with which Sentinels try to find a stopped container.
//!
//! With `resolve-hostnames`, a Sentinel resolves the name at each attempt to reconnect, and blocks
//! meanwhile (`sentinelReconnectInstance`, 8.0.1, sentinel.c). A lookup of over 2 s puts it in TILT
//! mode, in which it starts no failover.

use super::DrillServers;
use super::sections::{DnsSection, ServerSections};
use crate::network::{is_host_name, is_loopback};
use crate::notes::ImportNotes;
use crate::options::{FailoverKind, ImportOptions};
use crate::process::RestartPolicy;
use crate::variation::{AssumedSubject, Variation};
use rebound_trial::catalogue::StoppedProcesses;

/// Longer than `SENTINEL_TILT_TRIGGER`, and shorter than the timeout of glibc's resolver.
const SLOW_LOOKUP_SECONDS: u64 = 4;

impl DrillServers {
    /// States the assumption about failed lookups, or applies its variation to `sections`.
    pub(crate) fn add_lookups(
        &self,
        sections: &mut ServerSections,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) {
        let Some(name) = self.resolved_primary() else {
            return;
        };

        if let Some(latency) = options.failed_lookup {
            sections.dns = Some(DnsSection {
                hostnames: true,
                vanish: Some(true),
                failure_latency: Some(latency),
            });
            return;
        }

        // Slow lookups are tried in one drill, in which the primary's container is gone for long.
        // If it restarts at once after a crash, that is the drill in which its host fails.
        let container = self.nodes[0].settings.container.as_ref();
        let restarts_at_once =
            container.is_some_and(|facts| facts.restart == RestartPolicy::AT_ONCE);
        let longest_absence = if restarts_at_once {
            StoppedProcesses::Host
        } else {
            StoppedProcesses::Primary
        };
        if drill.stops() != longest_absence || drill.properties().fails_back {
            return;
        }

        notes.assume_within(
            AssumedSubject::FailedLookup,
            [Variation::FailedLookup(SLOW_LOOKUP_SECONDS)],
            format!(
                "A DNS lookup of {name} returns at once, even while that server is down. A slow one \
                 is tried only on real servers (--server, or valkey-server in PATH)."
            ),
        );

        // Docker passes a name that it does not know on to the host's resolver.
        if container.is_some_and(|facts| !facts.is_pod) {
            notes.warn(format!(
                "The name {name} stops resolving when its container stops. If that DNS lookup takes \
                 over 2s, the Sentinels stay in TILT mode and do not fail over. Measure it in a \
                 Sentinel's container, or monitor a fixed ipv4_address."
            ));
        }
    }

    /// Returns the primary's host name, if a Sentinel resolves it.
    fn resolved_primary(&self) -> Option<&str> {
        self.sentinels.iter().find_map(|sentinel| {
            let (host, _) = sentinel.primary.as_ref()?;
            // A reply does not show the setting, but has a name only if it is on.
            let resolves = sentinel.settings.is_observed
                || sentinel.settings.network.flag("sentinel resolve-hostnames") == Some(true);

            (resolves && is_host_name(host) && !is_loopback(host)).then_some(host.as_str())
        })
    }
}

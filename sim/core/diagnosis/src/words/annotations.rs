//! The lines by which a story shows annotations.

use rebound_engine::Duration;
use rebound_server::text::truncate;
use rebound_server::valkey::Addr;

use super::Wording;
use crate::events::{Annotation, DnsAnswer};

impl Wording<'_> {
    /// Returns the line for the host's log, unless other lines already show the fact.
    pub fn annotation(self, annotation: &Annotation) -> Option<String> {
        Some(match annotation {
            Annotation::LookupChanged(name, answer) => {
                format!(
                    "(DNS: {} {})",
                    truncate(name, 100),
                    self.dns_answer(answer.as_ref())
                )
            }
            Annotation::DiskFaultBegins(fault) => match fault.fsync_latency() {
                Some(latency) => format!("(the disk takes {latency} for each fsync)"),
                None => "(the disk is full)".to_owned(),
            },
            Annotation::DiskFaultEnds(fault) => {
                let verb = fault.fsync_latency().map_or("filled", |_| "slowed");
                format!("(a fault that {verb} the disk ends)")
            }
            Annotation::RefusedSentinel(id, error) => {
                format!("(refuses {}: {error})", self.sentinel(*id))
            }
            Annotation::Lookup(..)
            | Annotation::Monitors(_)
            | Annotation::Intervention(_)
            | Annotation::Degraded(..)
            | Annotation::UnansweredPing(..)
            | Annotation::PacketLost(_)
            | Annotation::OutdatedAck(_)
            | Annotation::RefusedConnection(_)
            | Annotation::SetSlotSent(_)
            | Annotation::MigrateBlocks { .. }
            | Annotation::MigrateEnds
            | Annotation::ErrorText(..)
            | Annotation::ProxyRerouted { .. }
            | Annotation::WaitsToShutDown
            | Annotation::Complaint { .. } => return None,
        })
    }

    fn dns_answer(self, answer: Option<&DnsAnswer>) -> String {
        let Some(answer) = answer else {
            return "gets no answer, because the resolver is down".to_owned();
        };

        let host = |address: &Addr| self.0.addresses.entry(*address).host.as_str();
        let hosts: Vec<&str> = answer.addresses.iter().map(host).collect();
        let result = match &hosts[..] {
            [] => "does not exist".to_owned(),
            hosts => format!("resolves to the address {}", hosts.join(", ")),
        };
        match answer.latency {
            Duration::ZERO => result,
            latency => format!("{result}; the answer takes {latency}"),
        }
    }
}

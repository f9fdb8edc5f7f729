//! Formats injected faults as readable text.

use std::collections::BTreeSet;

use super::join_names;
use rebound_net::HostId;
use rebound_sim::scenario::DisplayNames;
use rebound_sim::trace::FaultKind;

/// Lists the far ends of several faulty paths, telling cluster bus endpoints from client ports.
pub(crate) fn describe_far_ends(names: DisplayNames<'_>, to: &[HostId]) -> String {
    let on_bus = |host: &HostId| names.end(*host) != names.host(*host);
    let (bus, ports): (Vec<HostId>, Vec<HostId>) = to.iter().partition(|host| on_bus(host));
    let bus_names: Vec<_> = bus.iter().map(|host| names.host(*host)).collect();
    let port_names: Vec<_> = ports.iter().map(|host| names.host(*host)).collect();
    let with_faulty_port: BTreeSet<_> = port_names.iter().collect();

    match (&bus[..], &ports[..]) {
        ([], _) => join_names(&port_names),
        ([host], []) => names.end(*host),
        (_, []) => format!("{} on the cluster bus", join_names(&bus_names)),
        (_, _) if bus_names.iter().all(|name| with_faulty_port.contains(name)) => {
            format!("{} (cluster bus, too)", join_names(&port_names))
        }
        (_, _) => format!(
            "{}, and on the cluster bus to {}",
            join_names(&port_names),
            join_names(&bus_names)
        ),
    }
}

/// Describes a fault. `to` is the far end of the path, or `None` for a fault of the host itself.
pub(crate) fn describe_fault(kind: FaultKind, to: Option<&str>) -> String {
    let path = match to {
        Some(to) => format!("its path to {to}"),
        None => "its network".to_owned(),
    };
    match kind {
        FaultKind::Cut => format!("{path} is cut: packets are dropped"),
        FaultKind::Clog => format!("{path} is clogged: packets are held"),
        FaultKind::Spike => format!("{path} is slower"),
        FaultKind::Loss => format!("{path} loses more segments"),
        FaultKind::Reset => format!("{path} is reset"),
        FaultKind::Refuse => "it refuses connections".to_owned(),
        FaultKind::Pause => "its process is stopped".to_owned(),
        FaultKind::Slow => "its process becomes slow".to_owned(),
        FaultKind::Crash => "its process crashes".to_owned(),
        FaultKind::Shutdown => "its process exits cleanly".to_owned(),
        FaultKind::Restart => "its process is up again".to_owned(),
        FaultKind::HostDown => "its host goes down".to_owned(),
        FaultKind::HostUp => "its host comes back".to_owned(),
        FaultKind::Healed => match to {
            Some(_) => format!("{path} is healed"),
            None => "it is back to normal".to_owned(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_say_what_happens_to_what_travels() {
        assert_eq!(
            describe_fault(FaultKind::Clog, Some("b")),
            "its path to b is clogged: packets are held"
        );
        assert_eq!(
            describe_fault(FaultKind::Crash, None),
            "its process crashes"
        );
    }
}

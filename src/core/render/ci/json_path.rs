//! Mapping from a run's events and hosts back to JSON paths in its scenario.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::{Action, ActionKind, ActionTarget, Plan, StepTiming};
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::ServerEvent;

/// Returns the path of the fault or operator step behind `record`, such as `timeline[2]`. Returns
/// `None` if there is none or it is ambiguous.
pub fn origin(plan: &Plan, record: &Record) -> Option<String> {
    let timeline = plan.timeline.iter().enumerate().map(|(place, item)| {
        let at = match item.occasion {
            StepTiming::At(at) => Some(at + item.after),
            StepTiming::When { .. } | StepTiming::Then(_) => None,
        };
        (format!("timeline[{place}]"), &item.action, at)
    });
    let faults = plan.faults.specs.iter().enumerate();
    let faults = faults.map(|(place, spec)| (format!("faults.may[{place}]"), &spec.action, None));

    let entries = timeline.chain(faults);
    let candidates: Vec<(String, Option<Time>)> = entries
        .filter(|(_, action, _)| {
            action
                .parts()
                .iter()
                .any(|part| can_cause(part, &record.event))
        })
        .map(|(place, _, at)| (place, at))
        .collect();

    // Among several candidates, only the scheduled time can decide. It is when a fault starts, so
    // it says nothing about the event that ends one. There `kind` differs from `of`, the fault.
    let is_end = matches!(record.event, Event::Fault { kind, of, .. } if kind != of);
    let due_now: Vec<&String> = candidates
        .iter()
        .filter(|(_, at)| *at == Some(record.at) && !is_end)
        .map(|(place, _)| place)
        .collect();
    match (&candidates[..], &due_now[..]) {
        ([(place, _)], _) => Some(place.clone()),
        (_, [place]) => Some((*place).clone()),
        (_, _) => None,
    }
}

/// Returns whether `event` can be the start of `action`, its end or the reply to it.
fn can_cause(action: &Action, event: &Event) -> bool {
    match *event {
        Event::Fault { of, from, .. } => {
            let is_target = match action.target() {
                ActionTarget::Node(node) => HostId(u32::from(node.0)) == from,
                ActionTarget::Paths(_) => true,
                ActionTarget::Sentinel(_)
                | ActionTarget::Zone(_)
                | ActionTarget::Program(_)
                | ActionTarget::Name(_)
                | ActionTarget::Deployment => false,
            };
            is_target && injected_by(of) == Some(action.kind())
        }
        Event::Node(node, ServerEvent::Operator { command, .. }) => {
            let mut commands = action.commands().iter();
            matches!(action, Action::Operator(to, _) if *to == node)
                && commands.any(|sent| sent.kind() == command)
        }
        Event::Node(..) | Event::Net(_) | Event::Client(..) | Event::Sentinel { .. } => false,
    }
}

/// Returns the kind of action that injects `fault`.
const fn injected_by(fault: FaultKind) -> Option<ActionKind> {
    match fault {
        FaultKind::Cut => Some(ActionKind::Cut),
        FaultKind::Clog => Some(ActionKind::Clog),
        FaultKind::Spike => Some(ActionKind::Spike),
        FaultKind::Loss => Some(ActionKind::Loss),
        FaultKind::Reset => Some(ActionKind::Reset),
        FaultKind::Refuse => Some(ActionKind::Refuse),
        FaultKind::Pause => Some(ActionKind::Pause),
        FaultKind::Slow => Some(ActionKind::Slow),
        FaultKind::Crash => Some(ActionKind::Crash),
        FaultKind::Restart => Some(ActionKind::Restart),
        FaultKind::HostDown => Some(ActionKind::HostDown),
        FaultKind::HostUp | FaultKind::Healed | FaultKind::Shutdown => None,
    }
}

/// Returns the path of a host's definition, such as `nodes[1]`.
pub fn host(plan: &Plan, name: &str) -> String {
    let names = plan.names();
    if let Ok(node) = names.node_named(name) {
        format!("nodes[{}]", node.0)
    } else if let Ok(client) = names.client_named(name) {
        format!("clients[{}]", plan.group_of(client.0).0)
    } else {
        "sentinel".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_engine::Duration;
    use rebound_sim::scenario::parse;

    const SCENARIO: &str = r#"{
        "name": "w",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "count": 2, "start": "a"}],
        "timeline": [
            {"at": "1s", "do": {"clog": {"from": "a", "to": "b", "lasts": "1s"}}},
            {"at": "2s", "do": {"clog": {"from": "a", "to": "b", "lasts": "1s"}}},
            {"at": "4s", "do": {"crash": {"node": "a"}}},
            {"when": {"node": "b", "becomes": "primary"}, "do": {"crash": {"node": "b"}}}
        ]
    }"#;

    #[test]
    fn a_fault_is_located_only_if_unambiguous() {
        let plan = parse(SCENARIO, "w.json").expect("a scenario");
        let fault = |kind, of, node: u32, seconds| Record {
            at: Time::ZERO + Duration::secs(seconds),
            event: Event::Fault {
                kind,
                of,
                from: HostId(node),
                to: HostId(node),
            },
        };
        use FaultKind::{Clog, Crash, Healed, Pause};
        for (kind, of, node, seconds, place) in [
            (Crash, Crash, 0, 4, Some("timeline[2]")),
            (Crash, Crash, 1, 7, Some("timeline[3]")),
            (Clog, Clog, 0, 2, Some("timeline[1]")),
            // The first ends when the second begins.
            (Healed, Clog, 0, 2, None),
            (Pause, Pause, 0, 4, None),
        ] {
            let found = origin(&plan, &fault(kind, of, node, seconds));
            assert_eq!(found.as_deref(), place, "{kind:?} at {seconds}s");
        }
        let hosts = ["b", "app/1", "sentinel/0"].map(|name| host(&plan, name));
        assert_eq!(hosts, ["nodes[1]", "clients[0]", "sentinel"]);
    }
}

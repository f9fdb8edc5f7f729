//! The `thundering-herd` check: too many requests reach one node in an interval.

use super::event_kind::{EventKind, EventKinds};
use super::rate_window::RateWindow;
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::ServerEvent;

#[derive(Default)]
pub(super) struct ThunderingHerdCheck {
    nodes: Vec<RateWindow>,
}

impl Check for ThunderingHerdCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[
        EventKind::ReadGate,
        EventKind::Gate,
        EventKind::RedirectGate,
        EventKind::ForwardGate,
        EventKind::ErrorGate,
        EventKind::ReadOnlyGate,
    ]);

    fn new(plan: &Plan) -> ThunderingHerdCheck {
        ThunderingHerdCheck {
            nodes: vec![RateWindow::default(); plan.nodes.len()],
        }
    }

    fn reset(&mut self, _plan: &Plan) {
        self.nodes.iter_mut().for_each(RateWindow::reset);
    }

    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let Event::Node(node, ServerEvent::Gate { .. }) = *event else {
            return;
        };
        let config = &state.plan.checks.thundering_herd;
        let window = &mut self.nodes[usize::from(node.0)];
        let Some(took) = window.record(now, config.max_requests, config.within) else {
            return;
        };
        findings.add(Cause::Requests, || {
            let took = match took {
                Duration::ZERO => "at one instant".to_owned(),
                took => format!("within {took}"),
            };
            let why = format!(
                "{} handled {} requests {took}; {} in {} are allowed.",
                state.plan.quoted_node(node),
                grouped(u64::from(config.max_requests) + 1),
                grouped(config.max_requests.into()),
                config.within
            );
            RawFinding::of_nodes(Cause::Requests, now, why).about_node(node)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Checks;
    use crate::check::testing::{gate, plan};
    use rebound_server::valkey::GateVerdict;

    /// Returns the findings if requests reach nodes at these times, in microseconds.
    fn found(requests: &[(u64, u16)]) -> Vec<RawFinding> {
        found_by(
            r#"{"thundering-herd": {"enabled": true, "max_requests": 3, "within": "10us"}}"#,
            requests,
        )
    }

    fn found_by(configured: &str, requests: &[(u64, u16)]) -> Vec<RawFinding> {
        let mut checks = Checks::new(&plan(configured), |_| true);
        for (at, node) in requests {
            let at = Time::ZERO + Duration::micros(*at);
            checks.observe(at, &gate(*node, GateVerdict::Passed));
        }
        checks.take_findings()
    }

    #[test]
    fn as_many_as_allowed_are_no_herd() {
        assert_eq!(found(&[(0, 0), (0, 0), (0, 0)]), []);
    }

    #[test]
    fn one_request_over_the_limit_is_a_herd() {
        let found = found(&[(0, 0), (4, 0), (5, 0), (9, 0)]);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].at, Time::ZERO + Duration::micros(9));
        assert_eq!(
            found[0].why,
            "`old` handled 4 requests within 9us; 3 in 10us are allowed."
        );
    }

    #[test]
    fn simultaneous_requests_are_described_as_one_instant() {
        let found = found(&[(5, 0); 4]);
        assert!(
            found[0]
                .why
                .starts_with("`old` handled 4 requests at one instant;")
        );
    }

    #[test]
    fn the_interval_slides() {
        // Four in ten microseconds, though no interval that begins at a multiple of ten has them.
        assert_eq!(found(&[(0, 0), (8, 0), (9, 0), (11, 0), (17, 0)]).len(), 1);
        assert_eq!(found(&[(0, 0), (8, 0), (9, 0), (11, 0), (18, 0)]), []);
    }

    #[test]
    fn nodes_are_counted_apart_and_reported_once() {
        assert_eq!(found(&[(0, 0), (1, 1), (2, 0), (3, 1)]), []);
        let many: Vec<_> = (0..40).map(|at| (at / 2, at as u16 % 2)).collect();
        assert_eq!(found(&many).len(), 2);
    }

    #[test]
    fn it_is_off_unless_turned_on() {
        assert_eq!(found_by("{}", &[(0, 0); 2_000]), []);
    }
}

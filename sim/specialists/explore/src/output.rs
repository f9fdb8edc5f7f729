//! The scenario file that reproduces a counterexample of the model checker.

use rebound_engine::{Duration, Time};
use rebound_sim::results::CheckId;
use serde_json::{Map, Value, json};

use crate::scenario::{START_TIME, UntimedTimelineStep};
use crate::step::SearchStep;
use crate::timed_run::TimedInterleaving;
use crate::wire::ConnectionOpener;

/// The latency of a segment that is not delayed on purpose.
const LATENCY: Duration = Duration::micros(50);

impl TimedInterleaving<'_> {
    /// Returns the scenario with the steps at their times.
    pub(crate) fn timed_scenario(&self, check: CheckId) -> Value {
        let plan = &self.scenario.plan;
        let version = self.scenario.version;
        let written = &plan.written;
        let mut fields = plan.runnable_fields();
        for field in ["faults", "tie_break", "choices"] {
            fields.remove(field);
        }

        // A name may have 100 characters, including the suffix.
        let stem: String = plan.name.chars().take(80).collect();
        let name = format!("{stem}-{}", check.name());
        let expected = json!([{
            "versions": [version.name],
            "findings": [check.name()],
            "verdict": "flagged"
        }]);

        fields.insert("name".to_owned(), json!(name));
        fields.insert("version".to_owned(), json!(version.name));
        fields.insert("network".to_owned(), json!({"latency": LATENCY}));
        fields.insert("clients".to_owned(), self.clients_json(written));
        fields.insert("timeline".to_owned(), self.timeline_json(written));
        fields.insert("phases".to_owned(), self.phases_json(check));
        fields.insert("expect".to_owned(), expected);
        Value::Object(fields)
    }

    /// Returns the phases of a run that is just long enough to violate `check`.
    fn phases_json(&self, check: CheckId) -> Value {
        // The healing phase starts after the last step, so that `stuck-client` counts from there.
        let last_action_at = self
            .path
            .steps
            .iter()
            .zip(&self.times)
            .filter(|(step, _)| !matches!(step, SearchStep::Deliver(..) | SearchStep::Wait))
            .map(|(_, at)| *at)
            .max()
            .unwrap_or(START_TIME);
        let end = last_action_at + Duration::millis(1);
        let until = end.since(Time::ZERO);

        // The run ends as early as it can, because its clients may bounce forever.
        let last_step_at = self.times.last().copied().unwrap_or(START_TIME);
        let margin = if check == CheckId::StuckClient {
            self.scenario.stuck_after
        } else {
            Duration::secs(1)
        };
        let settle_within = last_step_at.since(end) + margin;
        json!({"faults_until": until, "load_until": until, "settle_within": settle_within})
    }

    /// Returns a group of one client for each that begins, with the policy of its original group.
    fn clients_json(&self, written: &Value) -> Value {
        let mut groups = Vec::new();
        for (step, at) in self.path.steps.iter().zip(&self.times) {
            let SearchStep::Begin { client, start, .. } = *step else {
                continue;
            };

            let explored = &self.scenario.clients[usize::from(client)];
            let plan = &self.scenario.plan;
            let start = explored.start[usize::from(start)];
            let mut group = json!({
                "name": self.names[usize::from(client)],
                "start": plan.names().host_at(start),
                "arrive": at.since(Time::ZERO)
            });
            let given = &written["clients"][explored.group];
            if let Some(policy) = given.get("library") {
                group["library"] = policy.clone();
            }

            // The search has reduced the workload in the same way (`group_specs`).
            let mut workload = given.get("workload").cloned().unwrap_or_else(|| json!({}));
            workload["commands"] = json!(self.scenario.bounds.commands);
            workload["keys"] = json!(1);
            workload["own_keys"] = json!(false);
            workload["pipeline"] = json!(1);
            workload["connections"] = json!(1);
            workload["pace"] = json!({"closed": {"workers": 1, "think": "0"}});

            // Every kind of command in the original mix gets the same share.
            let mix = plan.groups[explored.group].workload.mix;
            let mix = serde_json::to_value(mix).unwrap_or_default();
            let equal_shares: Map<String, Value> = mix
                .as_object()
                .into_iter()
                .flatten()
                .filter(|(_, share)| **share != json!(0))
                .map(|(name, _)| (name.clone(), json!(1)))
                .collect();
            workload["mix"] = Value::Object(equal_shares);

            group["workload"] = workload;
            groups.push(group);
        }
        Value::Array(groups)
    }

    /// Returns the operator's steps and the faults of the interleaving, each at its time.
    fn timeline_json(&self, written: &Value) -> Value {
        let mut scripted = self.scenario.steps.iter();
        let mut items = Vec::new();

        for (index, (step, at)) in self.path.steps.iter().zip(&self.times).enumerate() {
            let name = |node| self.scenario.plan.node_name(node);
            let action = match *step {
                SearchStep::Scripted => match scripted.next() {
                    Some((item, UntimedTimelineStep::Operator(..))) => {
                        written["timeline"][*item]["do"].clone()
                    }
                    Some((_, UntimedTimelineStep::Crash(node))) => {
                        json!({"crash": {"node": name(*node)}})
                    }
                    Some((_, UntimedTimelineStep::Restart(node))) => {
                        json!({"restart": {"node": name(*node)}})
                    }
                    None => continue,
                },
                SearchStep::Crash(node) => json!({"crash": {"node": name(node)}}),
                SearchStep::Restart(node) => json!({"restart": {"node": name(node)}}),
                SearchStep::Break(wire) => {
                    let wire = &self.path.states[index].wires[usize::from(wire)];
                    let from = match wire.opener {
                        ConnectionOpener::Node(node, _) => name(node).to_owned(),
                        ConnectionOpener::Client(client, _) => {
                            self.names[usize::from(client)].clone().unwrap_or_default()
                        }
                    };
                    json!({"reset": {"from": from, "to": name(wire.to)}})
                }
                SearchStep::Begin { .. } | SearchStep::Deliver(..) | SearchStep::Wait => continue,
            };
            items.push(json!({"at": at.since(Time::ZERO), "do": action}));
        }
        Value::Array(items)
    }
}

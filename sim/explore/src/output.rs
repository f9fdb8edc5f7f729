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
        let (plan, behaviour) = (&self.scenario.plan, self.scenario.behaviour);
        let written = &plan.written;
        let mut fields = plan.runnable_fields();
        for left in ["faults", "tie_break", "choices"] {
            fields.remove(left);
        }
        // A name may have 100 characters, including the suffix.
        let stem: String = plan.name.chars().take(80).collect();
        let name = format!("{stem}-{}", check.name());
        // The healing phase starts after the last step, so that `stuck-client` counts from there.
        let steps = self.path.steps.iter().zip(&self.times);
        let last =
            steps.filter(|(step, _)| !matches!(step, SearchStep::Deliver(..) | SearchStep::Wait));
        let end = last.map(|(_, at)| *at).max().unwrap_or(START_TIME) + Duration::millis(1);
        fields.insert("name".to_owned(), json!(name));
        fields.insert("behaviour".to_owned(), json!(behaviour.name));
        fields.insert("network".to_owned(), json!({"latency": LATENCY}));
        fields.insert("clients".to_owned(), self.clients_json(written));
        fields.insert("timeline".to_owned(), self.timeline_json(written));
        let until = end.since(Time::ZERO);
        // The run ends as early as it can, because its clients may bounce forever.
        let last = self.times.last().copied().unwrap_or(START_TIME);
        let more = if check == CheckId::StuckClient {
            self.scenario.stuck_after
        } else {
            Duration::secs(1)
        };
        let settle_within = last.since(end) + more;
        let phases =
            json!({"faults_until": until, "load_until": until, "settle_within": settle_within});
        fields.insert("phases".to_owned(), phases);
        let expected = json!([{"behaviours": [behaviour.name], "findings": [check.name()], "verdict": "flagged"}]);
        fields.insert("expect".to_owned(), expected);
        Value::Object(fields)
    }

    fn clients_json(&self, written: &Value) -> Value {
        let mut groups = Vec::new();
        for (step, at) in self.path.steps.iter().zip(&self.times) {
            let SearchStep::Begin { client, start, .. } = *step else {
                continue;
            };
            let explored = &self.scenario.clients[usize::from(client)];
            let plan = &self.scenario.plan;
            let start = explored.start[usize::from(start)];
            let mut group = json!({"name": self.names[usize::from(client)], "start": plan.names().host_at(start), "arrive": at.since(Time::ZERO)});
            let given = &written["clients"][explored.group];
            if let Some(policy) = given.get("policy") {
                group["policy"] = policy.clone();
            }
            let mut workload = given.get("workload").cloned().unwrap_or_else(|| json!({}));
            workload["commands"] = json!(self.scenario.bounds.commands);
            workload["keys"] = json!(1);
            workload["own_keys"] = json!(false);
            workload["pipeline"] = json!(1);
            workload["connections"] = json!(1);
            workload["pace"] = json!({"closed": {"workers": 1, "think": "0"}});
            let mix = plan.groups[explored.group].workload.mix;
            let mix = serde_json::to_value(mix).unwrap_or_default();
            let each = mix.as_object().into_iter().flatten();
            let each = each.filter(|(_, share)| **share != json!(0));
            let each: Map<String, Value> = each.map(|(name, _)| (name.clone(), json!(1))).collect();
            workload["mix"] = Value::Object(each);
            group["workload"] = workload;
            groups.push(group);
        }
        Value::Array(groups)
    }

    fn timeline_json(&self, written: &Value) -> Value {
        let mut steps = self.scenario.steps.iter();
        let mut items = Vec::new();
        for (index, (step, at)) in self.path.steps.iter().zip(&self.times).enumerate() {
            let name = |node| self.scenario.plan.node_name(node);
            let done = match *step {
                SearchStep::Scripted => match steps.next() {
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
            items.push(json!({"at": at.since(Time::ZERO), "do": done}));
        }
        Value::Array(items)
    }
}

//! A builder for the timeline of a setup.

use serde_json::{Value, json};

use super::ValkeyRelease;
use crate::draw::Draw;

/// A timeline under construction. Each step happens at the current time, which
/// [`wait`](Self::wait) advances. All times are in milliseconds.
pub(super) struct SetupScript<'a> {
    pub(super) scenario: &'a mut Value,
    pub(super) release: ValkeyRelease,
    pub(super) draw: &'a mut Draw,
    /// See [`GeneratedSetup`](super::GeneratedSetup).
    pub(super) builds_may_differ: bool,
    now: u64,
    faults_until: u64,
}

impl<'a> SetupScript<'a> {
    /// Starts once the workload has made some data.
    pub(super) fn new(
        scenario: &'a mut Value,
        release: ValkeyRelease,
        faults_until: u64,
        draw: &'a mut Draw,
    ) -> SetupScript<'a> {
        let now = draw.between(700, 1_200);
        SetupScript {
            scenario,
            release,
            draw,
            builds_may_differ: false,
            now,
            faults_until,
        }
    }

    pub(super) fn wait(&mut self, least: u64, most: u64) {
        self.now += self.draw.between(least, most);
    }

    /// Returns to the start of the run.
    pub(super) fn rewind(&mut self) {
        self.now = 0;
    }

    /// Moves to `time`, or to the end of the faults if that is earlier.
    pub(super) fn jump_to(&mut self, time: u64) {
        self.now = time.min(self.faults_until - 1);
    }

    /// Returns the actions of the steps that have a fixed time, each after that time.
    pub(super) fn timed_actions(&self) -> Vec<(u64, &Value)> {
        let steps = self.scenario["timeline"].as_array().into_iter().flatten();
        steps
            .filter_map(|step| {
                let at = step["at"].as_str()?.strip_suffix("ms")?.parse().ok()?;
                Some((at, &step["do"]))
            })
            .collect()
    }

    /// Moves to a time at least a second before the faults heal. Half of these times closely follow
    /// an earlier step, when the servers are most likely to be in a rare state.
    pub(super) fn jump_to_random_time(&mut self) {
        let events = self
            .timed_actions()
            .into_iter()
            .filter(|(_, action)| action.get("send").is_none() && action.get("exercise").is_none());
        let times: Vec<u64> = events.map(|(at, _)| at).collect();
        let latest = self.faults_until - 1_000;
        self.now = if times.is_empty() || self.draw.once_in(2) {
            self.draw.between(100, latest)
        } else {
            let reach = *self.draw.entry(&[2, 50, 500]);
            latest.min(self.draw.entry(&times) + self.draw.between(0, reach))
        };
    }

    /// Moves in either direction, but not beyond the end of the faults.
    pub(super) fn shift(&mut self, millis: i64) {
        self.jump_to(self.now.saturating_add_signed(millis));
    }

    pub(super) fn step_count(&self) -> usize {
        self.scenario["timeline"].as_array().map_or(0, Vec::len)
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.scenario.get("cluster").is_some()
    }

    pub(super) fn has_sentinels(&self) -> bool {
        self.scenario.get("sentinel").is_some()
    }

    pub(super) fn node_names(&self) -> Vec<String> {
        let nodes = self.scenario["nodes"].as_array().into_iter().flatten();
        nodes
            .filter_map(|node| Some(node["name"].as_str()?.to_owned()))
            .collect()
    }

    pub(super) fn random_node(&mut self) -> String {
        let names = self.node_names();
        self.draw.entry(&names).clone()
    }

    /// Adds a step. Any step may fail, because an injected fault can get in its way.
    pub(super) fn push(&mut self, mut step: Value) {
        step["may_fail"] = json!(true);
        if let Some(timeline) = self.scenario["timeline"].as_array_mut() {
            timeline.push(step);
        }
    }

    pub(super) fn add_action(&mut self, action: Value) {
        self.push(json!({"at": format!("{}ms", self.now), "do": action}));
    }

    /// Runs a command that the model knows, and whose outcome Rebound therefore follows.
    pub(super) fn run(&mut self, node: &str, command: &str) {
        self.add_action(json!({"command": {"node": node, "run": [command]}}));
    }

    /// Sends a list of raw commands. A long list takes several steps, which share a connection.
    pub(super) fn send(&mut self, node: &str, commands: Value) {
        self.send_on(node, 0, commands);
    }

    /// Like [`send`](Self::send), on the operator's connection with this number.
    pub(super) fn send_on(&mut self, node: &str, connection: u8, commands: Value) {
        const MAX_COMMANDS_PER_STEP: usize = 100;
        for run in commands
            .as_array()
            .expect("a list of commands")
            .chunks(MAX_COMMANDS_PER_STEP)
        {
            let mut send = json!({"node": node, "run": run});
            if connection > 0 {
                send["connection"] = json!(connection);
            }
            self.add_action(json!({"send": send}));
        }
    }

    /// Sends raw commands to every node.
    pub(super) fn send_to_all(&mut self, commands: &Value) {
        for node in self.node_names() {
            self.send(&node, commands.clone());
        }
    }

    /// Sends raw commands that not every release has, each as a step with an outcome of its own.
    pub(super) fn send_each(&mut self, node: &str, commands: &[&str]) {
        for command in commands {
            self.send(node, json!([command]));
            self.wait(1, 20);
        }
    }

    /// Kills a process or its machine, for a time between `least` and `most`.
    pub(super) fn kill(&mut self, node: &str, least: u64, most: u64) {
        let span = self.draw.duration_text(least, most);
        let action = if self.draw.once_in(3) {
            json!({"host_down": {"node": node, "lasts": span}})
        } else {
            json!({"crash": {"node": node, "restart_after": span}})
        };
        self.add_action(action);
    }

    /// Drops the packets between two sets of hosts, for a time between `least` and `most`.
    pub(super) fn add_partition(&mut self, one: &[&str], other: &[&str], least: u64, most: u64) {
        let lasts = self.draw.duration_text(least, most);
        self.add_action(
            json!({"cut": {"from": one, "to": other, "both_ways": true, "lasts": lasts}}),
        );
    }

    /// Resets the replication link of `replica`.
    pub(super) fn reset_link(&mut self, replica: &str, primary: &str) {
        self.add_action(json!({"reset": {"from": replica, "to": primary}}));
    }

    /// Starts `node` again once its shutdown has ended.
    pub(super) fn restart_once_stopped(&mut self, node: &str) {
        self.push(json!({
            "then": true,
            "wait_for": {"node": node, "is": "stopped"},
            "do": {"restart": {"node": node}},
        }));
    }

    /// Returns the value that the setup gives a setting of all nodes.
    pub(super) fn setting(&self, name: &str) -> Option<String> {
        let value = ["server_config", "config"]
            .iter()
            .find_map(|field| self.scenario[field].get(name))?;
        Some(
            value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned),
        )
    }

    /// Chooses what survives a restart of the node `name`.
    pub(super) fn set_persistence_of(&mut self, name: &str, persistence: &str) {
        let mut nodes = self.scenario["nodes"].as_array_mut().into_iter().flatten();
        if let Some(node) = nodes.find(|node| node["name"] == name) {
            node["config"]["persistence"] = json!(persistence);
        }
    }

    /// Changes the configuration of all nodes.
    pub(super) fn set(&mut self, name: &str, value: Value) {
        self.scenario["config"][name] = value;
    }

    /// Gives a setting of all nodes its default.
    pub(super) fn reset_setting(&mut self, name: &str) {
        if let Some(config) = self.scenario["config"].as_object_mut() {
            config.remove(name);
        }
    }

    /// Changes a setting that only real servers have.
    pub(super) fn set_unmodelled(&mut self, name: &str, value: &str) {
        self.scenario["server_config"][name] = json!(value);
    }

    /// Changes such a setting on each node with a probability of one half.
    pub(super) fn set_on_some_nodes(&mut self, name: &str, value: &str) {
        for node in self.scenario["nodes"].as_array_mut().into_iter().flatten() {
            if self.draw.once_in(2) {
                node["server_config"][name] = json!(value);
            }
        }
    }

    pub(super) fn add_node(&mut self, node: Value) {
        if let Some(nodes) = self.scenario["nodes"].as_array_mut() {
            nodes.push(node);
        }
    }
}

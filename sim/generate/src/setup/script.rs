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
    now: u64,
}

impl<'a> SetupScript<'a> {
    /// Starts once the workload has made some data.
    pub(super) fn new(
        scenario: &'a mut Value,
        release: ValkeyRelease,
        draw: &'a mut Draw,
    ) -> SetupScript<'a> {
        let now = draw.between(700, 1_200);
        SetupScript {
            scenario,
            release,
            draw,
            now,
        }
    }

    pub(super) fn wait(&mut self, least: u64, most: u64) {
        self.now += self.draw.between(least, most);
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

    /// Sends raw commands.
    pub(super) fn send(&mut self, node: &str, commands: Value) {
        self.add_action(json!({"send": {"node": node, "run": commands}}));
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

    pub(super) fn add_node(&mut self, node: Value) {
        if let Some(nodes) = self.scenario["nodes"].as_array_mut() {
            nodes.push(node);
        }
    }
}

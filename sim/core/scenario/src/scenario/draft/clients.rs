//! The client groups of a draft.

use rebound_engine::Duration;
use serde::Serialize;
use serde_json::{Value, json};

use super::ScenarioDraft;
use crate::scenario::string_or_object::NameList;

/// An entry of `clients` that has not been validated yet.
#[derive(Clone, Debug)]
pub struct ClientGroupDraft {
    fields: Value,
}

impl ClientGroupDraft {
    /// Starts a group that has only a name.
    pub fn new(name: &str) -> ClientGroupDraft {
        let fields = json!({"name": name});
        ClientGroupDraft { fields }
    }

    pub fn name(&self) -> &str {
        self.fields["name"].as_str().unwrap_or_default()
    }

    pub fn set_name(&mut self, name: &str) {
        self.fields["name"] = name.into();
    }

    /// Returns the number of clients, if it is stated.
    pub fn count(&self) -> Option<u64> {
        self.fields["count"].as_u64()
    }

    pub fn set_count(&mut self, count: u64) {
        self.fields["count"] = count.into();
    }

    /// Returns the name of a preset, an object with changes to a preset, or null.
    pub fn library(&self) -> &Value {
        &self.fields["library"]
    }

    pub fn set_library(&mut self, library: Value) {
        self.fields["library"] = library;
    }

    /// Sets the nodes or names to which the clients connect first.
    pub fn set_start(&mut self, start: &NameList) {
        self.fields["start"] = json!(start);
    }

    /// Lets all clients begin at the same time.
    pub fn set_arrival(&mut self, time: Duration) {
        self.fields["arrive"] = json!(time);
    }

    /// Replaces the workload, including its pace, with one that has only `command`, such as `set`.
    pub fn set_only_command(&mut self, command: &str) {
        self.fields["workload"] = json!({"mix": {command: 1}});
    }

    pub fn has_pace(&self) -> bool {
        !self.fields["workload"]["pace"].is_null()
    }

    /// Gives each client one worker, which waits for `think` between commands. That is a duration,
    /// or its text to keep a spelling such as `2000ms`.
    pub fn set_think_time(&mut self, think: impl Serialize) {
        self.fields["workload"]["pace"] = json!({"closed": {"workers": 1, "think": think}});
    }
}

/// The clients.
impl ScenarioDraft {
    /// Returns a copy of each group.
    pub fn client_groups(&self) -> Vec<ClientGroupDraft> {
        let groups = self.document["clients"].as_array().into_iter().flatten();
        groups
            .cloned()
            .map(|fields| ClientGroupDraft { fields })
            .collect()
    }

    pub fn set_client_groups(&mut self, groups: Vec<ClientGroupDraft>) {
        self.document["clients"] = groups.into_iter().map(|group| group.fields).collect();
    }

    /// Changes the group at `index`, which must exist.
    pub fn edit_client_group(&mut self, index: usize, edit: impl FnOnce(&mut ClientGroupDraft)) {
        let fields = self.document["clients"][index].take();
        let mut group = ClientGroupDraft { fields };
        edit(&mut group);
        self.document["clients"][index] = group.fields;
    }

    /// Changes every group.
    pub fn edit_client_groups(&mut self, mut edit: impl FnMut(&mut ClientGroupDraft)) {
        let count = self.document["clients"].as_array().map_or(0, Vec::len);
        for index in 0..count {
            self.edit_client_group(index, &mut edit);
        }
    }
}

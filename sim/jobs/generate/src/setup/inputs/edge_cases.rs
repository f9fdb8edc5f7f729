//! The steps with commands that are cut short, or that use a slot while it is migrating.
//!
//! A cluster node finds a command's keys before the command checks its arguments, and does more
//! with them if the slot is open (`getNodeByQuery`, Valkey PR 4301).

use rebound_sim::valkey::HashSlot;
use serde_json::{Value, json};

use super::arguments::key_creations;
use super::commands::{
    DrawableCommand, consumer_creation, has_flag, hash_tag, to_step_entry, write_call,
};
use crate::setup::script::SetupScript;

/// A reply can be slow here, and must not hold up the script's own connection.
const CONNECTION: u8 = 1;

/// The commands of the step in which all are cut short.
const SHORT_COMMANDS: usize = 32;

pub(super) fn add_steps(script: &mut SetupScript<'_>, commands: &[&DrawableCommand]) {
    let mut commands = commands.to_vec();
    commands.retain(|command| {
        let excluded = ["admin", "@dangerous", "blocking"];
        !excluded.iter().any(|flag| has_flag(command, flag))
    });
    if commands.is_empty() {
        return;
    }

    let node = script.random_node();
    let tag = hash_tag(script, &node);
    let mut run = Vec::new();
    for _ in 0..SHORT_COMMANDS {
        let command = *script.draw.entry(&commands);
        run.extend(write_entries(script, command, tag, true));
    }
    script.jump_to_random_time();
    script.send_on(&node, CONNECTION, Value::Array(run));

    if script.is_cluster() && script.draw.once_in(3) {
        add_open_slot(script, &commands);
    }
}

/// Sends each command to a node that is migrating its slot, and then closes that slot again.
fn add_open_slot(script: &mut SetupScript<'_>, commands: &[&DrawableCommand]) {
    let tag = hash_tag(script, "a");
    let slot = HashSlot::of(tag.as_bytes()).0;

    let mut run: Vec<Value> = key_creations(tag).into_iter().map(Value::from).collect();
    run.push(json!(format!("CLUSTER SETSLOT {slot} MIGRATING <id:b>")));
    for command in commands {
        let is_cut = script.draw.once_in(2);
        run.extend(write_entries(script, command, tag, is_cut));
    }
    run.push(json!(format!("CLUSTER SETSLOT {slot} STABLE")));

    // The node is still a primary before the script begins.
    script.rewind();
    script.wait(100, 300);
    script.send_on("a", CONNECTION, Value::Array(run));
}

/// Returns the entries of a step that make one call, or none if the command has no key.
fn write_entries(
    script: &mut SetupScript<'_>,
    command: &DrawableCommand,
    tag: &str,
    is_cut: bool,
) -> Vec<Value> {
    let Some(mut call) = write_call(script, command, tag).filter(|call| !call.keys.is_empty())
    else {
        return Vec::new();
    };

    // One missing word often passes the check of the arity, which more of them do not.
    if is_cut {
        let missing = if script.draw.once_in(4) { 2 } else { 1 };
        let name_length = command.name.split(' ').count();
        let length = call.words.len().saturating_sub(missing);
        call.words.truncate(length.max(name_length));
    }

    let mut entries = Vec::from_iter(consumer_creation(&call));
    entries.push(to_step_entry(&call.words));
    entries
}

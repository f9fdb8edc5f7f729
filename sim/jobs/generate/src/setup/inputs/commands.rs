//! The steps that send documented commands to random nodes and Sentinels, at random times.

use rebound_sim::real::catalog::DocumentedCommand;
use rebound_sim::scenario::validate_document;
use serde_json::{Value, json};

use super::arguments::{ArgumentWriter, CommandCall, key_creations, key_expirations};
use super::{DrawableInput, edge_cases, waiters};
use crate::setup::script::SetupScript;

pub(super) type DrawableCommand = DrawableInput<DocumentedCommand>;

/// The steps with ordinary commands in one setup, and the commands in each.
const STEPS: usize = 16;
const COMMANDS_PER_STEP: usize = 16;

/// The most administrative commands in one setup. Some of them take the deployment apart.
const MAX_ADMIN_COMMANDS: u64 = 8;

/// The steps with a command that the baseline lacks in one setup.
const NEW_COMMAND_STEPS: usize = 6;

/// The commands that only make a context for others, or that would log the operator out.
const CONNECTION_COMMANDS: [&str; 6] = ["MULTI", "EXEC", "DISCARD", "SELECT", "RESET", "QUIT"];

/// Returns whether a step may send the command `name`.
pub(super) fn can_be_sent(name: &str) -> bool {
    let step = json!({"at": "1s", "do": {"send": {"node": "a", "run": [name]}}});
    let scenario = json!({"name": "trial", "nodes": [{"name": "a"}], "timeline": [step]});
    !CONNECTION_COMMANDS.contains(&name) && validate_document(&scenario, "trial.json").is_ok()
}

/// Returns a hash tag whose slot the shard of `node` has at first, and that no script moves alone.
pub(super) fn hash_tag(script: &SetupScript<'_>, node: &str) -> &'static str {
    if !script.is_cluster() {
        return "{f}";
    }
    match node.chars().next() {
        Some('b') => "{c}",
        Some('c') => "{a}",
        _ => "{f}",
    }
}

pub(super) fn has_flag(command: &DrawableCommand, flag: &str) -> bool {
    command.definition.flags.contains(flag)
}

/// Adds the steps to two setups in three. Raw commands may delete any key, so the checks that follow
/// single keys need the third.
pub(super) fn add_steps(
    script: &mut SetupScript<'_>,
    for_nodes: &[&DrawableCommand],
    for_sentinels: &[&DrawableCommand],
) {
    if for_nodes.is_empty() || script.draw.once_in(3) {
        return;
    }

    // Create the keys first, at each primary.
    script.rewind();
    let primaries: &[&str] = if script.is_cluster() {
        &["a", "b", "c"]
    } else {
        &["a"]
    };
    for primary in primaries {
        script.send(primary, json!(key_creations(hash_tag(script, primary))));
    }

    let mut for_nodes = for_nodes.to_vec();
    for_nodes.retain(|command| script.is_cluster() || command.definition.group != "cluster");
    add_steps_at(script, &script.node_names(), &for_nodes, STEPS);
    add_reads_of_expired_data(script, &for_nodes);
    waiters::add_steps(script, |name| {
        for_nodes
            .iter()
            .any(|command| command.name == name && !command.is_new)
    });

    if script.has_sentinels() {
        let sentinels = [0, 1, 2].map(|index| format!("sentinel/{index}"));
        add_steps_at(script, &sentinels, for_sentinels, 1);
    }
    edge_cases::add_steps(script, &for_nodes);
}

/// Sends every read to a primary whose keys or hash fields have expired, while a pause keeps it from
/// deleting them.
fn add_reads_of_expired_data(script: &mut SetupScript<'_>, commands: &[&DrawableCommand]) {
    let of_fields = script.release >= (9, 0) && script.draw.once_in(3);
    let [preparation, reads] = reads_of_expired_data(script, commands, of_fields, 20);

    // The node is still a primary before the script begins.
    script.rewind();
    script.wait(100, 600);
    for mut run in [preparation, reads] {
        if !script.is_cluster() {
            // No other keys are in this database.
            run.insert(0, json!("SELECT 3"));
            run.push(json!("SELECT 0"));
        }
        if !run.is_empty() {
            script.send("a", Value::Array(run));
        }
        script.wait(5, 10);
    }
}

/// Sends the same reads one at a time, so that a run shows which of them hangs.
pub(super) fn add_single_reads_of_expired_data(
    script: &mut SetupScript<'_>,
    commands: &[&DrawableCommand],
) {
    let [preparation, reads] = reads_of_expired_data(script, commands, false, 2_000);
    script.rewind();
    script.send("a", Value::Array(preparation));
    script.wait(10, 10);
    for read in reads {
        script.send("a", json!([read]));
        script.wait(1, 1);
    }
}

/// Returns the commands that let data expire during a pause, and the reads of those data.
fn reads_of_expired_data(
    script: &mut SetupScript<'_>,
    commands: &[&DrawableCommand],
    of_fields: bool,
    pause_millis: u64,
) -> [Vec<Value>; 2] {
    let tag = "{f}expired-";
    let mut preparation = key_creations(tag);
    if of_fields {
        preparation.push(format!("HPEXPIRE {tag}hash 1 FIELDS 1 1"));
    } else {
        preparation.extend(key_expirations(tag));
    }
    preparation.push(format!("CLIENT PAUSE {pause_millis} WRITE"));
    // `PFCOUNT` may replicate, which no flag shows. It would wait for the end of the pause.
    let reads = commands.iter().filter(|command| {
        has_flag(command, "readonly") && !has_flag(command, "blocking") && command.name != "PFCOUNT"
    });
    let reads = reads
        .filter_map(|command| write_call(script, command, tag))
        .map(|call| to_step_entry(&call.words));
    [
        preparation.into_iter().map(Value::from).collect(),
        reads.collect(),
    ]
}

pub(super) fn write_call(
    script: &mut SetupScript<'_>,
    command: &DrawableCommand,
    tag: &str,
) -> Option<CommandCall> {
    let peer = script.random_node();
    let writer = ArgumentWriter {
        tag,
        draw: script.draw,
        name: &command.name,
        command: &command.definition,
        peer: &peer,
    };
    let call = writer.write_call()?;
    script.builds_may_differ |= command.is_new;
    Some(call)
}

/// Adds steps at random `processes`: several ordinary commands in a step, and each
/// administrative or new command in a step of its own.
fn add_steps_at(
    script: &mut SetupScript<'_>,
    processes: &[String],
    commands: &[&DrawableCommand],
    ordinary_steps: usize,
) {
    let commands = commands.iter().copied();
    let new: Vec<_> = commands.clone().filter(|command| command.is_new).collect();
    let (admin, ordinary): (Vec<_>, Vec<_>) =
        commands.partition(|command| has_flag(command, "admin") || has_flag(command, "@dangerous"));

    let admin_steps = script.draw.between(0, MAX_ADMIN_COMMANDS) as usize;
    for (pool, steps, size) in [
        (ordinary, ordinary_steps, COMMANDS_PER_STEP),
        (admin, admin_steps, 1),
        (new, NEW_COMMAND_STEPS, 1),
    ] {
        if pool.is_empty() {
            continue;
        }
        for _ in 0..steps {
            let drawn: Vec<_> = (0..size).map(|_| *script.draw.entry(&pool)).collect();
            let process = script.draw.entry(processes);
            add_step(script, process, &drawn);
        }
    }
}

/// Adds one step that sends `commands` to `process` at a random time.
fn add_step(script: &mut SetupScript<'_>, process: &str, commands: &[&DrawableCommand]) {
    let is_node = !process.starts_with("sentinel/");
    let mut run = Vec::new();
    for command in commands {
        let Some(call) = write_call(script, command, hash_tag(script, process)) else {
            continue;
        };
        run.extend(consumer_creation(&call));
        if is_node {
            run.extend(in_random_context(script, command, call));
        } else {
            run.push(to_step_entry(&call.words));
        }
    }
    if run.is_empty() {
        return;
    }

    if script.is_cluster() && script.draw.once_in(2) {
        // Without this, a replica only redirects.
        run.insert(0, json!("READONLY"));
    }

    script.jump_to_random_time();
    script.send(process, Value::Array(run));
    if commands.iter().any(|command| command.name == "SHUTDOWN") {
        script.restart_once_stopped(process);
    }
}

/// Returns the command that creates the consumer of `call`. No release replicates a consumer that a
/// command creates in passing. Both builds would diverge, which would hide any other divergence.
pub(super) fn consumer_creation(call: &CommandCall) -> Option<Value> {
    let (key, consumer) = call.keys.first().zip(call.consumer.as_ref())?;
    Some(json!(format!("XGROUP CREATECONSUMER {key} g {consumer}")))
}

/// Returns the commands that make the call directly, in a transaction, in a script or in another
/// database, as far as its flags allow.
fn in_random_context(
    script: &mut SetupScript<'_>,
    command: &DrawableCommand,
    call: CommandCall,
) -> Vec<Value> {
    let direct = to_step_entry(&call.words);
    match script.draw.between(0, 7) {
        0 | 1 if !has_flag(command, "no_multi") => vec![json!("MULTI"), direct, json!("EXEC")],
        // The checks must see a command that changes the topology, and do not look into scripts.
        2 | 3 if !has_flag(command, "noscript") && !has_flag(command, "admin") => {
            let eval = [
                "EVAL",
                "return redis.call(unpack(ARGV))",
                &call.keys.len().to_string(),
            ]
            .map(str::to_owned);
            vec![json!([&eval[..], &call.keys, &call.words].concat())]
        }
        4 if !script.is_cluster() => vec![json!("SELECT 1"), direct, json!("SELECT 0")],
        _ => vec![direct],
    }
}

/// Returns a command as one line, unless splitting that line would give other words.
pub(super) fn to_step_entry(words: &[String]) -> Value {
    if words
        .iter()
        .any(|word| word.is_empty() || word.contains(char::is_whitespace))
    {
        json!(words)
    } else {
        json!(words.join(" "))
    }
}

//! Random generation of a workload's commands.
//!
//! Every command uses the same random draws whatever its kind, so that changing one parameter of a
//! workload leaves the rest of the run largely unchanged.

use crate::event::WriteRange;
use crate::interface::{ClientId, Context};
use crate::spec::ClientSpec;
use crate::workload::{Workload, WorkloadCommandKind};
use rebound_engine::Duration;
use rebound_server::valkey::{
    Command, CommandKind, HashSlot, Script, WriteId, shard_channel, shard_channel_key,
};

/// Returns the first of `count` consecutive keys near `base + key` that share a hash tag. Outside a
/// cluster, returns `free`.
fn first_key_with_tag(spec: &ClientSpec, base: u32, key: u32, count: u32, free: u32) -> u32 {
    match spec.keys_per_tag {
        None => free,
        Some(per_tag) => {
            let at = base.wrapping_add(key);
            let tag = at - at % per_tag;
            tag + (at - tag).min(per_tag.saturating_sub(count))
        }
    }
}

/// The requests that make up a command.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) enum CommandOrTransaction {
    Single(Command),
    /// `MULTI`, commands on the key space that starts at `keys`, then `EXEC`.
    Transaction {
        keys: u32,
        at: u32,
        first: WriteId,
    },
}

/// A generated command, with its worker's think time after it.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct GeneratedCommand {
    pub kind: CommandKind,
    pub body: CommandOrTransaction,
    /// The first key, or zero for a command without keys.
    pub key: u32,
    /// The hash slot of the keys, in a cluster.
    pub slot: Option<HashSlot>,
    pub writes: WriteRange,
    pub think: Duration,
}

impl GeneratedCommand {
    /// Wraps a command that has no key, no write and no think time.
    pub(super) const fn keyless(kind: CommandKind, command: Command) -> GeneratedCommand {
        GeneratedCommand {
            kind,
            body: CommandOrTransaction::Single(command),
            key: 0,
            slot: None,
            writes: WriteRange::NONE,
            think: Duration::ZERO,
        }
    }

    /// Returns a subscription to `channel`. In a cluster it goes to the owner of the channel's slot,
    /// so that a client has each channel at one node.
    #[inline(always)]
    pub(super) fn subscribe(spec: &ClientSpec, channel: u32, think: Duration) -> GeneratedCommand {
        let command = Command::Subscribe(channel);
        let name = shard_channel_key(channel).unwrap_or(channel);
        GeneratedCommand {
            slot: (spec.keys_per_tag).map(|per_tag| HashSlot::of_key(name, per_tag)),
            think,
            ..GeneratedCommand::keyless(command.kind(), command)
        }
    }
}

/// Returns the start of a key space. Strings, counters and lists each have their own.
fn first_key(spec: &ClientSpec, client: ClientId, class: u32) -> u32 {
    let spaces = if spec.workload.own_keys {
        client.0 + 1
    } else {
        0
    };
    spaces
        .wrapping_mul(3)
        .wrapping_add(class)
        .wrapping_mul(spec.key_space)
}

impl ClientSpec {
    /// Returns the slot of the command that a client generates from these values of its choices
    /// `kind` and `key`. Returns `None` outside a cluster, and for a command without a key.
    pub fn slot_of_choices(&self, client: ClientId, kind: u64, key: u32) -> Option<HashSlot> {
        use WorkloadCommandKind::*;
        let first = match self.mix.select_command(kind) {
            Get | Set | Del | MGet | Multi | Eval | EvalSet => first_key(self, client, 0),
            Incr => first_key(self, client, 1),
            BlPop | LPush => first_key(self, client, 2),
            SSubscribe | SPublish => 0,
            Subscribe | Publish | Ping => return None,
        };
        Some(HashSlot::of_key(
            first.wrapping_add(key),
            self.keys_per_tag?,
        ))
    }

    /// Returns the keys and shard channels by which the commands of a client are routed.
    pub fn routed_keys(&self, client: ClientId) -> impl Iterator<Item = u32> + use<> {
        let mix = &self.workload.mix;
        let of_strings = [
            mix.get,
            mix.set,
            mix.del,
            mix.mget,
            mix.multi,
            mix.eval,
            mix.eval_set,
        ];
        let spaces = [
            (
                of_strings.iter().any(|weight| *weight > 0),
                first_key(self, client, 0),
            ),
            (mix.incr > 0, first_key(self, client, 1)),
            (mix.blpop > 0 || mix.lpush > 0, first_key(self, client, 2)),
            (mix.ssubscribe > 0 || mix.spublish > 0, 0),
        ];

        let keys = self.workload.keys;
        let used = spaces.into_iter().filter(|(is_used, _)| *is_used);
        used.flat_map(move |(_, first)| (0..keys).map(move |key| first.wrapping_add(key)))
    }
}

#[inline(always)]
pub(super) fn generate(
    spec: &ClientSpec,
    client: ClientId,
    ctx: &mut Context<'_>,
) -> GeneratedCommand {
    let workload = &spec.workload;
    let stream = ctx.workload_stream;
    let think = ctx.chooser.sample(stream, "think", &spec.think);
    let among = [spec.mix.total(), u64::from(workload.keys)];
    let [kind, key] = ctx.chooser.two_below(stream, ["kind", "key"], among);
    let kind = spec.mix.select_command(kind);
    let key = key as u32;

    // Each type of value has its own range of keys.
    let strings = first_key(spec, client, 0);
    let counters = first_key(spec, client, 1);
    let lists = first_key(spec, client, 2);
    let mut count = 0;
    let first = *ctx.next_write;
    let mut take_write_id = || {
        count = 1;
        first
    };
    let string = strings.wrapping_add(key);
    let (body, named) = match kind {
        WorkloadCommandKind::Get => (Command::Get(string).into(), Some(string)),
        WorkloadCommandKind::Set => (Command::Set(string, take_write_id()).into(), Some(string)),
        WorkloadCommandKind::Incr => {
            let counter = counters.wrapping_add(key);
            (
                Command::Incr(counter, take_write_id()).into(),
                Some(counter),
            )
        }
        WorkloadCommandKind::Del => (Command::Del(string, take_write_id()).into(), Some(string)),
        WorkloadCommandKind::MGet => {
            let count = u32::from(workload.mget_keys);
            // The keys are consecutive: inside the range, and in a cluster under one hash tag.
            let free = strings.wrapping_add(key.min(workload.keys.saturating_sub(count)));
            let from = first_key_with_tag(spec, strings, key, count, free);
            let more = workload.mget_keys - 1;
            (Command::MGet(from, more).into(), Some(from))
        }
        WorkloadCommandKind::BlPop => {
            let list = lists.wrapping_add(key);
            let pop = Command::BlPop {
                key: list,
                timeout_ms: (workload.blpop_timeout.as_nanos() / 1_000_000) as u32,
                write: take_write_id(),
            };
            (pop.into(), Some(list))
        }
        WorkloadCommandKind::LPush => {
            let list = lists.wrapping_add(key);
            (Command::LPush(list, take_write_id()).into(), Some(list))
        }
        WorkloadCommandKind::Subscribe => return GeneratedCommand::subscribe(spec, key, think),
        WorkloadCommandKind::SSubscribe => {
            return GeneratedCommand::subscribe(spec, shard_channel(key), think);
        }
        WorkloadCommandKind::SPublish => (Command::Publish(shard_channel(key)).into(), Some(key)),
        WorkloadCommandKind::Publish => (Command::Publish(key).into(), None),
        WorkloadCommandKind::Ping => (Command::Ping.into(), None),
        WorkloadCommandKind::Eval => (Command::Script(Script::Get, string).into(), Some(string)),
        WorkloadCommandKind::EvalSet => {
            let set = Script::Set(take_write_id());
            (Command::Script(set, string).into(), Some(string))
        }
        WorkloadCommandKind::Multi => {
            count = workload.transaction_writes();
            let size = u32::from(workload.transaction_size);
            let from = first_key_with_tag(spec, strings, key, size, string);
            let body = CommandOrTransaction::Transaction {
                keys: strings,
                at: from.wrapping_sub(strings),
                first,
            };
            (body, Some(from))
        }
    };
    let slot = match (named, spec.keys_per_tag) {
        (Some(key), Some(per_tag)) => Some(HashSlot::of_key(key, per_tag)),
        (Some(_) | None, _) => None,
    };
    ctx.next_write.0 += u32::from(count);
    let first = if count == 0 { WriteId::NONE } else { first };
    GeneratedCommand {
        kind: body.kind(),
        body,
        key: named.unwrap_or_default(),
        slot,
        writes: WriteRange { first, count },
        think,
    }
}

impl From<Command> for CommandOrTransaction {
    fn from(command: Command) -> CommandOrTransaction {
        CommandOrTransaction::Single(command)
    }
}

impl CommandOrTransaction {
    /// Returns the command's kind as the trace reports it.
    #[inline(always)]
    fn kind(self) -> CommandKind {
        match self {
            CommandOrTransaction::Single(command) => command.kind(),
            CommandOrTransaction::Transaction { .. } => CommandKind::Exec,
        }
    }
}

/// Returns the command at `index` in a transaction. `SET` and `GET` alternate.
pub(super) fn inner_command(
    workload: &Workload,
    keys: u32,
    at: u32,
    first: WriteId,
    index: u8,
) -> Command {
    let key = keys.wrapping_add(at.wrapping_add(u32::from(index)) % workload.keys);
    if index.is_multiple_of(2) {
        Command::Set(key, WriteId(first.0 + u32::from(index) / 2))
    } else {
        Command::Get(key)
    }
}

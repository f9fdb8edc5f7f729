//! Workloads: the commands that an application issues, and their pace.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use strum::{EnumCount, VariantArray};

use rebound_engine::Duration;

/// The commands that each client of a group issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Workload {
    /// The timing of commands: a closed or an open loop.
    pub pace: WorkloadPace,
    /// The relative frequency of each kind of command.
    pub mix: CommandMix,
    /// The number of keys that the commands use.
    pub keys: u32,
    /// If true, each client has its own keys.
    pub own_keys: bool,
    /// The number of keys in an `MGET`.
    pub mget_keys: u8,
    /// The number of commands in a transaction.
    pub transaction_size: u8,
    /// The timeout of a `BLPOP`; zero means no limit.
    pub blpop_timeout: Duration,
    /// The number of commands that are issued together as a pipeline; 1 for no pipelining.
    pub pipeline: u16,
    /// The number of connections that a client keeps to a node.
    pub connections: u16,
    /// The number of commands that each client issues; absent for no limit.
    pub commands: Option<u64>,
}

impl Workload {
    /// Returns an upper bound on the commands that a client has open at once.
    pub fn open_commands(&self) -> u64 {
        let at_once = match self.pace {
            WorkloadPace::Closed { workers, .. } => workers,
            WorkloadPace::Open { max_open, .. } => max_open,
        };
        u64::from(at_once) * u64::from(self.pipeline)
    }

    /// Returns the largest number of values that one command writes.
    pub fn most_writes(&self) -> u16 {
        match self.mix.multi {
            0 => 1,
            _ => self.transaction_writes(),
        }
    }

    /// Returns the number of `SET`s in a transaction: every other command, from the first.
    pub(crate) fn transaction_writes(&self) -> u16 {
        self.transaction_size.div_ceil(2).into()
    }
}

const fn one_worker() -> u16 {
    1
}

/// The timing of commands.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum WorkloadPace {
    /// A closed loop: each worker issues its next command a think time after its last one ends.
    Closed {
        /// The number of workers, each with at most one command or pipeline open.
        #[serde(default = "one_worker")]
        workers: u16,
        /// The mean think time, which is exponentially distributed.
        think: Duration,
    },
    /// An open loop: commands arrive at exponentially distributed intervals, regardless of replies.
    Open {
        /// The mean interval.
        every: Duration,
        /// The limit on open commands. Further arrivals wait in a backlog.
        max_open: u16,
    },
}

/// Relative frequencies of commands.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CommandMix {
    pub get: u32,
    pub set: u32,
    pub incr: u32,
    pub del: u32,
    pub mget: u32,
    /// A transaction: MULTI, alternately SET and GET, EXEC.
    pub multi: u32,
    pub blpop: u32,
    pub lpush: u32,
    pub subscribe: u32,
    pub publish: u32,
    pub ping: u32,
    /// A script without a shebang that gets a key.
    pub eval: u32,
    /// A script without a shebang that sets a key.
    pub eval_set: u32,
    /// A subscription to a shard channel.
    pub ssubscribe: u32,
    /// A message on a shard channel.
    pub spublish: u32,
}

impl Default for Workload {
    fn default() -> Self {
        Workload {
            pace: WorkloadPace::Closed {
                workers: 1,
                think: Duration::millis(10),
            },
            mix: CommandMix {
                get: 1,
                set: 1,
                ..CommandMix::default()
            },
            keys: 100,
            own_keys: false,
            mget_keys: 3,
            transaction_size: 2,
            blpop_timeout: Duration::ZERO,
            pipeline: 1,
            connections: 1,
            commands: None,
        }
    }
}

/// A kind of command in a [`CommandMix`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, EnumCount, VariantArray, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum WorkloadCommandKind {
    Get,
    Set,
    Incr,
    Del,
    MGet,
    Multi,
    BlPop,
    LPush,
    Subscribe,
    Publish,
    Ping,
    Eval,
    #[strum(serialize = "eval_set")]
    EvalSet,
    SSubscribe,
    SPublish,
}

impl CommandMix {
    /// Returns whether the mix has a command that only reads keys.
    pub fn reads_values(&self) -> bool {
        self.get > 0 || self.mget > 0 || self.eval > 0
    }

    /// Returns the name of each command, as scenarios spell it, with its frequency.
    pub fn shares(&self) -> impl Iterator<Item = (&'static str, u32)> {
        WorkloadCommandKind::ALL
            .map(|command| (command.into(), command.weight_in(self)))
            .into_iter()
    }
}

impl WorkloadCommandKind {
    const ALL: [WorkloadCommandKind; WorkloadCommandKind::COUNT] =
        *WorkloadCommandKind::VARIANTS.first_chunk().unwrap();

    const fn weight_in(self, mix: &CommandMix) -> u32 {
        match self {
            WorkloadCommandKind::Get => mix.get,
            WorkloadCommandKind::Set => mix.set,
            WorkloadCommandKind::Incr => mix.incr,
            WorkloadCommandKind::Del => mix.del,
            WorkloadCommandKind::MGet => mix.mget,
            WorkloadCommandKind::Multi => mix.multi,
            WorkloadCommandKind::BlPop => mix.blpop,
            WorkloadCommandKind::LPush => mix.lpush,
            WorkloadCommandKind::Subscribe => mix.subscribe,
            WorkloadCommandKind::Publish => mix.publish,
            WorkloadCommandKind::Ping => mix.ping,
            WorkloadCommandKind::Eval => mix.eval,
            WorkloadCommandKind::EvalSet => mix.eval_set,
            WorkloadCommandKind::SSubscribe => mix.ssubscribe,
            WorkloadCommandKind::SPublish => mix.spublish,
        }
    }
}

/// The cumulative weights of a [`CommandMix`], for sampling.
#[derive(Clone, Debug)]
pub(crate) struct CommandMixWeights {
    /// Each command of nonzero weight, with the sum of the weights up to and including its own.
    upto: Vec<(u64, WorkloadCommandKind)>,
}

impl CommandMixWeights {
    pub(crate) fn of(mix: &CommandMix) -> CommandMixWeights {
        let mut sum = 0;
        let upto = WorkloadCommandKind::ALL.into_iter().filter_map(|kind| {
            let share = kind.weight_in(mix);
            sum += u64::from(share);
            (share > 0).then_some((sum, kind))
        });
        CommandMixWeights {
            upto: upto.collect(),
        }
    }

    /// Returns one single-command mix for each command.
    pub(crate) fn single_command_mixes(&self) -> impl Iterator<Item = CommandMixWeights> {
        self.upto.iter().map(|(_, kind)| CommandMixWeights {
            upto: vec![(1, *kind)],
        })
    }

    /// Returns the sum of all weights.
    #[inline]
    pub(crate) fn total(&self) -> u64 {
        self.upto.last().map_or(0, |(sum, _)| *sum)
    }

    /// Returns the command that `drawn` selects, where `drawn` is less than the total.
    #[inline]
    pub(crate) fn select_command(&self, drawn: u64) -> WorkloadCommandKind {
        let place = self.upto.iter().find(|(sum, _)| drawn < *sum);
        place.map_or(WorkloadCommandKind::Ping, |(_, kind)| *kind)
    }
}

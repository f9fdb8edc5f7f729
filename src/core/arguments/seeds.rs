//! Options that select seeds, and resume or split a sweep: `--seeds`, `--resume` and `--shard`.

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_batch::{Seeds, Shard};

use crate::exit::Failure;

/// The value of `--seeds`: `A..B`, or `random:N` for N consecutive seeds with a random start.
#[derive(Clone, Debug)]
pub struct SeedRange {
    pub seeds: Seeds,
    /// True for `random:N`, which gives a different range each time.
    is_random: bool,
}

/// The exclusive limit for the start of a random range. Fifteen digits are still readable, and
/// ranges practically never overlap.
const RANDOM_START_LIMIT: u64 = 1_000_000_000_000_000;

/// Parses `A..B` or `random:N`.
pub fn parse_seed_range(text: &str) -> Result<SeedRange, String> {
    let Some(count) = text.strip_prefix("random:") else {
        let seeds = text.parse()?;
        return Ok(SeedRange {
            seeds,
            is_random: false,
        });
    };
    match count.parse::<u64>() {
        Ok(count @ 1..RANDOM_START_LIMIT) => {
            let random = getrandom::u64()
                .map_err(|error| format!("cannot get random numbers from the system: {error}"))?;
            let start = random % RANDOM_START_LIMIT;
            Ok(SeedRange {
                seeds: Seeds(start..start + count),
                is_random: true,
            })
        }
        Ok(_) | Err(_) => Err(format!(
            "expected random:N with N from 1 to {}, such as random:1000",
            RANDOM_START_LIMIT - 1
        )),
    }
}

/// The seed options of a command that can be resumed and sharded.
#[derive(Args)]
pub struct SeedArguments {
    /// The seeds; B is excluded. N means 0..N, and random:N picks N fresh seeds [default: up to
    /// 1000, by a budget of work]
    #[arg(long, value_name = "A..B", value_parser = parse_seed_range)]
    seeds: Option<SeedRange>,
    /// Keep a checkpoint in this file, and continue from it if it exists
    #[arg(long, value_name = "FILE")]
    pub resume: Option<PathBuf>,
    /// Run only the Kth of N parts of the seeds; auto/N takes K from a job array of Slurm,
    /// Kubernetes or AWS Batch
    #[arg(long, value_name = "K/N", requires = "resume", value_parser = parse_shard)]
    shard: Option<Shard>,
}

impl SeedArguments {
    /// Returns the range of `--seeds`, without regard to shards.
    pub fn given(&self) -> Option<Seeds> {
        self.seeds.as_ref().map(|range| range.seeds.clone())
    }

    /// Calls [`SeedRange::resolve`] for `--seeds`, or else for the `default` sample.
    pub fn resolve(
        &self,
        default: impl FnOnce() -> Seeds,
    ) -> Result<(Seeds, Option<Seeds>), Failure> {
        let range = self.seeds.clone().unwrap_or_else(|| SeedRange {
            seeds: default(),
            is_random: false,
        });
        range.resolve(self.shard, self.resume.as_deref())
    }
}

impl SeedRange {
    /// Returns the seeds that this process runs and, for a shard, the whole range.
    ///
    /// # Errors
    /// If there are fewer seeds than shards, or a random range is sharded or resumed.
    pub fn resolve(
        &self,
        shard: Option<Shard>,
        resume: Option<&Path>,
    ) -> Result<(Seeds, Option<Seeds>), Failure> {
        let whole = &self.seeds;
        let needs_fixed_range = match (shard, resume.filter(|path| path.exists())) {
            (Some(_), _) => Some("each shard would pick different seeds".to_owned()),
            (None, Some(checkpoint)) => {
                Some(format!("{} already has a seed range", checkpoint.display()))
            }
            (None, None) => None,
        };
        if self.is_random
            && let Some(why) = needs_fixed_range
        {
            let message = format!("--seeds random:N: {why}: expected A..B");
            return Err(Failure::usage(message));
        }

        match shard {
            None => Ok((whole.clone(), None)),
            Some(shard) => {
                let part = shard.seeds(whole).map_err(Failure::usage)?;
                Ok((part, Some(whole.clone())))
            }
        }
    }
}

/// The variables in which job arrays pass a job's zero-based index.
const JOB_INDEX_VARIABLES: [&str; 3] = [
    "SLURM_ARRAY_TASK_ID",
    "JOB_COMPLETION_INDEX",
    "AWS_BATCH_JOB_ARRAY_INDEX",
];

/// Parses `K/N` or `auto/N`.
pub fn parse_shard(text: &str) -> Result<Shard, String> {
    let Some(total) = text.strip_prefix("auto/") else {
        return text.parse();
    };
    let set = JOB_INDEX_VARIABLES.map(|name| Some((name, std::env::var(name).ok()?)));
    let (name, index) = match set.into_iter().flatten().collect::<Vec<_>>()[..] {
        [(name, ref index)] => (name, index.clone()),
        [] => {
            let [slurm, kubernetes, aws] = JOB_INDEX_VARIABLES;
            return Err(format!(
                "this is not part of a job array: none of {slurm}, {kubernetes} and {aws} is set"
            ));
        }
        [(first, _), (second, _), ..] => return Err(format!("both {first} and {second} are set")),
    };
    let total: u64 = total
        .parse()
        .map_err(|_| "expected auto/N, such as auto/100".to_owned())?;
    match index.parse::<u64>() {
        Ok(index) if index < total => Shard::new(index + 1, total),
        Ok(_) | Err(_) => Err(format!(
            "{name} is {index:?}: expected 0 to {} for {total} shards",
            total.saturating_sub(1)
        )),
    }
}

//! The running totals of a sweep: sums, extremes and the worst seeds.
//!
//! A tally's memory is bounded, however many runs it has seen. Merging is commutative and
//! associative, so threads may share the work in any way.

use std::collections::{BTreeMap, BTreeSet};

use rebound_server::valkey::Behaviour;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use super::cause::TalliesByCause;
use super::detail::{LogScaleHistogram, SweepDetailTally};
use super::resyncs::ResyncCounts;
use super::run::{
    BounceCounts, ClientCounts, CommandCounts, HandOverCounts, MODEL, RedirectCounts, RunReport,
    Verdict, WriteCounts,
};
use super::service::{ClientGroupTally, ReadOrWrite};
use super::steps::{BudgetExhaustion, StepSweepSummary};
use super::sweep::{
    ChainLengthBucket, LongRedirectChainSeed, SweepReport, SweepSeedCoverage, TruncatedSeedList,
    VerdictCounts,
};
use super::{AimedRuns, CheckId, NotableRuns, OwnerTally, RealServersReport, RunCoverage};
use crate::scenario::{FormerDefaults, Plan};

/// The maximum length of each list of seeds with trace hashes.
const MAX_LISTED: usize = 10;

/// The sum of some runs of one scenario under one behaviour.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepTally {
    verdicts: VerdictCounts,
    flagged: Vec<SeedTraceHash>,
    /// The flagged seeds above those of `flagged`. They are not repeated, so they need no hash.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    further_flagged: BTreeSet<u64>,
    inconclusive: Vec<SeedTraceHash>,
    worst: Vec<SeedByChainLength>,
    findings: BTreeMap<String, u64>,
    finding_seeds: BTreeMap<String, u64>,
    finding_first: BTreeMap<String, u64>,
    #[serde(default)]
    causes: TalliesByCause,
    hops: RedirectCounts,
    bounces: BounceCounts,
    commands: CommandCounts,
    clients: ClientCounts,
    errors: BTreeMap<String, u64>,
    #[serde(default)]
    groups: Vec<ClientGroupTally>,
    #[serde(default)]
    resyncs: BTreeMap<String, ResyncCounts>,
    connections_opened: u64,
    writes: WriteCounts,
    events: u64,
    /// Runs by the length of their longest chain: 0, 1, 2 to 3, 4 to 7 and so on.
    chains: Vec<u64>,
    #[serde(with = "hexadecimal")]
    digest: u128,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    detail: Option<SweepDetailTally>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    steps: Vec<StepSweepSummary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stopped: Option<BudgetExhaustion>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    checks_off: Vec<CheckId>,
    /// By the site of a crash: the number of runs, and the lowest seed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    crashes: BTreeMap<String, (u64, u64)>,
    #[serde(default, skip_serializing_if = "OwnerTally::is_empty")]
    owners: OwnerTally,
    #[serde(default, skip_serializing_if = "NotableRuns::is_empty")]
    notable: NotableRuns,
    #[serde(default)]
    hand_overs: HandOverCounts,
    /// The runs that `hand_overs` covers. Those of an earlier release's checkpoint are not among them.
    #[serde(default)]
    runs_with_counted_hand_overs: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stated_rule: Option<String>,
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    former_defaults: FormerDefaults,
    #[serde(default)]
    coverage: RunCoverage,
    /// The runs in which the stated rule applied to no request.
    #[serde(default)]
    untested_runs: u64,
    /// The lowest runs with a stated rule that are not flagged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    untested: Vec<SeedTraceHash>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    aimed: Option<AimedTally>,
}

/// The result of a search by aimed runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AimedTally {
    /// The runs and their findings, which ordinary seeds may have too.
    pub runs: AimedRuns,
    /// The sum of their coverage.
    pub coverage: RunCoverage,
}

/// A seed and the hash of its run's trace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedTraceHash {
    /// The seed.
    pub seed: u64,
    /// The trace's hash.
    pub trace_hash: String,
}

/// A seed with the longest chain of its run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedByChainLength {
    /// The longest chain.
    pub max_chain: u64,
    /// The seed and its trace.
    pub mark: SeedTraceHash,
}

impl SweepTally {
    /// Adds the report of the run with `seed`.
    pub fn add(&mut self, seed: u64, run: &RunReport) {
        let seed_and_hash = || SeedTraceHash {
            seed,
            trace_hash: run.trace_hash.clone(),
        };

        self.untested_runs += u64::from(run.has_untested_rule());
        if let Some(coverage) = &run.coverage {
            self.coverage.add(coverage);
        }
        if run.stated_rule.is_some() && run.verdict != Verdict::Flagged {
            keep_lowest(&mut self.untested, [seed_and_hash()]);
        }
        match run.verdict_among_seeds() {
            Verdict::Clean => self.verdicts.clean += 1,
            Verdict::Flagged => {
                self.verdicts.flagged += 1;
                self.add_flagged([seed_and_hash()]);
            }
            Verdict::Inconclusive => {
                self.verdicts.inconclusive += 1;
                keep_lowest(&mut self.inconclusive, [seed_and_hash()]);
            }
        }

        // The worst runs are those with the longest chain of redirects for one command.
        if run.hops.max_chain > 0 && self.is_among_worst(seed, run.hops.max_chain) {
            let entry = SeedByChainLength {
                max_chain: run.hops.max_chain,
                mark: seed_and_hash(),
            };
            keep_worst(&mut self.worst, [entry]);
        }

        add_counts(&mut self.findings, &run.findings_total);
        for check in run.found() {
            add_count(&mut self.finding_seeds, check, 1);
            keep_minimum(&mut self.finding_first, check, seed);
        }
        self.causes.add(seed, run);
        self.owners.add(seed, run);
        self.notable.add(seed, run);

        for site in run
            .real_servers
            .iter()
            .flat_map(|servers| servers.crashes.keys())
        {
            self.add_crashes(site.clone(), (1, seed));
        }

        StepSweepSummary::add_run(&mut self.steps, seed, &run.steps);
        self.add_limits(run.stopped.clone(), &run.checks_off);
        self.add_hops(&run.hops, &run.bounces);
        self.hand_overs.add(run.hand_overs.unwrap_or_default());
        self.runs_with_counted_hand_overs += 1;
        self.stated_rule.clone_from(&run.stated_rule);
        self.former_defaults.clone_from(&run.former_defaults);
        self.commands.add(&run.commands);
        self.add_clients(&run.clients, &run.errors);
        self.add_resyncs(&run.resyncs);
        self.connections_opened += run.connections_opened;
        self.add_writes(&run.writes);
        self.events += run.events;
        add_buckets(&mut self.chains, [(chain_bucket(run.hops.max_chain), 1)]);

        // The digest is a sum, so that it does not depend on the order of the runs.
        self.digest = self.digest.wrapping_add(digest_term(seed, run));
    }

    /// Adds the aimed runs, which a sample has only once.
    pub fn set_aimed(&mut self, aimed: AimedTally) {
        self.aimed = Some(aimed);
    }

    /// Returns whether the tally has its aimed runs.
    pub fn has_aimed(&self) -> bool {
        self.aimed.is_some()
    }

    /// Returns the aimed runs, without the findings that are not rare.
    fn aimed_report(&self) -> Option<AimedRuns> {
        let mut aimed = self.aimed.as_ref()?.runs.clone();
        (aimed.findings).retain(|rare| !self.findings.contains_key(rare.check.name()));
        Some(aimed)
    }

    /// Adds the client groups of one or more runs.
    pub fn add_groups(&mut self, groups: &[ClientGroupTally]) {
        ClientGroupTally::merge_all(&mut self.groups, groups);
    }

    /// Adds the runs of `other`. The two tallies must have no seed in common.
    pub fn merge(&mut self, other: SweepTally) {
        self.verdicts.add(&other.verdicts);
        for (site, crashes) in other.crashes {
            self.add_crashes(site, crashes);
        }

        self.further_flagged.extend(other.further_flagged);
        self.add_flagged(other.flagged);
        keep_lowest(&mut self.inconclusive, other.inconclusive);
        keep_lowest(&mut self.untested, other.untested);
        self.untested_runs += other.untested_runs;
        self.coverage.add(&other.coverage);
        self.aimed = self.aimed.take().or(other.aimed);
        keep_worst(&mut self.worst, other.worst);

        add_counts(&mut self.findings, &other.findings);
        add_counts(&mut self.finding_seeds, &other.finding_seeds);
        for (check, seed) in &other.finding_first {
            keep_minimum(&mut self.finding_first, check, *seed);
        }

        self.causes.merge(other.causes);
        self.owners.merge(other.owners);
        self.notable.merge(other.notable);

        StepSweepSummary::merge_all(&mut self.steps, other.steps);
        self.add_limits(other.stopped, &other.checks_off);
        self.add_hops(&other.hops, &other.bounces);
        self.hand_overs.add(other.hand_overs);
        self.runs_with_counted_hand_overs += other.runs_with_counted_hand_overs;
        self.stated_rule = self.stated_rule.take().or(other.stated_rule);
        if self.former_defaults.is_empty() {
            self.former_defaults = other.former_defaults;
        }
        self.commands.add(&other.commands);
        self.add_clients(&other.clients, &other.errors);
        self.add_groups(&other.groups);
        self.add_resyncs(&other.resyncs);
        self.connections_opened += other.connections_opened;
        self.add_writes(&other.writes);
        self.events += other.events;
        add_buckets(&mut self.chains, other.chains.into_iter().enumerate());
        self.digest = self.digest.wrapping_add(other.digest);

        match (&mut self.detail, other.detail) {
            (Some(ours), Some(theirs)) => ours.merge(theirs),
            (None, Some(theirs)) => self.detail = Some(theirs),
            (Some(_) | None, None) => {}
        }
    }

    /// Returns the distributions, creating them on first use. The caller must add either every run
    /// to them or none.
    pub fn detail_mut(&mut self) -> &mut SweepDetailTally {
        self.detail.get_or_insert_default()
    }

    /// Returns the read and write outages of all groups.
    fn outages(&self) -> [LogScaleHistogram; 2] {
        ReadOrWrite::ALL.map(|kind| {
            let mut all = LogScaleHistogram::default();
            for group in &self.groups {
                all.merge(&group.service[kind as usize].outages);
            }
            all
        })
    }

    /// Adds flagged seeds, and drops the highest ones beyond the report's limit.
    fn add_flagged(&mut self, marks: impl IntoIterator<Item = SeedTraceHash>) {
        self.flagged.extend(marks);
        self.flagged.sort_unstable();
        if self.flagged.len() > MAX_LISTED {
            let displaced = self.flagged.drain(MAX_LISTED..);
            self.further_flagged.extend(displaced.map(|mark| mark.seed));
        }

        while self.further_flagged.len() > SweepReport::MAX_FLAGGED_SEEDS - MAX_LISTED {
            self.further_flagged.pop_last();
        }
    }

    /// Records what the runs did not cover.
    fn add_limits(&mut self, stopped: Option<BudgetExhaustion>, checks_off: &[CheckId]) {
        self.stopped = self.stopped.take().into_iter().chain(stopped).min();
        if self.checks_off.is_empty() {
            self.checks_off = checks_off.to_vec();
        }
    }

    fn add_crashes(&mut self, site: String, (runs, seed): (u64, u64)) {
        let (total, lowest) = self.crashes.entry(site).or_insert((0, seed));
        (*total, *lowest) = (total.saturating_add(runs), seed.min(*lowest));
    }

    /// Returns `servers` with the crashes of these runs.
    pub fn with_crashes(&self, mut servers: RealServersReport) -> RealServersReport {
        for (site, (runs, seed)) in &self.crashes {
            let crash = servers.crashes.entry(site.clone()).or_default();
            (crash.runs, crash.first_seed) = (*runs, seed.to_string());
        }
        servers
    }

    fn add_resyncs(&mut self, more: &BTreeMap<String, ResyncCounts>) {
        for (node, resyncs) in more {
            self.resyncs.entry(node.clone()).or_default().merge(resyncs);
        }
    }

    fn add_writes(&mut self, writes: &WriteCounts) {
        self.writes.lost += writes.lost;
        self.writes.duplicated += writes.duplicated;
    }

    fn add_hops(&mut self, hops: &RedirectCounts, bounces: &BounceCounts) {
        self.hops.total += hops.total;
        self.hops.max_chain = self.hops.max_chain.max(hops.max_chain);
        let histogram = hops.histogram.iter().copied();
        add_buckets(&mut self.hops.histogram, histogram.enumerate());
        self.bounces.total += bounces.total;
        self.bounces.max = self.bounces.max.max(bounces.max);
    }

    fn add_clients(&mut self, clients: &ClientCounts, errors: &BTreeMap<String, u64>) {
        self.clients.total += clients.total;
        self.clients.flagged += clients.flagged;
        add_counts(&mut self.errors, errors);
    }

    /// Returns `true` if this seed would enter the list of the worst. That saves a copy of the
    /// trace hash for most seeds of a long sweep.
    fn is_among_worst(&self, seed: u64, max_chain: u64) -> bool {
        self.worst.len() < MAX_LISTED
            || self.worst.last().is_some_and(|last| {
                max_chain > last.max_chain || (max_chain == last.max_chain && seed < last.mark.seed)
            })
    }

    /// Returns the number of runs with each verdict.
    pub fn verdicts(&self) -> &VerdictCounts {
        &self.verdicts
    }

    /// Returns the ten lowest flagged seeds.
    pub fn flagged(&self) -> &[SeedTraceHash] {
        &self.flagged
    }

    /// Returns the seeds with the longest chains.
    pub fn worst(&self) -> &[SeedByChainLength] {
        &self.worst
    }

    /// Builds the report, which does not depend on the order of the runs.
    pub fn report(&self, of: SweepIdentity<'_>) -> SweepReport {
        let list = |count, marks: &[SeedTraceHash]| TruncatedSeedList {
            count,
            first: marks.iter().map(|mark| mark.seed.to_string()).collect(),
        };
        let mut flagged_seeds = list(self.verdicts.flagged, &self.flagged);
        let further = self.further_flagged.iter().map(u64::to_string);
        flagged_seeds.first.extend(further);

        // The checkpoint of an earlier release may not have recorded its worst runs.
        let done = self.verdicts.total();
        let notable_runs = if self.notable.runs == done {
            self.notable.clone()
        } else {
            NotableRuns::default()
        };
        let has_hand_overs = self.runs_with_counted_hand_overs == done
            && (self.hand_overs.total > 0 || self.stated_rule.is_some());

        let mut coverage = self.coverage.if_complete(done).cloned();
        let mut untested_runs = self.untested_runs;
        if let Some(coverage) = &mut coverage
            && let Some(aimed) = &self.aimed
        {
            coverage.add(&aimed.coverage);
            // An aimed run may be the only one that tests the stated rule.
            untested_runs = 0;
        }
        let verdicts = self.verdicts.of_sample(untested_runs, coverage.as_ref());
        let inconclusive = if verdicts == self.verdicts {
            &self.inconclusive
        } else {
            &self.untested
        };

        SweepReport {
            schema: SweepReport::SCHEMA.to_owned(),
            scenario: of.scenario.to_owned(),
            scenario_path: of.scenario_path.to_owned(),
            overrides: Vec::new(),
            scenario_hash: of.scenario_hash,
            version: of.version.to_owned(),
            not_compared: of.not_compared,
            stated_rule: self.stated_rule.clone(),
            former_defaults: self.former_defaults.clone(),
            real_servers: None,
            model: MODEL.to_owned(),
            seeds: SweepSeedCoverage {
                from: of.seeds.start.to_string(),
                to: of.seeds.end.to_string(),
                done,
            },
            verdicts: verdicts.clone(),
            steps: self.steps.clone(),
            stopped: self.stopped.clone(),
            checks_off: self.checks_off.clone(),
            flagged_seeds,
            inconclusive_seeds: list(verdicts.inconclusive, inconclusive),
            worst_seeds: self
                .worst
                .iter()
                .map(|ranked| LongRedirectChainSeed {
                    seed: ranked.mark.seed.to_string(),
                    max_chain: ranked.max_chain,
                })
                .collect(),
            longest_chains: longest_chains(&self.chains),
            findings: self.findings.clone(),
            finding_seeds: self.finding_seeds.clone(),
            finding_first: self
                .finding_first
                .iter()
                .map(|(check, seed)| (check.clone(), seed.to_string()))
                .collect(),
            causes: self.causes.report(),
            hops: self.hops.clone(),
            bounces: self.bounces.clone(),
            hand_overs: has_hand_overs.then_some(self.hand_overs),
            coverage,
            aimed: self.aimed_report(),
            commands: self.commands.clone(),
            clients: self.clients.clone(),
            errors: self.errors.clone(),
            groups: self.groups.iter().map(ClientGroupTally::report).collect(),
            resyncs: self.resyncs.clone(),
            connections_opened: self.connections_opened,
            writes: self.writes.clone(),
            events: self.events,
            digest: format!("{:032x}", self.digest),
            owners: self.owners.clone(),
            notable_runs,
            wall_ns: None,
            events_per_s: None,
            seeds_per_s: None,
            unsupported_calls: BTreeSet::new(),
            detail: self
                .detail
                .as_ref()
                .map(|detail| detail.report(self.outages())),
        }
    }
}

/// The scenario, behaviour and seeds of a sweep.
#[derive(Clone, Debug)]
pub struct SweepIdentity<'a> {
    /// The scenario's name.
    pub scenario: &'a str,
    /// The scenario's file.
    pub scenario_path: &'a str,
    /// The scenario's hash, in hexadecimal digits.
    pub scenario_hash: String,
    /// The behaviour's name.
    pub version: &'a str,
    /// The rules that were never compared with a real server.
    pub not_compared: Option<String>,
    /// The seeds.
    pub seeds: std::ops::Range<u64>,
}

impl<'a> SweepIdentity<'a> {
    /// Identifies the runs of `plan` under `version`.
    pub fn of(plan: &'a Plan, version: &'a Behaviour, seeds: std::ops::Range<u64>) -> Self {
        SweepIdentity {
            scenario: &plan.name,
            scenario_path: &plan.path,
            scenario_hash: format!("{:032x}", plan.hash),
            version: version.name,
            not_compared: plan.not_compared(version),
            seeds,
        }
    }
}

/// Returns one run's term of the digest. The digest is a sum, so the order of runs does not matter.
fn digest_term(seed: u64, run: &RunReport) -> u128 {
    let mut bytes = Vec::with_capacity(48);
    bytes.extend_from_slice(&seed.to_le_bytes());
    bytes.push(match run.verdict {
        Verdict::Clean => 0,
        Verdict::Flagged => 1,
        Verdict::Inconclusive => 2,
    });
    bytes.extend_from_slice(run.trace_hash.as_bytes());
    xxh3_128(&bytes)
}

/// Returns the index in [`SweepTally::chains`] for a chain of this length.
fn chain_bucket(chain: u64) -> usize {
    chain.checked_ilog2().map_or(0, |log| log as usize + 1)
}

fn add_buckets(sums: &mut Vec<u64>, more: impl IntoIterator<Item = (usize, u64)>) {
    for (index, count) in more {
        if sums.len() <= index {
            sums.resize(index + 1, 0);
        }
        sums[index] += count;
    }
}

/// Returns the non-empty buckets with their ranges.
fn longest_chains(chains: &[u64]) -> Vec<ChainLengthBucket> {
    let lengths = |(index, seeds): (usize, &u64)| {
        let (from, to) = match index {
            0 => (0, 0),
            index => {
                let from = 1_u64 << (index - 1);
                (from, from + (from - 1))
            }
        };
        let seeds = *seeds;
        ChainLengthBucket { from, to, seeds }
    };
    let all = chains.iter().enumerate().map(lengths);
    all.filter(|lengths| lengths.seeds > 0).collect()
}

fn keep_lowest(kept: &mut Vec<SeedTraceHash>, more: impl IntoIterator<Item = SeedTraceHash>) {
    kept.extend(more);
    kept.sort_unstable();
    kept.truncate(MAX_LISTED);
}

fn keep_worst(
    kept: &mut Vec<SeedByChainLength>,
    more: impl IntoIterator<Item = SeedByChainLength>,
) {
    kept.extend(more);
    kept.sort_unstable_by(|a, b| {
        let chain = b.max_chain.cmp(&a.max_chain);
        chain.then_with(|| a.mark.cmp(&b.mark))
    });
    kept.truncate(MAX_LISTED);
}

fn add_counts(sums: &mut BTreeMap<String, u64>, more: &BTreeMap<String, u64>) {
    for (key, count) in more {
        add_count(sums, key, *count);
    }
}

fn add_count(sums: &mut BTreeMap<String, u64>, key: &str, count: u64) {
    if count == 0 {
        return;
    }
    match sums.get_mut(key) {
        Some(sum) => *sum += count,
        None => {
            sums.insert(key.to_owned(), count);
        }
    }
}

fn keep_minimum(lowest: &mut BTreeMap<String, u64>, key: &str, seed: u64) {
    match lowest.get_mut(key) {
        Some(known) => *known = (*known).min(seed),
        None => {
            lowest.insert(key.to_owned(), seed);
        }
    }
}

/// Serializes a `u128` as 32 hexadecimal digits, because it exceeds JSON's numbers.
mod hexadecimal {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(crate) fn serialize<S: Serializer>(value: &u128, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&format_args!("{value:032x}"))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u128, D::Error> {
        let text = String::deserialize(from)?;
        u128::from_str_radix(&text, 16)
            .map_err(|_| D::Error::custom(format!("\"{text}\" is not a hexadecimal number")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn run(verdict: Verdict, chain: u64, trace: u64, findings: &[(&str, u64)]) -> RunReport {
        let counted = findings.iter().map(|(k, n)| ((*k).to_owned(), *n));
        let mut histogram = vec![3; 1 + (chain % 4) as usize];
        histogram[0] += chain;
        RunReport {
            coverage: None,
            schema: RunReport::SCHEMA.to_owned(),
            requests: None,
            scenario: "s".to_owned(),
            scenario_hash: "0".repeat(32),
            version: "8.0.1".to_owned(),
            real_servers: None,
            not_compared: None,
            model: MODEL.to_owned(),
            seed: String::new(),
            unmet_choices: Vec::new(),
            steps: Vec::new(),
            stopped: None,
            checks_off: Vec::new(),
            verdict,
            trace_hash: format!("{trace:032x}"),
            events: 10 + chain,
            virtual_ns: 5,
            clients: ClientCounts {
                total: 4,
                flagged: chain % 2,
            },
            commands: CommandCounts {
                issued: 9,
                served: 7,
                failed: 1,
                unfinished: 1,
            },
            hops: RedirectCounts {
                total: chain,
                max_chain: chain,
                histogram,
            },
            bounces: BounceCounts {
                total: chain / 2,
                max: chain / 2,
            },
            errors: BTreeMap::from([(format!("E{}", chain % 3), 1)]),
            groups: Vec::new(),
            resyncs: BTreeMap::new(),
            connections_opened: 2,
            writes: WriteCounts::default(),
            programs: Vec::new(),
            traffic: Vec::new(),
            calls: None,
            lost_messages: Vec::new(),
            bounced_clients: None,
            stated_rule: None,
            former_defaults: Default::default(),
            hand_overs: None,
            harm: None,
            findings: Vec::new(),
            findings_total: counted.collect(),
            findings_clients: BTreeMap::new(),
            causes: BTreeMap::new(),
        }
    }

    fn some_runs() -> impl Strategy<Value = Vec<(u64, RunReport)>> {
        let verdict = prop_oneof![
            Just(Verdict::Clean),
            Just(Verdict::Flagged),
            Just(Verdict::Inconclusive)
        ];
        let one = (verdict, 0u64..6, any::<u64>(), 0u64..3).prop_map(|(v, chain, trace, found)| {
            run(
                v,
                chain,
                trace,
                &[("bounce", found), ("lost-write", chain % 2)],
            )
        });
        prop::collection::btree_map(any::<u64>(), one, 0..60)
            .prop_map(|runs| runs.into_iter().collect())
    }

    fn tally<'a>(runs: impl IntoIterator<Item = &'a (u64, RunReport)>) -> SweepTally {
        let mut tally = SweepTally::default();
        for (seed, run) in runs {
            tally.add(*seed, run);
        }
        tally
    }

    proptest! {
        #[test]
        fn merging_is_commutative_and_associative(
            runs in some_runs(), keys in prop::collection::vec(0usize..5, 60), turn in 0usize..5
        ) {
            let whole = tally(&runs);
            prop_assert_eq!(&tally(runs.iter().rev()), &whole);
            let part = |k| tally(runs.iter().zip(&keys).filter(|(_, key)| **key == k).map(|(r, _)| r));
            let mut parts: Vec<_> = (0..5).map(part).collect();
            parts.rotate_left(turn);
            let mut left = SweepTally::default();
            for part in parts.clone() {
                left.merge(part);
            }
            prop_assert_eq!(&left, &whole);
            let right = parts.into_iter().rev().fold(SweepTally::default(), |sum, mut part| {
                part.merge(sum);
                part
            });
            prop_assert_eq!(&right, &whole);
        }

        #[test]
        fn a_saved_tally_reads_back_equal(runs in some_runs()) {
            let whole = tally(&runs);
            let text = serde_json::to_string(&whole).expect("serializable");
            prop_assert_eq!(serde_json::from_str::<SweepTally>(&text).expect("readable"), whole);
        }

        #[test]
        fn any_difference_changes_the_digest(seed in any::<u64>(), trace in any::<u64>()) {
            let digest = |seed, verdict, trace| tally(&[(seed, run(verdict, 0, trace, &[]))]).digest;
            let plain = digest(seed, Verdict::Clean, trace);
            prop_assert_ne!(plain, digest(seed ^ 1, Verdict::Clean, trace));
            prop_assert_ne!(plain, digest(seed, Verdict::Flagged, trace));
            prop_assert_ne!(plain, digest(seed, Verdict::Clean, trace ^ 1));
        }
    }

    #[test]
    fn chains_of_like_length_are_counted_together() {
        let chains = [0, 1, 1, 2, 3, 4, 7, 8, 6_919, u64::MAX];
        let runs = chains.into_iter().zip(0..);
        let runs: Vec<_> = runs
            .map(|(chain, seed)| {
                let mut run = run(Verdict::Clean, 0, 0, &[]);
                run.hops.max_chain = chain;
                (seed, run)
            })
            .collect();
        let counted = longest_chains(&tally(&runs).chains);
        let counted: Vec<_> = counted.iter().map(|c| (c.from, c.to, c.seeds)).collect();
        let most = 1 << 63;
        assert_eq!(
            counted,
            [
                (0, 0, 1),
                (1, 1, 2),
                (2, 3, 2),
                (4, 7, 2),
                (8, 15, 1),
                (4_096, 8_191, 1),
                (most, u64::MAX, 1)
            ]
        );
    }

    #[test]
    fn memory_stays_bounded() {
        let runs: Vec<_> = (0..15_000)
            .map(|seed| (seed, run(Verdict::Flagged, seed, seed, &[("bounce", 1)])))
            .collect();
        let few = serde_json::to_string(&tally(&runs[..11_000])).expect("serializable");
        let many = serde_json::to_string(&tally(&runs)).expect("serializable");
        assert!(many.len() < few.len() + 100, "{} {}", few.len(), many.len());
    }

    #[test]
    fn the_worst_are_the_longest_then_the_lowest() {
        let runs: Vec<_> = [(5, 2), (1, 3), (9, 3), (2, 0), (7, 2)]
            .map(|(seed, chain)| (seed, run(Verdict::Flagged, chain, 0, &[])))
            .into();
        let seeds: Vec<_> = tally(&runs).worst.iter().map(|r| r.mark.seed).collect();
        assert_eq!(seeds, [1, 9, 5, 7]);
    }
}

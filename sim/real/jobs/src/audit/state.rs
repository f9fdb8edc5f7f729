//! The accumulated results of an audit's seeds, and the checkpoint that stores them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rebound_batch::stored::RealJob;
use rebound_batch::symptom::Symptom;
use rebound_engine::CompactSort;
use rebound_pool::checkpoint::{CheckpointFile, CheckpointedJobState, ShardSeeds};
use rebound_pool::error::Error;
use rebound_pool::seeds::Seeds;
use rebound_sim::results::{Cause, CheckId};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::ServerCoverage;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::AuditOptions;
use super::coverage::WatchedSourceFile;
use super::evidence::{AuditEvidence, SeedComparison};
use super::hazards::KnownHazard;
use super::info_fields::{self, INFO};
use super::replies::ReplyComparison;
use super::setups::{AuditSetups, deployment_kind};
use super::test_suite::SuiteResult;
use crate::audit::outcome::RunOutcome;

/// The causes that need a settled cluster or a restart, so that a short audit may never judge them.
const CONDITIONAL_CAUSES: [Cause; 4] = [
    Cause::StrayKeys,
    Cause::UnsavedSlots,
    Cause::TornTransaction,
    Cause::WrongRecovery,
];

/// The way in which the audited build differs from the baseline.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum AuditDirection {
    Worse,
    Better,
}

impl AuditDirection {
    pub(super) fn opposite(self) -> AuditDirection {
        match self {
            AuditDirection::Worse => AuditDirection::Better,
            AuditDirection::Better => AuditDirection::Worse,
        }
    }
}

/// A kind of evidence: its direction, the key of its symptom, and whether it is confirmed.
pub(super) type EvidenceKey = (AuditDirection, String, bool);

/// The differences in one symptom.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SymptomTally {
    pub(super) name: String,
    pub(super) check: Option<CheckId>,
    pub(super) is_guarantee: bool,
    pub(super) hazard: Option<String>,
    /// The number of seeds with a difference.
    seeds: BTreeMap<AuditDirection, u64>,
    /// The evidence of the lowest seed that confirmed a difference, or else that had one.
    pub(super) evidence: BTreeMap<AuditDirection, AuditEvidence>,
}

impl SymptomTally {
    /// As [`Symptom::is_severe`].
    pub(super) fn is_severe(&self) -> bool {
        self.is_guarantee
            || [Symptom::RunError, Symptom::FailedTest]
                .iter()
                .any(|symptom| symptom.name() == self.name)
    }

    /// Returns whether only the audited build has failed to recover, in at least three seeds.
    /// Chance explains fewer, because a run can end in the middle of a failover.
    pub(super) fn repeatedly_fails_to_recover(&self) -> bool {
        let all = self.comparison(AuditDirection::Worse, 0);
        let evidence = self.evidence.get(&AuditDirection::Worse);
        self.check
            .is_some_and(|check| Symptom::NoRecovery(check).name() == self.name)
            && evidence.is_some_and(|evidence| {
                evidence.seeds.agree + all.agree >= 3 && evidence.seeds.disagree + all.disagree == 0
            })
    }

    /// Compares the builds over all `finished` seeds of the audit.
    pub(super) fn comparison(&self, direction: AuditDirection, finished: u64) -> SeedComparison {
        let seeds = |direction| self.seeds.get(&direction).copied().unwrap_or(0);
        SeedComparison {
            tried: finished,
            agree: seeds(direction),
            disagree: seeds(direction.opposite()),
        }
    }

    /// Returns whether the builds differ. A race shows in few seeds of any one scenario, but then
    /// the seeds of the audit can agree on it.
    pub(super) fn is_confirmed(&self, direction: AuditDirection) -> bool {
        self.evidence.get(&direction).is_some_and(|evidence| {
            evidence.confirmed || (self.comparison(direction, 0)).is_significant(self.is_severe())
        })
    }

    fn add_evidence(&mut self, direction: AuditDirection, later: AuditEvidence) {
        let earlier = self.evidence.get(&direction);
        if earlier.is_none_or(|earlier| later.confirmed && !earlier.confirmed) {
            self.evidence.insert(direction, later);
        }
    }
}

/// The results of consecutive seeds. Its size does not grow with their number.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct AuditTally {
    /// The runs of the searches, without those that confirm or shrink.
    pub(super) runs: u64,
    /// The runs by kind of deployment.
    pub(super) deployments: BTreeMap<String, u64>,
    /// The runs with a finding that faults can cause, by its check.
    pub(super) expected: BTreeMap<String, u64>,
    /// The runs that have no result on some build, and the first reason.
    pub(super) errors: u64,
    pub(super) first_error: Option<String>,
    /// The library scenarios that the baseline, or the only build, cannot run.
    pub(super) skipped: BTreeSet<String>,
    /// The broken guarantees that the baseline may have been kept from, each with the first such run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) masked: BTreeMap<String, String>,
    /// The replies that were compared. `None` without a baseline, and in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) compared_replies: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) compared_replicated: Option<u64>,
    /// The runs that reached no changed line, and therefore needed no baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) skipped_baselines: Option<u64>,
    /// The runs that were added to the corpus, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) kept_runs: Option<u64>,
    /// The runs that were judged for each of [`CONDITIONAL_CAUSES`]. Empty in older files.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) judged_runs: BTreeMap<String, u64>,
    /// The first differing reply to each command.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) changed_replies: BTreeMap<String, String>,
    /// The differences, by [`Symptom::checkpoint_key`].
    pub(super) symptoms: BTreeMap<String, SymptomTally>,
    /// The IDs of the watched lines that were reached.
    pub(super) reached_lines: BTreeSet<u32>,
    /// The server's write commands, each with whether a workload has sent it.
    pub(super) write_commands: BTreeMap<String, bool>,
}

fn add_counts<K: Ord>(sums: &mut BTreeMap<K, u64>, more: impl IntoIterator<Item = (K, u64)>) {
    for (key, count) in more {
        *sums.entry(key).or_default() += count;
    }
}

impl AuditTally {
    /// Counts a run of a search. `error` is why it has no result on one of the builds.
    pub(super) fn add_run(&mut self, plan: &Plan, outcome: &RunOutcome, error: Option<&str>) {
        self.runs += 1;
        add_counts(
            &mut self.deployments,
            [(deployment_kind(plan).to_owned(), 1)],
        );
        let expected = outcome
            .finding_symptoms()
            .filter(|symptom| !symptom.is_guarantee());
        let checks: BTreeSet<CheckId> = expected.filter_map(Symptom::check).collect();
        let counts = checks.iter().map(|check| (check.name().to_owned(), 1));
        add_counts(&mut self.expected, counts);
        if let Some(error) = error {
            self.errors += 1;
            self.first_error.get_or_insert_with(|| error.to_owned());
        }
    }

    pub(super) fn add_replies(&mut self, replies: &ReplyComparison<'_>, plan: &Plan, seed: u64) {
        *self.compared_replies.get_or_insert(0) += replies.compared;
        *self.compared_replicated.get_or_insert(0) += replies.compared_replicated;
        for ((primary, _), difference) in &replies.streams {
            let text = format!(
                "In seed {seed} at {}, {} {}",
                difference.command().at,
                plan.names().quoted().host(*primary),
                difference.describe()
            );
            self.changed_replies
                .entry(difference.label())
                .or_insert(text);
        }
        let fields = replies.info_fields.values().map(|(reply, field)| {
            format!(
                "In seed {seed} at {} on {}, {field}.",
                reply.other.at,
                plan.names().quoted().host(reply.exchange.host)
            )
        });
        if let Some(text) = info_fields::summarize(fields) {
            self.changed_replies.entry(INFO.to_owned()).or_insert(text);
        }
        for (command, difference) in &replies.changed {
            let entry = self.changed_replies.entry((*command).to_owned());
            entry.or_insert_with(|| format!("In seed {seed}, {}", difference.describe(plan)));
        }
    }

    pub(super) fn add_coverage(&mut self, run: ServerCoverage) {
        let count = |cause: Cause| {
            (
                cause.name().to_owned(),
                run.judged_causes.contains(&cause).into(),
            )
        };
        add_counts(&mut self.judged_runs, CONDITIONAL_CAUSES.map(count));
        self.reached_lines.extend(run.lines);
        self.add_write_commands(run.write_commands);
    }

    fn add_write_commands(&mut self, commands: BTreeMap<String, bool>) {
        for (command, sent) in commands {
            *self.write_commands.entry(command).or_default() |= sent;
        }
    }

    fn symptom_tally_mut(&mut self, symptom: &Symptom) -> &mut SymptomTally {
        let entry = self.symptoms.entry(symptom.checkpoint_key());
        entry.or_insert_with(|| SymptomTally {
            name: symptom.name(),
            check: symptom.check(),
            is_guarantee: symptom.is_guarantee(),
            hazard: KnownHazard::of_symptom(symptom).map(|hazard| hazard.title.to_owned()),
            seeds: BTreeMap::new(),
            evidence: BTreeMap::new(),
        })
    }

    pub(super) fn count_difference(&mut self, direction: AuditDirection, symptom: &Symptom) {
        add_counts(&mut self.symptom_tally_mut(symptom).seeds, [(direction, 1)]);
    }

    pub(super) fn add_evidence(
        &mut self,
        direction: AuditDirection,
        symptom: &Symptom,
        evidence: AuditEvidence,
    ) {
        self.symptom_tally_mut(symptom)
            .add_evidence(direction, evidence);
    }

    /// Adds the results of later seeds.
    pub(super) fn append(&mut self, later: AuditTally) {
        self.runs += later.runs;
        add_counts(&mut self.deployments, later.deployments);
        add_counts(&mut self.expected, later.expected);
        add_counts(&mut self.judged_runs, later.judged_runs);
        self.errors += later.errors;
        self.first_error = self.first_error.take().or(later.first_error);
        self.skipped.extend(later.skipped);

        // These counts stay absent until a seed has one.
        for (sum, count) in [
            (&mut self.compared_replies, later.compared_replies),
            (&mut self.compared_replicated, later.compared_replicated),
            (&mut self.skipped_baselines, later.skipped_baselines),
            (&mut self.kept_runs, later.kept_runs),
        ] {
            if let Some(count) = count {
                *sum = Some(count + sum.unwrap_or(0));
            }
        }

        // The example of the earliest seed is kept.
        for (command, text) in later.changed_replies {
            self.changed_replies.entry(command).or_insert(text);
        }
        for (symptom, reason) in later.masked {
            self.masked.entry(symptom).or_insert(reason);
        }

        self.reached_lines.extend(later.reached_lines);
        self.add_write_commands(later.write_commands);

        for (key, more) in later.symptoms {
            let Some(sum) = self.symptoms.get_mut(&key) else {
                self.symptoms.insert(key, more);
                continue;
            };
            add_counts(&mut sum.seeds, more.seeds);
            for (direction, evidence) in more.evidence {
                sum.add_evidence(direction, evidence);
            }
        }
    }

    /// Returns whether so many runs have failed, and none succeeded, that more would fail too.
    pub(super) fn cannot_run(&self) -> bool {
        self.errors == self.runs && self.errors >= 6
    }

    /// Returns the evidence that later seeds need not find again.
    pub(super) fn known_evidence(&self) -> BTreeMap<EvidenceKey, u64> {
        let keys = self.symptoms.iter().flat_map(|(key, symptom)| {
            let evidence = symptom.evidence.iter();
            evidence.map(|(direction, evidence)| (*direction, key.clone(), evidence.confirmed))
        });
        // Zero stands for any finished seed, since all of them precede the remaining ones.
        keys.map(|key| (key, 0)).collect()
    }
}

/// An audit's job and its results so far.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuditCheckpointState {
    pub(super) server: String,
    pub(super) baseline: Option<String>,
    /// A hash of the scenarios that the seeds stand for, followed by the command of the suite.
    setups: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) preferred_inputs: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) hanging_inputs: Vec<String>,
    pub(super) watched: Vec<WatchedSourceFile>,
    pub(super) seeds: Seeds,
    part_of: Option<Seeds>,
    /// The number of finished seeds. They are the first of `seeds`.
    pub(super) finished: u64,
    pub(super) tally: AuditTally,
    /// Every shard and every resumption runs the suite, so its results are not summed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) suite: Option<SuiteResult>,
    /// The files that the corpus had when the audit began. The audit adds others, which must not
    /// change the meaning of its remaining seeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) corpus_inputs: Option<BTreeSet<String>>,
}

impl AuditCheckpointState {
    /// Returns the state before the first seed.
    pub(super) fn new(options: &AuditOptions, setups: &AuditSetups) -> AuditCheckpointState {
        AuditCheckpointState {
            server: options.server.name.to_owned(),
            baseline: options.baseline.map(|baseline| baseline.name.to_owned()),
            setups: [&[setups.digest()], &options.suite[..]].concat().join(" "),
            preferred_inputs: setups.inputs.preferred_names(),
            hanging_inputs: setups.hanging_inputs.clone(),
            watched: options.watched.clone(),
            seeds: options.seeds.clone().unwrap_or(Seeds(0..u64::MAX)),
            part_of: options.part_of.clone(),
            finished: 0,
            tally: AuditTally::default(),
            suite: None,
            corpus_inputs: None,
        }
    }

    pub(crate) fn remaining_seeds(&self) -> Range<u64> {
        self.seeds.0.start + self.finished..self.seeds.0.end
    }

    /// Returns whether a symptom makes the audited build worse. Without a baseline, a known hazard
    /// does not.
    pub(super) fn is_regression(&self, symptom: &SymptomTally) -> bool {
        symptom.is_confirmed(AuditDirection::Worse)
            && (self.baseline.is_some() || symptom.hazard.is_none())
    }

    /// Returns the names of the symptoms that make the audited build worse.
    pub(super) fn regressed_symptom_names(&self) -> impl Iterator<Item = &str> {
        let tallies = self
            .suite
            .iter()
            .map(|suite| &suite.tally)
            .chain([&self.tally]);
        let symptoms = tallies.flat_map(|tally| tally.symptoms.values());
        let worse = symptoms.filter(|symptom| self.is_regression(symptom));
        worse.map(|symptom| symptom.name.as_str())
    }

    fn watched_digest(&self) -> String {
        let text = serde_json::to_string(&self.watched).expect("paths and numbers are JSON");
        format!("{:016x}", xxh3_64(text.as_bytes()))
    }
}

impl CheckpointedJobState for AuditCheckpointState {
    const KIND: &str = RealJob::Audit.checkpoint_kind();
    const JOB: &str = "build audit";
    const VERSION: &str = "1";

    fn shard(&self) -> ShardSeeds {
        ShardSeeds {
            seeds: self.seeds.clone(),
            part_of: self.part_of.clone(),
            finished: self.finished,
        }
    }

    fn check_same_job(&self, expected: &Self, file: &CheckpointFile) -> Result<(), Error> {
        let [baseline, expected_baseline] =
            [self, expected].map(|state| state.baseline.as_deref().unwrap_or("none"));
        let [lines, expected_lines] = [self, expected].map(Self::watched_digest);
        file.agree([
            ("server", &*self.server, &*expected.server),
            ("baseline", baseline, expected_baseline),
            ("scenarios", &self.setups, &expected.setups),
            ("watched lines (--diff, --lines)", &lines, &expected_lines),
        ])
    }

    fn check_totals(&self, file: &CheckpointFile) -> Result<(), Error> {
        if self.finished > self.seeds.count() || self.tally.errors > self.tally.runs {
            return Err(file.refusal("its totals do not match its finished seeds"));
        }
        Ok(())
    }

    fn resume(&mut self, saved: Self, file: &CheckpointFile) -> Result<(), Error> {
        if saved.seeds.0.start != self.seeds.0.start || saved.finished > self.seeds.count() {
            file.check_seeds(&saved.seeds, &self.seeds)?;
        }
        (self.finished, self.tally) = (saved.finished, saved.tally);
        self.corpus_inputs = saved.corpus_inputs;
        Ok(())
    }

    fn sum(mut shards: Vec<Self>, seeds: Seeds) -> Result<Self, Error> {
        shards.compact_sort_by_key(|shard| shard.seeds.0.start);
        let mut sum = shards.remove(0);
        for shard in shards {
            sum.finished += shard.finished;
            sum.tally.append(shard.tally);
        }
        (sum.seeds, sum.part_of) = (seeds, None);
        Ok(sum)
    }
}

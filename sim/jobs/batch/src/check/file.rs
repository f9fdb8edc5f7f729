//! The format of `regressions.json`, which pins seeds and the results expected of them.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use rebound_engine::Schedule;
use rebound_sim::results::{
    CheckId, CheckOutcome, FindingIdentity, MODEL, RunCoverage, RunHarm, RunReport, Verdict,
};
use rebound_sim::scenario::{
    Plan, SCENARIO_EXTENSIONS, ScenarioError, ScenarioOverride, quoted, shell_word, version_named,
};
use rebound_sim::valkey::{Architecture, Behaviour};
use rebound_sim::valkey::{FORMER_PATCHES, stored_version_name};
use rebound_trial::figures::FailoverFigures;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::baseline::{FurtherRuns, identities_of};
use super::kept_tests::{KeptTestResult, NO_RECOVERY};
use super::schedule_files;
use super::subject::CheckSubject;
use crate::check::pinned::PinnedSymptom;
use crate::error::Error;
use crate::files;
use crate::run_spec::RunSpec;

/// The `version` of an entry that runs on the servers of the command line.
const REAL_SERVERS: &str = "server";

/// The last model version under which omitted fields of a scenario had their former defaults.
const MODEL_WITH_FORMER_DEFAULTS: u32 = 21;

/// The last model version that had one set of rules for each line of releases.
const MODEL_WITHOUT_PATCHES: u32 = 24;

/// The file of regression seeds, `regressions.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Regressions")]
pub struct RegressionFile {
    /// Always `rebound.regressions/1`.
    schema: String,
    /// The entries.
    regressions: Vec<RegressionEntry>,
}

/// A pinned run, with the data that reproduces its findings under a later model version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RegressionEntry {
    /// The scenario's path, relative to the regression file, or the name of a built-in scenario.
    pub scenario: String,
    /// The changes to the scenario, each as for `--set`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub set: Vec<String>,
    /// The behaviour that nodes follow, or `server` for the binary that `--server` names.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The scenario's own version when the seed was kept, if `version` was chosen to differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "scenario_behaviour")]
    pub scenario_version: Option<String>,
    /// The patches for which the scenario's names of lines, such as `9.1`, stood when the seed was
    /// kept. Only processes with a version of their own need them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    patches: Vec<String>,
    /// The client groups that run the command line's programs. `clients` stands for `-- PROGRAM`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    programs: BTreeSet<String>,
    /// The scripts that the command line gives real servers: `start-script`, `pre-stop-script`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    scripts: BTreeSet<String>,
    /// The architecture on which its real servers or programs ran. Absent for x86-64 and the model.
    #[serde(default, skip_serializing_if = "Architecture::is_default")]
    architecture: Architecture,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The expected verdict.
    pub verdict: Verdict,
    /// The checks that have a finding, in alphabetical order.
    pub findings: Vec<CheckId>,
    /// The assertions or functions at which servers are expected to crash. If empty, any crash matches.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub crashes: BTreeSet<String>,
    /// The cause, the owner and the harm of each finding. Earlier releases did not write them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub identities: BTreeSet<FindingIdentity>,
    /// The harm to the clients, which must not grow. Missing if the entry has `test_harm` instead, or
    /// an earlier release wrote it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<RunHarm>,
    /// For a scenario of `rebound test`, the figures of its row, whose harm must not grow. Missing if
    /// an earlier release wrote the entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_harm: Option<FailoverFigures>,
    /// The results of further runs, which `check` repeats to confirm a change. Without them, it
    /// compares neither `harm` nor `identities`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub further_runs: Option<FurtherRuns>,
    /// The parts of the scenario that the run exercised. Missing if the entry has `test_harm`, or an
    /// earlier release wrote it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<RunCoverage>,
    /// The number of runs that had each part, among the kept seed and the further ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covering_runs: Option<RunCoverage>,
    /// The expected amount of the symptom for which an audit saved the scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symptom: Option<PinnedSymptom>,
    /// The expected result of `rebound test`, if that saved the scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<KeptTestResult>,
    /// True if that result is from Redis, which `check` then takes from `PATH` in place of Valkey.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    on_redis: bool,
    /// Hash of the trace, 32 hexadecimal digits. It may be empty until `check --keep` fills it in.
    /// It stays empty for real servers and programs, whose traces change with every build.
    trace_hash: String,
    /// The reason for keeping the entry.
    pub note: String,
    /// The model version of the trace hash. Releases with model version 1 did not write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    model: Option<String>,
    /// The random choices that the findings depend on; every other choice has its default. `check`
    /// replays them if the seed no longer gives the findings. `check --keep` writes them for every
    /// flagged entry of the model alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Schedule>,
    /// The file in `schedules/` that holds a long schedule in place of `schedule`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule_file: Option<String>,
    /// The nodes' names in the schedule, by which `check` follows a node that is renamed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
}

impl RegressionFile {
    /// The value of its `schema`.
    pub const SCHEMA: &str = "rebound.regressions/1";

    /// Reads the entries of the file at `path`. A missing file has none.
    pub(crate) fn read(path: &Path) -> Result<Vec<RegressionEntry>, Error> {
        if !path.exists() {
            return Ok(Vec::new());
        }
        files::reject_special(path)?;
        let mut file: RegressionFile = files::read_json(path, "a file of regression seeds")?;
        if file.schema != RegressionFile::SCHEMA {
            return Err(Error::Input(format!(
                "{} has schema {}: expected \"{}\"",
                path.display(),
                quoted(&file.schema),
                RegressionFile::SCHEMA
            )));
        }
        for (index, entry) in file.regressions.iter().enumerate() {
            if let Some(mistake) = entry.further_runs.as_ref().and_then(|it| it.find_mistake()) {
                return Err(Error::Input(format!(
                    "{}: regressions[{index}].further_runs: {mistake}; remove this field and run \
                     `rebound check --keep`",
                    path.display()
                )));
            }
        }
        schedule_files::load(path, &mut file.regressions)?;
        for entry in &mut file.regressions {
            entry.rename_removed_libraries();
            entry.name_former_patches();
        }
        Ok(file.regressions)
    }

    /// Returns the name of the server on which `test` got the results of all entries, if there is one.
    pub fn server_of_tests(path: &Path) -> Option<&'static str> {
        let entries = RegressionFile::read(path).unwrap_or_default();
        let on_redis = entries.first()?.on_redis;
        let have_one_server = entries.iter().all(|entry| {
            entry.test.is_some() && entry.version == REAL_SERVERS && entry.on_redis == on_redis
        });

        let name = if on_redis {
            "redis-server"
        } else {
            "valkey-server"
        };
        have_one_server.then_some(name)
    }

    /// Returns whether the file has an entry that was kept on the model.
    pub fn has_seeds_of_model(path: &Path) -> bool {
        let entries = RegressionFile::read(path).unwrap_or_default();
        entries.iter().any(|entry| !entry.has_real_software())
    }

    /// Returns whether the file has a seed that was kept under another model version.
    pub fn has_seeds_of_other_model(path: &Path) -> bool {
        let entries = RegressionFile::read(path).unwrap_or_default();
        entries
            .iter()
            .any(|entry| entry.other_model_error().is_some())
    }

    /// Returns whether the file has a seed, other than a kept test, from the other architecture.
    pub fn has_foreign_seeds(path: &Path) -> bool {
        let entries = RegressionFile::read(path).unwrap_or_default();
        entries
            .iter()
            .any(|entry| entry.test.is_none() && entry.architecture_mismatch().is_some())
    }

    /// Applies the changes from `before` to `after` to the file at `path`. `after` begins with one
    /// entry for each of `before`, and its other entries are new.
    ///
    /// Another command or the user may have changed the file since `before` was read from it. Those
    /// changes remain, except in an entry that both have changed.
    pub(crate) fn update(
        path: &Path,
        before: &[RegressionEntry],
        after: Vec<RegressionEntry>,
    ) -> Result<(), Error> {
        let _lock = files::lock_for_update(path);
        let mut current = RegressionFile::read(path)?;

        for (index, entry) in after.into_iter().enumerate() {
            let old = before.get(index);
            if old == Some(&entry) {
                continue;
            }

            // A file that was written by hand may pin one run twice, so an equal entry goes first.
            let unchanged = current.iter().position(|other| Some(other) == old);
            let same_run = || current.iter().position(|other| other.is_same_run(&entry));
            match unchanged.or_else(same_run) {
                Some(position) => current[position] = entry,
                None => current.push(entry),
            }
        }
        RegressionFile::write(path, current)
    }

    /// Replaces the file at `path` atomically.
    fn write(path: &Path, mut regressions: Vec<RegressionEntry>) -> Result<(), Error> {
        let unused = schedule_files::store(path, &mut regressions)?;
        let file = RegressionFile {
            schema: RegressionFile::SCHEMA.to_owned(),
            regressions,
        };
        files::write_json(path, &file)?;
        for name in unused {
            // A leftover schedule is harmless.
            let _ = std::fs::remove_file(path.with_file_name(name));
        }
        Ok(())
    }
}

impl RegressionEntry {
    /// Creates the entry that expects `run`, a run of `plan` with `subject`, for the file in `folder`.
    pub fn new(
        folder: &Path,
        subject: &CheckSubject,
        plan: &Plan,
        run: &RunReport,
        symptom: Option<&str>,
    ) -> RegressionEntry {
        let entry = RegressionEntry {
            scenario: scenario_reference(folder, plan.path.as_ref()),
            set: plan.overrides.iter().map(ToString::to_string).collect(),
            version: subject
                .servers
                .map_or(&*run.version, |_| REAL_SERVERS)
                .to_owned(),
            scenario_version: None,
            patches: Vec::new(),
            programs: subject.program_groups.clone(),
            scripts: subject.scripts(),
            architecture: Architecture::default(),
            seed: run.seed.clone(),
            verdict: run.verdict,
            findings: Vec::new(),
            crashes: BTreeSet::new(),
            identities: BTreeSet::new(),
            harm: None,
            further_runs: None,
            coverage: None,
            covering_runs: None,
            symptom: symptom.map(|name| PinnedSymptom::measure(name, plan, run)),
            test: None,
            test_harm: None,
            on_redis: false,
            trace_hash: String::new(),
            note: String::new(),
            model: None,
            schedule: None,
            schedule_file: None,
            nodes: Vec::new(),
        };
        entry.kept(plan, run)
    }

    /// Returns whether both entries pin one run, whatever result they expect of it.
    fn is_same_run(&self, other: &RegressionEntry) -> bool {
        self.scenario == other.scenario
            && self.set == other.set
            && self.version == other.version
            && self.programs == other.programs
            && self.scripts == other.scripts
            && self.architecture == other.architecture
            && self.seed == other.seed
    }

    /// Gives a new entry its note.
    pub(crate) fn note_first_result(&mut self, version: &str) {
        self.note = format!(
            "first kept under {version} as {}",
            self.describe_without_trace()
        );
    }

    /// Returns the result that `test` may have. An entry of release `4180439` has a run's findings.
    pub fn expected_test_result(&self) -> KeptTestResult {
        let checks = self.findings.iter().map(|check| check.name().to_owned());
        self.test.clone().unwrap_or(KeptTestResult {
            failures: checks.clone().collect(),
            harms: checks.chain([NO_RECOVERY.to_owned()]).collect(),
            ..KeptTestResult::default()
        })
    }

    /// Returns the entry that expects this result of `test` on `servers`.
    pub fn kept_by_test(
        &self,
        result: KeptTestResult,
        figures: Option<FailoverFigures>,
        servers: &Behaviour,
    ) -> RegressionEntry {
        let on_redis = servers.binaries().is_some_and(|binaries| {
            let builds = binaries.builds();
            builds.iter().all(|build| build.product == "redis")
        });

        RegressionEntry {
            on_redis,
            architecture: Architecture::CURRENT,
            verdict: if result.failures.is_empty() {
                Verdict::Clean
            } else {
                Verdict::Flagged
            },
            findings: result
                .failures
                .iter()
                .filter_map(|name| CheckId::named(name))
                .collect(),
            test: Some(result),
            test_harm: figures,
            model: Some(MODEL.to_owned()),
            ..self.clone()
        }
    }

    /// Returns the scenario's file, which may be missing. As on the command line, a copy of a built-in
    /// scenario takes its place.
    pub(super) fn scenario_file(&self, folder: &Path) -> PathBuf {
        let named = folder.join(&self.scenario);
        let copies = SCENARIO_EXTENSIONS.map(|extension| named.with_added_extension(extension));
        let mut candidates = std::iter::once(named.clone()).chain(copies);
        candidates.find(|file| file.is_file()).unwrap_or(named)
    }

    /// Returns whether this entry of the file in `folder` names `scenario`.
    pub(crate) fn has_scenario(&self, folder: &Path, scenario: &Path) -> bool {
        files::are_same(&self.scenario_file(folder), scenario)
            || self.scenario == scenario_reference(folder, scenario)
    }

    /// Returns whether this entry of the file in `folder` has the scenario, overrides, behaviour and seed of `case`.
    pub(crate) fn pins(&self, folder: &Path, case: &RunSpec) -> bool {
        let has_version = match case.version.binaries() {
            Some(_) => self.version == REAL_SERVERS,
            None => version_named(&self.version).is_ok_and(|own| own.name == case.version.name),
        };
        has_version
            && self.seed.parse() == Ok(case.seed)
            && self.overrides().is_ok_and(|own| own == case.plan.overrides)
            && self.has_scenario(folder, case.plan.path.as_ref())
    }

    /// Returns whether a retest of this entry of the file in `folder` could run `case`: the same
    /// scenario and seed, under any behaviour and with any further overrides.
    pub(crate) fn is_retested_by(&self, folder: &Path, case: &RunSpec) -> bool {
        let overrides = &case.plan.overrides;
        self.seed.parse() == Ok(case.seed)
            && self
                .overrides()
                .is_ok_and(|own| overrides.starts_with(&own))
            && self.has_scenario(folder, case.plan.path.as_ref())
    }

    /// Parses `set`. Only real servers accept a setting that the model lacks.
    pub(crate) fn overrides(&self) -> Result<Vec<ScenarioOverride>, Error> {
        let parse = |text: &String| {
            let change: ScenarioOverride = text.parse().map_err(Error::Input)?;
            match change.why_not_modelled() {
                Some(why) if self.version != REAL_SERVERS => Err(Error::Input(why)),
                Some(_) | None => Ok(change),
            }
        };
        self.set.iter().map(parse).collect()
    }

    /// Returns a key that is equal for entries with the same plan.
    pub(super) fn plan_inputs(&self) -> impl Ord {
        let model = self.other_model_error();
        (
            &self.scenario,
            &self.set,
            &self.version,
            &self.patches,
            model,
        )
    }

    /// Returns `plan` with the defaults and the patches under which the seed was kept.
    pub(crate) fn with_its_defaults(&self, mut plan: Plan) -> Result<Plan, ScenarioError> {
        let has_them = plan
            .overrides
            .contains(&ScenarioOverride::former_defaults());
        if self.is_kept_up_to(MODEL_WITH_FORMER_DEFAULTS) && !has_them {
            plan = plan.under_former_defaults().unwrap_or(plan);
        }
        plan.under_patches(&self.patches)
    }

    fn is_kept_up_to(&self, last_model: u32) -> bool {
        let model = self
            .other_model_error()
            .and_then(|model| model.parse().ok());
        model.is_some_and(|model: u32| model <= last_model)
    }

    /// Names the patches of a seed that was kept under the names of their lines.
    fn name_former_patches(&mut self) {
        if self.is_kept_up_to(MODEL_WITHOUT_PATCHES) && !self.has_real_servers() {
            self.version = stored_version_name(&self.version);
            self.patches = FORMER_PATCHES.map(str::to_owned).to_vec();
        }
    }

    /// Replaces the removed names of libraries in `set` by their successors.
    fn rename_removed_libraries(&mut self) {
        let mut respelled = Vec::new();
        for text in &mut self.set {
            if let Some(current) = ScenarioOverride::respell(text) {
                text.clone_from(&current);
                respelled.push(current);
            }
        }
        if respelled.is_empty() {
            return;
        }

        // The former defaults give a successor another meaning, so it is set again after them.
        let former = ScenarioOverride::former_defaults().to_string();
        if self.is_kept_up_to(MODEL_WITH_FORMER_DEFAULTS) {
            self.set.push(former.clone());
        }
        if self.set.contains(&former) {
            self.set.append(&mut respelled);
        }
    }

    /// Returns whether real servers or programs take part in the run.
    pub(crate) fn has_real_software(&self) -> bool {
        self.has_real_servers() || self.has_programs()
    }

    /// Returns the reason that the seed gives another run here, if it is from the other architecture.
    pub fn architecture_mismatch(&self) -> Option<String> {
        if !self.has_real_software() {
            return None;
        }
        self.architecture.mismatch()
    }

    /// Returns whether the run was kept on real servers.
    pub(crate) fn has_real_servers(&self) -> bool {
        self.version == REAL_SERVERS
    }

    /// Returns whether programs take part in the run.
    pub(crate) fn has_programs(&self) -> bool {
        !self.programs.is_empty()
    }

    /// Returns whether `subject` has all the real software of this entry. The model cannot stand in
    /// for it, because it lacks the bugs of a build or a program.
    pub(crate) fn can_be_retested_on(&self, subject: &CheckSubject) -> bool {
        let has_servers = !self.has_real_servers() || subject.servers.is_some();
        let has_programs = !self.has_programs() || self.programs == subject.program_groups;
        has_servers && has_programs && self.scripts.is_subset(&subject.scripts())
    }

    /// Returns whether `subject` has real software in the same places as this entry.
    pub(crate) fn applies_to(&self, subject: &CheckSubject) -> bool {
        (self.version == REAL_SERVERS) == subject.servers.is_some()
            && self.programs == subject.program_groups
            && self.scripts == subject.scripts()
    }

    /// Returns the options with which the entry applies, with placeholders for their values.
    pub(crate) fn required_options(&self) -> Vec<String> {
        let server = (self.version == REAL_SERVERS).then(|| "--server PATH".to_owned());
        let scripts = self
            .scripts
            .iter()
            .map(|name| format!("--{} COMMAND", shell_word(name)));
        let programs = self
            .programs
            .iter()
            .map(|group| format!("--program {}=COMMAND", shell_word(group)));
        server.into_iter().chain(scripts).chain(programs).collect()
    }

    /// Compares a run of `plan` with the expected result.
    pub fn judge(&self, plan: &Plan, run: &RunReport) -> CheckOutcome {
        let agrees = |pinned: &PinnedSymptom| {
            pinned.agrees_with(&PinnedSymptom::measure(&pinned.name, plan, run))
        };
        let outcome = self.judge_findings(run);
        let crashes = FindingIdentity::crash_sites(&run.findings);
        if !self.symptom.iter().all(agrees) || !crashes_agree(&self.crashes, &crashes) {
            CheckOutcome::Failed
        } else if outcome == CheckOutcome::Drifted && self.has_real_software() {
            CheckOutcome::Passed
        } else {
            outcome
        }
    }

    /// Describes the expected result.
    pub(crate) fn describe(&self) -> String {
        let result = self.describe_without_trace();
        match &*self.trace_hash {
            _ if self.has_real_software() => result,
            "" => format!("{result}, trace unknown"),
            hash => format!("{result}, trace {hash}"),
        }
    }

    fn describe_without_trace(&self) -> String {
        if let Some(result) = &self.test {
            return result.to_string();
        }

        let mut text = self.verdict.name().to_owned();
        let checks: BTreeSet<&str> = self.findings.iter().map(|check| check.name()).collect();
        if !checks.is_empty() {
            let checks: Vec<&str> = checks.into_iter().collect();
            text += &format!(" ({})", checks.join(", "));
        }
        for site in &self.crashes {
            text += &format!(", crash at {}", quoted(site));
        }
        if let Some(symptom) = &self.symptom {
            text += &format!(", {symptom}");
        }
        text
    }

    /// Compares the verdict, the checks and the trace of `run` with the expected ones.
    pub(super) fn judge_findings(&self, run: &RunReport) -> CheckOutcome {
        let has_finding = |check: CheckId| run.found().any(|name| name == check.name());
        let differs = |check: CheckId| self.findings.contains(&check) != has_finding(check);
        if self.verdict != run.verdict || CheckId::ALL.into_iter().any(differs) {
            CheckOutcome::Failed
        } else if self.has_trace_of(run) {
            CheckOutcome::Passed
        } else {
            CheckOutcome::Drifted
        }
    }

    /// Returns the model version under which the entry was kept, if it is not the current one.
    pub(crate) fn other_model_error(&self) -> Option<&str> {
        let model = self.model.as_deref().unwrap_or("1");
        let is_kept =
            !self.trace_hash.is_empty() || (self.has_real_software() && self.model.is_some());
        (model != MODEL && is_kept).then_some(model)
    }

    /// Returns whether `run` is known to have the trace that was kept.
    pub(crate) fn has_trace_of(&self, run: &RunReport) -> bool {
        self.trace_hash == run.trace_hash
    }

    /// Like [`kept`](Self::kept), with the harm, the findings and the coverage of `run`. The entry
    /// has no further runs yet.
    pub(super) fn kept_with_harm(&self, plan: &Plan, run: &RunReport) -> RegressionEntry {
        let mut entry = self.kept(plan, run);
        entry.identities = identities_of(run);
        entry.further_runs = None;
        entry.covering_runs = None;
        entry.coverage.clone_from(&run.coverage);

        // The schedule must have the names of the new coverage.
        entry.schedule = self.schedule_for(plan);
        entry.nodes.clear();

        entry.harm.clone_from(&run.harm);
        // The file has no groups, and an entry that is kept again must equal the stored one.
        if let Some(harm) = &mut entry.harm {
            harm.groups.clear();
        }
        entry
    }

    /// Returns the entry that expects the result of `run`, with the schedule unchanged.
    pub(crate) fn kept(&self, plan: &Plan, run: &RunReport) -> RegressionEntry {
        let mut findings: Vec<CheckId> = run.found().filter_map(CheckId::named).collect();
        findings.sort_unstable_by_key(|check| check.name());

        // Under today's model version, only `set` can say that the seed has the former defaults, or
        // an earlier patch.
        let mut set = self.set.clone();
        for change in &plan.overrides {
            let is_implied = *change == ScenarioOverride::former_defaults() || change.is_patch();
            if is_implied && !set.contains(&change.to_string()) {
                set.push(change.to_string());
            }
        }

        let mut patches = Vec::new();
        if !self.has_real_servers() {
            patches.extend(plan.floating_patches().into_iter().map(str::to_owned));
        }

        RegressionEntry {
            set,
            patches,
            verdict: run.verdict,
            findings,
            test: None,
            test_harm: None,
            crashes: FindingIdentity::crash_sites(&run.findings),
            symptom: self
                .symptom
                .as_ref()
                .map(|pinned| PinnedSymptom::measure(&pinned.name, plan, run)),
            trace_hash: if self.has_real_software() {
                String::new()
            } else {
                run.trace_hash.clone()
            },
            architecture: if self.has_real_software() {
                Architecture::CURRENT
            } else {
                Architecture::default()
            },
            model: Some(run.model.clone()),
            ..self.clone()
        }
    }
}

/// Returns the path of `scenario` relative to `folder`. A built-in scenario keeps its name.
fn scenario_reference(folder: &Path, scenario: &Path) -> String {
    let relative = || {
        if !scenario.is_file() {
            return None;
        }
        let name = scenario.file_name()?;
        let from = folder.canonicalize().ok()?;
        let to = scenario.with_file_name(".").canonicalize().ok()?;
        let shared = from
            .iter()
            .zip(&to)
            .take_while(|(left, right)| left == right)
            .count();
        let up = from.iter().skip(shared).map(|_| Component::ParentDir);
        let parent: PathBuf = up.chain(to.components().skip(shared)).collect();
        Some(parent.join(name))
    };
    relative()
        .as_deref()
        .unwrap_or(scenario)
        .to_string_lossy()
        .into_owned()
}

/// Returns whether every expected crash has occurred, and no other. Entries of earlier releases name
/// no sites.
fn crashes_agree(expected: &BTreeSet<String>, found: &BTreeSet<String>) -> bool {
    let is_among = |site: &str, others: &BTreeSet<String>| {
        let crash = FindingIdentity::of_crash(site);
        others
            .iter()
            .any(|other| crash.matches(&FindingIdentity::of_crash(other)))
    };
    expected.is_empty()
        || (expected.iter().all(|site| is_among(site, found))
            && found.iter().all(|site| is_among(site, expected)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expected_crash_does_not_hide_another() {
        let sites = |names: &str| names.split_whitespace().map(str::to_owned).collect();
        for (expected, found, agree) in [
            ("dbAdd", "dbAdd", true),
            ("dbAdd", "dbAdd call", false),
            ("dbAdd call", "dbAdd", false),
            ("dbAdd", "unknown", true),
            ("", "call", true),
        ] {
            assert_eq!(
                crashes_agree(&sites(expected), &sites(found)),
                agree,
                "{expected}; {found}"
            );
        }
    }
}

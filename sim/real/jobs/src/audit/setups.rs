//! The choice of the scenario that each seed of an audit searches.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use rebound_engine::CompactSort;
use rebound_generate::Draw;
use rebound_generate::setup::{self, BuildInputs, ValkeyRelease};
use rebound_pool::error::Error;
use rebound_sim::real::catalog::BuildCatalog;
use rebound_sim::real::{ServerError, launcher_for};
use rebound_sim::scenario::{Plan, validate_document};
use rebound_sim::valkey::{Behaviour, ServerBuild};
use rebound_stored::migrations::scenario::hashed_text;
use serde_json::Value;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use super::patch_survey::PatchSurvey;
use super::{AuditOptions, corpus, hangs, variants};

/// The runs of a seed that searches one of the user's scenarios.
const SEARCH_RUNS: usize = 5;

/// The runs of a generated setup. They are fewer, because the next setup has other inputs.
const GENERATED_RUNS: usize = 3;

/// The source of a setup.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum SetupOrigin {
    Generated,
    /// The library, whose scenarios may need a setting that one of the builds lacks.
    Library,
    User,
    /// An earlier audit, whose build may have had other settings.
    Corpus,
}

/// The scenario of one seed.
pub(super) struct AuditSetup {
    pub(super) plan: Arc<Plan>,
    pub(super) origin: SetupOrigin,
    /// The number of runs. The first has no injections.
    pub(super) runs: usize,
    /// `true` if correct builds can differ in it, so that only broken guarantees and run errors count.
    pub(super) builds_may_differ: bool,
}

pub(super) fn deployment_kind(plan: &Plan) -> &'static str {
    match (&plan.cluster, &plan.sentinel) {
        (Some(_), _) => "cluster",
        (None, Some(_)) => "sentinel",
        (None, None) => "standalone",
    }
}

/// Orders `plans` so that the kinds of deployment take turns, as long as each has plans left.
fn interleave(mut plans: Vec<Arc<Plan>>) -> Vec<Arc<Plan>> {
    // Similar scenarios have similar names, and a short audit should meet all kinds.
    plans.compact_sort_by_key(|plan| xxh3_64(plan.name.as_bytes()));
    let mut turns = BTreeMap::<&str, usize>::new();
    let mut ordered = BTreeMap::new();
    for plan in plans {
        let kind = deployment_kind(&plan);
        let turn = turns.entry(kind).or_default();
        *turn += 1;
        ordered.insert((*turn, kind), plan);
    }
    ordered.into_values().collect()
}

/// All setups of an audit.
pub(super) struct AuditSetups {
    user: Vec<Arc<Plan>>,
    library: Vec<Arc<Plan>>,
    /// The older of the builds' releases.
    release: ValkeyRelease,
    pub(super) inputs: BuildInputs,
    /// The commands that hang both builds, and are not among the inputs.
    pub(super) hanging_inputs: Vec<String>,
    pub(super) survey: PatchSurvey,
    /// The files of the corpus's runs.
    pub(super) kept_runs: Vec<PathBuf>,
    first_seed: u64,
}

impl AuditSetups {
    /// Prepares the setups that both builds can run.
    ///
    /// # Errors
    /// If a behaviour has no binary.
    pub(super) fn new(
        options: &AuditOptions,
        warn: impl FnOnce(&str),
    ) -> Result<AuditSetups, Error> {
        let mut release = release_of(options.server)?;
        if let Some(baseline) = options.baseline {
            release = release.min(release_of(baseline)?);
        }

        let lighten = |plan: &Arc<Plan>| load(&setup::lightened(plan)?, &plan.path).ok();
        let versions = [options.server].into_iter().chain(options.baseline);
        let binaries = versions.filter_map(Behaviour::binaries);
        let builds: Vec<ServerBuild> = binaries.flat_map(|binaries| binaries.builds()).collect();
        // A scenario names the releases that lack a feature it needs, or that it hangs.
        let suits_builds = |plan: &&Arc<Plan>| {
            let mut skips = plan.real.expectations.iter().filter(|entry| entry.skip);
            !skips.any(|entry| builds.iter().any(|build| entry.applies_to(build)))
        };
        let library = options.library.iter().filter(suits_builds);
        let library = interleave(library.filter_map(lighten).collect());

        // A build that cannot start is a finding of the runs, so it must not end the audit here.
        let mut inputs = query_inputs(options).unwrap_or_else(|error| {
            warn(&format!(
                "{error}; the audit draws no settings or commands from the builds"
            ));
            BuildInputs::default()
        });

        Ok(AuditSetups {
            hanging_inputs: hangs::remove_shared(&mut inputs, release, options)?,
            survey: PatchSurvey::run(options, release)?,
            user: options.scenarios.clone(),
            kept_runs: Vec::new(),
            first_seed: options.first_seed(),
            library,
            release,
            inputs,
        })
    }

    /// Returns a hash that differs between audits whose seeds mean different setups.
    pub(super) fn digest(&self) -> String {
        let mut hasher = Xxh3Default::new();
        let plans = if self.user.is_empty() {
            // One sample stands for the generator, whose setups depend on the release.
            let sample = setup::generate(0, self.release, &self.inputs);
            hasher.update(hashed_text(&sample.scenario).as_bytes());
            hasher.update(self.inputs.preferred_names().join(",").as_bytes());
            &self.library
        } else {
            &self.user
        };
        for plan in plans {
            hasher.update(&plan.hash.to_le_bytes());
        }
        format!("{:016x}", hasher.digest())
    }

    /// Returns the setup of `seed`.
    ///
    /// # Errors
    /// If the generator has made an invalid scenario.
    pub(super) fn of_seed(&self, seed: u64) -> Result<AuditSetup, Error> {
        if let Some((plan, pass)) = round_robin(&self.user, seed) {
            // The workload of all commands can hide what the scenario was written to show.
            // So only every second pass adds it.
            let with_workload = if pass % 2 == 1 {
                load(&setup::with_workload(plan), &plan.path).ok()
            } else {
                None
            };
            let plan = with_workload.unwrap_or(Arc::clone(plan));
            return Ok(AuditSetup {
                plan,
                origin: SetupOrigin::User,
                runs: SEARCH_RUNS,
                builds_may_differ: false,
            });
        }

        // Two seeds in three mutate the corpus, until each of its runs has had a turn.
        let position = seed - self.first_seed;
        let kept = self.kept_runs.len() as u64;
        let turn = position - position / 3;
        if position % 3 < 2
            && let Some(path) = self.kept_runs.get(turn as usize)
            && let Some(run) = corpus::read_run(path)
            && let Ok(plan) = load(
                &variants::shift_one_step(&run.scenario, &mut Draw::of(seed, "corpus")),
                "corpus.json",
            )
        {
            return Ok(AuditSetup {
                plan,
                origin: SetupOrigin::Corpus,
                runs: GENERATED_RUNS,
                builds_may_differ: run.builds_may_differ,
            });
        }

        // The other seeds must not repeat the setups of the audit that has filled the corpus.
        let seed = (seed - turn.min(kept)).wrapping_add(kept << 20);
        let preferred = &self.survey.preferred_kinds;
        if preferred.is_empty() {
            self.choose(seed, |_| true)
        } else if seed % 4 == 3 {
            // One seed in four is left for the patch's effects on the other kinds.
            self.choose(seed / 4, |kind| !preferred.contains(&kind))
        } else {
            self.choose(seed - seed / 4, |kind| preferred.contains(&kind))
        }
    }

    /// Returns whether seeds may return to earlier setups. A corpus does that in its own way.
    pub(super) fn permits_revisits(&self) -> bool {
        !self.survey.changed_lines().is_empty() && self.user.is_empty() && self.kept_runs.is_empty()
    }

    /// Returns the setup of the seed `earlier`, in which `seed` has moved a step.
    ///
    /// # Errors
    /// As [`of_seed`](Self::of_seed).
    pub(super) fn variant_of(&self, earlier: u64, seed: u64) -> Result<AuditSetup, Error> {
        let setup = self.of_seed(earlier)?;
        let variant = variants::shift_one_step(&setup.plan.written, &mut Draw::of(seed, "variant"));

        // A moved step may lie outside its phase.
        let plan = load(&variant, &setup.plan.path).unwrap_or(setup.plan);
        Ok(AuditSetup {
            plan,
            runs: GENERATED_RUNS,
            ..setup
        })
    }

    /// Returns the setup at `position` among those whose kind of deployment `is_wanted`.
    fn choose(&self, position: u64, is_wanted: impl Fn(&str) -> bool) -> Result<AuditSetup, Error> {
        let library: Vec<_> = self
            .library
            .iter()
            .filter(|plan| is_wanted(deployment_kind(plan)))
            .collect();

        // Of each two setups, one is a library scenario. With this order, the first three have all kinds
        // of deployment.
        // Only generated setups replay learned commands, so those get a larger share.
        let (is_library, library_turn, generated_turn) = if self.inputs.sequences.is_empty() {
            (matches!(position % 4, 1 | 2), position / 2, position / 2)
        } else {
            (position % 4 == 3, position / 4, position - position / 4)
        };
        if is_library && let Some((plan, pass)) = round_robin(&library, library_turn) {
            return Ok(AuditSetup {
                plan: Arc::clone(plan),
                origin: SetupOrigin::Library,
                // The first pass is quick, because most scenarios show their hazard unaided.
                runs: if pass == 0 { 1 } else { 2 },
                builds_may_differ: false,
            });
        }

        let turn = if library.is_empty() {
            position
        } else {
            generated_turn
        };
        // A generated setup's number determines its kind of deployment, so skip the unwanted ones.
        let kinds = (0..).zip(setup::DEPLOYMENT_KINDS);
        let kinds: Vec<_> = kinds.filter(|(_, kind)| is_wanted(kind)).collect();
        let number = round_robin(&kinds, turn).map_or(turn, |((offset, _), pass)| {
            pass.wrapping_mul(setup::DEPLOYMENT_KINDS.len() as u64)
                .wrapping_add(*offset)
        });
        let generated = setup::generate(number, self.release, &self.inputs);
        Ok(AuditSetup {
            plan: load(&generated.scenario, "generated.json")?,
            origin: SetupOrigin::Generated,
            runs: GENERATED_RUNS,
            builds_may_differ: generated.builds_may_differ,
        })
    }
}

/// Asks the builds for their settings and commands, unless the audit generates no setups.
fn query_inputs(options: &AuditOptions) -> Result<BuildInputs, ServerError> {
    if !options.scenarios.is_empty() {
        return Ok(BuildInputs::default());
    }
    let query = |build| match launcher_for(build)? {
        Some(launcher) => launcher.query_catalog(),
        None => Ok(BuildCatalog::default()),
    };
    let audited = query(options.server)?;
    let baseline = options.baseline.map(query).transpose()?;
    Ok(BuildInputs::new(
        &audited,
        baseline.as_ref().unwrap_or(&audited),
    ))
}

/// Returns the item whose turn is `number`, and how many turns it has had before.
fn round_robin<T>(items: &[T], number: u64) -> Option<(&T, u64)> {
    let count = items.len() as u64;
    let pass = number.checked_div(count)?;
    Some((&items[(number % count) as usize], pass))
}

pub(super) fn load(scenario: &Value, path: &str) -> Result<Arc<Plan>, Error> {
    Ok(Arc::new(validate_document(scenario, path)?))
}

fn release_of(version: &Behaviour) -> Result<ValkeyRelease, Error> {
    let builds = version.binaries().map(|binaries| binaries.builds());
    let oldest = builds.iter().flatten().map(valkey_release).min();
    oldest.ok_or_else(|| {
        Error::Input(format!(
            "an audit needs a real server, but {} is a modelled version",
            version.name
        ))
    })
}

pub(super) fn valkey_release(build: &ServerBuild) -> ValkeyRelease {
    /// The last release that Redis and Valkey have in common.
    const FORK: ValkeyRelease = (7, 2);
    let own = build.release();
    if build.product == "valkey" {
        own
    } else {
        // A later Redis has a higher number than Valkey releases whose features it lacks.
        own.min(FORK)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn plans(names: &[&str]) -> Vec<Arc<Plan>> {
        let plan = |name| load(&json!({"name": name, "nodes": [{"name": "a"}]}), "a.json");
        names.iter().map(|name| plan(name).unwrap()).collect()
    }

    fn names(setups: &AuditSetups) -> Vec<String> {
        let name = |seed| setups.of_seed(seed).unwrap().plan.name.clone();
        (0..7).map(name).collect()
    }

    #[test]
    fn generated_setups_and_the_library_take_turns_unless_scenarios_are_given() {
        let mut setups = AuditSetups {
            hanging_inputs: Vec::new(),
            user: Vec::new(),
            library: plans(&["x", "y", "z"]),
            release: (9, 1),
            inputs: BuildInputs::default(),
            survey: PatchSurvey::default(),
            kept_runs: Vec::new(),
            first_seed: 0,
        };
        let (mixed, digest) = (names(&setups), setups.digest());
        let expected = "standalone-failover x y cluster-manual-failover sentinel-crash z x";
        assert_eq!(mixed.join(" "), expected);
        setups.survey.preferred_kinds = vec!["cluster"];
        let expected =
            "cluster-manual-failover cluster-crash cluster-partition standalone-failover";
        assert_eq!(names(&setups)[..4].join(" "), expected);
        assert!(setups.of_seed(u64::MAX - 1).is_ok());
        setups.user = plans(&["p", "q"]);
        assert_eq!(names(&setups).join(" "), "p q p q p q p");
        assert_ne!(setups.digest(), digest);
        let steps = |seed| setups.of_seed(seed).unwrap().plan.timeline.len();
        assert_eq!([0, 1, 2, 3].map(steps), [0, 0, 1, 1]);
        assert!(setups.of_seed(u64::MAX).is_ok());
    }
}

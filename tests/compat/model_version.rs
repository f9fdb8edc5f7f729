//! The model version changes whenever a run changes.
//!
//! `model-digests.json` pins a digest of many runs. `.ci/update-model` rewrites it, but only a
//! higher model version may give a pinned run another digest.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::check::scenario_files;
use rebound_batch::files;
use rebound_sim::results::MODEL;
use rebound_sim::scenario::{Plan, load};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::valkey::versions;
use rebound_sim::world::ScenarioRunner;
use rebound_stored::migrations::scenario::hashed_text;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

/// Scenarios that run under every behaviour. The others run under their own.
const UNDER_EVERY_VERSION: [&str; 3] = ["clean-failover", "cluster-failover", "sentinel-killed"];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Digests {
    model: u32,
    /// The key names the scenario, the behaviour and a hash of the scenario's contents, so an
    /// edited scenario counts as a new run and not as a change of the model.
    runs: BTreeMap<String, String>,
}

impl Digests {
    fn current() -> Digests {
        let mut runs = BTreeMap::new();
        for file in scenario_files(&root().join("scenarios")).expect("the library") {
            let plan = Arc::new(load(&file).unwrap_or_else(|error| panic!("{error}")));
            let mut under = vec![plan.version];
            if UNDER_EVERY_VERSION.contains(&plan.name.as_str()) {
                under.extend(versions());
            }
            for version in under {
                let input = input_hash(&plan);
                let key = format!("{} {} {input:016x}", plan.name, version.name);
                runs.insert(key, digest(&plan, version));
            }
        }
        let model = MODEL.parse().expect("a whole number");
        Digests { model, runs }
    }

    /// Checks that `self` may replace `pinned`.
    fn check_succeeds(&self, pinned: &Digests) -> Result<(), String> {
        if self.model < pinned.model {
            return Err(format!("the model version was {} before", pinned.model));
        }
        let changed = self.runs.iter().filter(|(key, digest)| {
            let pinned = pinned.runs.get(*key);
            pinned.is_some_and(|pinned| pinned != *digest)
        });
        let changed: Vec<&String> = changed.map(|(key, _)| key).collect();
        if self.model == pinned.model && !changed.is_empty() {
            return Err(format!(
                "{} runs changed under model version {}, such as {}. If that is intended, run \
                 `.ci/update-model --raise`",
                changed.len(),
                self.model,
                changed[0]
            ));
        }
        Ok(())
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).to_owned()
}

/// Hashes the fields of a scenario that can affect a run.
fn input_hash(plan: &Plan) -> u64 {
    let mut scenario = Value::clone(&plan.written);
    let fields = scenario.as_object_mut().expect("an object");
    for ignored in ["description", "source", "expect", "live"] {
        fields.remove(ignored);
    }
    scenario.sort_all_objects();
    xxh3_64(hashed_text(&scenario).as_bytes())
}

/// Covers the findings as well as the trace, because checkpoints of one model version are added up
/// and a change to a check would corrupt the sums.
fn digest(plan: &Arc<Plan>, version: &'static Behaviour) -> String {
    let run = ScenarioRunner::new(Arc::clone(plan), version).run(1, &mut NoTrace);
    let result = (run.trace_hash, run.verdict, run.findings_total, run.causes);
    let json = serde_json::to_vec(&result).expect("serializable");
    format!("{:016x}", xxh3_64(&json))
}

#[test]
#[ignore = "large: runs every scenario of the library"]
fn a_changed_run_needs_a_new_model_version() {
    let path = root().join("tests/compat/model-digests.json");
    let pinned: Digests = files::read_json(&path, "pinned digests").expect("the pinned digests");
    let current = Digests::current();
    if let Err(problem) = current.check_succeeds(&pinned) {
        panic!("{problem}");
    }
    if std::env::var_os("REBOUND_UPDATE").is_some() {
        files::write_json(&path, &current).expect("a writable checkout");
    } else {
        assert!(
            current == pinned,
            "a scenario, the list of behaviours or the model version has changed: run \
             `.ci/update-model`"
        );
    }
}

#[test]
fn pinned_digests_change_only_with_the_version() {
    let digests = |model, key: &str, digest: &str| Digests {
        model,
        runs: BTreeMap::from([(key.to_owned(), digest.to_owned())]),
    };
    let pinned = digests(2, "a", "x");
    assert!(digests(2, "a", "y").check_succeeds(&pinned).is_err());
    assert!(digests(1, "a", "x").check_succeeds(&pinned).is_err());
    assert_eq!(digests(3, "a", "y").check_succeeds(&pinned), Ok(()));
    assert_eq!(digests(2, "b", "y").check_succeeds(&pinned), Ok(()));
}

//! Writes the runbook of each change for servers without a file, which `tests/system/runbooks.py`
//! then follows on plain servers. `tests/system/platform_steps.py` gets the edits of manifests.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use rebound_advice::remedy::{Property, Remedy};
use rebound_advice::steps::{RunbookAction, RunbookStep, RunbookTarget};
use rebound_sim::scenario::Plan;
use serde::Serialize;

use crate::{OwnerProject, REPOSITORY, deployment, input};

/// The script documents these fields.
#[derive(Clone, Default, Serialize)]
struct PlainRunbookCase {
    name: String,
    steps: Vec<RunbookStep>,
    is_cluster: bool,
    sentinels: usize,
    has_new_node: bool,
    has_failed_over: bool,
    node_settings: BTreeMap<&'static str, String>,
    sentinel_settings: BTreeMap<&'static str, String>,
    edits_apply_at_once: bool,
    trouble: CaseTrouble,
    has_sidecars: bool,
    has_files: bool,
    saves_roles: bool,
    has_module: bool,
    must_fail: bool,
}

#[derive(Copy, Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
enum CaseTrouble {
    #[default]
    Restarts,
    None,
    NodeDown,
    Unsynced,
}

impl PlainRunbookCase {
    fn expect_settings_of(&mut self, change: &str, plan: &Plan) {
        let remedy = Remedy::named(change);
        if remedy.is_for_sentinels() {
            self.sentinel_settings.extend(remedy.values(plan));
        } else if change == "persistent-volume" {
            self.expect_settings_of("append-only", plan);
        } else {
            self.node_settings.extend(remedy.values(plan));
        }
    }

    fn with(&self, trouble: CaseTrouble) -> PlainRunbookCase {
        PlainRunbookCase {
            name: format!("{}, {trouble:?}", self.name),
            trouble,
            has_failed_over: false,
            ..self.clone()
        }
    }

    /// Returns a control that lacks each action with `text`.
    fn without(&self, text: &str) -> PlainRunbookCase {
        let mut control = PlainRunbookCase {
            name: format!("{}, without {text}", self.name),
            must_fail: true,
            ..self.clone()
        };
        for step in &mut control.steps {
            step.actions
                .retain(|action| !action.to_string().contains(text));
        }
        control
    }
}

/// Returns each change that a drill can recommend.
fn all_changes() -> Vec<&'static str> {
    Remedy::all()
        .filter(|remedy| remedy.is_for_operators() && remedy.has(Property::SuitsDeployments))
        .map(|remedy| remedy.name)
        .collect()
}

fn case_of(change: &str) -> PlainRunbookCase {
    let is_cluster = matches!(
        change,
        "node-timeout-5s"
            | "failover-on-sigterm"
            | "replica-failover"
            | "any-replica-age"
            | "cluster-before-stop"
            | "readiness-probe"
            | "first-replica"
    );
    let compose = input("arguments.yaml").replace("shop", "mymaster");
    let text = if is_cluster {
        input("redis-image.yaml")
    } else if change == "first-sentinels" {
        compose[..compose.find("  s1:").unwrap()].to_owned()
    } else if change == "persistent-volume" {
        deployment("sidecars.yaml")
    } else if change == "sentinel-majority" {
        compose.replace("  s3:", "# s3:")
    } else {
        compose
    };

    let project = OwnerProject::new(&text);
    let steps = project.runbooks(&[change]).remove(0).steps;
    let mut case = PlainRunbookCase {
        name: change.to_owned(),
        is_cluster,
        sentinels: project.import().1.sentinels().count(),
        has_new_node: matches!(change, "first-replica" | "second-replica"),
        has_failed_over: steps
            .iter()
            .any(|step| step.on == RunbookTarget::ConfiguredPrimary),
        steps,
        ..PlainRunbookCase::default()
    };
    case.expect_settings_of(change, &project.import().1);
    case
}

/// Returns the steps of `changes` and their shared rollout, as one list.
fn combined_case(file: &str, changes: &[&str]) -> PlainRunbookCase {
    let mut case = PlainRunbookCase {
        name: format!("{file} with {} changes", changes.len()),
        sentinels: 3,
        trouble: CaseTrouble::None,
        has_sidecars: file == "sidecars.yaml",
        has_files: file == "files-and-arguments.yaml",
        saves_roles: changes.contains(&"saved-roles"),
        has_module: file == "redis-8.yaml",
        ..PlainRunbookCase::default()
    };
    let mut project = OwnerProject::new(&deployment(file));
    if case.has_files {
        for node in ["a", "b", "c"] {
            std::fs::create_dir(project.0.path().join(node)).unwrap();
            project = project.with_file(&format!("{node}/node.conf"), "hz 10\n");
        }
    }
    for &change in changes {
        case.expect_settings_of(change, &project.import().1);
    }

    for runbook in project.combined(changes) {
        let offset = case.steps.len();
        for mut step in runbook.steps {
            for action in &mut step.actions {
                if let RunbookAction::SkipIfPrimary { to_step }
                | RunbookAction::SkipIfReplica { to_step } = action
                {
                    *to_step += offset;
                }
            }
            case.steps.push(step);
        }
    }
    case
}

/// Returns several changes with one rollout, in the states in which an operator may meet them.
fn combined_cases() -> Vec<PlainRunbookCase> {
    let timeout = "failover-timeout";
    let guard = "require-replicas";
    let volumes = "persistent-volume";
    let pods = combined_case("sidecars.yaml", &[volumes, timeout, guard]);
    let roles = "saved-roles";
    let modules = combined_case("redis-8.yaml", &[roles, timeout, guard]);

    let mut cases = vec![
        pods.without("SENTINEL RESET"),
        modules.without("loadmodule"),
    ];
    for case in [pods, modules] {
        cases.push(case.with(CaseTrouble::NodeDown));
        cases.push(case.with(CaseTrouble::Unsynced));
        cases.push(PlainRunbookCase {
            name: format!("{}, after a failover", case.name),
            has_failed_over: true,
            ..case.clone()
        });
        cases.push(case);
    }
    cases
}

/// Returns rollouts with a failback, whose temporary priority Sentinel saves in any file of the node.
fn failback_cases() -> [PlainRunbookCase; 3] {
    let after_failover = |file, change| PlainRunbookCase {
        has_failed_over: true,
        ..combined_case(file, &[change])
    };
    let with_files = after_failover("files-and-arguments.yaml", "immediate-resync");
    [
        with_files.without("CONFIG REWRITE"),
        with_files,
        after_failover("roles-in-arguments.yaml", "saved-roles"),
    ]
}

/// Returns each planned failover with a replica that cannot take over.
fn troubled_hand_overs() -> Vec<PlainRunbookCase> {
    let mut cases = Vec::new();
    for change in all_changes() {
        if Remedy::named(change).is_procedure() {
            let case = case_of(change);
            cases.extend([CaseTrouble::NodeDown, CaseTrouble::Unsynced].map(|own| case.with(own)));
        }
    }
    cases
}

/// Returns the steps for an AOF with a mounted file, and a control that trusts the first step to last.
fn further_aof_cases() -> [PlainRunbookCase; 2] {
    let mounted = PlainRunbookCase {
        name: "append-only in a read-only file".to_owned(),
        edits_apply_at_once: true,
        has_failed_over: false,
        ..case_of("append-only")
    };

    let mut control = PlainRunbookCase {
        name: "append-only without its check".to_owned(),
        must_fail: true,
        ..mounted.clone()
    };
    control.steps.truncate(2);
    control.steps[1]
        .actions
        .retain(|action| !matches!(action, RunbookAction::Confirm { .. }));
    [mounted, control]
}

#[test]
#[ignore = "slow: waits for plain servers of REBOUND_SERVERS in real time"]
fn each_runbook_loses_nothing_and_leaves_a_deployment_that_fails_over() {
    let mut cases: Vec<_> = all_changes().into_iter().map(case_of).collect();
    cases.extend(further_aof_cases());
    cases.extend(combined_cases());
    cases.extend(failback_cases());
    cases.extend(troubled_hand_overs());
    let file = concat!(env!("CARGO_TARGET_TMPDIR"), "/plain-runbooks.json");
    std::fs::write(file, serde_json::to_string(&cases).unwrap()).unwrap();

    let servers = std::env::var_os("REBOUND_SERVERS").expect("REBOUND_SERVERS names the servers");
    let server = std::env::split_paths(&servers)
        .next()
        .expect("the first server is Valkey 9.0 or later");

    let script = format!("{REPOSITORY}/tests/system/runbooks.py");
    assert!(
        Command::new(script)
            .arg(file)
            .arg(server)
            .status()
            .unwrap()
            .success()
    );
}

/// The script documents these fields.
#[derive(Serialize)]
struct PlatformStepsCase {
    file: &'static str,
    options: String,
    covers: Vec<&'static str>,
    control: Option<(&'static str, &'static str)>,
    text: String,
}

/// Returns the steps in the layout of a drill's file of changes.
fn platform_case(
    file: &'static str,
    changes: &[&str],
    covers: &[&'static str],
) -> PlatformStepsCase {
    let project = OwnerProject::new(&deployment(file));
    let mut text = String::new();
    for runbook in project.combined(changes) {
        text += &format!("\n### Change\n{}\n", runbook.preconditions.join("\n"));
        for (number, step) in (1..).zip(&runbook.steps) {
            text += &format!("{number}. {}:\n", step.on);
            for action in &step.actions {
                text += &format!("    - {action}\n");
            }
        }
        if let Some(command) = &runbook.diff_command {
            text += &format!("\n```sh\n{command}```\n");
        }
    }

    let path = project.0.path().join("the input");
    PlatformStepsCase {
        file,
        options: format!("{changes:?}"),
        covers: covers.to_vec(),
        control: None,
        text: text.replace(&path.display().to_string(), "<manifest>"),
    }
}

#[test]
#[ignore = "slow: starts the Kubernetes control plane of REBOUND_PLATFORMS"]
fn each_edit_is_accepted_by_its_platform() {
    let volumes = ["persistent-volume"];
    let timeout = "failover-timeout";
    let cases = [
        PlatformStepsCase {
            control: Some(("by ascending ordinal", "in any order")),
            ..platform_case("sidecars.yaml", &volumes, &["--cascade=orphan"])
        },
        platform_case(
            "separate-sentinels.yaml",
            &[timeout, "readiness-probe", "second-replica"],
            &["readinessProbe", "spec.replicas"],
        ),
        PlatformStepsCase {
            control: Some((
                "RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}",
                "Recreate",
            )),
            ..platform_case("recreate.yaml", &[timeout], &["rollout resume"])
        },
        platform_case("tmpfs.yaml", &volumes, &["a-volume:/data"]),
    ];
    let file = concat!(env!("CARGO_TARGET_TMPDIR"), "/platform-steps.json");
    std::fs::write(file, serde_json::to_string(&cases).unwrap()).unwrap();

    let programs = std::env::var_os("REBOUND_PLATFORMS").expect("REBOUND_PLATFORMS names a folder");
    let script = format!("{REPOSITORY}/tests/system/platform_steps.py");
    let mut python = Command::new(Path::new(&programs).join("python"));
    python.args(["-B", &script, "--cases", file]).arg(programs);
    assert!(python.status().unwrap().success());
}
